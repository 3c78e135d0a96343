package core

// Bounds of pool parameters (spec: lending §3). maxSeizureBps bounds LT·bonus far enough below 10⁴
// that a partial liquidation between a health factor of 0.95 and 1 raises it.
const (
	BpsScale      = 10_000
	maxSeizureBps = 9_500
	minOptBps     = 100
	maxOptBps     = 9_900
	maxRateBps    = 100_000 // 1000 % a year
	maxReserveBps = 5_000
)

// Outflow caps limit how much of an asset can leave custody per hour and per day, whatever else goes wrong
// (spec: committee §5 S4, outflows ). Each pool has two token buckets, which refill linearly in
// ledger time. Users' payouts draw on them when they are planned, and transfers between vaults do not.
//
// A payout is accepted if it is at most the hourly capacity. It then waits in order until level ≥ min(gross, capacity),
// or is refunded when it expires. The level may become negative, so every accepted payout eventually fits.
//
// The state stores the drawn amount instead of the level. A capacity is a share of custody and
// changes with it, and an unused bucket must be full at any capacity.
//
// A payout that is proven unpaid gives nothing back, because a bucket bounds the amount for which signatures can exist.

const (
	HourMillis = 3_600_000
	DayMillis  = 86_400_000

	// maxCapBps is the largest capacity as a share of custody. At a hundred times custody, it is no cap in practice.
	maxCapBps = 1_000_000
)

// MaxDelayMillis is the total by which the liquidations of one loan are delayed. A loan
// lasts until the account has no debt.
const MaxDelayMillis = DayMillis

const MaxStepBps = 100 // the most that LTV and the liquidation threshold may fall per day (spec: committee §9)

// MaxAssets limits the listed assets, so that a member's reports on all of them fit in one attestation.
const MaxAssets = MaxReports

const MaxReports = 64

const maxMemberText = 128 // bytes of an operator or an address; a name may have a quarter of that

// Limits of one attestation (spec: consensus §9).
const (
	MaxOpenRaised  = 4096
	MaxTextInFacts = 200 // bytes of an ID, address or hash
)

// Ledger time is an order statistic of all members' clocks (spec: consensus §7).

const (
	MaxAheadMillis = 60_000 // a clock that is further ahead counts only as far as Q members confirm it
	MinStepMillis  = 10_000
	// MaxClockMillis keeps every sum of clocks far from overflow: the year 10889.
	MaxClockMillis = 1 << 48
)

// A reorganization below the finality depth is routine, and the ledger reverses any deposit that it
// removes (spec: outflows §8.3). At or beyond that depth nothing is reversed automatically, and
// signing stops until the members have reviewed it (§3.8).

// ReversalWindow is for how many blocks a credited deposit is checked against its block. It far
// exceeds any confirmation depth, and is well within the history that a chain follower keeps.
const ReversalWindow = 72

// MaxAccounts is the hard limit on the number of accounts (spec: consensus §9).
const MaxAccounts = 10_000_000

const ReportMaxMillis = 60_000 // a report older than this never counts

const DustSats = 546 // of Bitcoin, for every script type; DustOf has that of each chain
