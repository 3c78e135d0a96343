package sim

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// runLiquidator has the largest idle supplier of the debt's asset liquidate an account that some
// member lists as at risk: a client's, a simple loan's or a bond's. Occasionally it tries any client.
func (s *sim) runLiquidator() {
	m := s.members[s.rng.IntN(len(s.members))]
	if !m.up || !s.chance(40) {
		return
	}
	borrower := s.clients[s.rng.IntN(len(s.clients))].account
	if atRisk := m.state.AtRisk("", clientCount); len(atRisk) > 0 {
		borrower = atRisk[s.rng.IntN(len(atRisk))].Account
	} else if !s.chance(5) {
		return
	}
	debt, owes := s.anyPosition(m.state, borrower, func(p ledger.PositionView) fixed.Int { return p.Owed })
	collateral, holds := s.anyPosition(m.state, borrower, func(p ledger.PositionView) fixed.Int { return p.Collateral })
	if !owes {
		return
	}
	if !holds {
		collateral.Pool = debt.Pool // The request can only write the debt off.
	}
	if richest, most := s.richestIdle(m.state, debt.Pool, borrower); richest != nil {
		acc, _ := m.state.Accounts.Get(richest.account)
		richest.liquidate(s, m.state, acc, borrower, debt, collateral, most)
	}
}

// richestIdle returns the largest supplier of a pool that awaits no answer and is not the borrower, or nil.
func (s *sim) richestIdle(v *ledger.State, pool string, borrower ledger.AccountID) (richest *client, most fixed.Int) {
	for _, c := range s.clients {
		acc, _ := v.Accounts.Get(c.account)
		idle := c.until <= s.step || acc.Nonce > c.nonce
		if own := positionIn(v, c.account, pool); idle && c.account != borrower && most.Less(own.Supplied) {
			richest, most = c, own.Supplied
		}
	}
	return richest, most
}

// anyPosition picks one of an account's positions for which amount is not zero.
func (s *sim) anyPosition(v *ledger.State, id ledger.AccountID, amount func(ledger.PositionView) fixed.Int) (ledger.PositionView, bool) {
	ps, _ := v.PositionOf(id)
	if ps = slices.DeleteFunc(ps, func(p ledger.PositionView) bool { return amount(p).IsZero() }); len(ps) == 0 {
		return ledger.PositionView{}, false
	}
	return ps[s.rng.IntN(len(ps))], true
}

// positionIn is zero if the account has no position in the pool.
func positionIn(v *ledger.State, id ledger.AccountID, pool string) ledger.PositionView {
	ps, _ := v.PositionOf(id)
	if i := slices.IndexFunc(ps, func(p ledger.PositionView) bool { return p.Pool == pool }); i >= 0 {
		return ps[i]
	}
	return ledger.PositionView{}
}

func percentOf(n fixed.Int, percent int) fixed.Int {
	return must(fixed.MulDivFloor(n, fixed.New(uint64(percent)), fixed.New(100)))
}

// liquidate repays the maximum, a part or a single unit of a debt from the client's supply, and
// sometimes withdraws the collateral in the same request.
func (c *client) liquidate(s *sim, v *ledger.State, acc ledger.Account, borrower ledger.AccountID, debt, collateral ledger.PositionView, supplied fixed.Int) {
	g := v.Grammar()
	cmd := address.Command{
		Action: address.ActionLiquidate, Pool: debt.Pool, CollateralPool: collateral.Pool, Borrower: [16]byte(must(hex.DecodeString(borrower))),
		Amount: g.Amount(debt.Pool, percentOf(debt.Owed.Min(supplied), s.between(10, 100)).String()), MaxFee: g.Amount(collateral.Pool, "0"),
	}
	switch n := s.rng.IntN(100); {
	case n < 60:
		cmd.Amount = g.MaxAmount(debt.Pool)
	case n < 68:
		cmd.Amount = g.Amount(debt.Pool, "1")
	}
	var withdrawal *ask
	if !collateral.Collateral.IsZero() && s.chance(25) {
		to := s.payee(c, collateral.Pool)
		if _, fee, code := v.Quote(collateral.Pool, to.Address, collateral.Collateral); code == ledger.OK {
			cmd.AutoWithdrawTo, cmd.MaxFee = to, g.Amount(collateral.Pool, fee.String())
			withdrawal = &ask{account: c.account, pool: collateral.Pool, to: to.Address, all: true, fee: fee}
		}
	}
	c.request(s, acc, cmd, withdrawal)
}

// openLoan requests a simple loan at 40 to 80 % LTV, which may exceed the pool's maximum.
func (c *client) openLoan(s *sim, v *ledger.State) {
	i := s.rng.Perm(len(s.pools))
	from, pool := s.pools[i[0]], s.pools[i[1]]
	if pool != "btc" && s.chance(40) {
		from = "btc" // Its price crashes, and a loan has no other collateral, so bad debt remains.
	}
	price, _ := v.Prices.Get(from)
	debtPrice, _ := v.Prices.Get(pool)
	if !listed(v, from) || !listed(v, pool) || debtPrice.High.IsZero() {
		return
	}
	collateralAsset, _ := v.Asset(from)
	asset, _ := v.Asset(pool)
	collateral := unitsOf(from, uint64(s.between(1_500, 5_000)*minUSDT))
	var calc fixed.Calc
	value := calc.MulDivFloor(fixed.New(collateral), price.Low, calc.Pow10(collateralAsset.Decimals))
	amount := percentOf(calc.MulDivFloor(value, calc.Pow10(asset.Decimals), debtPrice.High), s.between(40, 80))
	to := s.payee(c, pool)
	_, fee, code := v.Quote(pool, to.Address, amount)
	if code != ledger.OK || calc.Err() != nil {
		return
	}
	c.loans++
	g := v.Grammar()
	cmd := address.Command{
		Action: address.ActionOpenLoan, Account: address.LoanID(s.genesis.ClusterName(), c.signer, c.loans), Nonce: c.loans,
		Collateral: g.Amount(from, fmt.Sprint(collateral)), CollateralPool: from, RefundTo: s.payee(c, from),
		Amount: g.Amount(pool, amount.String()), Pool: pool, To: to, MaxFee: g.Amount(pool, fee.String()),
	}
	s.submit(c.command(c.text(s, ledger.Account{}, cmd), c.key))
	s.after(s.between(6, 12), func() { s.fundLoan(cmd, collateral) })
}

// fundLoan sends the collateral of a simple loan, if it was opened: mostly enough, and otherwise
// one unit too little, half, or enough but after the window.
func (s *sim) fundLoan(cmd address.Command, collateral uint64) {
	id := hex.EncodeToString(cmd.Account[:])
	asset, _ := s.listing.Asset(cmd.CollateralPool)
	w, opened := s.reference.AddressOf(id, asset.Chain, ledger.PurposeSupply)
	if !opened {
		return
	}
	amount, delay := collateral+collateral/50, 1 // The extra pays for the sweep.
	switch n := s.rng.IntN(100); {
	case n < 10:
		amount = collateral - 1
	case n < 30:
		amount = collateral / 2
	case n < 45:
		delay = loanWindowSeconds * 1000 / stepMillis
	}
	s.after(delay, func() {
		if !s.rest {
			s.auditor.loanFunded(id, fixed.New(amount))
			s.send(w.Address, asset.ID, amount)
		}
	})
}

// lockBond locks a part of the client's supply for one of two members, so that bonds are also
// increased and replaced. A release must be refused, because no run lasts 90 days.
func (c *client) lockBond(s *sim, v *ledger.State, acc ledger.Account) {
	p, ok := s.anyPosition(v, c.account, func(p ledger.PositionView) fixed.Int { return p.Collateral })
	if !ok {
		return
	}
	cmd := address.Command{Action: address.ActionLockBond, Pool: p.Pool, Member: v.Epoch().Members[s.rng.IntN(2)].ID}
	if s.chance(20) {
		cmd.Action = address.ActionReleaseBond
	} else {
		cmd.Amount = v.Grammar().Amount(p.Pool, percentOf(p.Collateral, s.between(1, 15)).String())
	}
	c.request(s, acc, cmd, nil)
}
