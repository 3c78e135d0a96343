package typed_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

const networkPayee = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"

func TestAPayeeThatNamesARollupIsPaidOnlyThere(t *testing.T) {
	for text, chain := range map[string]string{
		"base:" + networkPayee: "eip155:8453", "Arbitrum:" + networkPayee: "eip155:42161", "arb1:" + networkPayee: "eip155:42161",
		"oeth:" + networkPayee: "eip155:10", "ethereum:" + networkPayee + "@8453": "eip155:8453",
	} {
		if a, err := typed.Address(text, "eip155:1", chain); err != nil || a.String() != chain+":"+networkPayee {
			t.Errorf("%s: %s, %v", text, a, err)
		}
		if a, err := typed.Address(text, "eip155:1"); err == nil || !strings.Contains(err.Error(), chain) {
			t.Errorf("%s was read as an address on Ethereum: %s, %v", text, a, err)
		}
	}
}

func TestIDsOnAFurtherNetwork(t *testing.T) {
	tx := "0x" + strings.Repeat("ab", 32)
	for text, want := range map[string]string{
		"BASE:" + strings.ToUpper(tx) + ":3": "base:" + tx + ":3", "base:" + tx: tx, "my-net:" + strings.ToLower(networkPayee) + "@7": "my-net:" + networkPayee + "@7",
	} {
		if got := typed.Names(text); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: %v", text, got)
		}
	}
	for link, want := range map[string]string{
		"https://basescan.org/tx/" + tx: tx, "https://arbiscan.io/token/" + networkPayee + "?a=0x1": networkPayee,
		"https://optimistic.etherscan.io/address/" + networkPayee + "#tokentxns": networkPayee,
	} {
		if got := typed.Reference(link); got != want {
			t.Errorf("%s: %s", link, got)
		}
	}
}

func TestKnownRollupsAreSpelledCorrectly(t *testing.T) {
	for _, r := range address.Rollups() {
		if a, err := typed.Address(r.USDC, r.CAIP2); err != nil || a.Address != r.USDC || address.CheckNetworkName(r.Chain) != nil {
			t.Errorf("%+v: %v", r, err)
		}
	}
}
