package consensus

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/time/rate"
)

// believe checks the term in a peer's response to a request of term asked. A higher term deposes a leader and is
// adopted by a candidate, so it is charged to the peer's term budget like an election.
func (f *fence) believe(id raft.ServerID, asked, answered uint64) error {
	if answered <= asked || f.c.cfg.off.fence {
		return nil
	}
	from, err := memberOf(id)
	switch {
	case err != nil:
		return err
	case !possibleTerm(answered):
		return fmt.Errorf("the response names the impossible term %d", answered)
	case f.c.shuns(from) && f.terms.working(): // otherwise the cluster may need this follower
		return errShunned
	}
	return f.terms.charge(from, asked, inResponse)
}

// Raft repeats a rejected request at once if the follower asks for it, and sends a snapshot as
// often as the follower claims to need one. These rates keep a follower from occupying the
// leader. An honest one rejects once for each entry of its log that the leader replaces.
const (
	rejectionsPerSec = 100
	snapshotEvery    = 5 * time.Second
	snapshotBurst    = 3
)

// pacer spaces one kind of event for each follower.
type pacer struct {
	limit rate.Limit
	burst int
	of    sync.Map // raft.ServerID to *rate.Limiter
}

// pace waits for the follower's next turn.
func (f *fence) pace(p *pacer, id raft.ServerID) error {
	l, _ := p.of.LoadOrStore(id, rate.NewLimiter(p.limit, p.burst))
	return l.(*rate.Limiter).Wait(f.c.ctx)
}

// screen passes on the responses of a pipeline. It turns one with an unacceptable term into a rejection, after which
// Raft leaves the pipeline and sends its next request separately.
func (p *pipeline) screen() {
	for {
		select {
		case future := <-p.AppendPipeline.Consumer():
			asked, resp := future.Request().Term, future.Response()
			if p.f.believe(p.to, asked, resp.Term) != nil {
				*resp = raft.AppendEntriesResponse{Term: asked}
			}
			select {
			case p.out <- future:
			case <-p.closed:
				return
			}
		case <-p.closed:
			return
		}
	}
}

// Consumer returns the checked responses.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.out }

// Close ends the pipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}
