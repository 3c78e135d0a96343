package ledger_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

func payees(c *Cluster, w Wallet, action string, to address.CAIP10) Code {
	c.T.Helper()
	return c.Ask(w, address.Command{Action: action, To: to})
}

func requirePayoutList(c *Cluster, w Wallet, on bool) Code {
	c.T.Helper()
	return c.Ask(w, address.Command{Action: address.ActionRequirePayoutList, On: on})
}

// waitForDelay lets the delay of payout lists pass; prices are fresh afterwards.
func waitForDelay(c *Cluster, seconds uint64) {
	c.T.Helper()
	c.State.Millis += seconds * 1000
	c.State.Raw = c.State.Millis
	c.Tick(1000)
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Refresh()
}

// given books coins that came from nowhere, so that the accounts hold together.
func given(c *Cluster, pool string, amount fixed.Int) {
	p := At(&c.State.Pools, pool)
	p.Credited = Must(fixed.Add(p.Credited, amount))
	LendingOf(c.State).Pools.Put(pool, p)
	LendingOf(c.State).RefreshRates()
	if pool == "btc" {
		GiveCoin(c.State, payouts.Sats(amount))
	}
}

// "With Require payout list: yes, every coin that leaves for the account goes
// only to listed addresses; adding one takes effect after a delay, removing at
// once, and turning the list off has the same delay."
func TestPayoutList(t *testing.T) {
	c, lender, borrower := Lent(t)
	c.State.Params.PayoutDelaySeconds = 3600
	id := AccountOf(c, borrower)
	borrow := c.BorrowUSDT("1000000000")
	if code := requirePayoutList(c, borrower, true); code != OK {
		t.Fatal(code)
	}
	if code := c.Ask(borrower, borrow); code != DestinationNotList {
		t.Fatalf("to an address not listed: %s", code)
	}
	if code := payees(c, borrower, address.ActionAddPayoutAddress, EthereumPayee(PayeeETH)); code != OK {
		t.Fatal(code)
	}
	if code := c.Ask(borrower, borrow); code != DestinationNotList {
		t.Errorf("before the delay: %s", code)
	}
	// Asked for again, it keeps its time.
	from := At(&c.State.Payouts, id).Payees[0].From
	c.Tick(10_000)
	if code := payees(c, borrower, address.ActionAddPayoutAddress, EthereumPayee(PayeeETH)); code != OK || At(&c.State.Payouts, id).Payees[0].From != from {
		t.Errorf("added twice: %s, from %d, want %d", code, At(&c.State.Payouts, id).Payees[0].From, from)
	}
	waitForDelay(c, 3600)
	if code := c.Ask(borrower, borrow); code != OK {
		t.Fatalf("after the delay: %s", code)
	}
	// Each way out asks the list.
	LendingOf(c.State).Suspend(id, "btc", fixed.New(50_000), "PAUSED")
	given(c, "btc", fixed.New(50_000))
	for _, cmd := range []address.Command{
		c.Payout(address.ActionWithdraw, "btc", "100000", PayeeBTC(1), "10000"),
		c.Payout(address.ActionClaim, "btc", "0", PayeeBTC(1), "10000"),
	} {
		if code := c.Ask(borrower, cmd); code != DestinationNotList {
			t.Errorf("%s: %s", cmd.Action, code)
		}
	}
	if code := c.Ask(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "100000000", PayeeETH, "10000000")); code != OK {
		t.Errorf("another account: %s", code)
	}
	// Off only after the delay; saying it again does not put it off, "yes" takes
	// it back.
	if code := requirePayoutList(c, borrower, false); code != OK {
		t.Fatal(code)
	}
	off := At(&c.State.Payouts, id).Off
	c.Tick(10_000)
	if code := requirePayoutList(c, borrower, false); code != OK || At(&c.State.Payouts, id).Off != off {
		t.Errorf("asked to end twice: %s, %d, want %d", code, At(&c.State.Payouts, id).Off, off)
	}
	bitcoin := c.Payout(address.ActionWithdraw, "btc", "100000", PayeeBTC(1), "10000")
	if code := c.Ask(borrower, bitcoin); code != DestinationNotList {
		t.Errorf("while the end is pending: %s", code)
	}
	if code := requirePayoutList(c, borrower, true); code != OK || At(&c.State.Payouts, id).Off != 0 {
		t.Errorf("%s: the end is still pending", code)
	}
	if code := payees(c, borrower, address.ActionRemovePayoutAddress, EthereumPayee(PayeeETH)); code != OK {
		t.Fatal(code)
	}
	if code := c.Ask(borrower, borrow); code != DestinationNotList {
		t.Errorf("to a removed address: %s", code)
	}
	if code := requirePayoutList(c, borrower, false); code != OK {
		t.Fatal(code)
	}
	waitForDelay(c, 3600)
	if code := c.Ask(borrower, bitcoin); code != OK {
		t.Errorf("after the list ended: %s", code)
	}
	if code := requirePayoutList(c, borrower, false); code != OK || c.State.Payouts.Len() != 0 {
		t.Errorf("%s: rules of nothing are kept: %+v", code, At(&c.State.Payouts, id))
	}
}

func TestPayoutListRefusals(t *testing.T) {
	c, _, borrower := Lent(t)
	id := AccountOf(c, borrower)
	hot, _ := c.State.Vault(Ethereum, address.RoleHot)
	own, _ := c.State.AddressOf(id, Bitcoin, PurposeSupply)
	full := *c
	full.State = c.State.View()
	for i := range payouts.MaxPayees {
		if code := payees(&full, borrower, address.ActionAddPayoutAddress, ETHWallet(200+i).ID); code != OK {
			t.Fatal(code)
		}
	}
	for name, tc := range map[string]struct {
		at     *Cluster
		action string
		to     string
		code   Code
	}{
		"add our hot address":      {action: address.ActionAddPayoutAddress, to: EthereumCAIP2 + ":" + hot.Address, code: DestinationRefused},
		"add an own deposit":       {action: address.ActionAddPayoutAddress, to: BitcoinCAIP2 + ":" + own.Address, code: DestinationRefused},
		"add a token's contract":   {action: address.ActionAddPayoutAddress, to: EthereumCAIP2 + ":" + TokenContract, code: DestinationRefused},
		"add on another network":   {action: address.ActionAddPayoutAddress, to: "eip155:1:" + PayeeETH, code: DestinationRefused},
		"add a 65th":               {at: &full, action: address.ActionAddPayoutAddress, to: EthereumCAIP2 + ":" + PayeeETH, code: NotAllowed},
		"remove what is not there": {action: address.ActionRemovePayoutAddress, to: EthereumCAIP2 + ":" + PayeeETH, code: DestinationNotList},
	} {
		t.Run(name, func(t *testing.T) {
			c := c
			if tc.at != nil {
				c = tc.at
			}
			v := *c
			v.T, v.State = t, c.State.View()
			before, nonce := Frame(v.State, ApartFrom(id)), At(&v.State.Accounts, id).Nonce
			code := payees(&v, borrower, tc.action, Must(address.SplitCAIP10(tc.to)))
			if code != tc.code || Frame(v.State, ApartFrom(id)) != before || At(&v.State.Accounts, id).Nonce != nonce+1 {
				t.Errorf("%s, want %s; changed: %v", code, tc.code, Frame(v.State, ApartFrom(id)) != before)
			}
		})
	}
	// What one may no longer be paid to can still be taken off the list.
	LendingOf(c.State).Payouts.Put(id, Payouts{Payees: []Payee{{To: EthereumCAIP2 + ":" + hot.Address}}})
	if code := payees(c, borrower, address.ActionRemovePayoutAddress, EthereumPayee(hot.Address)); code != OK || c.State.Payouts.Len() != 0 {
		t.Errorf("%s, %d rules", code, c.State.Payouts.Len())
	}
}

// Each check of a payment answers before the one below it (spec: lending §6.4,
// §6.5, and §8.4 for where the policy layer stands among them).
func TestPaymentOrder(t *testing.T) {
	c, _, borrower := Lent(t)
	id := AccountOf(c, borrower)
	hot, _ := c.State.Vault(Ethereum, address.RoleHot)
	pool := func(f func(*Pool)) func() {
		return func() { p := At(&c.State.Pools, "usdt.eth"); f(&p); LendingOf(c.State).Pools.Put("usdt.eth", p) }
	}
	cmd := c.Payout(address.ActionBorrow, "usdt.eth", "90000000000", PayeeETH, "10000000")
	for _, r := range []struct {
		code  Code
		spoil func()
	}{
		{HealthFactor, func() {}},
		{NoLiquidity, pool(func(p *Pool) { p.Deficit, p.Cash = p.Cash, fixed.Int{} })},
		{PriceStale, func() { p := At(&c.State.Prices, "btc"); p.Millis -= 121_000; LendingOf(c.State).Prices.Put("btc", p) }},
		{FeeTooHigh, func() { cmd.MaxFee.Units = "1" }},
		{OutflowCap, func() {
			a := At(&c.State.Accounts, id)
			a.Outflows = MaxAccountOpen
			LendingOf(c.State).Accounts.Put(id, a)
		}},
		{Halted, func() { c.State.OutflowsHalt = "test" }},
		{DestinationNotList, func() { LendingOf(c.State).Payouts.Put(id, Payouts{Required: true}) }},
		{DestinationRefused, func() { cmd.To = EthereumPayee(hot.Address) }},
		{BelowMin, func() { cmd.Amount.Units = "1" }},
		{BorrowDisabled, func() { c.State.BorrowOff = true }},
		{Frozen, pool(func(p *Pool) { p.Frozen = true })},
		{Paused, pool(func(p *Pool) { p.Paused = true })},
		{UnknownPool, func() { cmd.Pool = "doge" }},
	} {
		r.spoil()
		if code := c.State.View().Apply(Command{Intent: borrower.Sign(c.Text(borrower, cmd))}); code != r.code {
			t.Fatalf("%s, want %s", code, r.code)
		}
	}
}

// "Repay from own supply balance of the same asset: repay and withdraw in one
// Apply, no outflow."
func TestRepayFromSupply(t *testing.T) {
	c, lender, borrower := Lent(t)
	id := AccountOf(c, borrower)
	c.Accepts(borrower, c.BorrowUSDT("20000000000"))
	c.Tick(1000)
	c.Pay(c.Payment())
	// Supply beside the debt: what a repayment had too much, or a refund.
	LendingOf(c.State).Mint(id, "usdt.eth", fixed.New(5_000_000_000))
	given(c, "usdt.eth", fixed.New(5_000_000_000))
	waitForDelay(c, 30*86_400)
	request := func(units string) address.Command {
		cmd := address.Command{Action: address.ActionRepayFromSupply, Pool: "usdt.eth", Amount: c.State.Grammar().Amount("usdt.eth", units)}
		if units == "max" {
			cmd.Amount = c.State.Grammar().MaxAmount("usdt.eth")
		}
		return cmd
	}
	// All of the cash is lent out: it does not matter.
	p := At(&c.State.Pools, "usdt.eth")
	p.Deficit, p.FeeLosses, p.Cash = p.Cash, Must(fixed.Add(p.FeeLosses, p.Cash)), fixed.Int{}
	c.State.Params.FreezeDeficitBps = 0
	LendingOf(c.State).Pools.Put("usdt.eth", p)
	health := func() fixed.Int {
		h, code := c.State.Health(id)
		if code != OK || h.HF == nil {
			t.Fatalf("health: %s", code)
		}
		return *h.HF
	}
	was, before, nextOutflow := health(), At(&c.State.Accounts, id).Position("usdt.eth"), c.State.NextOutflow
	c.Accepts(borrower, request("1000000000"))
	if q := At(&c.State.Pools, "usdt.eth"); q.Cash != p.Cash || q.Credited != p.Credited || q.Reserved != p.Reserved {
		t.Errorf("cash %s, credited %s, reserved %s; before %s, %s, %s", q.Cash, q.Credited, q.Reserved, p.Cash, p.Credited, p.Reserved)
	}
	at := At(&c.State.Accounts, id).Position("usdt.eth")
	if !at.Supply.Less(before.Supply) || !at.Debt.Less(before.Debt) || c.State.NextOutflow != nextOutflow {
		t.Errorf("position %+v, before %+v", at, before)
	}
	if now := health(); !was.Less(now) {
		t.Errorf("HF %s, before %s", now, was)
	}
	if code := c.Ask(borrower, request("4100000000")); code != InsufficientBalance {
		t.Errorf("more than is supplied: %s", code)
	}
	c.Accepts(borrower, request("max"))
	if at := At(&c.State.Accounts, id).Position("usdt.eth"); !at.Supply.IsZero() || at.Debt.IsZero() {
		t.Errorf("max with less supply than debt leaves %+v", at)
	}
	if code := c.Ask(borrower, request("max")); code != InsufficientBalance {
		t.Errorf("without supply: %s", code)
	}
	// More supply than debt: the debt ends, the rest stays, nothing is lost to it.
	LendingOf(c.State).Mint(id, "usdt.eth", fixed.New(50_000_000_000))
	given(c, "usdt.eth", fixed.New(50_000_000_000))
	c.Accepts(borrower, request("50000000000"))
	at = At(&c.State.Accounts, id).Position("usdt.eth")
	if !at.Debt.IsZero() || at.Supply.IsZero() {
		t.Errorf("position %+v", at)
	}
	for name, tc := range map[string]struct {
		by    Wallet
		cmd   address.Command
		spoil func(*Pool)
		code  Code
	}{
		"no debt":         {by: borrower, cmd: request("1000000"), code: NoDebt},
		"a lender":        {by: lender, cmd: request("max"), code: NoDebt},
		"nothing":         {by: borrower, cmd: request("0"), code: BelowMin},
		"below a minimum": {by: borrower, cmd: request("999999"), code: BelowMin},
		"an unknown pool": {by: borrower, cmd: func() address.Command { r := request("1"); r.Pool = "doge"; return r }(), code: UnknownPool},
		"a paused pool":   {by: borrower, cmd: request("0"), spoil: func(p *Pool) { p.Paused = true }, code: Paused},
	} {
		v := *c
		v.State = c.State.View()
		if tc.spoil != nil {
			p := At(&v.State.Pools, "usdt.eth")
			tc.spoil(&p)
			LendingOf(v.State).Pools.Put("usdt.eth", p)
		}
		of := AccountOf(&v, tc.by)
		before := Frame(v.State, ApartFrom(of))
		if code := v.Ask(tc.by, tc.cmd); code != tc.code || Frame(v.State, ApartFrom(of)) != before {
			t.Errorf("%s: %s, want %s; changed: %v", name, code, tc.code, Frame(v.State, ApartFrom(of)) != before)
		}
	}
}

// An account that passes its gates passes them still, at whatever prices and
// amounts, and nobody else is worse off: I1, I2 and I3 hold.
func TestRepayFromSupplyKeepsHealth(t *testing.T) {
	c, _, borrower := Lent(t)
	id := AccountOf(c, borrower)
	c.Accepts(borrower, c.BorrowUSDT("30000000000"))
	c.Tick(1000)
	c.Pay(c.Payment())
	LendingOf(c.State).Mint(id, "usdt.eth", fixed.New(7_777_777_777))
	given(c, "usdt.eth", fixed.New(7_777_777_777))
	waitForDelay(c, 86_400*77)
	for _, units := range []uint64{1_000_000, 1_000_003, 77_777_777, 5_000_000_000} {
		for _, stable := range []string{"97000000", "100000000", "103000000"} {
			v := *c
			v.T, v.State = t, c.State.View()
			v.Prices("5000000000000", "250000000000", stable)
			before, code := v.State.Health(id)
			if code != OK {
				t.Fatal(code)
			}
			if _, code := LendingOf(v.State).RepayFromSupply(id, "usdt.eth", fixed.New(units), false); code != OK {
				t.Fatalf("%d: %s", units, code)
			}
			after, code := v.State.Health(id)
			if code != OK || before.Healthy() && after.HF.Less(*before.HF) {
				t.Errorf("repay %d at %s: HF %s, before %s", units, stable, after.HF, before.HF)
			}
			if err := v.State.Check(); err != nil {
				t.Errorf("repay %d: %v", units, err)
			}
		}
	}
}

// What would leave an impaired pool by a withdrawal does not leave it by a
// repayment either: "so that the first to run gains nothing" (spec: lending §8.4).
func TestRepayFromSupplyOfAnImpairedPool(t *testing.T) {
	c, _, borrower := Lent(t)
	id := AccountOf(c, borrower)
	c.Accepts(borrower, c.BorrowUSDT("20000000000"))
	c.Tick(1000)
	c.Pay(c.Payment())
	LendingOf(c.State).Mint(id, "usdt.eth", fixed.New(5_000_000_000))
	given(c, "usdt.eth", fixed.New(5_000_000_000))
	p := At(&c.State.Pools, "usdt.eth")
	p.Deficit, p.FeeLosses, p.Cash = p.Cash, Must(fixed.Add(p.FeeLosses, p.Cash)), fixed.Int{}
	LendingOf(c.State).Pools.Put("usdt.eth", p)
	c.Refresh()
	beat(c)
	if !At(&c.State.Pools, "usdt.eth").Impaired.Open {
		t.Fatal("the pool is not impaired")
	}
	cmd := address.Command{Action: address.ActionRepayFromSupply, Pool: "usdt.eth", Amount: c.State.Grammar().MaxAmount("usdt.eth")}
	before := Frame(c.State, ApartFrom(id))
	if code := c.Ask(borrower, cmd); code != DeficitLimit || Frame(c.State, ApartFrom(id)) != before {
		t.Fatalf("all of it: %s", code)
	}
	cmd.Amount = c.State.Grammar().Amount("usdt.eth", "1000000")
	if code := c.Ask(borrower, cmd); code != OK {
		t.Fatalf("within the limit: %s", code)
	}
	if h := lending.HeldIn(At(&c.State.Accounts, id), At(&c.State.Pools, "usdt.eth")); h.Withdrawn != Num("1000000") {
		t.Errorf("counted %s against the limit", h.Withdrawn)
	}
}

// Repaying: the debt falls by what arrived, what is beyond becomes supply.
func TestRepayment(t *testing.T) {
	c, w, _, b := Borrowed(t)
	id := AccountOf(c, w)
	c.Pay(b)
	c.Deposit(id, "usdt.eth", PurposeRepay, "400000000")
	debt, code := c.State.FullRepay(id, "usdt.eth", 0)
	if code != OK || c.LessFees(id, debt.String()).Less(Num("600000000")) || Num("600100000").Less(c.LessFees(id, debt.String())) {
		t.Fatalf("owed %s, %s", debt, code)
	}
	c.Refresh()
	c.Deposit(id, "usdt.eth", PurposeRepay, "700000000")
	p := At(&c.State.Accounts, id).Position("usdt.eth")
	if !p.Debt.IsZero() || p.Supply.Less(c.LessFees(id, "99000000")) {
		t.Errorf("position %+v", p)
	}
}

// A debt is repaid in full with a little more, as everybody does who cannot know its
// interest to the second. What is left is supply, however small; under the first rules
// it was in suspense, and a claim cost more.
func TestRepaidWithALittleMore(t *testing.T) {
	for rules, want := range map[uint64]struct {
		state  InflowState
		reason string
	}{
		1: {InflowSuspense, string(BelowMin)},
		2: {InflowCredited, ""},
	} {
		c, w, _, b := Borrowed(t, func(g *Genesis) { g.Version = rules })
		id := AccountOf(c, w)
		c.Pay(b)
		c.Refresh()
		debt, _ := c.State.FullRepay(id, "usdt.eth", 0)
		c.Deposit(id, "usdt.eth", PurposeRepay, Must(fixed.Add(debt, fixed.New(50_000))).String())
		var in Inflow
		for _, x := range c.State.Inflows.All() {
			if x.Purpose == PurposeRepay {
				in = x
			}
		}
		left := At(&c.State.Suspense, id+"/usdt.eth").Amount
		if in.State != want.state || in.Reason != want.reason || rules == 1 != !left.IsZero() {
			t.Errorf("rules %d: inflow %+v, %s in suspense", rules, in, left)
		}
		if p := At(&c.State.Accounts, id).Position("usdt.eth"); !p.Debt.IsZero() || p.Supply.IsZero() == (rules == 2) {
			t.Errorf("rules %d: position %+v", rules, p)
		}
	}
}

// Where the pool takes no supply, what repaid debt and what waits for a claim are two things.
func TestRepaidMoreIntoAFrozenPool(t *testing.T) {
	c, w, _, b := Borrowed(t)
	id := AccountOf(c, w)
	c.Pay(b)
	p := At(&c.State.Pools, "usdt.eth")
	p.Frozen = true
	LendingOf(c.State).Pools.Put("usdt.eth", p)
	c.Deposit(id, "usdt.eth", PurposeRepay, "2000000000")
	var rest, used Event
	for _, e := range c.Emitted {
		switch e.Name {
		case "suspended":
			rest = e
		case "credited":
			used = e
		}
	}
	if rest.Name == "" || Must(fixed.Add(Num(rest.Amount), Num(used.Amount))) != c.LessFees(id, "2000000000") || !strings.HasSuffix(rest.Note, " "+string(Frozen)) {
		t.Fatalf("suspended %+v, credited %+v", rest, used)
	}
	if got := At(&c.State.Suspense, id+"/usdt.eth").Amount; got != Num(rest.Amount) {
		t.Errorf("%s in suspense, the effect says %s", got, rest.Amount)
	}
}
