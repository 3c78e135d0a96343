package ledger_test

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/internal/iccert/iccerttest"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the users' operations in the whole-ledger test: requests and deposits, with a preference for awkward
// values.

// worth is the amount of an asset that is worth so many US dollars now.
func (w *wholeWorld) worth(asset string, usd uint64) fixed.Int {
	a, _ := w.catalog.Listing().Asset(asset)
	return Must(fixed.MulDivCeil(fixed.New(usd*1e8), Must(fixed.Pow10(a.Decimals)), fixed.New(w.prices[asset])))
}

// around returns a limit, or a value slightly below or above it.
func (w *wholeWorld) around(limit fixed.Int) fixed.Int {
	if above, err := fixed.Add(limit, fixed.New(1)); err == nil && w.oneIn(6) {
		return above
	}
	return LessOrZero(limit, fixed.New(pickOne[uint64](w, 0, 0, 1, 2, 100)))
}

// amount draws an amount of an asset: tiny, ordinary, or close to one of the ledger's fees and limits.
func (w *wholeWorld) amount(asset string) fixed.Int {
	switch w.rng.IntN(4) {
	case 0:
		return fixed.New(pickOne[uint64](w, 0, 1, 1, 1, 2, 1_000))
	case 1:
		return w.worth(asset, pickOne[uint64](w, 1, 100, 2_500, 50_000))
	case 2:
		return fixed.New(1 + w.rng.Uint64N(1<<w.rng.IntN(40)))
	}
	p := At(&w.s.Pools, asset)
	fee, _, _ := w.s.Quote(asset, "", fixed.Int{})
	swept, _ := w.s.SweepLeast("", asset)
	hour, _ := w.s.Capacities(asset)
	limits := []fixed.Int{
		p.Param.MinSupply, p.Param.MinWithdraw, p.Param.SupplyCap, p.Cash, p.Deficit, fee, swept, swept, hour,
		Must(fixed.Add(fee, fixed.New(address.ChainOf(p.Chain).Least))),
	}
	if asset == Bitcoin {
		limits = append(limits, fixed.New(BoostLimit))
	}
	limit, _ := pickWhere(w, limits, func(v fixed.Int) bool { return !v.IsZero() })
	return w.around(limit)
}

// upTo draws an amount for a request that is allowed up to a limit.
func (w *wholeWorld) upTo(asset string, limit fixed.Int) fixed.Int {
	switch {
	case w.awkward(2):
		return w.around(limit)
	case w.awkward(2):
		return w.amount(asset)
	case w.awkward(8):
		return pickOne(w, fixed.Max, fixed.New(1<<64-1))
	}
	return Must(fixed.MulDivFloor(limit, fixed.New(pickOne[uint64](w, 100, 100, 99, 50, 3)), fixed.New(100)))
}

// payable limits an amount to what the outflow caps let one request pay.
func (w *wholeWorld) payable(pool string, amount fixed.Int) fixed.Int {
	if hour, _ := w.s.Capacities(pool); !hour.IsZero() {
		return amount.Min(hour)
	}
	return amount
}

func (w *wholeWorld) units(pool string, v fixed.Int) address.Amount {
	return w.s.Grammar().Amount(pool, v.String())
}

func (w *wholeWorld) unitsOrMax(pool string, v fixed.Int) address.Amount {
	if w.oneIn(4) {
		return address.Amount{Max: true, Symbol: w.s.Grammar().Pools[pool].Symbol}
	}
	return w.units(pool, v)
}

func (w *wholeWorld) asset() string { return pickOne(w, w.assets...) }

func (w *wholeWorld) user() wholeUser { return pickOne(w, w.users...) }

func (w *wholeWorld) balance(id AccountID, pool string) fixed.Int {
	return Must(fixed.MulDivFloor(LendingOf(w.s).SupplyShares(id, pool), At(&w.s.Pools, pool).SupplyIndex, fixed.Ray))
}

// supplier usually returns a user together with a pool that they supply.
func (w *wholeWorld) supplier() (wholeUser, string) {
	supplies := func(u wholeUser) func(string) bool {
		return func(pool string) bool { return !LendingOf(w.s).SupplyShares(u.id, pool).IsZero() }
	}
	u := pickMostly(w, w.users, func(u wholeUser) bool { return slices.ContainsFunc(w.assets, supplies(u)) })
	return u, pickMostly(w, w.assets, supplies(u))
}

// newPayee returns a new address on the chain of an asset.
func (w *wholeWorld) newPayee(asset string, behaviour wholePayee) address.CAIP10 {
	a, _ := w.s.Asset(asset)
	c, _ := w.s.Chain(a.Chain)
	pub := SeedOf("payee", int(w.next()))
	var at string
	switch a.Chain {
	case Bitcoin:
		at = PayeeBTC(w.rng.IntN(4))
	case Litecoin:
		at = PayeeLTC(w.rng.IntN(4))
	case Ethereum, furtherNetwork:
		at = address.EthereumAddress([20]byte(pub))
	default:
		at = Must(address.ChainOf(a.Chain).Signer(c.CAIP2, pub))
	}
	if !IsUTXO(a.Chain) && behaviour != payeePlain {
		w.payees[at] = behaviour
		w.note("   payee %.12s has behaviour %d", at, behaviour)
	}
	return Must(address.SplitCAIP10(c.CAIP2 + ":" + at))
}

// payee draws a destination: a plain one, one that cannot be paid, one on the user's payout
// list, or an address of the cluster.
func (w *wholeWorld) payee(u wholeUser, asset string) address.CAIP10 {
	chain := w.s.Grammar().Pools[asset].Chain
	for _, p := range At(&w.s.Payouts, u.id).Payees {
		if to := Must(address.SplitCAIP10(p.To)); to.Chain() == chain && w.oneIn(2) {
			return to
		}
	}
	if w.target.Chain == At(&w.s.Pools, asset).Chain && w.awkward(20) {
		return Must(address.SplitCAIP10(chain + ":" + w.target.PaidAt()))
	}
	if w.awkward(2) {
		return w.newPayee(asset, wholePayee(w.rng.IntN(int(payeeBehaviours))))
	}
	return w.newPayee(asset, payeePlain)
}

// payout draws a request that pays an amount out.
func (w *wholeWorld) payout(u wholeUser, action, pool string, amount fixed.Int) address.Command {
	to := w.payee(u, pool)
	fee, maxFee, _ := w.s.Quote(pool, to.Address, amount)
	if w.awkward(3) {
		maxFee = w.around(pickOne(w, fee, fee, amount))
	}
	return address.Command{Action: action, Pool: pool, Amount: w.units(pool, amount), To: to, MaxFee: w.units(pool, maxFee)}
}

func (w *wholeWorld) wallet() address.CAIP10 {
	id := pickOne(w, ETHWallet, BTCWallet)(w.rng.IntN(8)).ID
	// Where the Internet Computer is listed, an Internet Identity takes the place of one of these wallets.
	if _, listed := w.s.Chain(ICP); listed && id == ETHWallet(7).ID {
		return Must(address.ParseCAIP10(ICPCAIP2 + ":" + address.Principal(iccerttest.NewSession(0).Principal())))
	}
	return id
}

func (w *wholeWorld) openAs(wallet address.CAIP10) (wholeUser, Code) {
	u := wholeUser{wallet, w.s.OwnAccount(wallet.String())}
	return u, w.ask(u, address.Command{Action: address.ActionOpenAccount})
}

func (w *wholeWorld) openAccount() {
	if u, code := w.openAs(w.wallet()); code == OK && !slices.Contains(w.users, u) {
		w.users = append(w.users, u)
	}
}

// supply sends coins to an account's deposit address.
func (w *wholeWorld) supply(id AccountID, asset string, amount fixed.Int) {
	if to := pickOne(w, w.s.AddressesOf(id, At(&w.s.Pools, asset).Chain, PurposeSupply)...); to.Address != "" {
		w.transfer(to, asset, amount)
	}
}

// depositToMany sends the same amount to some users, and to every account that is no user's.
func (w *wholeWorld) depositToMany() {
	asset := w.asset()
	amount := pickOne(w, w.worth(asset, 20), w.amount(asset).Max(fixed.New(1)))
	for _, id := range LendingOf(w.s).Accounts.Keys() {
		if !slices.ContainsFunc(w.users, func(u wholeUser) bool { return u.id == id }) || w.oneIn(4) {
			w.supply(id, asset, amount)
		}
	}
}

func (w *wholeWorld) depositPlainly() {
	asset := w.asset()
	w.supply(w.user().id, asset, w.worth(asset, pickOne[uint64](w, 100, 5_000, 50_000)))
}

// deposit sends a few awkward amounts to one of all addresses that the cluster watches, regardless of its
// owner.
func (w *wholeWorld) deposit() {
	asset := pickOne(w, w.asset(), pickOne(w, LendingOf(w.s).Pools.Keys()...))
	if chain := At(&w.s.Pools, asset).Chain; w.target.Chain != chain || w.oneIn(2) {
		var all []Watch
		for _, at := range w.s.Watched.All() {
			if at.Chain == chain {
				all = append(all, at)
			}
		}
		w.target = pickMostly(w, all, func(at Watch) bool { return at.Account != "" })
	}
	for range pickOne(w, 1, 2, 4, 6) {
		w.transfer(w.target, asset, w.amount(asset).Min(w.worth(asset, 10_000_000)).Max(fixed.New(1)))
	}
}

func (w *wholeWorld) withdraw() {
	u, pool := w.supplier()
	amount := w.upTo(pool, w.payable(pool, w.s.MaxWithdraw(u.id, pool)))
	c := w.payout(u, address.ActionWithdraw, pool, amount)
	c.Amount = w.unitsOrMax(pool, amount)
	w.ask(u, c)
}

// leaveDust has most users deposit into one of all pools, and withdraw all but a few base units.
func (w *wholeWorld) leaveDust() {
	pools := make([]string, len(w.users))
	for i, u := range w.users {
		if pool := pickOne(w, LendingOf(w.s).Pools.Keys()...); At(&w.s.Accounts, u.id).Credited && !w.oneIn(4) {
			pools[i] = pool
			w.supply(u.id, pool, w.worth(pool, 100))
		}
	}
	w.settle()
	for i, pool := range pools {
		if u := w.users[i]; pool != "" {
			amount := LessOrZero(w.balance(u.id, pool), fixed.New(pickOne[uint64](w, 1, 3, 5, 10)))
			w.ask(u, w.plainPayout(address.ActionWithdraw, pool, amount, payeePlain))
		}
	}
}

// leaveDustDebt has a borrower repay nearly all of a debt, and then withdraw nearly all collateral.
func (w *wholeWorld) leaveDustDebt() {
	u, pool := w.debtor(w.owes)
	to, ok := w.s.AddressOf(u.id, At(&w.s.Pools, pool).Chain, PurposeRepay)
	amount := LessOrZero(LendingOf(w.s).OwedIn(u.id, pool), fixed.New(pickOne[uint64](w, 1, 1_000)))
	if !ok || amount.IsZero() {
		return
	}
	w.transfer(to, pool, amount)
	w.settle()
	for _, at := range At(&w.s.Accounts, u.id).Positions {
		rest := Must(fixed.MulDivCeil(w.worth(at.Pool, 2), w.debtValue(u.id), fixed.New(1e8))) // twice the debt
		if amount := LessOrZero(w.balance(u.id, at.Pool), AddCapped(rest, fixed.New(2))); !amount.IsZero() {
			w.ask(u, w.plainPayout(address.ActionWithdraw, at.Pool, amount, payeePlain))
		}
	}
}

// withdrawMany fills an account's share of the queue with small payouts of one kind.
func (w *wholeWorld) withdrawMany() {
	u, pool := w.supplier()
	behaviour, amount := wholePayee(w.rng.IntN(int(payeeBehaviours))), w.worth(pool, 30)
	for range MaxAccountOpen + 1 {
		if w.ask(u, w.plainPayout(address.ActionWithdraw, pool, amount, behaviour)) != OK {
			return
		}
	}
}

// plainPayout is a request with the Max fee that the ledger suggests.
func (w *wholeWorld) plainPayout(action, pool string, amount fixed.Int, behaviour wholePayee) address.Command {
	to := w.newPayee(pool, behaviour)
	_, maxFee, _ := w.s.Quote(pool, to.Address, amount)
	return address.Command{Action: action, Pool: pool, Amount: w.units(pool, amount), To: to, MaxFee: w.units(pool, maxFee)}
}

func (w *wholeWorld) borrow() {
	may := func(u wholeUser) func(string) bool { // and the collateral limits the loan
		return func(pool string) bool {
			most := w.s.MaxBorrow(u.id, pool)
			return w.worth(pool, 10).Less(most) && most.Less(At(&w.s.Pools, pool).Cash) && w.balance(u.id, pool).Less(most)
		}
	}
	u := pickMostly(w, w.users, func(u wholeUser) bool { return slices.ContainsFunc(w.assets, may(u)) })
	pool := pickMostly(w, w.assets, may(u))
	w.ask(u, w.payout(u, address.ActionBorrow, pool, w.upTo(pool, w.payable(pool, w.s.MaxBorrow(u.id, pool)))))
}

func (w *wholeWorld) owes(u wholeUser) bool { return At(&w.s.Accounts, u.id).Indebted() }

func (w *wholeWorld) unhealthy(u wholeUser) bool {
	h, code := w.s.Health(u.id)
	return code == OK && !h.Healthy()
}

// debtor usually returns a user together with a pool that they owe.
func (w *wholeWorld) debtor(fits func(wholeUser) bool) (wholeUser, string) {
	w.prepare(func() bool { return slices.ContainsFunc(w.users, w.owes) }, w.borrow)
	u := pickMostly(w, w.users, fits)
	return u, pickMostly(w, w.assets, func(pool string) bool { return !At(&w.s.Accounts, u.id).Position(pool).Debt.IsZero() })
}

func (w *wholeWorld) repay() {
	u, pool := w.debtor(w.owes)
	owed, _ := w.s.FullRepay(u.id, pool, 0)
	amount := w.upTo(pool, owed).Min(w.worth(pool, 10_000_000))
	if to, ok := w.s.AddressOf(u.id, At(&w.s.Pools, pool).Chain, PurposeRepay); ok && !amount.IsZero() {
		w.transfer(to, pool, amount)
	}
}

func (w *wholeWorld) repayFromSupply() {
	u, pool := w.debtor(w.owes)
	if owed, _ := w.s.FullRepay(u.id, pool, 0); !owed.IsZero() && w.balance(u.id, pool).IsZero() {
		w.supply(u.id, pool, owed)
		w.settle()
	}
	w.ask(u, address.Command{Action: address.ActionRepayFromSupply, Pool: pool, Amount: w.unitsOrMax(pool, w.upTo(pool, w.balance(u.id, pool)))})
}

// liquidate has the users, newest first, try to seize each collateral of a borrower, whether or not
// they can pay for it. Usually one of them has nothing at all.
func (w *wholeWorld) liquidate() {
	w.prepare(func() bool { return slices.ContainsFunc(w.users, w.unhealthy) }, func() {
		w.borrow()
		w.movePrices()
	})
	w.prepare(func() bool { return w.s.Idle.Len()+w.s.IdleLoans.Len() > 0 }, pickOne(w, w.openAccount, w.openLoan, w.openLoan))
	borrower, pool := w.debtor(w.unhealthy)
	for _, u := range slices.Backward(w.users) {
		for _, at := range At(&w.s.Accounts, borrower.id).Positions {
			if u != borrower && !at.Supply.IsZero() && w.unhealthy(borrower) || w.awkward(20) {
				w.liquidateAs(u, borrower, pool, at.Pool)
			}
		}
	}
}

func (w *wholeWorld) liquidateAs(u, borrower wholeUser, pool, collateral string) {
	owed, _ := w.s.FullRepay(borrower.id, pool, 0)
	c := address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(borrower.id)), Pool: pool, Amount: w.unitsOrMax(pool, w.upTo(pool, owed)),
		CollateralPool: collateral, MaxFee: w.units(collateral, fixed.Int{}),
	}
	if w.oneIn(5) {
		out := w.payout(u, address.ActionWithdraw, collateral, w.balance(borrower.id, collateral))
		c.AutoWithdrawTo, c.MaxFee = out.To, out.MaxFee
	}
	w.ask(u, c)
}

func (w *wholeWorld) claim() {
	has := func(u wholeUser) func(string) bool {
		return func(pool string) bool { return Has(&w.s.Suspense, u.id+"/"+pool) }
	}
	u := pickMostly(w, w.users, func(u wholeUser) bool { return slices.ContainsFunc(w.assets, has(u)) })
	pool := pickMostly(w, w.assets, has(u))
	w.ask(u, w.payout(u, address.ActionClaim, pool, At(&w.s.Suspense, u.id+"/"+pool).Amount))
}

// poolInDeficit usually returns a pool that has a deficit.
func (w *wholeWorld) poolInDeficit() string {
	short := func(pool string) bool { return !At(&w.s.Pools, pool).Deficit.IsZero() }
	w.prepare(func() bool { return slices.ContainsFunc(w.assets, short) }, pickOne(w, w.liquidate, w.spendUnplanned))
	return pickMostly(w, w.assets, short)
}

func (w *wholeWorld) coverDeficit() {
	pool := w.poolInDeficit()
	u := pickMostly(w, w.users, func(u wholeUser) bool { return !w.balance(u.id, pool).IsZero() && !At(&w.s.Accounts, u.id).Indebted() })
	deficit := At(&w.s.Pools, pool).Deficit
	if !deficit.IsZero() && !LendingOf(w.s).MayCover(u.id) {
		w.carry(SetProposal("", "insurance", u.id))
	}
	w.ask(u, address.Command{Action: address.ActionCoverDeficit, Pool: pool, Amount: w.units(pool, w.upTo(pool, deficit))})
}

// openLoanAs completes the request for a payout to one that opens a simple loan.
func (w *wholeWorld) openLoanAs(wallet address.CAIP10, c address.Command, pool string, collateral fixed.Int, refundTo address.CAIP10) (wholeUser, Code) {
	c.Action, c.Nonce, c.CollateralPool, c.Collateral, c.RefundTo = address.ActionOpenLoan, w.next(), pool, w.units(pool, collateral), refundTo
	if c.AutoReturn && c.Nonce%2 == 0 && w.s.Has(core.UnsignedLoans) {
		return w.openUnsigned(wallet, c)
	}
	u := wholeUser{wallet, core.Hex16(address.LoanID(w.s.ClusterName(), wallet, c.Nonce))}
	return u, w.ask(u, c)
}

func (w *wholeWorld) openLoan() {
	owner, usd := w.user(), pickOne[uint64](w, 100, 1_000)
	pool := pickMostly(w, w.assets, func(pool string) bool { return w.worth(pool, usd).Less(At(&w.s.Pools, pool).Cash) })
	collateralPool := pickMostly(w, w.assets, func(other string) bool { return other != pool })
	collateral := w.worth(collateralPool, usd*pickOne[uint64](w, 134, 155, 300)/100)
	c := w.payout(owner, address.ActionBorrow, pool, w.upTo(pool, w.payable(pool, w.worth(pool, usd))))
	if u, code := w.openLoanAs(owner.wallet, c, collateralPool, collateral, w.payee(owner, collateralPool)); code == OK {
		w.users = append(w.users, u)
	}
}

func (w *wholeWorld) fundLoan() {
	w.prepare(func() bool { return w.s.Loans.Len() > 0 }, w.openLoan)
	if id := pickOne(w, Keys(&w.s.Loans)...); id != "" {
		l := At(&w.s.Loans, id)
		w.supply(id, l.CollateralPool, w.upTo(l.CollateralPool, l.Collateral).Min(w.worth(l.CollateralPool, 1_000_000)).Max(fixed.New(1)))
	}
}

func (w *wholeWorld) cancelOutflow() {
	id := pickOne(w, append(Keys(&w.s.Queue), w.rng.Uint64N(w.s.NextOutflow+1))...)
	u := pickMostly(w, w.users, func(u wholeUser) bool { return u.id == At(&w.s.Outflows, id).Account })
	w.ask(u, address.Command{Action: address.ActionCancelOutflow, Outflow: id})
}

func (w *wholeWorld) cancel() { w.ask(w.user(), address.Command{Action: address.ActionCancel}) }

func (w *wholeWorld) linkWallet() {
	w.ask(w.user(), address.Command{Action: address.ActionLinkWallet, NewWallet: w.wallet()})
}

func (w *wholeWorld) unlinkWallet() {
	u := pickMostly(w, w.users, func(u wholeUser) bool { return len(At(&w.s.Accounts, u.id).Wallets) > 1 })
	wallet := pickOne(w, slices.Concat(Controllers(At(&w.s.Accounts, u.id)), []string{u.wallet.String()})...)
	w.ask(u, address.Command{Action: address.ActionUnlinkWallet, Wallet: Must(address.SplitCAIP10(wallet))})
}

func (w *wholeWorld) addPayee() {
	u := w.user()
	w.ask(u, address.Command{Action: address.ActionAddPayoutAddress, To: w.payee(u, w.asset())})
}

func (w *wholeWorld) removePayee() {
	u := pickMostly(w, w.users, func(u wholeUser) bool { return len(At(&w.s.Payouts, u.id).Payees) > 0 })
	to := w.payee(u, w.asset())
	if listed := pickOne(w, At(&w.s.Payouts, u.id).Payees...); listed.To != "" {
		to = Must(address.SplitCAIP10(listed.To))
	}
	w.ask(u, address.Command{Action: address.ActionRemovePayoutAddress, To: to})
}

func (w *wholeWorld) redeem() {
	w.ask(w.user(), address.Command{Action: address.ActionRedeem, To: w.newPayee(Bitcoin, payeePlain)})
}

func (w *wholeWorld) requirePayoutList() {
	w.ask(w.user(), address.Command{Action: address.ActionRequirePayoutList, On: w.oneIn(3)})
}

func (w *wholeWorld) lockBond() {
	u, pool := w.supplier()
	m := pickOne(w, w.s.Epoch().Members[:2]...).ID
	limit := pickOne(w, LendingOf(w.s).LeastBond(u.id, w.s.BondID(m, pool), At(&w.s.Pools, pool)), w.balance(u.id, pool))
	w.ask(u, address.Command{Action: address.ActionLockBond, Pool: pool, Member: m, Amount: w.units(pool, w.upTo(pool, limit))})
}

// releaseBond asks for a bond back, often after waiting for the day on which it opens.
func (w *wholeWorld) releaseBond() {
	retired := func(id AccountID) bool { return w.s.BondOpens(At(&w.s.Bonds, id).Member) != 0 }
	if w.s.Bonds.Len() > 0 && w.oneIn(2) {
		w.prepare(func() bool { return slices.ContainsFunc(Keys(&w.s.Bonds), retired) }, w.changeCommittee)
	}
	id := pickMostly(w, Keys(&w.s.Bonds), retired)
	b, ok := w.s.Bonds.Get(id)
	if !ok {
		return
	}
	if opens := w.s.BondOpens(b.Member); opens > w.s.Millis+1 {
		w.pass(opens - w.s.Millis - 1 + w.rng.Uint64N(3))
	}
	u := pickMostly(w, w.users, func(u wholeUser) bool { return u.id == b.Owner })
	w.ask(u, address.Command{Action: address.ActionReleaseBond, Pool: b.Pool, Member: b.Member})
}

func (w *wholeWorld) object() {
	w.prepare(func() bool { return w.s.Ballots.Len() > 0 }, w.changeSetting)
	if key := pickMostly(w, Keys(&w.s.Ballots), func(key string) bool { return w.s.Vetoable(At(&w.s.Ballots, key)) }); key != "" {
		u, _ := w.supplier()
		w.ask(u, address.Command{Action: address.ActionObject, Proposal: [32]byte(Must(hex.DecodeString(key)))})
	}
}

// misbehave submits a request twice, with a forged signature, or with a damaged byte.
func (w *wholeWorld) misbehave() {
	u, pool := w.supplier()
	in := w.intent(u, w.payout(u, address.ActionWithdraw, pool, w.amount(pool)))
	if w.oneIn(3) {
		in.Signature = forgedSignature
	}
	raw := Marshal(Command{Intent: in})
	if w.oneIn(2) {
		raw[w.rng.IntN(len(raw))] ^= 1 << w.rng.IntN(8)
	}
	for range 2 {
		w.note("   %.6s submits %q", u.id, raw)
		w.execute("damaged request", raw)
	}
}

// Offers to repay with collateral.

func (w *wholeWorld) placeOffer() {
	u, pool := w.debtor(w.owes)
	collateral := pickMostly(w, LendingOf(w.s).Pools.Keys(), func(id string) bool { return id != pool && !LendingOf(w.s).SupplyShares(u.id, id).IsZero() })
	terms := address.OfferTerms{
		DiscountBps: pickOne[uint64](w, 0, 1, 100, 100, 500), MinPrice: w.units(pool, fixed.Int{}),
		Until: int64(w.s.Time() + pickOne[uint64](w, 20, 86_400, MaxOfferSeconds)),
	}
	if w.oneIn(2) {
		terms.Trigger = pickOne[uint64](w, 101, 115, 300)
		terms.Target = terms.Trigger + pickOne[uint64](w, 1, 25, 9_000)
	}
	if w.awkward(4) {
		terms.DiscountBps, terms.MinPrice = pickOne[uint64](w, 100, 501, 9_999), w.units(pool, w.upTo(pool, w.worth(pool, w.prices[collateral]/1e8)))
	}
	w.ask(u, address.Command{
		Action: address.ActionRepayWithCollateral, Pool: pool, CollateralPool: collateral, Terms: terms,
		Amount: w.unitsOrMax(pool, w.upTo(pool, LendingOf(w.s).OwedIn(u.id, pool))),
	})
}

// storedOffer usually returns an offer, which may have lapsed.
func (w *wholeWorld) storedOffer() (Offer, bool) {
	w.prepare(func() bool { return w.s.Offers.Len() > 0 }, w.placeOffer)
	return w.s.Offers.Get(pickOne(w, Keys(&w.s.Offers)...))
}

func (w *wholeWorld) cancelOffer() {
	o, _ := w.storedOffer()
	u := pickMostly(w, w.users, func(u wholeUser) bool { return u.id == o.Account })
	w.ask(u, address.Command{Action: address.ActionCancelOffer, Offer: o.ID})
}

// fillOffer has the users, newest first, try to fill an offer, whether or not they can pay for it.
func (w *wholeWorld) fillOffer() {
	o, ok := w.storedOffer()
	if !ok {
		return
	}
	for _, u := range slices.Backward(w.users) {
		before := w.s.View()
		r := w.askForResult(u, address.Command{
			Action: address.ActionFillOffer, Pool: o.Pool, CollateralPool: o.CollateralPool, Borrower: Must(core.HexBytes16(o.Account)), Offer: o.ID,
			Amount: w.unitsOrMax(o.Pool, w.upTo(o.Pool, w.balance(u.id, o.Pool))),
		})
		if r.Code != OK {
			continue
		}
		if broken := brokenOfferTerm(before, w.s, At(&before.Offers, o.Key()), r.Events); broken != "" {
			w.fail("a fill breaks its offer", "%s: %+v", broken, o)
		}
	}
}

// Automatic returns, and what must hold for them.

// openReturningLoan opens a loan with an automatic return, usually funds it, and often repays it.
func (w *wholeWorld) openReturningLoan() {
	owner, pool := w.user(), w.asset()
	collateralPool := pickMostly(w, w.assets, func(other string) bool { return other != pool })
	collateral := w.worth(collateralPool, pickOne[uint64](w, 800, 1_500))
	c := w.payout(owner, address.ActionBorrow, pool, w.payable(pool, w.worth(pool, 500)))
	c.AutoReturn, c.OverpaymentTo = true, pickOne(w, c.To, w.payee(owner, pool), address.CAIP10{})
	u, code := w.openLoanAs(owner.wallet, c, collateralPool, collateral, w.payee(owner, collateralPool))
	if code != OK {
		return
	}
	w.users = append(w.users, u)
	if w.oneIn(6) {
		return
	}
	w.supply(u.id, collateralPool, collateral)
	w.settle()
	w.progress(15_000)
	if !w.oneIn(3) {
		w.repayLoan(u.id, pickOne[uint64](w, 20, 300))
	}
}

// repayLoan sends what a loan owes, and so many dollars more.
func (w *wholeWorld) repayLoan(id AccountID, extraUSD uint64) {
	pool := At(&w.s.Loans, id).Pool
	owed, _ := w.s.FullRepay(id, pool, 0)
	if to, ok := w.s.AddressOf(id, At(&w.s.Pools, pool).Chain, PurposeRepay); ok {
		w.transfer(to, pool, Must(fixed.Add(owed, w.worth(pool, extraUSD))))
	}
}

// checkReturns verifies that the trigger has missed no change of a loan's account.
func (w *wholeWorld) checkReturns() {
	for id, l := range w.s.Loans.All() {
		if l.IsUnsigned() {
			w.checkUnsigned(id, l)
		}
		refunds := (l.IsUnsigned() || l.Return.Ungranted) && l.Phase != LoanWaiting && At(&w.s.Accounts, id).Credited
		if !refunds && (!l.AutoReturns() || l.Phase != LoanGranted) {
			continue
		}
		if l.Return.Repaid == At(&w.s.Accounts, id).Indebted() {
			w.fail("a loan is wrong about being repaid", "%s: %+v, %+v", id, l.Return, At(&w.s.Accounts, id).Positions)
		}
		for _, v := range w.s.Returns(id) {
			waits := v.State == ReturnWaiting || v.State == ReturnConfirming
			if waits && l.Return.Due == 0 && At(&w.s.Accounts, id).Outflows == 0 {
				w.fail("a return waits for nothing", "%s: %+v, %+v", id, l.Return, v)
			}
		}
	}
}

// checkReturnPayout verifies a payout that an automatic return has just made.
func (w *wholeWorld) checkReturnPayout(e Event) {
	l := At(&w.s.Loans, e.Account)
	if At(&w.s.Accounts, e.Account).Indebted() || w.s.BitcoinPending(l.Return.RepaymentHeight) {
		w.fail("a return precedes a final repayment", "%+v: %+v", e, l)
	}
	if l.IsUnsigned() {
		w.checkUnsigned(e.Account, l)
	}
	to := l.RefundTo
	if e.Asset != l.CollateralPool {
		to = l.Return.Overpayment.To
	}
	if o, kept := w.s.Outflows.Get(e.Outflow); kept && o.To != Must(address.SplitCAIP10(to)).Address {
		w.fail("a return goes to an address that was not signed", "%+v: %+v", o, l)
	}
}

// returnHonestLoan repays a loan with an automatic return, and waits for its collateral.
func (w *wholeWorld) returnHonestLoan(id AccountID) {
	w.repayLoan(id, 300)
	w.within("return", func() string {
		for _, v := range w.s.Returns(id) {
			if v.State != ReturnComplete || At(&w.s.Outflows, v.Outflow).State != Paid {
				return fmt.Sprintf("%+v of loan %.6s", v, id)
			}
		}
		return ""
	})
}
