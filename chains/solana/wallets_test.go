package solana

import (
	"errors"
	"maps"
	"testing"

	"github.com/coffer-network/coffer/chains"
)

func TestBalancesOfAnyWallet(t *testing.T) {
	w := open(t)
	for owner, want := range map[string]map[string]uint64{
		signerOf(w.hot).Address:                    {w.chain.native: 100_000_000_000, "usdc.sol": 1_000_000_000},
		signerOf(keyOf("an empty wallet")).Address: {w.chain.native: 0, "usdc.sol": 0},
	} {
		w.mine(40) // more than finality takes
		if got, err := w.chain.Balances(t.Context(), owner); err != nil || !maps.Equal(got, want) {
			t.Errorf("balances of %s: got %v, %v, want %v", owner, got, err, want)
		}
	}
	w.chain.accounts.Range(func(name, _ any) bool {
		t.Errorf("the token account of %v was cached", name)
		return true
	})
}

func TestBlockhashForWallets(t *testing.T) {
	w := open(t)
	hash, err := w.chain.Blockhash(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var valid inContext[bool]
	if w.ask(&valid, "isBlockhashValid", hash, map[string]any{"commitment": "confirmed"}); !valid.Value {
		t.Errorf("the chain does not accept blockhash %s", hash)
	}

	w.cfg.Chain.CAIP2 = "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp"
	var wrong *chains.NetworkError
	if _, err := w.adapter().Blockhash(t.Context()); !errors.As(err, &wrong) {
		t.Errorf("an endpoint of another network: got %v, want a NetworkError", err)
	}
}
