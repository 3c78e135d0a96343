package notify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// Each node is asked about the simple and escrow loans that it lists itself, in addition to the configured
// accounts. A dishonest node can therefore empty or fill only its own watch list.

const (
	// pollsPerLookup makes a lookup of the wallets' loans once a minute.
	pollsPerLookup = 4
	// readsPerPoll limits the ranking of loans to 10 requests a second.
	readsPerPoll = 150
)

// HasNoLoans reports whether some node answered, and no node lists a loan of the wallets.
func (c Config) HasNoLoans(ctx context.Context, wallets ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var answered, found atomic.Bool
	var lookups sync.WaitGroup
	for _, node := range c.Nodes {
		lookups.Go(func() {
			ids, err := loansOf(ctx, node, wallets)
			if err == nil {
				answered.Store(true)
			}
			if len(ids) > 0 {
				found.Store(true)
				cancel()
			}
		})
	}
	lookups.Wait()
	return answered.Load() && !found.Load()
}

func loansOf(ctx context.Context, node *client.Client, wallets []string) (ids []string, err error) {
	for _, wallet := range wallets {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		own, err := node.LoansOf(ctx, wallet)
		var escrows []string
		if err == nil {
			escrows, err = node.EscrowsOf(ctx, wallet)
		}
		cancel()
		if err != nil {
			return nil, err
		}
		ids = slices.Concat(ids, own, escrows)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// followLoans keeps a node's watch list current, and calls changed after it has changed the list.
// While lookups fail, the list stays as it is, and the node does not count as working.
func (n *notifier) followLoans(ctx context.Context, name string, node *client.Client, changed func()) {
	for failing := false; ctx.Err() == nil; wait(ctx, pollsPerLookup*n.interval, nil) {
		n.mu.Lock()
		cursor, previous := n.tracker.Nodes[name].Cursor, n.tracker.Nodes[name].Loans
		n.mu.Unlock()
		ids, overflow, err := n.chooseLoans(ctx, node, previous)
		if err != nil && !failing {
			n.fail(ctx, fmt.Errorf("%s: look up simple loans: %w", name, err))
		}
		failing = err != nil
		n.mu.Lock()
		n.tracker.Nodes[name].lookupFailed = failing
		n.mu.Unlock()
		if failing {
			continue
		}
		n.update(func(t *tracker) []Message {
			if t.listed(name, ids, cursor) {
				changed()
			}
			if !overflow {
				return nil
			}
			now := time.Now()
			return t.once(name, tooManyLoansMessage(), now.UTC().Format(time.DateOnly), now)
		})
	}
}

// chooseLoans returns the sorted IDs of the loans to watch on a node, and whether an open loan was
// left out. Finished loans are watched too while there is room, because they can borrow again.
// A previous loan stays while it is open, because a node's search ends at a long gap that pruning can open.
func (n *notifier) chooseLoans(ctx context.Context, node *client.Client, previous []string) (ids []string, overflow bool, err error) {
	if ids, err = loansOf(ctx, node, n.Wallets); err != nil {
		return nil, false, err
	}
	for _, id := range previous {
		if slices.Contains(ids, id) {
			continue
		}
		a, err := n.readLoan(ctx, node, id)
		if err != nil {
			return nil, false, err
		}
		if a != nil && a.InUse() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	ids = slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(n.Accounts, id) })
	room := MaxAccounts - len(n.Accounts)
	if len(ids) <= room {
		return ids, false, nil
	}
	ranks := map[string]rank{}
	for _, id := range ids {
		a, err := n.readLoan(ctx, node, id)
		if err != nil {
			return nil, false, err
		}
		ranks[id] = rankOf(a)
	}
	slices.SortStableFunc(ids, func(a, b string) int {
		return cmp.Or(cmp.Compare(ranks[a].class, ranks[b].class), ranks[a].healthFactor.Cmp(ranks[b].healthFactor))
	})
	overflow = ranks[ids[room]].class != finishedLoan
	slices.Sort(ids[:room])
	return ids[:room], overflow, nil
}

// readLoan reads a loan's account at a limited rate. It returns nil if the loan has been pruned.
func (n *notifier) readLoan(ctx context.Context, node *client.Client, id string) (*client.Account, error) {
	wait(ctx, n.interval/readsPerPoll, nil)
	a, err := within(ctx, func(ctx context.Context) (*client.Account, error) { return node.Account(ctx, id) })
	if client.IsCode(err, "UNKNOWN_ACCOUNT") {
		return nil, nil
	}
	return a, err
}

// rank orders loans by their need to be watched, lowest first.
type rank struct {
	class        int
	healthFactor *big.Int // zero without debt, or if it is unknown
}

const (
	indebtedLoan = iota
	fundedLoan
	openLoan
	finishedLoan
)

// rankOf ranks a loan's account, which is nil if it has been pruned.
func rankOf(a *client.Account) rank {
	zero := new(big.Int)
	switch {
	case a == nil || !a.InUse():
		return rank{finishedLoan, zero}
	case !a.HasDebt() && hasCollateral(a):
		return rank{fundedLoan, zero}
	case !a.HasDebt():
		return rank{openLoan, zero}
	case a.Health.HealthFactor == nil:
		return rank{indebtedLoan, zero}
	}
	return rank{indebtedLoan, cmp.Or(number(*a.Health.HealthFactor), zero)}
}

func hasCollateral(a *client.Account) bool {
	positive := func(amount string) bool { return amount != "" && amount != "0" }
	return a.Escrow != nil && positive(a.Escrow.Balance) ||
		slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return positive(p.Supplied) })
}

// listed takes the loans to watch on a node, from a lookup that began at the node's cursor. It
// reports whether they differ from the previous ones.
func (t *tracker) listed(node string, loans []string, cursor uint64) (changed bool) {
	n := t.Nodes[node]
	if slices.ContainsFunc(loans, func(id string) bool { return !slices.Contains(n.Loans, id) }) {
		n.replayAfter = cmp.Or(n.replayAfter, n.Listed) // A new loan may have had events already.
	}
	changed = !slices.Equal(n.Loans, loans)
	n.Loans, n.Listed = loans, cursor
	t.syncAccounts()
	return changed
}

// syncAccounts keeps state for exactly the accounts that are watched.
func (t *tracker) syncAccounts() {
	all := map[string]*accountState{}
	for name, n := range t.Nodes {
		watched := t.watched(name)
		for _, id := range watched {
			all[id] = cmp.Or(t.Accounts[id], &accountState{})
		}
		maps.DeleteFunc(n.Levels, func(id string, _ client.Level) bool { return !slices.Contains(watched, id) })
		maps.DeleteFunc(n.stale, func(id string, _ bool) bool { return !slices.Contains(watched, id) })
		maps.DeleteFunc(n.readings, func(id string, _ reading) bool { return !slices.Contains(watched, id) })
	}
	t.Accounts = all
}

// watched returns the accounts that a node is asked about.
func (t *tracker) watched(node string) []string {
	return slices.Concat(t.accounts, t.Nodes[node].Loans)
}

// unconfirmed reports whether an account is a loan that other nodes could confirm but do not list,
// and that the node may thus have invented.
func (t *tracker) unconfirmed(node, id string, now time.Time) (doubted bool) {
	for name, other := range t.Nodes {
		if name == node {
			continue
		}
		if slices.Contains(t.watched(name), id) {
			return false
		}
		doubted = doubted || other.current(now) && !other.lookupFailed
	}
	return doubted
}

func tooManyLoansMessage() Message {
	return Message{
		Kind: "too-many-loans", Title: "Coffer: some loans are not watched", Urgent: true,
		Text: fmt.Sprintf("Your open simple loans do not all fit among the %d accounts that can be watched. Loans with debt come first, starting with the lowest health factor. "+
			`"coffer position" lists the loans. To watch the others, pass their IDs to another "coffer notify".`, MaxAccounts),
	}
}
