// Package units converts parameters between the ledger's spelling and the one that people read and type, such as
// 6500 and 65%. Votes, genesis files, summaries and error messages all use its one table.
package units

import (
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour
)

// table has the unit of every numeric parameter, under the name of its field in the ledger.
//
// The numbers are the range of usual values, in the ledger's unit. It excludes what people write when they mistake
// that unit, such as 24 for a day or 65 for 65%.
var table = map[string]definition{
	// The cluster and its committee.
	"Version": count, "Millis": count, "Number": count, "M": count, "F": count, "FactQuorum": count,

	// Chains.
	"Start": always(height), "Final": always(blocks), "Sweep": always(blocks),
	"MinRate": feeRate, "MaxRate": feeRate, "MinTip": tip, "GasWindow": always(gas),
	"Float": large(nativeCoin), "BlockSubsidy": large(nativeCoin), "OutageSeconds": seconds(5*minute, 0),

	// Assets.
	"Decimals": count, "Gas": transferCost,

	// Pools.
	"Base": ratio(10, 0), "Opt": ratio(101, 0), "S1": ratio(25, 0), "S2": ratio(500, 0), "RF": ratio(100, 0),
	"LTV": ratio(101, 0), "LT": ratio(101, 0), "Bonus": always(bonus), "LiqFee": ratio(100, 0),
	"SupplyCap": removable(large(coin)), "BorrowCap": removable(large(coin)),
	"SameAssetDust": coin, "MinSupply": coin, "MinBorrow": coin, "MinWithdraw": coin, "MinDebt": coin, "EmodeID": count,
	"CapHourBps": removable(ratio(25, 0)), "CapDayBps": removable(ratio(100, 0)),
	"CapHour": removable(large(coin)), "CapDay": removable(large(coin)),
	"CapHourFloor": large(coin), "CapDayFloor": large(coin),

	// Votes and committee changes.
	"LiftSeconds": seconds(5*minute, 0), "SetSeconds": seconds(hour, 0), "LowerSeconds": seconds(hour, 0),
	"StepSeconds": seconds(hour, 0), "SocialiseSeconds": seconds(hour, 0), "ProposalSeconds": seconds(hour, 0),
	"AdmitSeconds": seconds(hour, 0), "SeatSeconds": seconds(hour, 0), "RollbackSeconds": seconds(hour, 0),
	"ReshareSeconds": seconds(2*minute, 0), "TrySeconds": seconds(minute, 0), "BlameSeconds": seconds(0, 0),

	// Prices and requests.
	"RoundSeconds": seconds(0, 10*minute), "PriceMaxAge": seconds(15, 0), "LiquidationAge": seconds(minute, 0),
	"DeviationBps": ratio(50, 0), "TWAPAlertBps": ratio(25, 0),
	"ExpirySeconds": seconds(minute, 0), "QueueSeconds": seconds(10*minute, 0),

	// Lending.
	"FirstDipSeconds": seconds(0, 0), "RepayGraceSec": seconds(0, 0), "OutageGraceSeconds": seconds(5*minute, 0),
	"TargetHF": always(healthFactor), "FreezeDeficitBps": ratio(10, 0), "LiquidatorSec": seconds(10*minute, 0),
	"InsuranceBps": ratio(101, 0), "PayoutDelaySeconds": needed(seconds(hour, 30*day)),
	"LoanWindowSeconds": needed(seconds(hour, 30*day)), "LoanSlippageBps": needed(ratio(50, 5_000)),

	// Payouts.
	"AttemptMillis": millis(5_000), "PresenceMillis": millis(1_000), "FeeMaxAgeMillis": millis(10_000),
	"BoostSeconds": seconds(30, 0), "MinCoin": always(Bitcoin), "SweepMultiple": count, "FloatDiscountBps": ratio(10, 0),

	// Insurance and escrow loans.
	"GuardianQuorum": count, "TheftCoverBps": ratio(1_000, 0), "LossCoverBps": ratio(50, 0),
	"EscrowQuorum": count, "EscrowDebtCap": always(dollars), "EscrowMaxLoan": always(dollars),
	"EscrowLTV": ratio(101, 0), "EscrowLT": ratio(101, 0), "EscrowBonus": always(bonus),
	"EscrowRateBps": ratio(101, 0), "EscrowFixedRateBps": ratio(100, 0),

	// Custodians.
	"CustodianShareBps": ratio(101, 0), "CustodianFeeBps": ratio(5, 0), "CustodianReturnSeconds": seconds(hour, 0),
}

// definition returns a parameter's unit for the chain, asset or pool that owns the parameter.
type definition func(owner string, l ledger.Listing) Unit

// Of returns the unit of a parameter, which is named as in a vote (cap_day) or as in a genesis (CapDay). owner is the
// name of its chain or the ID of its asset or pool, if it has one. Switches, lists and unknown names have the zero Unit.
func Of(name, owner string, l ledger.Listing) Unit {
	for field, define := range table {
		if sameName(field, name) {
			return define(owner, l)
		}
	}
	return Unit{}
}

func sameName(field, name string) bool {
	return strings.EqualFold(field, strings.ReplaceAll(name, "_", ""))
}

func always(u Unit) definition { return func(string, ledger.Listing) Unit { return u } }

var count = always(Unit{Kind: Count})

func ratio(least, most uint64) definition   { return always(percentage.usually(least, most)) }
func seconds(least, most uint64) definition { return always(duration(1000).usually(least, most)) }
func millis(least uint64) definition        { return always(duration(1).usually(least, 0)) }

func coin(id string, l ledger.Listing) Unit {
	asset, _ := l.Asset(id)
	return Coin(asset)
}

func nativeCoin(chain string, l ledger.Listing) Unit {
	asset, _ := l.Native(chain)
	return Coin(asset)
}

// large marks an amount that is usually far more than dust.
func large(define definition) definition {
	return func(owner string, l ledger.Listing) Unit {
		u := define(owner, l)
		return u.usually(u.dust, 0)
	}
}

// needed marks a setting for which the ledger takes 0 literally, although it is probably a missing line.
func needed(define definition) definition {
	return func(owner string, l ledger.Listing) Unit {
		u := define(owner, l)
		u.needed = true
		return u
	}
}

// removable marks a cap, which the value 0 removes.
func removable(define definition) definition {
	return func(owner string, l ledger.Listing) Unit { return define(owner, l).asCap() }
}

func feeRate(chain string, _ ledger.Listing) Unit {
	switch {
	case chain == ledger.Litecoin:
		return scaled(3, "litoshi/vB", "litoshis/vB", "lit/vB", "sat/vB", "sats/vB")
	case ledger.IsUTXO(chain):
		return scaled(3, "sat/vB", "sats/vB")
	case ledger.IsEVM(chain):
		return scaled(9, "gwei")
	case chain == ledger.Solana:
		return scaled(0, "micro-lamports")
	}
	return Unit{Kind: Count} // The Internet Computer has fixed fees.
}

// tip is the unit of a priority fee, except on Solana, where the tip holds the rent.
func tip(chain string, l ledger.Listing) Unit {
	if chain == ledger.Solana {
		return nativeCoin(chain, l)
	}
	return feeRate(chain, l)
}

// transferCost is the unit of an asset's Gas, which outside EVM networks is a fee in the asset itself.
func transferCost(id string, l ledger.Listing) Unit {
	if asset, _ := l.Asset(id); ledger.IsEVM(asset.Chain) {
		return gas
	}
	return coin(id, l)
}
