package api

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// topUpTargetBps is the health factor below which a top-up is quoted, and which it restores.
const topUpTargetBps = 15_000

// withSightings returns the current view, and the transfers to an account that this node has seen
// and that view has not counted. A node stops reporting a transfer once the ledger counts it, so
// the sightings are read first: with an older view, the transfer would be in neither, and a quote
// would ask for it again.
func (s *server) withSightings(id ledger.AccountID) (view, []client.Sighting) {
	seen := slices.Clone(s.b.Sightings(id))
	v := s.view()
	return v, slices.DeleteFunc(seen, func(x client.Sighting) bool { return v.Counted(x.TxID) })
}

// sighted returns the transfers that this node has seen and that the ledger has yet to count.
func (v view) sighted(seen []client.Sighting) (all []ledger.Sighted) {
	for _, x := range seen {
		w, ours := v.Watched.Get(x.Chain + "/" + x.Address)
		amount, err := fixed.Parse(x.Amount)
		if ours && err == nil && x.Ignored == "" && !v.Counted(x.TxID) {
			all = append(all, ledger.Sighted{Asset: x.Asset, Purpose: w.Purpose, Amount: amount})
		}
	}
	return all
}

func (v view) depositQuote(asset string, q ledger.DepositQuote) *client.DepositQuote {
	out := &client.DepositQuote{
		Asset: asset, Amount: q.Send.String(), Incoming: q.Incoming.String(), Fee: q.Fee.String(), Minimum: q.Minimum.String(),
		ValidUntil: at(q.Until), Network: v.networkToSendOn(asset),
	}
	if q.Code != ledger.OK {
		out.Blocked = string(q.Code)
	}
	return out
}

// regtestMarginDays replaces the extra day on a local testnet, because a fixed rate accrues per block. A quote lasts
// 100 minutes, including the deposit's confirmation. That is 3,000 blocks of two seconds, and FullRepay counts 288 a day.
const regtestMarginDays = 11

// repayment returns what repays a debt in full. The quote of an escrow loan has an extra day's interest, because
// the smallest remainder would keep all of its coins locked.
func (v view) repayment(id ledger.AccountID, pool string, sighted []ledger.Sighted) *client.DepositQuote {
	q := v.QuoteRepayment(id, pool, sighted)
	if e, escrowed := v.Escrows.Get(id); escrowed && !q.Send.IsZero() {
		days := uint64(1)
		if refund, _ := address.SplitCAIP10(e.Contract.Terms.RefundTo); refund.Network() == address.Regtest && v.EscrowRate(e) != 0 {
			days = regtestMarginDays
		}
		now, _ := v.FullRepay(id, pool, 0)
		later, _ := v.FullRepay(id, pool, days*24*60*60)
		q.Send = plus(q.Send, minus(later, now))
	}
	return v.depositQuote(pool, q)
}

// amounts fills in what an account can take out of a pool, and what it would have to send.
func (v view) amounts(p *client.Position, id ledger.AccountID, at ledger.PositionView, sighted []ledger.Sighted) {
	limit := func(l ledger.RequestLimit) (amount, by string) {
		if l.By != ledger.OK {
			by = string(l.By)
		}
		return l.Amount.String(), by
	}
	p.MaxBorrow, p.MaxBorrowLimit = limit(v.BorrowLimit(id, at.Pool))
	p.MaxWithdraw, p.MaxWithdrawLimit = limit(v.WithdrawLimit(id, at.Pool))
	if _, escrowed := v.Escrows.Get(id); escrowed {
		p.MaxBorrow, p.MaxBorrowLimit, p.MaxWithdraw, p.MaxWithdrawLimit = "0", string(ledger.NotAllowed), "0", string(ledger.NotAllowed)
	}
	switch {
	case !at.Owed.IsZero():
		p.Repayment = v.repayment(id, at.Pool, sighted)
		p.FullRepay, p.MaxRepayFromSupply = p.Repayment.Amount, unlessZero(v.MaxRepayFromSupply(id, at.Pool))
	case !at.Supplied.IsZero():
		if q, needed := v.QuoteTopUp(id, at.Pool, topUpTargetBps, sighted); needed {
			p.TopUp = &client.TopUp{DepositQuote: *v.depositQuote(at.Pool, q), TargetHF: topUpTargetBps}
		}
	}
}

// resolveMax returns the amount that a request names for "max". Other amounts stay as they are.
func (v view) resolveMax(c *address.Command, amount string) string {
	a, ok := v.account(accountID(c))
	if !ok || amount != typed.Max {
		return amount
	}
	return v.health(a).ResolveMax(c.Action, c.Pool)
}

// shortfall returns the amount that has to be sent because a deposit is too small to count. It is nil
// unless the deposit is held up by its size.
func (v view) shortfall(f ledger.Inflow, seen ...client.Sighting) *client.Short {
	switch {
	case f.State == ledger.InflowWaiting && !ledger.IsUTXO(f.Chain): // A further coin would not help this one.
		return v.waitingShortfall(f, v.sighted(seen))
	case f.State == ledger.InflowSmall && f.MergedInto == "",
		f.State == ledger.InflowSuspense && ledger.Code(f.Reason) == ledger.BelowMin && v.suspended(f):
		return v.shortfallAlone(f)
	}
	return nil
}

// shortfallAlone is the shortfall of a deposit to which a later one adds nothing.
func (v view) shortfallAlone(f ledger.Inflow) *client.Short {
	least := v.QuoteMinimumDeposit("", f.Asset, f.Purpose, nil).Send
	if f.State == ledger.InflowSuspense { // A repayment without a debt was treated as supply.
		least = v.QuoteMinimumDeposit("", f.Asset, ledger.PurposeSupply, nil).Send
	}
	if !f.Amount.Less(least) {
		return nil
	}
	return &client.Short{Minimum: least.String(), Found: f.Amount.String(), Missing: minus(least, f.Amount).String()}
}

// waitingShortfall is the shortfall of the deposits at an address that are not worth a sweep.
func (v view) waitingShortfall(f ledger.Inflow, sighted []ledger.Sighted) *client.Short {
	var found fixed.Int
	ids, _ := v.Waiting.Get(f.Address + "/" + f.Asset)
	for _, id := range ids {
		x, _ := v.Inflows.Get(id)
		found = plus(found, x.Amount)
	}
	sighted = slices.DeleteFunc(sighted, func(x ledger.Sighted) bool { return x.Asset != f.Asset || x.Purpose != f.Purpose })
	for _, x := range sighted {
		found = plus(found, x.Amount)
	}
	if least, code := v.SweepLeast(f.Address, f.Asset); code != ledger.OK || !found.Less(least) {
		return nil
	}
	return TopUpShortfall(found, v.QuoteMinimumDeposit(f.Account, f.Asset, f.Purpose, sighted))
}

// TopUpShortfall is the shortfall of coins that are credited together with a further deposit.
func TopUpShortfall(found fixed.Int, q ledger.DepositQuote) *client.Short {
	return &client.Short{
		Minimum: plus(found, q.Send).String(), Found: found.String(), Missing: q.Send.String(), TopUp: true, ValidUntil: atOrNil(q.Until),
	}
}
