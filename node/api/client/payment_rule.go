package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// The rule of this file: a payment keeps its nonce until a node reports success, or a certified row shows that the
// nonce was used. No timer and no rejection can therefore make two attempts at one payment executable.
// sdk/src/payments.ts has the same rule, and docs/protocol/requests.md specifies it.

const (
	// storedResults is the number of results in an account's row.
	storedResults = 16
	// proofWait allows for the regular state root, which a node that has just started must wait for.
	proofWait = 90 * time.Second
	// briefProofWait allows for an extra state root and its certificate.
	briefProofWait = 3 * time.Second
	// resendSeconds is the least life that makes a recorded message worth resending.
	resendSeconds = 30
)

var (
	// ErrUncertified means that a payment cannot be prepared yet, because no node proves which of the account's nonces
	// are used. Nothing was signed, and the call can be repeated.
	ErrUncertified = errors.New("no node proves yet what became of the account's earlier requests, so nothing was signed: try again, or use another node")
	// ErrNonceGap means that an earlier attempt at a payment has a nonce that the account has not reached. Submit Cancel
	// requests until it has. Borrow and Withdraw do so themselves.
	ErrNonceGap = errors.New("an earlier signed request is waiting for an unused nonce, so nothing was signed: submit a Cancel request (coffer cancel), and try again")
)

// farNonceError refuses a payment while messages hold a nonce that is too far ahead to be reached with Cancel requests.
// Either the node reports a false nonce, or a release before 0.7.0 signed them at a lying node without a proof. Only the
// user can remove them, because only a node's word shows the gap, and a lie must not erase a record.
func farNonceError(attempts []record, due uint64) error {
	last := slices.MaxFunc(attempts, func(x, y record) int { return x.expires.Compare(y.expires) })
	return fmt.Errorf("an earlier signed request has nonce %d, far above the %d that this node reports, so nothing was signed: use another node. "+
		"If other operators' nodes agree, wait until the request has expired (%s), check the account's payouts, and remove the entries "+
		"with that nonce from the record of payments (for the command line, the .sent file beside the wallet)",
		last.nonce, due, last.expires.Format(time.RFC3339))
}

// AlreadyDone is the error of a payment that was not made, because an earlier one was or may have been executed
// although its caller got an error. Check the account before you pay again. IsCode knows it as ALREADY_DONE.
type AlreadyDone struct {
	Text   string   // the earlier message
	Result *Request // nil if the result is no longer known, and may have been a rejection

	sameKey bool // Repeating the call gives this error again.
}

func (e *AlreadyDone) Error() string {
	r := newRecord(Submission{Text: e.Text}, intent{})
	way := "try again"
	if e.sameKey {
		way = "use a new idempotency key"
	}
	if e.Result == nil {
		return fmt.Sprintf("your earlier %s request (%s) may have been executed, so nothing new was signed: check the account's payouts, and %s if you still want this one", r.action, r.id, way)
	}
	return fmt.Sprintf("your earlier %s request (%s) was executed, so nothing new was signed: %s if you want this one as well", r.action, r.id, way)
}

// Repeats reports whether the action is an earlier message for the same payment, which Sign and Submit use without
// a new signature. If executed is true, submitting it only finds its result, and a preview is meaningless.
//
// Without an idempotency key, the caller of an *Unsettled message may still resend it and count its success. Submitting
// a repetition of that message therefore returns its result in an *AlreadyDone.
func (a Action) Repeats() (repeats, executed bool) {
	return a.earlier != nil, a.earlier != nil && a.earlier.Outcome != nil
}

// errAgain asks untilCertified to start over at once, because the record has changed.
var errAgain = errors.New("the record of payments has changed")

// untilCertified repeats try while it lacks a proof, up to a limit.
func untilCertified(ctx context.Context, limit time.Duration, try func() error) error {
	until := time.Now().Add(limit)
	for pause := time.Duration(0); ; {
		switch err := try(); {
		case errors.Is(err, errAgain):
			continue
		case err != nil && pause > 0 && ctx.Err() != nil && !IsCode(err, "ALREADY_DONE"):
			return fmt.Errorf("%w (%w)", ErrUncertified, ctx.Err())
		case !errors.Is(err, ErrUncertified) || time.Now().After(until):
			return err
		}
		pause = min(max(2*pause, 100*time.Millisecond), 500*time.Millisecond)
		if err := sleep(ctx, pause); err != nil {
			return fmt.Errorf("%w (%w)", ErrUncertified, err)
		}
	}
}

// prepare composes a message, and gives it the nonce that the rule demands.
func (c *Client) prepare(ctx context.Context, cmd address.Command, asked intent) (a Action, err error) {
	if key := asked.in(ctx).Key; key != "" && opensLoan(cmd.Action) {
		if err := c.payments.update(ctx, func(list []record) []record { return withoutOutcome(list, key) }); err != nil {
			return Action{}, err
		}
	}
	err = untilCertified(ctx, proofWait, func() error {
		var cl *Cluster
		if a, cl, err = c.compose(ctx, cmd); err != nil {
			return err
		}
		a.intent = asked.in(ctx)
		a.intent.leastLoan = cmd.Nonce
		return c.place(ctx, cl, &a)
	})
	if err != nil {
		return Action{}, err
	}
	a.placed = a.Command.Nonce
	c.payments.notePrepared(a)
	_, err = a.grammar.Parse(a.Text)
	return a, err
}

// withoutOutcome makes a key's loan need a new proof, because it may have been pruned and have left its ID to another.
func withoutOutcome(list []record, key string) []record {
	for i, r := range list {
		if r.Key == key && opensLoan(r.action) && r.Outcome != nil {
			list[i].Outcome, list[i].Rejected = nil, true // Its signature is gone, so it cannot be resent.
		}
	}
	return list
}

// place changes a composed action, which has the nonce that the node reports, according to the record.
func (c *Client) place(ctx context.Context, cl *Cluster, a *Action) error {
	next := newRecord(Submission{Text: a.Text}, a.intent)
	if !next.tracked() {
		return nil
	}
	attempts, err := c.attemptsBefore(ctx, &next)
	if err != nil {
		return err
	}
	if len(attempts) == 0 {
		if next.isPayment() && !opensLoan(next.action) && next.nonce < c.payments.certifiedNonce(next.account, 0) {
			return ErrUncertified
		}
		if err := c.checkFreshNonce(ctx, &next); err != nil {
			return err
		}
		return c.renderApart(ctx, a)
	}
	held := attempts[0]
	due, done, err := c.outcomeOf(ctx, attempts, &next)
	switch {
	case err != nil:
		return err
	case done != nil:
		return c.conclude(ctx, a, done, &next)
	case !opensLoan(held.action) && due+storedResults < held.nonce && next.isPayment():
		return farNonceError(attempts, due)
	case !opensLoan(held.action) && due < held.nonce && next.isPayment():
		return ErrNonceGap
	case !opensLoan(held.action) && due < held.nonce:
		return nil
	}
	for _, r := range slices.Backward(attempts) {
		old, err := a.grammar.Parse(r.Text)
		if err == nil && r.repeats(&next) && r.asksSame(&next) && !r.Rejected && old.Expires > cl.LedgerTime.Unix()+resendSeconds && withinLimits(old, &a.Command) {
			return a.become(&r)
		}
	}
	a.Command.Nonce = held.nonce
	if a.Command.Account, err = ParseAccount(held.account); err != nil {
		return err
	}
	return c.renderApart(ctx, a)
}

// withinLimits reports whether an earlier message allows no more than the command that repeats it.
func withinLimits(old, next *address.Command) bool {
	atMost := func(x, y address.Amount) bool { return number(x.Units).Cmp(number(y.Units)) <= 0 }
	return atMost(old.MaxFee, next.MaxFee) && atMost(next.Terms.MinPrice, old.Terms.MinPrice) && old.Terms.Until <= next.Terms.Until
}

// renderApart renders the action with an expiry that makes its message differ from those of other keys. Two payments
// with the same message would be executed as one.
func (c *Client) renderApart(ctx context.Context, a *Action) error {
	return c.payments.update(ctx, func(list []record) []record {
		for ; ; a.Command.Expires++ {
			a.Text = a.grammar.Render(&a.Command)
			a.ID = TextID(a.Text)
			earlier, prepared := c.payments.intentOf(a.ID)
			if (!prepared || earlier.Key == a.intent.Key) && !slices.ContainsFunc(list, func(r record) bool { return r.id == a.ID && r.Key != a.intent.Key }) {
				return list
			}
		}
	})
}

// become makes the action a recorded message.
func (a *Action) become(r *record) error {
	cmd, err := a.grammar.Parse(r.Text)
	if cmd == nil {
		return fmt.Errorf("read the earlier request %s: %w", r.id, err)
	}
	a.Command, a.Text, a.ID, a.earlier, a.longest = *cmd, r.Text, r.id, r, true
	return nil
}

// attemptsBefore is Payments.holding, after it has tried to settle the payments whose results are about to leave the row.
func (c *Client) attemptsBefore(ctx context.Context, next *record) (attempts []record, err error) {
	var aging bool
	read := func(list []record) []record {
		aging = slices.ContainsFunc(list, func(r record) bool {
			return r.series == next.series && r.isPayment() && r.Outcome == nil && !opensLoan(r.action) && r.nonce+storedResults/2 <= next.nonce
		})
		attempts = c.payments.holding(list, next)
		return list
	}
	if err := c.payments.update(ctx, read); err != nil || !aging {
		return attempts, err
	}
	brief, cancel := context.WithTimeout(ctx, stragglerWait)
	defer cancel()
	if err := c.settle(ctx, next.account, c.certifiedRow(brief, next.account)); err != nil {
		return nil, err
	}
	return attempts, c.payments.update(ctx, read)
}

// holding returns the recorded messages that hold the nonce which next must take. That is the nonce of an earlier
// attempt at the same payment. Without one, next may be any open payment with changed terms, so it gets the highest
// open nonce, once the lower ones are settled.
func (p *Payments) holding(list []record, next *record) []record {
	var own, open []record
	for _, r := range list {
		if r.series != next.series || opensLoan(r.action) && r.nonce < next.leastLoan && r.Key == "" {
			continue
		}
		concurrent := p.isPosting(r.id)
		if (r.Relayed || next.Relayed) && !r.repeats(next) {
			continue
		}
		if r.repeats(next) && (!concurrent || r.Key != "") {
			own = append(own, r)
		} else if next.isPayment() && r.isPayment() && !r.Reported && !concurrent && (r.Key == "" || next.Key == "") {
			open = append(open, r)
		}
	}
	byNonce := func(x, y record) int { return cmp.Compare(x.nonce, y.nonce) }
	var held record
	switch settled := slices.IndexFunc(open, func(r record) bool { return r.Outcome != nil }); {
	case len(own) > 0:
		held = slices.MinFunc(own, byNonce)
	case settled >= 0:
		held = open[settled]
	case len(open) == 0:
	case opensLoan(next.action) || slices.MinFunc(open, byNonce).nonce < next.nonce:
		held = slices.MinFunc(open, byNonce)
	default:
		held = slices.MaxFunc(open, byNonce)
	}
	return slices.DeleteFunc(append(own, open...), func(r record) bool { return !r.competes(&held) })
}

// outcomeOf finds out what became of the messages with one nonce. It returns the one that was or may have been
// executed, or else the nonce that the node reports as due if that is not above theirs.
func (c *Client) outcomeOf(ctx context.Context, attempts []record, next *record) (due uint64, done *record, err error) {
	held := attempts[0]
	for i, r := range attempts {
		if r.Outcome != nil && (done == nil || r.Outcome.Code != "") {
			done = &attempts[i]
		}
	}
	if done != nil && done.Outcome.Code != "" {
		return 0, done, nil
	}
	if done != nil { // The result has left the row, but the node's history may have it.
		found, _ := c.lookUp(ctx, attempts)
		return 0, cmp.Or(found, done), nil
	}
	if due = next.nonce; opensLoan(held.action) {
		due, err = c.dueNonce(ctx, held.account)
	}
	if err != nil || due <= held.nonce {
		return due, nil, err
	}
	if !next.isPayment() {
		done, err = c.believeNode(ctx, attempts)
		return 0, done, err
	}
	row := c.certifiedRow(ctx, held.account)
	if err := c.settle(ctx, held.account, row); err != nil || row.Nonce > held.nonce {
		return 0, nil, cmp.Or(err, errAgain)
	}
	return 0, nil, ErrUncertified
}

// believeNode is outcomeOf for requests that are not payments, which need no proof. It forgets the messages unless the
// node reports that one was executed.
func (c *Client) believeNode(ctx context.Context, attempts []record) (*record, error) {
	if done, err := c.lookUp(ctx, attempts); done != nil || err != nil {
		return done, err
	}
	return nil, cmp.Or(c.payments.update(ctx, func(list []record) []record {
		return slices.DeleteFunc(list, func(r record) bool {
			return slices.ContainsFunc(attempts, func(a record) bool { return a.id == r.id })
		})
	}), errAgain)
}

// lookUp asks the node which of the messages was executed.
func (c *Client) lookUp(ctx context.Context, attempts []record) (done *record, err error) {
	for _, r := range slices.Backward(attempts) {
		var found Request
		switch err := c.Get(ctx, "/v1/requests/"+r.id, url.Values{"account": {r.account}, "wait": {"0s"}}, &found); {
		case IsCode(err, "UNKNOWN_REQUEST"):
		case err != nil:
			return nil, err
		case found.succeeded():
			found.ID, found.Account, r.Outcome = r.id, r.account, &found
			return &r, nil
		}
	}
	return nil, nil
}

// dueNonce returns the account's next nonce according to the node. It is 0 if the account does not exist.
func (c *Client) dueNonce(ctx context.Context, account string) (uint64, error) {
	a, err := c.Account(ctx, account)
	if IsCode(err, "UNKNOWN_ACCOUNT") {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return a.NextNonce, nil
}

// settle applies an account's certified row to the records whose nonce it shows as used.
func (c *Client) settle(ctx context.Context, account string, row ledger.Account) error {
	c.payments.certifiedNonce(account, row.Nonce)
	return c.payments.update(ctx, func(list []record) []record {
		var kept []record
		for _, r := range list {
			if r.account != account || r.Outcome != nil || r.nonce >= row.Nonce {
				kept = append(kept, r)
			} else if r.Outcome = r.outcomeIn(row, list); r.Outcome != nil {
				r.Submission = Submission{Text: r.Text}
				kept = append(kept, r)
			}
		}
		return kept
	})
}

// outcomeIn reads the message's result from a row whose nonce is higher. It is nil if the message can never have been
// executed, and has no code if the row cannot tell.
func (r *record) outcomeIn(row ledger.Account, list []record) *Request {
	i := slices.IndexFunc(row.Results, func(s ledger.Stored) bool { return s.Nonce == r.nonce })
	switch {
	case opensLoan(r.action) && r.expires.Unix() < int64(row.Opened/1000): // Any loan that it opened was pruned.
		return nil
	case i < 0 && len(row.Results) < storedResults: // The account was pruned in between, so it never had funds.
		return nil
	case i < 0:
		return &Request{}
	case row.Results[i].Code != ledger.OK:
		return nil
	case hex.EncodeToString(row.Results[i].Text[:]) == r.id:
		s := row.Results[i]
		return &Request{ID: r.id, Account: r.account, Nonce: r.nonce, Phase: "applied", Code: string(s.Code), LogIndex: s.Height, Outflow: s.Outflow}
	case opensLoan(r.action) && !row.Credited && r.expires.Unix() > int64(row.Opened/1000)+maxLifetimeSeconds:
		return &Request{} // The row may be that of an earlier loan, which was pruned and left its ID to this one.
	case r.Crowded && !slices.ContainsFunc(list, func(o record) bool { return o.id == hex.EncodeToString(row.Results[i].Text[:]) }):
		return &Request{}
	}
	return nil
}

// conclude ends the preparation of next after an earlier message was or may have been executed. The same payment
// becomes that message, whose submission returns the result. Any other fails, which also tells its caller.
func (c *Client) conclude(ctx context.Context, a *Action, done, next *record) error {
	failure := &AlreadyDone{Text: done.Text, sameKey: next.Key != "" && done.Key == next.Key}
	if done.Outcome.Code != "" {
		if done.repeats(next) && done.asksSame(next) && (!done.Reported || done.Key != "") {
			return a.become(done)
		}
		failure.Result = done.Outcome
		c.SawWrite(done.Outcome.LogIndex)
	}
	if err := c.payments.update(ctx, func(list []record) []record { return reported(list, done, next) }); err != nil {
		return err
	}
	return failure
}

// executedUnder returns the account's message with a key that was or may have been executed, or nil. It waits only
// briefly for a proof.
func (c *Client) executedUnder(ctx context.Context, account, key string) (done *record, err error) {
	err = untilCertified(ctx, briefProofWait, func() error {
		var attempts []record
		err := c.payments.update(ctx, func(list []record) []record {
			attempts = slices.DeleteFunc(slices.Clone(list), func(r record) bool { return r.Key != key })
			return list
		})
		if err != nil || len(attempts) == 0 {
			return err
		}
		next := attempts[0]
		if _, err = c.Cluster(ctx); err == nil { // It compares the node with the pin.
			next.nonce, err = c.dueNonce(ctx, account)
		}
		if err == nil {
			_, done, err = c.outcomeOf(ctx, attempts, &next)
		}
		return err
	})
	if done != nil {
		c.payments.answer(ctx, done.id, nil)
	}
	return done, err
}

// checkFreshNonce keeps a payment's nonce less than storedResults above the certified one. That bounds the gap that a
// node can open, and lets the client see each result before its own payments push it out of the row.
func (c *Client) checkFreshNonce(ctx context.Context, next *record) error {
	near := func(nonce uint64) bool { return next.nonce < nonce+storedResults }
	if !next.isPayment() || opensLoan(next.action) || near(c.payments.certifiedNonce(next.account, 0)) {
		return nil
	}
	row := c.certifiedRow(ctx, next.account)
	if err := c.settle(ctx, next.account, row); err != nil || near(row.Nonce) {
		return cmp.Or(err, errAgain)
	}
	return ErrUncertified
}

// fillingGaps prepares a payment, after it has used up any lower nonces with Cancel requests.
func (c *Client) fillingGaps(ctx context.Context, s Signer, account string, prepare func() (Action, error)) (Action, error) {
	for range 2 * storedResults {
		if a, err := prepare(); !errors.Is(err, ErrNonceGap) {
			return a, err
		}
		id, err := ParseAccount(account)
		if err != nil {
			return Action{}, err
		}
		cancel, err := c.Prepare(ctx, address.Command{Action: address.ActionCancel, Signer: s.ID(), Account: id})
		if err == nil {
			_, err = c.Submit(ctx, s, cancel)
		}
		if err != nil && !IsCode(err, "BAD_NONCE") { // Its type must not suggest that the payment was sent or rejected.
			return Action{}, fmt.Errorf("%w\nThe Cancel request failed: %s", ErrNonceGap, err.Error())
		}
	}
	return Action{}, ErrNonceGap
}
