package observing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/internal/policy"
	"github.com/coffer-network/coffer/node/internal/polling"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
)

// observeEvery is how often a chain is looked after; chains.Pace says when its node is asked.
const observeEvery = 500 * time.Millisecond

// untoldFor is how long a node that did not tell a balance is not asked again.
const untoldFor = 3 * time.Second

// Observer follows the chains and keeps the newest picture of each.
type Observer struct {
	worker.Member
	dir    string // the data directory
	scales scales
	strays strays
	hints  polling.Hints

	// Approved is the height of this node's persisted approval; nil: none.
	Approved func() uint64

	mu      sync.Mutex
	seen    map[string]chains.Observations
	seenAt  map[string]uint64 // height of the ledger that the picture was matched against
	status  map[string]api.ChainStatus
	ignored map[string]bool
	rescans map[string]uint64 // by chain: the height an operator wants looked at from
}

// scales are shown each picture, to find out what addresses of ours hold there.
type scales interface {
	Weigh(ctx context.Context, v *ledger.State, name string, chain chains.Chain, view chains.View, o chains.Observations, cursor chains.Cursor) (told bool)
}

func NewObserver(m worker.Member, dir string, s scales) *Observer {
	return &Observer{
		Member: m, dir: dir, scales: s, seen: map[string]chains.Observations{}, seenAt: map[string]uint64{}, status: map[string]api.ChainStatus{},
		ignored: map[string]bool{}, rescans: map[string]uint64{},
	}
}

// pictures are what the chains showed last, and the heights of the ledgers that they were
// matched against.
func (n *Observer) pictures() (seen map[string]chains.Observations, at map[string]uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.seen), maps.Clone(n.seenAt)
}

// Forked are the chains whose best branch left the final one.
func (n *Observer) Forked() map[string]bool {
	out := map[string]bool{}
	for chain, st := range n.Status() {
		out[chain] = st.Failing == chains.ErrDeepFork.Error()
	}
	return out
}

// Picture is what a chain showed last.
func (n *Observer) Picture(chain string) chains.Observations {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.seen[chain]
}

// Status says how each chain is read.
func (n *Observer) Status() map[string]api.ChainStatus {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.status)
}

// Follow asks one chain's present endpoint until ctx ends.
func (n *Observer) Follow(ctx context.Context, name string) {
	chain, ok := n.Chain(name)
	if !ok {
		return
	}
	if !n.awaitReplay(ctx) {
		return
	}
	file := filepath.Join(n.dir, "cursor-"+name)
	cursor, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		n.Log().Warn("cannot read the saved chain cursor, rescanning the chain", slog.String("chain", name), slog.Any("err", err))
	}
	if err := n.strays.open(filepath.Join(n.dir, straysFile)); err != nil {
		n.Log().Warn("cannot read the record of unlisted tokens, starting with an empty one", slog.Any("err", err))
	}
	var saved time.Time
	var again bool       // blocks are being read again
	var untold time.Time // when a balance was last not told
	var pace chains.Pace
	var due time.Time            // when the node is asked again
	var last chains.Observations // of the last step
	var seen bool                // that step went well
	var asked uint64             // ledger time of the newest transaction that was estimated
	var certified certifiedView
	poll := poller{hints: &n.hints, ledger: polling.ChainLedger{Chain: name}}
	var rescanned bool // a rescan waits for its first step
	save := func() {
		saved = time.Now()
		if err := n.strays.save(); err != nil { // before the cursor passes their blocks
			n.Log().Warn("cannot save the record of unlisted tokens", slog.Any("err", err))
		}
		if err := atomicfile.Write(file, cursor); err != nil {
			n.Log().Warn("cannot save the chain cursor", slog.String("chain", name), slog.Any("err", err))
		}
	}
	const conflictWarnEvery = 10 * time.Minute // about once per Bitcoin block
	var conflictWarned time.Time
	tick := time.NewTicker(observeEvery)
	defer tick.Stop()
	for {
		v := n.View()
		if v.Epoch().Number > 0 { // before there are keys, no address is ours
			if height, ok := n.takeRescan(name); ok {
				// On disk at once: who asked is not asked again after a crash.
				if next, err := chain.Rescan(cursor, height); err == nil {
					cursor, due, rescanned = next, time.Time{}, true
					save()
				} else {
					n.Log().Warn("cannot start the rescan", slog.String("chain", name), slog.Any("err", err))
				}
			}
			view := plan.ChainView(v, name)
			certified.advance(n)
			view.Counted, view.Uncertified = certified.counted(v), certified.uncertifiedAddresses(v)
			view.Obsolete = certified.obsolete(v)
			newest := newestAsk(view.Gas)
			var wanted bool
			view.Focus, wanted = poll.plan(v)
			if (wanted || rescanned) && !time.Now().Before(due) || newest > asked {
				asked, rescanned = newest, false
				o, next, err := chain.Watch(poll.metered(ctx), view, cursor)
				if errors.Is(err, chains.ErrCursor) {
					cursor = nil
				}
				if ctx.Err() != nil { // it is not the endpoint that failed
					return
				}
				n.noteChain(name, v.Height, o, err)
				due = time.Now().Add(pace.Next(time.Now(), o, err) - observeEvery/2) // ticks are not exact
				if last, seen = o, err == nil; seen {
					cursor = next
					poll.done(o)
					if o.ConflictError != nil && time.Since(conflictWarned) > conflictWarnEvery {
						conflictWarned = time.Now()
						n.Log().Warn("cannot search for a conflict with a reversed deposit", slog.String("chain", name), slog.Any("err", o.ConflictError))
					}
					if again != (o.Again > 0) {
						again = o.Again > 0
						n.Log().Info("rescan progress", slog.String("chain", name), slog.Uint64("left", o.Again))
					}
					if time.Since(saved) > poll.saveEvery(cursor) {
						save()
					}
				}
			}
			if seen {
				if time.Since(untold) > untoldFor && !n.scales.Weigh(poll.metered(ctx), v, name, chain, view, last, cursor) {
					untold = time.Now()
				}
				if last.Behind > 0 {
					continue
				}
			}
		}
		for idle := true; idle; {
			v, changed := n.Watch()
			if newestAsk(plan.Estimates(v, name)) > asked {
				break // a payout waits for it, whatever the pace
			}
			select {
			case <-ctx.Done():
				return
			case <-changed:
			case <-tick.C:
				idle = false
			}
		}
	}
}

// awaitReplay waits until the ledger has reached the persisted approval, and reports false if ctx ends
// first. After a start the ledger stands at its snapshot, and a follower forgets old spends of coins
// and nonces that the ledger does not know.
func (n *Observer) awaitReplay(ctx context.Context) bool {
	for n.Approved != nil && n.View().Height < n.Approved() {
		if !worker.Sleep(ctx, observeEvery/5) {
			return false
		}
	}
	return true
}

// newestAsk is the ledger time of the newest of them; 0: there is none.
func newestAsk(asks map[string]ledger.GasAsk) (millis uint64) {
	for _, ask := range asks {
		millis = max(millis, ask.Millis)
	}
	return millis
}

// Rescan has this member look at a chain's blocks once more, down to a height,
// for coins that arrived more than 144 blocks before their address was
// registered, or that were missed. They count when a quorum of members says the
// same: as many operators must ask for it.
func (n *Observer) Rescan(chain string, height uint64) error {
	if _, ok := n.Chain(chain); !ok {
		return fmt.Errorf("this node does not follow a chain named %q: use a chain name from node.toml", chain)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if h, ok := n.rescans[chain]; ok {
		height = min(height, h)
	}
	n.rescans[chain] = height
	return nil
}

// takeRescan is what rescan asked for on a chain, once.
func (n *Observer) takeRescan(chain string) (height uint64, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	height, ok = n.rescans[chain]
	delete(n.rescans, chain)
	return height, ok
}

func (n *Observer) noteChain(name string, height uint64, o chains.Observations, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	st := n.status[name]
	st.Name = name
	if err != nil {
		if (errors.Is(err, chains.ErrBehind) || errors.Is(err, adapters.ErrUnconfirmed)) && time.Since(st.Read) < blindAfter {
			return // endpoints, and nodes behind one address, have a new block one after the other
		}
		if st.Failing == "" && !errors.Is(err, context.Canceled) {
			n.Log().Warn("cannot read the chain", slog.String("chain", name), slog.Any("err", err))
		}
		st.Failing = adapters.Describe(err)
		n.status[name] = st
		return
	}
	unreachable := o.Polling != nil && o.Polling.Unreachable
	if unreachable && st.Failing == "" {
		n.Log().Warn("cannot read the history of a deposit address", slog.String("chain", name), slog.Any("err", chains.ErrTransport))
	}
	if st.Failing != "" && !o.Forked && !unreachable {
		n.Log().Info("the chain is readable again", slog.String("chain", name))
	}
	st.Failing, st.Height, st.Final, st.Read = "", o.Head.Height, o.Tip.Height, time.Now()
	if unreachable {
		st.Failing = chains.ErrTransport.Error()
	}
	if o.Forked {
		st.Failing = chains.ErrDeepFork.Error()
	}
	if o.Polling != nil {
		n.reportUnexplained(name, o.Polling)
	}
	if len(o.Unreadable) > 0 && !slices.Equal(o.Unreadable, n.seen[name].Unreadable) {
		n.Log().Warn("cannot read the ledgers of some tokens, so their deposits and payouts wait", slog.String("chain", name), slog.Any("assets", o.Unreadable))
	}
	n.status[name] = st
	n.seen[name], n.seenAt[name] = o, height
	n.strays.note(name, o.Ignored, time.Now())
	for _, i := range o.Ignored {
		if key := i.TxID + i.Address; !n.ignored[key] && len(n.ignored) < maxIgnored {
			n.ignored[key] = true
			n.Log().Info("a transfer arrived but is not credited", slog.String("chain", name), slog.String("tx", i.TxID), slog.String("reason", i.Reason))
			n.Metrics().Ignored(name) // not by reason: it names the stranger's token
		}
	}
}

// blindAfter is how long a member signs on without having read its chain.
const blindAfter = time.Minute

// Blind says why this member must not sign on a chain now: what it cannot see
// confirmed it may not sign again (spec: outflows R-3). Empty: nothing is wrong.
func (n *Observer) Blind(chain string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	st, o := n.status[chain], n.seen[chain]
	switch {
	case st.Read.IsZero():
		return "the chain has not been read yet"
	case time.Since(st.Read) > blindAfter && st.Failing != "":
		return st.Failing
	case time.Since(st.Read) > blindAfter:
		return "the chain has not been read for over a minute"
	case st.Failing == chains.ErrDeepFork.Error():
		return st.Failing
	case o.Behind > 0:
		return fmt.Sprintf("%d blocks behind", o.Behind)
	}
	return ""
}

// maxIgnored bounds what strangers can make this node remember.
const maxIgnored = 10_000

// Forget drops what a chain showed, as over a restart: until it is read anew, nothing is
// signed on it.
func (n *Observer) Forget(chain string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.seen, chain)
	delete(n.seenAt, chain)
	delete(n.status, chain)
}

// Sightings are what this node saw at an account's addresses and the ledger has
// not counted.
func (n *Observer) Sightings(account ledger.AccountID) []api.Sighting {
	v := n.View()
	ours := map[string]bool{}
	for _, c := range v.Chains {
		for _, p := range []ledger.Purpose{ledger.PurposeSupply, ledger.PurposeRepay} {
			for _, w := range v.AllAddressesOf(account, c.Name, p) {
				ours[c.Name+"/"+w.Address] = true
			}
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []api.Sighting
	for _, c := range v.Chains {
		o := n.seen[c.Name]
		for _, in := range o.Inflows {
			if v.Counted(in.Fact.ID) || !ours[c.Name+"/"+in.Fact.Address] {
				continue
			}
			out = append(out, sighting(v, in))
		}
		for _, in := range o.Small {
			if ours[c.Name+"/"+in.Fact.Address] {
				x := sighting(v, in)
				x.Shortfall = short(v, in.Fact)
				out = append(out, x)
			}
		}
		for _, i := range o.Ignored {
			if _, recorded := i.Token(); !recorded && ours[c.Name+"/"+i.Address] {
				out = append(out, api.Sighting{Chain: c.Name, Address: i.Address, TxID: i.TxID, Ignored: i.Reason})
			}
		}
	}
	return append(out, n.strays.at(ours)...)
}

// sighting is a deposit as this node saw it. The fact of a native one names all that its
// address ever received, of which the ledger has counted some.
func sighting(v *ledger.State, in chains.Seen) api.Sighting {
	f := in.Fact
	amount := f.Amount
	if f.ID == ledger.NativeID(f.Address, f.Height) {
		before, _ := v.Senders.Get(f.Address)
		if more, err := fixed.Sub(amount, before.Received); err == nil {
			amount = more
		}
	}
	total, _ := amount.Uint64()
	return api.Sighting{
		Chain: f.Chain, Address: f.Address, Asset: f.Asset, TxID: f.ID, Amount: amount.String(),
		Height: f.Height, Confirmations: in.Depth, Required: v.InflowDepth(f.Chain, total),
	}
}

// short is what an address lacks of a sweep's worth; nil: nobody can say now, or nothing.
func short(v *ledger.State, f ledger.InflowFact) *client.Short {
	least, code := v.SweepLeast(f.Address, f.Asset)
	before, _ := v.Senders.Get(f.Address)
	var c fixed.Calc
	more := c.Sub(f.Amount, before.Received)
	found := c.Add(before.Unswept, more)
	if code != ledger.OK || c.Err() != nil || !found.Less(least) {
		return nil
	}
	w, _ := v.Watched.Get(f.Chain + "/" + f.Address)
	sighted := []ledger.Sighted{{Asset: f.Asset, Purpose: w.Purpose, Amount: more}}
	return api.TopUpShortfall(found, v.QuoteMinimumDeposit(w.Account, f.Asset, w.Purpose, sighted))
}

const (
	screenEvery = 5 * time.Second
	maxScreened = 256 // deposits in one round
)

// Screen asks about the deposits that this node sees and the ledger has
// not counted, again and again until they are let in.
func (n *Observer) Screen(ctx context.Context, screening func() *policy.Screening) {
	for worker.Sleep(ctx, screenEvery) {
		by := screening()
		if by == nil {
			continue
		}
		v := n.View()
		n.mu.Lock()
		var ask []ledger.InflowFact
		for _, o := range n.seen {
			for _, in := range o.Inflows {
				f := in.Fact
				if len(ask) < maxScreened && plan.IsDeposit(v, f) && !v.Counted(f.ID) {
					ask = append(ask, f)
				}
			}
		}
		n.mu.Unlock()
		by.AskInflows(ctx, ask)
	}
}
