package ledger

import (
	"fmt"
	"math/big"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"pgregory.net/rapid"
)

// offerCluster has a lender of 100,000 USDT, and a borrower who owes 30,000 USDT on 1 BTC at
// 50,000 USD: a health factor of 1.33.
type offerCluster struct {
	*cluster
	lender, borrower wallet
	id               AccountID // of the borrower
}

func newOfferCluster(t *testing.T) offerCluster {
	t.Helper()
	needsRules3(t)
	c, lender, borrower := lent(t, func(g *Genesis) {
		ether := g.Pools[0]
		ether.Asset = "eth"
		g.Pools, g.Params.DeviationBps = slices.Insert(g.Pools, 1, ether), 10_000
	})
	c.accepts(borrower, c.borrowUSDT("30000000000"))
	c.tick(1000)
	c.pay(c.payment())
	c.refresh()
	return offerCluster{c, lender, borrower, accountOf(c, borrower)}
}

// fork returns a copy that a test may change.
func (c offerCluster) fork() offerCluster {
	copied := *c.cluster
	copied.s = c.s.View()
	c.cluster = &copied
	return c
}

func (c offerCluster) btcAt(usd uint64) {
	c.prices(fmt.Sprint(usd*1e8), "250000000000", "100000000")
}

func (c offerCluster) usdt(units string) address.Amount {
	if units == "max" {
		return c.s.Grammar().MaxAmount("usdt.eth")
	}
	return c.s.Grammar().Amount("usdt.eth", units)
}

// offer is a request to sell BTC at a discount of 1% for an hour.
func (c offerCluster) offer(units string, change ...func(*address.OfferTerms)) address.Command {
	terms := address.OfferTerms{DiscountBps: 100, MinPrice: c.usdt("0"), Until: int64(c.s.Time() + 3600)}
	for _, f := range change {
		f(&terms)
	}
	return address.Command{Action: address.ActionRepayWithCollateral, Amount: c.usdt(units), Pool: "usdt.eth", CollateralPool: "btc", Terms: terms}
}

func standingOffer(t *address.OfferTerms) { t.Trigger, t.Target = 115, 140 }

func (c offerCluster) place(units string, change ...func(*address.OfferTerms)) uint64 {
	c.t.Helper()
	c.accepts(c.borrower, c.offer(units, change...))
	return c.s.Height
}

func (c offerCluster) fillRequest(offer uint64, units string) address.Command {
	return address.Command{
		Action: address.ActionFillOffer, Amount: c.usdt(units), Pool: "usdt.eth", CollateralPool: "btc", Borrower: must(core.HexBytes16(c.id)), Offer: offer,
	}
}

func (c offerCluster) fill(offer uint64, units string) OfferFill {
	c.t.Helper()
	c.accepts(c.lender, c.fillRequest(offer, units))
	e, _ := c.event(EventOfferFilled)
	return must(ParseOfferFill(e.Note))
}

func (c offerCluster) rejectsFill(offer uint64, units string, want Code) {
	c.t.Helper()
	if code := c.ask(c.lender, c.fillRequest(offer, units)); code != want {
		c.t.Fatalf("a fill of %s: %s, want %s", units, code, want)
	}
}

func (c offerCluster) ended(offer uint64, why string) {
	c.t.Helper()
	if e, _ := c.event(EventOfferEnded); e.Note != fmt.Sprint(offer, " ", why) || c.s.Offers.has(lending.OfferKey(c.id, offer)) {
		c.t.Fatalf("offer %d did not end as %s: %+v", offer, why, c.last.Events)
	}
}

func (c offerCluster) changePool(pool string, change func(*Pool)) {
	p := c.s.Pools.at(pool)
	change(&p)
	c.s.Pools.put(pool, p)
}

func TestOfferIsFilledInParts(t *testing.T) {
	c := newOfferCluster(t)
	offer, lender := c.place("9900000000"), accountOf(c.cluster, c.lender)
	c.restart()
	cash := c.s.Pools.at("usdt.eth").Cash
	c.rejectsFill(offer, "9999999", Dust)
	c.rejectsFill(offer, "9890000001", Dust)
	c.fill(offer, "4950000000") // at 49,500 USDT for 1 BTC
	note := c.last.Events[0].Note
	if want := []Event{
		{Name: EventOfferFilled, Account: c.id, Asset: "usdt.eth", Amount: "4950000000", Note: note},
		{Name: EventOfferFilled, Account: lender, Asset: "btc", Amount: "10000000", Note: note},
	}; !slices.Equal(c.last.Events, want) {
		t.Errorf("events %+v, want %+v", c.last.Events, want)
	}
	if f := c.fill(offer, "max"); f.Repaid != n("4950000000") || f.Sold != n("10000000") {
		t.Errorf("the rest: %+v", f)
	}
	c.ended(offer, "filled")
	if lendingOf(c.s).SuppliedIn(lender, "btc") != n("20000000") || lendingOf(c.s).SuppliedIn(c.id, "btc") != n("80000000") || c.s.Pools.at("usdt.eth").Cash != cash {
		t.Errorf("the filler has %s, the borrower %s", lendingOf(c.s).SuppliedIn(lender, "btc"), lendingOf(c.s).SuppliedIn(c.id, "btc"))
	}
	if c.s.Accounts.at(lender).Liquidated != c.s.Millis {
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
		if f := c.fill(offer, "max"); f.HFAfter.Less(n("1399999000000000000")) || n("1400000000000000000").Less(*f.HFAfter) {
			t.Fatalf("at %d USD the health factor became %s", usd, f.HFAfter)
		}
	}
}

func TestOfferRepaysSmallLoans(t *testing.T) {
	c := newOfferCluster(t)
	c.fill(c.place("29995000000"), "max")
	standing, all := c.place("max", standingOffer), c.place("max")
	c.btcAt(17)
	if f := c.fill(standing, "max"); f.HFAfter.Less(n("1390000000000000000")) {
		t.Errorf("a debt of 5 USD was not protected: %+v", f)
	}
	c.fill(all, "max")
	if c.s.Accounts.at(c.id).Indebted() || c.s.Offers.len() != 0 {
		t.Errorf("positions %+v and %d offers are left", c.s.Accounts.at(c.id).Positions, c.s.Offers.len())
	}
}

func TestOfferPlacementIsRejected(t *testing.T) {
	c := newOfferCluster(t)
	other := func(pool, collateral string) address.Command {
		cmd, g := c.offer("max"), c.s.Grammar()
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
		if code := c.fork().ask(c.borrower, tc.cmd); code != tc.code {
			t.Errorf("case %d: %s, want %s", i, code, tc.code)
		}
	}
	for range MaxAccountOffers {
		c.place("max")
	}
	if code := c.ask(c.borrower, c.offer("max")); code != OfferLimit {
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
		for c.s.Offers.len() < tc.offers { // These sort behind the borrower's.
			c.s.Offers.put(fmt.Sprint("z", c.s.Offers.len()), Offer{})
		}
		_, code := c.preview(c.text(c.borrower, c.offer("max")))
		x := &execution{s: c.s.View()}
		x.lending().SweepOffers()
		if kept := x.s.Offers.has(lending.OfferKey(c.id, offer)); code != tc.code || kept != tc.kept {
			t.Errorf("case %d: a new offer is %s, the old one is kept: %v", i, code, kept)
		}
	}
}

func TestOffersAreUnknownBeforeRules3(t *testing.T) {
	old, _, borrower := lent(t, underRules(2))
	c := offerCluster{cluster: old, id: accountOf(old, borrower)}
	for _, cmd := range []address.Command{c.offer("max"), c.fillRequest(1, "max"), {Action: address.ActionCancelOffer, Offer: 1}} {
		if code := c.ask(borrower, cmd); code != Malformed {
			t.Errorf("%s: %s", cmd.Action, code)
		}
	}
}

func TestFillIsRejected(t *testing.T) {
	base := newOfferCluster(t)
	offer, lender := base.place("max"), accountOf(base.cluster, base.lender)
	for name, tc := range map[string]struct {
		prepare func(offerCluster)
		code    Code
	}{
		"nothing in the way":   {func(offerCluster) {}, OK},
		"a frozen pool":        {func(c offerCluster) { c.changePool("btc", func(p *Pool) { p.Frozen = true }) }, OK},
		"paused collateral":    {func(c offerCluster) { c.changePool("btc", func(p *Pool) { p.Paused = true }) }, Paused},
		"paused debt":          {func(c offerCluster) { c.changePool("usdt.eth", func(p *Pool) { p.Paused = true }) }, Paused},
		"withdrawals off":      {func(c offerCluster) { c.changePool("btc", func(p *Pool) { p.WithdrawOff = true }) }, Halted},
		"an old price":         {func(c offerCluster) { c.tick(121_000) }, PriceStale},
		"a jump":               {func(c offerCluster) { c.s.Params.DeviationBps = 500; c.btcAt(45_000) }, PriceSuspect},
		"too deep under water": {func(c offerCluster) { c.btcAt(30_200) }, LowersHealth},
		"expired":              {func(c offerCluster) { c.s.Millis += 3_600_000 }, UnknownOffer},
		"unfinal collateral":   {func(c offerCluster) { c.markUnfinal(c.id, "btc") }, NoCollateral},
		"unfinal payment":      {func(c offerCluster) { c.markUnfinal(lender, "usdt.eth") }, InsufficientBalance},
		"a stale gift": {func(c offerCluster) {
			lendingOf(c.s).Mint(c.id, "eth", fixed.New(1))
			c.given("eth", fixed.New(1))
			c.s.Prices.delete("eth")
		}, OK},
	} {
		c := base.fork()
		tc.prepare(c)
		if _, code := c.preview(c.text(c.lender, c.fillRequest(offer, "max"))); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
	if code := base.ask(base.borrower, base.fillRequest(offer, "max")); code != SelfLiquidation {
		t.Errorf("the borrower's own fill: %s", code)
	}
}

// markUnfinal makes all of an account's supply in a pool wait for Bitcoin blocks.
func (c offerCluster) markUnfinal(id AccountID, pool string) {
	in := Inflow{Asset: pool, Chain: Bitcoin, Height: c.s.Tips.at(Bitcoin).Height}
	c.s.Accounts.put(id, lendingOf(c.s).AddUnfinal(c.s.Accounts.at(id), in, lendingOf(c.s).SupplyShares(id, pool)))
}

func TestFillHoldsTheFillerToTheirGates(t *testing.T) {
	c := newOfferCluster(t)
	offer := c.place("max")
	c.accepts(c.lender, c.payout(address.ActionBorrow, "btc", "90000000", payeeBTC(1), "200000"))
	c.btcAt(90_000)
	if code := c.ask(c.lender, c.fillRequest(offer, "max")); code != HealthFactor && code != MaxLTV {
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
	if f := c.fill(offer, "5000000000"); f.Sold != n("10500000") {
		t.Errorf("at a bonus of 5%%: sold %s", f.Sold)
	}
	c.changePool("btc", func(p *Pool) { p.Param.Bonus = 10_200 })
	if f := c.fill(offer, "5000000000"); f.Sold != n("10200000") {
		t.Errorf("after the bonus fell to 2%%: sold %s", f.Sold)
	}
}

// A thief could otherwise take the discount through an account of their own at once.
func TestPayoutListDelaysOffers(t *testing.T) {
	c := newOfferCluster(t)
	c.s.Params.PayoutDelaySeconds = 60
	offer := c.place("max")
	c.accepts(c.borrower, address.Command{Action: address.ActionRequirePayoutList, On: true})
	c.rejectsFill(offer, "max", Timelock)
	c.tick(60_000)
	c.fill(offer, "max")
}

func TestFillCountsAgainstBothDeficitLimits(t *testing.T) {
	base := newOfferCluster(t)
	offer := base.place("max")
	impair := func(pool, deficit string) offerCluster {
		c := base.fork()
		c.changePool(pool, func(p *Pool) {
			p.Deficit, p.FeeLosses, p.Cash = n(deficit), must(fixed.Add(p.FeeLosses, n(deficit))), must(fixed.Sub(p.Cash, n(deficit)))
		})
		lendingOf(c.s).RefreshRates()
		if !c.s.Pools.at(pool).Impaired.Open {
			t.Fatalf("%s is not impaired", pool)
		}
		return c
	}
	apply := func(c offerCluster, units string) Code { // Check would miss the coins that impair took away.
		after, code := c.preview(c.text(c.lender, c.fillRequest(offer, units)))
		c.s = after
		return code
	}
	c := impair("btc", "80000000")
	if code := apply(c, "max"); code != OK || lendingOf(c.s).SuppliedIn(c.id, "btc") != n("80000000") {
		t.Errorf("with 80%% of the collateral's pool lost: %s, the borrower keeps %s", code, lendingOf(c.s).SuppliedIn(c.id, "btc"))
	}
	if code := apply(c, "max"); code != DeficitLimit {
		t.Errorf("beyond the borrower's limit: %s", code)
	}
	c = impair("usdt.eth", "70000000000")
	lender := c.s.Accounts.at(accountOf(c.cluster, c.lender))
	c.s.Accounts.put(lender.ID, must(lending.Withdrew(lender, c.s.Pools.at("usdt.eth"), n("15000000000"))))
	if first, second := apply(c, "10000000000"), apply(c, "10000000000"); first != OK || second != DeficitLimit {
		t.Errorf("within and beyond the filler's limit: %s, %s", first, second)
	}
}

func TestOffersEnd(t *testing.T) {
	c := newOfferCluster(t)
	offer := c.place("max")
	cancel := address.Command{Action: address.ActionCancelOffer, Offer: offer}
	if code := c.ask(c.lender, cancel); code != UnknownOffer {
		t.Errorf("another account cancels: %s", code)
	}
	c.accepts(c.borrower, cancel)
	c.ended(offer, "cancelled")

	c.place("max", func(t *address.OfferTerms) { t.Until = int64(c.s.Time() + 5) })
	c.tick(30_000)
	if c.s.Offers.len() != 0 {
		t.Error("an expired offer is kept")
	}

	offer = c.place("max") // The next loan comes before the next sweep.
	owed, _ := c.s.FullRepay(c.id, "usdt.eth", 0)
	lendingOf(c.s).Repay(c.id, "usdt.eth", owed)
	lendingOf(c.s).RefreshRates()
	if open := c.s.OffersOf(c.id); len(open) != 0 {
		t.Errorf("open without debt: %+v", open)
	}
	c.accepts(c.borrower, c.borrowUSDT("1000000000"))
	c.ended(offer, "repaid")
}

func TestOffersAreSweptAndListedInSlices(t *testing.T) {
	c := newOfferCluster(t)
	first, second := c.place("max"), c.place("max")
	lapsed := c.s.Offers.at(lending.OfferKey(c.id, first))
	for i := range lending.OffersScanned {
		lapsed.Account = fmt.Sprintf("%032x", i)
		c.s.Offers.put(lapsed.Key(), lapsed)
	}
	var pages [][]uint64
	for cursor := ""; cursor != "" || pages == nil; {
		var list []OfferView
		var ids []uint64
		list, cursor = c.s.FillableOffers(cursor, 1)
		for _, o := range list {
			ids = append(ids, o.ID)
		}
		pages = append(pages, ids)
	}
	if want := [][]uint64{nil, {first}, {second}}; !slices.EqualFunc(pages, want, slices.Equal) {
		t.Errorf("pages %v, want %v", pages, want)
	}
	for _, want := range []int{lending.OffersScanned - lending.OffersSwept + 2, 2} {
		if c.beat(); c.s.Offers.len() != want {
			t.Errorf("%d offers after a beat, want %d", c.s.Offers.len(), want)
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
			before := c.s.View()
			if c.ask(c.lender, c.fillRequest(offer, amount("filled"))) != OK {
				continue
			}
			filled++
			if broken := brokenOfferTerm(before, c.s, before.Offers.at(lending.OfferKey(c.id, offer))); broken != "" {
				t.Fatalf("%s: %+v", broken, c.last.Events)
			}
		}
	})
	if filled == 0 {
		t.Error("no offer was filled")
	}
}

// brokenOfferTerm compares the books before and after a fill, without the code that priced
// it, and names a promise that the fill broke. Rounding may cost two base units of each asset.
func brokenOfferTerm(before, after *State, o Offer) string {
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
	owed, owes := lendingOf(before).OwedIn(o.Account, o.Pool), lendingOf(after).OwedIn(o.Account, o.Pool)
	repaid, sold := fell(owed, owes, 2), fell(lendingOf(before).SuppliedIn(o.Account, o.CollateralPool), lendingOf(after).SuppliedIn(o.Account, o.CollateralPool), -2)
	debt, coll := before.Pools.at(o.Pool), before.Pools.at(o.CollateralPool)
	debtCoin, collCoin := num(must(fixed.Pow10(debt.Decimals))), num(must(fixed.Pow10(coll.Decimals)))
	low := lendingOf(before).Quote(&coll, before.Prices.at(o.CollateralPool), lending.AsClosed).Empty.Low
	soldValue, repaidValue := mul(sold, num(low), debtCoin), mul(repaid, num(before.Prices.at(o.Pool).High), collCoin)
	was, _ := before.Health(o.Account)
	is, _ := after.Health(o.Account)
	hundredths := func(n uint64) fixed.Int { return must(fixed.MulDivFloor(fixed.New(n), fixed.Wad, fixed.New(100))) }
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
	case after.Pools.at(o.Pool).Deficit != debt.Deficit || after.Pools.at(o.Pool).Cash != debt.Cash:
		return "it changed the pool's deficit or cash"
	}
	return ""
}
