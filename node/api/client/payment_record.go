package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	// maxFinished bounds the records that hold no nonce for other payments, which are mostly those of idempotency keys.
	maxFinished = 4096
	// maxPrepared bounds the prepared messages that are recognized by their text alone.
	maxPrepared = 4096
	// maxAttempts bounds the messages that are recorded for one nonce.
	maxAttempts = 64
)

// A PaymentStore keeps a client's record of payments across restarts.
type PaymentStore interface {
	// Update calls change with the stored bytes, which are empty at first, and durably stores the result. If several
	// processes use the store, it must exclude the others meanwhile.
	Update(ctx context.Context, change func(stored []byte) ([]byte, error)) error
}

// PaymentFile is a PaymentStore in a file that only one process uses. The file is absent while it would be empty.
type PaymentFile string

// Update implements PaymentStore.
func (f PaymentFile) Update(_ context.Context, change func([]byte) ([]byte, error)) error {
	before, err := os.ReadFile(string(f))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch after, err := change(before); {
	case err != nil:
		return fmt.Errorf("%s: %w", f, err)
	case slices.Equal(before, after):
		return nil
	case len(after) == 0:
		return os.Remove(string(f))
	default:
		return userfile.Write(string(f), after, userfile.Edit)
	}
}

// Payments is the record of the signed messages that may still be executed, and of idempotency keys. It keeps a
// repeated payment from being made twice. It is safe for concurrent use.
type Payments struct {
	store PaymentStore // nil: list is the record
	turn  chan struct{}
	list  []record

	mu        sync.Mutex
	posting   map[string]bool          // by request ID: its first submission has not ended yet
	certified map[string]uint64        // by account: the highest nonce in a verified row
	prepared  map[string]intent        // by request ID
	order     []string                 // of prepared, oldest first
	queues    map[string]chan struct{} // by account: held by Borrow, Withdraw and Claim
}

// NewPayments returns a record in a store, or in memory if store is nil.
func NewPayments(store PaymentStore) *Payments {
	return &Payments{
		store: store, turn: make(chan struct{}, 1),
		posting: map[string]bool{}, certified: map[string]uint64{}, prepared: map[string]intent{}, queues: map[string]chan struct{}{},
	}
}

// KeepPayments replaces the client's own record, which is in memory. Call it before the first request. A program that
// repeats a payment at another node must give the clients of all nodes the same record.
func (c *Client) KeepPayments(p *Payments) { c.payments = p }

type keyInContext struct{}

// WithIdempotencyKey names the request that is prepared with the returned context. Requests of one
// account with the same key are executed at most once, even if a node falsely reports success, and a repetition
// returns the first one's result. The key never leaves the client, which remembers the last 4,096.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, keyInContext{}, key)
}

// intent is what the caller has asked for beyond the text of a message.
type intent struct {
	Key string `json:"key,omitempty"`
	// TypedMax is true if the amount was given as max, which resolves to another number after the request.
	TypedMax bool `json:"typedMax,omitempty"`
	// PayeeAmount is the amount to which the fee was added. The sum changes with the fee quote.
	PayeeAmount string `json:"payeeAmount,omitempty"`

	leastLoan uint64 // The caller of a loan's opening excludes lower nonces.
}

func (i intent) in(ctx context.Context) intent {
	key, _ := ctx.Value(keyInContext{}).(string)
	i.Key = cmp.Or(i.Key, key)
	return i
}

// record is one signed message. Its JSON extends that of the .sent files of earlier releases.
type record struct {
	Submission
	intent
	// Rejected is true if a node's last answer was a rejection, so that nobody resends the message. It may be a lie.
	Rejected bool `json:"rejected,omitempty"`
	// Reported is true once the caller knows of its execution. It then concerns only a repetition of this payment.
	Reported bool `json:"reported,omitempty"`
	// Crowded is true if older messages with this nonce were dropped because of maxAttempts.
	Crowded bool `json:"crowded,omitempty"`
	// Relayed is true if this client did not choose the nonce. Anybody could have, so it binds only the message's key.
	Relayed bool `json:"relayed,omitempty"`
	// Outcome is the certified execution. Its Code is empty if the result had left the account's row.
	Outcome *Request `json:"outcome,omitempty"`

	message
}

// message holds the lines of a text that the rule needs. They are read without a grammar, which only a node could
// supply, and the text may belong to another cluster.
type message struct {
	id, action, account string
	nonce               uint64
	expires             time.Time
	unsigned            bool
	series              string // the cluster, and the account or else the signer whose nonces the message uses
	terms               string // the lines that are not renewed for each attempt
}

func newRecord(s Submission, i intent) record {
	r := record{Submission: s, intent: i}
	line := map[string]string{}
	for text := range strings.Lines(s.Text) {
		name, value, _ := strings.Cut(strings.TrimSuffix(text, "\n"), ": ")
		line[name] = value
		switch name {
		case "Account", "Nonce", "Expires", "Max fee", "Min price", "Offer expires":
		case "Amount":
			if !i.TypedMax && i.PayeeAmount == "" {
				r.terms += text
			}
		default:
			r.terms += text
		}
	}
	r.id, r.action, r.account, r.unsigned = TextID(s.Text), line["Action"], line["Account"], line["Salt"] != ""
	r.nonce, _ = strconv.ParseUint(line["Nonce"], 10, 64) // A node rejects a malformed text.
	r.expires, _ = time.Parse(time.RFC3339, line["Expires"])
	if r.series = line["Cluster"] + " " + r.account; opensLoan(r.action) {
		r.series = line["Cluster"] + " " + r.action + " " + line["Signer"]
	}
	return r
}

// tracked reports whether a message is recorded. Repeating the others is harmless.
func (r *record) tracked() bool {
	return r.account != "" && r.action != address.ActionCancel && r.action != address.ActionOpenAccount && !r.unsigned
}

// isPayment reports whether only a certified row can release the message's nonce. The node's word is enough for other
// requests, because a liquidation, a repayment or the removal of a stolen key must not wait.
func (r *record) isPayment() bool {
	return r.Key != "" || opensLoan(r.action) || r.action == address.ActionBorrow || r.action == address.ActionWithdraw || r.action == address.ActionReturnToken
}

// repeats reports whether two messages are attempts at the same payment.
func (r *record) repeats(other *record) bool {
	return r.series == other.series && r.Key == other.Key && (r.Key != "" || r.asksSame(other))
}

func (r *record) asksSame(other *record) bool {
	return r.terms == other.terms && r.TypedMax == other.TypedMax && r.PayeeAmount == other.PayeeAmount
}

// competes reports whether at most one of two messages can be executed.
func (r *record) competes(other *record) bool {
	return r.series == other.series && r.nonce == other.nonce
}

// update changes the record as one step. change must not block.
func (p *Payments) update(ctx context.Context, change func([]record) []record) error {
	release, err := acquire(ctx, p.turn)
	if err != nil {
		return err
	}
	defer release()
	if p.store == nil {
		p.list = change(p.list)
		return nil
	}
	return p.store.Update(ctx, func(stored []byte) ([]byte, error) {
		var list []record
		if len(stored) > 0 {
			if err := json.Unmarshal(stored, &list); err != nil {
				return nil, fmt.Errorf("the record of payments is damaged, so check the account's payouts before you remove it: %w", err)
			}
		}
		for i, r := range list {
			list[i].message = newRecord(r.Submission, r.intent).message
		}
		if list = change(list); len(list) == 0 {
			return nil, nil
		}
		return json.MarshalIndent(list, "", "  ")
	})
}

func acquire(ctx context.Context, lock chan struct{}) (release func(), err error) {
	select {
	case lock <- struct{}{}:
		return func() { <-lock }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// queue waits until the account's earlier calls of Borrow, Withdraw and Claim have ended.
func (p *Payments) queue(ctx context.Context, account string) (release func(), err error) {
	p.mu.Lock()
	if p.queues[account] == nil {
		p.queues[account] = make(chan struct{}, 1)
	}
	lock := p.queues[account]
	p.mu.Unlock()
	return acquire(ctx, lock)
}

func (p *Payments) isPosting(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.posting[id]
}

func (p *Payments) setPosting(r *record, on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.posting, r.id); on {
		p.posting[r.id] = true
	}
}

// notePrepared remembers a message that this client has given its nonce.
func (p *Payments) notePrepared(a Action) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.prepared[a.ID]; !known {
		p.order = append(p.order, a.ID)
	}
	if p.prepared[a.ID] = a.intent; len(p.order) > maxPrepared {
		delete(p.prepared, p.order[0])
		p.order = p.order[1:]
	}
}

func (p *Payments) intentOf(id string) (i intent, prepared bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i, prepared = p.prepared[id]
	return i, prepared
}

// certifiedNonce raises the account's highest certified nonce to at least n, and returns it.
func (p *Payments) certifiedNonce(account string, n uint64) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n > p.certified[account] {
		p.certified[account] = n
	}
	return p.certified[account]
}

// errOtherKey refuses a message that would seem to be protected by a key which had no say in its nonce.
var errOtherKey = errors.New("nothing was sent, because the request was not prepared with this idempotency key: prepare it again with the key")

// begin records a message before it is sent. The caller passes the result of sending it to end. A relayed
// message is recorded only if it has a key.
//
// The record may have changed since a payment was prepared, so begin refuses it unless it still has the right nonce.
func (p *Payments) begin(ctx context.Context, next record) (end func(error), err error) {
	if !next.tracked() {
		return func(error) {}, nil
	}
	var refusal error
	var concurrent bool // A message that was open before is no concurrent payment.
	err = p.update(ctx, func(list []record) []record {
		key, same := next.Key, slices.IndexFunc(list, func(r record) bool { return r.id == next.id })
		if same >= 0 {
			key = list[same].Key
		}
		switch held, given := p.holding(list, &next), next.intent.in(ctx).Key; {
		case given != "" && given != key:
			refusal = errOtherKey
		case same >= 0 || next.Relayed && key == "":
		case next.isPayment() && len(held) > 0 && !held[0].competes(&next):
			refusal = &Problem{Status: http.StatusConflict, Code: "BAD_NONCE", RequestID: next.id,
				Detail: "this request was not submitted, because an earlier payment with another nonce is still open: prepare it again"}
		default:
			concurrent = true
			p.setPosting(&next, true)
			return p.add(list, next)
		}
		return list
	})
	if refusal != nil {
		return nil, refusal
	}
	release := func() {
		if concurrent {
			p.setPosting(&next, false)
		}
	}
	if err != nil {
		release()
		return nil, fmt.Errorf("nothing was sent, because the signed request could not be recorded: %w", err)
	}
	return func(result error) {
		defer release()
		p.answer(ctx, next.id, result)
	}, nil
}

// add appends a record, and drops those that have become useless or exceed the limits.
func (p *Payments) add(list []record, next record) []record {
	attempts, finished := 1, 0
	var kept []record
	for _, r := range slices.Backward(list) {
		switch {
		case r.series == next.series && r.nonce < next.nonce && !r.isPayment() && !p.isPosting(r.id):
			continue
		case r.Reported || r.Relayed:
			if finished++; finished >= maxFinished {
				continue
			}
		case r.competes(&next) && r.Key == next.Key:
			next.Crowded = next.Crowded || r.Crowded
			if attempts++; attempts > maxAttempts {
				next.Crowded = true
				continue
			}
		}
		kept = append(kept, r)
	}
	slices.Reverse(kept)
	return append(kept, next)
}

// unsettledIn maps the ID of each message with an unknown result to the first record in memory that has it. Programs
// finish such a message at any of their clients, and its success must close that record too.
var unsettledIn sync.Map

// answer notes a node's answer to a message. Only success ends a payment's claim on its nonce.
func (p *Payments) answer(ctx context.Context, id string, result error) {
	if result == nil {
		if first, _ := unsettledIn.LoadAndDelete(id); first != nil && first != p {
			first.(*Payments).answer(ctx, id, nil)
		}
	} else if !isRejection(result) && p.store == nil {
		if _, known := unsettledIn.LoadOrStore(id, p); !known {
			time.AfterFunc(maxLifetimeSeconds*time.Second, func() { unsettledIn.Delete(id) })
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readWait)
	defer cancel()
	// A failure to store this only leaves the record open, which is safe.
	_ = p.update(ctx, func(list []record) []record {
		i := slices.IndexFunc(list, func(r record) bool { return r.id == id })
		if i < 0 {
			return list
		}
		if list[i].Rejected = isRejection(result); result == nil {
			done := list[i]
			return reported(list, &done, &done)
		}
		return list
	})
}

// reported notes that the caller who asked for next knows that done was executed. A key stays on record. So does a
// payment with other terms than next, because its own caller may still repeat it.
func reported(list []record, done, next *record) []record {
	for i, r := range list {
		if r.competes(done) && (r.repeats(done) || r.Outcome != nil && done.Outcome != nil) {
			list[i].Reported = true
		}
	}
	return slices.DeleteFunc(list, func(r record) bool { return r.Reported && r.Key == "" && r.competes(done) && r.repeats(next) })
}

// isRejection reports whether err is a node's final answer. It may be a lie.
func isRejection(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && !p.Retryable && p.Code != "INTERNAL"
}
