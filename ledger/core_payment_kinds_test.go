package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Every asset on Solana and ICP is swept, withdrawn, borrowed and refunded. The refund
// misses its first deadline and is paid by the attempt that replaces it.
func TestEveryPaymentKindOnNumberedChains(t *testing.T) {
	for _, tc := range []struct {
		asset, payee, supply, amount, maxFee string
		cost                                 uint64
	}{
		{"icp", payeeICP, "100000000000", "10000000000", "20000", icpFee},
		{"usdc.icp", payeeICP, "5000000000", "500000000", "24000", tokenFee},
		{"sol", payeeSOL, "20000000000", "2000000000", "4000000", markerFor + 10_000},
		{"usdc.sol", payeeSOL, "5000000000", "500000000", "4000000", markerFor + 10_000},
	} {
		t.Run(tc.asset, func(t *testing.T) {
			c := onFourChains(t)
			lender, borrower := ethWallet(7), btcWallet(2)
			pays := func(w wallet, action, units string, want OutflowKind) {
				t.Helper()
				id, g := c.s.NextOutflow, c.s.Grammar()
				c.accepts(w, address.Command{
					Action: action, Pool: tc.asset, Amount: g.Amount(tc.asset, units), MaxFee: g.Amount(tc.asset, tc.maxFee),
					To: must(address.SplitCAIP10(g.Pools[tc.asset].Chain + ":" + tc.payee)),
				})
				c.time(1000)
				kind := AttemptFirst
				if want == OutflowRefund {
					c.time(c.payment().Newest().Deadline - c.s.Millis + 5_000)
					kind = AttemptReprice
				}
				b := c.payment()
				if a := b.Newest(); a.Kind != kind || a.Numbered.To != tc.payee {
					t.Fatalf("%s: attempt %+v, want a %s", action, a, kind)
				}
				c.lands(b, tc.cost)
				if o := c.s.Outflows.at(id); o.Kind != want || o.State != Paid {
					t.Fatalf("%s: outflow is a %s in state %s, want a paid %s", action, o.Kind, o.State, want)
				}
			}
			c.supplied(lender, tc.asset, tc.supply, tc.cost)
			pays(lender, address.ActionWithdraw, tc.amount, OutflowWithdraw)
			pays(borrower, address.ActionBorrow, tc.amount, OutflowBorrow)

			c.carried(stop(tc.asset, FlagFrozen)) // The next deposit is held in suspense.
			c.all(KindInflow, c.inflowTo(accountOf(c.cluster, lender), tc.asset, PurposeSupply, tc.amount))
			c.time(1000)
			c.lands(c.payment(), tc.cost)
			pays(lender, address.ActionClaim, "0", OutflowRefund)
		})
	}
}

// A token deposit that is held in suspense is refunded on Ethereum.
func TestTokenRefundOnEthereum(t *testing.T) {
	c, _, borrower := lent(t)
	c.carried(stop("usdt.eth", FlagFrozen))
	c.deposit(accountOf(c, borrower), "usdt.eth", PurposeSupply, "500000000")
	c.refresh()
	id := c.s.NextOutflow
	c.accepts(borrower, c.payout(address.ActionClaim, "usdt.eth", "0", payeeETH, "10000000"))
	c.settle()
	if o := c.s.Outflows.at(id); o.Kind != OutflowRefund || o.State != Paid || o.Gross.IsZero() || fixed.New(500_000_000).Less(o.Gross) {
		t.Errorf("outflow %+v, want a paid refund of at most 500 USDT", o)
	}
}
