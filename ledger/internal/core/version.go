package core

import "fmt"

// A rules version is everything that an equal log must come to: codes, effects
// and their texts, order, rounding, planned bytes, limits, and what is refused. Two
// programs that know a version compute the same under it, for ever.
//
//	1  what release 6dae4d2 computes
//	2  what release aa717f2 computes: causes are typed (sentences1.go),
//	   and what a sweep of the native coin leaves of its gas is no longer the pool's (payouts/ethereum_settle.go);
//	   votes list chains and assets (ledger/listing.go); losses are borne by insurance accounts and
//	   bonds before they are Deficit (lending/bond.go)
//	3  open until a release contains it; CHANGELOG.md lists what it changes
//
// Whatever changes one of these asks State.Version. An attempt keeps the rules that
// planned it until it is final: what reads its bytes back, or settles it, must not ask
// for today's version. New fields of the state are left out while they are unused.
const (
	FirstRules  uint64 = 1
	NewestRules uint64 = 3 // that this program knows; new clusters begin with it
)

// KnowsRules reports whether this program can apply commands under version v.
func KnowsRules(v uint64) bool { return v >= FirstRules && v <= NewestRules }

// RulesError says that this program is too old for what it was given.
type RulesError struct{ Needs uint64 }

func (e *RulesError) Error() string {
	return fmt.Sprintf("protocol version %d is required, but this release supports versions %d to %d: install a newer release; nothing was changed",
		e.Needs, FirstRules, NewestRules)
}
