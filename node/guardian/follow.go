package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/secret"
)

// upToDateWithin is how far the newest state may lag the guardian's clock and still count as current.
const upToDateWithin = 5 * time.Minute

// progress is the outcome of reading the cluster's history.
type progress struct {
	advanced   bool  // the newest state changed
	catchingUp bool  // more pages are on offer
	served     bool  // some server had a page, or said that it has nothing newer
	unanswered bool  // some server failed to say whether it has the log
	pruned     bool  // some server has only later entries
	problem    error // why nothing newer can be had, if no server gave a proper answer
	gap        string
}

func (g *Guardian) current(s *ledger.State) bool {
	return s != nil && g.now().Sub(ledgerTime(s)) <= upToDateWithin
}

func (g *Guardian) upToDate() bool { return g.current(g.latest()) }

// follow brings the replayed state up to date. Its errors are failures of the disk.
func (g *Guardian) follow(ctx context.Context) (p progress, err error) {
	if g.latest() == nil {
		if why, err := g.start(ctx); g.latest() == nil || err != nil {
			return progress{problem: why}, err
		}
	}
	if p, err = g.readLog(ctx); err != nil {
		return p, err
	}
	// A server's claim to have nothing newer is accepted only while the state is current.
	if !p.advanced && (!g.upToDate() || !p.served && !g.expectsLog()) {
		err = g.bridgeGap(ctx, &p)
	}
	// Members can keep the state from being current, so an absence also ends when the state is past it.
	if g.upToDate() || !p.catchingUp && ledgerTime(g.latest()).After(g.audit.Returned) {
		g.audit.Away = false
	}
	return p, err
}

// readLog replays pages until no server has any more.
func (g *Guardian) readLog(ctx context.Context) (p progress, err error) {
	began := time.Now()
	for servers := g.Nodes; len(servers) > 0; {
		answers := g.fetchPages(ctx, servers)
		servers = nil
		applied := false
		for _, a := range answers {
			if a.err == nil && !applied {
				var s step
				if s, a.err = g.replay(a.page); a.err == nil {
					if err := g.storeLinks(s.archived); err != nil {
						return p, err
					}
					if err := g.log.Load().Append(s.page); err != nil {
						return p, err
					}
					g.commit(s, answers...)
					applied, p.advanced = true, true
				}
			}
			if a.err == nil {
				servers = append(servers, a.server)
			}
			g.noteAnswer(a, applied, &p)
		}
		spent := time.Since(began)
		if p.catchingUp = applied && !g.upToDate(); spent > booksWithin || spent > g.wait && !p.catchingUp {
			break
		}
	}
	if p.served {
		p.problem = nil
	}
	return p, nil
}

// noteAnswer records what follows from one server's response.
func (g *Guardian) noteAnswer(a pageAnswer, applied bool, p *progress) {
	var (
		rules  *ledger.RulesError
		pruned *logarchive.PrunedError
	)
	switch {
	case a.err == nil, errors.Is(a.err, logarchive.ErrNothingNew):
		p.served = true
		return
	case errors.Is(a.err, logarchive.ErrOtherHistory):
		g.audit.dispute(dispute{Height: g.newestRoot().cert.Approval.RootHeight, Reason: "the members have certified two conflicting histories", Fork: true})
	case applied:
	case errors.As(a.err, &rules), errors.Is(a.err, logarchive.ErrDiverged):
		g.audit.Stalled = a.err.Error()
	case errors.As(a.err, &pruned):
		p.pruned = true
	case !errors.Is(a.err, logarchive.ErrNoLog):
		p.unanswered = true
	}
	p.problem = errors.Join(p.problem, fmt.Errorf("%s: %w", secret.Host(a.server), a.err))
}

type pageAnswer struct {
	server string
	page   logarchive.Page // verified but not executed
	err    error
}

// fetchPages asks all servers for the next page, and returns the longest pages first. Taking the
// fastest answer would let one server slow the replay down with short pages.
//
// While the state is current, a slow server delays the look only briefly. Otherwise each server gets
// all the time that a full page needs, because the slow one may be the only honest one.
func (g *Guardian) fetchPages(ctx context.Context, servers []string) []pageAnswer {
	if g.upToDate() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, g.wait)
		defer cancel()
	}
	from, answers := g.latest().Height+1, make([]pageAnswer, len(servers))
	var all sync.WaitGroup
	for i, server := range servers {
		all.Go(func() {
			page, err := logarchive.Fetch(ctx, g.http, server, from)
			answers[i] = pageAnswer{server, page, err}
		})
	}
	all.Wait()
	for i := range answers {
		if a := &answers[i]; a.err == nil {
			a.err = a.page.Verify(g.before(a.page))
		}
	}
	slices.SortStableFunc(answers, func(a, b pageAnswer) int {
		return cmp.Or(
			cmp.Compare(len(b.page.Entries), len(a.page.Entries)),
			cmp.Compare(len(b.page.Certificate.Signatures), len(a.page.Certificate.Signatures)))
	})
	return answers
}
