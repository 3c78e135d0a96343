package signing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
)

// Signature is the finished signature of one transaction input, as it is stored and sent to other members.
type Signature struct {
	Batch   uint64            `cbor:"1,keyasint"`
	Body    uint64            `cbor:"2,keyasint"`
	Input   uint64            `cbor:"3,keyasint"`
	Attempt uint64            `cbor:"4,keyasint"`
	Turn    uint64            `cbor:"5,keyasint"`
	Session ledger.Hash       `cbor:"6,keyasint"`
	Parties []ledger.MemberID `cbor:"7,keyasint"` // the signers; nil if a retry had replaced the attempt
	Sig     tss.Signature     `cbor:"8,keyasint"`
	Millis  uint64            `cbor:"9,keyasint"` // Unix time at which the sender finished it
}

// maxSignedInputs bounds the input numbers that a peer may send. The ledger plans at most 100 inputs.
const maxSignedInputs = 1000

func (s Signature) key() inputKey { return inputKey{s.Batch, s.Body, int(s.Input)} }

// recordPrefix begins the keystore name of every signature's record.
const recordPrefix = "signed/"

// name returns the keystore name of a signature's record. Package tss stores its own records, which lack the turn
// and the parties, under other names.
func (k inputKey) name() string {
	return fmt.Sprintf("%s%d/%d/%d", recordPrefix, k.batch, k.body, k.input)
}

// BatchOfRecord returns the batch of the signature with the given keystore name, or 0 if it names no signature.
func BatchOfRecord(name string) uint64 {
	var k inputKey
	if _, err := fmt.Sscanf(name, recordPrefix+"%d/%d/%d", &k.batch, &k.body, &k.input); err != nil {
		return 0
	}
	return k.batch
}

// Signatures verifies and stores finished signatures, and sends them to the other members. It is safe for
// concurrent use.
type Signatures struct {
	worker.Member
	keys  Store
	peers worker.Asker

	mu       sync.Mutex
	sigs     map[inputKey]Signature
	absent   map[inputKey]bool // the keystore has no record, or one that does not sign what the ledger plans
	unshared map[origin]*sharing
}

// Store is the part of a keystore that persists signatures. PutAll stores all values in one write.
type Store interface {
	Get(name string) ([]byte, error)
	PutAll(values map[string][]byte) error
}

// origin identifies the session that produced a signature. The Session field alone is not enough, because the
// sender chooses it.
type origin struct {
	batch, body, attempt, turn uint64
	session                    ledger.Hash
}

func (s Signature) origin() origin { return origin{s.Batch, s.Body, s.Attempt, s.Turn, s.Session} }

// sharing holds the signatures of one session, and the members that have not confirmed them.
type sharing struct {
	made []Signature // never empty
	todo map[ledger.MemberID]bool
	sent time.Time
}

// NewSignatures returns a Signatures that stores its records in keys and sends them through peers.
func NewSignatures(m worker.Member, keys Store, peers worker.Asker) *Signatures {
	return &Signatures{
		Member: m, keys: keys, peers: peers,
		sigs: map[inputKey]Signature{}, absent: map[inputKey]bool{}, unshared: map[origin]*sharing{},
	}
}

// forget drops the signatures of settled batches from memory.
func (w *Signatures) forget(done func(batch uint64) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.sigs, func(k inputKey, _ Signature) bool { return done(k.batch) })
	maps.DeleteFunc(w.absent, func(k inputKey, _ bool) bool { return done(k.batch) })
}

// Held returns the verified signature of one input of a batch's transaction.
func (w *Signatures) Held(batch, body uint64, input int) (Signature, bool) {
	return w.get(inputKey{batch, body, input})
}

// count returns how many of an attempt's signatures this node holds.
func (w *Signatures) count(batch uint64, a ledger.Attempt) (n int) {
	for i := range a.Signatures() {
		if _, ok := w.get(inputKey{batch, a.Body, i}); ok {
			n++
		}
	}
	return n
}

// get returns a verified signature.
func (w *Signatures) get(k inputKey) (Signature, bool) {
	w.mu.Lock()
	s, ok := w.sigs[k]
	absent := w.absent[k]
	w.mu.Unlock()
	if ok || absent {
		return s, ok
	}
	b, err := w.keys.Get(k.name())
	if err != nil {
		return Signature{}, false
	}
	if len(b) > 0 && ledger.Unmarshal(b, &s) == nil {
		s, ok = w.recheck(s)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if added, raced := w.sigs[k]; raced {
		return added, true
	}
	if !ok {
		w.absent[k] = true
		return Signature{}, false
	}
	w.sigs[k] = s
	return s, true
}

// recheck verifies a stored signature of an open batch, because earlier releases stored a peer's
// recovery id and time unchecked. A wrong recovery id is corrected, which needs no new session:
// members of those releases would not join one. It returns false if no recovery id helps.
func (w *Signatures) recheck(s Signature) (Signature, bool) {
	s.Millis = notAfterNow(s.Millis)
	v := w.View()
	b, _ := v.Batches.Get(s.Batch)
	a, ok := b.Body(s.Body)
	if !ok || b.Done || !errors.Is(w.verify(v, b, a, []Signature{s}), errBadSignature) {
		return s, true
	}
	log := w.Log().With(slog.Uint64("batch", s.Batch), slog.Uint64("input", s.Input))
	for id := range byte(4) {
		if s.Sig.RecID = id; w.verify(v, b, a, []Signature{s}) != nil {
			continue
		}
		log.Warn("corrected the recovery id of a stored signature")
		if err := w.keys.PutAll(map[string][]byte{s.key().name(): ledger.Marshal(s)}); err != nil {
			log.Error("cannot store the corrected signature", slog.Any("err", err))
		}
		return s, true
	}
	log.Warn("a stored signature does not verify and will be replaced")
	return s, false
}

// notAfterNow bounds a time that a peer reported. The API cannot encode years beyond 9999.
func notAfterNow(millis uint64) uint64 { return min(millis, uint64(time.Now().UnixMilli())) }

// add stores verified signatures in one write. The first valid signature of an input is kept. Any one will do,
// because all sign the same bytes.
func (w *Signatures) add(ss ...Signature) error {
	notes := map[string][]byte{}
	ss = slices.DeleteFunc(slices.Clone(ss), func(s Signature) bool {
		_, ok := w.get(s.key())
		if !ok {
			notes[s.key().name()] = ledger.Marshal(s)
		}
		return ok
	})
	if len(ss) == 0 {
		return nil
	}
	if err := w.keys.PutAll(notes); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range ss {
		w.sigs[s.key()] = s
		delete(w.absent, s.key())
	}
	return nil
}

// keep stores the signatures of one of this node's sessions, and queues them for the other members.
func (w *Signatures) keep(j plan.Job, t task, committee []ledger.MemberID, r tss.Request, sigs []tss.Signature) {
	made := make([]Signature, len(t))
	for i, in := range t {
		made[i] = Signature{
			Batch: j.Batch.ID, Body: j.Attempt.Body, Input: uint64(in.place), Attempt: j.Attempt.K, Turn: uint64(r.Turn),
			Session: ledger.Hash(r.Session), Parties: committee, Sig: sigs[i], Millis: uint64(time.Now().UnixMilli()),
		}
	}
	if err := w.add(made...); err != nil {
		w.Log().Error("cannot store signatures", slog.Any("err", err))
	}
	v := w.View()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unshared[made[0].origin()] = &sharing{made: made, todo: receivers(v, w.Self(), j.Attempt)}
}

// receivers returns the members to which an attempt's signatures are sent.
func receivers(v *ledger.State, self ledger.MemberID, a ledger.Attempt) map[ledger.MemberID]bool {
	todo := map[ledger.MemberID]bool{}
	for _, m := range a.Roster {
		todo[m] = m != self
	}
	for _, m := range v.Epoch().Members {
		todo[m.ID] = m.ID != self
	}
	if v.Next != nil && a.Epoch == v.Next.Epoch.Number { // all of them attest its test signatures
		for _, m := range v.Next.Epoch.Members {
			todo[m.ID] = m.ID != self
		}
	}
	return todo
}

// resume queues every signature of an open batch for all members, including those that this node received or stored
// before a restart. A member that holds a signature joins no more sessions for it, so the others could be left
// without one if a faulty party sent it only to this node.
func (w *Signatures) resume(v *ledger.State) {
	for id := range v.Live.All() {
		b, ok := v.Batches.Get(id)
		if !ok || b.Kind == ledger.BatchKeygen || b.Kind == ledger.BatchReshare {
			continue
		}
		a := b.Newest()
		made := map[origin][]Signature{}
		for i := range a.Signatures() {
			if s, ok := w.get(inputKey{id, a.Body, i}); ok {
				if s.Attempt < a.K { // as takeAll does now; a message must name the same parties throughout
					s.Parties = nil
				}
				made[s.origin()] = append(made[s.origin()], s)
			}
		}
		w.mu.Lock()
		for session, ss := range made {
			if x := w.unshared[session]; x == nil || !x.holds(ss) {
				w.unshared[session] = &sharing{made: ss, todo: receivers(v, w.Self(), a)}
			}
		}
		w.mu.Unlock()
	}
}

// holds reports whether the inputs of ss are all being shared.
func (x *sharing) holds(ss []Signature) bool {
	return !slices.ContainsFunc(ss, func(s Signature) bool {
		return !slices.ContainsFunc(x.made, func(m Signature) bool { return m.Input == s.Input })
	})
}

// Share sends finished signatures to each member once a second, until the member accepts them or the batch is
// settled. It returns when ctx ends, and calls advanced as worker.Supervise requires.
func (w *Signatures) Share(ctx context.Context, advanced func()) {
	var sending sync.WaitGroup
	defer sending.Wait()
	var resumed time.Time
	for {
		advanced()
		v := w.View()
		if time.Since(resumed) >= time.Second { // It visits every open batch. This node's own signatures do not wait for it.
			w.resume(v)
			resumed = time.Now()
		}
		type send struct {
			of   *sharing
			kind byte
			body []byte
			to   ledger.MemberID
		}
		var sends []send
		w.mu.Lock()
		for session, x := range w.unshared {
			if v.BatchDone(session.batch) {
				delete(w.unshared, session)
				continue
			}
			if time.Since(x.sent) < time.Second {
				continue
			}
			x.sent = time.Now()
			for m, missing := range x.todo {
				if missing {
					kind, body := x.message()
					sends = append(sends, send{x, kind, body, m})
				}
			}
		}
		w.mu.Unlock()
		for _, x := range sends {
			sending.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
				defer cancel()
				if _, err := w.peers.Request(ctx, p2p.ID(x.to), x.kind, x.body); err != nil {
					return // retried in a second
				}
				w.mu.Lock()
				defer w.mu.Unlock()
				x.of.todo[x.to] = false
			})
		}
		if !rest(ctx, w.Member, 100*time.Millisecond) {
			return
		}
	}
}

// message encodes the signatures as a request. A single signature uses the format that every release reads.
func (x *sharing) message() (kind byte, body []byte) {
	if len(x.made) == 1 {
		return worker.RequestSignature, ledger.Marshal(x.made[0])
	}
	return worker.RequestSignatures, ledger.Marshal(x.made)
}

// take verifies another member's signature against the transaction that this node's ledger plans, and stores it. An
// invalid signature only returns an error to its sender.
func (w *Signatures) take(_ context.Context, from p2p.ID, body []byte) ([]byte, error) {
	var s Signature
	if err := ledger.Unmarshal(body, &s); err != nil {
		return nil, err
	}
	return nil, w.takeAll(from, s)
}

// takeSeveral is like take, for all signatures of one session.
func (w *Signatures) takeSeveral(_ context.Context, from p2p.ID, body []byte) ([]byte, error) {
	var ss []Signature
	if err := ledger.Unmarshal(body, &ss); err != nil {
		return nil, err
	}
	if len(ss) == 0 || len(ss) > tss.MostSigned(0) {
		return nil, fmt.Errorf("invalid number of signatures for one session: %d", len(ss))
	}
	for i, s := range ss {
		if x := ss[0]; s.origin() != x.origin() || !slices.Equal(s.Parties, x.Parties) {
			return nil, errors.New("the signatures come from different sessions")
		}
		if i > 0 && s.Input <= ss[i-1].Input {
			return nil, fmt.Errorf("input %d is out of order after input %d", s.Input, ss[i-1].Input)
		}
	}
	return nil, w.takeAll(from, ss...)
}

func (w *Signatures) takeAll(from p2p.ID, ss ...Signature) error {
	s, last := ss[0], ss[len(ss)-1]
	v := w.View()
	if m := ledger.MemberID(from); !v.Epoch().Has(m) && !(v.Next != nil && v.Next.Epoch.Has(m)) {
		return fmt.Errorf("%s is not a member", m)
	}
	if v.BatchDone(s.Batch) {
		return nil
	}
	b, ok := v.Batches.Get(s.Batch)
	if !ok {
		return fmt.Errorf("batch %d is not known to this node yet", s.Batch)
	}
	if last.Input >= maxSignedInputs {
		return fmt.Errorf("input %d is out of range: a transaction has at most %d inputs", last.Input, maxSignedInputs)
	}
	a, ok := b.Body(s.Body)
	if !ok {
		return fmt.Errorf("batch %d has no transaction %d in this node's ledger", s.Batch, s.Body)
	}
	if last.Input >= uint64(a.Signatures()) {
		return fmt.Errorf("batch %d has no input %d", b.ID, last.Input)
	}
	// The turn and the parties are the sender's claims, and are kept only for display. The parties must be the
	// committee that the ledger plans for that turn, which is no longer known once a retry has replaced the
	// attempt.
	if s.Attempt > a.K {
		return fmt.Errorf("attempt %d is not planned in this node's ledger: the latest attempt is %d", s.Attempt, a.K)
	}
	if s.Turn > math.MaxUint16 {
		return fmt.Errorf("turn %d is out of range: the limit is %d", s.Turn, math.MaxUint16)
	}
	if s.Attempt < a.K {
		for i := range ss {
			ss[i].Parties = nil
		}
	} else if !slices.Equal(a.Committee(s.Turn), s.Parties) {
		return fmt.Errorf("the signers do not match those planned for turn %d", s.Turn)
	}
	if !slices.ContainsFunc(ss, func(s Signature) bool { held, ok := w.get(s.key()); return !ok || held.Sig != s.Sig }) {
		return nil // every member passes a signature on; it is verified once
	}
	if err := w.verify(v, b, a, ss); err != nil {
		w.Log().Warn("rejected a peer's signature", slog.String("peer", worker.Name(w.View(), ledger.MemberID(from))), slog.Any("err", err))
		return err
	}
	for i := range ss {
		ss[i].Millis = notAfterNow(ss[i].Millis)
	}
	return w.add(ss...)
}

var errBadSignature = errors.New("signature does not verify")

func (w *Signatures) verify(v *ledger.State, b ledger.Batch, a ledger.Attempt, ss []Signature) error {
	switch b.Kind {
	case ledger.BatchTest:
		if len(ss) != 1 || ss[0].Input != 0 {
			return fmt.Errorf("batch %d: a test signature has one input", b.ID)
		}
		pub, ok := testKey(v, b)
		if !ok {
			return fmt.Errorf("batch %d: its key is not known to this node", b.ID)
		}
		if tss.Verify(signrules.KeyID(b.Key).Curve, pub, [32]byte{}, b.Digest[:], ss[0].Sig) != nil {
			return fmt.Errorf("batch %d: %w", b.ID, errBadSignature)
		}
		return nil
	case ledger.BatchPay, ledger.BatchEscrow:
		chain, _ := w.Chain(b.Chain)
		inputs, err := signrules.Planned(v, chain, b, a)
		if err != nil {
			return err
		}
		for _, s := range ss {
			if s.Input >= uint64(len(inputs)) {
				return fmt.Errorf("batch %d has no input %d", b.ID, s.Input)
			}
			if !verifies(inputs[s.Input], s.Sig) {
				return fmt.Errorf("batch %d input %d: %w", b.ID, s.Input, errBadSignature)
			}
		}
		return nil
	}
	return fmt.Errorf("batch %d does not produce a signature", b.ID)
}

// verifies checks all three fields of sig, as the chains do when they assemble a transaction.
func verifies(in chains.ToSign, sig tss.Signature) bool {
	switch {
	case in.Message != nil:
		return tss.Verify(tss.Ed25519, in.Pub, [32]byte{}, in.Message, sig) == nil
	case in.Taproot:
		return tss.VerifyBIP340(in.Pub, [32]byte{}, in.Digest[:], sig) == nil
	}
	return tss.Verify(tss.Secp256k1, in.Pub, [32]byte{}, in.Digest[:], sig) == nil
}

func testKey(v *ledger.State, b ledger.Batch) (pub []byte, ok bool) {
	if v.Next != nil {
		for _, k := range v.Next.Keys {
			if slices.Contains(k.Tests, b.ID) {
				return k.Pub, len(k.Pub) > 0
			}
		}
	}
	k, ok := v.Keys.Get(b.Key)
	return k.Pub, ok
}

// Tests returns the test signatures that this node holds for open batches.
func (w *Signatures) Tests(v *ledger.State) []ledger.TestSig {
	var ts []ledger.TestSig
	for id := range v.Live.All() {
		b, ok := v.Batches.Get(id)
		if !ok || b.Kind != ledger.BatchTest {
			continue
		}
		if s, ok := w.get(inputKey{batch: id, body: b.Newest().Body}); ok {
			ts = append(ts, ledger.TestSig{Batch: id, Signature: s.Sig.Bytes()})
		}
	}
	return ts
}
