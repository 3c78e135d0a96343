package solana

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// amountAt is the offset of the amount in a token account.
	amountAt, amountBytes = 64, 8
	// stepTransactions limits the transactions that one step reads from one account's history.
	stepTransactions = 64
	// stepBudget is the number of requests for deposits after which a step leaves the rest of the backlog to
	// the next step. The same step brings the estimates and the recent block, which payouts wait for.
	stepBudget = 128
	// stepTime ends the reading earlier on a slow endpoint, once stepLeast requests are made. A second
	// endpoint can confirm a step only while its blockhash is valid, which is 30 seconds.
	stepTime, stepLeast = 5 * time.Second, 16
	// historyPatience is the number of slots, 10 to 20 minutes, for which a history must fail to explain a
	// balance before it counts as pruned. Nodes write histories a few slots later than balances.
	historyPatience = 3_000
	// maxFailureWait is the longest wait, in slots, before a history that failed is requested again.
	maxFailureWait = 300
	// unreachableAfter is the number of consecutive failures after which the operator is notified.
	unreachableAfter = 4
)

// held is the balance of an account when its history was last read.
type held struct {
	Key    [32]byte `cbor:"1,keyasint"`
	Slot   uint64   `cbor:"2,keyasint"` // the history was read up to this slot
	Amount uint64   `cbor:"3,keyasint"`
	// Look means that the history must be read again even if the balance is unchanged, because a deposit may
	// have offset one of the cluster's payments.
	Look bool `cbor:"4,keyasint,omitempty"`

	// The other fields exist only while the account is in the backlog.
	Owner   string   `cbor:"5,keyasint,omitempty"`
	Debtor  bool     `cbor:"6,keyasint,omitempty"`
	Seen    uint64   `cbor:"7,keyasint,omitempty"`  // the newest balance
	Read    []effect `cbor:"8,keyasint,omitempty"`  // transactions above Slot that were read already
	Retry   uint64   `cbor:"9,keyasint,omitempty"`  // the slot from which it is due
	Missing uint64   `cbor:"10,keyasint,omitempty"` // the balance less what the history explains; wraps
	Since   uint64   `cbor:"11,keyasint,omitempty"` // the slot since which Missing has been the same

	Failures    uint64 `cbor:"12,keyasint,omitempty"` // in a row, without progress
	Unreachable bool   `cbor:"13,keyasint,omitempty"` // the last one was an ErrTransport

	Turn uint64 `cbor:"14,keyasint,omitempty"` // the slot of the last step that read it and left it in the backlog

	Marks bookmarks `cbor:"15,keyasint,omitempty"`
}

// effect is the change that one transaction made to a balance.
type effect struct {
	ID     string `cbor:"1,keyasint"`
	Change uint64 `cbor:"2,keyasint"` // wraps if the balance fell
}

// waiting reports whether the account is in the backlog.
func (h *held) waiting() bool { return h.Look && h.Owner != "" }

// gain estimates what has arrived. After a sweep, that can be the whole balance.
func (h *held) gain() uint64 {
	if h.Seen > h.Amount {
		return h.Seen - h.Amount
	}
	return h.Seen
}

func compareHeld(h held, key solana.PublicKey) int { return bytes.Compare(h.Key[:], key[:]) }

// purse is the account in which an address holds one asset.
type purse struct {
	owner, key, mint solana.PublicKey // A zero mint means SOL, and key is then the owner.
	asset            string
}

// purses returns an owner's purses for all listed assets, in a fixed order.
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

// tokenAccount caches the results of the function of the same name, which derives an address by trial. Each
// step needs the token accounts of hundreds of addresses.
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

// inflowID joins the transaction and the receiving account, because one transaction can pay several accounts.
func inflowID(txid string, key solana.PublicKey) string { return txid + "/" + key.String() }

func cutID(id string, key solana.PublicKey) (txid string, ok bool) {
	return strings.CutSuffix(id, "/"+key.String())
}

// reading is the state of one step while it reads histories.
type reading struct {
	c       *Chain
	s       *state
	head    spot
	heights map[uint64]spot // by slot
	ignored []chains.Ignored
	markers int // those whose histories this step reads, and which share stepTransactions
	retired func(address string) bool
	vaults  []string

	progressed  bool // a transaction of a marker was read
	unexplained []chains.Unexplained
	requests    int       // for blocks, and for the histories and transactions of purses
	began       time.Time // when the reading of purses began
}

// errBudget means that the step has used its budget. What was read is kept.
var errBudget = errors.New("the step has used its budget of requests")

func (r *reading) exhausted() bool {
	return r.requests >= stepBudget || r.requests >= stepLeast && time.Since(r.began) > stepTime
}

func (r *reading) block(ctx context.Context, slot uint64) (spot, error) {
	b, ok := r.heights[slot]
	if ok {
		return b, nil
	}
	r.requests++
	b, err := r.c.node.block(ctx, slot)
	if err == nil {
		r.heights[slot] = b
	}
	return b, err
}

// arrivals puts the purses whose balance has changed into the backlog, and reads as much of it as
// the budget allows. A failed request ends the reading or skips one purse, and never fails the step.
func (r *reading) arrivals(ctx context.Context, l *looking, now []*account) error {
	for i, p := range l.purses {
		r.compare(p, now[i])
	}
	if r.s.Next = l.next; l.whole {
		r.s.Next, r.s.Rescan = 0, nil
	}
	r.requests, r.began = 0, time.Now()
	for _, h := range r.s.due() {
		i, queried := l.index[h.Key]
		if !queried {
			continue
		}
		if r.exhausted() {
			break
		}
		p, read := l.purses[i].purse, len(h.Read)
		err := r.arrived(ctx, p, h)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if h.waiting() {
			h.Turn = r.head.Slot
		}
		if err == nil || errors.Is(err, errBudget) || len(h.Read) > read {
			h.Failures, h.Unreachable = 0, false
		} else {
			h.Retry = r.head.Slot + min(uint64(1)<<(2*min(h.Failures, 8))-1, maxFailureWait)
			h.Failures, h.Unreachable = h.Failures+1, errors.Is(err, chains.ErrTransport)
		}
		if errors.Is(err, chains.ErrTransport) || errors.Is(err, errBudget) {
			break
		}
		if err != nil {
			r.ignored = append(r.ignored, chains.Ignored{Address: p.owner.String(), Reason: "cannot read its history: " + err.Error()})
		}
	}
	return nil
}

// compare puts a purse into the backlog if its history has to be read.
func (r *reading) compare(p polled, now *account) {
	amount := amountOf(now, p.mint)
	was, known := r.s.held(p.key)
	rescan := r.s.Rescan != nil && p.rotated && (known || now != nil)
	if !rescan && !was.Look && was.Amount == amount {
		return
	}
	h := r.s.enqueue(p.purse)
	if rescan {
		*h = held{Key: h.Key, Look: true, Owner: h.Owner}
	} else if was.waiting() && was.Seen == amount {
		h.Retry = was.Retry
	}
	h.Seen, h.Debtor = amount, h.Debtor || p.debtor
}

// arrived reads a purse's transactions since it was last read. It records the balance only once they explain
// it, because nodes write histories later than state, and a missing transaction may appear in the next step.
func (r *reading) arrived(ctx context.Context, p purse, h *held) error {
	before := r.requests
	vault := slices.Contains(r.vaults, h.Owner)
	paysFees := p.mint.IsZero() && (vault || r.retired(h.Owner))
	next, err := r.oldest(ctx, p.key, h.Slot, &h.Marks, stepTransactions, func(m mention) bool {
		return paysFees || !m.failed() // A failed transaction changes only the balance of its fee payer.
	})
	if err != nil {
		return err
	}
	// The pages of a long history are charged afterwards, or they would leave nothing for its transactions.
	pages := r.requests - before
	r.requests = before
	defer func() { r.requests += pages }()
	sum, slot, all := h.Amount, next.upto, next.all
	for _, m := range next.wanted {
		i := slices.IndexFunc(h.Read, func(e effect) bool { return e.ID == m.ID })
		if i < 0 {
			if r.exhausted() {
				return errBudget
			}
			change, err := r.deposit(ctx, p, m)
			if err != nil {
				return err
			}
			i, h.Read = len(h.Read), append(h.Read, effect{m.ID, change})
		}
		sum += h.Read[i].Change
	}
	if !all || !vault { // A vault has no deposits to find, and after a reward its history never explains its balance.
		h.Read = nil
	}
	switch {
	case !all:
		h.Slot, h.Amount = slot, sum
	case sum == h.Seen:
		*h = held{Key: h.Key, Slot: slot, Amount: sum}
	case r.pruned(h, h.Seen-sum):
		r.unexplained = append(r.unexplained, chains.Unexplained{Address: h.Owner, Asset: p.asset, Balance: h.Seen})
		*h = held{Key: h.Key, Slot: slot, Amount: h.Seen}
	}
	return nil
}

// pruned reports whether the same amount has been missing from a history for historyPatience. If
// not, it schedules the next try, each time eight times as far from the first.
func (r *reading) pruned(h *held, missing uint64) bool {
	if missing != h.Missing {
		h.Missing, h.Since, h.Retry = missing, r.head.Slot, 0
		return false
	}
	waited := r.head.Slot - h.Since
	h.Retry = h.Since + min(8*waited+1, historyPatience)
	return waited >= historyPatience
}

// deposit reads one transaction, records it if it paid the purse, and returns the change of the balance.
func (r *reading) deposit(ctx context.Context, p purse, m mention) (change uint64, err error) {
	r.requests++
	t, err := r.c.node.transaction(ctx, m.ID)
	if err != nil {
		return 0, err
	}
	if t.Slot != m.Slot && m.failed() { // A stranger's transaction with an invalid nonce can fail in several blocks.
		return 0, nil
	}
	if t.Slot != m.Slot {
		return 0, fmt.Errorf("%w: transaction %s is in slots %d and %d", chains.ErrEndpoint, m.ID, m.Slot, t.Slot)
	}
	before, after := t.change(p.key, p.mint)
	if after > before {
		b, err := r.block(ctx, t.Slot)
		if err != nil {
			return 0, err
		}
		r.s.add(ledger.InflowFact{
			Chain: r.c.name, ID: inflowID(t.id, p.key), Address: p.owner.String(), Asset: p.asset,
			Amount: fixed.New(after - before), Height: b.Height, Block: b.Hash,
		})
	}
	return after - before, nil
}

// add records a deposit unless it is already recorded.
func (s *state) add(f ledger.InflowFact) {
	i, there := slices.BinarySearchFunc(s.Inflows, f.ID, func(x ledger.InflowFact, id string) int { return strings.Compare(x.ID, id) })
	if !there {
		s.Inflows = slices.Insert(s.Inflows, i, f)
	}
}
