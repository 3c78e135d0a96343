package solana

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
	"github.com/gagliardetto/solana-go"
)

// fund gives each of count new addresses one deposit, and returns the view and the deposits by ID.
func (w *world) fund(count int) (chains.View, map[string]uint64) {
	list, deposits := chains.Watch(nil), map[string]uint64{}
	for i := range count {
		a := addressOf(fmt.Sprint(w.t.Name(), i))
		list.Add(a, 0)
		deposits[w.give(a, sol)+"/"+a] = sol
		w.mine(1)
	}
	return chains.View{Watched: list}, deposits
}

// drain makes steps until the backlog has nothing that is due, and returns the last observations.
func (w *world) drain(v chains.View, cursor *chains.Cursor) (o chains.Observations, unexplained []chains.Unexplained) {
	w.t.Helper()
	for range 200 {
		o = w.watch(v, cursor)
		if unexplained = append(unexplained, o.Polling.Unexplained...); o.Polling.Backlog == 0 {
			return o, unexplained
		}
	}
	w.t.Fatalf("the backlog stays at %d", o.Polling.Backlog)
	return o, nil
}

func historyCalls(p *rpcproxy.Proxy) int {
	return p.Calls("getSignaturesForAddress") + p.Calls("getTransaction")
}

// failEvery returns acts of which every nth fails.
func failEvery(n int) []rpcproxy.Act {
	return slices.Repeat(append(slices.Repeat([]rpcproxy.Act{rpcproxy.Pass()}, n-1), rpcproxy.Status(502)), 100)
}

func TestFollowerKeepsProgressAcrossErrors(t *testing.T) {
	w := open(t)
	v, want := w.fund(60)
	crowded, _ := v.Watched.Number(0)
	for range 30 { // more in one block than can be read between two errors
		want[w.give(crowded, sol)+"/"+crowded] = sol
	}
	w.mine(1)
	proxy := w.viaProxy()
	proxy.Next("getTransaction", failEvery(11)...)
	proxy.Next("getSignaturesForAddress", failEvery(17)...)
	got := map[string]uint64{}
	v.Counted = func(id string) bool { return got[id] != 0 }
	var cursor chains.Cursor
	for step := 0; len(got) < len(want) && step < 60; step++ {
		w.mine(1)
		maps.Copy(got, amounts(w.watch(v, &cursor)))
	}
	if !maps.Equal(got, want) {
		t.Errorf("%d deposits are reported, want %d", len(got), len(want))
	}
	if calls := proxy.Calls("getTransaction"); calls > len(want)*3/2 {
		t.Errorf("%d requests for %d transactions", calls, len(want))
	}
	w.watch(v, &cursor)
	v.Counted = nil
	sameAmounts(t, "after all are counted", w.watch(v, &cursor), map[string]uint64{})
}

func TestStepHasABudget(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	v, want := w.fund(60)
	proxy := w.viaProxy()
	var cursor chains.Cursor
	o := w.watch(v, &cursor)
	const head, recent, overshoot = 1, 1, 3
	if calls := historyCalls(proxy) + proxy.Calls("getBlock"); calls > stepBudget+head+recent+overshoot || o.Polling.Backlog == 0 {
		t.Errorf("the first step made %d requests and left a backlog of %d", calls, o.Polling.Backlog)
	}
	v.Watched, v.Focus = onlyNamed{v.Watched}, &chains.Focus{}
	o, _ = w.drain(v, &cursor)
	sameAmounts(t, "the backlog, without the rotation", o, want)
}

// onlyNamed keeps its addresses out of the rotation.
type onlyNamed struct{ chains.Watched }

func (onlyNamed) Registered() uint64 { return 0 }

func TestBalanceOlderThanTheHistoryIsTheStartingPoint(t *testing.T) {
	w := open(t)
	const addresses = 10
	v, _ := w.fund(addresses)
	w.pruneAndGoOn()
	first, _ := v.Watched.Number(0)
	want := map[string]uint64{w.give(first, 2*sol) + "/" + first: 2 * sol}
	w.mine(3)
	proxy := w.viaProxy()
	var cursor chains.Cursor
	o, unexplained := w.drain(v, &cursor)
	if sameAmounts(t, "at once", o, want); len(unexplained) != 0 {
		t.Errorf("accepted without waiting for the history: %+v", unexplained)
	}
	for range 2 * historyPatience / 100 {
		w.mine(100)
		_, more := w.drain(v, &cursor)
		if unexplained = append(unexplained, more...); len(unexplained) >= addresses {
			break
		}
	}
	if len(unexplained) != addresses || !slices.Contains(unexplained, chains.Unexplained{Address: first, Asset: "sol", Balance: 3 * sol}) {
		t.Errorf("reported %+v", unexplained)
	}
	calls := historyCalls(proxy)
	if calls > 10*addresses {
		t.Errorf("%d requests for %d histories", calls, addresses)
	}
	w.mine(100)
	if o := w.watch(v, &cursor); historyCalls(proxy) != calls || len(o.Polling.Unexplained) != 0 {
		t.Errorf("afterwards: %d more requests, and reported %+v", historyCalls(proxy)-calls, o.Polling.Unexplained)
	}
	want[w.give(first, 4*sol)+"/"+first] = 4 * sol
	w.mine(3)
	o, _ = w.drain(v, &cursor)
	sameAmounts(t, "a later deposit", o, want)
}

// A deposit whose history lags must not disappear in the starting point that is accepted at that moment.
func TestLaggingDepositIsNotTakenForTheStartingPoint(t *testing.T) {
	w := open(t)
	v, _ := w.fund(1)
	ours, _ := v.Watched.Number(0)
	w.pruneAndGoOn()
	proxy := w.viaProxy()
	var cursor chains.Cursor
	w.drain(v, &cursor)
	w.mine(historyPatience)
	want := map[string]uint64{w.give(ours, 2*sol) + "/" + ours: 2 * sol}
	w.mine(3)
	proxy.Next("getSignaturesForAddress", rpcproxy.Result([]any{}))
	o, _ := w.drain(v, &cursor)
	sameAmounts(t, "after the lag", o, want)
}

// The history lacks an older transaction for a while, although it has a newer one.
func TestGapInAHistoryIsReadAgain(t *testing.T) {
	w := open(t)
	v, want := w.fund(1)
	ours, _ := v.Watched.Number(0)
	want[w.give(ours, 2*sol)+"/"+ours] = 2 * sol
	w.mine(3)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	w.viaProxy().Next("getSignaturesForAddress", rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
		var list []json.RawMessage
		if err := json.Unmarshal(result, &list); err != nil {
			t.Error(err)
		}
		result, _ = json.Marshal(list[:1])
		return result
	}), rpcproxy.Result([]any{}))
	o, _ := w.drain(v, new(chains.Cursor))
	sameAmounts(t, "both", o, want)
}

func TestHistoryThatKeepsFailingIsReported(t *testing.T) {
	w := open(t)
	v, want := w.fund(1)
	proxy := w.viaProxy()
	proxy.Always("getSignaturesForAddress", rpcproxy.Status(502))
	var cursor chains.Cursor
	for failures := 1; failures <= unreachableAfter; failures++ {
		w.mine(100)
		if o := w.watch(v, &cursor); o.Polling.Unreachable != (failures == unreachableAfter) {
			t.Errorf("after %d failures: %+v", failures, o.Polling)
		}
	}
	proxy.Clear()
	w.mine(maxFailureWait)
	o, _ := w.drain(v, &cursor)
	if sameAmounts(t, "afterwards", o, want); o.Polling.Unreachable {
		t.Error("the failure is still reported")
	}
}

// The follower is away during a sweep, and a second deposit restores the balance that it knew.
func TestDepositAfterAMissedSweep(t *testing.T) {
	w := open(t)
	key := keyOf(t.Name())
	from := signerOf(key)
	v := chains.View{Watched: chains.Watch(map[string]uint64{from.Address: 0})}
	account := w.tokenAccount(from.Address)
	want := map[string]uint64{w.giveToken(from.Address, 5) + "/" + account: 5}
	w.mine(3)
	var cursor chains.Cursor
	w.drain(v, &cursor)
	sweep := w.attempt(signerOf(w.hot).Address, 5)
	sweep.Owner, sweep.Token, sweep.Decimals = from, w.mint(), 6
	w.broadcast(w.sign(sweep, key))
	w.final()
	w.watch(chains.View{}, &cursor) // The address is idle, so its turn comes in a later step.
	want[w.giveToken(from.Address, 5)+"/"+account] = 5
	w.mine(3)
	o, _ := w.drain(v, &cursor)
	sameAmounts(t, "both", o, want)
}

func TestFocusLeavesIdleAddressesToTheRotation(t *testing.T) {
	w := open(t)
	list := chains.Watch(nil)
	for i := range 300 {
		list.Add(addressOf(fmt.Sprint(t.Name(), i)), 0)
	}
	idle, _ := list.Number(298)
	expected, _ := list.Number(299)
	late := w.give(idle, sol) + "/" + idle
	want := map[string]uint64{w.give(expected, sol) + "/" + expected: sol}
	w.mine(3)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	proxy := w.viaProxy()
	v := chains.View{Watched: list, Focus: &chains.Focus{Expected: []string{expected}}}
	var cursor chains.Cursor
	o := w.watch(v, &cursor)
	if sameAmounts(t, "one step", o, want); proxy.Calls("getMultipleAccounts") != 1 || o.Recent != nil {
		t.Errorf("%d requests for balances, recent block %+v", proxy.Calls("getMultipleAccounts"), o.Recent)
	}
	v.Focus, want[late] = &chains.Focus{Rotation: 250, Recent: true}, sol
	o = w.watch(v, &cursor)
	if sameAmounts(t, "the rest of the round", o, want); o.Recent == nil {
		t.Error("no recent block is reported")
	}
}

func TestDebtorsAreReadFirst(t *testing.T) {
	w := open(t)
	v, _ := w.fund(60)
	debtor := addressOf(t.Name())
	v.Watched.(*chains.WatchList).Add(debtor, 0)
	repayment := w.giveToken(debtor, 1) + "/" + w.tokenAccount(debtor)
	w.mine(3)
	v.Focus = &chains.Focus{Debtors: []string{debtor}, Rotation: 61}
	if o := w.watch(v, nil); amounts(o)[repayment] != 1 || o.Polling.Backlog == 0 {
		t.Errorf("the first step reports %d for the debtor and leaves a backlog of %d", amounts(o)[repayment], o.Polling.Backlog)
	}
}

// Sweeps arrive at the vault for ever, and the ledger counts none of them as a deposit.
func TestArrivalsAtAVaultAreForgotten(t *testing.T) {
	w := open(t)
	hot := signerOf(w.hot).Address
	v := chains.View{Watched: chains.Watch(map[string]uint64{hot: 0}), Vaults: []string{hot}}
	var cursor chains.Cursor
	if o, _ := w.drain(v, &cursor); len(o.Inflows) != 2 {
		t.Fatalf("%d arrivals", len(o.Inflows))
	}
	w.mine(window + 1)
	sameAmounts(t, "later", w.watch(v, &cursor), map[string]uint64{})
}

func TestSecondEndpointKeepsItsProgress(t *testing.T) {
	w := open(t)
	v, _ := w.fund(12)
	o, _ := w.drain(v, new(chains.Cursor))
	w.viaProxy().Next("getTransaction", failEvery(5)...)
	second := w.adapter()
	for range 8 {
		if ok, _ := second.Confirms(t.Context(), v, o); ok {
			return
		}
	}
	t.Error("an endpoint that fails every fifth request never confirms twelve deposits")
}

// releasedCursor has the form in which releases up to 0.2.0 stored a cursor.
type releasedCursor struct {
	Chain   string              `cbor:"1,keyasint"`
	Blocks  []spot              `cbor:"2,keyasint"`
	Recent  spot                `cbor:"3,keyasint"`
	Inflows []ledger.InflowFact `cbor:"4,keyasint"`
	Numbers []number            `cbor:"5,keyasint"`
	Held    []releasedHeld      `cbor:"6,keyasint"`
	Next    uint64              `cbor:"7,keyasint"`
	Rescan  *uint64             `cbor:"8,keyasint"`
}

type releasedHeld struct {
	Key    [32]byte `cbor:"1,keyasint"`
	Slot   uint64   `cbor:"2,keyasint"`
	Amount uint64   `cbor:"3,keyasint"`
	Look   bool     `cbor:"4,keyasint,omitempty"`
}

func TestReleasedCursorContinues(t *testing.T) {
	w := open(t)
	v, _ := w.fund(2)
	var slot uint64
	w.setNode(map[string]int{"replica": 0})
	w.ask(&slot, "getSlot")
	read, _ := v.Watched.Number(0)
	doubted, _ := v.Watched.Number(1)
	want := map[string]uint64{w.give(read, sol) + "/" + read: sol, w.give(doubted, sol) + "/" + doubted: sol}
	w.mine(1)
	old := releasedCursor{Chain: config.Chain.CAIP2, Held: []releasedHeld{
		{Key: solana.MustPublicKeyFromBase58(read), Slot: slot, Amount: sol},
		{Key: solana.MustPublicKeyFromBase58(doubted), Slot: slot, Amount: 2 * sol, Look: true},
	}}
	slices.SortFunc(old.Held, func(a, b releasedHeld) int { return slices.Compare(a.Key[:], b.Key[:]) })
	cursor := chains.Cursor(ledger.Marshal(old))
	w.watch(chains.View{}, &cursor)
	sameAmounts(t, "only what is new", w.watch(v, &cursor), want)
	for _, cut := range []int{1, len(cursor) - cursorHeader, len(cursor) - 1} {
		if _, err := w.chain.load(cursor[:len(cursor)-cut]); !errors.Is(err, chains.ErrCursor) {
			t.Errorf("%d bytes shorter: %v", cut, err)
		}
	}
}

func keyNumber(i uint32) (key solana.PublicKey) {
	binary.BigEndian.PutUint32(key[:], i)
	return key
}

// largeCursor has the even keys, each with its number as its balance.
func largeCursor(accounts uint32) chains.Cursor {
	s := &state{Chain: config.Chain.CAIP2}
	for i := range accounts {
		s.Held = append(s.Held, held{Key: keyNumber(2 * i), Amount: uint64(2 * i)})
	}
	return s.cursor()
}

// change simulates a step: it opens a cursor, settles new balances and encodes the result.
func change(t testing.TB, c *Chain, cursor chains.Cursor, keys ...uint32) chains.Cursor {
	s, err := c.load(cursor)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range keys {
		*s.enqueue(purse{key: keyNumber(i)}) = held{Key: keyNumber(i), Amount: uint64(i) + 1}
	}
	return s.cursor()
}

func TestLargeCursorIsNotEncodedAgain(t *testing.T) {
	const accounts = 100_000
	c, before := offline(t), largeCursor(accounts)
	unchanged, changed := slices.Clone(before), []uint32{0, 1, 77_777, 100_000, 2*accounts - 1}
	after := change(t, c, before, changed...)
	if encoded := binary.BigEndian.Uint32(after[1:]); encoded > 200 || !slices.Equal(before, unchanged) {
		t.Errorf("%d bytes are encoded; the old cursor is unchanged: %t", encoded, slices.Equal(before, unchanged))
	}
	s, err := c.load(after)
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint32(2 * accounts) {
		want, known := uint64(i*(1-i%2)), i%2 == 0
		if slices.Contains(changed, i) {
			want, known = uint64(i)+1, true
		}
		if h, ok := s.held(keyNumber(i)); ok != known || h.Amount != want {
			t.Fatalf("account %d: %+v, %t", i, h, ok)
		}
	}
}

func BenchmarkCursor(b *testing.B) {
	c, cursor := offline(b), largeCursor(100_000)
	for b.Loop() {
		change(b, c, cursor, 1, 100_000)
	}
}

// One transaction can pay a lamport to dozens of debtors, so this costs a stranger little.
func TestDustAtDebtorsDoesNotStarveOtherDeposits(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	v, _ := w.fund(stepBudget / 2)
	var cursor chains.Cursor
	w.drain(v, &cursor)
	v.Focus = &chains.Focus{}
	for i := range v.Watched.Registered() {
		debtor, _ := v.Watched.Number(i)
		v.Focus.Debtors = append(v.Focus.Debtors, debtor)
	}
	ours := addressOf(t.Name())
	v.Watched.(*chains.WatchList).Add(ours, 0)
	v.Focus.Expected = []string{ours}
	deposit := w.give(ours, sol) + "/" + ours
	for range 3 {
		for _, debtor := range v.Focus.Debtors {
			w.give(debtor, 1)
		}
		w.mine(1)
		if amounts(w.watch(v, &cursor))[deposit] == sol {
			return
		}
	}
	t.Error("the deposit is not reported while debtors receive dust")
}

// Anyone can name an address in many transactions. At a vault, the whole balance counts as the gain.
func TestLongHistoriesDoNotStarveOtherDeposits(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	v, _ := w.fund(2)
	for range 4 * stepTransactions {
		for i := range v.Watched.Registered() {
			crowded, _ := v.Watched.Number(i)
			w.give(crowded, sol)
		}
		w.mine(1)
	}
	var cursor chains.Cursor
	ours := addressOf(t.Name())
	v.Watched.(*chains.WatchList).Add(ours, 0)
	deposit := w.give(ours, sol) + "/" + ours
	w.mine(1)
	for range 3 {
		if amounts(w.watch(v, &cursor))[deposit] == sol {
			return
		}
	}
	t.Error("the deposit waits until the long histories are read")
}

// After a restart or a rewind the ledger lacks the newest addresses for a while. An account's
// history is read only once, so its deposits must be remembered until the address is back.
func TestDepositOutlastsALedgerThatLacksItsAddress(t *testing.T) {
	w := open(t)
	ours := addressOf(t.Name())
	registered := chains.View{Watched: chains.Watch(map[string]uint64{ours: 0})}
	want := map[string]uint64{w.give(ours, sol) + "/" + ours: sol}
	w.mine(1)
	var cursor chains.Cursor
	sameAmounts(t, "at first", w.watch(registered, &cursor), want)
	sameAmounts(t, "without the address", w.watch(chains.View{Watched: chains.Watch(nil)}, &cursor), map[string]uint64{})
	sameAmounts(t, "with the address again", w.watch(registered, &cursor), want)
}
