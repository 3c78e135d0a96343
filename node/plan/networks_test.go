package plan

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestNetworksShareAnAddressButNotItsRecord(t *testing.T) {
	c := plantest.RunningRollup(t)
	at := c.SupplyOnRollup(plantest.WalletOf(t, 1))
	ethereum, rollup := ChainView(c.State, ledger.Ethereum), ChainView(c.State, plantest.Rollup)
	if len(rollup.Vaults) != 2 || slices.ContainsFunc(rollup.Vaults, func(a string) bool { return slices.Contains(ethereum.Vaults, a) }) {
		t.Errorf("the rollup's vaults are %v, and Ethereum's are %v", rollup.Vaults, ethereum.Vaults)
	}
	for want, view := range []chains.View{ethereum, rollup} {
		if next, ours := view.Sequence(at); !ours || next != uint64(want) {
			t.Errorf("the next nonce is %d, want %d (ours: %t)", next, want, ours)
		}
	}
	// The sweep has emptied the address on the rollup, so one more ether makes a total of about two.
	ether := fixed.New(plantest.Gwei * plantest.Gwei)
	if total, _ := rollup.Native(at, 200, ether); !ether.Less(total) {
		t.Errorf("the address has received %s on the rollup", total)
	}
	if total, _ := ethereum.Native(at, 200, ether); ether.Less(total) {
		t.Errorf("the address has received %s on Ethereum", total)
	}
}

func TestEtherOnARollupIsAttestedOnlyWhenCaughtUp(t *testing.T) {
	c := plantest.RunningRollup(t)
	f := c.Inflow(c.Open(plantest.WalletOf(t, 1)), plantest.RollupEther, "1000000000000000000", "r")
	f.ID = ledger.NativeIDOn(plantest.Rollup, f.Address, f.Height)
	for _, caughtUp := range []bool{false, true} {
		said := Attestations(c.State, World{
			Self: plantest.IDOf(c.Keys[0]), CaughtUp: caughtUp, Seen: map[string]chains.Observations{plantest.Rollup: {Inflows: []chains.Seen{{Fact: f, Depth: 1}}}},
		})
		if slices.ContainsFunc(said, func(s Statement) bool { return s.Kind == ledger.KindInflow }) != caughtUp {
			t.Errorf("caught up: %t, attested: %+v", caughtUp, said)
		}
	}
}

func TestTheDataFeeReachesTheLedgerInABundle(t *testing.T) {
	c := plantest.RunningRollup(t)
	fee := plantest.RollupFee
	fee.Data *= 3
	seen := map[string]chains.Observations{plantest.Rollup: {Fee: &fee, Tip: ledger.HeightReport{Chain: plantest.Rollup, Height: 6_100, Hash: "r"}}}
	for i, key := range c.Keys {
		entries := Bundle(c.State, Attestations(c.State, World{Self: plantest.IDOf(key), Seen: seen}))
		if len(entries) != 1 || entries[0].Kind != ledger.KindBundle {
			t.Fatalf("the log entries are %+v", entries)
		}
		c.Say(i, entries[0].Kind, entries[0].Body)
	}
	if rate, _ := c.State.Rates.Get(plantest.Rollup); rate.Data != fee.Data {
		t.Errorf("the agreed data fee is %d, want %d", rate.Data, fee.Data)
	}
}

func TestEtherIsAttestedAtTheHeightThatTheLedgerNames(t *testing.T) {
	c := plantest.RunningRollup(t)
	f := c.Inflow(c.Open(plantest.WalletOf(t, 1)), plantest.RollupEther, "1000000000000000000", "r")
	k := c.AskNow(plantest.RollupEther)
	plans := func(heights ...uint64) (attests, requests bool) {
		var o chains.Observations
		for _, f.Height = range heights {
			f.ID = ledger.NativeIDOn(plantest.Rollup, f.Address, f.Height)
			o.Inflows = append(o.Inflows, chains.Seen{Fact: f, Depth: 1})
		}
		for _, s := range Attestations(c.State, World{Self: plantest.IDOf(c.Keys[0]), CaughtUp: true, Seen: map[string]chains.Observations{plantest.Rollup: o}}) {
			attests, requests = attests || s.Kind == ledger.KindInflow, requests || s.Body == ledger.BalanceFact{Asset: plantest.RollupEther}
		}
		return attests, requests
	}
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: plantest.Rollup, Height: k.Height + 9, Hash: "r"}})
	if attests, requests := plans(k.Height + 9); attests || requests {
		t.Errorf("above a height that no quorum has read yet: attests %t, requests %t", attests, requests)
	}
	c.Some(3, ledger.KindBalance, ledger.BalanceFact{Asset: plantest.RollupEther, Asked: k.Asked, Height: k.Height, Block: "b", Amount: c.State.Books(plantest.RollupEther)})
	c.Tick(10_000)
	if attests, requests := plans(k.Height + 9); attests || !requests {
		t.Errorf("above the named height: attests %t, requests %t", attests, requests)
	}
	if attests, requests := plans(k.Height, k.Height+9); !attests || requests {
		t.Errorf("at the named height: attests %t, requests %t", attests, requests)
	}
}
