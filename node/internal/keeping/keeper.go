package keeping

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
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
)

// keygenTask is a key generation or resharing in which this member takes part.
type keygenTask struct {
	key     ledger.NextKey
	attempt ledger.Attempt
	from    *tss.Generation // the shares that a resharing starts from; nil for a key generation
}

// members returns the session's participants: the future holders and, in a resharing, the dealers.
func (t keygenTask) members() []ledger.MemberID {
	all := slices.Clone(t.attempt.Roster)
	for _, m := range t.attempt.Dealers {
		if !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	return all
}

// planKeygens returns the key generation and resharing sessions that await this member.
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

// generationOf describes the active key shares, from which a resharing starts.
func generationOf(v *ledger.State, t keygenTask) *tss.Generation {
	k, _ := v.Keys.Get(t.key.Key)
	g := &tss.Generation{Epoch: k.Epoch, Try: k.Try, M: v.Epoch().M, Pub: k.Pub}
	for _, m := range t.attempt.Dealers {
		g.Holders = append(g.Holders, tss.PartyID(m))
	}
	return g
}

// ActiveShares returns the IDs of the key shares that members of v's active epoch sign with.
func ActiveShares(v *ledger.State) []keystore.ShareID {
	var ids []keystore.ShareID
	for _, k := range v.Keys.All() {
		ids = append(ids, keystore.ShareID{Key: k.ID, Epoch: k.Epoch, Try: k.Try})
	}
	return ids
}

// Keeper generates the key shares that the ledger plans, activates them with their epoch, and wipes those that are
// no longer needed.
type Keeper struct {
	worker.Member
	Needs

	noted  uint64         // the newest epoch that noteInForce recorded; used only by Run
	making sync.Mutex     // held while pre-parameters are generated
	work   sync.WaitGroup // the goroutines that Run has started

	mu          sync.Mutex
	prepared    bool
	readyShares []ledger.ShareReady
	keyMissing  map[string]string
	wiped       []ledger.Generation // key shares that this keystore has wiped
}

// Needs are the dependencies of a Keeper.
type Needs struct {
	Keys     *keystore.Keystore
	Sessions *signing.Sessions
	TSS      interface {
		Keygen(context.Context, tss.Request) (tss.KeygenResult, error)
		Reshare(context.Context, tss.Request) (tss.KeygenResult, error)
		MakePreParams(context.Context) error
	}
	Accuser *signing.Accuser
	Backups interface {
		// mayWipe reports whether the backups allow old key shares to be wiped.
		mayWipe() bool
	}
	Restored interface {
		// Learner reports whether the keystore was restored from a backup and has no new key shares yet.
		Learner() (is bool, why string)
		// end makes the node a full member again if it has new active key shares.
		end(*ledger.State)
	}
}

// NewKeeper returns a Keeper that does nothing until it runs.
func NewKeeper(m worker.Member, needs Needs) *Keeper {
	return &Keeper{Member: m, Needs: needs, keyMissing: map[string]string{}}
}

// Run generates, activates and wipes key shares as the ledger plans them, until ctx ends.
func (w *Keeper) Run(ctx context.Context) {
	defer w.work.Wait()
	running := map[string]context.CancelFunc{} // by tryName
	done := make(chan string, 16)
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	active, noted := map[keystore.ShareID]bool{}, datadir.ReadInForce(w.Keys).Epoch
	wiper, pruner := w.newWiper(), &pruner{keys: w.Keys}
	for {
		v, changed, ok := worker.Proven(w)
		if !ok { // nothing irreversible is done on an unverified state
			select {
			case <-ctx.Done():
				return
			case <-done:
			case <-changed:
			case <-tick.C:
			}
			continue
		}
		stopAbandonedTries(v, running)
		for _, t := range planKeygens(v, w.Self()) {
			name := tryName(t.key)
			if running[name] != nil {
				continue
			}
			try, cancel := context.WithCancel(ctx)
			running[name] = cancel
			w.work.Go(func() {
				w.runKeygen(ctx, try, t)
				select {
				case done <- name:
				case <-ctx.Done():
				}
			})
		}
		if len(v.Changes) > 0 && v.Next == nil { // generate the sets before the session that needs them
			w.readyPreParams(ctx, int(v.KeyGeneration()))
		}
		passed := v.Epoch().Number < max(noted, w.noted) // the log is being replayed, and these shares may be wiped
		for _, id := range ActiveShares(v) {
			if passed || active[id] || !v.Epoch().Has(w.Self()) {
				continue
			}
			switch err := w.Keys.Activate(id); {
			case err == nil:
				active[id] = true
				w.setKeyMissing(id.Key, "")
				if old, err := w.Keys.CameFromBackup(id); err != nil || old {
					_, why := w.Restored.Learner()
					w.setKeyMissing(id.Key, "the key share was restored from a backup and cannot sign; "+why)
				}
			default:
				w.setKeyMissing(id.Key, fmt.Sprintf("key share %s of epoch %d: %v", id.Key, id.Epoch, err))
			}
		}
		w.noteInForce(v)
		w.Restored.end(v)
		w.wipeOld(wiper, v)
		if err := pruner.pruneIfDue(v, time.Now()); err != nil {
			w.Log().Error("cannot delete the keystore's records of finished payouts", slog.Any("err", err))
		}
		select {
		case <-ctx.Done():
			return
		case <-done: // the name stays in running, so that each try runs once
		case <-changed:
		case <-tick.C:
		}
	}
}

func tryName(k ledger.NextKey) string { return fmt.Sprintf("%s/%d/%d", k.Key, k.Epoch, k.Try) }

// stopAbandonedTries ends the sessions whose result the ledger would no longer accept. They would otherwise take
// processor time from the next try, and make it miss its deadline too.
func stopAbandonedTries(v *ledger.State, running map[string]context.CancelFunc) {
	for name, cancel := range running {
		if v.Next == nil || !slices.ContainsFunc(v.Next.Keys, func(k ledger.NextKey) bool { return tryName(k) == name }) {
			cancel()
		}
	}
}

// runKeygen takes part in one try of a key generation or resharing. A share that was staged before a restart is
// reported again. A session that was joined before a restart but staged nothing is lost, and the node waits for the
// next try.
//
// ctx ends with the try. Pre-parameters are generated under the keeper's context instead, so that a member that is
// too slow for one try has them for the next.
func (w *Keeper) runKeygen(keeper, ctx context.Context, t keygenTask) {
	log := w.Log().With(slog.String("key", t.key.Key), slog.Uint64("try", t.key.Try))
	name := fmt.Sprintf("ready/%s/%d/%d", t.key.Key, t.attempt.Epoch, t.key.Try)
	if b, err := w.Keys.Get(name); err == nil && len(b) > 0 {
		var r ledger.ShareReady
		if err := ledger.Unmarshal(b, &r); err == nil {
			w.addReady(r)
			return
		}
	}
	if _, err := w.Proof().WaitCertificate(ctx, t.attempt.Height); err != nil {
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
	receives := slices.Contains(t.attempt.Roster, w.Self())
	if t.from != nil {
		req.Kind, req.From = tss.Reshare, *t.from
	}
	req.Session = tss.SessionName(req)
	w.Sessions.Note(req, t.members())
	defer w.Sessions.Drop(req.Session)
	start := time.Now()
	if req.Key.Curve == tss.Secp256k1 && receives {
		err := w.makePreParams(keeper, preParamsWanted(v, w.Self())) // an earlier try may have used the set
		if err != nil && keeper.Err() == nil {
			log.Error("cannot generate pre-parameters", slog.Any("err", err))
		}
		if err != nil || ctx.Err() != nil {
			return
		}
	}
	// The session ends shortly before its try does, so that it can name the members that were late.
	left := time.Duration(t.attempt.Deadline-min(t.attempt.Deadline, w.View().Millis)) * time.Millisecond
	req.Deadline, req.DeadlineIncludesJoin = left-left/20, true
	run := w.TSS.Keygen
	if t.from != nil {
		run = w.TSS.Reshare
	}
	res, err := run(ctx, req)
	if err != nil {
		w.Accuser.NoteBlame(err, req)
		if ctx.Err() == nil {
			log.Warn("key generation or resharing session failed, waiting for the next try", slog.Any("err", err))
			w.Sessions.GiveUp(t.key.Batch, t.attempt.K)
		}
		return
	}
	if !receives { // this member only dealt, and receives no share
		return
	}
	r := ledger.ShareReady{Key: t.key.Key, Epoch: t.attempt.Epoch, Try: t.key.Try, Pub: res.Pub, Transcript: ledger.Hash(res.TranscriptHash)}
	if err := w.Keys.Put(name, ledger.Marshal(r)); err != nil {
		log.Error("cannot store the receipt for this node's new key share", slog.Any("err", err))
	}
	log.Info("key share staged", slog.String("pub", hex.EncodeToString(res.Pub)), slog.Duration("took", time.Since(start)))
	w.addReady(r)
}

// stillPlanned returns the task as a verified ledger plans it now, which may differ from the state that started it.
// It returns false if the task is no longer planned or ctx ends.
func (w *Keeper) stillPlanned(ctx context.Context, t keygenTask) (*ledger.State, keygenTask, bool) {
	for {
		v, _, ok := worker.Proven(w)
		if ok {
			for _, now := range planKeygens(v, w.Self()) {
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

func (w *Keeper) addReady(r ledger.ShareReady) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readyShares = append(w.readyShares, r)
}

func (w *Keeper) setKeyMissing(key, why string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.keyMissing[key] != why && why != "" {
		w.Log().Error("key share missing: this node cannot sign", slog.String("key", key), slog.String("why", why))
	}
	if why == "" {
		delete(w.keyMissing, key)
	} else {
		w.keyMissing[key] = why
	}
}

// Prepare generates pre-parameters if the keystore has neither those nor key shares. Until it has succeeded, the
// node does not attest its clock, so that no key generation is planned for which it would be late.
func (w *Keeper) Prepare(ctx context.Context) {
	// A node with key shares has completed a key generation, however far the log has been replayed.
	if shares, err := w.Keys.Shares(); err == nil && len(shares) > 0 {
		w.setPrepared()
		return
	}
	if err := w.makePreParams(ctx, 1); err != nil {
		if ctx.Err() == nil {
			w.Log().Error("cannot generate pre-parameters: this node cannot take part in key generation", slog.Any("err", err))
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

// readyPreParams generates pre-parameters in the background, unless enough sets exist or are being generated.
func (w *Keeper) readyPreParams(ctx context.Context, sets int) {
	if have, err := w.Keys.PreParams(); err != nil || have >= sets || !w.making.TryLock() {
		return
	}
	w.making.Unlock()
	w.work.Go(func() {
		if err := w.makePreParams(ctx, sets); err != nil && ctx.Err() == nil {
			w.Log().Error("cannot generate pre-parameters for the next key shares", slog.Any("err", err))
		}
	})
}

// makePreParams fills the keystore's pool up to the given number of sets. A set is used in only one session.
func (w *Keeper) makePreParams(ctx context.Context, sets int) error {
	w.making.Lock()
	defer w.making.Unlock()
	have, err := w.Keys.PreParams()
	if err != nil || have >= sets {
		return err
	}
	start := time.Now()
	w.Log().Info("generating pre-parameters")
	for range sets - have {
		if err := w.TSS.MakePreParams(ctx); err != nil {
			return err
		}
	}
	w.Log().Info("pre-parameters ready", slog.Duration("took", time.Since(start)))
	return nil
}

func (w *Keeper) setPrepared() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prepared = true
}

// Ready returns the receipts of the key shares that this node has staged since it started, or found staged.
func (w *Keeper) Ready() []ledger.ShareReady {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.readyShares
}

// Prepared reports whether Prepare has succeeded.
func (w *Keeper) Prepared() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.prepared
}

// Missing returns why this node cannot sign with a key, or an empty string if no reason is known.
func (w *Keeper) Missing(key string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.keyMissing[key]
}

// Wiped returns the key shares that this keystore has wiped.
func (w *Keeper) Wiped() []ledger.Generation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.wiped
}
