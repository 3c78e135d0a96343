package solana

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gagliardetto/solana-go"
	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// life is the number of finalized blocks after which a blockhash has certainly expired. It is twice the chain's limit.
const life = 300

// leastSlotMillis is the shortest slot time. It bounds how many blocks the chain adds in a period.
const leastSlotMillis = 200

// number holds the data read so far from the history of an open batch's marker account.
type number struct {
	Anchor string    `cbor:"1,keyasint"`
	Slot   uint64    `cbor:"2,keyasint"` // the history was read up to this slot
	Whole  uint64    `cbor:"3,keyasint"` // the history is complete up to this height
	TxID   string    `cbor:"4,keyasint"` // the transaction that paid, or empty if none is known
	Height uint64    `cbor:"5,keyasint"`
	Block  string    `cbor:"6,keyasint"`
	Cost   fixed.Int `cbor:"7,keyasint"` // lamports that the payer spent in addition to the payment

	Read []string `cbor:"8,keyasint,omitempty"` // transactions above Slot that are accounted for already

	Stirred uint64 `cbor:"9,keyasint,omitempty"` // height at which the marker's state last put the owner into the backlog

	// Forged is true if somebody else has used the payer's retired key on the marker. They can create and
	// remove it, so only its history tells whether the number was paid.
	Forged bool `cbor:"10,keyasint,omitempty"`
	// Late is the height above which a transaction of that key was disregarded, or 0 if none was.
	Late uint64 `cbor:"11,keyasint,omitempty"`
	// Payment describes the planned payment with which that key's transactions were compared.
	Payment string `cbor:"12,keyasint,omitempty"`

	Marks bookmarks `cbor:"13,keyasint,omitempty"`
	// Attempts is how many attempts were known when transactions were first skipped for their signatures, or 0.
	Attempts uint64 `cbor:"14,keyasint,omitempty"`
	// Unknown is true if the known attempts do not explain the marker, so that no transaction is skipped.
	Unknown bool `cbor:"15,keyasint,omitempty"`
}

// explains reports whether the history read so far agrees with the state of the marker.
func (n *number) explains(marked bool) bool { return n.Forged || marked == (n.TxID != "") }

// parallelPayouts is how many markers' histories a step reads at once. Each takes four calls. One after the other, those
// of a burst would outlast their attempts at a distant endpoint.
const parallelPayouts = 8

// openNumber is an anchor that is paid or has expired, with the progress of one step on it.
type openNumber struct {
	chains.Anchor
	newest     ledger.Attempt
	dead       uint64 // No attempt can be executed above this height.
	paid, over bool   // by the marker's state, and by the height

	at   int    // in state.Numbers
	read number // a copy of that entry, because a guardian's view can have an anchor twice
	err  error  // of reading the marker's history
}

// numbers reports the outcome of each anchor. The state of the marker decides whether it was paid, unless the
// marker is forged. The history supplies the transaction that paid and the cost of all attempts.
func (r *reading) numbers(ctx context.Context, v chains.View, markers []*account) (out []chains.SeenSpend, err error) {
	open, err := r.openNumbers(v, markers)
	if err != nil {
		return nil, err
	}
	progressed := r.readHistories(ctx, open)
	for _, o := range open {
		n := &o.read
		r.s.Numbers[o.at] = *n
		switch unreachable := errors.Is(o.err, chains.ErrTransport); {
		case o.err != nil && ctx.Err() != nil, unreachable && !progressed:
			return nil, fmt.Errorf("history of number %s: %w", o.Name, o.err)
		case unreachable, errors.Is(o.err, errNotRead):
			continue // failing the step would discard what was read
		case o.err != nil: // The history is read again later, and must not block the other anchors.
			r.ignored = append(r.ignored, chains.Ignored{Address: o.Name, Reason: "cannot read its history: " + o.err.Error()})
			continue
		case !n.explains(o.paid):
			if o.paid && o.over {
				r.ignored = append(r.ignored, chains.Ignored{Address: o.Name, Reason: "it is paid, but the payment has not been found in the chain node's history"})
			}
			continue // The node's history has not caught up with its state.
		}
		paid := n.TxID != ""
		seen := chains.SeenSpend{
			Anchor: o.Name, Batch: o.Batch, Attempt: o.newest.K, TxID: n.TxID, Height: n.Height, Block: n.Block,
			Final: o.over && n.Whole > o.dead || o.Prompt && paid && !n.Forged,
		}
		switch {
		case seen.Final && paid:
			seen.Outcome, seen.Fee = ledger.OutcomePaid, n.Cost
		case seen.Final:
			seen.Outcome, seen.Fee, seen.Height = ledger.OutcomeExpired, n.Cost, o.dead
		case !paid:
			continue
		}
		seen.Depth = r.head.Height - min(seen.Height, r.head.Height) + 1
		out = append(out, seen)
	}
	return out, nil
}

// openNumbers returns the anchors that are paid or have expired, and gives each an entry in the state.
func (r *reading) openNumbers(v chains.View, markers []*account) (open []*openNumber, err error) {
	for i, a := range v.Anchors {
		if len(a.Attempts) == 0 {
			continue
		}
		newest := slices.MaxFunc(a.Attempts, func(a, b ledger.Attempt) int { return int(a.K) - int(b.K) })
		if newest.Numbered == nil {
			return nil, fmt.Errorf("batch %d attempt %d: %w", a.Batch, newest.K, chains.ErrAttempt)
		}
		dead := newest.Numbered.Height + life
		paid, over := markers[i].space() > 0, r.head.Height > dead
		if !paid && !over {
			continue
		}
		at := slices.IndexFunc(r.s.Numbers, func(n number) bool { return n.Anchor == a.Name })
		if at < 0 {
			at = len(r.s.Numbers)
			r.s.Numbers = append(r.s.Numbers, number{Anchor: a.Name})
		}
		n := &r.s.Numbers[at]
		// A transaction that was disregarded may be an attempt which the view lacked then.
		if n.Late != 0 && n.Late != dead || over && n.Attempts != 0 && n.Attempts != newest.K+1 {
			*n = number{Anchor: a.Name}
		}
		if p := newest.Numbered; r.retired(p.Payer.Address) {
			payment := fmt.Sprintf("%s/%s/%s/%s", p.Owner.Address, p.To, p.Token, p.Amount)
			if n.Payment != "" && n.Payment != payment { // Another history has given the number to another payout.
				*n = number{Anchor: a.Name}
			}
			n.Payment = payment
		}
		// The coins have moved even if the marker's history cannot be read. The owner's history is
		// read again at the end, because it may have lagged behind the state the first time.
		if paid && (n.Stirred == 0 || over && n.Stirred <= dead) {
			n.Stirred = r.head.Height
			r.stir(newest.Numbered)
		}
		open = append(open, &openNumber{Anchor: a, newest: newest, dead: dead, paid: paid, over: over, at: at, read: *n})
	}
	return open, nil
}

// errNotRead marks a history that was left for the next step.
var errNotRead = errors.New("not read")

// readHistories continues to read the histories that are not complete yet, and reports whether it has read any
// transaction. It reads the first one alone, so that a step makes progress under a tight rate limit. It begins no
// further one after stepTime, because a second endpoint can confirm a step only while its blockhash is valid.
func (r *reading) readHistories(ctx context.Context, open []*openNumber) (progressed bool) {
	unread := slices.DeleteFunc(slices.Clone(open), func(o *openNumber) bool {
		return o.read.explains(o.paid) && (!o.over || o.read.Whole > o.dead)
	})
	if len(unread) == 0 {
		return false
	}
	var mu sync.Mutex // guards r and progressed
	var unreachable atomic.Bool
	read := func(o *openNumber) {
		own := &reading{c: r.c, head: r.head, heights: map[uint64]spot{r.head.Slot: r.head}, markers: len(unread), retired: r.retired}
		n, known := &o.read, o.read.TxID
		n.Read = slices.Clone(n.Read)
		if o.err = own.attempts(ctx, o); errors.Is(o.err, chains.ErrTransport) {
			unreachable.Store(true)
		}
		mu.Lock()
		defer mu.Unlock()
		if o.err == nil || n.TxID != known { // a call that fails may have found the payment first
			r.stir(o.newest.Numbered)
		}
		maps.Copy(r.heights, own.heights)
		progressed = progressed || own.progressed
	}
	read(unread[0])
	var work errgroup.Group
	work.SetLimit(parallelPayouts)
	began := time.Now()
	for _, o := range unread[1:] {
		work.Go(func() error {
			if o.err = errNotRead; !unreachable.Load() && time.Since(began) < stepTime {
				read(o)
			}
			return nil
		})
	}
	_ = work.Wait() // Each anchor keeps its own error.
	return progressed
}

// earliest returns a height above which all attempts of a payout were executed. The ledger keeps only
// the newest attempt, so the height is counted back by the time since the first was planned.
func earliest(newest ledger.Attempt) uint64 {
	p := newest.Numbered
	blocks := (newest.Millis - min(p.Created, newest.Millis)) / leastSlotMillis
	return p.Height - min(blocks, p.Height)
}

// attempts continues to read a marker's history. Only attempts of this payout number count, because anyone
// can name the marker, and another of the cluster's payouts may even pay it.
//
// It fails if the node has pruned blocks that are unread and may contain an attempt. The fees paid in them
// would be missing from the cost.
func (r *reading) attempts(ctx context.Context, o *openNumber) (err error) {
	defer endpoint.Contain(&err)
	n, planned, paid, dead := &o.read, o.newest.Numbered, o.paid, o.dead
	payer, marker, err := parseAnchor(n.Anchor)
	if err != nil {
		return err
	}
	left := max(stepTransactions/max(r.markers, 1), 1) // each open payout has an equal share
	next, err := r.nextAttempts(ctx, o, payer, marker, left)
	if err != nil {
		return err
	}
	if err := r.c.node.keepsAbove(ctx, n.Slot, earliest(o.newest)); err != nil {
		return err
	}
	for _, m := range next.wanted {
		if slices.Contains(n.Read, m.ID) {
			continue
		}
		if left--; left < 0 {
			return nil
		}
		if err := r.attempt(ctx, n, planned, payer, m.ID, dead); err != nil {
			return err
		}
		n.Read, r.progressed = append(n.Read, m.ID), true
	}
	switch {
	case !next.all && len(next.wanted) == 0 && !next.skipped: // Only a bookmark was added.
	case !next.all:
		n.Slot = next.upto
		n.Read = slices.DeleteFunc(n.Read, func(id string) bool {
			return slices.ContainsFunc(next.wanted, func(m mention) bool { return m.ID == id })
		})
		// Anyone can keep the history growing, so the outcome must not wait for its end.
		if n.explains(paid) && r.head.Height > dead {
			b, err := r.block(ctx, n.Slot)
			if err != nil {
				return err
			}
			n.Whole = b.Height
		}
	case n.explains(paid):
		n.Slot, n.Whole, n.Read, n.Marks = r.head.Slot, r.head.Height, nil, nil
	}
	return nil
}

// attempt adds a transaction to n if it is an attempt of that number. An error leaves n unchanged.
func (r *reading) attempt(ctx context.Context, n *number, planned *ledger.NumberedTx, payer solana.PublicKey, id string, dead uint64) error {
	t, err := r.c.node.transaction(ctx, id)
	if err != nil {
		return err
	}
	o, err := parse(t.message)
	if t.message == nil && slices.Contains(t.signers, payer) && !r.retired(payer.String()) {
		return fmt.Errorf("%w: %s has signed %s", chains.ErrUndecodable, payer, id)
	}
	ours := err == nil && o.payer == payer && ledger.NumberedAnchor(payer.String(), o.number) == n.Anchor
	if r.retired(payer.String()) && slices.Contains(t.signers, payer) {
		canonical := err == nil && r.c.encodes(o, t.message)
		if canonical && !ours {
			return nil // The payment of another number cannot allocate this marker.
		}
		b, err := r.block(ctx, t.Slot)
		if err != nil {
			return err
		}
		if b.Height > dead { // Members who read the history earlier have not seen it, and all must agree.
			n.Late = dead
		}
		ours = canonical && b.Height <= dead && o.carriesOut(planned)
		n.Forged = n.Forged || !ours && !t.failed()
	}
	if !ours {
		return nil
	}
	more := *n
	var sum fixed.Calc
	before, after := t.change(payer, solana.PublicKey{})
	had, has := fixed.New(before), fixed.New(after)
	if !t.failed() {
		if o.mint.IsZero() && o.owner == payer {
			has = sum.Add(has, fixed.New(o.amount))
		} else if o.mint.IsZero() && o.to == payer {
			had = sum.Add(had, fixed.New(o.amount))
		}
		b, err := r.block(ctx, t.Slot)
		if err != nil {
			return err
		}
		more.TxID, more.Height, more.Block = t.id, b.Height, b.Hash
	}
	more.Cost = sum.Add(more.Cost, sum.Sub(had, has))
	if err := sum.Err(); err != nil {
		return fmt.Errorf("%w: cost of number %s: %w", chains.ErrEndpoint, n.Anchor, err)
	}
	*n = more
	return nil
}

// encodes reports whether a message does what an order says, and nothing else.
func (c *Chain) encodes(o order, message []byte) bool {
	canonical, err := c.encode(o)
	return err == nil && bytes.Equal(canonical, message)
}

// carriesOut reports whether an order is the planned payment. An attacker with a leaked key could
// otherwise have a transfer to themselves taken for a sweep.
func (o order) carriesOut(planned *ledger.NumberedTx) bool {
	token := ""
	if !o.mint.IsZero() {
		token = o.mint.String()
	}
	return o.owner.String() == planned.Owner.Address && o.to.String() == planned.To && token == planned.Token && fixed.New(o.amount) == planned.Amount
}

// stir puts the purses of a payment's owner into the backlog, because a deposit may have offset the payment
// and left the balance unchanged.
func (r *reading) stir(p *ledger.NumberedTx) {
	owner, err := parseKey(p.Owner.Address)
	if err != nil {
		return
	}
	for _, purse := range r.c.purses(owner) {
		if _, known := r.s.held(purse.key); known {
			r.s.enqueue(purse)
		}
	}
}
