package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Ether falls by 15%, and the borrower tops up in time. They also return a token from the same address.
func TestTokenReturnDoesNotHideATopUp(t *testing.T) {
	for _, name := range []string{"without a return", "with a return"} {
		t.Run(name, func(t *testing.T) {
			m := ledgertest.NewMarket(t, ledgertest.UnderRules(ledger.NewestRules))
			liquidator, u := m.Funded("usdc.sol", 100_000), m.Funded("eth", 10)
			m.PaidWithin(ledgertest.MarketHour, m.Take(u, address.ActionBorrow, "usdc.sol", 25_500))
			at := m.DepositAddress(u)
			m.Transfer(at, "eth", 5)
			m.Run(10 * ledgertest.MarketMinute)
			if name == "with a return" {
				_, most, _ := m.State.QuoteReturn(at, "eth")
				m.Request(u, address.Command{
					Action: address.ActionReturnToken, From: ledgertest.EthereumPayee(at), Token: "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359", Units: "777",
					To: ledgertest.EthereumPayee(ledgertest.PayeeETH), Pool: "eth", MaxFee: m.State.Grammar().Amount("eth", most.String()),
				})
			}
			m.Run(6 * ledgertest.MarketMinute) // The top-up is final.
			m.Price["eth"] = 3_400
			if m.Until(30*ledgertest.MarketMinute, func() bool { return m.Liquidate(liquidator, u, "usdc.sol", "eth") == ledger.OK }) {
				t.Errorf("the borrower is liquidated for %.2f ETH, although 5 more ETH are final at their address", m.Has(liquidator, "eth"))
			}
		})
	}
}
