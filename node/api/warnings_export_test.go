package api

import (
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// HealthChanges returns one stream's health evaluation, which a test can step without a clock.
func HealthChanges(levels string, accounts ...string) func(*ledger.State) []client.HealthFrame {
	set := map[ledger.AccountID]bool{}
	for _, id := range accounts {
		set[id] = true
	}
	w, err := newHealthWatch(set, levels)
	if err != nil {
		panic(err)
	}
	return func(s *ledger.State) []client.HealthFrame { return w.changes(view{s}) }
}
