package signing

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/failedsets"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
	"github.com/prometheus/client_golang/prometheus"
)

// LateFailures is the node's tss.FailureLog. It counts only the sessions in which this node took part, and accepts
// no reports from others, so a member can affect only the sets that contain it.
type LateFailures struct {
	worker.Member
	sets *failedsets.Log
}

// NewLateFailures opens the record of failed signer sets in the data directory dir.
func NewLateFailures(m worker.Member, dir string) (*LateFailures, error) {
	sets, err := failedsets.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("read the record of failed signing sessions: %w", err)
	}
	return &LateFailures{Member: m, sets: sets}, nil
}

func membersOf(parties []tss.PartyID) []ledger.MemberID {
	members := make([]ledger.MemberID, len(parties))
	for i, p := range parties {
		members[i] = ledger.MemberID(p)
	}
	return members
}

func signerSetID(key string, epoch, try uint64, members []ledger.MemberID) failedsets.ID {
	id := failedsets.ID{Key: key, Epoch: epoch, Try: try}
	for _, m := range members {
		id.Members = append(id.Members, m.String())
	}
	return id
}

// Record counts a failed session against its set of signers.
func (w *LateFailures) Record(r tss.Request, f tss.LateFailure) {
	members := membersOf(r.Parties)
	failure := failedsets.Failure{
		ID: signerSetID(r.Key.ID, r.Epoch, r.Try, members), Names: worker.Names(w.View(), members),
		Abandoned: f.Abandoned, Begun: f.Begun.UTC(), Ended: time.Now().UTC(), Reason: f.Err.Error(),
	}
	if b := (*tss.Blame)(nil); errors.As(f.Err, &b) {
		failure.Suspects, failure.Reason = worker.Names(w.View(), membersOf(b.Culprits)), fmt.Sprintf("%s in round %d", b.Reason, b.Round)
		if b.Check != "" {
			failure.Reason += ", check " + b.Check
		}
	}
	set, err := w.sets.Add(failure)
	if err != nil {
		w.Log().Error("a late signing failure was not saved, and counts only until the next restart", slog.Any("err", err))
	}
	w.Log().Warn("an ECDSA session failed in a late round", slog.Any("signers", set.Names), slog.String("standing", string(set.Standing)),
		slog.Int("rejected", set.Rejected), slog.Int("abandoned", set.Abandoned), slog.Any("err", f.Err))
}

// Refuses reports whether the parties of an ECDSA session have failed too often.
func (w *LateFailures) Refuses(r tss.Request) bool {
	return w.sets.Standing(signerSetID(r.Key.ID, r.Epoch, r.Try, membersOf(r.Parties))) == signrules.Refused
}

// standings returns how this node now treats each committee for a task. FROST leaks nothing when
// it fails, so every committee is trusted with it. A nil record trusts them all too.
func (w *LateFailures) standings(j plan.Job, t task) func(committee []ledger.MemberID) signrules.Standing {
	id := failedsets.ID{Key: j.Batch.Key, Epoch: j.Attempt.Epoch, Try: j.Attempt.Try}
	distrusted := w != nil && !t[0].Taproot && slices.ContainsFunc(w.sets.Sets(), func(s failedsets.Set) bool {
		return s.Standing != signrules.Trusted && s.Key == id.Key && s.Epoch == id.Epoch
	})
	return func(committee []ledger.MemberID) signrules.Standing {
		if !distrusted { // the usual case, which saves a look at the file for each committee
			return signrules.Trusted
		}
		return w.sets.Standing(signerSetID(id.Key, id.Epoch, id.Try, committee))
	}
}

// sum adds up a value over the sets whose key shares have not been replaced.
func (w *LateFailures) sum(value func(failedsets.Set) int) float64 {
	v := w.View()
	n := 0
	for _, s := range w.sets.Sets() {
		if k, _ := v.Keys.Get(s.Key); s.Epoch >= k.Epoch {
			n += value(s)
		}
	}
	return float64(n)
}

// Register adds the gauges of avoided and refused signer sets, and of abandoned sessions, to r.
func (w *LateFailures) Register(r prometheus.Registerer) {
	for _, standing := range []signrules.Standing{signrules.Avoided, signrules.Refused} {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coffer_signer_sets", Help: "Sets of signers that this node avoids or refuses after late failures of ECDSA sessions.",
			ConstLabels: prometheus.Labels{"standing": string(standing)},
		}, func() float64 {
			return w.sum(func(s failedsets.Set) int {
				if s.Standing == standing {
					return 1
				}
				return 0
			})
		}))
	}
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coffer_abandoned_sessions", Help: "ECDSA sessions with the active key shares that ended in round 8 without a verdict.",
	}, func() float64 { return w.sum(func(s failedsets.Set) int { return s.Abandoned }) }))
}
