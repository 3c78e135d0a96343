package observing

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/polling"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
)

const (
	// GossipHints is the gossip kind that carries polling.Hints.
	GossipHints byte = 17
	hintsEvery       = 250 * time.Millisecond
	// cursorBytesPerSecond bounds the disk writes for a table of balances: 5 MB are saved every five minutes.
	cursorBytesPerSecond = 16 << 10
)

// poller connects one chain's follower to a schedule, once the adapter has shown that it polls
// balances. Until then, and on other chains, every step is due and has no focus.
type poller struct {
	hints    *polling.Hints
	ledger   polling.ChainLedger
	schedule *polling.Schedule
	planned  time.Time
}

// plan returns the focus of a step made now, and whether that step is due.
func (p *poller) plan(v *ledger.State) (f *chains.Focus, due bool) {
	if p.ledger.State, p.planned = v, time.Now(); p.schedule == nil {
		return nil, true
	}
	return p.schedule.Plan(p.planned, &p.ledger)
}

// metered returns the context for requests to the chain node.
func (p *poller) metered(ctx context.Context) context.Context {
	if p.schedule == nil {
		return ctx
	}
	return p.schedule.Metered(ctx)
}

// done records that the planned step has succeeded.
func (p *poller) done(o chains.Observations) {
	if o.Polling == nil {
		return
	}
	if p.schedule == nil {
		p.schedule = polling.NewSchedule(p.hints, p.planned)
	}
	p.schedule.Done(p.planned, o)
	p.hints.Sighted(time.Now(), p.ledger.Chain, uncounted(p.ledger.State, o))
}

// saveEvery is the time between two writes of the cursor.
func (p *poller) saveEvery(cursor chains.Cursor) time.Duration {
	const least = 10 * time.Second
	if p.schedule == nil {
		return least
	}
	return max(least, time.Duration(len(cursor)/cursorBytesPerSecond)*time.Second)
}

// uncounted returns the accounts with a deposit that the ledger has not counted, the newest deposit first.
func uncounted(v *ledger.State, o chains.Observations) (accounts []ledger.AccountID) {
	for _, in := range slices.SortedStableFunc(slices.Values(o.Inflows), func(a, b chains.Seen) int { return cmp.Compare(a.Depth, b.Depth) }) {
		if plan.IsDeposit(v, in.Fact) && !v.Counted(in.Fact.ID) {
			w, _ := v.Watched.Get(in.Fact.Chain + "/" + in.Fact.Address)
			accounts = append(accounts, w.Account)
		}
	}
	return accounts
}

// reportUnexplained tells the operator of balances that the chain node's history does not explain.
func (n *Observer) reportUnexplained(chain string, p *chains.Polling) {
	for _, x := range p.Unexplained {
		n.Log().Warn("a balance is older than the chain node's history and is taken as the starting point: "+
			"if a deposit to this address is missing, rescan with an endpoint that has more history",
			slog.String("chain", chain), slog.String("address", x.Address), slog.String("asset", x.Asset), slog.Uint64("balance", x.Balance))
	}
}

// AnnounceHints tells the peers where this node expects deposits, until ctx ends.
func (n *Observer) AnnounceHints(ctx context.Context, peers worker.Gossiper) {
	tick := time.NewTicker(hintsEvery)
	defer tick.Stop()
	for worker.Wait(ctx, tick.C) {
		if body := n.hints.Announcement(time.Now()); body != nil {
			if err := peers.Broadcast(GossipHints, body); err != nil {
				n.Log().Debug("cannot announce the expected deposits", slog.Any("err", err))
			}
		}
	}
}

// HearHints handles a peer's GossipHints message.
func (n *Observer) HearHints(from p2p.ID, body []byte) {
	if err := n.hints.Hear(time.Now(), ledger.MemberID(from), body); err != nil {
		n.Log().Debug("rejected a peer's expected deposits", slog.String("peer", worker.Name(n.View(), ledger.MemberID(from))), slog.Any("err", err))
	}
}

// AddressesShown notes that the API has shown an account's deposit addresses to a caller.
func (n *Observer) AddressesShown(caller string, account ledger.AccountID) {
	n.hints.HandedOut(time.Now(), caller, account)
}
