package client

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
)

// Reasons for postponing a withdrawal that are not codes of the ledger.
const (
	SkipWithdrawalFee    = "WITHDRAWAL_FEE"    // the fee is too large a part of the amount
	SkipWithdrawalFailed = "WITHDRAWAL_FAILED" // a liquidation could not be previewed or signed with it
)

// maxWithdrawalFeeBps bounds the maximum fee of a separate withdrawal. It is a fifth of a liquidation
// bonus of 5%, so small amounts accumulate and a spike in network fees is waited out.
const maxWithdrawalFeeBps = 100

// Withdrawn is an accepted withdrawal of seized collateral that had stayed supplied. Amounts are base units.
type Withdrawn struct {
	Pool      string `json:"pool"`
	Amount    string `json:"amount"` // including the fee
	MaxFee    string `json:"maxFee"`
	Remaining string `json:"remaining"` // seized collateral that is still supplied
	Outflow   uint64 `json:"outflow"`
	Request   string `json:"request"`
	LogIndex  uint64 `json:"logIndex"`
}

// backlog separates the seized collateral in one pool from the operator's capital. Every decrease of the
// supply counts against the seized collateral first, regardless of its cause, and every increase that the
// liquidator did not cause is capital. An error therefore leaves too much supplied.
//
// It is kept in memory only. A saved amount could not be trusted after a restart, because the operator may
// have withdrawn the collateral and supplied capital in the meantime.
type backlog struct {
	seized   *big.Int // collateral that is still supplied
	expected *big.Int // the supply at the last reading, with the liquidator's own changes since then
	payouts  []uint64 // withdrawals that are neither paid nor refunded

	key string // the idempotency key of the next withdrawal, which stays until that is executed
}

// add records a change of the supply that the liquidator caused. It may be negative.
func (b *backlog) add(units *big.Int) {
	b.seized = excess(b.seized, new(big.Int).Neg(units))
	b.expected = new(big.Int).Add(b.expected, units)
}

// observe records a reading of the supply.
func (b *backlog) observe(supplied *big.Int) {
	b.seized = lesser(excess(b.seized, excess(b.expected, supplied)), supplied)
	b.expected = supplied
}

// AwaitingWithdrawal returns the seized collateral that is still supplied and due to be withdrawn,
// in base units by pool. A new Liquidator knows nothing of it, and treats it as capital.
func (l *Liquidator) AwaitingWithdrawal() map[string]string {
	amounts := map[string]string{}
	for pool, b := range l.backlogs {
		if b.seized.Sign() > 0 {
			amounts[pool] = b.seized.String()
		}
	}
	return amounts
}

// recordSeizure records an applied liquidation or fill, and the payout that it created, if any.
func (l *Liquidator) recordSeizure(o offer, outflow uint64) {
	if l.OnWithdraw != nil && l.WithdrawTo[o.Collateral] != "" {
		if l.backlogs == nil {
			l.backlogs = map[string]*backlog{}
		}
		b := l.backlogs[o.Collateral]
		if b == nil {
			b = &backlog{seized: new(big.Int), expected: o.held}
			l.backlogs[o.Collateral] = b
		}
		b.add(o.gained)
		if outflow != 0 {
			b.payouts = append(b.payouts, outflow)
		}
	}
	l.recordPayment(o)
}

// recordPayment records the supply that an applied trade has spent.
func (l *Liquidator) recordPayment(o offer) {
	if b := l.backlogs[o.Debt]; b != nil {
		b.add(new(big.Int).Sub(o.suspended, o.repaid))
	}
}

// withdrawBacklogs requests the next part of each pool's backlog. A failure in one pool does not stop the others.
func (r *round) withdrawBacklogs(ctx context.Context, skipped func(Skipped)) error {
	var errs []error
	for _, pool := range slices.Sorted(maps.Keys(r.backlogs)) {
		subject := Skipped{Withdrawal: pool}
		why, err := r.withdrawBacklog(ctx, pool, r.backlogs[pool])
		var refused *Problem
		switch {
		case errors.As(err, &refused) && refused.LogIndex != 0:
			r.rest(subject, refused, skipped)
		case err != nil:
			errs = append(errs, err)
		default:
			why.Withdrawal = pool
			r.skip(why, skipped)
		}
	}
	return errors.Join(errs...)
}

// withdrawBacklog requests one withdrawal if it can. why has a code if an obstacle postpones it.
// It waits for the pool's earlier payouts, so that it does not fill the queue ahead of other users.
func (r *round) withdrawBacklog(ctx context.Context, pool string, b *backlog) (why Skipped, err error) {
	if r.OnWithdraw == nil || r.WithdrawTo[pool] == "" {
		return why, nil
	}
	if b.key == "" {
		b.key = rand.Text()
	} else if err := r.recognizeWithdrawal(ctx, pool, b); err != nil {
		return why, err
	}
	own, err := r.reconcile(ctx, pool, b)
	if err != nil {
		return why, err
	}
	if b.seized.Sign() == 0 && len(b.payouts) == 0 {
		delete(r.backlogs, pool)
		return why, nil
	}
	_, resting := r.resting[Skipped{Withdrawal: pool}.key()]
	if resting || len(b.payouts) > 0 || b.seized.Cmp(number(r.pool(pool).MinWithdraw)) < 0 {
		return why, nil
	}
	amount := b.seized // If nothing can be withdrawn, the preview of this amount names the reason.
	if p := positionIn(own.Positions, pool); number(p.MaxWithdraw).Sign() > 0 {
		amount = lesser(amount, number(own.withMargin(p.MaxWithdraw, p.MaxWithdrawLimit)))
	}
	a, why, err := r.prepareWithdrawal(WithIdempotencyKey(ctx, b.key), pool, amount)
	if err != nil || why.Code != "" {
		return why, err
	}
	q, err := r.Client.Submit(ctx, r.Signer, a)
	if err == nil {
		r.recordWithdrawal(pool, b, &a.Command, q)
	}
	return why, err
}

// reconcile brings a backlog up to date with the account, and returns the account's balances.
// It reads them again after a refund, so that they include exactly the refunds that it has counted.
func (r *round) reconcile(ctx context.Context, pool string, b *backlog) (Health, error) {
	for {
		own, err := r.Client.Account(ctx, r.Account)
		if err != nil {
			return Health{}, err
		}
		refunded, err := r.closePayouts(ctx, b)
		if err != nil {
			return Health{}, err
		}
		if !refunded {
			b.observe(number(positionIn(own.Health.Positions, pool).Supplied))
			return own.Health, nil
		}
	}
}

// closePayouts forgets the payouts that have ended, and returns the refunded ones to the backlog.
func (r *round) closePayouts(ctx context.Context, b *backlog) (refunded bool, err error) {
	for i, id := range slices.Backward(b.payouts) {
		o, err := r.Client.Outflow(ctx, id)
		switch {
		case IsCode(err, "UNKNOWN_OUTFLOW"): // It ended too long ago to tell how.
		case err != nil:
			return refunded, err
		case o.State == "REFUNDED":
			b.add(number(o.Gross))
			refunded = true
		case !o.Paid:
			continue
		}
		b.payouts = slices.Delete(b.payouts, i, i+1)
	}
	return refunded, nil
}

// prepareWithdrawal prepares and previews a withdrawal. why has a code if it should not be sent.
func (r *round) prepareWithdrawal(ctx context.Context, pool string, amount *big.Int) (a Action, why Skipped, err error) {
	if code := r.pool(pool).PayoutFee.Unknown; code != "" {
		return a, Skipped{Code: code}, nil
	}
	a, err = r.Client.fillingGaps(ctx, r.Signer, r.Account, func() (Action, error) {
		return r.Client.PreparePayout(ctx, address.ActionWithdraw, r.Signer.ID(), r.Account, Payout{Pool: pool, Amount: amount.String(), To: r.WithdrawTo[pool]})
	})
	if errors.Is(err, address.ErrDestination) {
		return a, Skipped{Code: "DESTINATION_REFUSED"}, nil
	}
	if err != nil {
		return a, why, err
	}
	p, err := r.previewCommand(ctx, a.Command)
	if err != nil || p.Code != "OK" {
		return a, Skipped{Code: p.Code, Detail: p.Detail}, err
	}
	if number(a.Command.MaxFee.Units).Cmp(proportion(amount, big.NewInt(maxWithdrawalFeeBps), big.NewInt(10_000))) > 0 {
		why = Skipped{Code: SkipWithdrawalFee, Detail: "the maximum network fee is more than 1% of the amount"}
	}
	return a, why, nil
}

// recognizeWithdrawal records a withdrawal that was executed although its submission failed. Otherwise new capital
// could hide the decrease of the supply. An unknown result counts as executed, which leaves too much supplied.
func (r *round) recognizeWithdrawal(ctx context.Context, pool string, b *backlog) error {
	done, err := r.Client.executedUnder(ctx, r.Account, b.key)
	if done == nil {
		return err
	}
	cmd, err := r.grammar.Parse(done.Text)
	if err == nil {
		r.recordWithdrawal(pool, b, cmd, done.Outcome)
	}
	return err
}

// recordWithdrawal records an executed withdrawal.
func (r *round) recordWithdrawal(pool string, b *backlog, cmd *address.Command, q *Request) {
	b.key = rand.Text()
	b.add(new(big.Int).Neg(number(cmd.Amount.Units)))
	if !q.succeeded() {
		return
	}
	b.payouts = append(b.payouts, q.Outflow)
	key := Skipped{Withdrawal: pool}.key()
	delete(r.now, key)
	delete(r.said, key)
	r.OnWithdraw(Withdrawn{
		Pool: pool, Amount: cmd.Amount.Units, MaxFee: cmd.MaxFee.Units, Remaining: b.seized.String(), Outflow: q.Outflow, Request: q.ID, LogIndex: q.LogIndex,
	})
}
