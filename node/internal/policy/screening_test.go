package policy

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestVerdictsOnCountedDepositsAreForgotten(t *testing.T) {
	s := NewScreening("http://127.0.0.1:1")
	for i := range 2 * spareVerdicts {
		s.in[fmt.Sprint(i)] = true
	}
	s.AskInflows(t.Context(), []ledger.InflowFact{{ID: "7"}})
	if allowed := s.AllowedInflows(); len(allowed) != 1 || !allowed["7"] {
		t.Errorf("%d verdicts are kept, want only that of the pending deposit", len(allowed))
	}
}
