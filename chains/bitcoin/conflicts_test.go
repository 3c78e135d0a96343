package bitcoin

import (
	"reflect"
	"testing"

	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// spendToFaucet sends an output of the faucet's key back to that key. Different fees make different
// transactions.
func (w *regtest) spendToFaucet(t *testing.T, coin wire.OutPoint, value, fee int64) wire.OutPoint {
	t.Helper()
	tx := wire.NewMsgTx(2)
	tx.AddTxIn(&wire.TxIn{PreviousOutPoint: coin, Sequence: wire.MaxTxInSequenceNum - 2})
	tx.AddTxOut(wire.NewTxOut(value-fee, w.script(t, w.address(t, w.key))))
	w.send(t, tx, w.key, value)
	return wire.OutPoint{Hash: tx.TxHash()}
}

// minedAnchor mines a block, and returns it as the block of a deposit.
func (w *regtest) minedAnchor(t *testing.T, deposit wire.OutPoint) ledger.ReversedAnchor {
	t.Helper()
	w.Mine(t, 1)
	height, err := w.chain(t).Best(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return ledger.ReversedAnchor{Batch: 7, Outpoint: w.chain(t).coinName(deposit), Height: height, Block: w.block(t, height).Hash().String()}
}

// conflictWatcher is a node that follows the chain and looks for a conflict with one anchor.
type conflictWatcher struct {
	chain  *Chain
	cursor chains.Cursor
	anchor ledger.ReversedAnchor
}

func (n *conflictWatcher) look(t *testing.T) (o chains.Observations) {
	t.Helper()
	for steps := 0; steps < 10; {
		var err error
		if o, n.cursor, err = n.chain.Watch(t.Context(), chains.View{Reversed: []ledger.ReversedAnchor{n.anchor}}, n.cursor); err != nil {
			t.Fatal(err)
		}
		if o.Behind == 0 {
			steps++
		}
	}
	return o
}

func (n *conflictWatcher) finds(t *testing.T, when, txid string) []ledger.ConflictFact {
	t.Helper()
	o, got := n.look(t), ""
	if len(o.Conflicts) > 0 {
		got = o.Conflicts[0].TxID
	}
	if got != txid || o.ConflictError != nil {
		t.Fatalf("%s: the conflict is %q, want %q; error: %v", when, got, txid, o.ConflictError)
	}
	return o.Conflicts
}

func TestConflicts(t *testing.T) {
	eachBackend(t, func(t *testing.T, w *regtest) {
		t.Run("DoubleSpentDeposit", func(t *testing.T) { w.testDoubleSpend(t, 0) })
		t.Run("DoubleSpentGrandparent", func(t *testing.T) { w.testDoubleSpend(t, 2) })
		t.Run("DepositThatReturns", w.testDepositThatReturns)
		t.Run("StaleCoinbase", w.testStaleCoinbase)
		t.Run("UnknownStaleBlock", func(t *testing.T) {
			a := w.minedAnchor(t, w.coins[0])
			a.Block = w.coins[0].Hash.String()
			if o := (&conflictWatcher{chain: w.chain(t), anchor: a}).look(t); o.ConflictError == nil || o.Conflicts != nil {
				t.Errorf("conflicts %v, error %v", o.Conflicts, o.ConflictError)
			}
		})
	})
}

// testDoubleSpend reverses a deposit and its ancestors, each in a block of its own, and replaces the oldest.
func (w *regtest) testDoubleSpend(t *testing.T, ancestors int) {
	coin := w.coins[0]
	w.coins = w.coins[1:]
	var anchor ledger.ReversedAnchor
	for i, last := 0, coin; i <= ancestors; i++ {
		last = w.spendToFaucet(t, last, faucetCoin-int64(i)*faucetFee, faucetFee)
		anchor = w.minedAnchor(t, last)
	}
	running := &conflictWatcher{chain: w.chain(t), anchor: anchor}
	running.finds(t, "before the reorganization", "")
	w.Reorg(t, ancestors+1)
	running.finds(t, "after the reorganization", "")
	conflict := w.spendToFaucet(t, coin, faucetCoin, 20*faucetFee).Hash.String()
	w.Mine(t, int(w.param.Final)-1)
	running.finds(t, "one block before finality", "")
	w.Mine(t, 1)
	want := running.finds(t, "at finality", conflict)

	w.Mine(t, 3)
	restarted := &conflictWatcher{chain: w.chain(t), cursor: running.cursor, anchor: anchor}
	upgraded := &conflictWatcher{chain: w.chain(t), cursor: running.cursor, anchor: anchor}
	upgraded.anchor.Block = ""
	for when, n := range map[string]*conflictWatcher{"after a restart": restarted, "without the block's hash": upgraded} {
		if got := n.finds(t, when, conflict); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the fact is %+v, want %+v", when, got, want)
		}
	}
	w.Reorg(t, int(w.param.Final)+3)
	running.finds(t, "after the conflict has left the chain", "")
	w.Mine(t, 1)
}

// The deposit's own transaction spends the same inputs when it confirms again, and is no conflict.
func (w *regtest) testDepositThatReturns(t *testing.T) {
	deposit := w.spendToFaucet(t, w.coins[0], faucetCoin, faucetFee)
	w.coins = w.coins[1:]
	n := &conflictWatcher{chain: w.chain(t), anchor: w.minedAnchor(t, deposit)}
	w.Reorg(t, 1)
	w.Mine(t, 2*int(w.param.Final))
	if gone, err := n.chain.Consumed(t.Context(), []string{n.anchor.Outpoint}); err != nil || gone != nil {
		t.Fatalf("the deposit has not come back: %v, %v", gone, err)
	}
	n.finds(t, "after the deposit has come back", "")
}

// A deposit that descends from a stale coinbase is impossible although no input is spent twice.
func (w *regtest) testStaleCoinbase(t *testing.T) {
	const maturity = 100
	first := w.minedAnchor(t, wire.OutPoint{}).Height
	w.Mine(t, maturity)
	coinbase := w.block(t, first).Transactions()[0]
	deposit := w.spendToFaucet(t, wire.OutPoint{Hash: *coinbase.Hash()}, coinbase.MsgTx().TxOut[0].Value, faucetFee)
	n := &conflictWatcher{chain: w.chain(t), anchor: w.minedAnchor(t, deposit)}
	w.Reorg(t, maturity+2)
	n.finds(t, "after the reorganization", w.block(t, first).Transactions()[0].Hash().String())
}
