package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// answerTimeout is how long a subscriber waits for the slowest node.
const answerTimeout = 4 * time.Second

// report is one node's description of an account that is in use.
type report struct {
	node    string
	account *client.Account
	market  market
}

// lookUp asks all nodes about an account. It returns at least one report, or a refusal.
func (h *host) lookUp(ctx context.Context, id string) (reports []report, refused *refusal) {
	queue, leave := context.WithTimeout(ctx, answerTimeout)
	defer leave()
	if h.lookups.Wait(queue) != nil {
		return nil, refuseUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	var mu sync.Mutex
	var requests sync.WaitGroup
	refused = refuseUnavailable
	for i, node := range h.Nodes {
		requests.Go(func() {
			a, err := node.Account(ctx, id)
			pools, poolsErr := node.Pools(ctx)
			mu.Lock()
			defer mu.Unlock()
			if client.IsCode(err, "UNKNOWN_ACCOUNT") || err == nil && !a.InUse() {
				refused = refuseNotOpen
			} else if err == nil && poolsErr == nil {
				r := report{h.names[i], a, market{}}
				for _, p := range pools.Pools {
					r.market[p.ID] = p
				}
				reports = append(reports, r)
			}
		})
	}
	if requests.Wait(); len(reports) == 0 {
		return nil, refused
	}
	return reports, nil
}

// placement says where a new subscription goes.
type placement struct {
	group     *group // nil if a new group is needed
	displaces string // an account of that group that has to make room
	exists    bool   // The recipient has this subscription already.
	held      int    // the number of subscriptions of the recipient's mailbox or chat
}

// place applies the limits on the whole service. The caller holds the host's lock.
func (h *host) place(to recipient, account string, reports []report) (p placement, refused *refusal) {
	var roomy, yielding *group
	var accounts, onChannel, onAccount int
	var debtFree string
	mailbox, leastUrgent := to.mailbox(), indebtedLoan
	h.eachGroup(func(g *group) {
		if accounts += len(g.usage); len(g.usage) < MaxAccounts {
			roomy = cmp.Or(roomy, g)
		}
		for id := range g.usage {
			if id == account {
				p.group = g
			} else if class := g.classOf(id); class > leastUrgent {
				yielding, debtFree, leastUrgent = g, id, class
			}
		}
		for _, s := range g.tracker.Subscriptions {
			if s.Ended || s.Channel != to.Channel {
				continue
			}
			if onChannel++; s.Account == account {
				onAccount++
				p.exists = p.exists || s.recipient == to
			}
			if s.mailbox() == mailbox {
				p.held++
			}
		}
	})
	switch {
	case onChannel >= subscriptionsPerAccount*h.Capacity && onAccount >= subscriptionsPerAccount:
		return p, refuseFull
	case p.group != nil:
	case accounts < h.Capacity:
		p.group = roomy
	case yielding == nil:
		return p, refuseFull
	case !slices.ContainsFunc(reports, func(r report) bool { return r.account.HasDebt() }):
		return p, refuseNoDebt
	default: // Opening a loan is free, so loans without debt must not be able to keep a borrower out.
		p.group, p.displaces = yielding, debtFree
	}
	return p, nil
}

// subscribe adds a recipient who has consented. The subscription is on disk when it returns without a refusal.
func (h *host) subscribe(ctx context.Context, to recipient, account string) (existed bool, refused *refusal) {
	if !h.attempts.take(to.mailbox(), time.Now()) {
		return false, refuseTooOften
	}
	reports, refused := h.lookUp(ctx, account)
	if refused != nil {
		return false, refused
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	p, refused := h.place(to, account, reports)
	switch {
	case p.exists:
		return true, nil
	case refused != nil:
		return false, refused
	case p.held >= subscriptionsPerRecipient:
		return false, refuseTooManyLoans
	case p.group == nil:
		var err error
		if p.group, err = h.addGroup(); err != nil {
			h.Failed(err)
			return false, refuseUnavailable
		}
	}
	g, name := p.group, "subscription "+rand.Text()
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.displaces != "" {
		g.end(p.displaces, displacedMessage())
	}
	oldest := slices.MinFunc(reports, func(a, b report) int { return cmp.Compare(a.account.AsOf, b.account.AsOf) })
	g.attach(name, &subscription{recipient: to, Account: account, Page: pageOf(reports[0].account), OpenAt: oldest.account.AsOf})
	g.enqueue(name, welcomeMessage(g.Levels))
	for _, m := range g.currentWarnings(account, reports) {
		g.enqueue(name, m)
	}
	if g.saveLocked(); g.unsaved {
		g.remove(name)
		return false, refuseUnavailable
	}
	return false, nil
}

// currentWarnings watches an account, and returns the warnings that already apply to it. A temporary
// tracker finds them, because the group's tracker omits those that it has given to earlier subscribers.
func (g *group) currentWarnings(id string, reports []report) (warnings []Message) {
	first, now := g.usage[id] == nil, time.Now()
	if first {
		g.watch(id)
	}
	fresh := newTracker(state{}, g.tracker.nodes, []string{id}, g.tracker.levels, now)
	for _, r := range reports {
		node := g.tracker.Nodes[r.node]
		node.Cursor = cmp.Or(node.Cursor, r.account.AsOf) // A new group has not polled yet.
		g.noteInUse(r.node, id, r.account)
		s := snapshot{
			height: node.Height, market: r.market,
			accounts: map[string]*client.Health{id: &r.account.Health}, escrows: map[string]*client.Escrow{id: r.account.Escrow},
			coins: map[string]*client.Placement{id: r.account.Placement},
		}
		warnings = append(warnings, fresh.polled(r.node, s, now)...)
		if first { // The group's tracker must not repeat these warnings.
			g.tracker.polled(r.node, s, now)
		}
	}
	if level := g.tracker.Accounts[id].Level; level.Worse(fresh.Accounts[id].Level) {
		warnings = append(warnings, standingWarningMessage(level))
	}
	return warnings
}

// unsubscribe ends a recipient's subscription to an account, or to all accounts if it is empty.
func (h *host) unsubscribe(to recipient, account string) (refused *refusal) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.eachGroup(func(g *group) {
		for name, s := range g.tracker.Subscriptions {
			if s.recipient == to && (account == "" || s.Account == account) {
				g.remove(name)
				g.saveLocked()
			}
		}
		if g.unsaved {
			refused = refuseUnavailable
		}
	})
	return refused
}
