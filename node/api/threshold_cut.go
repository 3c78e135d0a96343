package api

import (
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

func thresholdCutOf(c ledger.ThresholdCut) client.ThresholdCut {
	return client.ThresholdCut{Pool: c.Pool, Target: c.TargetBps, NextStep: at(c.NextMillis), LastStep: at(c.LastMillis)}
}

// thresholdCut returns the pending cut of a pool's liquidation threshold, or nil.
func (v view) thresholdCut(pool string) *client.ThresholdCut {
	for _, c := range v.ThresholdCuts() {
		if c.Pool == pool {
			return new(thresholdCutOf(c))
		}
	}
	return nil
}

// afterCuts returns the health that pending cuts imply for an account, or nil if none affects it.
func (v view) afterCuts(id ledger.AccountID) *client.HealthAfterCuts {
	cuts := v.ThresholdCutsOf(id)
	if len(cuts) == 0 {
		return nil
	}
	out := &client.HealthAfterCuts{}
	for _, c := range cuts {
		out.Cuts = append(out.Cuts, thresholdCutOf(c))
	}
	if factor := v.HealthFactorAfterCuts(id, cuts); factor != nil {
		out.HealthFactor, out.HealthFactorShown = new(factor.String()), new(ledger.DisplayHF(factor))
	}
	return out
}
