package testnet

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The adapter finds the faucet's transfers on the testnet's Internet Computer, also after a restart that truncated the
// last record of the file.
func TestICP(t *testing.T) {
	dir, ctx := t.TempDir(), context.Background()
	to := address.ICPAccountOf([]byte{1, 2, 3}, [32]byte{}).ID
	var cursor chains.Cursor
	for round := range 3 {
		n, err := StartICP(dir, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.Fund("", to, 5); err != nil {
			t.Fatal(err)
		}
		c, err := icp.New(icp.Config{
			Chain: ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test"}, Assets: []ledger.AssetParam{{ID: "icp", Chain: ledger.ICP}},
			URL: n.URL, RootKey: n.RootKey(),
		})
		if err != nil {
			t.Fatal(err)
		}
		o, next, err := c.Watch(ctx, chains.View{Watched: chains.Watch(map[string]uint64{to: 0})}, cursor)
		if err != nil || len(o.Inflows) != round+1 || o.Inflows[round].Fact.Amount != fixed.New(5) {
			t.Errorf("round %d: %+v, %v", round, o.Inflows, err)
		}
		cursor = next
		if err := n.Stop(ctx); err != nil {
			t.Fatal(err)
		}
		f, err := os.OpenFile(filepath.Join(dir, icpFile), os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write([]byte{0xd9, 0xd9}); err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
}

// The faucet returns the ID that a node gives the deposit, so that coffer show finds it.
func TestFaucetNamesAnICPTransfer(t *testing.T) {
	ctx := t.Context()
	n, err := StartICP(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Stop(ctx); err != nil {
			t.Error(err)
		}
	}()
	to := address.ICPAccountOf([]byte{1, 2, 3}, [32]byte{}).ID
	control := &Control{cfg: controlConfig{Network: &Network{ICP: n}}}
	sent, err := control.faucet(ctx, FaucetRequest{Asset: "ICP", Address: to, Amount: "1"})
	if err != nil {
		t.Fatal(err)
	}
	c, err := icp.New(icp.Config{
		Chain: ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test"}, Assets: []ledger.AssetParam{{ID: "icp", Chain: ledger.ICP}},
		URL: n.URL, RootKey: n.RootKey(),
	})
	if err != nil {
		t.Fatal(err)
	}
	var start chains.Cursor
	o, _, err := c.Watch(ctx, chains.View{Watched: chains.Watch(map[string]uint64{to: 0})}, start)
	if err != nil || len(o.Inflows) != 1 || o.Inflows[0].Fact.ID != sent.TxID {
		t.Errorf("the faucet names %q, and a node finds %+v (%v)", sent.TxID, o.Inflows, err)
	}
}
