package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/plan"
)

// attestor says for this member what the ledger has not heard from it.
type attestor struct {
	*member
	voice   *voice
	cons    standing
	learner func() (is bool, why string)
	seen    pictures
	facts   func(*ledger.State) plan.World // what others know that this member attests
	liar    Traitor                        // nil: an honest node

	foreign foreignWatch // the loop's alone
}

// standing is what consensus says of where this node stands.
type standing interface {
	ReadIndex(ctx context.Context) (uint64, error)
	FlipCertificate(height uint64) (ledger.Certificate, bool)
	Status() consensus.Status
	Vouched() bool
}

// pictures are what the chains showed last, and the heights of the ledgers that they were
// matched against.
type pictures interface {
	pictures() (seen map[string]chains.Observations, at map[string]uint64)
}

func newAttestor(m *member, v *voice, cons standing, learner func() (bool, string), seen pictures, facts func(*ledger.State) plan.World) *attestor {
	return &attestor{member: m, voice: v, cons: cons, learner: learner, seen: seen, facts: facts}
}

// run is the dull loop: plan, sign, submit, in order, one at a time.
func (n *attestor) run(ctx context.Context, advanced func()) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		advanced()
		v, _ := n.app.now()
		w := n.world(ctx, v)
		said := append(plan.Attestations(v, w), planKeyNotice(v, w, n.voice.key)...)
		if n.liar != nil {
			said = n.liar.Lies(said)
		}
		for _, s := range said {
			advanced()
			if _, err := n.voice.say(ctx, s); err != nil {
				if ctx.Err() == nil {
					n.log.Debug("attestation was not added to the log and will be retried", slog.Int("kind", int(s.Kind)), slog.Any("err", err))
				}
				break
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// world gathers what the plan needs besides the ledger.
func (n *attestor) world(ctx context.Context, v *ledger.State) plan.World {
	seen, at := n.seen.pictures()
	caughtUp := inTouch(n.cons.Status()) && n.knowsForeign(ctx, seen, at)
	w := n.facts(v)
	w.Self, w.Said, w.Seen, w.CaughtUp, w.Vouched = n.self, n.voice.said, seen, caughtUp, n.cons.Vouched()
	w.FeeEveryMillis = uint64(time.Duration(config.WithDefaults(n.cfg).FeeEvery).Milliseconds())
	w.Screened = n.settings.Screening().AllowedInflows()
	if v.Opening != nil && v.Opening.Head != (ledger.Hash{}) {
		if c, ok := n.cons.FlipCertificate(v.Opening.Height); ok {
			w.Flip = &c
		}
	}
	// A learner signs nothing: unheard, it stands at the end of every roster. And
	// it may have said another price for a round it forgot.
	learner, _ := n.learner()
	if learner {
		w.Clock, w.Prices = 0, nil
	}
	w.Returns = w.Returns && learner
	return w
}

// inTouch: this replica hears a leader. That it has applied what it was sent does not
// follow; for what is foreign, foreignWatch asks.
func inTouch(s consensus.Status) bool {
	return s.Leading || s.HasLeader && time.Since(s.LastContact) < 2*time.Second
}
