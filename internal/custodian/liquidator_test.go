package custodian_test

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestTheLiquidatorReimbursesADepositor(t *testing.T) {
	defaults := func(s *scene) {
		for s.recall(); s.placement().Phase == ledger.PlacementDue; {
			s.Wait(time.Minute)
		}
	}
	for name, c := range map[string]struct {
		sats   uint64
		before func(*scene)
	}{
		"a default":                  {30_000_000, defaults},
		"a default above its supply": {5_000_000, defaults},
		"a default just above that":  {12_000_000, defaults},
		"an unhealthy coin that stays": {30_000_000, func(s *scene) {
			for _, usd := range []uint64{57_000, 65_000, 70_000, 77_000} {
				s.MoveBitcoinPrice(usd)
				s.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1e9, Tip: 1e9}})
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t).keep()
			node, signer, id := s.depositor(c.sats)
			c.before(s)
			var took []client.Liquidated
			bot := client.Liquidator{Client: node, Signer: signer, Account: id}
			err := bot.Round(t.Context(), func(l client.Liquidated) { took = append(took, l) }, func(k client.Skipped) { t.Logf("skipped %+v", k) })
			if err != nil || len(took) == 0 {
				t.Errorf("the round gives %+v, %v", took, err)
			}
			if err := s.View().Check(); err != nil {
				t.Error(err)
			}
		})
	}
}
