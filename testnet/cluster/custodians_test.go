package cluster

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/testnet/demo"
)

// custodiansDemo has one custodian default, and the other return her coin.
func custodiansDemo(t *testing.T, rests func()) {
	var r demo.Reimbursed
	dir := runDemo(t, "custodians", "Kim and Mallory", rests, &r) // The deadline takes a minute.
	var names []string
	for _, s := range r.Steps {
		names = append(names, s.Name)
	}
	if !r.OK || !slices.Equal(names, []string{"supply", "join", "default", "fee", "recall", "leave"}) {
		t.Errorf("ok %v, steps %v", r.OK, names)
	}
	if r.VotesToJoin != 0 || r.ReimbursedBps != 10_450 || r.DepositorLossSats != 0 {
		t.Errorf("%d votes to join, a reimbursement of %d bps, and a loss of %d sat", r.VotesToJoin, r.ReimbursedBps, r.DepositorLossSats)
	}
	noSecrets(t, dir)
}
