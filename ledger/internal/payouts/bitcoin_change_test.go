package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A user withdraws slightly less than their own coin. Before rules version 3 the change went to
// the miners at the pool's cost, which froze a small pool and drained a large one.
func TestSmallChangeCostsThePoolNothing(t *testing.T) {
	const coin = 200_000
	for _, otherCoin := range []bool{false, true} {
		for _, change := range []uint64{0, 1, 3, core.DustSats - 1, core.DustSats, core.DustSats + 100} {
			c, user := Running(t), BTCWallet(1)
			c.Deposit(c.Open(user), custody.BtcAsset, PurposeSupply, Decimal(coin))
			if otherCoin {
				c.Deposit(c.Open(BTCWallet(2)), custody.BtcAsset, PurposeSupply, "10000")
			}
			amount := fixed.New(coin - change)
			quoted, maxFee, _ := c.State.Quote(custody.BtcAsset, PayeeBTC(1), amount)
			c.Accepts(user, c.Payout(address.ActionWithdraw, custody.BtcAsset, amount.String(), PayeeBTC(1), maxFee.String()))
			c.Tick(1_000)
			b := c.Payment()
			c.Pay(b)

			if p := At(&c.State.Pools, custody.BtcAsset); !p.FeeLosses.IsZero() || p.Frozen {
				t.Errorf("change %d, other coin %v: the pool lost %s sat; frozen: %v", change, otherCoin, p.FeeLosses, p.Frozen)
			}
			if fee := At(&c.State.Outflows, b.Outflows[0]).Fee; fee != quoted {
				t.Errorf("change %d: the user paid %s sat, and was quoted %s", change, fee, quoted)
			}
			var held uint64
			for _, k := range c.State.Coins.All() {
				if held += k.Sats; k.Sats < core.DustSats {
					t.Errorf("change %d, other coin %v: an output of %d sat is not relayed", change, otherCoin, k.Sats)
				}
			}
			if books := c.State.Books(custody.BtcAsset); books != fixed.New(held) {
				t.Errorf("change %d, other coin %v: custody holds %d sat, the books say %s", change, otherCoin, held, books)
			}
		}
	}
}

// A stranger leaves a coin just above a round amount, and many coins that cost more to spend than they are worth.
func TestDustCoinsDoNotRaiseTheFeeOfAnotherPayout(t *testing.T) {
	c, _, w := Lent(t, func(g *Genesis) { g.Chains[0].MaxRate = 200_000 })
	c.FeeRate(Bitcoin, 70_000, 0)
	_, maxFee, _ := c.State.Quote(custody.BtcAsset, PayeeBTC(1), Num("1000000"))
	stranger := c.Open(BTCWallet(9))
	c.Deposit(stranger, custody.BtcAsset, PurposeSupply, "1000001")
	for range 20 {
		c.Deposit(stranger, custody.BtcAsset, PurposeSupply, "546")
	}
	c.FeeRate(Bitcoin, 70_000, 0)

	out := c.State.NextOutflow
	c.Accepts(w, c.Payout(address.ActionWithdraw, custody.BtcAsset, "1000000", PayeeBTC(1), maxFee.String()))
	c.Tick(1_000)
	if o := At(&c.State.Outflows, out); o.State != Planned {
		t.Errorf("the payout is %s with stall %d", o.State, o.Stall)
	}
}
