package signing

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// signerGroup is four members that hold KeyShares and sign over a loopback, and one
// ledger that all of them see.
type signerGroup struct {
	t     *testing.T
	c     *plantest.Cluster
	b     ledger.Batch
	nodes []*party // as c.Keys
	net   *tss.Loopback
}

// party is one of the signers.
type party struct {
	*workertest.Member
	key     ed25519.PrivateKey
	keys    *keystore.Keystore
	tss     *tss.Signer
	peers   *p2p.Host
	signer  *Signer
	accuser *Accuser
}

func newSigners(t *testing.T) *signerGroup {
	t.Helper()
	return signersOver(t, func(x *signerGroup, n *party) tss.Transport { return x.net.Node(tss.PartyID(n.Self())) })
}

// signersOver another transport than the loopback.
func signersOver(t *testing.T, transportOf func(*signerGroup, *party) tss.Transport) *signerGroup {
	t.Helper()
	c, b := plantest.Paying(t)
	return signersOf(t, c, b, transportOf)
}

// signersOf a batch that is planned.
func signersOf(t *testing.T, c *plantest.Cluster, b ledger.Batch, transportOf func(*signerGroup, *party) tss.Transport) *signerGroup {
	t.Helper()
	k, _ := c.State.Keys.Get(ledger.KeyECDSA1)
	var parties []tss.PartyID
	for _, key := range c.Keys {
		parties = append(parties, tss.PartyID(plantest.IDOf(key)))
	}
	shares, err := tss.Deal(tss.Request{
		Cluster: c.State.Cluster, Key: signrules.KeyID(k.ID), Epoch: k.Epoch, Try: k.Try, Parties: parties, M: c.State.Epoch().M,
	}, tsstest.PreParams(4))
	if err != nil {
		t.Fatal(err)
	}
	x := &signerGroup{t: t, c: c, b: b, net: tss.NewLoopback()}
	for i, key := range c.Keys {
		n := &party{Member: workertest.New(c, i), key: key, keys: workertest.Keystore(c, i)}
		n.signer = NewSigner(n, Needs{})
		if err := n.keys.StageKeyShare(shares[parties[i]]); err != nil {
			t.Fatal(err)
		}
		if err := n.keys.Activate(shares[parties[i]].ID); err != nil {
			t.Fatal(err)
		}
		if n.tss, err = tss.New(tss.Config{
			Identity: key, Cluster: c.State.Cluster, Keystore: n.keys, Transport: transportOf(x, n), InProcess: true,
			JoinWait: 30 * time.Second, SilenceMin: time.Minute,
		}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.tss.Close)
		n.accuser = NewAccuser(n, t.TempDir(), n.tss, n.peers)
		x.net.Attach(parties[i], n.tss)
		x.nodes = append(x.nodes, n)
	}
	return x
}

func (x *signerGroup) node(m ledger.MemberID) *party {
	return x.nodes[slices.IndexFunc(x.nodes, func(n *party) bool { return n.Self() == m })]
}

// session runs one turn among its committee until one of them is through or
// fails; it returns that one's error.
func (x *signerGroup) session(turn uint64) (witness *party, r tss.Request, err error) {
	x.t.Helper()
	j := plan.Job{Batch: x.b, Attempt: x.b.Newest()}
	committee := j.Attempt.Committee(turn)
	ctx, cancel := context.WithCancel(x.t.Context())
	type end struct {
		n   *party
		err error
	}
	ends := make(chan end, len(committee))
	for _, m := range committee {
		n := x.node(m)
		ins, _, err := n.signer.inputs(x.c.State, j)
		if err != nil {
			x.t.Fatal(err)
		}
		if r, err = n.signer.request(j, tasksOf(ins, j.Attempt.M)[0], turn, committee); err != nil {
			x.t.Fatal(err)
		}
		r.Deadline = 5 * time.Minute // on a busy machine
		req := r
		go func() {
			_, err := n.tss.Sign(ctx, req)
			ends <- end{n, err}
		}()
	}
	first := <-ends
	if first.err != nil {
		cancel() // the others wait for an answer that will not come
	}
	for range committee[1:] {
		<-ends
	}
	cancel()
	return first.n, r, first.err
}

// publish lets every node see the ledger as it is.
func (x *signerGroup) publish() {
	for _, n := range x.nodes {
		n.Show(x.c.State.Frozen())
	}
}

// speak is what a node wants to say of others.
func (x *signerGroup) speak(n *party) (out []ledger.Blame) {
	v := n.View()
	for _, s := range plan.Attestations(v, plan.World{Self: n.Self(), Blames: n.accuser.Proven()}) {
		if s.Kind == ledger.KindBlame {
			out = append(out, s.Body.(ledger.Blame))
		}
	}
	return out
}

// wire is an envelope as it stands in a frame (spec: signing §9).
type wire struct {
	Session [32]byte `cbor:"1,keyasint"`
	Epoch   uint64   `cbor:"2,keyasint"`
	Batch   uint64   `cbor:"3,keyasint"`
	Attempt uint64   `cbor:"4,keyasint"`
	Input   uint16   `cbor:"5,keyasint"`
	Turn    uint16   `cbor:"6,keyasint"`
	Round   uint8    `cbor:"7,keyasint"`
	Role    uint8    `cbor:"8,keyasint"`
	Type    string   `cbor:"9,keyasint"`
	From    [32]byte `cbor:"10,keyasint"`
	To      []byte   `cbor:"11,keyasint"`
	Seen    []byte   `cbor:"12,keyasint"`
	Payload []byte   `cbor:"13,keyasint"`
}

// resigned is a frame with another payload, signed by key.
func (x *signerGroup) resigned(key ed25519.PrivateKey, frame []byte, change func(*wire)) []byte {
	var w wire
	if err := ledger.Unmarshal(frame[1:len(frame)-ed25519.SignatureSize], &w); err != nil {
		x.t.Error(err)
		return frame
	}
	change(&w)
	b := append(frame[:1:1], ledger.Marshal(w)...)
	signed := slices.Concat([]byte("coffer/envelope/1"), x.c.State.Cluster[:], b)
	return append(b, ed25519.Sign(key, signed)...)
}

// unknownField makes a payload what no honest party encodes.
func unknownField(w *wire) { w.Payload = append(bytes.Clone(w.Payload), 0xfa, 1, 0) }

// firstToOne is the code of the first message of ECDSA signing, one to each peer.
const firstToOne = 16

// The whole way of a traitor: in a session of three it sends a bad message to one
// party alone, the least that anybody sees. That party shows it, members that
// were in no session judge it, f+1 words are in the ledger, and the next payments
// begin with committees without it. Seen failing without accuse in NoteBlame
// ("shown to 0"), without blames in plan.Attestations ("of 3 honest members 0
// speak") and with the ledger's roster not asking for the blamed ("begins with the
// traitor").
func TestTraitorIsPassedOver(t *testing.T) {
	x := newSigners(t)
	c := x.c
	culprit := x.b.Newest().Roster[0]
	traitor := x.node(culprit)
	parties := x.b.Newest().Committee(0)
	victim := parties[slices.IndexFunc(parties, func(m ledger.MemberID) bool { return m != culprit })]
	x.net.Filter = func(from, to tss.PartyID, frame []byte) []byte {
		if ledger.MemberID(from) == culprit && ledger.MemberID(to) == victim && frame[0] == firstToOne {
			return x.resigned(traitor.key, frame, unknownField)
		}
		return frame
	}
	witness, r, err := x.session(0)
	var blame *tss.Blame
	if !errors.As(err, &blame) || !blame.Proven || witness.ID != victim {
		t.Fatalf("%v", err)
	}
	witness.accuser.NoteBlame(err, r)
	shown := 0
	for _, h := range witness.accuser.cases {
		for m := range h.todo {
			shown++
			if _, err := x.node(m).accuser.takeCase(t.Context(), p2p.ID(witness.ID), h.body); err != nil {
				t.Errorf("%s: %v", m, err)
			}
		}
	}
	if shown != 2 {
		t.Fatalf("shown to %d, want the 2 others", shown)
	}
	spoke := 0
	for i, n := range x.nodes {
		for _, f := range x.speak(n) {
			if f.Member != culprit || f.Check != "A1" || f.Batch != x.b.ID || n == traitor {
				t.Errorf("node %d says %+v", i, f)
			}
			if spoke++; spoke <= 2 {
				if c.State.LastUntil(culprit) != 0 {
					t.Error("one word is enough")
				}
				c.Say(i, ledger.KindBlame, f)
			}
		}
	}
	if spoke != 3 || c.State.LastUntil(culprit) == 0 {
		t.Fatalf("of 3 honest members %d speak, last until %d", spoke, c.State.LastUntil(culprit))
	}
	x.publish()
	for i, n := range x.nodes {
		if f := x.speak(n); len(f) != 0 {
			t.Errorf("node %d goes on saying %+v", i, f)
		}
	}
	g := c.State.Grammar()
	for i := range 6 {
		id := plantest.WalletOf(t, 10+i)
		c.All(ledger.KindInflow, c.Inflow(c.Open(id), "btc", "100000000", fmt.Sprint("block-", 2+i)))
		c.Mine()
		c.Ask(id, address.Command{
			Action: address.ActionWithdraw, Amount: g.Amount("btc", "40000000"), Pool: "btc", To: plantest.WalletOf(t, 99).ID, MaxFee: g.Amount("btc", "10000"),
		})
		c.Tick(1000)
	}
	later := 0
	for _, b := range c.Live() {
		if b.Kind != ledger.BatchPay || b.ID == x.b.ID {
			continue
		}
		later++
		if a := b.Newest(); slices.Contains(a.Committee(0), culprit) || !slices.Equal(c.State.PassedOver(a), []ledger.MemberID{culprit}) {
			t.Errorf("batch %d begins with the traitor", b.ID)
		}
	}
	if later < 3 {
		t.Errorf("%d later payments: the test sees nothing", later)
	}
}

// Plants a member that accuses honest ones with all it can lay hands on: their
// own good messages, such messages changed, signed by itself in their name, or
// with another name of the session; of a batch nobody planned; garbage; and
// somebody without a seat, with true evidence. No node speaks. Seen failing with a
// verdict without the checks and with takeCase not asking for a seat ("believed").
func TestNobodyIsBlamedByAWord(t *testing.T) {
	x := newSigners(t)
	committee := x.b.Newest().Committee(0)
	accuser := x.nodes[slices.IndexFunc(x.nodes, func(n *party) bool { return !slices.Contains(committee, n.Self()) })]
	judge := x.node(committee[0])
	innocent := x.node(committee[1])
	var mu sync.Mutex
	var said [][]byte
	x.net.Filter = func(from, _ tss.PartyID, frame []byte) []byte {
		mu.Lock()
		defer mu.Unlock()
		if ledger.MemberID(from) == innocent.ID && frame[0] >= firstToOne {
			said = append(said, bytes.Clone(frame))
		}
		return frame
	}
	_, r, err := x.session(0)
	if err != nil || len(said) < 5 {
		t.Fatalf("%v, %d messages", err, len(said))
	}
	named := func(change func(*tss.Request)) tss.Named {
		r := r
		change(&r)
		c, _ := (&tss.Blame{}).CaseOf(r)
		return c.Named
	}
	own := named(func(*tss.Request) {})
	n := 0
	try := func(what string, from ledger.MemberID, body []byte) {
		t.Helper()
		n++
		clear(judge.accuser.judged)
		if _, err := judge.accuser.takeCase(t.Context(), p2p.ID(from), body); err == nil || len(judge.accuser.cases) != 0 || len(x.speak(judge)) != 0 {
			t.Errorf("%s: believed, %v, %d held", what, err, len(judge.accuser.cases))
			clear(judge.accuser.cases)
		}
	}
	show := func(named tss.Named, frames ...[]byte) []byte {
		return tss.Case{Named: named, Envelopes: frames}.Marshal()
	}
	for i, f := range said {
		other := said[(i+1)%len(said)]
		forged := x.resigned(accuser.key, f, unknownField)
		try("a good message", accuser.ID, show(own, f))
		try("two good messages", accuser.ID, show(own, other, f))
		try("forged", accuser.ID, show(own, forged))
		try("forged beside the good one", accuser.ID, show(own, f, forged))
		try("in another turn", accuser.ID, show(named(func(r *tss.Request) { r.Turn++ }), f))
		try("of a resharing", accuser.ID, show(named(func(r *tss.Request) { r.Kind = tss.Reshare }), f))
		changed := bytes.Clone(f)
		changed[len(f)-70]++
		try("changed", accuser.ID, show(own, changed))
	}
	bad := x.resigned(innocent.key, said[0], unknownField) // as if it had
	strange := named(func(r *tss.Request) { r.Batch = 9_999 })
	of := r
	of.Batch = 9_999
	nowhere := x.resigned(innocent.key, said[0], func(w *wire) {
		unknownField(w)
		w.Batch, w.Session = 9_999, tss.SessionName(of)
	})
	try("of a batch nobody planned", accuser.ID, show(strange, nowhere))
	try("nothing", accuser.ID, nil)
	try("garbage", accuser.ID, bytes.Repeat([]byte{0x9f}, 1000))
	try("true evidence of a stranger", ledger.MemberID{1}, show(own, bad))
	if n < 40 {
		t.Errorf("%d cases tried", n)
	}

	// The same evidence of a member is taken; what comes on its heels waits.
	clear(judge.accuser.judged)
	if _, err := judge.accuser.takeCase(t.Context(), p2p.ID(accuser.ID), show(own, bad)); err != nil || len(x.speak(judge)) != 1 {
		t.Errorf("true evidence: %v", err)
	}
	if _, err := judge.accuser.takeCase(t.Context(), p2p.ID(accuser.ID), show(own, bad)); err == nil {
		t.Error("a second case at once")
	}
	// Sixteen sessions of one culprit are held, and each for ten minutes.
	v := judge.View()
	for i := range byte(100) {
		judge.accuser.hold(v, ledger.Blame{Member: innocent.ID, Session: ledger.Hash{i, 1}, Check: "A1", Batch: x.b.ID}, accuser.ID, nil)
	}
	if len(judge.accuser.cases) != maxCases {
		t.Errorf("%d cases held", len(judge.accuser.cases))
	}
	for _, h := range judge.accuser.cases {
		h.at = h.at.Add(-caseLife - time.Second)
	}
	if len(x.speak(judge)) != 0 || len(judge.accuser.cases) != 0 {
		t.Errorf("after ten minutes %d are held", len(judge.accuser.cases))
	}
}
