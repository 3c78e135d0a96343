package bitcoin

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// escrowView is a view in which the Taproot address is an escrow's and no vault.
func (w *seeded) escrowView(first uint64) chains.View {
	v := w.view(first)
	v.Vaults, v.Counted, v.Escrow = nil, w.holds, func(ledger.InflowFact) bool { return true }
	return v
}

// A coin and its spend are both older than the fork window when the ledger records the coin.
func TestEscrow15_SpendIsKeptUntilItsCoinIsRecorded(t *testing.T) {
	for name, before := range map[string]func(*seeded) chains.Cursor{
		"a follower that reads the blocks in order": func(*seeded) chains.Cursor { return nil },
		"a member that learns of the escrow late": func(w *seeded) chains.Cursor {
			_, cur := caughtUp(t, w.chain, chains.View{Watched: chains.Watch(nil)}, nil)
			return cur
		},
		"a rescan after both were forgotten": func(w *seeded) chains.Cursor {
			v := w.escrowView(0)
			v.Obsolete = func(ledger.InflowFact) bool { return true }
			_, cur := caughtUp(t, w.chain, v, nil)
			return checked(w.chain.Rescan(cur, 1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSeeded(t)
			coin := w.pay(30, 1, false)
			w.spend(40, coin)
			o, cur := caughtUp(t, w.chain, w.escrowView(0), before(w))
			if len(o.Inflows) != 1 || len(o.Spends) != 0 {
				t.Fatalf("before the coin is recorded: %+v and %+v", o.Inflows, o.Spends)
			}
			w.book(coin, 30)
			o, cur = caughtUp(t, w.chain, w.escrowView(0), cur)
			wantTheft(t, o, coin, 40)

			delete(w.coins, coin.String())
			_, cur = caughtUp(t, w.chain, w.escrowView(0), cur)
			w.book(coin, 30)
			if o, _ = caughtUp(t, w.chain, w.escrowView(0), cur); len(o.Inflows)+len(o.Spends) != 0 {
				t.Errorf("the cursor keeps %+v and %+v after the ledger has recorded both", o.Inflows, o.Spends)
			}
		})
	}
}

func TestEscrowCoinsAreInNoBalance(t *testing.T) {
	w := newSeeded(t)
	w.pay(30, 1, true)
	w.pay(440, 1, false)
	for _, first := range []uint64{0, lateFirst} {
		_, cur := caughtUp(t, w.chain, w.escrowView(first), nil)
		h, err := w.chain.Custody(t.Context(), w.escrowView(first), cur, chains.Ask{Asset: "btc", Height: lateTip, Ours: func(string) bool { return false }})
		if err != nil || !h.Amount.IsZero() || !h.Strangers.IsZero() {
			t.Errorf("from block %d: %+v, %v", first, h, err)
		}
	}
}

func TestLateFollowerFindsTheSpendsOfEscrowCoins(t *testing.T) {
	w := newSeeded(t)
	early, late := w.pay(30, 1, true), w.pay(31, 1, true)
	w.spend(lateFirst-10, early)
	w.spend(lateFirst+10, late)
	o, _ := caughtUp(t, w.chain, w.escrowView(lateFirst), nil)
	if len(o.Spends) != 2 || slices.ContainsFunc(o.Spends, func(s chains.SeenSpend) bool { return !s.Final || s.TxID == "" }) {
		t.Errorf("the spends are %+v", o.Spends)
	}
}
