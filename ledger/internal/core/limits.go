package core

// Bounds of pool parameters (spec: lending §3). maxSeizure is lt·bonus: below
// 10⁴ by enough that a partial liquidation between HF 0.95 and 1 raises HF.
const (
	BpsScale      = 10_000
	maxSeizureBps = 9_500
	minOptBps     = 100
	maxOptBps     = 9_900
	maxRateBps    = 100_000 // 1000 % a year
	maxReserveBps = 5_000
)

// Outflow caps (spec: committee §5 S4, outflows ). Whatever else goes
// wrong, only so much of an asset leaves in an hour and in a day: two buckets for
// each pool, which payouts to clients draw on when they are planned, and which
// refill linearly in ledger time.
//
//	accepted ≤ hourly capacity ──► waits in order ──level ≥ min(gross, capacity)──► planned, drawn
//	                                  └─ 24 h ──► REFUNDED
//
// The level may go negative, so every accepted payout fits some day. What custody
// moves between its own vaults draws on nothing.
//
// Why what was drawn is kept, and not the level: a capacity is a share of custody
// and moves with it; a bucket that nobody drew on is full at any capacity.
//
// Why nothing is given back when a payout is proven unpaid: a bucket bounds what
// signatures can exist for, and the one that was planned had its part of it.

const (
	HourMillis = 3_600_000
	DayMillis  = 86_400_000

	// maxCapBps is the largest share of custody that may be a capacity: a hundred
	// times all there is, which is no cap in practice.
	maxCapBps = 1_000_000
)

// MaxDelayMillis is the total by which the liquidations of one loan are delayed. A loan
// lasts until the account has no debt.
const MaxDelayMillis = DayMillis

const MaxStepBps = 100 // by which LTV and LiquidationThreshold may fall a day (spec: committee §9)

// MaxAssets: what a member says of all of them fits in one attestation.
const MaxAssets = MaxReports

const MaxReports = 64

const maxMemberText = 128 // bytes of an operator or an address; a name has a quarter

// Limits of one attestation (spec: consensus §9).
const (
	MaxOpenRaised  = 4096
	MaxTextInFacts = 200 // ids, addresses, hashes: the longest is an outpoint
)

// Clocks: ledger time is a rank of all seats' clocks (spec: consensus §7).

const (
	MaxAheadMillis = 60_000 // a clock further ahead counts only as far as Q seats say so
	MinStepMillis  = 10_000
	// MaxClockMillis keeps every sum of clocks far from overflow: the year 10889.
	MaxClockMillis = 1 << 48
)

// What chains take back. Below finality a reorganisation is a matter of course;
// what it undoes after the ledger counted it is taken back in the open (spec:
// outflows §8.3). At or beyond finality nothing is taken back automatically:
// signing stops until members have looked (§3.8).

// ReversalWindow is for how many blocks a credited deposit is compared with its
// block: far beyond any depth at which one counts, and well inside what a
// follower remembers.
const ReversalWindow = 72

// MaxAccounts is the hard limit of spec consensus §9.
const MaxAccounts = 10_000_000

const ReportMaxMillis = 60_000 // a report older than this never counts

const DustSats = 546 // for every script type; 294 would do for P2WPKH
