package client_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// The stated ranges are those of rendered messages, rounded outward to 50 bytes.
func TestMessageLengthsAreTrue(t *testing.T) {
	wallet := func(namespace string, reference, length int) address.CAIP10 {
		return address.CAIP10{Namespace: namespace, Reference: strings.Repeat("1", reference), Address: strings.Repeat("a", length)}
	}
	segwit, taproot := wallet(address.NamespaceBitcoin, 32, 42), wallet(address.NamespaceBitcoin, 32, 62)
	wallets := []address.CAIP10{segwit, taproot, wallet(address.NamespaceEthereum, 1, 42), wallet(address.NamespaceSolana, 32, 44), wallet(address.NamespaceICP, 7, 63)}
	g := address.Grammar{Brand: "Coffer"}
	c := address.Command{
		Amount: address.Amount{Units: "10000000000", Decimals: 6, Symbol: "USDT"}, Pool: "usdt.eth",
		MaxFee:     address.Amount{Units: "5000000", Decimals: 6, Symbol: "USDT"},
		Collateral: address.Amount{Units: "50000000", Decimals: 8, Symbol: "BTC"}, CollateralPool: "btc",
		AutoReturn: true, Blocks: 48240, Cluster: "coffer-main-1/" + strings.Repeat("0", 32), Expires: 1_800_000_000,
	}
	for purpose, actions := range map[string][]string{
		"open an account":    {address.ActionOpenAccount},
		"borrow or withdraw": {address.ActionBorrow, address.ActionWithdraw},
		"open a loan":        {address.ActionOpenLoan, address.ActionOpenEscrow},
	} {
		var lengths []int
		for _, c.Action = range actions {
			for _, c.Signer = range wallets {
				for _, c.To = range wallets {
					for _, c.RefundTo = range wallets {
						c.OverpaymentTo = c.To
						lengths = append(lengths, len(g.Render(&c)))
					}
				}
			}
		}
		shortest, longest := slices.Min(lengths), slices.Max(lengths)
		want := fmt.Sprintf("%d to %d bytes to %s", shortest/50*50, (longest+49)/50*50, purpose)
		if !strings.Contains(client.MessageLengths, want) {
			t.Errorf("the messages have %d to %d bytes, but the notice lacks %q", shortest, longest, want)
		}
	}
}
