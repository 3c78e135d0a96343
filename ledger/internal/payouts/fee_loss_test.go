package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// If the network fee exceeds the user's fee while the pool's cash is reserved for others, the accounting
// stays consistent, the loss is recorded, and nothing halts.
func TestFeeLossBeyondCash(t *testing.T) {
	c := Running(t)
	view := c.State.View()
	p := At(&view.Pools, "btc")
	p.Cash, p.Credited, p.SupplyShares, p.TreasuryShares = fixed.New(100), fixed.New(100), fixed.New(60), fixed.New(40)
	LendingOf(view).Pools.Put("btc", p)
	ExecutionOf(view).BookFee("btc", fixed.Int{}, fixed.New(300))
	p = At(&view.Pools, "btc")
	if !p.Cash.IsZero() || !p.TreasuryShares.IsZero() || p.Deficit != fixed.New(260) {
		t.Errorf("cash %s, treasury %s, deficit %s", p.Cash, p.TreasuryShares, p.Deficit)
	}
	if err := LendingOf(view).CheckBook(&p); err != nil {
		t.Error(err)
	}
}

// A bump that costs more than cash can bear, with a treasury that covers it: the
// coins that are gone are missing until cash comes, and a snapshot of that moment
// can be read.
func TestFeeLossCoveredByTreasury(t *testing.T) {
	c, w := Tiers(t, 4)
	pool, _ := c.State.Vault(Bitcoin, address.RolePool)
	gain := fixed.New(50_000) // what clients paid more than chains took
	GiveCoin(c.State, 50_000)
	ExecutionOf(c.State).BookFee("btc", gain, fixed.Int{})
	held := c.Small(w, "299990000", 1, "10000")
	p := At(&c.State.Pools, "btc")
	take := Must(fixed.Add(p.Cash, fixed.New(1_000))) // a little more than there is
	n, _ := take.Uint64()
	for at, k := range c.State.Coins.All() { // a coin pays it
		if k.Sats > n && k.State == CoinAvailable && k.Address != pool.Address {
			k.Sats -= n
			CustodyOf(c.State).Coins.Put(at, k)
			break
		}
	}
	ExecutionOf(c.State).BookFee("btc", fixed.Int{}, take)
	LendingOf(c.State).RefreshRates()
	LendingOf(c.State).Accounts.Fold()
	p = At(&c.State.Pools, "btc")
	if p.Missing != fixed.New(1_000) {
		t.Errorf("missing %s", p.Missing)
	}
	c.State = Restored(t, c.State)
	c.Backed()
	c.Accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: held})
	if p := At(&c.State.Pools, "btc"); !p.Missing.IsZero() {
		t.Errorf("with cash again, missing %s", p.Missing)
	}
	c.Backed()
}
