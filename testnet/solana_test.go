package testnet

import (
	"errors"
	"os"
	"testing"

	"github.com/coffer-network/coffer/chains"
	adapter "github.com/coffer-network/coffer/chains/solana"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/solana"
)

// The adapter finds the faucet's transfers on the testnet's Solana node, also after a restart.
func TestSolana(t *testing.T) {
	const to = "5QfN6yzMxJNu3Q6LyCdGxXEzTeyPKNkrNuANqUdLtTwR"
	dir, port := t.TempDir(), freePort(t)
	var cursor chains.Cursor
	for round := range 2 {
		n, err := StartSolana(t.Context(), dir, port)
		if errors.Is(err, solana.ErrNoNode) && os.Getenv("CI") == "" {
			t.Skip(err)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, mint := range []string{"", n.Mint} {
			if _, err := n.Fund(t.Context(), mint, to, 1_000_000_000); err != nil {
				t.Error(err)
			}
		}
		c, err := adapter.New(adapter.Config{
			Chain:  ledger.ChainParam{Name: ledger.Solana, CAIP2: "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"},
			Assets: []ledger.AssetParam{{ID: "sol", Chain: ledger.Solana}, {ID: "usdc.sol", Chain: ledger.Solana, Token: n.Mint}}, URL: n.URL,
		})
		if err != nil {
			t.Fatal(err)
		}
		o, next, err := c.Watch(t.Context(), chains.View{Watched: chains.Watch(map[string]uint64{to: 0})}, cursor)
		if err != nil || len(o.Inflows) != 2*round+2 || o.Inflows[0].Fact.Amount != fixed.New(1_000_000_000) {
			t.Errorf("round %d: %+v, %v", round, o.Inflows, err)
		}
		cursor = next
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
