package solana

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

func (w *world) tokenAccount(owner string) string {
	w.t.Helper()
	a, err := tokenAccount(solana.MustPublicKeyFromBase58(owner), solana.MustPublicKeyFromBase58(w.mint()))
	if err != nil {
		w.t.Fatal(err)
	}
	return a.String()
}

func amounts(o chains.Observations) map[string]uint64 {
	out := map[string]uint64{}
	for _, in := range o.Inflows {
		out[in.Fact.ID], _ = in.Fact.Amount.Uint64()
	}
	return out
}

func sameAmounts(t *testing.T, what string, o chains.Observations, want map[string]uint64) {
	t.Helper()
	if got := amounts(o); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// Each deposit of SOL or tokens is reported once, whether they arrive in one block or over several steps.
func TestDeposits(t *testing.T) {
	w := open(t)
	ours, theirs := addressOf(t.Name()), addressOf(t.Name()+" theirs")
	v := chains.View{Watched: chains.Watch(map[string]uint64{ours: 0})}
	var cursor chains.Cursor
	want := map[string]uint64{}
	sameAmounts(t, "nothing", w.watch(v, &cursor), want)
	want[w.give(ours, sol)+"/"+ours] = sol
	want[w.give(ours, 2*sol)+"/"+ours] = 2 * sol
	want[w.giveToken(ours, 7_000_000)+"/"+w.tokenAccount(ours)] = 7_000_000
	w.give(theirs, sol)
	sameAmounts(t, "in no block", w.watch(v, &cursor), map[string]uint64{})
	height := w.mine(1)
	o := w.watch(v, &cursor)
	sameAmounts(t, "one block", o, want)
	for _, in := range o.Inflows {
		if f := in.Fact; f.Height != height || f.Block != o.Head.Hash || f.Address != ours || f.Asset != map[bool]string{true: "sol", false: "usdc.sol"}[strings.HasSuffix(f.ID, ours)] {
			t.Errorf("told as %+v", f)
		}
	}
	want[w.giveToken(ours, 1)+"/"+w.tokenAccount(ours)] = 1
	w.mine(2)
	sameAmounts(t, "more, after a restart", w.watch(v, &cursor), want)
	v.Counted = func(string) bool { return true }
	sameAmounts(t, "counted", w.watch(v, &cursor), map[string]uint64{})
	sameAmounts(t, "counted, and nothing new", w.watch(v, &cursor), map[string]uint64{})

	// An operator requests a rescan.
	v.Counted = nil
	next, err := w.chain.Rescan(cursor, 0)
	if err != nil {
		t.Fatal(err)
	}
	cursor = next
	sameAmounts(t, "looked at again", w.watch(v, &cursor), want)
	if _, err := w.chain.Rescan([]byte("garbage"), 0); !errors.Is(err, chains.ErrCursor) {
		t.Errorf("garbage: %v", err)
	}
}

// A deposit is found even if a sweep removes the same amount and the balance stays unchanged.
func TestDepositBesideASweep(t *testing.T) {
	w := open(t)
	key := keyOf(t.Name())
	from := signerOf(key)
	w.give(from.Address, 2*sol)
	w.mine(1)
	sweep := w.attempt(signerOf(w.hot).Address, sol)
	sweep.Owner = from
	v := chains.View{Watched: chains.Watch(map[string]uint64{from.Address: 0}), Anchors: []chains.Anchor{anchorOf(7, sweep)}}
	var cursor chains.Cursor
	w.watch(v, &cursor)
	w.broadcast(w.sign(sweep, key))
	second := w.give(from.Address, sol)
	w.mine(1)
	if got := w.has(from.Address); got != 2*sol {
		t.Fatalf("%d are left", got)
	}
	w.watch(v, &cursor)
	if got := amounts(w.watch(v, &cursor)); got[second+"/"+from.Address] != sol || len(got) != 2 {
		t.Errorf("told %v", got)
	}
}

// A transfer made by a program is a deposit too. Here it is the lamports of a token account that its owner closes.
func TestDepositByAProgram(t *testing.T) {
	w := open(t)
	stranger, ours := keyOf(t.Name()+" stranger"), addressOf(t.Name())
	from := solana.MustPublicKeyFromBase58(signerOf(stranger).Address)
	w.give(from.String(), sol)
	w.giveToken(from.String(), 0)
	w.mine(1)
	to := solana.MustPublicKeyFromBase58(ours)
	closing := solana.NewInstruction(solana.TokenProgramID, solana.AccountMetaSlice{
		solana.Meta(solana.MustPublicKeyFromBase58(w.tokenAccount(from.String()))).WRITE(), solana.Meta(to).WRITE(), solana.Meta(from).SIGNER(),
	}, []byte{9})
	tx, err := solana.NewTransaction([]solana.Instruction{closing}, solana.Hash(solana.MustPublicKeyFromBase58(w.again(payout()).Block)), solana.TransactionPayer(from))
	if err != nil {
		t.Fatal(err)
	}
	key := solana.PrivateKey(stranger)
	if _, err := tx.Sign(func(solana.PublicKey) *solana.PrivateKey { return &key }); err != nil {
		t.Fatal(err)
	}
	raw, err := tx.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	w.send(chains.Raw{Bytes: raw})
	w.mine(1)
	o := w.watch(chains.View{Watched: chains.Watch(map[string]uint64{ours: 0})}, nil)
	sameAmounts(t, "closed", o, map[string]uint64{tx.Signatures[0].String() + "/" + ours: 1_488_440})
}

// The vault pays for sweeping tokens from an address that has no SOL.
func TestTokenSweep(t *testing.T) {
	w := open(t)
	hot, key := signerOf(w.hot).Address, keyOf(t.Name())
	w.giveToken(signerOf(key).Address, 25_000_000)
	w.mine(1)
	before := w.has(hot)
	sweep := w.attempt(hot, 25_000_000)
	sweep.Owner, sweep.Token, sweep.Decimals = signerOf(key), w.mint(), 6
	raw := w.sign(sweep, key)
	w.broadcast(raw)
	w.mine(1)
	o := w.watch(chains.View{Watched: chains.Watch(map[string]uint64{hot: 0})}, nil)
	if got := amounts(o)[raw.TxID+"/"+w.tokenAccount(hot)]; got != 25_000_000 {
		t.Errorf("the vault received %d", got)
	}
	w.final()
	if got := w.outcome(sweep); got.Outcome != ledger.OutcomePaid || got.Fee != fixed.New(before-w.has(hot)) {
		t.Errorf("swept: %+v, which took %d", got, before-w.has(hot))
	}
}

// A node's history lags behind its state or is incomplete. The follower reports what it shows, and reads it
// again until it explains the balance.
func TestHistoryLags(t *testing.T) {
	w := open(t)
	ours := addressOf(t.Name())
	first := w.give(ours, sol) + "/" + ours
	w.mine(1)
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	w.cfg.URL = proxy.URL
	v := chains.View{Watched: chains.Watch(map[string]uint64{ours: 0})}
	var cursor chains.Cursor
	proxy.Next("getSignaturesForAddress", rpcproxy.Result([]any{}))
	sameAmounts(t, "no history", w.watch(v, &cursor), map[string]uint64{})
	sameAmounts(t, "with history", w.watch(v, &cursor), map[string]uint64{first: sol})
	proxy.Next("getTransaction", rpcproxy.Result(nil), rpcproxy.Result(nil))
	second := w.give(ours, sol) + "/" + ours
	w.mine(1)
	o := w.watch(v, &cursor)
	if sameAmounts(t, "a transaction is missing", o, map[string]uint64{first: sol}); len(o.Ignored) != 1 {
		t.Errorf("ignored %+v", o.Ignored)
	}
	sameAmounts(t, "it is there", w.watch(v, &cursor), map[string]uint64{first: sol, second: sol})
}

// A history longer than one step reads is continued in later steps, and no deposit is lost or reported twice.
func TestLongHistory(t *testing.T) {
	w := open(t)
	ours := addressOf(t.Name())
	want := map[string]uint64{}
	for i := range stepTransactions + 6 {
		want[w.give(ours, leastBalance+uint64(i))+"/"+ours] = leastBalance + uint64(i)
		if i%5 == 0 { // A step then ends in the middle of a block.
			w.mine(1)
		}
	}
	w.mine(1)
	v := chains.View{Watched: chains.Watch(map[string]uint64{ours: 0})}
	var cursor chains.Cursor
	steps := 0
	for ; steps < 10 && len(amounts(w.watch(v, &cursor))) < len(want); steps++ {
	}
	sameAmounts(t, "all", w.watch(v, &cursor), want)
	if steps == 0 {
		t.Errorf("read in %d steps", steps+1)
	}
}

// Members that poll at different times report the same recent block, and its blockhash is valid for transactions.
func TestRecent(t *testing.T) {
	w := open(t)
	height := w.mine(ledger.RecentEvery)
	one := w.watch(chains.View{}, nil)
	if one.Recent == nil || one.Recent.Height != height-height%ledger.RecentEvery || one.Head.Height != height {
		t.Fatalf("at %d: %+v, head %+v", height, one.Recent, one.Head)
	}
	w.mine(int(ledger.RecentEvery - 1 - height%ledger.RecentEvery))
	if two := w.watch(chains.View{}, nil); two.Recent == nil || *two.Recent != *one.Recent || two.Blocks[two.Recent.Height] != two.Recent.Hash {
		t.Errorf("later: %+v, was %+v", two.Recent, one.Recent)
	}
	p := w.attempt(addressOf(t.Name()), sol)
	p.Block, p.Height = one.Recent.Hash, one.Recent.Height
	w.broadcast(w.sign(p))
	w.mine(1)
	if w.has(p.To) != sol {
		t.Error("a payment that names it does not land")
	}
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	w.cfg.URL = proxy.URL
	proxy.Always("isBlockhashValid", rpcproxy.Result(map[string]any{"context": map[string]any{"slot": 1}, "value": false}))
	if o := w.watch(chains.View{}, nil); o.Recent != nil {
		t.Errorf("not confirmed, and told: %+v", o.Recent)
	}
}

// A node accepts a payment that never lands. The adapter concludes nothing from that, and the payment can be
// resent any number of times.
func TestTakenAndLost(t *testing.T) {
	w := open(t)
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	w.cfg.URL = proxy.URL
	w.chain = w.adapter()
	p := w.attempt(addressOf(t.Name()), sol)
	raw := w.sign(p)
	proxy.Next("sendTransaction", rpcproxy.Result(raw.TxID))
	w.broadcast(raw)
	w.mine(100)
	if got := w.outcome(p); got != (chains.SeenSpend{}) || w.has(p.To) != 0 {
		t.Fatalf("lost, and told as %+v", got)
	}
	w.broadcast(raw)
	w.mine(1)
	if got := w.outcome(p); got.TxID != raw.TxID || w.has(p.To) != sol {
		t.Errorf("sent again: %+v", got)
	}
	proxy.Next("sendTransaction", rpcproxy.Error(-32005, "Node is behind by 42 slots"))
	if err := w.chain.Broadcast(t.Context(), raw.Bytes); !errors.Is(err, chains.ErrTransport) {
		t.Errorf("a node that lags: %v", err)
	}
}

// The estimated cost of a payment equals its real cost, and the estimate is 0 for a recipient that cannot be paid.
func TestGas(t *testing.T) {
	w := open(t)
	hot := signerOf(w.hot).Address
	fresh, rich, frozen := addressOf(t.Name()), addressOf(t.Name()+" rich"), addressOf(t.Name()+" frozen")
	w.giveToken(rich, 1)
	w.giveToken(frozen, 1)
	w.mine(1)
	var id string
	w.ask(&id, "faucet_freeze", frozen)
	paid := w.attempt(rich, sol)
	w.broadcast(w.sign(paid))
	w.mine(1)
	const signature, priority, marker, token = 5_000, askedUnits * leastPrice / 1_000_000, 655_320, 1_488_440
	const cost = signature + priority + marker
	ask := func(to string, value uint64, data string) ledger.GasAsk {
		return ledger.GasAsk{From: hot, To: to, Value: fixed.New(value), Data: []byte(data)}
	}
	o := w.watch(chains.View{Vaults: []string{hot}, Gas: map[string]ledger.GasAsk{
		"sol": ask(fresh, sol, ""), "token": ask(rich, 5, w.mint()), "new token": ask(fresh, 5, w.mint()),
		"too little": ask(fresh, cost+leastBalance-1, ""), "the least": ask(fresh, cost+leastBalance, ""), "no amount yet": ask(fresh, 1, ""),
		"sweep": {From: fresh, To: hot, Value: fixed.New(1000)}, "sweep of tokens": {From: rich, To: hot, Value: fixed.New(1), Data: []byte(w.mint())}, "a program": ask(solana.TokenProgramID.String(), sol, ""),
		"a token account": ask(w.tokenAccount(rich), sol, ""), "a token account's": ask(w.tokenAccount(rich), 5, w.mint()),
		"an account with data": ask(w.markerOf(paid), sol, ""), "frozen": ask(frozen, 5, w.mint()), "no address": ask("0xdAC17F958D2ee523a2206206994597C13D831ec7", sol, ""),
	}}, nil)
	got := map[string]uint64{}
	for _, g := range o.Gas {
		got[g.Of] = g.Gas
	}
	want := map[string]uint64{
		"sol": cost, "token": cost, "new token": cost + token, "the least": cost, "no amount yet": cost,
		"sweep": cost + signature, "sweep of tokens": cost + signature,
		"too little": 0, "a program": 0, "a token account": 0, "a token account's": 0, "an account with data": 0, "frozen": 0, "no address": 0,
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("costs %v, want %v", got, want)
	}
	if o.Fee == nil || o.Fee.Rate != leastPrice || o.Fee.Tip != marker || o.Fee.Chain != ledger.Solana {
		t.Errorf("fee %+v", o.Fee)
	}
	if _, err := w.adapter().Estimate(t.Context(), ask(fresh, sol, "")); !errors.Is(err, chains.ErrBehind) {
		t.Errorf("before a block is read: %v", err)
	}
	if _, _, err := w.chain.Watch(t.Context(), chains.View{}, nil); err != nil {
		t.Fatal(err)
	}
	if got, err := w.chain.Estimate(t.Context(), ask(fresh, 5, w.mint())); err != nil || got != cost+token {
		t.Errorf("estimate %d, %v", got, err)
	}
	before := w.has(hot)
	p := w.attempt(fresh, 5)
	p.Token, p.Decimals, p.Price, p.Units = w.mint(), 6, o.Fee.Rate, askedUnits
	w.broadcast(w.sign(p))
	w.mine(1)
	if took := before - w.has(hot); took != want["new token"] {
		t.Errorf("it took %d, want %d", took, want["new token"])
	}
}

// The custody balance at a block is the same whenever it is requested, and for every member.
func TestCustody(t *testing.T) {
	w := open(t)
	hot, deposit := signerOf(w.hot).Address, addressOf(t.Name())
	v := chains.View{Vaults: []string{hot}, Watched: chains.Watch(map[string]uint64{hot: 0, deposit: 0})}
	w.give(deposit, sol)
	w.mine(1)
	var cursor chains.Cursor
	v.Floats = []string{hot}
	first := w.watch(v, &cursor)
	before, atVault := first.Head, w.has(hot)
	if len(first.Floats) != 1 || first.Floats[0] != (ledger.FloatFact{Chain: ledger.Solana, Address: hot, Amount: fixed.New(atVault)}) {
		t.Errorf("float %+v, want %d", first.Floats, atVault)
	}
	w.broadcast(w.sign(w.attempt(addressOf(t.Name()+" payee"), sol)))
	w.mine(1)
	after := w.watch(v, &cursor).Head
	left := w.has(hot)
	w.give(deposit, sol)
	w.mine(40)
	var late chains.Cursor // of a member that started later and watches no address
	w.watch(chains.View{}, &late)
	for range 2 {
		w.watch(v, &cursor)
		for _, c := range []chains.Cursor{cursor, late} {
			for _, x := range []struct {
				at    ledger.HeightReport
				vault uint64
			}{{before, atVault}, {after, left}} {
				want := chains.Held{Block: x.at.Hash, Amount: fixed.New(x.vault + sol), Waiting: fixed.New(sol), Apart: fixed.New(x.vault)}
				got, err := w.adapter().Custody(t.Context(), v, c, chains.Ask{Asset: "sol", Height: x.at.Height, At: []string{deposit}, Apart: hot})
				if err != nil || got != want {
					t.Errorf("at %d: %+v, %v; want %+v", x.at.Height, got, err, want)
				}
			}
		}
	}
	if got, err := w.chain.Custody(t.Context(), v, cursor, chains.Ask{Asset: "usdc.sol", Height: after.Height}); err != nil || got.Amount != fixed.New(1_000_000_000) {
		t.Errorf("tokens: %+v, %v", got, err)
	}
	for what, a := range map[string]chains.Ask{
		"a block to come": {Asset: "sol", Height: after.Height + 1000}, "an unknown asset": {Asset: "doge", Height: after.Height},
	} {
		if got, err := w.chain.Custody(t.Context(), v, cursor, a); !errors.Is(err, chains.ErrNoBalance) {
			t.Errorf("%s: %+v, %v", what, got, err)
		}
	}
	w.mine(window)
	w.watch(v, &cursor)
	if got, err := w.chain.Custody(t.Context(), v, cursor, chains.Ask{Asset: "sol", Height: after.Height}); !errors.Is(err, chains.ErrNoBalance) {
		t.Errorf("long ago: %+v, %v", got, err)
	}
}

// Reach rejects a node of another network, and Confirms accepts only observations that the second endpoint shares.
func TestReachAndConfirms(t *testing.T) {
	w := open(t)
	if err := w.chain.Reach(t.Context()); err != nil {
		t.Error(err)
	}
	other := w.cfg
	other.Chain.CAIP2 = "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp"
	c, err := New(other)
	if err != nil {
		t.Fatal(err)
	}
	var network *chains.NetworkError
	if err := c.Reach(t.Context()); !errors.As(err, &network) {
		t.Errorf("another network: %v", err)
	}

	ours := addressOf(t.Name())
	w.give(ours, sol)
	p := w.attempt(addressOf(t.Name()+" payee"), sol)
	w.broadcast(w.sign(p))
	w.mine(1)
	v := chains.View{Watched: chains.Watch(map[string]uint64{ours: 0}), Anchors: []chains.Anchor{anchorOf(7, p)}}
	o := w.watch(v, nil)
	confirms := func(what string, want bool, change func(*chains.Observations)) {
		t.Helper()
		lie := o
		lie.Inflows, lie.Spends = slices.Clone(o.Inflows), slices.Clone(o.Spends)
		change(&lie)
		if ok, err := w.chain.Confirms(t.Context(), v, lie); ok != want || err != nil {
			t.Errorf("%s: %v, %v", what, ok, err)
		}
	}
	confirms("the same", true, func(*chains.Observations) {})
	confirms("another head", false, func(o *chains.Observations) { o.Head.Hash = addressOf("no block") })
	confirms("a larger deposit", false, func(o *chains.Observations) { o.Inflows[0].Fact.Amount = fixed.New(2 * sol) })
	confirms("another asset", false, func(o *chains.Observations) { o.Inflows[0].Fact.Asset = "usdc.sol" })
	confirms("a deposit that is none", false, func(o *chains.Observations) { o.Inflows[0].Fact.ID = o.Spends[0].TxID + "/" + ours })
	confirms("unpaid", false, func(o *chains.Observations) { o.Spends[0].Outcome = ledger.OutcomeExpired })
}

// A failure or an impossible response leaves the cursor unchanged, and no error contains the endpoint's API key.
func TestNodeMisbehaves(t *testing.T) {
	w := open(t)
	ours := addressOf(t.Name())
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	w.cfg.URL = proxy.URL + "/v1/a-rented-key"
	v := chains.View{Watched: chains.Watch(map[string]uint64{ours: 0})}
	var cursor chains.Cursor
	w.watch(v, &cursor)
	txid := w.give(ours, sol)
	w.mine(1)
	state := func(accounts ...any) rpcproxy.Act {
		return rpcproxy.Result(map[string]any{"context": map[string]any{"slot": uint64(1) << 60}, "value": accounts})
	}
	for what, x := range map[string]struct {
		method string
		act    rpcproxy.Act
		want   error
	}{
		"refused":                   {"getMultipleAccounts", rpcproxy.Refuse(), chains.ErrTransport},
		"503":                       {"getMultipleAccounts", rpcproxy.Status(503), chains.ErrTransport},
		"403":                       {"getMultipleAccounts", rpcproxy.Status(403), chains.ErrCredentials},
		"garbage":                   {"getMultipleAccounts", rpcproxy.Garbage(), chains.ErrTransport},
		"too much":                  {"getBlock", rpcproxy.Huge(maxAnswer + 1), chains.ErrEndpoint},
		"behind its cluster":        {"getMultipleAccounts", rpcproxy.Error(-32005, "a-rented-key is behind"), chains.ErrBehind},
		"asked too much":            {"getMultipleAccounts", rpcproxy.Error(429, "a-rented-key had its share"), chains.ErrTransport},
		"fewer accounts":            {"getMultipleAccounts", state(), chains.ErrEndpoint},
		"accounts of another form":  {"getMultipleAccounts", state(map[string]any{}, map[string]any{}), chains.ErrEndpoint},
		"no block at the slot":      {"getBlock", rpcproxy.Result(map[string]any{}), chains.ErrEndpoint},
		"a block that is cut short": {"getBlock", rpcproxy.Truncate(), chains.ErrTransport},
	} {
		proxy.Next(x.method, x.act)
		_, back, err := w.adapter().Watch(t.Context(), v, cursor)
		if !errors.Is(err, x.want) || !slices.Equal(back, cursor) {
			t.Errorf("%s: %v", what, err)
		}
		if err != nil && strings.Contains(err.Error(), "a-rented-key") {
			t.Errorf("%s: the error tells the key: %v", what, err)
		}
		proxy.Clear()
	}
	proxy.Next("sendTransaction", rpcproxy.DropAfter())
	p := w.attempt(addressOf(t.Name()+" payee"), sol)
	raw := w.sign(p)
	if err := w.adapter().Broadcast(t.Context(), raw.Bytes); !errors.Is(err, chains.ErrTransport) {
		t.Errorf("answer lost: %v", err)
	}
	w.mine(1)
	w.broadcast(raw)
	sameAmounts(t, "afterwards", w.watch(v, &cursor), map[string]uint64{txid + "/" + ours: sol})
}

// A step makes few requests, because providers charge for them.
func TestFewQuestions(t *testing.T) {
	w := open(t)
	list := chains.Watch(nil)
	for i := range 100 {
		list.Add(addressOf(fmt.Sprint(t.Name(), i)), 0)
	}
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	w.cfg.URL = proxy.URL
	w.chain = w.adapter()
	v := chains.View{Watched: list}
	_, cursor, err := w.chain.Watch(t.Context(), v, nil)
	if err != nil {
		t.Fatal(err)
	}
	asked := func() (n int) {
		for _, m := range []string{"getGenesisHash", "getMultipleAccounts", "getBlock", "getBlocks", "isBlockhashValid", "getMinimumBalanceForRentExemption", "getRecentPrioritizationFees", "getSignaturesForAddress", "getTransaction"} {
			n += proxy.Calls(m)
		}
		return n
	}
	before := asked()
	for range 20 {
		w.mine(1)
		if _, cursor, err = w.chain.Watch(t.Context(), v, cursor); err != nil {
			t.Fatal(err)
		}
	}
	if got := asked() - before; got > 20*3+6 {
		t.Errorf("%d questions in 20 steps with a new block each", got)
	}
}
