// Package notify implements coffer notify. It follows accounts on several nodes at once and
// sends the borrower warnings by ntfy, Telegram or email.
//
// Liquidations and other events come from each node's event stream. Health comes from polling
// each node, which also shows whether the node is stalled or its prices are stale. A health
// frame only triggers the next poll early.
//
// Serve hosts the same notifier for everybody. Its files are named hosted*.go.
package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/secret"
)

const (
	// MaxAccounts is the number of topics that a node allows in one stream.
	MaxAccounts = 64
	// pollEvery makes about 4 requests a second for MaxAccounts; a node allows 50.
	pollEvery      = 15 * time.Second
	requestTimeout = 10 * time.Second
)

// Config describes what to watch and whom to tell.
type Config struct {
	// Pin is the cluster against which AccountsOf verifies links. It may be nil.
	Pin *client.Pin

	Nodes        []*client.Client
	Accounts     []string // ids
	Wallets      []string // addresses whose simple loans are watched too
	Levels       client.Levels
	Destinations []Destination
	StateFile    string
	// Queued is called for every new message, and Failed for every error and every dropped message.
	// They are never called concurrently.
	Queued func(Message)
	Failed func(error)

	interval time.Duration // replaces pollEvery in tests
}

type notifier struct {
	Config
	mu      sync.Mutex
	tracker *tracker
	pending map[string]chan struct{} // wakes the sender of a destination

	relisted []chan struct{} // Each makes one node's stream reconnect with the current watch list.
	unsaved  bool            // The last attempt to save the state failed.
	group    *group          // nil unless the notifier is hosted
}

// Run watches until the context ends. It fails only if the state file is unusable at the start.
func Run(ctx context.Context, c Config) error {
	saved, err := loadState(c.StateFile)
	if err != nil {
		return err
	}
	for _, node := range saved.Nodes {
		if node != nil && len(c.Wallets) == 0 {
			node.Loans = nil // An earlier run with this state file may have watched a wallet.
		}
	}
	c.interval = cmp.Or(c.interval, pollEvery)
	names := nodeNames(c.Nodes)
	n := &notifier{Config: c, tracker: newTracker(saved, names, c.Accounts, c.Levels, time.Now()), pending: map[string]chan struct{}{}}
	for _, d := range c.Destinations {
		n.tracker.Outbox[d.name], n.pending[d.name] = saved.Outbox[d.name], make(chan struct{}, 1)
	}
	for name, box := range saved.Outbox {
		if n.pending[name] == nil {
			for _, q := range box {
				n.dropped(name, q, "this destination is no longer configured")
			}
		}
	}
	if err := n.tracker.save(c.StateFile); err != nil {
		return err
	}
	n.run(ctx)
	return nil
}

// run follows the nodes and serves the configured destinations until the context ends.
func (n *notifier) run(ctx context.Context) {
	var workers sync.WaitGroup
	for _, d := range n.Destinations {
		workers.Go(func() { n.deliver(ctx, d) })
	}
	for i, node := range n.Nodes {
		workers.Go(func() { n.follow(ctx, n.tracker.nodes[i], node) })
	}
	for wait(ctx, n.interval, nil) {
		n.review(time.Now())
		n.save()
	}
	workers.Wait()
	n.save()
}

// review queues the messages that depend on all nodes together.
func (n *notifier) review(now time.Time) {
	n.update(func(t *tracker) []Message {
		if n.group != nil {
			n.group.reportInterruptions(now)
		}
		return t.review(now)
	})
}

// nodeNames returns distinct names without the credentials that a node's URL may contain.
func nodeNames(nodes []*client.Client) (names []string) {
	for i, node := range nodes {
		name := secret.Host(node.URL())
		if slices.Contains(names, name) {
			name = fmt.Sprintf("%s (node %d)", name, i+1)
		}
		names = append(names, name)
	}
	return names
}

// update applies a change to the tracker and queues the resulting messages. The state is saved
// together with them, so a restart neither loses nor repeats one.
func (n *notifier) update(change func(*tracker) []Message) {
	n.mu.Lock()
	var messages []Message
	// The change uses a node's answers, which must not end the warnings from other nodes.
	if err := bounded.Run(func() error { messages = change(n.tracker); return nil }); err != nil {
		n.Failed(err)
	}
	for _, m := range messages {
		if n.group != nil {
			n.group.route(m)
			continue
		}
		if m.Account != "" {
			m.Text += "\nAccount " + m.Account
			if n.tracker.isEscrow(m) {
				m.Text = forEscrow(m.Text)
			} else if !slices.Contains(n.Accounts, m.Account) {
				m.Text += "\nThis is a simple loan, so pass its account to coffer commands with --account."
			}
		}
		n.Queued(m)
		for name := range n.pending {
			n.enqueue(name, m)
		}
	}
	n.mu.Unlock()
	if len(messages) > 0 {
		n.save()
	}
}

// enqueue adds a message to a destination's outbox. The caller holds the lock.
func (n *notifier) enqueue(destination string, m Message) {
	box := n.tracker.Outbox[destination]
	if old := box.add(m); old != nil {
		n.dropped(destination, old, fmt.Sprintf("%d other messages are waiting", maxOutbox))
	}
	n.tracker.Outbox[destination] = box
	signal(n.pending[destination])
}

// save only reports a failure: a full disk must not stop warnings.
func (n *notifier) save() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.saveLocked()
}

func (n *notifier) saveLocked() {
	err := n.tracker.save(n.StateFile)
	if n.unsaved = err != nil; n.unsaved {
		n.Failed(err)
	}
}

func (n *notifier) fail(ctx context.Context, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if ctx.Err() == nil {
		n.Failed(err)
	}
}

// follow polls one node, and reads its event stream once the node has named its assets.
func (n *notifier) follow(ctx context.Context, name string, node *client.Client) {
	var stream sync.WaitGroup
	defer stream.Wait()
	early, relisted := make(chan struct{}, 1), make(chan struct{}, 1)
	n.mu.Lock()
	n.relisted = append(n.relisted, relisted)
	n.mu.Unlock()
	for streaming, failing := false, false; ctx.Err() == nil; {
		s, err := n.poll(ctx, name, node)
		if err != nil && !failing {
			n.fail(ctx, fmt.Errorf("%s: %w", name, err))
		}
		failing = err != nil
		if s.market != nil {
			start := !streaming
			n.update(func(t *tracker) []Message {
				own := t.Nodes[name]
				if start && (own.Cursor == 0 || own.Cursor > s.height) {
					own.Cursor = s.height // This is the first start, or the node has lost its log.
				}
				own.Listed = cmp.Or(own.Listed, own.Cursor)
				return t.polled(name, s, time.Now())
			})
			if start {
				streaming = true
				stream.Go(func() { n.stream(ctx, name, node, early, relisted) })
				if len(n.Wallets) > 0 {
					stream.Go(func() { n.followLoans(ctx, name, node, func() { signal(relisted); signal(early) }) })
				}
			}
		}
		least := n.interval / 10 // however many health frames the node sends
		wait(ctx, least, nil)
		wait(ctx, n.interval-least, early)
	}
}

// poll returns as much as the node answered, together with the first error.
func (n *notifier) poll(ctx context.Context, name string, node *client.Client) (s snapshot, err error) {
	pools, err := within(ctx, node.Pools)
	if err != nil {
		return s, err
	}
	s = snapshot{height: pools.AsOf, market: market{}, accounts: map[string]*client.Health{}, escrows: map[string]*client.Escrow{}, coins: map[string]*client.Placement{}}
	for _, p := range pools.Pools {
		s.market[p.ID] = p
	}
	n.mu.Lock()
	watched := n.tracker.watched(name)
	n.mu.Unlock()
	for _, id := range watched {
		a, err := n.account(ctx, name, node, id, s.height)
		switch {
		case client.IsCode(err, "UNKNOWN_ACCOUNT"):
			s.accounts[id] = nil
		case err != nil:
			return s, err
		default:
			s.accounts[id], s.escrows[id], s.coins[id] = &a.Health, a.Escrow, a.Placement
		}
	}
	s.complete = true
	return s, nil
}

// account reads an account for a poll that began at the given height.
func (n *notifier) account(ctx context.Context, name string, node *client.Client, id string, height uint64) (a *client.Account, err error) {
	if n.group != nil {
		if err := n.group.host.reads[name].Wait(ctx); err != nil {
			return nil, err
		}
		defer func() { n.group.observe(name, id, height, a, err) }()
	}
	return within(ctx, func(ctx context.Context) (*client.Account, error) { return node.Account(ctx, id) })
}

// stream reads a node's events from its cursor on. It reconnects whatever goes wrong, and when
// relisted signals that the node's watch list has changed.
func (n *notifier) stream(ctx context.Context, name string, node *client.Client, early, relisted chan struct{}) {
	for ctx.Err() == nil {
		n.mu.Lock()
		own, watched := n.tracker.Nodes[name], n.tracker.watched(name)
		own.Cursor, own.replayAfter = min(own.Cursor, cmp.Or(own.replayAfter, own.Cursor)), 0
		after := own.Cursor
		n.mu.Unlock()
		if len(watched) == 0 { // A stream needs a topic, and its beats show that the node works.
			watched = []string{strings.Repeat("0", 32)}
		}
		var topics []string
		for _, id := range watched {
			topics = append(topics, "account:"+id)
		}
		current, cancel := context.WithCancel(ctx)
		var listener sync.WaitGroup
		listener.Go(func() {
			select {
			case <-relisted:
				cancel()
			case <-current.Done():
			}
		})
		err := client.WatchLevels(current, []*client.Client{node}, topics, n.Levels, after, func(f client.Frame) error {
			if f.Kind == client.FrameHealth {
				signal(early)
			}
			return n.frame(name, f)
		})
		n.fail(current, fmt.Errorf("event stream of %s: %w", name, err))
		wait(current, n.interval, nil)
		cancel()
		listener.Wait()
	}
}

func (n *notifier) frame(name string, f client.Frame) error {
	var events client.LedgerFrame
	var reset client.Reset
	if f.Kind == client.FrameLedger && bounded.JSON(f.Data, &events) != nil || f.Kind == client.FrameReset && bounded.JSON(f.Data, &reset) != nil {
		return errors.New("the node sent a malformed event")
	}
	n.update(func(t *tracker) []Message {
		now, own := time.Now(), t.Nodes[name]
		own.streamed, own.Cursor = now, max(own.Cursor, f.Through, reset.AsOf)
		if f.Kind == client.FrameReset {
			return t.missed(name, now)
		}
		return t.events(name, events, now)
	})
	return nil
}

// within gives one request its timeout.
func within[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return request(ctx)
}

// wait pauses until the time has passed or wake is signalled. It returns false if ctx has ended.
func wait(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func signal(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
