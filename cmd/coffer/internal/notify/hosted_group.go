package notify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// recipient is an email address or a Telegram chat. It must not appear in a log or an error.
type recipient struct {
	Channel string `json:"channel"`
	Address string `json:"address"`
}

// subscription sends the messages about one account to one recipient.
type subscription struct {
	recipient
	Account      string    `json:"account"`
	Page         string    `json:"page"`                  // the account's page in the app: loan, escrow or account
	OpenAt       uint64    `json:"openAt"`                // a height at which the account was in use
	Interrupted  bool      `json:"interrupted,omitempty"` // The subscriber was told that warnings are interrupted.
	Ended        bool      `json:"ended,omitempty"`       // It remains only until its outbox is empty.
	FailingSince time.Time `json:"failingSince,omitzero"`
	Refused      bool      `json:"refused,omitempty"` // Every failure since then was due to the recipient.

	stop    context.CancelFunc // ends its deliveries
	changed time.Time          // since when Interrupted has been out of date
}

// usage is one node's report on whether an account needs to be watched.
type usage struct {
	class    int    // of the account's rank
	closedAt uint64 // the height at which the account was first seen closed; 0 while it is in use
}

// group is a notifier for up to MaxAccounts accounts, whose destinations are subscriptions. They are stored
// in one file with its cursors and outboxes, so a crash can repeat a message but cannot lose one.
// Except for observe and maintain, its methods require the notifier's lock.
type group struct {
	notifier
	host      *host
	usage     map[string]map[string]usage // by watched account and node
	attempted chan struct{}               // signals that the result of a delivery has yet to be saved
}

func (h *host) groupFile(i int) string { return filepath.Join(h.Dir, fmt.Sprintf("group-%d.json", i)) }

// addGroup starts the next group, from its file if it has one.
func (h *host) addGroup() (*group, error) {
	g := &group{host: h, usage: map[string]map[string]usage{}, attempted: make(chan struct{}, 1)}
	g.group, g.pending = g, map[string]chan struct{}{}
	g.Config = Config{Nodes: h.Nodes, Levels: client.DefaultLevels(), StateFile: h.groupFile(len(h.groups)), Failed: h.Failed, interval: h.interval}
	saved, err := loadState(g.StateFile)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(saved.Subscriptions, func(_ string, s *subscription) bool { return s == nil })
	for _, s := range saved.Subscriptions {
		if !s.Ended {
			g.usage[s.Account] = map[string]usage{}
		}
	}
	if len(g.usage) > MaxAccounts {
		return nil, fmt.Errorf("%s has more than %d accounts", g.StateFile, MaxAccounts)
	}
	g.tracker = newTracker(saved, h.names, slices.Sorted(maps.Keys(g.usage)), g.Levels, time.Now())
	g.tracker.Subscriptions = map[string]*subscription{}
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, s := range saved.Subscriptions {
		g.attach(name, s)
		g.tracker.Outbox[name] = saved.Outbox[name]
	}
	if err := g.tracker.save(g.StateFile); err != nil {
		return nil, err
	}
	h.groups = append(h.groups, g)
	h.workers.Go(func() { g.run(h.ctx) })
	h.workers.Go(func() { g.maintain(h.ctx) })
	return g, nil
}

// attach adds a subscription and starts its deliveries.
func (g *group) attach(name string, s *subscription) {
	ctx, cancel := context.WithCancel(g.host.ctx)
	s.stop, g.tracker.Subscriptions[name], g.pending[name] = cancel, s, make(chan struct{}, 1)
	send := func(ctx context.Context, m Message) error { return g.host.sendTo(ctx, g, name, s, m) }
	g.host.workers.Go(func() { g.deliver(ctx, Destination{name: name, subscriber: send}) })
}

// remove forgets a subscription with its undelivered messages.
func (g *group) remove(name string) {
	s := g.tracker.Subscriptions[name]
	if s == nil {
		return
	}
	s.stop()
	delete(g.tracker.Subscriptions, name)
	delete(g.tracker.Outbox, name)
	delete(g.pending, name)
	for _, other := range g.tracker.Subscriptions {
		if other.Account == s.Account && !other.Ended {
			return
		}
	}
	g.unwatch(s.Account)
}

func (g *group) watch(account string) {
	g.usage[account], g.tracker.accounts = map[string]usage{}, append(g.tracker.accounts, account)
	g.tracker.syncAccounts()
	for _, node := range g.tracker.Nodes {
		node.replayAfter = cmp.Or(node.replayAfter, node.Cursor) // The open stream lacks the account.
	}
	for _, relisted := range g.relisted {
		signal(relisted)
	}
}

func (g *group) unwatch(account string) {
	delete(g.usage, account)
	// Messages to former subscribers must not count against the hourly limits of the next one.
	maps.DeleteFunc(g.tracker.sent, func(key string, _ []time.Time) bool { return strings.Contains(key, account) })
	g.tracker.accounts = slices.Sorted(maps.Keys(g.usage))
	g.tracker.syncAccounts()
}

// end stops watching an account, and tells its subscribers why.
func (g *group) end(account string, last Message) {
	for name, s := range g.tracker.Subscriptions {
		if s.Account == account && !s.Ended {
			g.enqueue(name, last)
			s.Ended = true
		}
	}
	g.unwatch(account)
}

// route queues a message of the tracker for the subscribers whom it concerns.
func (g *group) route(m Message) {
	for name, s := range g.tracker.Subscriptions {
		switch {
		case s.Ended || m.Kind == "unknown-account": // The account's subscriptions are about to end.
		case m.Kind == "nodes" || m.Kind == "nodes-recovered": // They describe the whole group; see reportInterruptions.
		case m.Account == "" || m.Account == s.Account:
			g.enqueue(name, m)
		}
	}
}

// reportInterruptions tells each subscriber when no node has current data about their own loan, and when one has again.
func (g *group) reportInterruptions(now time.Time) {
	for name, s := range g.tracker.Subscriptions {
		interrupted := true
		for _, node := range g.tracker.Nodes {
			if c := node.coverage(now); c == covered || c == stalePrices && !node.stale[s.Account] {
				interrupted = false
			}
		}
		switch {
		case s.Ended || s.Interrupted == interrupted:
			s.changed = time.Time{}
		case s.changed.IsZero():
			s.changed = now
		case now.Sub(s.changed) >= patience:
			s.Interrupted, s.changed = interrupted, time.Time{}
			g.enqueue(name, interruptionMessage(interrupted))
		}
	}
}

// observe takes a node's answer about an account, from a poll that began at the given height.
func (g *group) observe(node, id string, height uint64, a *client.Account, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch reports := g.usage[id]; {
	case reports == nil || height < g.openAt(id): // A node that is catching up may not know the account yet.
	case client.IsCode(err, "UNKNOWN_ACCOUNT"):
		reports[node] = usage{class: finishedLoan, closedAt: cmp.Or(reports[node].closedAt, height)}
	case err != nil:
	case a.InUse():
		g.noteInUse(node, id, a)
	default:
		reports[node] = usage{class: finishedLoan, closedAt: cmp.Or(reports[node].closedAt, a.AsOf)}
	}
}

func (g *group) noteInUse(node, id string, a *client.Account) {
	g.usage[id][node], g.tracker.Accounts[id].Closed = usage{class: rankOf(a).class}, time.Time{}
}

// openAt returns the latest height at which a new subscription found the account in use.
func (g *group) openAt(account string) (height uint64) {
	for _, s := range g.tracker.Subscriptions {
		if s.Account == account {
			height = max(height, s.OpenAt)
		}
	}
	return height
}

// closed reports whether every current node has seen the account closed and has sent its events up to
// that point, such as the liquidation that closed it. One node among several cannot decide this alone.
func (g *group) closed(account string, now time.Time) bool {
	agreeing := 0
	for name, node := range g.tracker.Nodes {
		if !node.current(now) {
			continue
		}
		if at := g.usage[account][name].closedAt; at == 0 || node.Cursor < at {
			return false
		}
		agreeing++
	}
	return agreeing >= min(2, len(g.Nodes))
}

// classOf returns the most urgent class that a node reports for an account. One node among several cannot
// decide alone that it has no debt.
func (g *group) classOf(account string) int {
	if len(g.usage[account]) < min(2, len(g.Nodes)) {
		return indebtedLoan
	}
	class := finishedLoan
	for _, report := range g.usage[account] {
		class = min(class, report.class)
	}
	return class
}

// maintain ends the subscriptions of closed accounts, and saves the results of deliveries. It does so at
// most once a second, because one fall in prices can cause thousands of them.
func (g *group) maintain(ctx context.Context) {
	for wait(ctx, min(time.Second, g.interval), nil) && wait(ctx, g.interval, g.attempted) {
		g.mu.Lock()
		for account := range g.usage {
			switch a, now := g.tracker.Accounts[account], time.Now(); {
			case !g.closed(account, now):
			case a.Closed.IsZero():
				a.Closed = now
			case now.Sub(a.Closed) >= g.host.watchClosed:
				g.end(account, closedMessage())
			}
		}
		for name, s := range g.tracker.Subscriptions {
			if s.Ended && (len(g.tracker.Outbox[name]) == 0 || g.host.channels[s.Channel] == nil) {
				g.remove(name)
			}
		}
		g.saveLocked()
		g.mu.Unlock()
	}
}
