package node

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/malice"
	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/keeping"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/prometheus/client_golang/prometheus"
)

// league is four members on the real ledger, raft and approvals, one of them the
// leader and a traitor: it sends what it likes and signs whatever is approved.
// The honest ones judge and join as a node does; keys and chains are left out.
type league struct {
	t       *testing.T
	c       *cluster // where commands are made; its log is what the leader orders
	fed     int
	members []*delegate // the traitor first
	loyal   atomic.Bool // there is none
	net     malice.Network
}

type delegate struct {
	*Node
	i    int
	skew time.Duration // of its clock
	liar *malice.Liar
	live atomic.Pointer[consensus.Consensus] // nil: down
	kept workertest.Promises
	disk fakeDisk

	chains  map[string]chains.Chain
	dir     string
	entries malice.Log
	strikes []config.SignedStrike
}

// leagueWire is what one member says to the others.
type leagueWire struct {
	l *league
	d *delegate
}

func (w leagueWire) Forward(ctx context.Context, leader ledger.MemberID, request []byte) ([]byte, error) {
	for _, d := range w.l.members {
		if live := d.live.Load(); d.self == leader && live != nil {
			return live.HandleForward(ctx, w.d.self, request), nil
		}
	}
	return nil, errors.New("nobody")
}

func (w leagueWire) Broadcast(kind uint8, body []byte) {
	handle := map[uint8]func(*consensus.Consensus, ledger.MemberID, []byte) error{
		consensus.GossipApproval: (*consensus.Consensus).HandleApproval, consensus.GossipHead: (*consensus.Consensus).HandleHead,
	}[kind]
	if handle == nil { // before a leader is found there is nothing else, and no traitor
		return
	}
	boss, loyal := w.l.members[0], w.l.loyal.Load()
	if w.d == boss && !loyal {
		return
	}
	for _, d := range w.l.members {
		if live := d.live.Load(); live != nil && d != w.d && (d != boss || loyal) {
			_ = handle(live, w.d.self, body)
		}
	}
	own := w.d.live.Load()
	if loyal || own == nil {
		return
	}
	// The traitor says the same, to this one alone.
	if kind == consensus.GossipApproval {
		var s struct {
			Approval  ledger.Approval  `cbor:"1,keyasint"`
			Signature ledger.MemberSig `cbor:"2,keyasint"`
		}
		if err := ledger.Unmarshal(body, &s); err != nil {
			w.l.t.Error(err)
		}
		s.Signature = ledger.SignApproval(boss.key, s.Approval)
		body = ledger.Marshal(s)
	}
	_ = handle(own, boss.self, body)
}

// start has d join, with what an earlier life of it left.
func (l *league) start(d *delegate) {
	l.t.Helper()
	key, g := d.key, l.c.s.Genesis
	d.judges = newVerifier(0, prometheus.NewRegistry())
	a, err := newApp(g, d.judges)
	if err != nil {
		l.t.Fatal(err)
	}
	a.log, a.strikes = d.log, d.strikes
	a.history = history.Open(history.Config{Dir: filepath.Join(d.dir, "history"), Cluster: l.c.s.Cluster})
	d.app = a
	if d.approver, err = signing.NewApprover(workerView{&d.member}, nil, nil, &d.kept); err != nil {
		l.t.Fatal(err)
	}
	d.liar = l.net.Seat(d.self.String())
	d.liar.Sign = func(term uint64, e *malice.Entry) {
		sig := consensus.SignSlot(key, consensus.SlotOf(l.c.s.Cluster, d.self, term, e)).Sig
		e.Extensions = sig[:]
	}
	var genesis []ledger.MemberID
	for _, k := range l.c.keys {
		genesis = append(genesis, idOf(k))
	}
	w := leagueWire{l, d}
	d.cons, err = consensus.New(consensus.Config{
		Self: d.self, Cluster: l.c.s.Cluster, Genesis: genesis, Dir: d.dir, App: a, Log: d.entries,
		Address: ledger.MemberID.String, Transport: d.liar, Forwarder: w, Gossip: w, Promises: &d.kept, Mark: &d.kept, Room: d.room.admits,
		Sign:       func(a ledger.Approval) ledger.MemberSig { return ledger.SignApproval(key, a) },
		SignSlot:   func(s consensus.Slot) ledger.MemberSig { return consensus.SignSlot(key, s) },
		MayApprove: func(a ledger.Approval) ([]byte, error) { return d.approver.MayApproveAt(a, time.Now().Add(d.skew)) },
		Undone:     a.undone,
		Logger:     d.log,
	})
	if err != nil {
		l.t.Fatal(err)
	}
	d.live.Store(d.cons)
}

func (l *league) stop(d *delegate) {
	if d.live.Swap(nil) == nil {
		return
	}
	l.net.Leave(d.self.String())
	if err := errors.Join(d.cons.Close(), d.app.history.Close()); err != nil {
		l.t.Error(err)
	}
}

// play runs a test in virtual time on a cluster that c made; c's ledger time may
// be ahead, the test begins when the clocks have come there.
func play(t *testing.T, make func(t *testing.T, now func(*ledger.Genesis)) *cluster, test func(l *league)) {
	synctest.Test(t, func(t *testing.T) {
		c := make(t, func(g *ledger.Genesis) { g.Millis = uint64(time.Now().UnixMilli()) })
		time.Sleep(time.Until(time.UnixMilli(int64(c.s.Millis))))
		l := &league{t: t, c: c}
		for i, key := range c.keys {
			d := &delegate{i: i, dir: t.TempDir(), entries: malice.NewLog(), Node: &Node{
				backend: backend{member: member{self: idOf(key), log: slog.New(slog.DiscardHandler)}}, key: key,
			}}
			d.disk.mib = 4096
			d.chains = workertest.Chains(t, c.s.Genesis)
			d.room = d.disk.room(t, config.DiskLimits{})
			l.members = append(l.members, d)
		}
		for _, d := range l.members {
			l.start(d)
			defer l.stop(d)
		}
		l.until("a leader", func() bool {
			return slices.ContainsFunc(l.members, func(d *delegate) bool { return d.cons.Leading() })
		})
		boss := slices.IndexFunc(l.members, func(d *delegate) bool { return d.cons.Leading() })
		l.members[0], l.members[boss] = l.members[boss], l.members[0]
		l.feed()
		test(l)
	})
}

func (l *league) until(what string, ok func() bool) {
	l.t.Helper()
	for range 60_000 {
		if ok() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	l.t.Fatal("not within ten minutes: ", what)
}

func (l *league) order(tx []byte) ledger.Code {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	r, err := l.members[0].cons.Submit(ctx, tx)
	if err != nil {
		l.t.Fatal(err)
	}
	return r.Code
}

// feed has the leader order what the cluster's log has that it did not.
func (l *league) feed() {
	l.t.Helper()
	for ; l.fed < len(l.c.Log); l.fed++ {
		l.order(l.c.Log[l.fed])
	}
	h := l.members[0].cons.Height()
	for _, d := range l.members {
		l.until("all applied", func() bool { return d.cons.Height() >= h })
	}
	for _, d := range l.members { // what their ledgers ask, and the cluster's, which saw no request, does not
		v, _ := d.app.now()
		for of := range v.GasAsks() {
			l.c.All(ledger.KindGas, []ledger.GasReport{{Of: of, Gas: 80_000}})
			l.feed()
			return
		}
	}
}

// joins are the payments that this member would sign now, as signAttempt decides.
// late: without R5a.
func (d *delegate) joins(late bool) (out []string) {
	v, _ := d.app.now()
	for _, j := range plan.Signing(v, d.self) {
		if j.Batch.Kind != ledger.BatchPay {
			continue
		}
		if _, ok := d.cons.Certificate(j.Attempt.Height); !ok {
			continue
		}
		if timely, known := d.approver.Verdict(j.Key()); !late && (!known || !timely) {
			continue
		}
		ins, _, err := signrules.Inputs(v, d.chains[j.Batch.Chain], j.Batch, j.Attempt)
		if err != nil {
			continue
		}
		out = append(out, fmt.Sprintf("%s %x", j.Batch.Chain, ins[0].Digest[:4]))
	}
	return out
}

// signed are the payments for which the traitor finds the honest shares it needs:
// m−f, of as many sessions as he likes.
func (l *league) signed(late bool) map[string]int {
	n := map[string]int{}
	for _, d := range l.members[1:] {
		for _, p := range d.joins(late) {
			n[p]++
		}
	}
	for p, honest := range n {
		if honest+1 < l.c.s.Epoch().M {
			delete(n, p)
		}
	}
	return n
}

// borrower is a running cluster in which a holder of 1 BTC may borrow USDT.
func borrower(t *testing.T, now func(*ledger.Genesis)) *cluster {
	c := running(t, now)
	lender, holder := walletOf(t, lenderSeed), walletOf(t, holderSeed)
	a, b := c.Open(lender), c.Open(holder)
	c.FundFloats()
	c.All(ledger.KindInflow, c.Inflow(a, "usdt.eth", "100000000000", "block-1"))
	c.All(ledger.KindInflow, c.Inflow(b, "btc", "100000000", "block-1"))
	c.Mine()
	for range 4 { // gas for the sweep, the sweep
		c.Tick(1000)
		for _, b := range c.Live() {
			if b.Kind == ledger.BatchPay {
				c.paid(b)
			}
		}
	}
	c.prices(50_000)
	return c
}

func (c *cluster) prices(btc uint64) {
	for asset, p := range map[string]uint64{"btc": btc, "eth": 2_500, "usdt.eth": 1} {
		c.All(ledger.KindPrice, []ledger.PriceReport{{Asset: asset, Round: c.s.Time() / 15, Price: fixed.New(p * 100_000_000), Observed: c.s.Millis}})
	}
}

// paid has a batch's anchor spent and final.
func (c *cluster) paid(b ledger.Batch) {
	a, fee, at := b.Newest(), fixed.New(50_000*gwei), c.Height(b.Chain)+1
	if a.Bitcoin != nil {
		fee = fixed.New(a.Bitcoin.Fee)
	}
	c.All(ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Body: a.Body, Height: at, Block: "block-2"})
	c.Mine()
	c.Some(3, ledger.KindFinal, ledger.FinalFact{Batch: b.ID, Body: a.Body, Outcome: ledger.OutcomePaid, TxID: fmt.Sprintf("%064x", b.ID), Fee: fee, Height: at, Block: "block-2"})
}

func borrow(c *cluster, units string) address.Command {
	g := c.s.Grammar()
	to, err := address.ParseCAIP10(ethCAIP2 + ":" + testPayee)
	if err != nil {
		c.t.Fatal(err)
	}
	return address.Command{Action: address.ActionBorrow, Amount: g.Amount("usdt.eth", units), Pool: "usdt.eth", To: to, MaxFee: g.Amount("usdt.eth", "50000000")}
}

func withdraw(c *cluster, sats string) address.Command {
	g := c.s.Grammar()
	return address.Command{Action: address.ActionWithdraw, Amount: g.Amount("btc", sats), Pool: "btc", To: walletOf(c.t, 99).ID, MaxFee: g.Amount("btc", "10000")}
}

// The leader holds an hour of honest attestations back, has a client sign a
// borrow at the price of then, puts it where the price still was, and lets the
// clocks come on: the heads are certified, and no honest member joins (R5a).
// Ablation in the same run: without the verdict the payment is signed.
func TestTraitor_OldPriceReplayed(t *testing.T) {
	if testing.Short() { // the race detector's run
		t.Skip("an hour of ledger time")
	}
	play(t, borrower, func(l *league) {
		c := l.c
		// In time it is signed: what follows is not refused for another reason.
		c.Ask(walletOf(l.t, holderSeed), borrow(c, "1000000000"))
		c.Tick(1000)
		l.feed()
		l.until("a borrow in time is signed", func() bool { return len(l.signed(false)) == 1 })
		first := l.signed(false)

		c.Ask(walletOf(l.t, holderSeed), borrow(c, "2000000000"))
		c.Tick(1000)
		for i := range 4 {
			c.Say(i, ledger.KindClock, ledger.Clock{Millis: c.s.Millis + 3_600_000})
		}
		time.Sleep(time.Hour)
		l.feed()
		h := l.members[1].cons.Height()
		for _, d := range l.members[1:] {
			l.until("the old plan is certified", func() bool { _, ok := d.cons.Certificate(h); return ok })
		}
		time.Sleep(10 * time.Second)
		for p := range l.signed(false) {
			if first[p] == 0 {
				l.t.Errorf("a borrow at the price of an hour ago is signed: %s", p)
			}
		}
		late := 0
		for p := range l.signed(true) {
			if first[p] == 0 {
				late++
			}
		}
		if late != 1 {
			l.t.Errorf("without R5a %d old borrows are signed, want 1: the test sees nothing", late)
		}
	})
}

// One side is shown the borrow, the other the withdrawal of its collateral, both
// signed by the client under one nonce: each is fine on its own.
func TestTraitor_BorrowHereWithdrawThere(t *testing.T) {
	play(t, borrower, func(l *league) {
		c, w := l.c, walletOf(l.t, holderSeed)
		here := ledger.Marshal(c.Intent(w, borrow(c, "30000000000")))
		there := ledger.Marshal(c.Intent(w, withdraw(c, "90000000")))
		other := map[string]bool{l.members[2].self.String(): true, l.members[3].self.String(): true}
		l.members[0].liar.Lie(malice.Rules{Rewrite: func(to string, e *malice.Entry) {
			var txs [][]byte
			if !other[to] || ledger.Unmarshal(e.Data, &txs) != nil {
				return
			}
			for i := range txs {
				if bytes.Equal(txs[i], here) {
					txs[i] = there
				}
			}
			e.Data = ledger.Marshal(txs)
		}})
		l.order(here)
		c.Tick(1000)
		l.feed()
		l.until("one side is signed", func() bool { return len(l.signed(false)) > 0 })
		time.Sleep(10 * time.Second)
		if s := l.signed(false); len(s) != 1 {
			l.t.Errorf("signed: %v", s)
		}
		plans := map[string]bool{}
		for _, d := range l.members[1:] {
			v, _ := d.app.now()
			for _, j := range plan.Signing(v, d.self) {
				plans[j.Batch.Chain] = true
			}
		}
		if len(plans) != 2 {
			l.t.Errorf("plans on %v: the two sides do not differ", plans)
		}
	})
}

// A payment that nobody asked for: another's signature, none, an intent with one
// word changed.
func TestTraitor_ForgedIntent(t *testing.T) {
	play(t, borrower, func(l *league) {
		c := l.c
		good := c.Intent(walletOf(l.t, holderSeed), withdraw(c, "50000000"))
		for _, change := range []func(*ledger.Intent){
			func(i *ledger.Intent) { i.Signature = "" },
			func(i *ledger.Intent) {
				i.Signature = c.Intent(walletOf(l.t, 7), withdraw(c, "50000000")).Intent.Signature
			},
			func(i *ledger.Intent) {
				i.Text = string(bytes.Replace([]byte(i.Text), []byte("0.5"), []byte("0.9"), 1))
			},
		} {
			bad := *good.Intent
			change(&bad)
			if code := l.order(ledger.Marshal(ledger.Command{Intent: &bad})); code == ledger.OK {
				l.t.Errorf("%s", bad.Text)
			}
		}
		c.Tick(1000)
		l.feed()
		time.Sleep(3 * time.Second)
		if s := l.signed(true); len(s) != 0 {
			l.t.Errorf("signed: %v", s)
		}
		if code := l.order(ledger.Marshal(good)); code != ledger.OK {
			l.t.Fatal(code)
		}
		c.Tick(1000)
		l.feed()
		l.until("the genuine one is signed", func() bool { return len(l.signed(false)) == 1 })
	})
}

// The traitor's clock is an hour ahead: ledger time is not moved. An honest
// member's is: it approves nothing, the others go on.
func TestTraitor_ClockOffByAnHour(t *testing.T) {
	play(t, borrower, func(l *league) {
		c := l.c
		boss := slices.IndexFunc(c.keys, func(k ed25519.PrivateKey) bool { return idOf(k) == l.members[0].self })
		before := c.s.Millis
		c.Say(boss, ledger.KindClock, ledger.Clock{Millis: before + 3_600_000})
		if c.s.Millis != before {
			l.t.Errorf("one clock moved ledger time by %d ms", c.s.Millis-before)
		}
		off := l.members[1]
		off.skew = time.Hour
		l.feed()
		promised, _ := off.kept.LastPromise()
		c.Ask(walletOf(l.t, holderSeed), borrow(c, "1000000000"))
		c.Tick(1000)
		l.feed()
		l.until("the others sign", func() bool { return len(l.signed(false)) == 1 })
		time.Sleep(5 * time.Second)
		if p, _ := off.kept.LastPromise(); !bytes.Equal(p, promised) {
			l.t.Error("a member whose clock is off by an hour approves")
		}
		if got := off.joins(false); len(got) != 0 {
			l.t.Errorf("and joins %v", got)
		}
	})
}

// One member's ShareReady is held back past the deadline of its try, and ordered
// then: the try stays dropped, nothing opens on it, and what is made active is the
// KeyShare of the try that everybody has.
func TestTraitor_ShareReadyWithheld(t *testing.T) {
	play(t, func(t *testing.T, now func(*ledger.Genesis)) *cluster {
		c := newCluster(t, now)
		c.Tick(1000)
		c.Tick(1000)
		return c
	}, func(l *league) {
		c := l.c
		var held [][]byte
		first := slices.Clone(c.s.Next.Keys)
		for _, k := range first {
			c.Some(3, ledger.KindShareReady, c.Ready(k))
			c.Seq++
			held = append(held, ledger.Marshal(ledger.Command{Attestation: ledger.NewAttestation(c.keys[3], c.s.Cluster, c.Seq, ledger.KindShareReady, c.Ready(k))}))
		}
		for c.s.Next.Keys[0].Try == first[0].Try || c.s.Next.Keys[1].Try == first[1].Try {
			c.Tick(10_000)
		}
		for _, tx := range held { // an honest replica hears them now
			c.Log = append(c.Log, tx)
			c.s.Execute(tx)
		}
		if c.s.Opening != nil || len(c.s.Next.Keys[0].Ready) != 0 {
			l.t.Fatalf("a late word counts: %+v", c.s.Next)
		}
		l.feed()
		for _, d := range l.members[1:] {
			v, _ := d.app.now()
			if got := keeping.ActiveShares(v); len(got) != 0 {
				l.t.Errorf("member %d would make %v active", d.i, got)
			}
			for _, task := range plan.Keygens(v, d.self) {
				if task.Key.Try != first[0].Try+1 {
					l.t.Errorf("member %d generates try %d", d.i, task.Key.Try)
				}
			}
		}
		for _, k := range c.s.Next.Keys {
			c.All(ledger.KindShareReady, c.Ready(k))
		}
		for _, k := range c.s.Next.Keys {
			for _, id := range k.Tests {
				c.All(ledger.KindTestSig, c.Test(id))
			}
		}
		l.feed()
		c.Say(0, ledger.KindFlip, c.Flip())
		l.feed()
		for _, d := range l.members[1:] {
			v, _ := d.app.now()
			got := keeping.ActiveShares(v)
			if len(got) != 2 || v.Epoch().Number != 1 {
				l.t.Fatalf("member %d: epoch %d, %v", d.i, v.Epoch().Number, got)
			}
			for _, id := range got {
				if id.Try != first[0].Try+1 {
					l.t.Errorf("member %d makes try %d of %s active", d.i, id.Try, id.Key)
				}
			}
		}
	})
}

// Two of four members run a program that judges one command differently: it refuses a borrow
// that the others plan. Nobody is paid. They go back to the right program, replay, hold the
// others' history and their clients' too, and all four sign what is owed, once.
//
// Seen failing while members promised at once: "not within ten minutes: all sign".
func TestErrorOfReleasePays(t *testing.T) {
	play(t, borrower, func(l *league) {
		l.loyal.Store(true)
		c, w := l.c, walletOf(t, holderSeed)
		all := func(what string, want int) {
			t.Helper()
			l.until(what, func() bool {
				var first []string
				for i, d := range l.members {
					got := d.joins(false)
					if slices.Sort(got); i == 0 {
						first = got
					}
					if len(got) != want || !slices.Equal(got, first) {
						return false
					}
				}
				return true
			})
		}
		cmd := c.Intent(w, borrow(c, "1000000000"))
		st := ledger.Strike{Cluster: c.s.Cluster, Height: c.s.Height + 1, Command: sha256.Sum256(ledger.Marshal(cmd))}
		error := config.SignedStrike{Strike: st}
		for _, k := range c.keys {
			error.Signatures = append(error.Signatures, st.Sign(k))
		}
		wrong := l.members[1:3]
		for _, d := range wrong { // their program has the error from the start on
			l.stop(d)
			d.strikes = []config.SignedStrike{error}
			l.start(d)
			l.until("back", func() bool { return d.cons.Height() == c.s.Height })
		}
		if code := c.Run(cmd); code != ledger.OK {
			t.Fatal(code)
		}
		c.Tick(uint64(time.Now().UnixMilli()) - c.s.Millis)
		l.feed()
		time.Sleep(10 * time.Second)
		for _, d := range l.members {
			if got := d.joins(true); len(got) != 0 {
				t.Errorf("member %d signs %v, with two against two", d.i, got)
			}
			r, ok := d.app.history.Request(ledger.RequestID(cmd.Intent.Text))
			if errs := slices.Contains(wrong, d); !ok || (r.Code != ledger.OK) != errs {
				t.Errorf("member %d, which errs: %v, remembers %v %s", d.i, errs, ok, r.Code)
			}
		}
		for _, d := range wrong {
			l.stop(d)
			d.strikes = nil
			l.start(d)
			l.until("back again", func() bool { return d.cons.Height() >= c.s.Height })
		}
		c.Tick(uint64(time.Now().UnixMilli()) - c.s.Millis)
		l.feed()
		all("all sign", 1)
		for _, d := range l.members {
			if r, ok := d.app.history.Request(ledger.RequestID(cmd.Intent.Text)); !ok || r.Code != ledger.OK || d.app.history.Since() > 1 {
				t.Errorf("member %d remembers %v %s, whole from %d", d.i, ok, r.Code, d.app.history.Since())
			}
		}
	})
}
