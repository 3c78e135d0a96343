package config

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/testnet/solana"
)

// The operator learns why a token cannot be listed.
func TestToken2022IsNotUsable(t *testing.T) {
	url, stop, err := solana.Start(t.Context(), "--slot", "0")
	if errors.Is(err, solana.ErrNoNode) && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	asset := ledger.AssetParam{ID: "token.sol", Chain: ledger.Solana, Decimals: 6}
	if err := solana.Call(t.Context(), url, &asset.Token, "faucet_mint2022"); err != nil {
		t.Fatal(err)
	}
	chain, err := newChain(ChainConfig{Name: ledger.Solana, URL: url},
		ledger.ChainParam{Name: ledger.Solana, CAIP2: "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"}, []ledger.AssetParam{asset})
	if err != nil {
		t.Fatal(err)
	}
	if reason := adapters.Describe(chain.Reach(t.Context())); !strings.Contains(reason, "Token-2022") {
		t.Errorf("the reason is %q", reason)
	}
}
