package consensus

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// The faulty member confirms the later place once, so that two members promise it, and falls silent.
func TestSameHeadAtAnotherIndexIsRewound(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		s.placeTwice()
		for _, m := range s.honest[1:] {
			at := m.now()
			p, _ := m.positionOf(appliedEntry{at.index, at.Height}, at.Rules)
			if err := m.HandleHead(s.faulty.id, ledger.Marshal(p)); err != nil {
				t.Fatal(err)
			}
		}
		s.recovers(false)
	})
}
