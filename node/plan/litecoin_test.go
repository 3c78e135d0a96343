package plan_test

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// attestLitecoin has a quorum attest one view of Litecoin, and returns the kinds of the first member's facts.
func attestLitecoin(c *plantest.Cluster, o chains.Observations) (kinds []ledger.Kind) {
	c.T.Helper()
	for i, k := range c.Keys[:3] {
		w := plan.World{
			Self: plantest.IDOf(k), CaughtUp: true,
			Seen: map[string]chains.Observations{ledger.Litecoin: o}, Forked: map[string]bool{ledger.Litecoin: o.Forked},
		}
		for _, s := range plan.Attestations(c.State, w) {
			if ledger.Periodic(s.Kind) || s.Kind == ledger.KindBalance {
				continue
			}
			if c.Say(i, s.Kind, s.Body); i == 0 {
				kinds = append(kinds, s.Kind)
			}
		}
	}
	return kinds
}

func TestALitecoinDepositIsAttestedOnlyWhenFinal(t *testing.T) {
	c := plantest.RunningLitecoin(t)
	f := c.Inflow(c.Open(plantest.WalletOf(t, 1)), ledger.Litecoin, "50000", "l")
	f.ID = address.OnNetwork(ledger.Litecoin, f.ID)
	wantKinds(t, "23 blocks deep", attestLitecoin(c, atDepth(23, f)))
	wantKinds(t, "24 blocks deep", attestLitecoin(c, atDepth(24, f)), ledger.KindInflow)
	wantKinds(t, "once counted", attestLitecoin(c, atDepth(25, f)))
}

func TestALateMemberGetsEachChainsOwnCoins(t *testing.T) {
	c := plantest.RunningLitecoin(t)
	btc, ltc := c.Twins(c.Open(plantest.WalletOf(t, 1)))
	certified := c.State.Frozen()
	c.Rekey()
	for _, coin := range []ledger.InflowFact{btc, ltc} {
		atRetired := coin
		atRetired.ID = address.OnNetwork(coin.Chain, ledger.Hash{9}.String()+":0")
		c.All(ledger.KindInflow, atRetired)
		var got []string
		for k, covered := range plan.FollowedCoinsOn(c.State, certified, coin.Chain) {
			if got = append(got, k.Outpoint); k.Address != coin.Address || covered != (k.Outpoint == coin.ID) {
				t.Errorf("%s: %+v, certified: %t", coin.Chain, k, covered)
			}
		}
		if want := []string{coin.ID, atRetired.ID}; !slices.Equal(got, want) {
			t.Errorf("%s: the coins are %v, want %v", coin.Chain, got, want)
		}
	}
}

// A vote can admit a coin of the last week, however many blocks that has.
func TestALateMemberReadsTheCoinsThatAVoteCanAdmit(t *testing.T) {
	c := plantest.RunningLitecoin(t)
	heights := []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 20_000, Hash: "b"}, {Chain: ledger.Litecoin, Height: 20_000, Hash: "l"}}
	c.All(ledger.KindHeight, heights)
	heights[0].Hash, heights[1].Hash = "", ""
	c.All(ledger.KindScanned, heights)
	for chain, oldest := range map[string]uint64{ledger.Bitcoin: 20_000 - 1_008, ledger.Litecoin: 20_000 - 4_032} {
		if got := plan.FirstBlock(c.State, chain); got != oldest {
			t.Errorf("%s begins at %d, want %d", chain, got, oldest)
		}
		vault, _ := c.State.Vault(chain, address.RoleMinter)
		for _, height := range []uint64{oldest, oldest - 1} {
			if got := plan.Obsolete(c.State, ledger.InflowFact{Chain: chain, Address: vault.Address, Height: height}); got != (height < oldest) {
				t.Errorf("%s: a coin at height %d is obsolete: %t", chain, height, got)
			}
		}
	}
}

func TestTheSameOutpointIsReconciledAndRobbedOnOneChain(t *testing.T) {
	c := plantest.RunningLitecoin(t)
	btc, ltc := c.Twins(c.Open(plantest.WalletOf(t, 1)))
	if ask := plan.AskOf(c.State, ltc.Chain, ltc.Asset, c.AskNow(ltc.Asset)); ask.Ours == nil || !ask.Ours(ltc.ID) {
		t.Error("the reconciliation of LTC leaves out its coin")
	}
	if view := plan.ChainView(c.State, ltc.Chain); view.Coin == nil || !view.Coin(ltc.ID) || view.Sequence != nil {
		t.Error("the view of Litecoin does not follow its coin")
	}
	theft := chains.Observations{Spends: []chains.SeenSpend{{Anchor: ltc.ID, Foreign: true, Final: true, TxID: "thief", Height: 1_010, Block: "x"}}}
	wantKinds(t, "a theft", attestLitecoin(c, theft), ledger.KindForeign)
	if c.State.Follows(ltc.ID) || !c.State.Follows(btc.ID) {
		t.Errorf("the ledger has the LTC: %t, and the BTC: %t", c.State.Follows(ltc.ID), c.State.Follows(btc.ID))
	}
}

// payingBoth returns a cluster with one planned payout on Bitcoin and one on Litecoin.
func payingBoth(t *testing.T) *plantest.Cluster {
	c, w := plantest.RunningLitecoin(t), plantest.WalletOf(t, 1)
	c.Twins(c.Open(w))
	c.WithdrawCoin(w, ledger.Bitcoin)
	c.WithdrawCoin(w, ledger.Litecoin)
	c.Tick(1000)
	return c
}

func TestAReversedAnchorIsSearchedOnItsOwnChain(t *testing.T) {
	c := payingBoth(t)
	r := c.State.RecentInflows(ledger.Bitcoin)[0]
	c.All(ledger.KindReversed, ledger.ReversedFact{ID: r.ID, Block: r.Block})
	btc, ltc := plan.ChainView(c.State, ledger.Bitcoin).Reversed, plan.ChainView(c.State, ledger.Litecoin).Reversed
	if len(btc) != 1 || len(ltc) != 0 {
		t.Errorf("the reversed anchors are %v on Bitcoin and %v on Litecoin", btc, ltc)
	}
}

func TestADeepForkOfLitecoinStopsOnlyItsSigning(t *testing.T) {
	c := payingBoth(t)
	signed := func() (names []string) {
		for _, k := range c.Keys {
			for _, j := range plan.Signing(c.State, plantest.IDOf(k)) {
				names = append(names, j.Batch.Chain)
			}
		}
		return slices.Compact(slices.Sorted(slices.Values(names)))
	}
	if got := signed(); !slices.Equal(got, []string{ledger.Bitcoin, ledger.Litecoin}) {
		t.Fatalf("before the fork, members sign for %v", got)
	}
	wantKinds(t, "a deep fork", attestLitecoin(c, chains.Observations{Forked: true}), ledger.KindDeepFork)
	if got := signed(); !slices.Equal(got, []string{ledger.Bitcoin}) {
		t.Errorf("after the fork, members sign for %v", got)
	}
}
