package icp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// recentBlocks are looked through for used numbers. Older ones are in the follower's picture,
// which shows what uses a number that the ledger has still to give.
const recentBlocks = 1000

// recent are the numbers that a ledger's last blocks bear, by who paid.
type recent struct {
	tip   tip
	spent map[string]uint64 // height by account and number
}

// Consumed implements chains.Chain: the numbers that the vault's blocks bear, on any ledger.
func (c *Chain) Consumed(ctx context.Context, resources []string) (gone []string, err error) {
	keys := make([]string, len(resources))
	for i, name := range resources {
		sender, n, _ := strings.Cut(name, ":")
		from, err := address.ParseICPAccount(sender)
		number, notNumber := strconv.ParseUint(n, 10, 64)
		if err != nil || notNumber != nil || ledger.NumberedAnchor(sender, number) != name {
			return nil, fmt.Errorf("check payout numbers on %s: invalid resource %.80q", c.name, name)
		}
		keys[i] = paidBy(from.ID, number)
	}
	// All ledgers are asked, because an outdated node can give a payout the number of another asset's.
	books := slices.Sorted(maps.Keys(c.assets))
	spent, errs := make([]map[string]uint64, len(books)), make([]error, len(books))
	var wg sync.WaitGroup
	for i, canister := range books {
		wg.Go(func() { spent[i], errs[i] = c.book([]byte(canister)).recentOrLast(ctx) })
	}
	wg.Wait()
	if err := cmp.Or(ctx.Err(), cmp.Or(errs...)); err != nil {
		return nil, fmt.Errorf("check payout numbers on %s: %w", c.name, err)
	}
	for i, k := range keys {
		if slices.ContainsFunc(spent, func(numbers map[string]uint64) bool { _, used := numbers[k]; return used }) {
			gone = append(gone, resources[i])
		}
	}
	return gone, nil
}

// recentOrLast is recent, but falls back on the last reading of a token that fails. A node becomes
// outdated only by a restart, so any reading since the start shows the payments that it has forgotten.
// Without one, only a canister that is stopped is left out.
func (b *book) recentOrLast(ctx context.Context) (map[string]uint64, error) {
	if b.native {
		return b.recent(ctx)
	}
	last, read := b.lastReading()
	if read {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, tokenTimeout)
		defer cancel()
	}
	spent, err := b.recent(ctx)
	if err != nil && (read || errors.Is(err, errStopped)) {
		return last.spent, nil
	}
	return spent, err
}

func (b *book) lastReading() (recent, bool) {
	b.c.mu.Lock()
	defer b.c.mu.Unlock()
	last, read := b.c.recent[string(b.id)]
	return last, read
}

// recent reads what is new since it was last asked.
func (b *book) recent(ctx context.Context) (map[string]uint64, error) {
	known, read := b.lastReading()
	t, _, err := b.look(ctx, 0, 0)
	if err != nil || read && t.hash == known.tip.hash {
		return known.spent, err
	}
	spent := make(map[string]uint64, len(known.spent))
	for k, height := range known.spent {
		if height+recentBlocks >= t.length {
			spent[k] = height
		}
	}
	err = b.back(ctx, t, func(k block) bool {
		if k.hash == known.tip.hash || k.height+recentBlocks < t.length {
			return true
		}
		if k.from != "" {
			spent[paidBy(k.from, k.number)] = k.height
		}
		return false
	})
	if err != nil {
		return nil, err
	}
	b.c.mu.Lock()
	b.c.recent[string(b.id)] = recent{t, spent}
	b.c.mu.Unlock()
	return spent, nil
}
