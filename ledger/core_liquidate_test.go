package ledger_test

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// dipped is a running cluster whose borrower owes 37,000 USDT on 1 BTC, with BTC
// at a price that one round brought about, below HF 1. Jumps are no concern of
// these tests.
func dipped(t testing.TB, btc string, change ...func(*Genesis)) (c *Cluster, lender, borrower Wallet) {
	t.Helper()
	c, lender, borrower = Lent(t, append(change, func(g *Genesis) { g.Params.DeviationBps = 10_000 })...)
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	c.Tick(1000)
	for _, b := range c.Payments() {
		c.Pay(b)
	}
	c.Prices(btc, "250000000000", "100000000")
	return c, lender, borrower
}

func liquidateCommand(c *Cluster, borrower Wallet, units, to, maxFee string) address.Command {
	g := c.State.Grammar()
	cmd := address.Command{
		Action: address.ActionLiquidate, Pool: "usdt.eth", CollateralPool: "btc", Amount: g.Amount("usdt.eth", units), MaxFee: g.Amount("btc", maxFee),
		Borrower: address.AccountID(c.State.Genesis.ClusterName(), borrower.ID),
	}
	if units == "max" {
		cmd.Amount = g.MaxAmount("usdt.eth")
	}
	if to != "" {
		cmd.AutoWithdrawTo = Must(address.SplitCAIP10(BitcoinCAIP2 + ":" + to))
	}
	return cmd
}

// "liquidation answers GRACE until one further price round (at least 15 s, at
// most 60 s) after HF first fell below 1, if HF > 0.95" (spec: lending §8.4).
func TestFirstDipGrace(t *testing.T) {
	c, lender, borrower := dipped(t, "4500000000000")
	id := AccountOf(c, borrower)
	since := c.State.Millis
	if d := At(&c.State.Dips, id); d.Since != since || c.State.Dips.Len() != 1 || d.Round != At(&c.State.Prices, "btc").Round {
		t.Fatalf("dip %+v at %d", d, since)
	}
	ask := func(c *Cluster) Code { return c.Ask(lender, liquidateCommand(c, borrower, "5000000000", "", "0")) }
	if code := ask(c); code != Grace {
		t.Fatalf("at once: %s", code)
	}
	at := func(ms uint64, more func(*Cluster)) *Cluster {
		w := *c
		w.State = c.State.View()
		w.Tick(ms)
		more(&w)
		return &w
	}
	no := func(*Cluster) {}
	round := func(c *Cluster) { c.Refresh() }
	for name, tc := range map[string]struct {
		c    *Cluster
		code Code
	}{
		"15 s without a round":     {at(15_000, no), Grace},
		"59.999 s without a round": {at(59_999-(c.State.Millis-since), no), Grace},
		"60 s without a round":     {at(60_000, no), OK},
		"a further round":          {at(15_000, round), OK},
		"a further round of one pool": {at(15_000, func(c *Cluster) {
			c.All(KindPrice, []PriceReport{{Asset: "btc", Round: c.State.Time() / 15, Price: Num("4500000000000"), Observed: c.State.Millis}})
		}), Grace},
		"a round that ends it": {at(15_000, func(c *Cluster) { c.Prices("5000000000000", "250000000000", "100000000") }), Healthy},
		"the rule off":         {at(0, func(c *Cluster) { c.State.Params.FirstDipSeconds = 0 }), OK},
		"HF 0.95 and below":    {at(0, func(c *Cluster) { c.Prices("4390000000000", "250000000000", "100000000") }), OK},
	} {
		if code := ask(tc.c); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
	if w := at(15_000, func(c *Cluster) { c.Prices("5000000000000", "250000000000", "100000000") }); w.State.Dips.Len() != 0 {
		t.Error("a healthy account is in Dips")
	}
}

// A liquidation through the log: claims move, cash does not, the gain leaves in
// the same command, and the event says all that is needed to compute it again.
func TestLiquidateRequest(t *testing.T) {
	c, lender, borrower := dipped(t, "4300000000000")
	l, b := AccountOf(c, lender), AccountOf(c, borrower)
	usdt, btc := At(&c.State.Pools, "usdt.eth"), At(&c.State.Pools, "btc")
	c.Accepts(lender, liquidateCommand(c, borrower, "10000000000", PayeeBTC(1), "20000"))
	e, ok := c.Event(EventLiquidated)
	other, ok2 := c.Event(EventLiquidates)
	if !ok || !ok2 || e.Account != b || e.Asset != "usdt.eth" || e.Amount != "10000000000" || other.Account != l || other.Asset != "btc" {
		t.Fatalf("events %+v", c.Last.Events)
	}
	r, err := ParseLiquidation(e.Note)
	if err != nil {
		t.Fatal(err)
	}
	if r.ID != c.State.Height || r.Liquidator != l || r.Outflow == 0 || e.Outflow != r.Outflow || other.Note != Decimal(r.ID) {
		t.Errorf("record %+v", r)
	}
	got, err := ExplainLiquidation(r)
	if err != nil {
		t.Fatal(err)
	}
	// 10,000 USDT at 1 USD buy 10000/43000 BTC and 5 %; a tenth of the 5 % is the fee
	if got.Seized != Num("24418603") || got.Repaid != Num("10000000000") || got.Fee != Num("116280") {
		t.Errorf("seizure %+v", got)
	}
	o := At(&c.State.Outflows, r.Outflow)
	if o.Account != l || o.Kind != OutflowWithdraw || o.Asset != "btc" || !o.Gross.Less(Num("24302325")) || o.Gross.Less(Num("24302323")) {
		t.Errorf("outflow %+v", o)
	}
	if p := At(&c.State.Pools, "usdt.eth"); p.Cash != usdt.Cash {
		t.Errorf("cash of the debt pool from %s to %s", usdt.Cash, p.Cash)
	}
	if p := At(&c.State.Pools, "btc"); Must(fixed.Add(p.Cash, o.Gross)) != btc.Cash || p.Reserved != o.Gross {
		t.Errorf("cash of the collateral pool from %s to %s, reserved %s", btc.Cash, p.Cash, p.Reserved)
	}
	if h, _ := c.State.Health(b); r.HFAfter == nil || *h.HF != *r.HFAfter {
		t.Errorf("HF after %v, recorded %v", h.HF, r.HFAfter)
	}
	if At(&c.State.Accounts, l).Liquidated != c.State.Millis {
		t.Error("the liquidator is not marked")
	}

	// Whatever is changed in a record, it does not follow any more.
	one := fixed.New(1)
	for name, spoil := range map[string]func(*LiquidationRecord){
		"price":       func(r *LiquidationRecord) { r.Legs[0].Low = Must(fixed.Add(r.Legs[0].Low, fixed.New(1_000_000))) },
		"repaid":      func(r *LiquidationRecord) { r.Seizure.Repaid = Must(fixed.Add(r.Seizure.Repaid, one)) },
		"seized":      func(r *LiquidationRecord) { r.Seizure.Seized = Must(fixed.Add(r.Seizure.Seized, one)) },
		"fee":         func(r *LiquidationRecord) { r.Seizure.Fee = fixed.Int{} },
		"claims":      func(r *LiquidationRecord) { r.Seizure.SharesToActor = Must(fixed.Add(r.Seizure.SharesToActor, one)) },
		"HF before":   func(r *LiquidationRecord) { r.HFBefore = Must(fixed.Add(r.HFBefore, one)) },
		"HF after":    func(r *LiquidationRecord) { r.HFAfter = nil },
		"request":     func(r *LiquidationRecord) { r.Requested = one },
		"bonus":       func(r *LiquidationRecord) { r.Rules.Bonus++ },
		"healthy":     func(r *LiquidationRecord) { r.Legs[0].LT = 10_000 },
		"no debt leg": func(r *LiquidationRecord) { r.DebtPool = "eth" },
		"bad debt":    func(r *LiquidationRecord) { r.BadDebt = []BadDebt{{Pool: "usdt.eth", Debt: one}} },
	} {
		bad := r
		bad.Legs = slices.Clone(r.Legs)
		spoil(&bad)
		if _, err := ExplainLiquidation(bad); !errors.Is(err, ErrExplained) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := ParseLiquidation(strings.Replace(e.Note, ",", ", ", 1)); err == nil {
		t.Error("a record in another spelling was read")
	}
}

// The auto-withdrawal is a withdrawal under its checks: where it is refused, so
// is the whole request, and nothing but the nonce has moved.
func TestAutoWithdrawIsAWithdraw(t *testing.T) {
	for name, tc := range map[string]struct {
		units, to, fee string
		spoil          func(*Cluster, Wallet)
		code           Code
	}{
		"a fee too low":          {"10000000000", PayeeBTC(1), "1", nil, FeeTooHigh},
		"below the minimum":      {"1000000", PayeeBTC(1), "100", nil, BelowMin},
		"an address of ours":     {"10000000000", "", "0", nil, DestinationRefused},
		"16 outflows open":       {"10000000000", PayeeBTC(1), "20000", func(c *Cluster, w Wallet) { openOutflows(c, w) }, OutflowCap},
		"outflows halted":        {"10000000000", PayeeBTC(1), "20000", func(c *Cluster, w Wallet) { c.State.OutflowsHalt = "a test" }, Halted},
		"without, halted or not": {"10000000000", "none", "0", func(c *Cluster, w Wallet) { c.State.OutflowsHalt = "a test" }, OK},
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower := dipped(t, "4300000000000")
			c.Broken = true // outflows that a test makes up
			if tc.spoil != nil {
				tc.spoil(c, lender)
			}
			to, fee := tc.to, tc.fee
			switch to {
			case "":
				w, _ := c.State.Vault(Bitcoin, address.RoleMinter)
				to, fee = w.Address, "20000"
			case "none":
				to = ""
			}
			id := AccountOf(c, lender)
			before := Frame(c.State, ApartFrom(id))
			if code := c.Ask(lender, liquidateCommand(c, borrower, tc.units, to, fee)); code != tc.code {
				t.Fatalf("%s, want %s", code, tc.code)
			}
			if same := Frame(c.State, ApartFrom(id)) == before; same == (tc.code == OK) {
				t.Errorf("%s, state unchanged: %v", tc.code, same)
			}
		})
	}
}

// Plants a gain above what may leave in an hour: the debt is repaid, as much leaves
// as one request may ask for, and the rest stays the liquidator's supply. Seen
// failing with the whole gain asked for (OUTFLOW_CAP, and the debt stayed).
func TestAutoWithdrawAboveTheHourlyCapacity(t *testing.T) {
	c, lender, borrower := dipped(t, "4300000000000")
	p := At(&c.State.Pools, "btc")
	p.Param.CapHour, p.Param.CapDay = fixed.New(1_000_000), fixed.New(4_000_000)
	LendingOf(c.State).Pools.Put("btc", p)
	id := c.State.NextOutflow
	c.Accepts(lender, liquidateCommand(c, borrower, "10000000000", PayeeBTC(1), "20000"))
	if o := At(&c.State.Outflows, id); o.Kind != OutflowWithdraw || o.Gross != fixed.New(1_000_000) || o.To != PayeeBTC(1) {
		t.Errorf("outflow %+v", o)
	}
	seized, _ := c.Event(EventLiquidates)
	p = At(&c.State.Pools, "btc")
	left := Must(fixed.MulDivFloor(LendingOf(c.State).SupplyShares(AccountOf(c, lender), "btc"), p.SupplyIndex, fixed.Ray))
	gone := Must(fixed.Sub(Num(seized.Amount), left))
	if gone.Less(fixed.New(999_998)) || fixed.New(1_000_002).Less(gone) {
		t.Errorf("of %s seized %s is left", seized.Amount, left)
	}
}

func openOutflows(c *Cluster, w Wallet) {
	a := At(&c.State.Accounts, AccountOf(c, w))
	a.Outflows = MaxAccountOpen
	LendingOf(c.State).Accounts.Put(a.ID, a)
}

// "Planning any attempt … of one that liquidated in the last 24 h, evaluates
// again … price ages" (spec: outflows R-12).
func TestLiquidatorsOutflowsWaitForPrices(t *testing.T) {
	c, lender, borrower := dipped(t, "4300000000000")
	c.Accepts(lender, liquidateCommand(c, borrower, "10000000000", PayeeBTC(1), "20000"))
	id := c.State.NextOutflow - 1
	wait := *c
	wait.State = c.State.View()
	a := At(&wait.State.Prices, "btc")
	a.Millis -= 121_000
	LendingOf(wait.State).Prices.Put("btc", a)
	wait.Tick(1000)
	if o := At(&wait.State.Outflows, id); o.State != Queued {
		t.Errorf("%s with a stale price", o.State)
	}
	late := wait
	late.State = wait.State.View()
	acc := At(&late.State.Accounts, AccountOf(c, lender))
	acc.Liquidated = late.State.Millis - 86_400_000
	LendingOf(late.State).Accounts.Put(acc.ID, acc)
	late.Tick(1000)
	if o := At(&late.State.Outflows, id); o.State != Planned {
		t.Errorf("%s, a day after the liquidation", o.State)
	}
	wait.Refresh()
	wait.Tick(1000)
	if o := At(&wait.State.Outflows, id); o.State != Planned {
		t.Errorf("%s with fresh prices", o.State)
	}
}

// Refusals of the request itself; the operation's stand in liquidation_test.go.
func TestLiquidateRequestRefusals(t *testing.T) {
	c, lender, borrower := dipped(t, "4300000000000")
	for name, tc := range map[string]struct {
		change func(*address.Command)
		code   Code
	}{
		"nothing":        {func(a *address.Command) { a.Amount.Units = "0" }, BelowMin},
		"an unknown one": {func(a *address.Command) { a.Borrower[0]++ }, UnknownAccount},
		"himself":        {func(a *address.Command) { a.Borrower = a.Account }, SelfLiquidation},
		"no debt there":  {func(a *address.Command) { a.Pool, a.Amount = "btc", c.State.Grammar().MaxAmount("btc") }, NoDebt},
		"no collateral": {func(a *address.Command) {
			a.CollateralPool, a.MaxFee = "usdt.eth", c.State.Grammar().Amount("usdt.eth", "0")
		}, NoCollateral},
		"a dusty leftover": {func(a *address.Command) { a.Amount = c.State.Grammar().Amount("usdt.eth", "36900000000") }, Dust},
	} {
		w := *c
		w.State = c.State.View()
		if code := w.Ask(lender, liquidateCommand(&w, borrower, "10000000000", "", "0"), tc.change); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
}

// Only the insurance accounts of the parameters cover deficits.
func TestCoverDeficitRequest(t *testing.T) {
	c, lender, borrower := dipped(t, "3000000000000") // the collateral does not cover the debt
	cover := func(units string) address.Command {
		return address.Command{Action: address.ActionCoverDeficit, Pool: "usdt.eth", Amount: c.State.Grammar().Amount("usdt.eth", units)}
	}
	if code := c.Ask(lender, cover("1000000")); code != NotAllowed {
		t.Fatalf("not insurance: %s", code)
	}
	c.State.Params.Insurance = []AccountID{AccountOf(c, lender)}
	if code := c.Ask(lender, cover("1000000")); code != NoDeficit {
		t.Fatalf("without a deficit: %s", code)
	}
	inheritDeficit(c, lender, borrower)
	e, _ := c.Event(EventLiquidated)
	if r, err := ParseLiquidation(e.Note); err != nil || len(r.BadDebt) != 1 || r.HFAfter != nil {
		t.Fatalf("record %+v: %v", r, err)
	} else if _, err := ExplainLiquidation(r); err != nil {
		t.Error(err)
	}
	p := At(&c.State.Pools, "usdt.eth")
	if p.Deficit.IsZero() || !p.Frozen || !p.Impaired.Open {
		t.Fatalf("deficit %s, frozen %v, %+v", p.Deficit, p.Frozen, p.Impaired)
	}
	for units, code := range map[string]Code{"0": BelowMin, "90000000000000": OK} {
		w := *c
		w.State = c.State.View()
		if got := w.Ask(lender, cover(units)); got != code {
			t.Errorf("%s: %s, want %s", units, got, code)
		}
		if p := At(&w.State.Pools, "usdt.eth"); code == OK && (!p.Deficit.IsZero() || p.Impaired.Open || !p.Frozen) {
			t.Errorf("after the cover: deficit %s, %+v, frozen %v", p.Deficit, p.Impaired, p.Frozen)
		}
	}
	if code := c.Ask(lender, cover("1000000"), func(a *address.Command) { a.Pool, a.Amount = "btc", c.State.Grammar().Amount("btc", "1") }); code != NoDeficit {
		t.Errorf("another pool: %s", code)
	}
}

// A fifth of what the reserve factor earned goes to the insurance account, at
// par: no claim is made or lost (spec: lending §9).
func TestInsuranceSweep(t *testing.T) {
	c, lender, borrower := Lent(t)
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	ins := ETHWallet(9)
	id := c.Open(ins)
	c.State.Params.Insurance = []AccountID{id}
	c.Tick(60_000)
	for _, b := range c.Payments() {
		c.Pay(b)
	}
	c.Tick(15_000)
	p := At(&c.State.Pools, "usdt.eth")
	earned := p.Uninsured
	if earned.IsZero() || p.TreasuryShares.Less(earned) {
		t.Fatalf("earned %s of %s", earned, p.TreasuryShares)
	}
	sweep := func(spoil func(*State)) *State {
		x := NewExecution(c.State.View())
		spoil(x.State())
		x.Lending().SweepInsurance()
		if err := x.State().Check(); err != nil {
			t.Fatal(err)
		}
		return x.State()
	}
	s := sweep(func(*State) {})
	q, want := At(&s.Pools, "usdt.eth"), Must(fixed.MulDivFloor(earned, fixed.New(2_000), fixed.Bps))
	if got := LendingOf(s).SupplyShares(id, "usdt.eth"); got != want || Must(fixed.Sub(p.TreasuryShares, want)) != q.TreasuryShares || !q.Uninsured.IsZero() {
		t.Errorf("swept %s, want %s; treasury %s; uninsured %s", got, want, q.TreasuryShares, q.Uninsured)
	}
	if Must(fixed.Add(p.SupplyShares, p.TreasuryShares)) != Must(fixed.Add(q.SupplyShares, q.TreasuryShares)) || p.SupplyIndex != q.SupplyIndex {
		t.Error("a sweep made or lost claims")
	}
	pool := func(change func(*Pool)) func(*State) {
		return func(s *State) { p := At(&s.Pools, "usdt.eth"); change(&p); LendingOf(s).Pools.Put("usdt.eth", p) }
	}
	for name, spoil := range map[string]func(*State){
		"frozen":       pool(func(p *Pool) { p.Frozen = true }),
		"paused":       pool(func(p *Pool) { p.Paused = true }),
		"impaired":     pool(func(p *Pool) { p.Deficit = fixed.New(1) }),
		"switched off": func(s *State) { s.Params.InsuranceBps = 0 },
		"not opened":   func(s *State) { s.Params.Insurance = []AccountID{strings.Repeat("ab", 16)} },
		"indebted":     func(s *State) { s.Params.Insurance = []AccountID{AccountOf(c, borrower)} },
	} {
		if s := sweep(spoil); At(&s.Pools, "usdt.eth").Uninsured != earned {
			t.Errorf("%s: swept", name)
		}
	}
	_ = lender
	// The timer does it.
	mark := c.State.Time() / lending.InsuranceSeconds
	c.State.Millis = (mark+1)*lending.InsuranceSeconds*1000 - 1000
	c.State.LastTick = c.State.Time() / lending.AccrualSeconds
	c.Tick(2000)
	if c.State.LastInsured != mark+1 || LendingOf(c.State).SupplyShares(id, "usdt.eth").IsZero() {
		t.Errorf("mark %d, want %d; %s held", c.State.LastInsured, mark+1, LendingOf(c.State).SupplyShares(id, "usdt.eth"))
	}
}

// A repayment that is seen protects its own amount, once, for a while (spec:
// lending §8.4, repay grace).
func TestRepayGrace(t *testing.T) {
	c, lender, borrower := dipped(t, "4500000000000")
	c.Tick(60_000) // beyond the first-dip grace
	id := AccountOf(c, borrower)
	f := c.InflowTo(id, "usdt.eth", PurposeRepay, "20000000000")
	seen := RepaySeenFact{Chain: f.Chain, ID: f.ID, Address: f.Address, Asset: f.Asset, Amount: f.Amount}
	if code := c.Say(0, KindRepaySeen, seen); code != NotAllowed {
		t.Fatalf("while the rule is off: %s", code)
	}
	c.State.Params.RepayGraceSec = 1800
	c.Some(2, KindRepaySeen, seen)
	if c.State.Seen.Len() != 0 {
		t.Fatal("a window below quorum")
	}
	c.Some(3, KindRepaySeen, seen)
	if got := LendingOf(c.State).OnTheWay(id, "usdt.eth"); got != Num("20000000000") {
		t.Fatalf("%s on the way", got)
	}
	if code := c.Say(3, KindRepaySeen, seen); code != DuplicateInflow {
		t.Errorf("a second window for one inflow: %s", code)
	}
	wrong := seen
	wrong.Address = c.InflowTo(id, "usdt.eth", PurposeSupply, "1").Address
	if code := c.Say(0, KindRepaySeen, wrong); code != NotAllowed {
		t.Errorf("a supply address: %s", code)
	}

	repaid := func(c *Cluster) fixed.Int {
		if code := c.Ask(lender, liquidateCommand(c, borrower, "max", "", "0")); code != OK {
			return fixed.Int{}
		}
		e, _ := c.Event(EventLiquidated)
		r := Must(ParseLiquidation(e.Note))
		if _, err := ExplainLiquidation(r); err != nil {
			t.Error(err)
		}
		return r.Seizure.Repaid
	}
	view := func(change func(*Cluster)) *Cluster {
		w := *c
		w.State = c.State.View()
		change(&w)
		return &w
	}
	debt := Must(fullDebt(c.State.View(), id))
	half := Must(fixed.DivFloor(debt, fixed.New(2)))
	if got := repaid(view(func(*Cluster) {})); got != Must(fixed.Sub(debt, seen.Amount)) {
		t.Errorf("repaid %s of %s, want what is uncovered", got, debt)
	}
	for name, change := range map[string]func(*Cluster){
		"off": func(c *Cluster) { c.State.Params.RepayGraceSec = 0 },
		"over": func(c *Cluster) {
			w := At(&c.State.Seen, lending.SeenKey(id, f.ID))
			w.Until = c.State.Millis
			LendingOf(c.State).Seen.Put(lending.SeenKey(id, f.ID), w)
		},
		"worth dust": func(c *Cluster) {
			w := At(&c.State.Seen, lending.SeenKey(id, f.ID))
			w.Amount = Num("999999999")
			LendingOf(c.State).Seen.Put(lending.SeenKey(id, f.ID), w)
		},
	} {
		if got := repaid(view(change)); got.Less(half) || Must(fixed.Add(half, fixed.New(1))).Less(got) {
			t.Errorf("%s: repaid %s, want half of %s", name, got, debt)
		}
	}
	if got := repaid(view(func(c *Cluster) { c.Prices("4390000000000", "250000000000", "100000000") })); got != Must(fullDebt(c.State.View(), id)) {
		t.Errorf("below HF 0.95: repaid %s of %s", got, debt)
	}
	all := view(func(c *Cluster) {
		w := At(&c.State.Seen, lending.SeenKey(id, f.ID))
		w.Amount = debt
		LendingOf(c.State).Seen.Put(lending.SeenKey(id, f.ID), w)
	})
	if code := all.Ask(lender, liquidateCommand(all, borrower, "max", "", "0")); code != Grace {
		t.Errorf("all of it on the way: %s", code)
	}

	// Credited, it is money, and no evidence any more; forgotten a day after.
	done := view(func(c *Cluster) {
		c.All(KindInflow, f)
		c.Tick(1000)
		for range 3 {
			for _, b := range c.Payments() {
				c.Pay(b)
			}
			c.Tick(1000)
		}
	})
	if done.State.Seen.Len() != 0 || At(&done.State.Inflows, f.ID).State != InflowCredited {
		t.Errorf("%d windows, inflow in state %d", done.State.Seen.Len(), At(&done.State.Inflows, f.ID).State)
	}
	if code := done.Say(0, KindRepaySeen, seen); code != DuplicateInflow {
		t.Errorf("after the credit: %s", code)
	}
	old := view(func(c *Cluster) {
		c.State.Millis += 1_800_000 + lending.SeenKeptMillis + 1
		LendingOf(c.State).ForgetSeen()
	})
	if old.State.Seen.Len() != 0 {
		t.Error("kept for ever")
	}
	full := view(func(c *Cluster) { // of others: no window more, whoever asks
		for i := 0; c.State.Seen.Len() < lending.MaxSeen; i++ {
			LendingOf(c.State).Seen.Put(lending.SeenKey(scaleID(i), "x"), SeenRepay{Asset: "btc", Until: c.State.Millis})
		}
		late := seen
		late.ID = hex.EncodeToString(SeedOf("late", 0)) + ":0"
		c.Some(3, KindRepaySeen, late)
	})
	if got := full.State.Seen.Len(); got != lending.MaxSeen {
		t.Errorf("%d windows, want %d", got, lending.MaxSeen)
	}
	for i := range 2 * lending.MaxSeenOfAccount { // a list that stays short
		many := seen
		many.ID = hex.EncodeToString(SeedOf("seen", i)) + ":0"
		c.Some(3, KindRepaySeen, many)
	}
	if got := len(LendingOf(c.State).SeenRepayments(id)); got != lending.MaxSeenOfAccount {
		t.Errorf("%d windows of one account", got)
	}
}

// fullDebt is what an account owes of USDT at this moment.
func fullDebt(s *State, id AccountID) (fixed.Int, error) {
	LendingOf(s).Sync()
	return fixed.MulDivCeil(At(&s.Accounts, id).Position("usdt.eth").Debt, At(&s.Pools, "usdt.eth").BorrowIndex, fixed.Ray)
}
