package committee

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Wiped attests that a member has destroyed its key share of a generation. It proves intent, not erasure.
type Wiped struct {
	Generation Generation `cbor:"1,keyasint"`
}

// WhyKeep returns why the key shares of a generation, staged, active or retired, must not be wiped,
// or "" if they may. The caller must hold a certificate that covers this state's height. Without
// one, the state may be a Byzantine leader's private branch (spec: signing §11).
func (s *State) WhyKeep(g Generation) string {
	if g.Epoch > *s.LastEpoch || g.Epoch == 0 || g.Try == 0 {
		return fmt.Sprintf("epoch %d is not known yet: the latest epoch is %d", g.Epoch, *s.LastEpoch)
	}
	if *s.Next != nil {
		for _, k := range (*s.Next).Keys {
			if k.Key == g.Key && k.generation(*s.Next) == g {
				return fmt.Sprintf("it is needed for epoch %d, which is being prepared", (*s.Next).Epoch.Number)
			}
			if k.Key == g.Key && g.Epoch == (*s.Next).Epoch.Number && g.Try > k.Try {
				return fmt.Sprintf("try %d is not planned yet: the current try is %d", g.Try, k.Try)
			}
		}
	}
	last := -1 // the newest epoch that signs or signed with it
	for i, e := range s.Epochs {
		if slices.Contains(s.Infos.At(e.Number).Keys, g) {
			last = i
		}
	}
	if last < 0 {
		return "" // The shares were staged, and their epoch or try was dropped.
	}
	if last == len(s.Epochs)-1 {
		return fmt.Sprintf("the active epoch %d signs with it", s.Epoch().Number)
	}
	for id := range s.Live.All() {
		if b := s.Batches.At(id); b.Key == g.Key && b.Newest().Epoch == g.Epoch && b.Newest().Try == g.Try && b.Kind != batches.BatchReshare {
			return fmt.Sprintf("attempt %d of batch %d is still open and uses it", b.Newest().K, id)
		}
	}
	proven := false
	for _, e := range s.Epochs[last+1:] {
		info := s.Infos.At(e.Number)
		proven = proven || info.Proven != 0 && info.Kind != NextRekey // A rotation tests only its own keys.
	}
	if !proven {
		return fmt.Sprintf("not every member and key has produced a test signature since epoch %d", s.Epochs[last+1].Number)
	}
	flip := s.Infos.At(s.Epochs[last+1].Number)
	if end := flip.Flipped + s.Params.RollbackSeconds*1000; !flip.Evicted && s.Millis < end {
		return fmt.Sprintf("a vote can roll back to it until ledger time %d ms (now %d ms)", end, s.Millis)
	}
	return ""
}

// generation returns the key shares that k makes, or restores in a rollback.
func (k NextKey) generation(n *NextEpoch) Generation {
	g := Generation{Key: k.Key, Epoch: k.Epoch, Try: k.Try}
	if g.Epoch == 0 {
		g.Epoch = n.Epoch.Number
	}
	return g
}

// Wiped records that a member has wiped key shares that it held.
func (x *Execution) Wiped(m core.MemberID, w Wiped) core.Code {
	s := x.State
	g := w.Generation
	if !s.holder(m, g) || s.WhyKeep(g) != "" {
		return core.NotAllowed
	}
	s.Wiped.Put(g.String(), core.WithMember(s.Wiped.At(g.String()), m))
	x.Emit(core.Event{Name: "wiped", Note: m.String() + " " + g.String()})
	return core.OK
}

// AwaitsWiped reports whether the ledger would accept m's attestation that it wiped g, and has not received it.
func (s *State) AwaitsWiped(m core.MemberID, g Generation) bool {
	return s.holder(m, g) && !s.HasWiped(m, g) && s.WhyKeep(g) == ""
}

// holder reports whether m was a member of an epoch that signed with g.
func (s *State) holder(m core.MemberID, g Generation) bool {
	return slices.ContainsFunc(s.Epochs, func(e core.Epoch) bool { return e.Has(m) && slices.Contains(s.Infos.At(e.Number).Keys, g) })
}

// HasWiped reports whether m has attested that it wiped g.
func (s *State) HasWiped(m core.MemberID, g Generation) bool {
	return slices.Contains(s.Wiped.At(g.String()), m)
}
