package session

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

func TestEveryChainHasADepositWarning(t *testing.T) {
	for _, chain := range address.Chains() {
		if depositChains[chain.Name].mistakes == "" {
			t.Errorf("chain %s has no warning", chain.Name)
		}
	}
}
