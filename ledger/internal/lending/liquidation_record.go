package lending

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// EventLiquidated is the name of the event whose Note is a LiquidationRecord.
// Its Account is the borrower, its Asset the debt, its Amount what was repaid.
// EventLiquidates, beside it, tells the same to the liquidator: Asset is the
// collateral, Amount what he got of it, Note the record's id.
const (
	EventLiquidated = "liquidated"
	EventLiquidates = "liquidates"
)

// LiquidationRecord is everything from which a liquidation can be computed
// again. The Note of its event is its JSON: fields in this order, amounts as
// decimal strings, no spaces, so that equal records are equal bytes. Amounts are
// base units, prices USD · 10⁸ per whole token, indices RAY, ratios bps, health
// factors WAD.
type LiquidationRecord struct {
	ID         uint64         `json:"id"`     // LogIndex of the command
	Millis     uint64         `json:"millis"` // ledger time
	Liquidator core.AccountID `json:"liquidator"`
	Borrower   core.AccountID `json:"borrower"`
	DebtPool   string         `json:"debtPool"`
	CollPool   string         `json:"collateralPool"`
	Requested  fixed.Int      `json:"requested"` // most to repay; 2¹²⁸ − 1 for max
	Rules      SeizeRules     `json:"rules"`
	Legs       []LegRecord    `json:"legs"`      // of the borrower before, ascending by pool
	DebtIndex  fixed.Int      `json:"debtIndex"` // SupplyIndex of the debt pool, for the liquidator's claims
	CollIndex  fixed.Int      `json:"collateralIndex"`
	Seizure    Seizure        `json:"seizure"`
	BadDebt    []BadDebt      `json:"badDebt,omitempty"` // ascending by pool
	HFBefore   fixed.Int      `json:"hfBefore"`
	HFAfter    *fixed.Int     `json:"hfAfter"`           // null: owes nothing any more
	Outflow    uint64         `json:"outflow,omitempty"` // of Auto-withdraw to

	// FromSuspended is the part of the repayment that the liquidator's suspended balance paid, from protocol version 5 on.
	FromSuspended fixed.Int `json:"fromSuspended,omitzero"`
}

// LegRecord is one position of the borrower as it was weighed.
type LegRecord struct {
	Pool        string    `json:"pool"`
	Decimals    uint8     `json:"decimals"`
	Low         fixed.Int `json:"low"`  // what its collateral was weighed at
	High        fixed.Int `json:"high"` // what its debt was weighed at
	Round       uint64    `json:"round"`
	Closed      uint64    `json:"closed"` // ledger time of the round, ms
	SupplyIndex fixed.Int `json:"supplyIndex"`
	BorrowIndex fixed.Int `json:"borrowIndex"`
	Supply      fixed.Int `json:"supplyShares"`
	Collateral  fixed.Int `json:"collateralShares"` // the part that is final
	Debt        fixed.Int `json:"debtShares"`
	LT          uint64    `json:"lt"`
	LTV         uint64    `json:"ltv"`
}

// Seizure is what a liquidation moved: amounts, and the claims for them.
type Seizure struct {
	CloseFactor     uint64    `json:"closeFactorBps"`
	MaxDebt         fixed.Int `json:"maxDebt"`
	Repaid          fixed.Int `json:"repaid"`
	Seized          fixed.Int `json:"seized"` // fee included
	Fee             fixed.Int `json:"fee"`
	LiquidatorBurnt fixed.Int `json:"liquidatorSharesBurnt"` // SupplyShares in the debt pool
	DebtBurnt       fixed.Int `json:"debtSharesBurnt"`
	SharesSeized    fixed.Int `json:"sharesSeized"` // SupplyShares of the borrower in the collateral pool
	SharesToActor   fixed.Int `json:"sharesToLiquidator"`
	SharesToFee     fixed.Int `json:"sharesToTreasury"`
}

// Record writes down a liquidation. l is what s.liquidate returned; before is
// the state it began with, synced.
func (l Liquidation) Record(before, after *State, actor, borrower core.AccountID, debtPool, collPool string, amount fixed.Int) (LiquidationRecord, core.Code) {
	r := LiquidationRecord{
		ID: before.Height + 1, Millis: before.Millis, Liquidator: actor, Borrower: borrower,
		DebtPool: debtPool, CollPool: collPool, Requested: amount, Rules: l.rules,
		DebtIndex: before.Pools.At(debtPool).SupplyIndex, CollIndex: before.Pools.At(collPool).SupplyIndex,
		BadDebt: l.BadDebt, HFBefore: l.HF, Seizure: l.claims(), FromSuspended: l.FromSuspended,
	}
	a := before.Accounts.At(borrower)
	for i, at := range a.Positions {
		p, price := before.Pools.At(at.Pool), before.Prices.At(at.Pool)
		r.Legs = append(r.Legs, LegRecord{
			Pool: at.Pool, Decimals: p.Decimals, Low: l.legs[i].Low, High: l.legs[i].High, Round: price.Round, Closed: price.Millis,
			SupplyIndex: p.SupplyIndex, BorrowIndex: p.BorrowIndex,
			Supply: at.Supply, Collateral: before.Collateral(a, at), Debt: at.Debt, LT: l.legs[i].LT, LTV: l.legs[i].LTV,
		})
	}
	h, code := after.WeighAccount(after.Accounts.At(borrower), Generous)
	r.HFAfter = h.HF
	return r, code
}

// claims is the seizure as it is recorded.
func (l Liquidation) claims() Seizure {
	return Seizure{
		CloseFactor: l.CloseFactor, MaxDebt: l.MaxDebt, Repaid: l.Repaid, Seized: l.Seized, Fee: l.Fee,
		LiquidatorBurnt: l.LiquidatorBurnt, DebtBurnt: l.DebtBurnt, SharesSeized: l.SharesSeized,
		SharesToActor: l.SharesToActor, SharesToFee: storage.Must(fixed.Sub(l.SharesSeized, l.SharesToActor)),
	}
}

// Note is the record as its event carries it.
func (r LiquidationRecord) Note() string { return string(storage.Must(json.Marshal(r))) }

// ParseLiquidation reads the Note of a "liquidated" event: exactly what Note
// writes.
func ParseLiquidation(note string) (LiquidationRecord, error) {
	var r LiquidationRecord
	if err := json.Unmarshal([]byte(note), &r); err != nil {
		return r, fmt.Errorf("liquidation record: %w", err)
	}
	if r.Note() != note {
		return r, errors.New("liquidation record: not in canonical form")
	}
	return r, nil
}

// ErrExplained is the root of a record whose numbers do not follow from its own
// facts.
var ErrExplained = errors.New("the liquidation record does not match a recalculation from its inputs")

// ExplainLiquidation computes a recorded liquidation again from its prices,
// indices, claims and request, by the functions that Apply uses, and compares.
// It returns the seizure that follows; the error names the first number that
// the record has otherwise.
func ExplainLiquidation(r LiquidationRecord) (Seizure, error) {
	legs, coll, debt := make([]Leg, len(r.Legs)), -1, -1
	var c fixed.Calc
	for i, g := range r.Legs {
		legs[i] = Leg{
			Pool: g.Pool, Decimals: g.Decimals, Low: g.Low, High: g.High, LT: g.LT, LTV: g.LTV,
			Supply:     c.MulDivFloor(g.Supply, g.SupplyIndex, fixed.Ray),
			Collateral: c.MulDivFloor(g.Collateral, g.SupplyIndex, fixed.Ray),
			Debt:       c.MulDivCeil(g.Debt, g.BorrowIndex, fixed.Ray),
		}
		if g.Pool == r.CollPool {
			coll = i
		}
		if g.Pool == r.DebtPool {
			debt = i
		}
	}
	if c.Err() != nil {
		return Seizure{}, fmt.Errorf("%w: balances: %w", ErrExplained, c.Err())
	}
	z, code := seize(legs, coll, debt, r.Requested, r.Rules)
	if code != core.OK {
		return Seizure{}, fmt.Errorf("%w: the liquidation would have been rejected with %s", ErrExplained, code)
	}
	got := Liquidation{seizure: z, FromSuspended: r.FromSuspended}
	if err := got.convert(legs[coll], legs[debt], r.Legs[coll].Collateral, r.Legs[debt].Debt, r.DebtIndex, r.Legs[debt].BorrowIndex, r.CollIndex); err != nil {
		return Seizure{}, fmt.Errorf("%w: claims: %w", ErrExplained, err)
	}
	out := got.claims()
	after, err := r.after(legs, coll, debt, out)
	switch {
	case out != r.Seizure:
		return out, fmt.Errorf("%w: seizure %+v, recorded %+v", ErrExplained, out, r.Seizure)
	case z.HF != r.HFBefore:
		return out, fmt.Errorf("%w: the health factor before is %s, recorded as %s", ErrExplained, z.HF, r.HFBefore)
	case err != nil:
		return out, fmt.Errorf("%w: %w", ErrExplained, err)
	case (after == nil) != (r.HFAfter == nil) || after != nil && *after != *r.HFAfter:
		return out, fmt.Errorf("%w: the health factor after is %v, recorded as %v", ErrExplained, after, r.HFAfter)
	}
	return out, nil
}

// after is the borrower's HF once the claims have moved, with the bad debt
// checked against what he still owed.
func (r LiquidationRecord) after(legs []Leg, coll, debt int, z Seizure) (*fixed.Int, error) {
	var c fixed.Calc
	left := make([]LegRecord, len(r.Legs))
	copy(left, r.Legs)
	left[debt].Debt = c.Sub(left[debt].Debt, z.DebtBurnt)
	left[coll].Supply = c.Sub(left[coll].Supply, z.SharesSeized)
	left[coll].Collateral = c.Sub(left[coll].Collateral, z.SharesSeized)
	for i, g := range left {
		legs[i].Supply = c.MulDivFloor(g.Supply, g.SupplyIndex, fixed.Ray)
		legs[i].Collateral = c.MulDivFloor(g.Collateral, g.SupplyIndex, fixed.Ray)
		legs[i].Debt = c.MulDivCeil(g.Debt, g.BorrowIndex, fixed.Ray)
	}
	lost := map[string]BadDebt{}
	for _, b := range r.BadDebt {
		lost[b.Pool] = b
	}
	for _, l := range legs {
		if r.Rules.AllSupply && len(lost) > 0 && !l.Collateral.IsZero() {
			return nil, fmt.Errorf("bad debt is recorded for a borrower who still has collateral in %s", l.Pool)
		}
	}
	backed, err := recordedBacking(legs, r.BadDebt)
	for i, g := range left {
		bad, ok := lost[g.Pool]
		if !ok {
			continue
		}
		if err != nil || !r.Rules.AllSupply && backed.Debt.Less(backed.Supply) {
			return nil, fmt.Errorf("bad debt of %s is recorded for a borrower whose supply exceeds the debt", g.Pool)
		}
		shares := cmp.Or(bad.Shares, g.Debt) // The record does not list the funds in transit that cover the rest.
		if !r.Rules.AllSupply {
			shares = backed.excess(&c, g.Debt)
		}
		if amount := c.MulDivCeil(shares, g.BorrowIndex, fixed.Ray); bad.Debt != amount || shares != cmp.Or(bad.Shares, g.Debt) {
			return nil, fmt.Errorf("bad debt of %s is %s, recorded %s", g.Pool, amount, bad.Debt)
		}
		legs[i].Debt = c.MulDivCeil(c.Sub(g.Debt, shares), g.BorrowIndex, fixed.Ray)
	}
	h, err := weigh(legs)
	if err != nil || c.Err() != nil {
		return nil, errors.Join(err, c.Err())
	}
	return h.HF, nil
}
