package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// fillOffer repays a borrower's debt from the filler's supply, in exchange for collateral.
// It settles as a liquidation does, but the treasury takes no fee and no debt is written off.
func (x *execution) fillOffer(r Request) Code {
	s, borrower := x.s, core.Hex16(r.Borrower)
	o, ok := s.lending().OpenOffer(borrower, r.Offer)
	switch {
	case !ok || o.Pool != r.Pool || o.CollateralPool != r.CollateralPool:
		return UnknownOffer
	case r.account == borrower:
		return SelfLiquidation
	}
	s.lending().Sync()
	z, code := s.lending().SaleOf(s.Accounts.at(borrower), o)
	if code != OK {
		return code
	}
	l, _, code := z.Fill(requestedFill(r))
	if code != OK {
		return code
	}
	if s.lending().Lockable(r.account, o.Pool).Less(l.LiquidatorBurnt) {
		return InsufficientBalance // A deposit that can still be undone must not buy another asset.
	}
	seller, err := lending.Withdrew(z.Borrower, s.Pools.at(o.CollateralPool), l.Seized) // It is sold at par, as in a withdrawal.
	if err != nil {
		return Arith
	}
	if code := s.lending().SettleClaims(&l, r.account, seller, z.Coll, z.Debt); code != OK {
		return code
	}
	if code := s.lending().Gates(r.account); code != OK {
		return code
	}
	if code := s.backedWithoutBrokenChains(r.account); code != OK {
		return code
	}
	if o.Left != fixed.Max {
		o.Left = must(fixed.Sub(o.Left, l.Repaid))
	}
	after, code := s.lending().WeighAccount(s.Accounts.at(borrower), lending.Generous)
	if code != OK {
		return code
	}
	filler := s.Accounts.at(r.account)
	filler.Liquidated = s.Millis
	s.Accounts.put(filler.ID, filler)
	s.lending().RefreshRates()
	x.lending().RecordFill(o, OfferFill{
		Offer: o.ID, Borrower: borrower, Filler: r.account, DebtPool: o.Pool, CollPool: o.CollateralPool,
		Repaid: l.Repaid, Sold: l.Seized, HFBefore: z.Before.HF, HFAfter: after.HF,
	})
	return OK
}

// requestedFill is the most that a Fill offer request may repay.
func requestedFill(r Request) fixed.Int {
	if r.Amount.Max {
		return fixed.Max
	}
	return must(fixed.Parse(r.Amount.Units)) // The grammar admits nothing else.
}
