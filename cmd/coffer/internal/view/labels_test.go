package view

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestEveryCodeAndStateHasALabel(t *testing.T) {
	for _, code := range ledger.Codes {
		if CodeTexts[code] == "" {
			t.Errorf("code %s has no text", code)
		}
	}
	check := func(l Labels, value string) {
		if l[value] == "" {
			t.Errorf("%s has no label", value)
		}
	}
	for s := ledger.Queued; s <= ledger.Hold; s++ {
		check(PayoutStates, s.String())
	}
	for k := ledger.OutflowBorrow; k <= ledger.OutflowMerge; k++ {
		check(PayoutKinds, k.String())
	}
	for k := ledger.AttemptFirst; k <= ledger.AttemptCancel; k++ {
		check(AttemptKinds, k.String())
	}
	for p := ledger.LoanWaiting; p <= ledger.LoanReturned; p++ {
		check(LoanPhases, p.String())
	}
	if got := Reason("OF_A_NEWER_NODE"); got != "OF_A_NEWER_NODE" {
		t.Errorf("an unknown code is shown as %q", got)
	}
}
