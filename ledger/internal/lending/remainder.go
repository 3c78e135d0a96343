package lending

import (
	"crypto/sha256"
	"encoding/json"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// EventRemainderSettled is emitted when the last of a simple loan's debt is settled from its collateral. Asset and Amount
// are the debt, and the Note is an OfferFill without an offer, whose filler is the RemainderAccount.
const EventRemainderSettled = "remainder-settled"

// RemainderAccount returns the account that takes over the remainders of a pair of pools. No wallet controls it.
func (s *State) RemainderAccount(pool, collateral string) core.AccountID {
	hash := sha256.Sum256([]byte("coffer/remainders\x00" + s.ClusterName() + "\x00" + pool + "\x00" + collateral))
	return core.Hex16([16]byte(hash[:16]))
}

// SettleRemainder moves an account's variable debt in a pool to the RemainderAccount, with collateral that is worth the
// debt plus twice the liquidation bonus. One bonus pays the liquidator, and the other is the lenders' margin until then.
// It waits while no liquidator could act, and needs prices as fresh as a borrow does.
//
// The treasury does not buy the collateral instead, because borrowers could then empty it and cause a deficit.
func (x *Execution) SettleRemainder(id core.AccountID, pool, collateral string) core.Code {
	s := x.State
	s.Sync()
	a, p, _ := s.Book(id, collateral)
	switch {
	case p.Paused || s.Pools.Row(pool).Paused:
		return core.Paused
	case s.Host.OnHaltedChain(collateral) || s.Host.OnHaltedChain(pool):
		return core.Halted
	case p.Impaired.Open:
		return core.DeficitLimit
	}
	if code := s.Fresh(accounts.Account{}, s.Params.PriceMaxAge, pool, collateral); code != core.OK {
		return code
	}
	if code := s.liquidationPriceCode(pool, collateral); code != core.OK {
		return code
	}
	var c fixed.Calc
	owed, held := s.EmptyLeg(pool, AsClosed), s.EmptyLeg(collateral, AsClosed)
	f := OfferFill{Borrower: id, Filler: s.RemainderAccount(pool, collateral), DebtPool: pool, CollPool: collateral, Repaid: s.Owed(id, pool)}
	value := c.MulDivCeil(c.Int(owed.DebtValue(f.Repaid)), fixed.New(2*p.Param.Bonus-core.BpsScale), fixed.Bps)
	shares := c.MulDivCeil(held.UnitsWorth(&c, value), fixed.Ray, p.SupplyIndex)
	if c.Err() != nil {
		return core.Arith
	}
	if s.Collateral(a, a.Position(collateral)).Less(shares) {
		return core.NoCollateral
	}
	if code := s.MoveSupply(id, f.Filler, collateral, shares); code != core.OK {
		return code
	}
	a, taker := s.Accounts.At(id), s.Accounts.At(f.Filler)
	from, to := a.Position(pool), taker.Position(pool)
	from.Debt, to.Debt, taker.Credited = fixed.Int{}, c.Add(to.Debt, from.Debt), true
	s.Accounts.Put(id, a.WithPosition(from))
	s.Accounts.Put(f.Filler, taker.WithPosition(to))
	f.Sold = sharesWorth(shares, &p)
	x.Emit(core.Event{Name: EventRemainderSettled, Account: id, Asset: pool, Amount: f.Repaid.String(), Note: string(storage.Must(json.Marshal(f)))})
	return core.CodeOf(&c)
}
