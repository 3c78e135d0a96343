package solana

import (
	"context"
	"fmt"
	"slices"

	"github.com/gagliardetto/solana-go"
)

// A node lists an account's history only from its newest transaction down, and the follower reads it from the oldest one
// up. Anybody can name any account in a transaction, for 5,000 lamports, so no step may list a whole history.

const (
	// stepPages is how many pages, of a thousand transactions each, a step lists of one history.
	stepPages = 2
	// maxPages limits the pages of what cannot be divided among steps, such as the transactions of one block.
	maxPages = 100
	// maxBookmarks keeps a flooded account's entry in the cursor below 2 KB.
	maxBookmarks = 16
)

// bookmarks are transactions of a long history, newest first. Each is the oldest of its slot, and reading continues
// below the last one.
type bookmarks []string

// part is the next part of a history to read, oldest first.
type part struct {
	wanted  []mention // the transactions to download
	upto    uint64    // the slot of the last transaction, or where reading began if there is none
	all     bool      // There are no later transactions.
	skipped bool      // Some were not wanted.
}

// oldest returns the oldest part of an account's history above a slot, with about limit transactions that wants accepts.
// It never splits a slot, so that the next step can begin above it. If the history is long, it may only add a bookmark.
func (r *reading) oldest(ctx context.Context, key solana.PublicKey, slot uint64, marks *bookmarks, limit int, wants func(mention) bool) (part, error) {
	p := part{upto: slot}
	for {
		before := ""
		if n := len(*marks); n > 0 {
			before = (*marks)[n-1]
		}
		found, mark, err := r.list(ctx, key, before, slot)
		switch {
		case refusedWith(err, codeNoBefore): // The bookmark is pruned, or another endpoint has set it.
			*marks = nil
			return p, err
		case err != nil:
			return p, err
		case mark != "":
			*marks = append(slices.Clone((*marks)[max(len(*marks)+1-maxBookmarks, 0):]), mark)
			return p, nil
		case len(found) == 0 && before != "":
			*marks = (*marks)[:len(*marks)-1]
			continue
		}
		for _, m := range slices.Backward(found) {
			if len(p.wanted) >= limit && m.Slot != p.upto {
				return p, nil
			}
			if p.upto = m.Slot; wants(m) {
				p.wanted = append(p.wanted, m)
			} else {
				p.skipped = true
			}
		}
		p.all = before == ""
		return p, nil
	}
}

// list returns an account's transactions below before, above a slot and up to the head, newest first. If they fill
// stepPages, it returns a bookmark instead, which leaves about one page of them below it.
func (r *reading) list(ctx context.Context, key solana.PublicKey, before string, slot uint64) (found []mention, mark string, _ error) {
	for pages := 1; pages <= maxPages; pages++ {
		r.requests++
		page, err := r.c.node.history(ctx, key, before, slot, r.head.Slot)
		if err != nil {
			return nil, "", err
		}
		for _, m := range page {
			if m.Slot <= slot {
				return found, "", nil
			}
			if m.Slot <= r.head.Slot {
				found = append(found, m)
			}
		}
		if len(page) < historyAtOnce {
			r.requests += min(len(page), 1) // for the empty page that followed
			return found, "", nil
		}
		for i := max(len(found)-historyAtOnce, 1); pages >= stepPages && i < len(found); i++ {
			if found[i].Slot < found[i-1].Slot {
				return nil, found[i-1].ID, nil
			}
		}
		before = page[len(page)-1].ID
	}
	return nil, "", fmt.Errorf("%w: %s", errCrowded, key)
}

// historyAbove returns the transactions above a slot that name an account, newest first, and the one before them if the
// node still has it. The node must have reached the slot least.
func (c *client) historyAbove(ctx context.Context, key solana.PublicKey, slot, least uint64, pages int) (later []mention, previous mention, err error) {
	before := ""
	for range pages {
		page, err := c.history(ctx, key, before, slot, least)
		if err != nil {
			return nil, mention{}, err
		}
		if i := slices.IndexFunc(page, func(m mention) bool { return m.Slot <= slot }); i >= 0 {
			return append(later, page[:i]...), page[i], nil
		}
		if later = append(later, page...); len(page) < historyAtOnce {
			return later, mention{}, nil
		}
		before = page[len(page)-1].ID
	}
	return nil, mention{}, fmt.Errorf("%w: %s", errCrowded, key)
}
