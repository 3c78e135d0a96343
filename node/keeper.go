package node

import (
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
)

// keygenTask is a key whose next generation this member is to make.
type keygenTask struct {
	key     ledger.NextKey
	attempt ledger.Attempt
	from    *tss.Generation // of a resharing: what is dealt from
}

// members of its session: the holders to be and, in a resharing, those who deal.
func (t keygenTask) members() []ledger.MemberID {
	all := slices.Clone(t.attempt.Roster)
	for _, m := range t.attempt.Dealers {
		if !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	return all
}

// planKeygens says which keygen sessions await this member, and what each deals from.
func planKeygens(v *ledger.State, self ledger.MemberID) (ts []keygenTask) {
	for _, p := range plan.Keygens(v, self) {
		t := keygenTask{key: p.Key, attempt: p.Attempt}
		if b, _ := v.Batches.Get(p.Key.Batch); b.Kind == ledger.BatchReshare {
			t.from = generationOf(v, t)
		}
		ts = append(ts, t)
	}
	return ts
}

// generationOf is what a resharing deals from: the KeyShares in force.
func generationOf(v *ledger.State, t keygenTask) *tss.Generation {
	k, _ := v.Keys.Get(t.key.Key)
	g := &tss.Generation{Epoch: k.Epoch, Try: k.Try, M: v.Epoch().M, Pub: k.Pub}
	for _, m := range t.attempt.Dealers {
		g.Holders = append(g.Holders, tss.PartyID(m))
	}
	return g
}

// planActivations says which staged KeyShares the epoch in force makes active, for
// its members.
func planActivations(v *ledger.State) []keystore.ShareID {
	var ids []keystore.ShareID
	for _, k := range v.Keys.All() {
		ids = append(ids, keystore.ShareID{Key: k.ID, Epoch: k.Epoch, Try: k.Try})
	}
	return ids
}

// keeper makes the KeyShares that the ledger plans, keeps those it has in force, and destroys
// those that nothing needs any more.
type keeper struct {
	*member
	keeperNeeds

	noted  uint64         // run's alone: newest epoch in its note of what is in force
	making sync.Mutex     // held while pre-parameters are made
	work   sync.WaitGroup // that run has begun

	mu          sync.Mutex
	prepared    bool
	readyShares []ledger.ShareReady
	keyMissing  map[string]string
	wiped       []ledger.Generation // KeyShares that this keystore has destroyed
}

// keeperNeeds are who a keeper works with.
type keeperNeeds struct {
	keys     *keystore.Keystore
	sessions *signing.Sessions
	tss      interface {
		Keygen(context.Context, tss.Request) (tss.KeygenResult, error)
		Reshare(context.Context, tss.Request) (tss.KeygenResult, error)
		MakePreParams(context.Context) error
	}
	accuser *signing.Accuser
	backups interface {
		// mayWipe reports whether the KeyShares in force could come back without the old ones.
		mayWipe() bool
	}
	restored interface {
		// learner reports whether the keystore was restored and has no KeyShares of its own yet.
		learner() (is bool, why string)
		// end has it be a full member again, if by now it has some in force.
		end(*ledger.State)
	}
}

func newKeeper(m *member, needs keeperNeeds) *keeper {
	return &keeper{member: m, keeperNeeds: needs, keyMissing: map[string]string{}}
}

// run makes the KeyShares the ledger plans and activates those it put in force.
func (w *keeper) run(ctx context.Context) {
	defer w.work.Wait()
	running := map[string]bool{}
	done := make(chan string, 16)
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	active, noted := map[keystore.ShareID]bool{}, datadir.ReadInForce(w.keys).Epoch
	wiper := w.newWiper()
	for {
		v, changed, ok := worker.Proven(workerView{w.member})
		if !ok { // by a state that nobody has proved nothing is done that lasts
			select {
			case <-ctx.Done():
				return
			case <-done:
			case <-changed:
			case <-tick.C:
			}
			continue
		}
		for _, t := range planKeygens(v, w.self) {
			name := fmt.Sprintf("%s/%d/%d", t.key.Key, t.attempt.Epoch, t.key.Try)
			if running[name] {
				continue
			}
			running[name] = true
			w.work.Go(func() {
				w.runKeygen(ctx, t)
				select {
				case done <- name:
				case <-ctx.Done():
				}
			})
		}
		if len(v.Changes) > 0 && v.Next == nil { // the sets are made before the session that wants them
			w.readyPreParams(ctx, int(v.KeyGeneration()))
		}
		passed := v.Epoch().Number < max(noted, w.noted) // by a log that is replayed: its KeyShares may be wiped
		for _, id := range planActivations(v) {
			if passed || active[id] || !v.Epoch().Has(w.self) {
				continue
			}
			switch err := w.keys.Activate(id); {
			case err == nil:
				active[id] = true
				w.setKeyMissing(id.Key, "")
				if old, err := w.keys.CameFromBackup(id); err != nil || old {
					_, why := w.restored.learner()
					w.setKeyMissing(id.Key, "the key share was restored from a backup and cannot sign; "+why)
				}
			default:
				w.setKeyMissing(id.Key, fmt.Sprintf("key share %s of epoch %d: %v", id.Key, id.Epoch, err))
			}
		}
		w.noteInForce(v)
		w.restored.end(v)
		w.wipeOld(wiper, v)
		select {
		case <-ctx.Done():
			return
		case <-done: // a name stays in running: each try is made once
		case <-changed:
		case <-tick.C:
		}
	}
}

// runKeygen takes part in one try. What an earlier life of this process staged
// for it is said again; a session joined before and not staged is lost, and
// only the next try helps.
func (w *keeper) runKeygen(ctx context.Context, t keygenTask) {
	log := w.log.With(slog.String("key", t.key.Key), slog.Uint64("try", t.key.Try))
	name := fmt.Sprintf("ready/%s/%d/%d", t.key.Key, t.attempt.Epoch, t.key.Try)
	if b, err := w.keys.Get(name); err == nil && len(b) > 0 {
		var r ledger.ShareReady
		if err := ledger.Unmarshal(b, &r); err == nil {
			w.addReady(r)
			return
		}
	}
	if _, err := w.proof.WaitCertificate(ctx, t.attempt.Height); err != nil {
		return
	}
	v, t, ok := w.stillPlanned(ctx, t)
	if !ok {
		return
	}
	req := tss.Request{
		Cluster: v.Cluster, Kind: tss.Keygen, Key: signrules.KeyID(t.key.Key), Epoch: t.attempt.Epoch, Try: t.key.Try,
		At: t.attempt.At, Batch: t.key.Batch, Attempt: t.attempt.K, M: t.attempt.M,
	}
	for _, m := range t.attempt.Roster {
		req.Parties = append(req.Parties, tss.PartyID(m))
	}
	receives := slices.Contains(t.attempt.Roster, w.self)
	if t.from != nil {
		req.Kind, req.From = tss.Reshare, *t.from
	}
	req.Session = tss.SessionName(req)
	w.sessions.Note(req, t.members())
	defer w.sessions.Drop(req.Session)
	start := time.Now()
	if req.Key.Curve == tss.Secp256k1 && receives {
		if err := w.makePreParams(ctx, preParamsWanted(v, w.self)); err != nil { // an earlier try may have used the set
			log.Error("cannot generate pre-parameters", slog.Any("err", err))
			return
		}
	}
	run := w.tss.Keygen
	if t.from != nil {
		run = w.tss.Reshare
	}
	res, err := run(ctx, req)
	if err != nil {
		w.accuser.NoteBlame(err, req)
		if ctx.Err() == nil {
			log.Warn("key generation or resharing session failed, waiting for the next try", slog.Any("err", err))
			w.sessions.GiveUp(t.key.Batch, t.attempt.K)
		}
		return
	}
	if !receives { // dealt, and holds none of them
		return
	}
	r := ledger.ShareReady{Key: t.key.Key, Epoch: t.attempt.Epoch, Try: t.key.Try, Pub: res.Pub, Transcript: ledger.Hash(res.TranscriptHash)}
	if err := w.keys.Put(name, ledger.Marshal(r)); err != nil {
		log.Error("cannot store the receipt for this node's new key share", slog.Any("err", err))
	}
	log.Info("key share staged", slog.String("pub", hex.EncodeToString(res.Pub)), slog.Duration("took", time.Since(start)))
	w.addReady(r)
}

// stillPlanned is the session as the ledger has it that a certificate covers by now, not
// as the view had it that began the task.
func (w *keeper) stillPlanned(ctx context.Context, t keygenTask) (*ledger.State, keygenTask, bool) {
	for {
		v, _, ok := worker.Proven(workerView{w.member})
		if ok {
			for _, now := range planKeygens(v, w.self) {
				if a, b := now.attempt, t.attempt; now.key.Key == t.key.Key && now.key.Batch == t.key.Batch && a.Epoch == b.Epoch && a.K == b.K && a.At == b.At {
					return v, now, true
				}
			}
			return v, t, false
		}
		if !worker.Sleep(ctx, 20*time.Millisecond) {
			return v, t, false
		}
	}
}

func (w *keeper) addReady(r ledger.ShareReady) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readyShares = append(w.readyShares, r)
}

func (w *keeper) setKeyMissing(key, why string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.keyMissing[key] != why && why != "" {
		w.log.Error("key share missing: this node cannot sign", slog.String("key", key), slog.String("why", why))
	}
	if why == "" {
		delete(w.keyMissing, key)
	} else {
		w.keyMissing[key] = why
	}
}

// prepare makes pre-parameters if the keystore has none. Until then this node
// does not attest its clock, so that no keygen is planned it would be late for.
func (w *keeper) prepare(ctx context.Context) {
	// Whoever holds KeyShares has been through its keygen, wherever replay stands.
	if shares, err := w.keys.Shares(); err == nil && len(shares) > 0 {
		w.setPrepared()
		return
	}
	if err := w.makePreParams(ctx, 1); err != nil {
		if ctx.Err() == nil {
			w.log.Error("cannot generate pre-parameters: this node cannot take part in key generation", slog.Any("err", err))
		}
		return
	}
	w.setPrepared()
}

// preParamsWanted counts the ECDSA sessions that await this member. They run side by side after a
// key rotation, and each uses up one set of pre-parameters.
func preParamsWanted(v *ledger.State, self ledger.MemberID) (sets int) {
	for _, t := range plan.Keygens(v, self) {
		if ledger.CurveOf(t.Key.Key) == ledger.CurveSecp256k1 {
			sets++
		}
	}
	return sets
}

// readyPreParams has sets made in the background, unless enough lie ready or are
// being made.
func (w *keeper) readyPreParams(ctx context.Context, sets int) {
	if have, err := w.keys.PreParams(); err != nil || have >= sets || !w.making.TryLock() {
		return
	}
	w.making.Unlock()
	w.work.Go(func() {
		if err := w.makePreParams(ctx, sets); err != nil && ctx.Err() == nil {
			w.log.Error("cannot generate pre-parameters for the next key shares", slog.Any("err", err))
		}
	})
}

// makePreParams fills the keystore's pool up to a number of sets. One that was
// brought to a session is never used again.
func (w *keeper) makePreParams(ctx context.Context, sets int) error {
	w.making.Lock()
	defer w.making.Unlock()
	have, err := w.keys.PreParams()
	if err != nil || have >= sets {
		return err
	}
	start := time.Now()
	w.log.Info("generating pre-parameters")
	for range sets - have {
		if err := w.tss.MakePreParams(ctx); err != nil {
			return err
		}
	}
	w.log.Info("pre-parameters ready", slog.Duration("took", time.Since(start)))
	return nil
}

func (w *keeper) setPrepared() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prepared = true
}

// ready are the KeyShares that were made here for an epoch to come.
func (w *keeper) ready() []ledger.ShareReady {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.readyShares
}

// canMake reports whether this node could take part in a key generation at once.
func (w *keeper) canMake() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.prepared
}

// missing says why this node cannot sign with a key; empty: it can.
func (w *keeper) missing(key string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.keyMissing[key]
}

// destroyed are the KeyShares that this keystore has destroyed.
func (w *keeper) destroyed() []ledger.Generation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.wiped
}
