package ledger_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// spoilRates plants a mistake that only shows when time has passed: a pool that
// credits its suppliers a hundred per cent a year that no debtor pays.
func spoilRates(c *Cluster) {
	p := At(&c.State.Pools, "usdt.eth")
	p.SupplyRate = fixed.Ray
	LendingOf(c.State).Pools.Put("usdt.eth", p)
	c.Broken = true
}

// An Intent that breaks the books: BROKEN is folded, all is as it was,
// outflows halt, and time goes on (spec: consensus §1).
func TestBrokenIntent(t *testing.T) {
	c, lender, borrower := Lent(t, UnderRules(2)) // containment_test.go has the later rules
	c.Accepts(borrower, c.BorrowUSDT("1000000000"))
	// Within one accrual period, so that the command and no tick is the first.
	c.Tick(15_000 - c.State.Millis%15_000 + 1000)
	spoilRates(c)
	c.All(KindClock, Clock{Millis: c.State.Millis + 5000})
	if c.State.OutflowsHalt != "" {
		t.Fatal("a tick was first: the test proves nothing")
	}
	before := Frame(c.State, func(s *State) { s.OutflowsHalt = "" })
	head, height := c.State.Head, c.State.Height
	in := Command{Intent: lender.Sign(c.Text(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "1000000000", PayeeETH, "10000000")))}
	if code := c.Run(in); code != Broken {
		t.Fatalf("%s, want %s", code, Broken)
	}
	if !strings.HasPrefix(c.State.OutflowsHalt, string(Broken)) || len(c.Last.Events) != 1 || c.Last.Events[0].Name != "broken" {
		t.Errorf("halt %q, events %+v", c.State.OutflowsHalt, c.Last.Events)
	}
	if Frame(c.State, func(s *State) { s.OutflowsHalt = "" }) != before {
		t.Error("something was kept")
	}
	if c.State.Height != height+1 || c.State.Head != headOf(head, height+1, Marshal(in), Broken, c.Last.Events, Hash{}) {
		t.Error("BROKEN is not under the head")
	}
	// Time goes on; nothing is planned, no tick makes it worse.
	now := c.State.Millis
	c.Tick(60_000)
	if c.State.Millis != now+60_000 || len(c.Payments()) != 1 {
		t.Errorf("time moved by %d, %d payments", c.State.Millis-now, len(c.Payments()))
	}
	if code := c.Ask(borrower, c.BorrowUSDT("1000000000")); code != Halted {
		t.Errorf("a borrow while halted: %s", code)
	}
	spends, pays := Reads(c, c.Payment())
	if err := c.State.VerifySpend(c.Payment().ID, c.Payment().Newest().K, spends, pays); err == nil {
		t.Error("what was planned may still be signed")
	}
}

// A timer that breaks costs itself alone: the clock's word is OK, time has
// advanced, the other tasks of the tick ran.
func TestBrokenTick(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Tick(15_000 - c.State.Millis%15_000 + 1000)
	spoilRates(c)
	c.All(KindClock, Clock{Millis: c.State.Millis + 5000})
	if code := c.Ask(borrower, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "10000")); code != OK && code != Broken {
		t.Fatal(code)
	}
	c.State.OutflowsHalt = ""
	now, index := c.State.Millis, At(&c.State.Pools, "usdt.eth").SupplyIndex
	c.Tick(30_000)
	if c.State.Millis != now+30_000 {
		t.Errorf("time moved by %d", c.State.Millis-now)
	}
	if !strings.Contains(c.State.OutflowsHalt, "accrue") {
		t.Errorf("halt %q", c.State.OutflowsHalt)
	}
	if got := At(&c.State.Pools, "usdt.eth").SupplyIndex; got != index {
		t.Errorf("the broken accrual was kept: index %s", got)
	}
}

// A fact whose settlement panics is undone whole: neither paid nor half booked.
func TestBrokenFact(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	c.Broken = true
	// The batch is settled by Q, yet its outflow stands where no arrow leads on.
	bad := At(&c.State.Outflows, o.ID)
	bad.State = Refunded
	PayoutsOf(c.State).Outflows.Put(o.ID, bad)
	f := c.FinalFact(b, OutcomePaid)
	c.Some(2, KindFinal, f)
	before := Frame(c.State)
	if code := c.Say(2, KindFinal, f); code != Broken {
		t.Fatalf("%s, want %s", code, Broken)
	}
	if At(&c.State.Batches, b.ID).Done || At(&c.State.Coins, b.Anchor).State != CoinFrozen || !Has(&c.State.Coins, b.Anchor) {
		t.Error("the batch is half settled")
	}
	if !strings.HasPrefix(c.State.OutflowsHalt, string(Broken)) {
		t.Errorf("halt %q", c.State.OutflowsHalt)
	}
	c.State.OutflowsHalt = ""
	if Frame(c.State) != before {
		t.Error("something was kept")
	}
	// The same on every replica: the same bytes break the same way again.
	if code := c.Say(2, KindFinal, f); code != Broken {
		t.Errorf("again: %s", code)
	}
	c.Tick(1000)
}

// Books that hold in a state from elsewhere are not taken on trust.
func TestBrokenSnapshotIsRefused(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Accepts(borrower, c.BorrowUSDT("1000000000"))
	for name, spoil := range map[string]func(*Pool){
		"claims above assets": func(p *Pool) { p.Cash = Must(fixed.Sub(p.Cash, fixed.New(10_000_000))) },
		"debt from nowhere":   func(p *Pool) { p.DebtShares = Must(fixed.Add(p.DebtShares, fixed.New(1))) },
		"reserved twice":      func(p *Pool) { p.Reserved = Must(fixed.Add(p.Reserved, p.Reserved)) },
	} {
		v := c.State.View()
		p := At(&v.Pools, "usdt.eth")
		spoil(&p)
		LendingOf(v).Pools.Put("usdt.eth", p)
		if _, err := DecodeState(Marshal(v)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// "those marked ● also in production by Check() of what a command touched": I2,
// I3 and I5 are broken by what happens on one side only, without a walk and
// wherever it happens (spec: lending §14).
func TestBrokenSums(t *testing.T) {
	c, lender, borrower := Lent(t)
	c.Accepts(borrower, c.BorrowUSDT("1000000000"))
	one := fixed.New(1)
	pool := func(change func(*Pool)) func(*State) {
		return func(s *State) {
			p := At(&s.Pools, "usdt.eth")
			change(&p)
			LendingOf(s).Pools.Put("usdt.eth", p)
		}
	}
	position := func(who Wallet, pool string, change func(*Position)) func(*State) {
		return func(s *State) {
			a := At(&s.Accounts, AccountOf(c, who))
			at := a.Position(pool)
			change(&at)
			LendingOf(s).Accounts.Put(a.ID, a.WithPosition(at))
		}
	}
	outflow := func(change func(*Outflow)) func(*State) {
		return func(s *State) {
			o := At(&s.Outflows, c.State.NextOutflow-1)
			change(&o)
			PayoutsOf(s).Outflows.Put(o.ID, o)
		}
	}
	for name, spoil := range map[string]func(*State){
		"I2, a share less": position(lender, "usdt.eth", func(p *Position) { p.Supply = Must(fixed.Sub(p.Supply, one)) }),
		"I2, a share more": position(lender, "usdt.eth", func(p *Position) { p.Supply = Must(fixed.Add(p.Supply, one)) }),
		"I2, shares of nobody": pool(func(p *Pool) {
			p.SupplyShares, p.Cash = Must(fixed.Add(p.SupplyShares, one)), Must(fixed.Add(p.Cash, one))
		}),
		"I2, an account gone":     func(s *State) { LendingOf(s).Accounts.Delete(AccountOf(c, lender)) },
		"I3, a debt forgotten":    position(borrower, "usdt.eth", func(p *Position) { p.Debt = Must(fixed.Sub(p.Debt, one)) }),
		"I3, a debt of nobody":    pool(func(p *Pool) { p.DebtShares = Must(fixed.Add(p.DebtShares, one)) }),
		"I3, a debt elsewhere":    position(lender, "btc", func(p *Position) { p.Debt = one }),
		"I5, reserved for nobody": pool(func(p *Pool) { p.Reserved = Must(fixed.Add(p.Reserved, one)) }),
		"I5, paid and reserved":   outflow(func(o *Outflow) { o.State = Paid }),
		"I5, another amount":      outflow(func(o *Outflow) { o.Gross = Must(fixed.Add(o.Gross, one)) }),
		"I5, an outflow gone":     func(s *State) { PayoutsOf(s).Outflows.Delete(c.State.NextOutflow - 1) },
	} {
		s := c.State.View()
		before := Marshal(s)
		x := NewExecution(s)
		if code := x.Guard("test", func(x *Execution) Code { spoil(x.State()); return OK }); code != Broken {
			t.Errorf("%s: %s", name, code)
		}
		if !strings.HasPrefix(x.State().OutflowsHalt, string(Broken)) {
			t.Errorf("%s: outflows go on", name)
		}
		if x.State().OutflowsHalt = ""; string(Marshal(x.State())) != string(before) {
			t.Errorf("%s: something was kept", name)
		}
	}
	x := NewExecution(c.State.View())
	if code := x.Guard("test", func(x *Execution) Code { return OK }); code != OK {
		t.Errorf("nothing: %s", code)
	}
}

// Each figure of a pool fits 128 bits; two together need not. Rules 1 took that for broken books, so
// interest in a pool that somebody had filled to the brim stopped the interest and payouts of all.
func TestFullPoolIsNotBroken(t *testing.T) {
	for version, breaks := range map[uint64]bool{FirstRules: true, 2: false} {
		c, lender, borrower := Lent(t, func(g *Genesis) { g.Version = version })
		room := Must(fixed.Sub(fixed.Max, At(&c.State.Pools, "usdt.eth").SupplyShares))
		c.Deposit(AccountOf(c, lender), "usdt.eth", PurposeSupply, room.String())
		c.Accepts(borrower, c.BorrowUSDT("30000000000"))
		c.Broken = breaks
		c.Tick(3_600_000)
		if halted, behind := c.State.OutflowsHalt != "", At(&c.State.Pools, "btc").LastSync+3000 < c.State.Time(); halted != breaks || behind != breaks {
			t.Errorf("rules %d: halt %q, another pool stands still: %v", version, c.State.OutflowsHalt, behind)
		}
	}
}
