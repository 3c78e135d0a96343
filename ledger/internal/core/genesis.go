package core

import (
	"crypto/sha256"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Genesis is what every member must hold alike: its SHA-256 is H_0 and the
// cluster's identity in everything members sign. What may change later changes
// by vote; the genesis itself stays in the state for ever.
type Genesis struct {
	Version uint64       `cbor:"1,keyasint"` // of the rules with which the cluster begins
	Name    string       `cbor:"2,keyasint"` // [a-z0-9-]{1,24}
	Brand   string       `cbor:"3,keyasint"` // first words of every request text
	Millis  uint64       `cbor:"4,keyasint"` // where ledger time starts
	Epoch   Epoch        `cbor:"5,keyasint"` // epoch 0: members without keys
	Chains  []ChainParam `cbor:"6,keyasint"` // sorted by name
	Assets  []AssetParam `cbor:"7,keyasint"` // sorted by id
	Pools   []PoolParam  `cbor:"8,keyasint"` // sorted by asset
	Params  Params       `cbor:"9,keyasint"`
	// Wallets are CAIP-2 ids of chains without coins here, whose wallets may sign
	// requests all the same; sorted, and none of Chains.
	Wallets []string `cbor:"10,keyasint,omitempty"`
}

// ChainParam describes one chain. Name is the word of derivation paths.
type ChainParam struct {
	Name         string    `cbor:"1,keyasint"`  // "btc", "eth"
	CAIP2        string    `cbor:"2,keyasint"`  // "bip122:0f91…", "eip155:1337"
	Start        uint64    `cbor:"3,keyasint"`  // height from which followers read
	Final        uint64    `cbor:"4,keyasint"`  // F in blocks; 0: the chain says itself what is final
	Sweep        uint64    `cbor:"5,keyasint"`  // depth at which a deposit to be swept counts
	MinRate      uint64    `cbor:"6,keyasint"`  // fee floor: sat/kvB, or base fee in wei
	MaxRate      uint64    `cbor:"7,keyasint"`  // fee cap: sat/kvB, or fee cap in wei
	MinTip       uint64    `cbor:"8,keyasint"`  // wei
	Float        fixed.Int `cbor:"11,keyasint"` // base units that genesis books on each of hot and gas when they arrive
	BlockSubsidy uint64    `cbor:"12,keyasint"` // sats: subsidy and fees in the confirmation rule
	// Challenge is the script that the blocks of a signet satisfy, in hex: all signets have
	// one first block. Empty: the public one's.
	Challenge string `cbor:"13,keyasint,omitempty" toml:",omitempty"`
	// RootKey vouches for an Internet Computer other than the main network, in DER and hex.
	RootKey string `cbor:"14,keyasint,omitempty" toml:",omitempty"`
	// Taproot: vaults and accounts have P2TR addresses beside the P2WPKH ones.
	Taproot bool `cbor:"15,keyasint,omitempty" toml:",omitempty"`

	// Kind is set for an EVM network other than Ethereum: evm, op or nitro. Like the two fields
	// below, which only such a network has, it needs protocol version 4.
	Kind string `cbor:"16,keyasint,omitempty" toml:",omitempty"`
	// OutageSeconds is how long the finalized height may stand still. With 0, it is an hour.
	OutageSeconds uint64 `cbor:"17,keyasint,omitempty" toml:",omitempty,omitzero"`
	// NoReturns forbids the return of unlisted tokens. It must be set if the network's native coin
	// has an ERC-20 interface, through which a return could move it.
	NoReturns bool `cbor:"18,keyasint,omitempty" toml:",omitempty"`
}

// AssetParam describes one asset. Native assets have an empty Token.
type AssetParam struct {
	ID       string `cbor:"1,keyasint"` // "btc", "eth", "usdt.eth"
	Symbol   string `cbor:"2,keyasint"`
	Decimals uint8  `cbor:"3,keyasint"`
	Chain    string `cbor:"4,keyasint"`
	Token    string `cbor:"5,keyasint"` // ERC-20 contract, EIP-55
	Gas      uint64 `cbor:"6,keyasint"` // gas limit of a payout or sweep
	Stable   bool   `cbor:"7,keyasint"` // as collateral worth at most 1 USD

	// PricedAs is the symbol whose price the asset has, if that is not its own. It needs protocol version 4.
	PricedAs string `cbor:"8,keyasint,omitempty" toml:",omitempty"`
}

// Params are the parameters that are not of one pool, chain or asset.
type Params struct {
	PresenceMillis        uint64 `cbor:"1,keyasint"` // a clock older than this ranks its member last
	AttemptMillis         uint64 `cbor:"2,keyasint"` // AttemptDeadline of signing §10
	FeeMaxAgeMillis       uint64 `cbor:"3,keyasint"`
	PriceMaxAge           uint64 `cbor:"4,keyasint"`  // seconds, borrow and withdraw with debt
	LiquidationAge        uint64 `cbor:"5,keyasint"`  // seconds
	RoundSeconds          uint64 `cbor:"6,keyasint"`  // of the oracle
	DeviationBps          uint64 `cbor:"7,keyasint"`  // of one round, beyond which a price is suspect
	ExpirySeconds         uint64 `cbor:"8,keyasint"`  // how far ahead a request may expire
	QueueSeconds          uint64 `cbor:"9,keyasint"`  // limit in QUEUED
	MinCoin               uint64 `cbor:"10,keyasint"` // sats
	SweepMultiple         uint64 `cbor:"11,keyasint"` // sweep when worth this many times its cost
	AllowNoFaultTolerance bool   `cbor:"12,keyasint"`
	TWAPAlertBps          uint64 `cbor:"37,keyasint"` // distance from the 30-minute average that is an alert; 0: none
	PayoutDelaySeconds    uint64 `cbor:"13,keyasint"` // until a listed payout address may be paid, and until the list ends
	LoanWindowSeconds     uint64 `cbor:"14,keyasint"` // for the collateral of a simple loan to come in
	LoanSlippageBps       uint64 `cbor:"15,keyasint"` // by which its LTV may exceed the one at signing

	EIP712 bool `cbor:"30,keyasint"` // whether requests may be signed by that scheme (spec: requests §2)

	// The policy layer (spec: lending §8.4). The zero value of each is off: the
	// operation alone.
	FirstDipSeconds uint64 `cbor:"20,keyasint"` // most that a first dip below HF 1 is spared; 0 or 15 to 60

	// RepayGraceSec is deprecated and has no effect, because no node attests the pending repayments
	// that it would protect. It remains part of the genesis and its hash, and is at most 3600.
	RepayGraceSec uint64 `cbor:"21,keyasint" comment:"RepayGraceSec is deprecated and has no effect."`

	NotClosing       bool        `cbor:"22,keyasint"` // a liquidation that would lower HF must clear a leg
	FreezeDeficitBps uint64      `cbor:"23,keyasint"` // Deficit beyond this share of the claims freezes a pool
	TargetHF         fixed.Int   `cbor:"24,keyasint"` // WAD: a liquidation repays no more than leads there; 0 or at least 1
	OnePrice         bool        `cbor:"25,keyasint"` // debt too is weighed at the lower middle (two prices: off)
	UnfinalCounts    bool        `cbor:"26,keyasint"` // supply below finality is collateral (final collateral: off)
	LiquidatorSec    uint64      `cbor:"27,keyasint"` // for so long a liquidator's outflows pass gates at every plan (spec: outflows R-12)
	InsuranceBps     uint64      `cbor:"28,keyasint"` // of reserve-factor income, swept to the insurance account
	Insurance        []AccountID `cbor:"29,keyasint"` // may cover deficits; the first earns the sweep. At most MaxInsurance

	// OutageGraceSeconds is how long nobody is liquidated after an outage, a halt or the pause of a
	// pool (ledger/protection.go), from rules version 3 on. 0: two hours.
	OutageGraceSeconds uint64 `cbor:"70,keyasint,omitempty" toml:",omitempty"`

	// FloatDiscountBps is the discount at which the tokens that users paid for gas are sold to refill
	// the floats (payouts/float_offer.go), from protocol version 4 on.
	FloatDiscountBps uint64 `cbor:"71,keyasint,omitempty" toml:",omitempty"`

	// Escrow loans (docs/protocol/escrow.md), from protocol version 4 on. They are off without guardians. An open
	// escrow keeps the guardians and ratios that it was opened with.
	EscrowGuardians []string `cbor:"80,keyasint,omitempty" toml:",omitempty"` // x-only keys, ascending
	EscrowQuorum    uint64   `cbor:"81,keyasint,omitempty" toml:",omitempty,omitzero"`
	EscrowDebtCap   uint64   `cbor:"82,keyasint,omitempty" toml:",omitempty,omitzero"` // whole dollars, of all open loans; 0 allows none
	EscrowMaxLoan   uint64   `cbor:"83,keyasint,omitempty" toml:",omitempty,omitzero"` // whole dollars, of one loan; 0 allows none
	EscrowLTV       uint64   `cbor:"84,keyasint,omitempty" toml:",omitempty,omitzero"` // bps
	EscrowLT        uint64   `cbor:"85,keyasint,omitempty" toml:",omitempty,omitzero"` // bps: the liquidation threshold
	EscrowBonus     uint64   `cbor:"86,keyasint,omitempty" toml:",omitempty,omitzero"` // 10800 = 8 %
	EscrowRateBps   uint64   `cbor:"87,keyasint,omitempty" toml:",omitempty,omitzero"` // the yearly growth of the ceiling

	// EscrowFixedRateBps is the yearly interest of new escrow loans, from protocol version 5 on. 0 stands for the
	// pool's rate at its optimal utilization.
	EscrowFixedRateBps uint64 `cbor:"88,keyasint,omitempty" toml:",omitempty,omitzero"`

	// Custodians (docs/protocol/custodians.md), from protocol version 6 on. They are off with a share of 0. The other
	// three have defaults while they are nil, and their values are never changed in place.
	CustodianShareBps      uint64  `cbor:"90,keyasint,omitempty" toml:",omitempty,omitzero"` // the highest utilization of the Bitcoin pool after a placement
	CustodianFeeBps        *uint64 `cbor:"91,keyasint,omitempty" toml:",omitempty"`          // per year; the default is 50
	CustodianFeePool       *string `cbor:"92,keyasint,omitempty" toml:",omitempty"`          // whose treasury pays the fee; the default is usdt.eth
	CustodianReturnSeconds *uint64 `cbor:"93,keyasint,omitempty" toml:",omitempty"`          // the default is two days

	// External bonds (ledger/external_bond.go), from rules version 2 on. 0: no limit.
	Guardians      []string `cbor:"60,keyasint,omitempty" toml:",omitempty"` // x-only keys, ascending, that can slash them
	GuardianQuorum uint64   `cbor:"61,keyasint,omitempty" toml:",omitempty"` // so many together
	TheftCoverBps  uint64   `cbor:"62,keyasint,omitempty" toml:",omitempty"` // covered against theft below this part, new supply is not taken
	DepositorVeto  bool     `cbor:"64,keyasint,omitempty" toml:",omitempty"` // depositors may stop what members decide (ledger/veto.go)
	LossCoverBps   uint64   `cbor:"63,keyasint,omitempty" toml:",omitempty"` // covered against bad debt below this part, nobody borrows

	BoostSeconds uint64 `cbor:"40,keyasint"` // between two rounds of boosted Bitcoin payouts (spec: outflows W4)
	BlameSeconds uint64 `cbor:"41,keyasint"` // since something was proven against it a member stands last in rosters (spec: signing §10)

	// How long what was voted waits before it takes effect, so that users can
	// leave (spec: committee §9). Fixed by genesis: a test network may do with
	// seconds.
	LiftSeconds      uint64 `cbor:"31,keyasint"` // unfreezing, borrowing on, lifting a halt
	SetSeconds       uint64 `cbor:"32,keyasint"` // caps up, ratios up, rates, fees
	LowerSeconds     uint64 `cbor:"33,keyasint"` // LTV or LiquidationThreshold down
	StepSeconds      uint64 `cbor:"34,keyasint"` // between two steps down of 100 bps
	SocialiseSeconds uint64 `cbor:"35,keyasint"` // between its two votes, and after the second
	ProposalSeconds  uint64 `cbor:"36,keyasint"` // after which an open proposal expires

	// How the committee changes (spec: committee §3.2, §3.4, §4).
	AdmitSeconds    uint64 `cbor:"50,keyasint"` // first quarantine: from admission to the resharing
	SeatSeconds     uint64 `cbor:"51,keyasint"` // second quarantine: from the flip
	ReshareSeconds  uint64 `cbor:"52,keyasint"` // deadline of a resharing
	TrySeconds      uint64 `cbor:"53,keyasint"` // of one of its tries
	RollbackSeconds uint64 `cbor:"54,keyasint"` // from a flip: how long a vote may go back, and nothing is wiped
}

// MaxInsurance is how many accounts may be named in Params.Insurance: one earns,
// the others are for a change of hands.
const MaxInsurance = 8

// DefaultParams are those of a cluster whose operators choose no others.
func DefaultParams() Params {
	return Params{
		PresenceMillis: 15_000, AttemptMillis: 300_000, FeeMaxAgeMillis: 600_000,
		PriceMaxAge: 120, LiquidationAge: 900, RoundSeconds: 15, DeviationBps: 500,
		ExpirySeconds: 600, QueueSeconds: 86_400, MinCoin: 546, SweepMultiple: 10,
		TWAPAlertBps:    250, // below the 2.85 % of 2026-03-10 that no one-round rule saw (spec: lending §12.5)
		FirstDipSeconds: 60, FreezeDeficitBps: 50, LiquidatorSec: 86_400, InsuranceBps: 2_000,
		LiftSeconds: 3_600, SetSeconds: 172_800, LowerSeconds: 604_800, StepSeconds: 86_400, SocialiseSeconds: 86_400, ProposalSeconds: 604_800,
		AdmitSeconds: 604_800, SeatSeconds: 604_800, ReshareSeconds: 1_800, TrySeconds: 600, RollbackSeconds: 86_400,
		BoostSeconds: 300,
		// A day: a traitor that lies at every chance costs one turn a day, and an
		// honest member whose software failed is back without anybody's vote.
		BlameSeconds:       86_400,
		PayoutDelaySeconds: 86_400, LoanWindowSeconds: 86_400, LoanSlippageBps: 500,
	}
}

// Hash is H_0.
func (g Genesis) Hash() Hash { return sha256.Sum256(storage.Marshal(g)) }

// ClusterName is the Cluster string of requests: name and first 16 bytes of
// the genesis hash.
func (g Genesis) ClusterName() string {
	h := g.Hash()
	return g.Name + "/" + h.String()[:32]
}

// PoolParam are the parameters of one pool. Its id is the asset's id. Rates and
// ratios in bps (10⁴), amounts in base units; caps of 0 mean none.
type PoolParam struct {
	Asset         string    `cbor:"1,keyasint"`
	Base          uint64    `cbor:"2,keyasint"` // borrow rate at utilisation 0
	Opt           uint64    `cbor:"3,keyasint"` // optimal utilisation
	S1            uint64    `cbor:"4,keyasint"` // slope up to it
	S2            uint64    `cbor:"5,keyasint"` // slope beyond it
	RF            uint64    `cbor:"6,keyasint"` // reserve factor
	LTV           uint64    `cbor:"7,keyasint"`
	LT            uint64    `cbor:"8,keyasint"` // LiquidationThreshold
	Bonus         uint64    `cbor:"9,keyasint"` // 10500 = 5 %
	LiqFee        uint64    `cbor:"10,keyasint"`
	SupplyCap     fixed.Int `cbor:"11,keyasint"`
	BorrowCap     fixed.Int `cbor:"12,keyasint"`
	SameAsset     bool      `cbor:"13,keyasint"` // whether one may borrow what one supplies
	SameAssetDust fixed.Int `cbor:"14,keyasint"`
	MinSupply     fixed.Int `cbor:"15,keyasint"`
	MinBorrow     fixed.Int `cbor:"16,keyasint"`
	MinWithdraw   fixed.Int `cbor:"17,keyasint"`
	MinDebt       fixed.Int `cbor:"18,keyasint"` // reserved, 0
	EmodeID       uint64    `cbor:"19,keyasint"` // reserved, 0
	CapHourBps    uint64    `cbor:"20,keyasint"` // of custody, that may leave in an hour; 0: no share (see payouts/caps.go)
	CapDayBps     uint64    `cbor:"21,keyasint"` // and in a day
	CapHour       fixed.Int `cbor:"22,keyasint"` // base units that may leave in an hour at most; 0: no amount
	CapDay        fixed.Int `cbor:"23,keyasint"`

	// The floors are base units that may leave even if the share of custody is less. They need
	// protocol version 4. CapHour and CapDay take precedence.
	CapHourFloor fixed.Int `cbor:"24,keyasint,omitzero"`
	CapDayFloor  fixed.Int `cbor:"25,keyasint,omitzero"`
}

// HasFloors reports whether an outflow cap of the pool has a floor.
func (p PoolParam) HasFloors() bool { return !p.CapHourFloor.IsZero() || !p.CapDayFloor.IsZero() }

// Gains reports whether next is the listed chain c, with Taproot addresses besides.
func (c ChainParam) Gains(next ChainParam) bool {
	was := c.Taproot
	c.Taproot = true
	return !was && c == next
}
