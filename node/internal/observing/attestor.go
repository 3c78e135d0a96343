package observing

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
)

// Attestor submits the attestations that the ledger has not received from this member yet.
type Attestor struct {
	worker.Member
	sources Sources

	foreign foreignWatch // used only by Run
}

// Sources are the dependencies of an Attestor.
type Sources struct {
	Sender    *Sender
	Consensus standing
	Observer  *Observer
	// Facts returns what the other workers know.
	Facts func(*ledger.State) plan.World
	// Learner reports whether the node was restored from a backup and may not sign yet.
	Learner func() (is bool, why string)
	Traitor config.Traitor // nil for an honest node
}

// NewAttestor returns an attestor that does nothing until it runs.
func NewAttestor(m worker.Member, s Sources) *Attestor { return &Attestor{Member: m, sources: s} }

// standing is the part of consensus that reports how current this node's ledger is.
type standing interface {
	ReadIndex(ctx context.Context) (uint64, error)
	FlipCertificate(height uint64) (ledger.Certificate, bool)
	Status() consensus.Status
	Vouched() bool
}

// Run plans the missing attestations every 100 ms and submits their log entries in order, one at a time. It returns
// when ctx ends, and calls advanced as worker.Supervise requires.
func (n *Attestor) Run(ctx context.Context, advanced func()) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		advanced()
		err := sendRound(func(onlyPeriodic bool) []plan.Statement { return n.entries(ctx, onlyPeriodic) }, func(s plan.Statement) error {
			advanced()
			_, err := n.sources.Sender.Send(ctx, s)
			return err
		})
		if err != nil && ctx.Err() == nil {
			n.Log().Debug("attestation was not added to the log and will be retried", slog.Any("err", err))
		}
		if !worker.Wait(ctx, tick.C) {
			return
		}
	}
}

// periodicEvery is how often a long round pauses for the member's clock, prices and heights. Between distant members,
// each entry takes over half a second, and the facts of a burst would make the member look absent.
const periodicEvery = 3 * time.Second

// sendRound sends the entries of one plan in order, and stops at the first error.
func sendRound(entries func(onlyPeriodic bool) []plan.Statement, send func(plan.Statement) error) error {
	planned := time.Now()
	for round := entries(false); len(round) > 0; round = round[1:] {
		next := round[:1]
		due := time.Since(planned) >= periodicEvery && round[0].Kind != ledger.KindBundle && !ledger.Periodic(round[0].Kind)
		if due {
			next = append(entries(true), round[0])
			// The new ones replace those of the round. An older price would be a second report for the same price round.
			round = slices.DeleteFunc(round, func(s plan.Statement) bool { return ledger.Periodic(s.Kind) })
		}
		for _, s := range next {
			if err := send(s); err != nil {
				return fmt.Errorf("kind %d: %w", s.Kind, err)
			}
		}
		if due {
			planned = time.Now()
		}
	}
	return nil
}

// entries returns the log entries for the attestations that the ledger lacks now.
func (n *Attestor) entries(ctx context.Context, onlyPeriodic bool) []plan.Statement {
	v := n.View()
	w := n.world(ctx, v)
	said := append(plan.Attestations(v, w), planKeyNotice(v, w, n.sources.Sender.key)...)
	if n.sources.Traitor != nil {
		said = n.sources.Traitor.Lies(said)
	}
	if onlyPeriodic {
		said = slices.DeleteFunc(said, func(s plan.Statement) bool { return !ledger.Periodic(s.Kind) })
	}
	return plan.Bundle(v, said)
}

// world gathers what the plan needs besides the ledger.
func (n *Attestor) world(ctx context.Context, v *ledger.State) plan.World {
	seen, at := n.sources.Observer.pictures()
	caughtUp := InTouch(n.sources.Consensus.Status()) && n.knowsForeign(ctx, seen, at)
	w := n.sources.Facts(v)
	w.Self, w.Said, w.Seen, w.CaughtUp, w.Vouched = n.Self(), n.sources.Sender.said, seen, caughtUp, n.sources.Consensus.Vouched()
	w.SpentCoins = n.sources.Observer.kept.lastSpent()
	if v.Opening != nil && v.Opening.Head != (ledger.Hash{}) {
		if c, ok := n.sources.Consensus.FlipCertificate(v.Opening.Height); ok {
			w.Flip = &c
		}
	}
	// A restored node cannot sign. It attests no time, which puts it at the end of every roster, and no prices,
	// because it may have attested another price for a round that it has forgotten.
	learner, _ := n.sources.Learner()
	if learner {
		w.Clock, w.Prices = 0, nil
	}
	w.Returns = w.Returns && learner
	return w
}

// InTouch reports whether the node is the leader or has heard from one within two seconds. It does not imply that
// the node has applied the entries that it received.
func InTouch(s consensus.Status) bool {
	return s.Leading || s.HasLeader && time.Since(s.LastContact) < 2*time.Second
}

// planKeyNotice returns this member's signature of the newest keys, if the ledger lacks it. The ledger has keys
// only once a certificate has activated their epoch. A node waits until its ledger is verified, because clients
// send their coins to addresses that this signature authenticates.
func planKeyNotice(v *ledger.State, w plan.World, identity ed25519.PrivateKey) []plan.Statement {
	n, awaited := v.AwaitsKeyNotice(w.Self)
	if !awaited || !w.Vouched {
		return nil
	}
	return []plan.Statement{{Kind: ledger.KindKeyNotice, Body: ledger.SignKeyNotice(n, identity)}}
}
