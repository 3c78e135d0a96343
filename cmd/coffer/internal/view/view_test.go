package view

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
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

func TestTheftCoverText(t *testing.T) {
	room := "1000000000000"
	for want, b := range map[string]client.Bonds{
		"external bonds cover 130% of deposits; room for $10,000.00 of new supply":                  {TheftCoverBps: 13_000, Insured: true, CoverRoom: &room},
		"not insured, because external bonds cover only 99.99% of deposits":                         {TheftCoverBps: 9_999},
		"not insured, because the cluster does not limit supply to what the bonds cover (now 130%)": {TheftCoverBps: 13_000},
		"not insured, because too few guardians are watching (external bonds cover 130%)":           {TheftCoverBps: 13_000, CoverLimitBps: 12_500, BondWatch: &client.GuardianWatch{}},
	} {
		if got := TheftCoverText(&b); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
