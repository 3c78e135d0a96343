package plan_test

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// Anybody can send any number of coins to an escrow of their own and release them all in one block. The attestations
// of those spends must not delay a deposit, or the facts of another chain.
func TestReleaseOfManyEscrowCoinsDelaysNoOtherAttestation(t *testing.T) {
	l := plantest.ActiveEscrow(t)
	var coins []escrow.Coin
	for range 70 {
		coins = append(coins, escrow.Coin{Outpoint: l.Fund(escrow.MinCoin).ID})
	}
	l.Repay()
	deposit := l.Inflow(l.Open(plantest.WalletOf(t, 7)), "btc", "50000000", "b")
	bitcoin := spending(l, "release", true, coins...)
	bitcoin.Inflows = atDepth(20, deposit).Inflows
	ethereum := chains.Observations{Tip: ledger.HeightReport{Chain: ledger.Ethereum, Height: l.Height(ledger.Ethereum) + 1_000, Hash: "e"}}
	w := plan.World{Self: plantest.IDOf(l.Keys[0]), CaughtUp: true, Seen: map[string]chains.Observations{ledger.Bitcoin: bitcoin, ledger.Ethereum: ethereum}}
	check := func(when string) {
		said := plan.Attestations(l.State, w)
		for what, kind := range map[string]ledger.Kind{"the deposit": ledger.KindInflow, "Ethereum's height": ledger.KindHeight} {
			if !slices.ContainsFunc(said, func(s plan.Statement) bool { return s.Kind == kind }) {
				t.Errorf("%s, %s is not among the round's %d attestations", when, what, len(said))
			}
		}
	}
	check("after the release")
	bitcoin.Spends = nil
	w.Seen[ledger.Bitcoin] = bitcoin
	check("without the release")
}
