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

	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// recentBlocks is the number of blocks that are searched for used payout numbers. Older blocks are covered by
// the follower's chain view, which shows any use of a number that the ledger has not assigned yet.
const recentBlocks = 1000

// recent holds the payout numbers in a ledger canister's last blocks, by paying account.
type recent struct {
	tip   tip
	spent map[string]uint64 // height by account and number
}

// Consumed implements chains.Chain. A number is consumed if a recent block of any listed ledger canister
// shows a transfer from the vault with that number.
//
// If the resources name the sequence of exactly one asset, the question concerns that asset alone. Only its
// canister is then searched, also for numbers of the shared sequence, and it must answer.
func (c *Chain) Consumed(ctx context.Context, resources []string) (gone []string, err error) {
	defer endpoint.Contain(&err)
	keys := make([]string, len(resources))
	sequences, senders := map[uint64]bool{}, map[string]bool{}
	for i, name := range resources {
		sender, n, _ := strings.Cut(name, ":")
		from, err := address.ParseICPAccount(sender)
		number, notNumber := strconv.ParseUint(n, 10, 64)
		if err != nil || notNumber != nil || ledger.NumberedAnchor(sender, number) != name {
			return nil, fmt.Errorf("check payout numbers on %s: invalid resource %.80q", c.name, name)
		}
		keys[i], sequences[ledger.SequenceOf(number)], senders[from.ID] = paidBy(from.ID, number), true, true
	}
	delete(sequences, 0)
	canisters := slices.Sorted(maps.Keys(c.assets))
	named := slices.DeleteFunc(slices.Clone(canisters), func(id string) bool { return !sequences[c.sequences[id]] })
	alone := len(sequences) == 1 && len(named) > 0
	if alone {
		canisters = named
	}
	used := map[string]bool{}
	for _, canister := range canisters {
		b := c.book([]byte(canister))
		b.isolated = alone && !b.native
		spent, err := b.recent(ctx, senders)
		if !alone && errors.Is(err, errStopped) && !b.native {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("check payout numbers on %s: %w", c.name, err)
		}
		for _, k := range keys {
			if _, ok := spent[k]; ok {
				used[k] = true
			}
		}
	}
	for i, k := range keys {
		if used[k] {
			gone = append(gone, resources[i])
		}
	}
	return gone, nil
}

// recent returns the numbers used in the last blocks. It reads only the blocks added since the previous call.
// It fails if an undecoded block names one of the senders.
func (b *book) recent(ctx context.Context, senders map[string]bool) (map[string]uint64, error) {
	b.c.mu.Lock()
	known := b.c.recent[string(b.id)]
	b.c.mu.Unlock()
	t, _, err := b.look(ctx, 0, 0)
	if err != nil || t.hash == known.tip.hash {
		return known.spent, err
	}
	spent := make(map[string]uint64, len(known.spent))
	for k, height := range known.spent {
		if height+recentBlocks >= t.length {
			spent[k] = height
		}
	}
	var unknown error
	complete := true
	err = b.back(ctx, t, func(k block) bool {
		if k.hash == known.tip.hash || k.height+recentBlocks < t.length {
			return true
		}
		if k.from != "" {
			spent[paidBy(k.from, k.number)] = k.height
		}
		complete, unknown = complete && len(k.undecoded) == 0, k.checkDecoded(func(id string) bool { return senders[id] })
		return unknown != nil
	})
	if err = cmp.Or(err, unknown); err != nil {
		return nil, err
	}
	if !complete { // The next call may ask about other senders.
		return spent, nil
	}
	b.c.mu.Lock()
	b.c.recent[string(b.id)] = recent{t, spent}
	b.c.mu.Unlock()
	return spent, nil
}
