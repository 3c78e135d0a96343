package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/tss/keystore"
)

// keeper is member i's.
func (c *cluster) keeper(i int) *keeper {
	c.t.Helper()
	m, ks := c.be(i, new(member)), workertest.Keystore(c.Cluster, i)
	r, err := newRestored(m, ks)
	if err != nil {
		c.t.Fatal(err)
	}
	return newKeeper(m, keeperNeeds{keys: ks, sessions: signing.NewSessions(workerView{m}), backups: newBackups(m, func() config.BackupTarget { return config.BackupTarget{} }, c.keys[i], ks), restored: r})
}

// show has n's ledger stand at v from now on, as after a snapshot was taken over.
func (n *member) show(v *ledger.State) {
	n.app.mu.Lock()
	defer n.app.mu.Unlock()
	n.app.view = v
	close(n.app.changed)
	n.app.changed = make(chan struct{})
}

// A view is believed that consensus vouches for, and that is still there when it does.
// Seen failing with vouched not asked ("unproven") and without the second look ("the
// lie"): it was proved that another state is true.
func TestBelieved(t *testing.T) {
	n := newCluster(t).be(0, new(member))
	lie, truth := &ledger.State{Height: 8}, &ledger.State{Height: 9}
	n.show(lie)
	n.proof = workertest.Vouching(func() bool { return false })
	if _, _, ok := worker.Proven(workerView{n}); ok {
		t.Error("a state that is unproven is believed")
	}
	n.proof = workertest.Vouching(func() bool { n.show(truth); return true })
	if v, _, ok := worker.Proven(workerView{n}); !ok || v != truth {
		t.Errorf("the lie of height %d is believed: %t", v.Height, ok)
	}
}

// What is dealt, and to whom, is what the ledger says that the certificate covers: the
// view that began the task may be a lying leader's, with the same heads, which has the
// shares in force dealt to traitors. Seen failing with that view's session taken ("dealt
// by", "run").
func TestKeygenIsLookedUpAgain(t *testing.T) {
	c := running(t)
	c.ProveTests()
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "x", Seats: &ledger.Seats{Row: c.s.Epoch().Row()}}
	for i := range 3 {
		vote := ledger.Vote{Hash: p.Hash(), Yes: true}
		if i == 0 {
			vote.Proposal = &p
		}
		c.Say(i, ledger.KindVote, vote)
	}
	c.Tick(2_000)
	w := c.keeper(0)
	v, _ := w.app.now()
	tasks := planKeygens(v, w.self)
	if len(tasks) == 0 || tasks[0].from == nil {
		t.Fatalf("no resharing is planned: %+v", tasks)
	}
	true0 := tasks[0]
	told := true0
	told.attempt.Dealers, told.attempt.Roster, told.attempt.M = slices.Clone(told.attempt.Roster), told.attempt.Roster[:2], 2

	var asked atomic.Int32
	w.proof = workertest.Vouching(func() bool { return asked.Add(1) > 3 }) // proved a little later
	_, got, ok := w.stillPlanned(t.Context(), told)
	if !ok || got.attempt.M != true0.attempt.M || !slices.Equal(got.attempt.Dealers, true0.attempt.Dealers) || !slices.Equal(got.attempt.Roster, true0.attempt.Roster) {
		t.Errorf("dealt by %d to %d, %d to sign; %t", len(got.attempt.Dealers), len(got.attempt.Roster), got.attempt.M, ok)
	}
	if asked.Load() < 4 {
		t.Error("nobody waits for the proof")
	}
	for name, change := range map[string]func(*keygenTask){
		"another time":    func(t *keygenTask) { t.attempt.At[0]++ },
		"another attempt": func(t *keygenTask) { t.attempt.K++ },
		"another batch":   func(t *keygenTask) { t.key.Batch++ },
		"another key":     func(t *keygenTask) { t.key.Key = "other" },
		"another epoch":   func(t *keygenTask) { t.attempt.Epoch++ },
	} {
		told := true0
		change(&told)
		if _, _, ok := w.stillPlanned(t.Context(), told); ok {
			t.Errorf("%s is run", name)
		}
	}
	w.show(c.s.Frozen())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w.proof = workertest.Vouching(func() bool { return false })
	if _, _, ok := w.stillPlanned(ctx, true0); ok {
		t.Error("what is unproven is run when the node stops")
	}
}

// The keeper activates nothing by a state that nobody has proved, and does when it is
// proved. Seen failing with believed not asked ("activated by").
func TestKeeperWaitsForTheProof(t *testing.T) {
	c := running(t)
	w := c.keeper(0)
	var ids []keystore.ShareID
	v, _ := w.app.now()
	for _, id := range planActivations(v) {
		ids = append(ids, id)
		if err := w.keys.StageKeyShare(keystore.KeyShare{ID: id, Curve: "secp256k1", M: 3, Pub: []byte{2}, Secret: []byte("s")}); err != nil {
			t.Fatal(err)
		}
	}
	active := func() bool {
		states, err := w.keys.ShareStates()
		if err != nil {
			t.Fatal(err)
		}
		return !slices.ContainsFunc(ids, func(id keystore.ShareID) bool { return states[id] != keystore.Active })
	}
	var proved atomic.Bool
	var looks atomic.Int32
	w.proof = workertest.Vouching(func() bool { looks.Add(1); return proved.Load() })
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.run(ctx) })
	defer wg.Wait()
	defer stop()
	workertest.Await(t, "the keeper looks", func() bool { w.show(v); return looks.Load() >= 3 })
	if active() {
		t.Error("activated by a state that nobody has proved")
	}
	proved.Store(true)
	workertest.Await(t, "the keeper activates", func() bool { w.show(v); return active() })
}

// A lying leader's state lets go of the share that is in force, which a rollback left
// retired in the keystore; its heads are the true ones. A true state follows and is proved,
// and the share is still there. Seen failing with believed not asked ("wiped by a lie").
func TestKeeperKeepsWhatALieLetsGo(t *testing.T) {
	c := running(t)
	w := c.keeper(0)
	truth, _ := w.app.now()
	truth.Head = ledger.Hash{1}
	id := planActivations(truth)[0]
	if err := w.keys.StageKeyShare(keystore.KeyShare{ID: id, Curve: "secp256k1", M: 3, Pub: []byte{2}, Secret: []byte("s")}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.keys.Activate(id), w.keys.Retire(id)); err != nil {
		t.Fatal(err)
	}
	lie := *truth
	lie.Infos = newCluster(t).s.Infos // no epoch signs with anything
	if truth.WhyKeep(generation(id)) == "" || lie.WhyKeep(generation(id)) != "" {
		t.Fatalf("the truth %q, the lie %q", truth.WhyKeep(generation(id)), lie.WhyKeep(generation(id)))
	}
	var proved atomic.Bool
	var looks atomic.Int32
	w.proof = workertest.Vouching(func() bool { looks.Add(1); return proved.Load() })
	w.show(&lie)
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.run(ctx) })
	workertest.Await(t, "the keeper looks", func() bool { w.show(&lie); return looks.Load() >= 3 })
	w.show(truth)
	proved.Store(true)
	time.Sleep(wipeEvery + time.Second) // to the look at which what it had noted would go
	stop()
	wg.Wait()
	states, err := w.keys.ShareStates()
	if err != nil || states[id] == keystore.Wiped {
		t.Errorf("a share in force is %s: wiped by a lie (%v)", states[id], err)
	}
}

// A log that is replayed passes by epochs whose KeyShares are wiped: that is no loss, and
// nobody is told of one. Seen failing without the look at what was noted ("missing").
func TestKeeperMissesNothingOfPastEpochs(t *testing.T) {
	c := running(t)
	w := c.keeper(0)
	if err := w.keys.Put(datadir.InForceName, ledger.Marshal(datadir.InForce{Epoch: 2, Height: 99})); err != nil {
		t.Fatal(err)
	}
	var looks atomic.Int32
	w.proof = workertest.Vouching(func() bool { looks.Add(1); return true })
	v, _ := w.app.now()
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.run(ctx) })
	workertest.Await(t, "the keeper looks", func() bool { w.show(v); return looks.Load() >= 3 })
	stop()
	wg.Wait()
	if len(w.keyMissing) > 0 {
		t.Errorf("missing: %v", w.keyMissing)
	}
}

func TestPlanActivations(t *testing.T) {
	if got := planActivations(opened(t).s); len(got) != 0 {
		t.Errorf("a share is activated before the flip: %+v", got)
	}
	want := []keystore.ShareID{{Key: ledger.KeyECDSA1, Epoch: 1, Try: 1}, {Key: ledger.KeyEd255191, Epoch: 1, Try: 1}}
	if got := planActivations(running(t).s); !slices.Equal(got, want) {
		t.Errorf("activations %+v", got)
	}
}
