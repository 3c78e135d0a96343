package keeping

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
)

// keeperOf returns the keeper of member i.
func keeperOf(c *plantest.Cluster, i int) *Keeper {
	c.T.Helper()
	m, ks := workertest.New(c, i), workertest.Keystore(c, i)
	r, err := NewRestored(m, ks)
	if err != nil {
		c.T.Fatal(err)
	}
	return NewKeeper(m, Needs{Keys: ks, Sessions: signing.NewSessions(m), Backups: NewBackups(m, "", func() ([]byte, config.BackupTarget) { return nil, config.BackupTarget{} }, c.Keys[i], ks), Restored: r})
}

// A resharing follows the certified ledger. The state that began the task may come from a lying leader, have the
// same heads, and deal the active shares to Byzantine members.
func TestKeygenIsLookedUpAgain(t *testing.T) {
	c := plantest.Running(t)
	c.ProveTests()
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "x", Seats: &ledger.Seats{Row: c.State.Epoch().Row()}}
	for i := range 3 {
		vote := ledger.Vote{Hash: p.Hash(), Yes: true}
		if i == 0 {
			vote.Proposal = &p
		}
		c.Say(i, ledger.KindVote, vote)
	}
	c.Tick(2_000)
	w := keeperOf(c, 0)
	v := w.View()
	tasks := planKeygens(v, w.Self())
	if len(tasks) == 0 || tasks[0].from == nil {
		t.Fatalf("no resharing is planned: %+v", tasks)
	}
	true0 := tasks[0]
	told := true0
	told.attempt.Dealers, told.attempt.Roster, told.attempt.M = slices.Clone(told.attempt.Roster), told.attempt.Roster[:2], 2

	var asked atomic.Int32
	workertest.Of(w.Member).Consensus = workertest.Vouching(func() bool { return asked.Add(1) > 3 }) // verified later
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
	workertest.Of(w.Member).Show(c.State.Frozen())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	workertest.Of(w.Member).Consensus = workertest.Vouching(func() bool { return false })
	if _, _, ok := w.stillPlanned(ctx, true0); ok {
		t.Error("what is unproven is run when the node stops")
	}
}

// The keeper activates key shares only once the state is verified.
func TestKeeperWaitsForTheProof(t *testing.T) {
	c := plantest.Running(t)
	w := keeperOf(c, 0)
	var ids []keystore.ShareID
	v := w.View()
	for _, id := range ActiveShares(v) {
		ids = append(ids, id)
		if err := w.Keys.StageKeyShare(keystore.KeyShare{ID: id, Curve: "secp256k1", M: 3, Pub: []byte{2}, Secret: []byte("s")}); err != nil {
			t.Fatal(err)
		}
	}
	active := func() bool {
		states, err := w.Keys.ShareStates()
		if err != nil {
			t.Fatal(err)
		}
		return !slices.ContainsFunc(ids, func(id keystore.ShareID) bool { return states[id] != keystore.Active })
	}
	var proved atomic.Bool
	var looks atomic.Int32
	workertest.Of(w.Member).Consensus = workertest.Vouching(func() bool { looks.Add(1); return proved.Load() })
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.Run(ctx) })
	defer wg.Wait()
	defer stop()
	workertest.Await(t, "the keeper looks", func() bool { workertest.Of(w.Member).Show(v); return looks.Load() >= 3 })
	if active() {
		t.Error("activated by a state that nobody has proved")
	}
	proved.Store(true)
	workertest.Await(t, "the keeper activates", func() bool { workertest.Of(w.Member).Show(v); return active() })
}

// A lying leader's state has genuine heads, but releases the active share, which a rollback left retired in the
// keystore. When the true state follows and is verified, the share still exists.
func TestKeeperKeepsWhatALieLetsGo(t *testing.T) {
	c := plantest.Running(t)
	w := keeperOf(c, 0)
	truth := w.View()
	truth.Head = ledger.Hash{1}
	id := ActiveShares(truth)[0]
	if err := w.Keys.StageKeyShare(keystore.KeyShare{ID: id, Curve: "secp256k1", M: 3, Pub: []byte{2}, Secret: []byte("s")}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Keys.Activate(id), w.Keys.Retire(id)); err != nil {
		t.Fatal(err)
	}
	lie := *truth
	lie.Infos = plantest.New(t).State.Infos // no epoch signs with anything
	if truth.WhyKeep(generation(id)) == "" || lie.WhyKeep(generation(id)) != "" {
		t.Fatalf("the truth %q, the lie %q", truth.WhyKeep(generation(id)), lie.WhyKeep(generation(id)))
	}
	var proved atomic.Bool
	var looks atomic.Int32
	workertest.Of(w.Member).Consensus = workertest.Vouching(func() bool { looks.Add(1); return proved.Load() })
	workertest.Of(w.Member).Show(&lie)
	stop := background.Go(t, w.Run)
	workertest.Await(t, "the keeper looks", func() bool { workertest.Of(w.Member).Show(&lie); return looks.Load() >= 3 })
	workertest.Of(w.Member).Show(truth)
	proved.Store(true)
	time.Sleep(wipeEvery + time.Second) // until the round in which a planned wipe would happen
	stop()
	states, err := w.Keys.ShareStates()
	if err != nil || states[id] == keystore.Wiped {
		t.Errorf("a share in force is %s: wiped by a lie (%v)", states[id], err)
	}
}

// Replaying the log passes through epochs whose key shares are wiped. They are not reported as missing.
func TestKeeperMissesNothingOfPastEpochs(t *testing.T) {
	c := plantest.Running(t)
	w := keeperOf(c, 0)
	if err := w.Keys.Put(datadir.InForceName, ledger.Marshal(datadir.InForce{Epoch: 2, Height: 99})); err != nil {
		t.Fatal(err)
	}
	var looks atomic.Int32
	workertest.Of(w.Member).Consensus = workertest.Vouching(func() bool { looks.Add(1); return true })
	v := w.View()
	stop := background.Go(t, w.Run)
	workertest.Await(t, "the keeper looks", func() bool { workertest.Of(w.Member).Show(v); return looks.Load() >= 3 })
	stop()
	if len(w.keyMissing) > 0 {
		t.Errorf("missing: %v", w.keyMissing)
	}
}

func TestPlanActivations(t *testing.T) {
	if got := ActiveShares(plantest.Opened(t).State); len(got) != 0 {
		t.Errorf("a share is activated before the flip: %+v", got)
	}
	want := []keystore.ShareID{{Key: ledger.KeyECDSA1, Epoch: 1, Try: 1}, {Key: ledger.KeyEd255191, Epoch: 1, Try: 1}}
	if got := ActiveShares(plantest.Running(t).State); !slices.Equal(got, want) {
		t.Errorf("activations %+v", got)
	}
}

func TestResharingTwoGenerationsHasPreParametersForBoth(t *testing.T) {
	c, _ := plantest.Paying(t)
	c.Rekey()
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "monthly", Seats: &ledger.Seats{Row: c.State.Epoch().Row()}}
	c.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Proposal: &p, Yes: true})
	c.Tick(1000)
	w := keeperOf(c, 0)
	w.TSS = placeholderPreParams{keys: w.Keys}
	if err := w.makePreParams(t.Context(), preParamsWanted(c.State, w.Self())); err != nil {
		t.Fatal(err)
	}
	if have, err := w.Keys.PreParams(); err != nil || have != 2 {
		t.Errorf("%d sets for two ECDSA sessions (%v)", have, err)
	}
}

// Disaster recovery can continue a history that ends before a rotation, whose keys hold the funds.
func TestSharesOfAKeyThatTheLedgerLacksAreKept(t *testing.T) {
	c := plantest.Running(t)
	c.ProveTests()
	c.Refresh()
	activated, abandoned := keystore.ShareID{Key: "ecdsa-2", Epoch: 2, Try: 2}, keystore.ShareID{Key: "ecdsa-2", Epoch: 2, Try: 1}
	got := planWipes(c.State, map[keystore.ShareID]keystore.ShareState{activated: keystore.Retired, abandoned: keystore.Staged})
	if len(got) != 1 || got[0] != abandoned {
		t.Errorf("%v would be wiped, want only %v", got, abandoned)
	}
}

type placeholderPreParams struct {
	*tss.Signer
	keys *keystore.Keystore
}

func (p placeholderPreParams) MakePreParams(context.Context) error {
	return p.keys.AddPreParams([]byte("placeholder"))
}
