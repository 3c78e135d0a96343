package plan

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

const (
	clockBusyMillis = 500
	// ClockIdleMillis is the interval between a member's clock attestations in an idle cluster.
	ClockIdleMillis = 5_000
	// clockLagMillis is how far a clock may be set back before it is attested again.
	clockLagMillis = 2_000
	// idleLagMillis is how far ledger time may fall behind before a member attests at the busy interval.
	idleLagMillis = ClockIdleMillis + clockBusyMillis
)

// busy reports whether the ledger's tick has work, so that time should advance in small steps.
func busy(v *ledger.State) bool {
	switch {
	case v.Queue.Len() > 0 || v.SweepsPending() || escrowWorkDue(v):
		return true
	case v.Converting != nil || v.Added != nil && len(v.Added.Unaddressed) > 0:
		return true // Each tick handles some of the accounts.
	}
	for id := range v.Live.All() {
		// A payment in a block is settled by an attestation, and needs no tick.
		if b, _ := v.Batches.Get(id); b.Kind != ledger.BatchPay || b.Spent == nil {
			return true
		}
	}
	return false
}

// hurried reports whether a member with the given clock attests it at the busy interval. An extra state root
// needs ledger time to advance.
func hurried(v *ledger.State, clock uint64) bool {
	return busy(v) || v.Rooting.Wanted || v.Next != nil || v.Epoch().Number == 0 || clock > v.Millis+idleLagMillis
}

// clockDue reports whether a member attests its clock, given the one that the ledger has recorded from it.
func clockDue(v *ledger.State, recorded, clock uint64) bool {
	switch {
	case recorded > clock+clockLagMillis:
		return true // A recorded clock in the future would count until that time comes.
	case hurried(v, clock):
		return clock >= recorded+clockBusyMillis
	}
	// All members attest at the same moments, so that their entries share an approval and its sync.
	return clock/ClockIdleMillis > recorded/ClockIdleMillis
}

// awaitsClock reports whether a member holds back its statements until its next clock, which it does only if
// nothing depends on any of them. With a fact, it therefore also sends the heights that precede the fact.
func awaitsClock(v *ledger.State, seat ledger.Seat, w World, list []Statement) bool {
	needed := func(s Statement) bool {
		// A price is attested once per round, and liquidations wait for it.
		return !ledger.Periodic(s.Kind) || s.Kind == ledger.KindClock || s.Kind == ledger.KindPrice
	}
	// A member that attests no clock has nothing to wait for.
	return w.Clock != 0 && !slices.ContainsFunc(list, needed) && !hurried(v, w.Clock) && !confirming(v, seat, w)
}

// confirming reports whether the member sees a transfer that the heights it has attested do not make final.
// Such a deposit backs no loan yet, and such a coin pays nobody.
func confirming(v *ledger.State, seat ledger.Seat, w World) bool {
	for _, c := range v.Chains {
		o, attested := w.Seen[c.Name], heightOf(seat, c.Name)
		for _, in := range o.Inflows {
			if o.Tip.Height > attested && attested+1 < in.Fact.Height+max(c.Final, 1) {
				return true
			}
		}
	}
	return false
}

// Bundle returns the log entries for a list of statements: one that carries the periodic statements, if there
// are several, followed by the others. Both keep their order, so a height still precedes the facts
// that rely on it.
func Bundle(v *ledger.State, list []Statement) []Statement {
	var parts []ledger.BundlePart
	var others []Statement
	clock := false // The ledger allows one in a bundle.
	for _, s := range list {
		if !ledger.Periodic(s.Kind) || len(parts) == ledger.MaxBundleParts || clock && s.Kind == ledger.KindClock {
			others = append(others, s)
			continue
		}
		clock = clock || s.Kind == ledger.KindClock
		parts = append(parts, ledger.BundlePart{Kind: s.Kind, Body: ledger.Marshal(s.Body)})
	}
	// A node that is not a member yet attests only its clock, and may not send a bundle.
	if len(parts) < 2 {
		return list
	}
	return append([]Statement{{ledger.KindBundle, parts}}, others...)
}
