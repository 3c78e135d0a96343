package plan

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// The view shows the ledger's addresses of one chain, by number and by name. Their numbers do not change when
// more are registered.
func TestWatchedView(t *testing.T) {
	c := running(t)
	names := func(chain string) (list []string) {
		w := ChainView(c.State, chain).Watched
		for n := range w.Registered() {
			if a, ok := w.Number(n); ok {
				list = append(list, a)
				want, _ := c.State.Watched.Get(chain + "/" + a)
				if from, ok := w.From(a); !ok || from != want.From {
					t.Errorf("%s from %d, %t, want %d", a, from, ok, want.From)
				}
			}
		}
		return list
	}
	before := names(ledger.Bitcoin)
	account := c.Open(plantest.WalletOf(t, 7))
	after := names(ledger.Bitcoin)
	deposit, _ := c.State.AddressOf(account, ledger.Bitcoin, ledger.PurposeSupply)
	repay, _ := c.State.AddressOf(account, ledger.Bitcoin, ledger.PurposeRepay)
	want := append(before, deposit.Address, repay.Address)
	if len(after) != len(want) {
		t.Fatalf("%v, want %v", after, want)
	}
	for i := range want {
		if after[i] != want[i] {
			t.Errorf("number %d is %s, want %s", i, after[i], want[i])
		}
	}
	if _, ok := ChainView(c.State, ledger.Ethereum).Watched.From(deposit.Address); ok {
		t.Error("a Bitcoin address among Ethereum's")
	}
	total := 0
	for range c.State.Watched.All() {
		total++
	}
	if eth := names(ledger.Ethereum); len(after)+len(eth) != total {
		t.Errorf("%d and %d addresses by number, %d by name", len(after), len(eth), total)
	}
}

// The ledger never counts a sweep or change, so a follower must be told when it may forget them.
func TestArrivalsAtVaultsBecomeObsolete(t *testing.T) {
	c := plantest.Running(t, func(g *ledger.Genesis) { g.Chains[0].Float = fixed.New(100_000_000) })
	account := c.Open(plantest.WalletOf(t, 7))
	const tip = 5_000
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: tip, Hash: "b"}})
	vault := func(chain, role string) ledger.Watch { w, _ := c.State.Vault(chain, role); return w }
	deposit, _ := c.State.AddressOf(account, ledger.Ethereum, ledger.PurposeSupply)
	for name, tc := range map[string]struct {
		at     ledger.Watch
		height uint64
		want   bool
	}{
		"a sweep":                       {vault(ledger.Ethereum, address.RoleHot), 1, true},
		"a deposit":                     {deposit, 1, false},
		"old change":                    {vault(ledger.Bitcoin, address.RoleMinter), tip - ledger.WantedBlocks - 1, true},
		"a coin that a vote can let in": {vault(ledger.Bitcoin, address.RoleMinter), tip - ledger.WantedBlocks, false},
		"the float that is awaited":     {vault(ledger.Bitcoin, address.RolePool), 1, false},
	} {
		f := ledger.InflowFact{Chain: tc.at.Chain, Address: tc.at.Address, Height: tc.height}
		if got := ChainView(c.State, f.Chain).Obsolete(f); got != tc.want || f.Address == "" {
			t.Errorf("%s at %q: obsolete is %t", name, f.Address, got)
		}
	}
}

// A follower may forget dust, so that must exclude every deposit of the pool's minimum and every coin of the ledger.
func TestDustIsBelowTheMinimumAndNotFollowed(t *testing.T) {
	c := plantest.Running(t)
	account := c.Open(plantest.WalletOf(t, 1))
	pool, _ := c.State.Pools.Get("btc")
	least := pool.Param.MinSupply
	less, _ := fixed.Sub(least, fixed.New(1))
	enough, small := c.Inflow(account, "btc", least.String(), "b"), c.Inflow(account, "btc", less.String(), "b")
	if dust := ChainView(c.State, ledger.Bitcoin).Dust; dust(enough) || !dust(small) {
		t.Errorf("the minimum is dust: %t; one satoshi less is dust: %t", dust(enough), dust(small))
	}
	c.All(ledger.KindInflow, small)
	if ChainView(c.State, ledger.Bitcoin).Dust(small) {
		t.Error("a coin that the ledger has counted is dust")
	}
}
