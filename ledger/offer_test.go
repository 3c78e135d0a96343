package ledger_test

import (
	"fmt"
	"math/big"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"pgregory.net/rapid"
)

// offerCluster has a lender of 100,000 USDT, and a borrower who owes 30,000 USDT on 1 BTC at
// 50,000 USD: a health factor of 1.33.
type offerCluster struct {
	*Cluster
	lender, borrower Wallet
	id               AccountID // of the borrower
}

func newOfferCluster(t *testing.T) offerCluster {
	t.Helper()
	NeedsRules3(t)
	c, lender, borrower := Lent(t, func(g *Genesis) {
		ether := g.Pools[0]
		ether.Asset = "eth"
		g.Pools, g.Params.DeviationBps = slices.Insert(g.Pools, 1, ether), 10_000
	})
	c.Accepts(borrower, c.BorrowUSDT("30000000000"))
	c.Tick(1000)
	c.Pay(c.Payment())
	c.Refresh()
	return offerCluster{c, lender, borrower, AccountOf(c, borrower)}
}

// fork returns a copy that a test may change.
func (c offerCluster) fork() offerCluster {
	copied := *c.Cluster
	copied.State = c.State.View()
	c.Cluster = &copied
	return c
}

func (c offerCluster) btcAt(usd uint64) {
	c.Prices(fmt.Sprint(usd*1e8), "250000000000", "100000000")
}

func (c offerCluster) usdt(units string) address.Amount {
	if units == "max" {
		return c.State.Grammar().MaxAmount("usdt.eth")
	}
	return c.State.Grammar().Amount("usdt.eth", units)
}

// offer is a request to sell BTC at a discount of 1% for an hour.
func (c offerCluster) offer(units string, change ...func(*address.OfferTerms)) address.Command {
	terms := address.OfferTerms{DiscountBps: 100, MinPrice: c.usdt("0"), Until: int64(c.State.Time() + 3600)}
	for _, f := range change {
		f(&terms)
	}
	return address.Command{Action: address.ActionRepayWithCollateral, Amount: c.usdt(units), Pool: "usdt.eth", CollateralPool: "btc", Terms: terms}
}

func standingOffer(t *address.OfferTerms) { t.Trigger, t.Target = 115, 140 }

func (c offerCluster) place(units string, change ...func(*address.OfferTerms)) uint64 {
	c.T.Helper()
	c.Accepts(c.borrower, c.offer(units, change...))
	return c.State.Height
}

func (c offerCluster) fillRequest(offer uint64, units string) address.Command {
	return address.Command{
		Action: address.ActionFillOffer, Amount: c.usdt(units), Pool: "usdt.eth", CollateralPool: "btc", Borrower: Must(core.HexBytes16(c.id)), Offer: offer,
	}
}

func (c offerCluster) fill(offer uint64, units string) OfferFill {
	c.T.Helper()
	c.Accepts(c.lender, c.fillRequest(offer, units))
	e, _ := c.Event(EventOfferFilled)
	return Must(ParseOfferFill(e.Note))
}

func (c offerCluster) rejectsFill(offer uint64, units string, want Code) {
	c.T.Helper()
	if code := c.Ask(c.lender, c.fillRequest(offer, units)); code != want {
		c.T.Fatalf("a fill of %s: %s, want %s", units, code, want)
	}
}

func (c offerCluster) ended(offer uint64, why string) {
	c.T.Helper()
	if e, _ := c.Event(EventOfferEnded); e.Note != fmt.Sprint(offer, " ", why) || Has(&c.State.Offers, lending.OfferKey(c.id, offer)) {
		c.T.Fatalf("offer %d did not end as %s: %+v", offer, why, c.Last.Events)
	}
}

func (c offerCluster) changePool(pool string, change func(*Pool)) {
	p := At(&c.State.Pools, pool)
	change(&p)
	LendingOf(c.State).Pools.Put(pool, p)
}

func TestOfferIsFilledInParts(t *testing.T) {
	c := newOfferCluster(t)
	offer, lender := c.place("9900000000"), AccountOf(c.Cluster, c.lender)
	c.Restart()
	cash := At(&c.State.Pools, "usdt.eth").Cash
	c.rejectsFill(offer, "9999999", Dust)
	c.rejectsFill(offer, "9890000001", Dust)
	c.fill(offer, "4950000000") // at 49,500 USDT for 1 BTC
	note := c.Last.Events[0].Note
	if want := []Event{
		{Name: EventOfferFilled, Account: c.id, Asset: "usdt.eth", Amount: "4950000000", Note: note},
		{Name: EventOfferFilled, Account: lender, Asset: "btc", Amount: "10000000", Note: note},
	}; !slices.Equal(c.Last.Events, want) {
		t.Errorf("events %+v, want %+v", c.Last.Events, want)
	}
	if f := c.fill(offer, "max"); f.Repaid != Num("4950000000") || f.Sold != Num("10000000") {
		t.Errorf("the rest: %+v", f)
	}
	c.ended(offer, "filled")
	if LendingOf(c.State).SuppliedIn(lender, "btc") != Num("20000000") || LendingOf(c.State).SuppliedIn(c.id, "btc") != Num("80000000") || At(&c.State.Pools, "usdt.eth").Cash != cash {
		t.Errorf("the filler has %s, the borrower %s", LendingOf(c.State).SuppliedIn(lender, "btc"), LendingOf(c.State).SuppliedIn(c.id, "btc"))
	}
	if At(&c.State.Accounts, lender).Liquidated != c.State.Millis {
		t.Error("the filler's payouts do not wait for fresh prices")
	}
	c.rejectsFill(offer, "max", UnknownOffer)
}

func TestStandingOfferRestoresItsTargetRepeatedly(t *testing.T) {
	c := newOfferCluster(t)
	offer := c.place("max", standingOffer)
	for _, usd := range []uint64{43_000, 35_000} {
		c.rejectsFill(offer, "max", NotTriggered)
		c.btcAt(usd)
		if f := c.fill(offer, "max"); f.HFAfter.Less(Num("1399999000000000000")) || Num("1400000000000000000").Less(*f.HFAfter) {
			t.Fatalf("at %d USD the health factor became %s", usd, f.HFAfter)
		}
	}
}

func TestOfferRepaysSmallLoans(t *testing.T) {
	c := newOfferCluster(t)
	c.fill(c.place("29995000000"), "max")
	standing, all := c.place("max", standingOffer), c.place("max")
	c.btcAt(17)
	if f := c.fill(standing, "max"); f.HFAfter.Less(Num("1390000000000000000")) {
		t.Errorf("a debt of 5 USD was not protected: %+v", f)
	}
	c.fill(all, "max")
	if At(&c.State.Accounts, c.id).Indebted() || c.State.Offers.Len() != 0 {
		t.Errorf("positions %+v and %d offers are left", At(&c.State.Accounts, c.id).Positions, c.State.Offers.Len())
	}
}

func TestOfferPlacementIsRejected(t *testing.T) {
	c := newOfferCluster(t)
	other := func(pool, collateral string) address.Command {
		cmd, g := c.offer("max"), c.State.Grammar()
		cmd.Pool, cmd.CollateralPool, cmd.Amount, cmd.Terms.MinPrice = pool, collateral, g.MaxAmount(pool), g.Amount(pool, "0")
		return cmd
	}
	for i, tc := range []struct {
		cmd  address.Command
		code Code
	}{
		{c.offer("max", func(t *address.OfferTerms) { t.DiscountBps = 500 }), OK},
		{c.offer("max", func(t *address.OfferTerms) { t.DiscountBps = 501 }), DiscountTooHigh},
		{c.offer("max", func(t *address.OfferTerms) { t.Until -= 3600 }), OfferExpiry},
		{c.offer("max", func(t *address.OfferTerms) { t.Until += MaxOfferSeconds }), OfferExpiry},
		{c.offer("max", func(t *address.OfferTerms) { t.Trigger = 115 }), Malformed},
		{c.offer("max", func(t *address.OfferTerms) { t.Trigger, t.Target = 100, 140 }), Malformed},
		{c.offer("max", func(t *address.OfferTerms) { t.Trigger, t.Target = 140, 140 }), Malformed},
		{c.offer("0"), Malformed},
		{other("usdt.eth", "usdt.eth"), Malformed},
		{other("usdt.eth", "doge"), UnknownPool},
		{other("usdt.eth", "eth"), NoCollateral},
		{other("eth", "btc"), NoDebt},
	} {
		if code := c.fork().Ask(c.borrower, tc.cmd); code != tc.code {
			t.Errorf("case %d: %s, want %s", i, code, tc.code)
		}
	}
	for range MaxAccountOffers {
		c.place("max")
	}
	if code := c.Ask(c.borrower, c.offer("max")); code != OfferLimit {
		t.Errorf("beyond the account's limit: %s", code)
	}
}

func TestSmallDebtsCannotFillTheTableOfOffers(t *testing.T) {
	large := newOfferCluster(t)
	offer := large.place("max")
	small := large.fork()
	small.fill(offer, "29901000000")
	for i, tc := range []struct {
		c      offerCluster
		offers int
		code   Code
		kept   bool
	}{{small, lending.CrowdedOffers, OK, true}, {small, lending.CrowdedOffers + 1, OfferLimit, false}, {large, lending.CrowdedOffers + 1, OK, true}, {large, MaxOffers, OfferLimit, true}} {
		c := tc.c
		for c.State.Offers.Len() < tc.offers { // These sort behind the borrower's.
			LendingOf(c.State).Offers.Put(fmt.Sprint("z", c.State.Offers.Len()), Offer{})
		}
		_, code := c.Preview(c.Text(c.borrower, c.offer("max")))
		x := NewExecution(c.State.View())
		x.Lending().SweepOffers()
		if kept := Has(&x.State().Offers, lending.OfferKey(c.id, offer)); code != tc.code || kept != tc.kept {
			t.Errorf("case %d: a new offer is %s, the old one is kept: %v", i, code, kept)
		}
	}
}

func TestOffersAreUnknownBeforeRules3(t *testing.T) {
	old, _, borrower := Lent(t, UnderRules(2))
	c := offerCluster{Cluster: old, id: AccountOf(old, borrower)}
	for _, cmd := range []address.Command{c.offer("max"), c.fillRequest(1, "max"), {Action: address.ActionCancelOffer, Offer: 1}} {
		if code := c.Ask(borrower, cmd); code != Malformed {
			t.Errorf("%s: %s", cmd.Action, code)
		}
	}
}

func TestFillIsRejected(t *testing.T) {
	base := newOfferCluster(t)
	offer, lender := base.place("max"), AccountOf(base.Cluster, base.lender)
	for name, tc := range map[string]struct {
		prepare func(offerCluster)
		code    Code
	}{
		"nothing in the way":   {func(offerCluster) {}, OK},
		"a frozen pool":        {func(c offerCluster) { c.changePool("btc", func(p *Pool) { p.Frozen = true }) }, OK},
		"paused collateral":    {func(c offerCluster) { c.changePool("btc", func(p *Pool) { p.Paused = true }) }, Paused},
		"paused debt":          {func(c offerCluster) { c.changePool("usdt.eth", func(p *Pool) { p.Paused = true }) }, Paused},
		"withdrawals off":      {func(c offerCluster) { c.changePool("btc", func(p *Pool) { p.WithdrawOff = true }) }, Halted},
		"an old price":         {func(c offerCluster) { c.Tick(121_000) }, PriceStale},
		"a jump":               {func(c offerCluster) { c.State.Params.DeviationBps = 500; c.btcAt(45_000) }, PriceSuspect},
		"too deep under water": {func(c offerCluster) { c.btcAt(30_200) }, LowersHealth},
		"expired":              {func(c offerCluster) { c.State.Millis += 3_600_000 }, UnknownOffer},
		"unfinal collateral":   {func(c offerCluster) { c.markUnfinal(c.id, "btc") }, NoCollateral},
		"unfinal payment":      {func(c offerCluster) { c.markUnfinal(lender, "usdt.eth") }, InsufficientBalance},
		"a stale gift": {func(c offerCluster) {
			LendingOf(c.State).Mint(c.id, "eth", fixed.New(1))
			given(c.Cluster, "eth", fixed.New(1))
			LendingOf(c.State).Prices.Delete("eth")
		}, OK},
	} {
		c := base.fork()
		tc.prepare(c)
		if _, code := c.Preview(c.Text(c.lender, c.fillRequest(offer, "max"))); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
	if code := base.Ask(base.borrower, base.fillRequest(offer, "max")); code != SelfLiquidation {
		t.Errorf("the borrower's own fill: %s", code)
	}
}

// markUnfinal makes all of an account's supply in a pool wait for Bitcoin blocks.
func (c offerCluster) markUnfinal(id AccountID, pool string) {
	in := Inflow{Asset: pool, Chain: Bitcoin, Height: At(&c.State.Tips, Bitcoin).Height}
	LendingOf(c.State).Accounts.Put(id, LendingOf(c.State).AddUnfinal(At(&c.State.Accounts, id), in, LendingOf(c.State).SupplyShares(id, pool)))
}

func TestFillHoldsTheFillerToTheirGates(t *testing.T) {
	c := newOfferCluster(t)
	offer := c.place("max")
	c.Accepts(c.lender, c.Payout(address.ActionBorrow, "btc", "90000000", PayeeBTC(1), "200000"))
	c.btcAt(90_000)
	if code := c.Ask(c.lender, c.fillRequest(offer, "max")); code != HealthFactor && code != MaxLTV {
		t.Errorf("a filler beyond their limits: %s", code)
	}
}

func TestOfferHonoursItsPriceLimit(t *testing.T) {
	c := newOfferCluster(t)
	offer := c.place("max", func(t *address.OfferTerms) { t.MinPrice = c.usdt("49500000000") })
	c.fill(offer, "100000000")
	c.btcAt(49_999)
	c.rejectsFill(offer, "max", PriceLimit)
}

func TestFillNeverCostsMoreThanALiquidation(t *testing.T) {
	c := newOfferCluster(t)
	offer := c.place("max", func(t *address.OfferTerms) { t.DiscountBps = 500 })
	if f := c.fill(offer, "5000000000"); f.Sold != Num("10500000") {
		t.Errorf("at a bonus of 5%%: sold %s", f.Sold)
	}
	c.changePool("btc", func(p *Pool) { p.Param.Bonus = 10_200 })
	if f := c.fill(offer, "5000000000"); f.Sold != Num("10200000") {
		t.Errorf("after the bonus fell to 2%%: sold %s", f.Sold)
	}
}

// A thief could otherwise take the discount through an account of their own at once.
func TestPayoutListDelaysOffers(t *testing.T) {
	c := newOfferCluster(t)
	c.State.Params.PayoutDelaySeconds = 60
	offer := c.place("max")
	c.Accepts(c.borrower, address.Command{Action: address.ActionRequirePayoutList, On: true})
	c.rejectsFill(offer, "max", Timelock)
	c.Tick(60_000)
	c.fill(offer, "max")
}

func TestFillCountsAgainstBothDeficitLimits(t *testing.T) {
	base := newOfferCluster(t)
	offer := base.place("max")
	impair := func(pool, deficit string) offerCluster {
		c := base.fork()
		c.changePool(pool, func(p *Pool) {
			p.Deficit, p.FeeLosses, p.Cash = Num(deficit), Must(fixed.Add(p.FeeLosses, Num(deficit))), Must(fixed.Sub(p.Cash, Num(deficit)))
		})
		LendingOf(c.State).RefreshRates()
		if !At(&c.State.Pools, pool).Impaired.Open {
			t.Fatalf("%s is not impaired", pool)
		}
		return c
	}
	apply := func(c offerCluster, units string) Code { // Check would miss the coins that impair took away.
		after, code := c.Preview(c.Text(c.lender, c.fillRequest(offer, units)))
		c.State = after
		return code
	}
	c := impair("btc", "80000000")
	if code := apply(c, "max"); code != OK || LendingOf(c.State).SuppliedIn(c.id, "btc") != Num("80000000") {
		t.Errorf("with 80%% of the collateral's pool lost: %s, the borrower keeps %s", code, LendingOf(c.State).SuppliedIn(c.id, "btc"))
	}
	if code := apply(c, "max"); code != DeficitLimit {
		t.Errorf("beyond the borrower's limit: %s", code)
	}
	c = impair("usdt.eth", "70000000000")
	lender := At(&c.State.Accounts, AccountOf(c.Cluster, c.lender))
	LendingOf(c.State).Accounts.Put(lender.ID, Must(lending.Withdrew(lender, At(&c.State.Pools, "usdt.eth"), Num("15000000000"))))
	if first, second := apply(c, "10000000000"), apply(c, "10000000000"); first != OK || second != DeficitLimit {
		t.Errorf("within and beyond the filler's limit: %s, %s", first, second)
	}
}

func TestOffersEnd(t *testing.T) {
	c := newOfferCluster(t)
	offer := c.place("max")
	cancel := address.Command{Action: address.ActionCancelOffer, Offer: offer}
	if code := c.Ask(c.lender, cancel); code != UnknownOffer {
		t.Errorf("another account cancels: %s", code)
	}
	c.Accepts(c.borrower, cancel)
	c.ended(offer, "cancelled")

	c.place("max", func(t *address.OfferTerms) { t.Until = int64(c.State.Time() + 5) })
	c.Tick(30_000)
	if c.State.Offers.Len() != 0 {
		t.Error("an expired offer is kept")
	}

	offer = c.place("max") // The next loan comes before the next sweep.
	owed, _ := c.State.FullRepay(c.id, "usdt.eth", 0)
	LendingOf(c.State).Repay(c.id, "usdt.eth", owed)
	LendingOf(c.State).RefreshRates()
	if open := c.State.OffersOf(c.id); len(open) != 0 {
		t.Errorf("open without debt: %+v", open)
	}
	c.Accepts(c.borrower, c.BorrowUSDT("1000000000"))
	c.ended(offer, "repaid")
}

func TestOffersAreSweptAndListedInSlices(t *testing.T) {
	c := newOfferCluster(t)
	first, second := c.place("max"), c.place("max")
	lapsed := At(&c.State.Offers, lending.OfferKey(c.id, first))
	for i := range lending.OffersScanned {
		lapsed.Account = fmt.Sprintf("%032x", i)
		LendingOf(c.State).Offers.Put(lapsed.Key(), lapsed)
	}
	var pages [][]uint64
	for cursor := ""; cursor != "" || pages == nil; {
		var list []OfferView
		var ids []uint64
		list, cursor = c.State.FillableOffers(cursor, 1)
		for _, o := range list {
			ids = append(ids, o.ID)
		}
		pages = append(pages, ids)
	}
	if want := [][]uint64{nil, {first}, {second}}; !slices.EqualFunc(pages, want, slices.Equal) {
		t.Errorf("pages %v, want %v", pages, want)
	}
	for _, want := range []int{lending.OffersScanned - lending.OffersSwept + 2, 2} {
		if beat(c.Cluster); c.State.Offers.Len() != want {
			t.Errorf("%d offers after a beat, want %d", c.State.Offers.Len(), want)
		}
	}
}

func TestFillsKeepTheOffersTerms(t *testing.T) {
	base, filled := newOfferCluster(t), 0
	rapid.Check(t, func(t *rapid.T) {
		c := base.fork()
		amount := func(name string) string {
			return rapid.SampledFrom([]string{"max", fmt.Sprint(rapid.Uint64Range(1, 4e10).Draw(t, name))}).Draw(t, name+" or max")
		}
		offer := c.place(amount("offered"), func(terms *address.OfferTerms) {
			terms.DiscountBps = rapid.Uint64Range(0, 500).Draw(t, "discount")
			terms.MinPrice = c.usdt(fmt.Sprint(rapid.Uint64Range(0, 5e10).Draw(t, "min price")))
			if rapid.Bool().Draw(t, "standing") {
				terms.Trigger = rapid.Uint64Range(101, 160).Draw(t, "trigger")
				terms.Target = terms.Trigger + rapid.Uint64Range(1, 100).Draw(t, "margin")
			}
		})
		for range 3 {
			c.btcAt(rapid.Uint64Range(28_000, 60_000).Draw(t, "price"))
			before := c.State.View()
			if c.Ask(c.lender, c.fillRequest(offer, amount("filled"))) != OK {
				continue
			}
			filled++
			if broken := brokenOfferTerm(before, c.State, At(&before.Offers, lending.OfferKey(c.id, offer)), c.Last.Events); broken != "" {
				t.Fatalf("%s: %+v", broken, c.Last.Events)
			}
		}
	})
	if filled == 0 {
		t.Error("no offer was filled")
	}
}

// brokenOfferTerm compares the ledger before and after a fill, without the code that priced it, and names
// a promise that the fill broke. Rounding may cost two base units of each asset.
func brokenOfferTerm(before, after *State, o Offer, events []Event) string {
	num := func(v fixed.Int) *big.Int { x, _ := new(big.Int).SetString(v.String(), 10); return x }
	mul := func(factors ...*big.Int) *big.Int {
		product := big.NewInt(1)
		for _, f := range factors {
			product.Mul(product, f)
		}
		return product
	}
	fell := func(was, is fixed.Int, rounding int64) *big.Int {
		d := new(big.Int).Sub(num(was), num(is))
		return d.Add(d, big.NewInt(rounding))
	}
	owed, owes := LendingOf(before).OwedIn(o.Account, o.Pool), LendingOf(after).OwedIn(o.Account, o.Pool)
	repaid, sold := fell(owed, owes, 2), fell(LendingOf(before).SuppliedIn(o.Account, o.CollateralPool), LendingOf(after).SuppliedIn(o.Account, o.CollateralPool), -2)
	for _, e := range events { // A fill that ends the debt releases the recovery of an earlier loss, which is not a sale.
		if e.Name == EventLossRecovered && e.Note == RecoveredSupply && e.Account == o.Account && e.Asset == o.CollateralPool {
			sold.Sub(sold, num(Num(e.Amount)))
		}
	}
	debt, coll := At(&before.Pools, o.Pool), At(&before.Pools, o.CollateralPool)
	debtCoin, collCoin := num(Must(fixed.Pow10(debt.Decimals))), num(Must(fixed.Pow10(coll.Decimals)))
	low := LendingOf(before).Quote(&coll, At(&before.Prices, o.CollateralPool), lending.AsClosed).Empty.Low
	soldValue, repaidValue := mul(sold, num(low), debtCoin), mul(repaid, num(At(&before.Prices, o.Pool).High), collCoin)
	was, _ := before.Health(o.Account)
	is, _ := after.Health(o.Account)
	hundredths := func(n uint64) fixed.Int { return Must(fixed.MulDivFloor(fixed.New(n), fixed.Wad, fixed.New(100))) }
	switch {
	case is.HF != nil && is.HF.Less(*was.HF):
		return "the health factor fell"
	case o.Trigger != 0 && !was.HF.Less(hundredths(o.Trigger)):
		return "it sold above the trigger"
	case o.Target != 0 && (is.HF == nil || hundredths(o.Target).Less(*is.HF)):
		return "it sold beyond the target"
	case fell(owed, owes, -2).Cmp(num(o.Left)) > 0:
		return "it repaid more than the amount"
	case mul(repaid, collCoin).Cmp(mul(sold, num(o.MinPrice))) < 0:
		return "it sold below the price limit"
	case mul(soldValue, big.NewInt(int64(core.BpsScale-o.DiscountBps))).Cmp(mul(repaidValue, big.NewInt(core.BpsScale))) > 0:
		return "it exceeded the discount"
	case mul(soldValue, big.NewInt(core.BpsScale)).Cmp(mul(repaidValue, big.NewInt(int64(coll.Param.Bonus)))) > 0:
		return "it cost more than a liquidation"
	case At(&after.Pools, o.Pool).Deficit != debt.Deficit || At(&after.Pools, o.Pool).Cash != debt.Cash:
		return "it changed the pool's deficit or cash"
	}
	return ""
}
