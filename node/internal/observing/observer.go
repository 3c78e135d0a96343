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
	"github.com/coffer-network/coffer/node/internal/polling"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
)

// observeEvery is the interval of a chain's loop. chains.Pace decides when the chain node is queried.
const observeEvery = 500 * time.Millisecond

// untoldFor is the delay before a failed query for a custody balance is repeated.
const untoldFor = 3 * time.Second

// Observer follows the chains and keeps the latest view of each. Its methods are safe for concurrent use.
type Observer struct {
	worker.Member
	dir    string // the data directory
	scales scales
	strays strays
	hints  polling.Hints
	tokens unreadTokens
	kept   keptCoins

	// Approved returns the height of this node's persisted approval. It may be nil, and must be set before Follow
	// is called.
	Approved func() uint64
	// ReadIndex returns a ledger height that includes every committed entry. The same conditions apply.
	ReadIndex func(context.Context) (uint64, error)

	mu      sync.Mutex
	seen    map[string]chains.Observations
	seenAt  map[string]uint64 // height of the ledger that the chain view was matched against
	status  map[string]client.LocalChain
	ignored map[string]bool
	rescans map[string]uint64 // by chain: the height from which the operator requested a rescan
}

// scales reads the custody balances at a chain view. signing.Approver implements it.
type scales interface {
	Weigh(ctx context.Context, v *ledger.State, name string, chain chains.Chain, view chains.View, o chains.Observations, cursor chains.Cursor) (told bool)
}

// NewObserver returns an Observer that saves its cursors in the data directory dir, and passes its chain views to s
// for reconciliation.
func NewObserver(m worker.Member, dir string, s scales) *Observer {
	return &Observer{
		Member: m, dir: dir, scales: s, seen: map[string]chains.Observations{}, seenAt: map[string]uint64{}, status: map[string]client.LocalChain{},
		ignored: map[string]bool{}, rescans: map[string]uint64{},
	}
}

// pictures returns the latest chain views, and the heights of the ledgers that they were matched against.
func (n *Observer) pictures() (seen map[string]chains.Observations, at map[string]uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.seen), maps.Clone(n.seenAt)
}

// Forked reports, by chain, whether a reorganization has replaced a final block.
func (n *Observer) Forked() map[string]bool {
	out := map[string]bool{}
	for chain, st := range n.Status() {
		out[chain] = st.Failing == chains.ErrDeepFork.Error()
	}
	return out
}

// Picture returns the latest view of a chain, which is empty until the chain has been read.
func (n *Observer) Picture(chain string) chains.Observations {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.seen[chain]
}

// Status returns, by chain, how far this node has read it and whether reading fails.
func (n *Observer) Status() map[string]client.LocalChain {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.status)
}

// Follow polls one chain until ctx ends. It keeps the adapter that is current when it starts, so the caller must
// restart it when the chain's endpoints change.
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
		n.Log().Warn("cannot read the saved chain cursor, starting without it", slog.String("chain", name), slog.Any("err", err))
	}
	if err := n.strays.open(filepath.Join(n.dir, straysFile)); err != nil {
		n.Log().Warn("cannot read the record of unlisted tokens, starting with an empty one", slog.Any("err", err))
	}
	if index := chains.IndexOf(chain); index != nil {
		n.loadIndex(name, index)
		defer n.saveIndex(name, index)
	}
	var saved time.Time
	var again bool       // a rescan is in progress
	var untold time.Time // when a query for a custody balance last failed
	var pace chains.Pace
	var due time.Time            // when the chain node is queried next
	var last chains.Observations // the result of the last step
	var seen bool                // whether that step succeeded
	var asked uint64             // ledger time of the newest transaction that was estimated
	var certified certifiedView
	poll := poller{hints: &n.hints, ledger: polling.ChainLedger{Chain: name}}
	var started bool   // the ledger was current enough to say where a follower without a cursor begins
	var rescanned bool // a rescan waits for its first step, or for its end
	var stuck stuckRescans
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
		if v.Epoch().Number > 0 { // without keys, the cluster has no addresses
			if len(cursor) == 0 && !started {
				if started = n.awaitStart(ctx, name, &certified); !started {
					return
				}
				continue
			}
			if next, ok := n.beginRescan(name, chain, cursor); ok {
				cursor, due, rescanned, stuck = next, time.Time{}, true, stuckRescans{}
				save() // at once, so that the request survives a crash
			}
			view := plan.ChainView(v, name)
			certified.advance(n)
			view.Counted, view.Uncertified = certified.counted(v), certified.uncertifiedAddresses(v)
			view.Obsolete, view.Bond = certified.obsolete(v), v.IsBond
			view.First, view.Coins = certified.firstBlock(v, name), plan.FollowedCoinsOn(v, certified.last, name)
			view.EndRescans = stuck.ended
			newest := newestAsk(view.Gas)
			var wanted bool
			view.Focus, wanted = poll.plan(v)
			if (wanted || rescanned) && !time.Now().Before(due) || newest > asked {
				asked, rescanned = newest, false
				o, next, err := chain.Watch(poll.metered(ctx), view, cursor)
				if errors.Is(err, chains.ErrCursor) {
					cursor, started = nil, false
				}
				if ctx.Err() != nil { // a cancellation is not a failure of the endpoint
					return
				}
				n.noteChain(name, v.Height, o, err)
				due = time.Now().Add(pace.Next(time.Now(), o, err) - observeEvery/2) // ticks are not exact
				if last, seen = o, err == nil; seen {
					cursor = next
					poll.done(o)
					for _, r := range stuck.note(time.Now(), o.StuckRescans) {
						n.reportEndedRescan(name, r, o.Stuck)
						due, rescanned = time.Time{}, true
					}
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
				if last.Stuck == nil && time.Since(untold) > untoldFor && !n.scales.Weigh(poll.metered(ctx), v, name, chain, view, last, cursor) {
					untold = time.Now()
				}
				if last.Behind > 0 {
					continue
				}
				if name == ledger.Bitcoin {
					if err := n.kept.check(ctx, chain, v, last); err != nil && ctx.Err() == nil {
						n.Log().Warn("cannot check whether the custodians' coins are unspent", slog.Any("err", err))
					}
				}
			}
		}
		for idle := true; idle; {
			v, changed := n.Watch()
			if newestAsk(plan.Estimates(v, name)) > asked {
				break // a payout is waiting for the estimate, so ignore the pace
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

// awaitReplay waits until the ledger has reached the persisted approval, and reports false if ctx ends first. After
// a start the ledger is at its snapshot, and a follower forgets old spends of coins and nonces that the ledger does
// not know.
func (n *Observer) awaitReplay(ctx context.Context) bool {
	for n.Approved != nil && n.View().Height < n.Approved() {
		if !worker.Sleep(ctx, observeEvery/5) {
			return false
		}
	}
	return true
}

// newestAsk returns the ledger time of the newest request for a gas estimate, or 0 if there is none.
func newestAsk(asks map[string]ledger.GasAsk) (millis uint64) {
	for _, ask := range asks {
		millis = max(millis, ask.Millis)
	}
	return millis
}

// coinsMissing is a chain's status while its follower searches for the spends of coins.
const coinsMissing = "the chain node lacks coins that the ledger holds"

// historyStuck is a chain's status while its follower cannot do its backward work.
const historyStuck = "older blocks or coins cannot be read from the chain node"

// stuckStatus is a chain's status while its view is incomplete. It contains no text from the endpoint.
func stuckStatus(stuck error) string {
	for _, cause := range []error{chains.ErrUndecodable, chains.ErrStale, chains.ErrNoState, chains.ErrBlockFormat} {
		if errors.Is(stuck, cause) {
			return cause.Error()
		}
	}
	return historyStuck
}

func (n *Observer) noteChain(name string, height uint64, o chains.Observations, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	st := n.status[name]
	st.Name = name
	if err != nil {
		if (errors.Is(err, chains.ErrBehind) || errors.Is(err, adapters.ErrUnconfirmed)) && time.Since(st.Read) < blindAfter {
			return // endpoints, and servers behind one address, receive a new block at different times
		}
		if st.Failing == "" && !errors.Is(err, context.Canceled) {
			n.Log().Warn("cannot read the chain", slog.String("chain", name), slog.Any("err", err))
		}
		st.Failing = adapters.Describe(err)
		n.status[name] = st
		// The ledger takes fee reports as proof that a chain is observed, and protects borrowers once they stop.
		if last := n.seen[name]; last.Fee != nil && time.Since(st.Read) > blindAfter {
			last.Fee = nil
			n.seen[name] = last
		}
		return
	}
	unreachable := o.Polling != nil && o.Polling.Unreachable
	if unreachable && st.Failing == "" {
		n.Log().Warn("cannot read the history of a deposit address", slog.String("chain", name), slog.Any("err", chains.ErrTransport))
	}
	if len(o.Missing) > 0 && len(n.seen[name].Missing) == 0 {
		n.Log().Error("the chain node lacks coins that the ledger holds, so older blocks are searched for their spends",
			slog.String("chain", name), slog.Int("coins", len(o.Missing)), slog.String("first", o.Missing[0]))
	}
	if o.Stuck != nil && n.seen[name].Stuck == nil {
		n.Log().Warn(stuckStatus(o.Stuck), slog.String("chain", name), slog.Any("err", o.Stuck))
	}
	if st.Failing != "" && !o.Forked && !unreachable && len(o.Missing) == 0 && o.Stuck == nil {
		n.Log().Info("the chain is readable again", slog.String("chain", name))
	}
	st.Failing, st.Height, st.Final = "", o.Head.Height, o.Tip.Height
	if unreachable {
		st.Failing = chains.ErrTransport.Error()
	}
	if len(o.Missing) > 0 {
		st.Failing = coinsMissing
	}
	if o.Stuck != nil {
		st.Failing = stuckStatus(o.Stuck) // An incomplete view does not count as read, so signing stops and the alert fires.
	} else {
		st.Read = time.Now()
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
	n.tokens.note(name, o.Unreadable, time.Now())
	if unread := n.tokens.outages(name, time.Now()); o.Fee != nil && unread != "" {
		report := *o.Fee
		report.Unread, o.Fee = unread, &report
	}
	n.seen[name], n.seenAt[name] = o, height
	n.strays.note(name, o.Ignored, time.Now())
	for _, i := range o.Ignored {
		if key := name + i.TxID + i.Address; !n.ignored[key] && len(n.ignored) < maxIgnored {
			n.ignored[key] = true
			if i.Address == "" { // It concerns a whole block.
				n.Log().Warn("a deposit may have been missed", slog.String("chain", name), slog.String("block", i.TxID), slog.String("reason", i.Reason))
				continue
			}
			n.Log().Info("a transfer arrived but is not credited", slog.String("chain", name), slog.String("tx", i.TxID), slog.String("reason", i.Reason))
			n.Metrics().Ignored(name) // not by reason, which contains a token name that anyone can choose
		}
	}
}

// blindAfter is how long a member continues to sign after it last read the chain.
const blindAfter = time.Minute

// Blind returns why this node's view of a chain is not current enough to sign, or an empty string. A member that
// cannot see confirmations must not sign (spec: outflows R-3).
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

// maxIgnored bounds the number of uncredited transfers that this node remembers, because anyone can send them.
const maxIgnored = 10_000

// Forget discards the view and status of a chain, as a restart would. Nothing is signed for the chain until it has
// been read again.
func (n *Observer) Forget(chain string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.seen, chain)
	delete(n.seenAt, chain)
	delete(n.status, chain)
}

// Sightings returns the transfers to an account's addresses that this node has seen and the ledger has not counted.
func (n *Observer) Sightings(account ledger.AccountID) []client.Sighting {
	v := n.View()
	e, escrowed := v.Escrows.Get(account)
	ours := map[string]bool{}
	for _, c := range v.Chains {
		ours[c.Name+"/"+e.Address] = escrowed // Only one chain has such an address.
		for _, p := range []ledger.Purpose{ledger.PurposeSupply, ledger.PurposeRepay} {
			for _, w := range v.AllAddressesOf(account, c.Name, p) {
				ours[c.Name+"/"+w.Address] = true
			}
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []client.Sighting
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
				out = append(out, client.Sighting{Chain: c.Name, Address: i.Address, TxID: i.TxID, Ignored: i.Reason})
			}
		}
	}
	return append(out, n.strays.at(ours)...)
}

// sighting describes a deposit that this node has seen. The fact of a native deposit contains the total that its
// address has ever received, so the part that the ledger has counted is subtracted.
func sighting(v *ledger.State, in chains.Seen) client.Sighting {
	f := in.Fact
	amount := f.Amount
	if f.ID == ledger.NativeIDOn(f.Chain, f.Address, f.Height) {
		before := v.SenderOn(f.Chain, f.Address)
		if more, err := fixed.Sub(amount, before.Received); err == nil {
			amount = more
		}
	}
	total, _ := amount.Uint64()
	return client.Sighting{
		Chain: f.Chain, Address: f.Address, Asset: f.Asset, TxID: f.ID, Amount: amount.String(),
		Height: f.Height, Confirmations: in.Depth, Required: v.InflowDepth(f.Chain, total),
	}
}

// short returns how much an address lacks to be worth sweeping. It returns nil if nothing is lacking or the minimum
// is not known.
func short(v *ledger.State, f ledger.InflowFact) *client.Short {
	least, code := v.SweepLeast(f.Address, f.Asset)
	before := v.SenderOn(f.Chain, f.Address)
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
