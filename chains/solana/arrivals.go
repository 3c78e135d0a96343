package solana

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// amountAt is where a token account has its amount.
	amountAt, amountBytes = 64, 8
	// stepTransactions bounds what one step reads of one account's history.
	stepTransactions = 64
	// stepBudget is after how many transactions a step leaves the remaining accounts to the next
	// round. The same step brings the estimates and the recent block, which payouts wait for.
	stepBudget = 256
	// maxPages bounds the way down to it, a thousand transactions each: who would hide a deposit
	// behind more pays for half a million signatures.
	maxPages = 100
)

// held is what an account had when its history was last read.
type held struct {
	Key    [32]byte `cbor:"1,keyasint"`
	Slot   uint64   `cbor:"2,keyasint"` // up to which it was read
	Amount uint64   `cbor:"3,keyasint"`
	// Look: read it again though the amount may be the same, since a payment of ours took some
	// out while a deposit may have come in.
	Look bool `cbor:"4,keyasint,omitempty"`
}

func compareHeld(h held, key solana.PublicKey) int { return bytes.Compare(h.Key[:], key[:]) }

// purse is where an address holds one asset.
type purse struct {
	owner, key, mint solana.PublicKey // mint zero: SOL, at the address itself
	asset            string
}

// purses are those of the assets that are listed, in a fixed order.
func (c *Chain) purses(owner solana.PublicKey) []purse {
	var out []purse
	if c.native != "" {
		out = append(out, purse{owner: owner, key: owner, asset: c.native})
	}
	for _, mint := range slices.SortedFunc(maps.Keys(c.tokens), func(a, b solana.PublicKey) int { return bytes.Compare(a[:], b[:]) }) {
		if key, ok := c.tokenAccount(owner, mint); ok {
			out = append(out, purse{owner, key, mint, c.tokens[mint].id})
		}
	}
	return out
}

// tokenAccount remembers what the function of this name finds by trial: each step asks for the
// accounts of hundreds of addresses of ours.
func (c *Chain) tokenAccount(owner, mint solana.PublicKey) (solana.PublicKey, bool) {
	name := [2]solana.PublicKey{owner, mint}
	if known, ok := c.accounts.Load(name); ok {
		return known.(solana.PublicKey), true
	}
	key, err := tokenAccount(owner, mint)
	if err == nil {
		c.accounts.Store(name, key)
	}
	return key, err == nil
}

// An inflow's id is its transaction and the account where it arrived: a transaction may pay many.
func inflowID(txid string, key solana.PublicKey) string { return txid + "/" + key.String() }

func cutID(id string, key solana.PublicKey) (txid string, ok bool) {
	return strings.CutSuffix(id, "/"+key.String())
}

// looking is what one step asks the state of: markers, the vaults whose floats are told, then purses
// of watched addresses.
type looking struct {
	keys   []solana.PublicKey
	purses []purse
	next   uint64 // where the round goes on
	whole  bool   // it ends with this step
}

func (c *Chain) look(s *state, v chains.View) (l looking, err error) {
	for _, a := range v.Anchors {
		_, marker, err := parseAnchor(a.Name)
		if err != nil {
			return l, fmt.Errorf("batch %d: %w", a.Batch, err)
		}
		l.keys = append(l.keys, marker)
	}
	for _, a := range v.Floats {
		vault, err := parseKey(a)
		if err != nil {
			return l, fmt.Errorf("vault %.50q: %w", a, err)
		}
		l.keys = append(l.keys, vault)
	}
	if v.Watched != nil {
		all := v.Watched.Registered()
		if l.next = s.Next; l.next >= all {
			l.next = 0
		}
		for last := min(l.next+stepNumbers, all); l.next < last && len(l.purses) < stepAccounts; l.next++ {
			a, ok := v.Watched.Number(l.next)
			if !ok {
				continue
			}
			owner, err := parseKey(a)
			if err != nil {
				return l, fmt.Errorf("address %.50q: %w", a, err)
			}
			l.purses = append(l.purses, c.purses(owner)...)
		}
		l.whole = l.next >= all
	}
	for _, p := range l.purses {
		l.keys = append(l.keys, p.key)
	}
	if len(l.keys) == 0 { // the answer tells the newest slot all the same
		l.keys = []solana.PublicKey{solana.SystemProgramID}
	}
	return l, nil
}

// reading is one step's look at histories.
type reading struct {
	c       *Chain
	s       *state
	head    spot
	heights map[uint64]spot // by slot
	ignored []chains.Ignored
	read    int // transactions of purses
}

func (r *reading) block(ctx context.Context, slot uint64) (spot, error) {
	b, ok := r.heights[slot]
	if ok {
		return b, nil
	}
	b, err := r.c.node.block(ctx, slot)
	if err == nil {
		r.heights[slot] = b
	}
	return b, err
}

// largestGainFirst returns the indexes of purses, ordered by how much their balance has grown since
// their history was read, so that dust is read last.
func (s *state) largestGainFirst(purses []purse, now []*account) []int {
	order, gains := make([]int, len(purses)), make([]uint64, len(purses))
	for i, p := range purses {
		order[i], gains[i] = i, amountOf(now[i], p.mint)
		if at, there := slices.BinarySearchFunc(s.Held, p.key, compareHeld); there && !s.Held[at].Look {
			gains[i] -= min(gains[i], s.Held[at].Amount)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(gains[b], gains[a]) })
	return order
}

// arrivals reads the histories of purses that changed.
func (r *reading) arrivals(ctx context.Context, l looking, now []*account) error {
	for _, i := range r.s.largestGainFirst(l.purses, now) {
		if r.read >= stepBudget && r.s.Rescan == nil {
			break
		}
		p := l.purses[i]
		amount := amountOf(now[i], p.mint)
		at, there := slices.BinarySearchFunc(r.s.Held, p.key, compareHeld)
		if !there {
			if amount == 0 && (r.s.Rescan == nil || now[i] == nil) {
				continue
			}
			r.s.Held = slices.Insert(r.s.Held, at, held{Key: p.key})
		}
		h := &r.s.Held[at]
		if r.s.Rescan != nil {
			*h = held{Key: p.key}
		} else if h.Amount == amount && !h.Look {
			continue
		}
		err := r.arrived(ctx, p, h, amount)
		if errors.Is(err, chains.ErrTransport) || ctx.Err() != nil {
			return fmt.Errorf("history of %s: %w", p.key, err)
		}
		if err != nil { // it is read again, and must not keep the rest from being seen
			r.ignored = append(r.ignored, chains.Ignored{Address: p.owner.String(), Reason: "cannot read its history: " + err.Error()})
		}
	}
	if r.s.Next = l.next; l.whole {
		r.s.Next, r.s.Rescan = 0, nil
	}
	return nil
}

// arrived reads what happened at a purse since it was last read. The balance is remembered only
// when the transactions explain it: nodes write histories later than state, and a transaction
// that is missing today is there in the next step.
func (r *reading) arrived(ctx context.Context, p purse, h *held, amount uint64) error {
	found, all, err := r.next(ctx, p.key, h.Slot)
	if err != nil {
		return err
	}
	r.read += len(found)
	sum, slot := h.Amount, h.Slot
	for _, m := range found {
		t, err := r.c.node.transaction(ctx, m.ID)
		if err != nil {
			return err
		}
		if t.Slot != m.Slot {
			return fmt.Errorf("%w: transaction %s is in slots %d and %d", chains.ErrEndpoint, m.ID, m.Slot, t.Slot)
		}
		before, after := t.change(p.key, p.mint)
		sum, slot = sum+after-before, t.Slot // wraps, and back
		if after <= before {
			continue
		}
		b, err := r.block(ctx, t.Slot)
		if err != nil {
			return err
		}
		if r.s.Rescan != nil && b.Height < *r.s.Rescan {
			continue
		}
		r.s.add(ledger.InflowFact{
			Chain: r.c.name, ID: inflowID(t.id, p.key), Address: p.owner.String(), Asset: p.asset,
			Amount: fixed.New(after - before), Height: b.Height, Block: b.Hash,
		})
	}
	switch {
	case !all:
		h.Slot, h.Amount, h.Look = slot, sum, true
	case sum == amount:
		h.Slot, h.Amount, h.Look = r.head.Slot, sum, false
	}
	return nil
}

// next is the part of an account's history above a slot that one step reads, oldest first, and
// whether that is all. Its last slot is whole, so that the next step can begin above it.
func (r *reading) next(ctx context.Context, key solana.PublicKey, slot uint64) (found []mention, all bool, err error) {
	found, err = r.since(ctx, key, slot)
	if err != nil || len(found) <= stepTransactions {
		return found, true, err
	}
	end := stepTransactions
	for end < len(found) && found[end].Slot == found[end-1].Slot {
		end++
	}
	return found[:end], end == len(found), nil
}

// since is what names an account above a slot and up to the head, oldest first. Of a long history
// only the oldest part is kept.
func (r *reading) since(ctx context.Context, key solana.PublicKey, slot uint64) ([]mention, error) {
	var found []mention
	before := ""
	for range maxPages {
		page, err := r.c.node.history(ctx, key, before, r.head.Slot)
		if err != nil {
			return nil, err
		}
		end := false
		for _, m := range page {
			if end = m.Slot <= slot; end {
				break
			}
			if m.Slot <= r.head.Slot {
				found = append(found, m)
			}
		}
		if end || len(page) < historyAtOnce {
			slices.Reverse(found)
			return found, nil
		}
		found = found[max(0, len(found)-2*historyAtOnce):]
		before = page[len(page)-1].ID
	}
	return nil, fmt.Errorf("%w: more than %d transactions", chains.ErrPicture, maxPages*historyAtOnce)
}

// add enters an inflow; twice is once.
func (s *state) add(f ledger.InflowFact) {
	i, there := slices.BinarySearchFunc(s.Inflows, f.ID, func(x ledger.InflowFact, id string) int { return strings.Compare(x.ID, id) })
	if !there {
		s.Inflows = slices.Insert(s.Inflows, i, f)
	}
}
