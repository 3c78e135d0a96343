package bitcoin

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	lateFirst = 400 // the first block of a late follower
	lateTip   = 450
	seedSats  = 50_000
)

// seeded is a pruning chain node and a ledger's coins at one Taproot vault, whose spends do not name it.
type seeded struct {
	rented
	t         *testing.T
	chain     *Chain
	script    []byte
	vault     string
	coins     map[string]ledger.Coin
	certified bool

	pruned    int // blocks below it are gone
	noBatches bool
	lookups   int    // requests for unspent outputs
	onLookup  func() // called before each of them
}

func newSeeded(t *testing.T) *seeded {
	w := &seeded{t: t, coins: map[string]ledger.Coin{}, certified: true}
	w.txs, w.now = map[int]*wire.MsgTx{}, (lateTip-before)*spacing
	w.script = append([]byte{txscript.OP_1, txscript.OP_DATA_32, 7}, make([]byte, 31)...)
	srv := httptest.NewServer(w)
	t.Cleanup(srv.Close)
	var err error
	if w.vault, err = address.AddressOf(address.Regtest, w.script); err != nil {
		t.Fatal(err)
	}
	param := ledger.ChainParam{Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", Start: 1, Final: 6}
	if w.chain, err = New(Config{URL: srv.URL, Chain: param}); err != nil {
		t.Fatal(err)
	}
	return w
}

// pay puts n outputs for the vault into a block, and returns the first.
func (w *seeded) pay(height, n int, booked bool) wire.OutPoint {
	tx := wire.NewMsgTx(2)
	tx.AddTxIn(&wire.TxIn{PreviousOutPoint: wire.OutPoint{Index: uint32(height)}})
	for range n {
		tx.AddTxOut(wire.NewTxOut(seedSats, w.script))
	}
	w.txs[height] = tx
	id := tx.TxHash()
	for i := 0; booked && i < n; i++ {
		w.book(wire.OutPoint{Hash: id, Index: uint32(i)}, height)
	}
	return wire.OutPoint{Hash: id}
}

func (w *seeded) book(op wire.OutPoint, height int) {
	w.coins[op.String()] = ledger.Coin{Outpoint: op.String(), Sats: seedSats, Address: w.vault, Height: uint64(height)}
}

func (w *seeded) spend(height int, op wire.OutPoint) {
	w.txs[height] = wire.NewMsgTx(2)
	w.txs[height].AddTxIn(&wire.TxIn{PreviousOutPoint: op, Witness: wire.TxWitness{{1}}})
}

func (w *seeded) holds(name string) bool { _, ok := w.coins[name]; return ok }

func (w *seeded) view(first uint64) chains.View {
	return chains.View{
		Watched: chains.Watch(map[string]uint64{w.vault: 1}), Vaults: []string{w.vault}, First: first, Coin: w.holds,
		Coins: func(yield func(ledger.Coin, bool) bool) {
			for _, k := range w.coins {
				if !yield(k, w.certified) {
					return
				}
			}
		},
	}
}

func (w *seeded) custody(cur chains.Cursor, height uint64) (chains.Held, error) {
	return w.chain.Custody(w.t.Context(), w.view(0), cur, chains.Ask{Asset: "btc", Height: height, Ours: w.holds})
}

func (w *seeded) wantCoins(cur chains.Cursor, height, coins uint64) chains.Held {
	w.t.Helper()
	h, err := w.custody(cur, height)
	if err != nil || h.Amount != fixed.New(coins*seedSats) {
		w.t.Fatalf("at block %d: %s sat, %v; want %d coins", height, h.Amount, err, coins)
	}
	return h
}

type rpcCall struct {
	ID     int
	Method string
	Params []any
}

func (w *seeded) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	var one rpcCall
	var calls []rpcCall
	isBatch := json.Unmarshal(body, &calls) == nil
	if !isBatch && json.Unmarshal(body, &one) == nil {
		calls = []rpcCall{one}
	}
	w.grow()
	var reply any
	switch {
	case isBatch && w.noBatches, one.Method == "getblock" && w.height[hashOf(one.Params[0])] < w.pruned:
		reply = map[string]any{"error": map[string]any{"code": -1, "message": "not available"}}
	case calls[0].Method == "gettxout":
		if w.lookups++; w.onLookup != nil {
			w.onLookup()
			w.grow()
		}
		unspent := w.unspent()
		var answers []any
		for _, c := range slices.Backward(calls) {
			op := wire.OutPoint{Hash: hashOf(c.Params[0]), Index: uint32(c.Params[1].(float64))}
			answers = append(answers, map[string]any{"id": c.ID, "result": unspent[op]})
		}
		if reply = answers; !isBatch {
			reply = answers[0]
		}
	default:
		r.Body = io.NopCloser(bytes.NewReader(body))
		w.rented.ServeHTTP(rw, r)
		return
	}
	_ = json.NewEncoder(rw).Encode(reply)
}

func hashOf(text any) (h chainhash.Hash) {
	_ = chainhash.Decode(&h, fmt.Sprint(text))
	return h
}

func (w *seeded) unspent() map[wire.OutPoint]any {
	all := map[wire.OutPoint]any{}
	out := map[string]any{"value": seedSats / 1e8, "scriptPubKey": map[string]any{"hex": hex.EncodeToString(w.script)}}
	for height := range w.hashes {
		if tx := w.txs[height]; tx != nil {
			delete(all, tx.TxIn[0].PreviousOutPoint)
			id := tx.TxHash()
			for i := range tx.TxOut {
				all[wire.OutPoint{Hash: id, Index: uint32(i)}] = out
			}
		}
	}
	return all
}

func wantTheft(t *testing.T, o chains.Observations, op wire.OutPoint, height uint64) {
	t.Helper()
	if len(o.Spends) != 1 || o.Spends[0].Anchor != op.String() || !o.Spends[0].Foreign || o.Spends[0].Height != height {
		t.Fatalf("spends %+v, want that of %s in block %d", o.Spends, op, height)
	}
}

func TestLateFollowerAgreesWithAnOldOneOnAPrunedNode(t *testing.T) {
	const coins = 2_500
	w := newSeeded(t)
	spent := w.pay(30, coins, true)
	w.pay(40, 1, false) // a gift
	w.pay(420, 1, true)
	w.spend(440, spent)
	stolen := wire.OutPoint{Hash: spent.Hash, Index: 1}
	w.spend(lateTip+1, stolen)
	_, old := caughtUp(t, w.chain, w.view(0), nil)
	if w.lookups > 0 {
		t.Errorf("a follower that read every block made %d lookups", w.lookups)
	}

	w.pruned, w.downloads = lateFirst, 0
	var late chains.Cursor
	for done := false; !done; {
		o, next, err := w.chain.Watch(t.Context(), w.view(lateFirst), late)
		if err != nil {
			t.Fatal(err)
		}
		late, done = next, o.Behind == 0 && o.Again == 0
		if _, err := w.custody(late, lateFirst); !done && (!errors.Is(err, chains.ErrNoBalance) || o.Scanned != nil) {
			t.Fatalf("before all coins are verified: %v, scanned %+v", err, o.Scanned)
		}
	}
	if w.downloads != lateTip-lateFirst+1 || w.lookups != coins/verifyAtOnce {
		t.Errorf("%d downloads and %d lookups", w.downloads, w.lookups)
	}
	for height, want := range map[uint64]uint64{410: coins, 430: coins + 1, lateTip: coins} {
		a, b := w.wantCoins(old, height, want), w.wantCoins(late, height, want)
		if a.Block != b.Block || a.Strangers != fixed.New(seedSats) || !b.Strangers.IsZero() {
			t.Errorf("at block %d, the old follower found %+v and the late one %+v", height, a, b)
		}
	}

	delete(w.coins, spent.String())
	w.now += spacing
	o, late := caughtUp(t, w.chain, w.view(lateFirst), late)
	wantTheft(t, o, stolen, lateTip+1)
	w.wantCoins(late, lateTip+1, coins-1)
}

func TestMissingSeedIsSearchedForAndAttestsNoBalance(t *testing.T) {
	w := newSeeded(t)
	w.noBatches = true
	stolen := w.pay(30, 2, true)
	w.spend(320, stolen)
	w.pruned = 200 // The search must end at the spend.
	var o chains.Observations
	var cur chains.Cursor
	alerted := false
	for cur == nil || o.Behind > 0 || o.Again > 0 {
		var err error
		if o, cur, err = w.chain.Watch(t.Context(), w.view(lateFirst), cur); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(o.Missing, stolen.String()) {
			alerted = true
			if _, err := w.custody(cur, lateTip); !errors.Is(err, chains.ErrNoBalance) {
				t.Fatalf("a balance while a coin is missing: %v", err)
			}
		}
	}
	if !alerted {
		t.Error("the coin was never reported as missing")
	}
	wantTheft(t, o, stolen, 320)
	w.wantCoins(cur, lateTip, 1)
	w.now, w.downloads = w.now+spacing, 0
	if caughtUp(t, w.chain, w.view(lateFirst), cur); w.downloads != 1 {
		t.Errorf("the search was repeated with %d downloads", w.downloads)
	}
}

func TestLedgerCannotAddToTheBalanceOfALateFollower(t *testing.T) {
	w := newSeeded(t)
	inflated := w.pay(330, 2, true).String()
	k := w.coins[inflated]
	k.Sats *= 10
	w.coins[inflated] = k
	w.book(wire.OutPoint{Hash: chainhash.Hash{1}}, 340)
	_, cur := caughtUp(t, w.chain, w.view(lateFirst), nil)
	w.wantCoins(cur, lateTip, 2)
}

func TestOldCoinThatTheLedgerGainsLaterIsSeededOnceCertified(t *testing.T) {
	w := newSeeded(t)
	withheld := w.pay(30, 1, false)
	w.pruned = lateFirst
	_, cur := caughtUp(t, w.chain, w.view(lateFirst), nil)
	w.book(withheld, 30)
	w.certified, w.now = false, w.now+spacing
	_, cur = caughtUp(t, w.chain, w.view(lateFirst), cur)
	if _, err := w.custody(cur, lateTip); !errors.Is(err, chains.ErrNoBalance) {
		t.Fatalf("a balance without the coin: %v", err)
	}
	w.certified, w.now = true, w.now+spacing
	_, cur = caughtUp(t, w.chain, w.view(lateFirst), cur)
	w.wantCoins(cur, lateTip, 1)
}

func TestSeedThatIsSpentDuringItsLookupIsNotMissing(t *testing.T) {
	w := newSeeded(t)
	coin := w.pay(30, 1, true)
	w.spend(lateTip+1, coin)
	w.onLookup = func() { w.now = time.Duration(lateTip+1-before) * spacing }
	o, _ := caughtUp(t, w.chain, w.view(lateFirst), nil)
	wantTheft(t, o, coin, lateTip+1)
	if w.downloads != lateTip+1-lateFirst+1 {
		t.Errorf("%d downloads", w.downloads)
	}
}

func TestChainNodeBelowTheFirstBlockIsBehind(t *testing.T) {
	w := newSeeded(t)
	refused(t, "a chain node that is syncing", w.chain, w.view(lateTip+1), nil, chains.ErrBehind)
}

func TestSpentBondIsNotShownAgain(t *testing.T) {
	w := newSeeded(t)
	w.spend(200, w.pay(30, 1, false))
	live := w.pay(40, 1, false).String()
	v := w.view(0)
	v.Bond = func(ledger.InflowFact) bool { return true }
	var cur chains.Cursor
	for _, pass := range []string{"a lost cursor", "a rescan"} {
		var o chains.Observations
		var err error
		for first := true; first || o.Behind > 0 || o.Again > 0; first = false {
			if o, cur, err = w.chain.Watch(t.Context(), v, cur); err != nil {
				t.Fatal(err)
			}
			if slices.ContainsFunc(o.Inflows, func(in chains.Seen) bool { return in.Fact.ID != live }) {
				t.Fatalf("after %s: %+v", pass, o.Inflows)
			}
		}
		if len(o.Inflows) != 1 {
			t.Fatalf("after %s, the unspent bond is not shown", pass)
		}
		if cur, err = w.chain.Rescan(cur, 0); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLateStart(t *testing.T) { eachBackend(t, testLateStart) }

func testLateStart(t *testing.T, w *regtest) {
	old := w.Deposit(t)
	w.Mine(t, 1)
	chaintest.RunLateStart(t, w)

	c := w.chain(t)
	best, err := c.Best(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	sats, _ := old.Amount.Uint64()
	ours := func(name string) bool { return name == old.ID }
	v := chains.View{Watched: chains.Watch(map[string]uint64{old.Address: 0}), First: best, Coin: ours}
	v.Coins = func(yield func(ledger.Coin, bool) bool) {
		yield(ledger.Coin{Outpoint: old.ID, Sats: sats, Address: old.Address, Height: 1}, true)
	}
	o, cur := caughtUp(t, c, v, nil)
	h, err := c.Custody(t.Context(), v, cur, chains.Ask{Asset: w.param.Name, Height: best, Ours: ours})
	if err != nil || h.Amount != old.Amount || len(o.Inflows) > 0 {
		t.Errorf("holds %s, %v, after reading %+v; want %s from a lookup", h.Amount, err, o.Inflows, old.Amount)
	}
	_, outpoint := address.CutOutpoint(old.ID)
	if found, err := batch[*output](t.Context(), c.rpc, "gettxout", [][]any{{outpoint[:64], 0, false}, {outpoint[:64], 99, false}}); err != nil || found[0] == nil || found[1] != nil {
		t.Errorf("a batch gives %v, %v", found, err)
	}
}

func TestOldCoinThatIsSpentInTheBlockAfterItsAdmission(t *testing.T) {
	w := newSeeded(t)
	coin := w.pay(30, 1, false)
	w.spend(lateTip+1, coin)
	_, old := caughtUp(t, w.chain, w.view(0), nil)
	_, late := caughtUp(t, w.chain, w.view(lateFirst), nil)
	w.book(coin, 30)
	w.now += spacing
	v := w.view(lateFirst)
	v.Anchors = []chains.Anchor{{Name: coin.String(), Batch: 1}}
	_, old = caughtUp(t, w.chain, v, old)
	_, late = caughtUp(t, w.chain, v, late)
	w.wantCoins(old, lateTip, 1)
	w.wantCoins(late, lateTip, 1)
}

func TestOldCoinThatIsSpentBeforeItsAdmissionIsCertified(t *testing.T) {
	for _, anchored := range []bool{true, false} {
		w := newSeeded(t)
		coin := w.pay(30, 1, false)
		w.spend(lateTip+1, coin)
		_, cur := caughtUp(t, w.chain, w.view(lateFirst), nil)
		w.book(coin, 30)
		v := w.view(lateFirst)
		if anchored {
			v.Anchors = []chains.Anchor{{Name: coin.String(), Batch: 1}}
		}
		w.certified, w.now = false, w.now+spacing
		_, cur = caughtUp(t, w.chain, v, cur)
		if h, err := w.custody(cur, lateTip); !errors.Is(err, chains.ErrNoBalance) {
			t.Errorf("anchored %t: %s sat without the coin, %v", anchored, h.Amount, err)
		}
		w.certified, w.now = true, w.now+spacing
		o, cur, err := w.chain.Watch(t.Context(), v, cur)
		if err != nil || len(o.Missing) > 0 {
			t.Fatalf("anchored %t: missing %v, %v", anchored, o.Missing, err)
		}
		w.wantCoins(cur, lateTip, 1)
		w.wantCoins(cur, lateTip+1, 0)
	}
}
