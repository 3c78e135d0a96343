package tss_test

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bnb-chain/tss-lib/v2/crypto/commitments"
	ecdsakeygen "github.com/bnb-chain/tss-lib/v2/ecdsa/keygen"
	ecdsasigning "github.com/bnb-chain/tss-lib/v2/ecdsa/signing"
	eddsakeygen "github.com/bnb-chain/tss-lib/v2/eddsa/keygen"
	eddsasigning "github.com/bnb-chain/tss-lib/v2/eddsa/signing"
	lib "github.com/bnb-chain/tss-lib/v2/tss"
	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// inChildren runs the sessions of all members in child processes, which are this
// test binary again.
func inChildren(i int, c *tss.Config) { patient(i, c); c.InProcess = false }

// Every protocol runs in children as it does in this process.
func TestSessionsRunInChildren(t *testing.T) {
	_, nodes := tsstest.Cluster(t, cluster, 3, inChildren)
	ids := []tss.PartyID{nodes[0].ID, nodes[2].ID}
	committee := []tsstest.Node{nodes[0], nodes[2]}
	made := keygenAll(t, nodes, keygenRequest(eddsaKey, 3, 2))
	for _, n := range nodes {
		if err := n.Keystore.Activate(made.ID); err != nil {
			t.Fatal(err)
		}
	}
	r := signRequest(eddsaKey, []byte{0, 1}, ids...)
	sigs, errs := signAll(committee, r)
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	if err := tss.Verify(tss.Ed25519, made.Pub, r.Tweak, r.Digest, sigs[0]); err != nil {
		t.Error(err)
	}

	shares, pub := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 3, 2)
	tsstest.Activate(t, nodes, shares)
	digest := sha256.Sum256([]byte("x"))
	r = signRequest(ecdsaKey, digest[:], ids...)
	r.Tweak = sha256.Sum256([]byte("account"))
	r.Session = tss.SessionName(r)
	sigs, errs = signAll(committee, r)
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	if err := tss.Verify(tss.Secp256k1, pub, r.Tweak, r.Digest, sigs[1]); err != nil {
		t.Error(err)
	}
	for i, n := range nodes {
		s := n.Signer.Stats().Children
		if s.Died != 0 || s.Started == 0 || s.Alive > 2 {
			t.Errorf("member %d: children %+v", i, s)
		}
	}
}

// wantCrash checks that err suspects exactly one party of having taken the child
// down, and keeps its envelopes.
func wantCrash(t *testing.T, err error, liar tss.PartyID) {
	t.Helper()
	var b *tss.Blame
	if !errors.As(err, &b) {
		t.Fatalf("%v, want blame for a crash", err)
	}
	if b.Reason != tss.Crashed || b.Proven || len(b.Culprits) != 1 || b.Culprits[0] != liar {
		t.Errorf("%v, want %s suspected of a crash", err, liar)
	}
	if !strings.Contains(b.Detail, "panic: runtime error") {
		t.Errorf("detail %q", b.Detail)
	}
	if len(b.Evidence) == 0 {
		t.Error("no envelope kept")
	}
	for _, e := range b.Evidence {
		if by, err := tss.EvidenceOf(cluster, e); err != nil || by != liar {
			t.Errorf("evidence of %s, %v", by, err)
		}
	}
}

// signatureCrash lets nodes[1] send a ciphertext that shares a factor with its
// own N: without S1 the library computes with a nil inverse in a goroutine of
// its own.
func signatureCrash(t *testing.T, liar tsstest.Node, share []byte) {
	t.Helper()
	var d ecdsakeygen.LocalPartySaveData
	if err := json.Unmarshal(share, &d); err != nil {
		t.Fatal(err)
	}
	n := d.PaillierSK.N.Bytes()
	liar.Signer.Tamper(func(name string, _ int, payload []byte) []byte {
		if name != "S1p" {
			return payload
		}
		return spoil(func(m *ecdsasigning.SignRound1Message1) { m.C = times(n, 5) })(payload)
	})
}

// With the guard switched off, a malformed message takes the child down and not
// the node: of three parties exactly the liar is named, although an honest
// message was fed after his, and the others sign without him. Seen failing with
// an honest member suspected when the sender of the last message was blamed. In
// one process this same message ends the test binary ("panic: runtime error:
// invalid memory address or nil pointer dereference", mta.RangeProofAlice.Verify).
func TestCrashOfASignatureNamesTheSender(t *testing.T) {
	_, nodes := tsstest.Cluster(t, cluster, 4, func(i int, c *tss.Config) { patient(i, c); tss.WithoutGuard(c) })
	shares, pub := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 4, 3)
	tsstest.Activate(t, nodes, shares)
	signatureCrash(t, nodes[1], shares[nodes[1].ID].Secret)
	digest := sha256.Sum256([]byte("x"))
	r := signRequest(ecdsaKey, digest[:], nodes[0].ID, nodes[1].ID, nodes[2].ID)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = nodes[1].Signer.Sign(ctx, r) })
	_, errs := signAll([]tsstest.Node{nodes[0], nodes[2]}, r)
	cancel()
	wg.Wait()
	for _, err := range errs {
		wantCrash(t, err, nodes[1].ID)
	}
	r = signRequest(ecdsaKey, digest[:], nodes[0].ID, nodes[2].ID, nodes[3].ID)
	r.Turn = 2
	r.Session = tss.SessionName(r)
	sigs, errs := signAll([]tsstest.Node{nodes[0], nodes[2], nodes[3]}, r)
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	if err := tss.Verify(tss.Secp256k1, pub, r.Tweak, r.Digest, sigs[0]); err != nil {
		t.Error(err)
	}
	for _, i := range []int{0, 2} {
		if s := nodes[i].Signer.Stats().Children; s.Died != 1 {
			t.Errorf("member %d: children %+v, want one death", i, s)
		}
	}
}

// The second message that ends a process: a committed polynomial without
// points, which the library indexes beyond its end.
func TestCrashOfAKeygenNamesTheSender(t *testing.T) {
	_, nodes := tsstest.Cluster(t, cluster, 3, func(i int, c *tss.Config) { patient(i, c); tss.WithoutGuard(c) })
	empty := commitments.NewHashCommitment(rand.Reader)
	nodes[1].Signer.Tamper(func(name string, _ int, payload []byte) []byte {
		switch name {
		case "E1":
			return spoil(func(m *eddsakeygen.KGRound1Message) { m.Commitment = empty.C.Bytes() })(payload)
		case "E2":
			return spoil(func(m *eddsakeygen.KGRound2Message2) { m.DeCommitment = [][]byte{empty.D[0].Bytes()} })(payload)
		}
		return payload
	})
	r := keygenRequest(eddsaKey, 3, 2)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = nodes[1].Signer.Keygen(ctx, r) })
	errs := make([]error, 3)
	var honest sync.WaitGroup
	for _, i := range []int{0, 2} {
		honest.Go(func() { _, errs[i] = nodes[i].Signer.Keygen(t.Context(), r) })
	}
	honest.Wait()
	cancel()
	wg.Wait()
	wantCrash(t, errs[0], nodes[1].ID)
	wantCrash(t, errs[2], nodes[1].ID)
	nodes[1].Signer.Tamper(func(_ string, _ int, p []byte) []byte { return p })
	keygenAll(t, nodes, keygenRequest(tss.KeyID{ID: "e2", Curve: tss.Ed25519}, 3, 2))
}

// Sessions that end in every way but the right one leave nothing behind: no
// goroutine, no child, no file handle, no memory. The Signers stay open: each
// session must clean up after itself. Without closing the outboxes it was seen not to
// end within five minutes.
func TestAbortedSessionsLeaveNothing(t *testing.T) {
	count := 500
	if series.Short() {
		count = 40
	}
	_, nodes, ids := eddsaCluster(t, 2, func(_ int, c *tss.Config) { c.JoinWait, c.InProcess = 250*time.Millisecond, false })
	nodes[1].Signer.Tamper(func(name string, _ int, payload []byte) []byte {
		if name == "D2" { // what node 0 makes of it ends the session by blame
			return spoil(func(m *eddsasigning.SignRound2Message) { m.ProofT = order(lib.Edwards()) })(payload)
		}
		return payload
	})
	var mu sync.Mutex
	turns, ends := uint16(0), map[string]int{}
	abort := func(how int) {
		mu.Lock()
		turn := turns
		turns++
		mu.Unlock()
		r := signRequest(eddsaKey, []byte("m"), ids...)
		r.Turn = turn
		r.Session = tss.SessionName(r)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var wg sync.WaitGroup
		switch how {
		case 0: // alone: the peer never joins
		case 1: // called back at some moment between join and result
			wg.Go(func() { _, _ = nodes[1].Signer.Sign(ctx, r) })
			time.AfterFunc(time.Duration(turn%50)*time.Millisecond, cancel)
		case 2: // a lie
			wg.Go(func() { _, _ = nodes[1].Signer.Sign(ctx, r) })
		}
		_, err := nodes[0].Signer.Sign(ctx, r)
		cancel()
		wg.Wait()
		mu.Lock()
		defer mu.Unlock()
		var b *tss.Blame
		switch {
		case err == nil:
			t.Error("a session was to fail and signed")
		case errors.As(err, &b):
			ends[string(b.Reason)]++
		default:
			ends[err.Error()[strings.LastIndexByte(err.Error(), ':')+1:]]++
		}
	}
	type usage struct{ goroutines, children, handles, kib int }
	measure := func() usage {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		u := usage{goroutines: runtime.NumGoroutine(), kib: int(m.HeapInuse+m.StackInuse) >> 10}
		for _, n := range nodes {
			u.children += n.Signer.Stats().Children.Alive
		}
		fds, err := os.ReadDir("/proc/self/fd")
		if err == nil {
			u.handles = len(fds)
		}
		return u
	}
	rest := func() (u usage) { // when two measurements agree, nothing is under way
		last := usage{goroutines: -1}
		for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
			u = measure()
			if u.goroutines == last.goroutines && u.children == last.children && u.handles == last.handles && u.children == 4 {
				return u
			}
			last = u
		}
		return u
	}
	for i := range 9 { // what is made once is made
		abort(i % 3)
	}
	before := rest()
	var all errgroup.Group
	all.SetLimit(4)
	for i := range count {
		all.Go(func() error { abort(i % 3); return nil })
	}
	_ = all.Wait()
	after := before
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); {
		if after = rest(); after.goroutines <= before.goroutines && after.handles <= before.handles && after.children <= before.children {
			break
		}
	}
	t.Logf("before %+v, after %d sessions %+v; they ended: %v", before, count, after, ends)
	if after.goroutines > before.goroutines || after.handles > before.handles || after.children > before.children {
		t.Errorf("before %+v, after %d aborted sessions %+v", before, count, after)
	}
	// 500 joined lines in two keystores' tables are about 200 KiB.
	if after.kib > before.kib+4096 {
		t.Errorf("memory grew from %d to %d KiB", before.kib, after.kib)
	}
	if ends[string(tss.NotJoined)] == 0 || ends[string(tss.Malformed)] == 0 || len(ends) < 3 {
		t.Errorf("sessions ended only so: %v", ends)
	}
}
