package typed

import (
	"cmp"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// LinkWarning returns a warning if one of the texts is an ethereum: payment link without a chain ID, and its address
// is among the payees on another network than Ethereum. ethereum is the CAIP-2 ID of the cluster's Ethereum.
func LinkWarning(ethereum string, payees []address.CAIP10, texts ...string) string {
	for _, text := range texts {
		target, _, _ := strings.Cut(strings.ToLower(word(text)), "?")
		if !strings.HasPrefix(target, "ethereum:") || strings.Contains(target, "@") {
			continue
		}
		for _, to := range payees {
			if linked, err := Address(text, to.Chain()); err == nil && linked == to && to.Chain() != ethereum {
				return "The payment link has no chain ID, which usually means Ethereum, but " + to.Address + " is paid on " +
					cmp.Or(address.NetworkTitle("", to.Chain()), "the network "+to.Chain()) + ". Confirm that the payee accepts coins on that network"
			}
		}
	}
	return ""
}
