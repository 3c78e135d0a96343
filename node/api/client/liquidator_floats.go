package client

import (
	"context"
	"errors"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

// SkipDeficit is the reason for skipping a float offer whose tokens would become supply in a pool
// with a deficit. Such supply may never be withdrawn in full.
const SkipDeficit = "POOL_DEFICIT"

// Refilled is a fill of a float offer that was applied. Amounts are base units, as previewed right
// before it was signed.
type Refilled struct {
	Pool     string `json:"pool"`
	CoinPool string `json:"coinPool"`
	Paid     string `json:"paid"`   // in the chain's coin
	Bought   string `json:"bought"` // in the token
	Profit   string `json:"profit"` // USD · 10⁸ at the venues' or else the oracle's prices
	Request  string `json:"request"`
	LogIndex uint64 `json:"logIndex"`
}

// refillFloats fills each float offer as far as the account's supply of the chain's coin reaches.
func (r *round) refillFloats(ctx context.Context, skipped func(Skipped)) error {
	if r.OnRefill == nil {
		return nil
	}
	list, err := r.Client.FloatOffers(ctx)
	if err != nil {
		return err
	}
	for _, o := range list.Offers {
		subject := Skipped{FloatOffer: o.Pool}
		// Every offer begins below the minimum and grows with each fee, so that is not worth a report.
		if _, resting := r.resting[subject.key()]; resting || o.Code == "BELOW_MIN" {
			continue
		}
		done, why, err := r.refill(ctx, o)
		var refused *Problem
		switch {
		case errors.As(err, &refused) && refused.LogIndex != 0:
			r.rest(subject, refused, skipped)
		case err != nil:
			return err
		case why.Code != "":
			why.FloatOffer = o.Pool
			r.skip(why, skipped)
		default:
			r.OnRefill(done)
		}
	}
	return nil
}

// refill previews and sends one Refill float request. why has a code if the offer is skipped.
func (r *round) refill(ctx context.Context, o FloatOffer) (done Refilled, why Skipped, err error) {
	if why, err = r.ruleOut(ctx, o); err != nil || why.Code != "" {
		return done, why, err
	}
	units, gain, why, err := r.sizeRefill(ctx, o)
	if err != nil || why.Code != "" {
		return done, why, err
	}
	gain, priced := r.atVenuePrices(ctx, gain)
	if !priced {
		return done, Skipped{Code: SkipNoVenuePrice}, nil
	}
	if gain.profit.Cmp(r.least()) < 0 {
		return done, Skipped{Code: SkipUnprofitable}, nil
	}
	a, err := r.Client.PrepareRefill(ctx, r.Signer.ID(), r.Account, o.Pool, units)
	if err != nil {
		return done, why, err
	}
	q, err := r.Client.Submit(ctx, r.Signer, a)
	if err != nil {
		return done, why, err
	}
	r.recordPayment(gain)
	return Refilled{
		Pool: o.Pool, CoinPool: o.CoinPool, Paid: gain.repaid.String(), Bought: gain.gained.String(), Profit: gain.profit.String(),
		Request: q.ID, LogIndex: q.LogIndex,
	}, why, nil
}

// sizeRefill returns the amount to request and its previewed result. A request limits the tokens
// that are bought and not their cost, so 1% of the supply above a reserve is left for a price move.
func (r *round) sizeRefill(ctx context.Context, o FloatOffer) (units string, gain offer, why Skipped, err error) {
	gain, own, why, err := r.tryRefill(ctx, o, typed.Max)
	if err != nil || why.Code != "" {
		return "", gain, why, err
	}
	spendable, reserved := r.aboveReserve(own)
	if !reserved {
		return typed.Max, gain, why, nil
	}
	budget := proportion(spendable, big.NewInt(99), big.NewInt(100))
	if budget.Cmp(gain.repaid) >= 0 {
		return gain.gained.String(), gain, why, nil
	}
	tokens := proportion(gain.gained, budget, gain.repaid)
	if tokens.Sign() > 0 {
		gain, _, why, err = r.tryRefill(ctx, o, tokens.String())
	}
	if tokens.Sign() == 0 || why.Code == "BELOW_MIN" {
		why = Skipped{Code: SkipReserve}
	}
	return tokens.String(), gain, why, err
}

// tryRefill previews a fill. own is the account's position in the chain's coin before it.
func (r *round) tryRefill(ctx context.Context, o FloatOffer, units string) (gain offer, own Position, why Skipped, err error) {
	p, err := r.previewCommand(ctx, refillCommand(r.grammar, r.Signer.ID(), o.Pool, units))
	if err != nil || p.Code != "OK" {
		return gain, own, Skipped{Code: p.Code, Detail: p.Detail}, err
	}
	return gainOf(p, Liquidation{Debt: o.CoinPool, Collateral: o.Pool}), positionIn(p.Before.Positions, o.CoinPool), why, nil
}

// ruleOut returns a reason for skipping an offer that is known without a preview.
func (r *round) ruleOut(ctx context.Context, o FloatOffer) (Skipped, error) {
	switch {
	case o.Code != "OK":
		return Skipped{Code: o.Code, Detail: o.Detail}, nil
	case r.pool(o.Pool).ID == "" || knownPools(r.grammar, o.Pool, o.CoinPool) != nil:
		return Skipped{Code: "UNKNOWN_POOL"}, nil
	case number(r.pool(o.Pool).Deficit).Sign() > 0:
		return Skipped{Code: SkipDeficit, Detail: "the token's pool has a deficit"}, nil
	case o.DiscountBps < r.MinDiscountBps:
		return Skipped{Code: SkipUnprofitable, Detail: "the discount is below the minimum"}, nil
	}
	own, err := r.Client.Account(ctx, r.Account)
	if err != nil {
		return Skipped{}, err
	}
	if !slices.ContainsFunc(own.Health.Positions, func(p Position) bool { return p.Pool == o.CoinPool && number(p.Supplied).Sign() > 0 }) {
		return Skipped{Code: SkipNoSupply, Detail: "the account has no supply in pool " + o.CoinPool + " with which to pay"}, nil
	}
	return Skipped{}, nil
}
