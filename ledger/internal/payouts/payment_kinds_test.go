package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Every asset on Solana and ICP is swept, withdrawn, borrowed and refunded. The refund
// misses its first deadline and is paid by the attempt that replaces it.
func TestEveryPaymentKindOnNumberedChains(t *testing.T) {
	for _, tc := range []struct {
		asset, payee, supply, amount, maxFee string
		cost                                 uint64
	}{
		{"icp", PayeeICP, "100000000000", "10000000000", "20000", ICPFee},
		{"usdc.icp", PayeeICP, "5000000000", "500000000", "24000", TokenFee},
		{"sol", PayeeSOL, "20000000000", "2000000000", "4000000", MarkerFor + 10_000},
		{"usdc.sol", PayeeSOL, "5000000000", "500000000", "4000000", MarkerFor + 10_000},
	} {
		t.Run(tc.asset, func(t *testing.T) {
			c := OnFourChains(t)
			lender, borrower := ETHWallet(7), BTCWallet(2)
			pays := func(w Wallet, action, units string, want OutflowKind) {
				t.Helper()
				id, g := c.State.NextOutflow, c.State.Grammar()
				c.Accepts(w, address.Command{
					Action: action, Pool: tc.asset, Amount: g.Amount(tc.asset, units), MaxFee: g.Amount(tc.asset, tc.maxFee),
					To: Must(address.SplitCAIP10(g.Pools[tc.asset].Chain + ":" + tc.payee)),
				})
				c.Time(1000)
				kind := AttemptFirst
				if want == OutflowRefund {
					c.Time(c.Payment().Newest().Deadline - c.State.Millis + 5_000)
					kind = AttemptReprice
				}
				b := c.Payment()
				if a := b.Newest(); a.Kind != kind || a.Numbered.To != tc.payee {
					t.Fatalf("%s: attempt %+v, want a %s", action, a, kind)
				}
				c.Lands(b, tc.cost)
				if o := At(&c.State.Outflows, id); o.Kind != want || o.State != Paid {
					t.Fatalf("%s: outflow is a %s in state %s, want a paid %s", action, o.Kind, o.State, want)
				}
			}
			c.Supplied(lender, tc.asset, tc.supply, tc.cost)
			pays(lender, address.ActionWithdraw, tc.amount, OutflowWithdraw)
			pays(borrower, address.ActionBorrow, tc.amount, OutflowBorrow)

			c.Carried(StopProposal(tc.asset, FlagFrozen)) // The next deposit is held in suspense.
			c.All(KindInflow, c.InflowTo(AccountOf(c.Cluster, lender), tc.asset, PurposeSupply, tc.amount))
			c.Time(1000)
			c.Lands(c.Payment(), tc.cost)
			pays(lender, address.ActionClaim, "0", OutflowRefund)
		})
	}
}

// A token deposit that is held in suspense is refunded on Ethereum.
func TestTokenRefundOnEthereum(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Carried(StopProposal("usdt.eth", FlagFrozen))
	c.Deposit(AccountOf(c, borrower), "usdt.eth", PurposeSupply, "500000000")
	c.Refresh()
	id := c.State.NextOutflow
	c.Accepts(borrower, c.Payout(address.ActionClaim, "usdt.eth", "0", PayeeETH, "10000000"))
	c.Settle()
	if o := At(&c.State.Outflows, id); o.Kind != OutflowRefund || o.State != Paid || o.Gross.IsZero() || fixed.New(500_000_000).Less(o.Gross) {
		t.Errorf("outflow %+v, want a paid refund of at most 500 USDT", o)
	}
}
