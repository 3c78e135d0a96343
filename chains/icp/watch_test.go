package icp_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

var _ chains.Chain = (*icp.Chain)(nil)

// deposit returns the deposit account of user n.
func deposit(n byte) address.ICPAccount {
	return address.ICPAccountOf(owner, address.DepositSubaccount([16]byte{n}))
}

// Transfers to watched accounts are reported at their height on the ICP ledger, for tokens too, whatever
// their sender and method. Transfers to other accounts are not. A follower that starts late on a long chain,
// most of which is archived, reports the same.
func TestInflows(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 1_0000_0000)
	e := w.eye(t)
	list := chains.Watch(map[string]uint64{deposit(1).ID: 0})
	e.view.Watched = list
	e.look(t)

	w.pass(time.Second)
	w.fund(t, icpnode.ICP, deposit(1).ID, 11)
	place := e.look(t).Head
	w.pass(time.Second)
	w.fund(t, icpnode.Token, deposit(1).String(), 12)
	w.fund(t, icpnode.ICP, deposit(2).ID, 13)
	w.pass(time.Second)
	e.look(t)
	send := func(number uint64, change func(*ledger.NumberedTx)) {
		t.Helper()
		if err := e.Broadcast(context.Background(), finished(t, e.Chain, w.plan(number, 0, change))); err != nil {
			t.Fatal(err)
		}
	}
	send(1, func(p *ledger.NumberedTx) { p.To, p.Amount = deposit(1).ID, fixed.New(14) })
	w.pass(time.Second)
	send(2, func(p *ledger.NumberedTx) { p.To, p.Amount, p.Token = deposit(1).String(), fixed.New(15), token })

	want := map[string]ledger.InflowFact{
		icpnode.ICP + "/1":   {Asset: "icp", Amount: fixed.New(11), Height: 1, Block: place.Hash},
		icpnode.Token + "/1": {Asset: "ckx", Amount: fixed.New(12), Height: 1},
		icpnode.ICP + "/3":   {Asset: "icp", Amount: fixed.New(14), Height: 3},
		icpnode.Token + "/2": {Asset: "ckx", Amount: fixed.New(15), Height: 3},
	}
	check := func(who string, o chains.Observations) {
		t.Helper()
		if len(o.Inflows) != len(want) {
			t.Errorf("%s: %+v", who, o.Inflows)
		}
		for _, in := range o.Inflows {
			f := want[in.Fact.ID]
			f.ID, f.Chain, f.Address, f.Block = in.Fact.ID, ledger.ICP, deposit(1).ID, o.Blocks[f.Height]
			if in.Fact != f || f.Block == "" {
				t.Errorf("%s: saw %+v, want %+v", who, in.Fact, f)
			}
		}
		if o.Tip != o.Head || o.Tip.Hash != o.Blocks[o.Tip.Height] || o.Fee == nil || o.Fee.Rate != 1 {
			t.Errorf("%s: tip %+v, head %+v, fee %+v", who, o.Tip, o.Head, o.Fee)
		}
	}
	check("from the beginning", e.look(t))

	for range 140 { // The blocks stay within the follower's window.
		w.fund(t, icpnode.ICP, payee, 1)
	}
	for _, l := range []string{icpnode.ICP, icpnode.Token} {
		if err := w.Archive(l, 1); err != nil {
			t.Fatal(err)
		}
	}
	late := w.eye(t)
	late.view.Watched = list
	check("late", late.look(t))
	e.Chain = w.adapter(t)
	check("after a restart", e.look(t))

	list.Add(deposit(2).ID, 0)
	found := false
	for range 3 {
		for _, in := range e.look(t).Inflows {
			found = found || in.Fact.Amount == fixed.New(13)
		}
	}
	if !found {
		t.Error("what came before its address was named is not found")
	}
}

// A token's ledger is older than the cluster and has many blocks. A follower without a cursor begins at the
// time of the chain's start, and sees all payments and deposits since then.
func TestTokenLedgerOfLongStanding(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, deposit(1).String(), 3) // before the chain's start
	for range 200 {
		w.fund(t, icpnode.Token, payee, 1)
	}
	w.pass(time.Second)
	start := w.fund(t, icpnode.ICP, payee, 1)
	w.fund(t, icpnode.Token, vault, 1_0000_0000)
	old := w.eye(t)
	if err := old.Broadcast(context.Background(), finished(t, old.Chain, w.plan(5, 0, func(p *ledger.NumberedTx) { p.Token, p.Amount = token, fixed.New(1000) }))); err != nil {
		t.Fatal(err)
	}
	w.fund(t, icpnode.Token, deposit(1).String(), 4)
	for range 1200 {
		w.fund(t, icpnode.Token, payee, 1)
	}
	w.pass(time.Second)
	w.fund(t, icpnode.ICP, payee, 1)

	e := w.eye(t)
	e.Chain = must(icp.New(icp.Config{Chain: ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", Start: start}, Assets: assets, URL: w.url, RootKey: w.RootKey(), Now: w.now}))
	e.view.Watched = chains.Watch(map[string]uint64{vaultID: 0, deposit(1).ID: 0})
	e.view.Sequence = func(sender string) (uint64, bool) { return 5, sender == vault }
	o := e.look(t)
	var came []string
	for _, in := range o.Inflows {
		came = append(came, in.Fact.Amount.String())
	}
	if !slices.Equal(came, []string{"100000000", "4"}) {
		t.Errorf("came in: %v", came)
	}
	if len(o.Spends) != 1 || o.Spends[0].Anchor != ledger.NumberedAnchor(vault, 5) || !o.Spends[0].Foreign {
		t.Errorf("a payment that this ledger forgot: %+v", o.Spends)
	}
}

// The follower rejects state that the network did not certify, or certified long ago.
func TestEndpointLies(t *testing.T) {
	w := newWorld(t)
	forged, err := icpnode.New(icpnode.Config{Seed: []byte("another network"), Now: w.now})
	if err != nil {
		t.Fatal(err)
	}
	e := w.eye(t)
	e.look(t)
	w.fund(t, icpnode.ICP, vault, 5)
	step := func(what string, want error) {
		t.Helper()
		before := string(e.cursor)
		o, next, err := e.Watch(context.Background(), e.view, e.cursor)
		if !errors.Is(err, want) || string(next) != before || len(o.Inflows) > 0 {
			t.Errorf("%s: %v, %+v", what, err, o)
		}
	}
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool { forged.ServeHTTP(out, r); return true })
	step("another network's answers", chains.ErrEndpoint)
	var other *chains.NetworkError
	if err := e.Reach(context.Background()); !errors.As(err, &other) {
		t.Errorf("reach: %v", err)
	}

	var old *httptest.ResponseRecorder
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if old == nil && !asksFor(r, "query_encoded_blocks") {
			return false
		}
		if old == nil {
			old = httptest.NewRecorder()
			w.Node.ServeHTTP(old, r)
		}
		_, _ = out.Write(old.Body.Bytes())
		return true
	})
	e.look(t) // The first answer of ICP's ledger is recorded.
	w.pass(3 * time.Minute)
	step("a state of three minutes ago", chains.ErrBehind)
	w.setSpoil(func(out http.ResponseWriter, _ *http.Request) bool {
		out.WriteHeader(http.StatusForbidden)
		return true
	})
	step("who are you", chains.ErrCredentials)
	w.setSpoil(nil)
	if err := e.Reach(context.Background()); err != nil {
		t.Error(err)
	}
	o := e.look(t)
	for _, x := range []struct {
		height uint64
		hash   string
		want   bool
	}{{o.Head.Height, o.Head.Hash, true}, {o.Head.Height, "", false}, {o.Head.Height + 1, o.Head.Hash, false}} {
		o.Head.Height, o.Head.Hash = x.height, x.hash
		if ok, err := e.Confirms(context.Background(), e.view, o); ok != x.want || err != nil {
			t.Errorf("confirms block %d %q: %t, %v", x.height, x.hash, ok, err)
		}
	}
	if o := e.look(t); len(o.Inflows) != 2 {
		t.Errorf("the truth afterwards: %+v", o.Inflows)
	}
}

// The balances at a block, on both ledgers, are not affected by later transfers.
func TestCustody(t *testing.T) {
	w := newWorld(t)
	ctx := context.Background()
	w.fund(t, icpnode.Token, vault, 7_0000_0000)
	w.fund(t, icpnode.Token, deposit(1).String(), 70)
	w.pass(time.Second)
	at := w.fund(t, icpnode.ICP, deposit(1).ID, 30)
	w.pass(time.Second)
	e := w.eye(t)
	e.view.Vaults = []string{vault}
	ask := func(asset string, height uint64, want, waiting string) {
		t.Helper()
		e.look(t)
		h, err := e.Custody(ctx, e.view, e.cursor, chains.Ask{Asset: asset, Height: height, At: []string{deposit(1).String(), deposit(2).String()}, Apart: vault})
		if err != nil || h.Amount.String() != want || h.Waiting.String() != waiting || h.Block == "" {
			t.Errorf("%s at %d: %+v, %v; want %s and %s", asset, height, h, err, want, waiting)
		}
	}
	ask("icp", at, "10000000030", "30")
	if _, err := e.Custody(ctx, e.view, e.cursor, chains.Ask{Asset: "ckx", Height: at}); !errors.Is(err, chains.ErrNoBalance) {
		t.Errorf("before its time is over: %v", err)
	}
	for number, l := range []string{"", token} {
		err := e.Broadcast(ctx, finished(t, e.Chain, w.plan(uint64(number), 0, func(p *ledger.NumberedTx) { p.Token, p.Amount = l, fixed.New(1000) })))
		if err != nil {
			t.Fatal(err)
		}
	}
	w.fund(t, icpnode.ICP, deposit(2).ID, 5)
	ask("icp", at-1, "10000000000", "0")
	ask("icp", at, "10000000030", "30")
	ask("icp", at+1, "9999989030", "30")
	ask("icp", at+2, "9999989035", "35")
	ask("ckx", at, "700000070", "70")
	// A balance can still change until the token's subnet has reached the time in question.
	w.Ahead(-time.Minute)
	e.Chain = w.adapter(t) // The old adapter has seen the subnet at a later time.
	if h, err := e.Custody(ctx, e.view, e.cursor, chains.Ask{Asset: "ckx", Height: at + 1}); !errors.Is(err, chains.ErrNoBalance) {
		t.Errorf("of a subnet that is late: %+v, %v", h, err)
	}
	w.Ahead(0)
	if _, err := e.Custody(ctx, e.view, e.cursor, chains.Ask{Asset: "icp", Height: at + 9}); !errors.Is(err, chains.ErrNoBalance) {
		t.Errorf("a block that is not there: %v", err)
	}
}

// Three assets share each account and are never confused: not in deposits, not in balances, and not when a
// payout's number appears on another ledger than its own.
func TestTwoTokens(t *testing.T) {
	w := newWorld(t)
	ctx := context.Background()
	e := w.eye(t)
	list := append(slices.Clone(assets), ledger.AssetParam{ID: "usdc.icp", Chain: ledger.ICP, Token: icpnode.USDC, Decimals: 6})
	e.Chain = must(icp.New(icp.Config{Chain: param, Assets: list, URL: w.url, RootKey: w.RootKey(), Now: w.now}))
	e.view.Watched = chains.Watch(map[string]uint64{vaultID: 0, deposit(1).ID: 0})
	e.look(t)
	ledgers := map[string]string{"icp": icpnode.ICP, "ckx": icpnode.Token, "usdc.icp": icpnode.USDC}
	units := map[string]uint64{"icp": 111, "ckx": 222, "usdc.icp": 333}
	for asset, canister := range ledgers {
		w.fund(t, canister, deposit(1).String(), units[asset])
		w.fund(t, canister, vault, 1_0000_0000)
	}
	on := func(canister string) ledger.Attempt {
		return w.plan(5, 0, func(p *ledger.NumberedTx) { p.Token, p.Amount = canister, fixed.New(1000) })
	}
	if err := e.Broadcast(ctx, finished(t, e.Chain, on(icpnode.Token))); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		w.pass(time.Second)
		w.fund(t, icpnode.ICP, payee, 1)
	}
	o := e.look(t)
	for _, in := range o.Inflows {
		if f := in.Fact; f.Address == deposit(1).ID && (f.Amount != fixed.New(units[f.Asset]) || !strings.HasPrefix(f.ID, ledgers[f.Asset]+"/")) {
			t.Errorf("saw %+v", f)
		} else if f.Address == deposit(1).ID {
			delete(units, f.Asset)
		}
	}
	if len(units) > 0 {
		t.Errorf("not seen: %v", units)
	}
	for asset, want := range map[string]string{"icp": "10100000000", "ckx": "99989000", "usdc.icp": "100000000"} {
		h, err := e.Custody(ctx, e.view, e.cursor, chains.Ask{Asset: asset, Height: o.Head.Height - 1})
		if err != nil || h.Amount.String() != want {
			t.Errorf("custody of %s: %+v, %v; want %s", asset, h, err, want)
		}
	}
	e.view.Anchors = []chains.Anchor{anchor(on(icpnode.USDC))}
	w.pass(5 * time.Minute)
	if s, _ := e.spend(t, e.view.Anchors[0].Name); s.Outcome != ledger.OutcomeExpired {
		t.Errorf("paid on another ledger: %+v", s)
	}
}

// Each ledger canister states its own fee, and no transfer goes to a minting account, which would burn the coins.
func TestFees(t *testing.T) {
	w := newWorld(t)
	if err := w.SetFee(icpnode.Token, 77); err != nil {
		t.Fatal(err)
	}
	e := w.eye(t)
	minter := "rrkah-fqaaa-aaaaa-aaaaq-cai"
	id := must(address.ParseICPAccount(minter)).ID
	e.view.Gas = map[string]ledger.GasAsk{
		"icp": {To: payee}, "identifier": {To: payID}, "token": {To: payee, Data: []byte(token)},
		"minter": {To: minter}, "minter's identifier": {To: id}, "token to an identifier": {To: payID, Data: []byte(token)},
		"our own account": {To: vaultID, Data: []byte(token)}, "nobody": {To: "x"}, "unlisted": {To: payee, Data: []byte(minter)},
	}
	for of, ask := range e.view.Gas {
		ask.Chain = ledger.ICP
		e.view.Gas[of] = ask
	}
	e.view.Gas["another chain's"] = ledger.GasAsk{To: payee}
	want := map[string]uint64{"icp": 10_000, "our own account": 77, "identifier": 10_000, "token": 77}
	got := e.look(t).Gas
	for _, r := range got {
		if r.Gas != want[r.Of] {
			t.Errorf("%s costs %d", r.Of, r.Gas)
		}
	}
	if len(got) != len(e.view.Gas)-1 {
		t.Errorf("%+v", got)
	}
	for _, of := range []string{"icp", "token", "token to an identifier"} {
		if fee, err := e.Estimate(context.Background(), e.view.Gas[of]); fee != want[of] || err != nil {
			t.Errorf("%s is estimated at %d, %v", of, fee, err)
		}
	}
}

func TestBroadcastRefused(t *testing.T) {
	w := newWorld(t)
	c := w.adapter(t)
	for what, x := range map[string]struct {
		change func(*ledger.NumberedTx)
		want   error
	}{
		"more than there is": {func(p *ledger.NumberedTx) { p.Amount = fixed.New(1 << 60) }, chains.ErrRefused},
		"too old":            {func(p *ledger.NumberedTx) { p.Created -= 25 * 3600_000 }, chains.ErrAnchorSpent},
		"too new":            {func(p *ledger.NumberedTx) { p.Created += 120_000 }, chains.ErrTransport},
		"too new, to digits": {func(p *ledger.NumberedTx) { p.Created += 120_000; p.To = payID }, chains.ErrTransport},
		"too low a fee":      {func(p *ledger.NumberedTx) { p.Fee = fixed.New(1) }, chains.ErrTooCheap},
		"valid for a day":    {func(p *ledger.NumberedTx) { p.Expiry += 24 * 3600_000 }, chains.ErrRefused},
	} {
		if err := c.Broadcast(context.Background(), finished(t, c, w.plan(1, 0, x.change))); !errors.Is(err, x.want) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := c.Broadcast(context.Background(), []byte("no transaction")); !errors.Is(err, chains.ErrRefused) {
		t.Errorf("garbage: %v", err)
	}
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		out.WriteHeader(http.StatusTooManyRequests)
		return true
	})
	short, stop := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer stop()
	err := c.Broadcast(short, finished(t, c, w.plan(1, 0, nil)))
	if !errors.Is(err, chains.ErrTransport) || strings.Contains(err.Error(), "sender_sig") {
		t.Errorf("asked too much: %v", err)
	}
}

// A token whose ledger has stopped does not delay ICP.
func TestTokenStops(t *testing.T) {
	w := newWorld(t)
	e := w.eye(t)
	e.view.Gas = map[string]ledger.GasAsk{"1": {Chain: ledger.ICP, To: payee}, "2": {Chain: ledger.ICP, To: payee, Data: []byte(token)}}
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, token) {
			return false
		}
		_, _ = out.Write(ledger.Marshal(map[string]any{"status": "rejected", "reject_code": 5, "reject_message": "out of cycles"}))
		return true
	})
	if err := e.Broadcast(context.Background(), finished(t, e.Chain, w.plan(1, 0, nil))); err != nil {
		t.Fatal(err)
	}
	o := e.look(t)
	if len(o.Inflows) != 1 || len(o.Ignored) != 1 || o.Ignored[0].TxID != token || len(o.Gas) != 1 || o.Gas[0].Of != "1" {
		t.Errorf("saw %+v", o)
	}
	name := []string{ledger.NumberedAnchor(vault, 1)}
	if gone, err := e.Consumed(context.Background(), name); err != nil || len(gone) != 1 {
		t.Errorf("consumed %v, %v", gone, err)
	}
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		_, _ = out.Write(ledger.Marshal(map[string]any{"status": "rejected", "reject_message": "out of cycles"}))
		return true
	})
	if _, _, err := e.Watch(context.Background(), e.view, e.cursor); !errors.Is(err, chains.ErrEndpoint) {
		t.Errorf("ICP's own ledger: %v", err)
	}
	if _, err := e.Consumed(context.Background(), name); err == nil {
		t.Error("a sealed number is said to be free by a ledger that says nothing")
	}
}

// Each subnet has its own clock. A token's block that is ahead of the ICP ledger's time is reported a moment
// later, and delays nothing unless it concerns the cluster.
func TestSubnetAhead(t *testing.T) {
	w := newWorld(t)
	w.Ahead(2 * time.Second)
	e := w.eye(t)
	w.fund(t, icpnode.Token, payee, 1)
	e.look(t)
	w.fund(t, icpnode.Token, vault, 9)
	for range 2 {
		o, next, err := e.Watch(context.Background(), e.view, e.cursor)
		if err != nil || o.Behind == 0 || len(o.Inflows) != 1 {
			t.Fatalf("saw %+v, %v", o, err)
		}
		e.cursor = next
	}
	w.pass(2 * time.Second)
	if o := e.look(t); len(o.Inflows) != 2 || o.Inflows[1].Fact.Amount != fixed.New(9) {
		t.Errorf("saw %+v", o.Inflows)
	}
}

// An endpoint that reports an empty chain, or a shorter one than before, causes an error.
func TestChainWithoutBlocks(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 9)
	w.fund(t, icpnode.ICP, vault, 9)
	e := w.eye(t)
	for range 2 {
		for length := range uint64(2) {
			w.rewrite(t, w.Node, "query_encoded_blocks", func(v any) any {
				r := v.(wire.Record)
				r[wire.Label("chain_length")] = length
				return r
			})
			if o, _, err := e.Watch(context.Background(), e.view, e.cursor); err == nil {
				t.Errorf("%d blocks: %+v", length, o)
			}
		}
		w.setSpoil(nil)
		e.look(t)
	}
}
