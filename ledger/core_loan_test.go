package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func openLoan(c *Cluster, w Wallet, nonce uint64) AccountID {
	c.T.Helper()
	if code := c.Run(Command{Intent: w.Sign(c.LoanText(w, nonce))}); code != OK {
		c.T.Fatalf("open loan: %s", code)
	}
	return LoanOf(c, w, nonce)
}

// beat lets ledger time pass the next accrual.
func beat(c *Cluster) { c.T.Helper(); c.Tick(15_000) }

// sendBTC has a Bitcoin deposit attested, not final yet.
func sendBTC(c *Cluster, id AccountID, sats string) {
	c.T.Helper()
	c.All(KindInflow, c.InflowTo(id, "btc", PurposeSupply, sats))
}

// "Opens a fresh account; when the collateral is credited within 24 h the borrow
// is applied as if signed then." One wallet has any number of them.
func TestSimpleLoan(t *testing.T) {
	c, _, _ := Lent(t)
	w := BTCWallet(50)
	in := w.Sign(c.LoanText(w, 7))
	if code := c.Run(Command{Intent: in}); code != OK {
		t.Fatal(code)
	}
	id := LoanOf(c, w, 7)
	if a := At(&c.State.Accounts, id); a.Nonce != 8 || len(a.Wallets) != 1 || c.State.LoansReady.Len() != 0 {
		t.Fatalf("account %+v, %d ready", a, c.State.LoansReady.Len())
	}
	before := Frame(c.State)
	if code := c.Run(Command{Intent: in}); code != OK || Frame(c.State) != before {
		t.Errorf("the same text again: %s", code)
	}
	again := w.Sign(c.LoanText(w, 7, func(a *address.Command) { a.Expires-- }))
	if code := c.Run(Command{Intent: again}); code != AccountExists || Frame(c.State) != before {
		t.Errorf("another text of that nonce: %s", code)
	}
	if other := openLoan(c, w, 8); other == id {
		t.Fatal("two loans, one account")
	}
	// In two deposits, each rounded; the second makes it enough, and only when it is
	// final.
	sendBTC(c, id, "33333333")
	sendBTC(c, id, "66666667")
	if l := c.Loan(id); l.Phase != LoanWaiting || l.Code != InsufficientBalance || c.State.LoansReady.Len() != 1 {
		t.Fatalf("before finality: %+v", l)
	}
	c.Mine(Bitcoin, 12)
	c.Refresh()
	beat(c)
	l := c.Loan(id)
	if l.Phase != LoanGranted || l.Outflow == 0 || c.State.LoansReady.Len() != 0 {
		t.Fatalf("after finality: %+v", l)
	}
	o := At(&c.State.Outflows, l.Outflow)
	if o.Kind != OutflowBorrow || o.Gross != Num("20000000000") || o.To != PayeeETH || o.Account != id {
		t.Errorf("outflow %+v", o)
	}
	// From here it is an ordinary account of the wallet.
	if code := c.Ask(w, address.Command{Action: address.ActionCancel}, func(a *address.Command) {
		a.Account, a.Nonce = address.LoanID(c.State.Genesis.ClusterName(), w.ID, 7), 8
	}); code != OK {
		t.Errorf("an ordinary request: %s", code)
	}
}

// "Otherwise the coin goes to Refund to": too little, or too late, or both.
func TestLoanGivesBack(t *testing.T) {
	for name, sats := range map[string]string{"a shortfall": "99000000", "below the minimum of the pool": "5000"} {
		t.Run(name, func(t *testing.T) {
			c, _, _ := Lent(t, beforeProtectedRules)
			c.State.Params.LoanWindowSeconds = 600
			id := openLoan(c, BTCWallet(50), 0)
			sendBTC(c, id, sats)
			c.Mine(Bitcoin, 12)
			beat(c)
			if l := c.Loan(id); l.Phase != LoanWaiting || l.Code != InsufficientBalance {
				t.Fatalf("in the window: %+v", l)
			}
			waitForDelay(c, 601)
			beat(c)
			if l := c.Loan(id); l.Phase != LoanReturned || c.State.LoansReady.Len() != 0 {
				t.Fatalf("after the window: %+v", l)
			}
			paysBack(c, id)
			// A late coin goes the same way, in a payment of its own.
			sendBTC(c, id, sats)
			if l := c.Loan(id); l.Phase != LoanReturned {
				t.Fatalf("a late coin: %+v", l)
			}
			paysBack(c, id)
		})
	}
}

// paysBack checks that the account's newest outflow empties it to Refund to.
func paysBack(c *Cluster, id AccountID) {
	c.T.Helper()
	o := At(&c.State.Outflows, c.State.NextOutflow-1)
	if o.Account != id || o.Asset != "btc" || o.To != PayeeBTC(7) || o.Kind == OutflowBorrow {
		c.T.Fatalf("outflow %+v", o)
	}
	if a := At(&c.State.Accounts, id); len(a.Positions) != 0 || Has(&c.State.Suspense, id+"/btc") {
		c.T.Errorf("left behind: %+v", a.Positions)
	}
}

// A refund that failed is not repeated by itself, and the coins stay the
// wallet's: "Never an automatic second payment after a revert."
func TestLoanRefundFails(t *testing.T) {
	c, _, _ := Lent(t, beforeProtectedRules)
	c.State.Params.LoanWindowSeconds = 600
	w := BTCWallet(50)
	id := openLoan(c, w, 0)
	sendBTC(c, id, "50000000")
	c.Mine(Bitcoin, 12)
	waitForDelay(c, 601)
	for p, k := range c.State.Coins.All() { // so that the refund cannot be planned
		k.Height = 1 << 30
		CustodyOf(c.State).Coins.Put(p, k)
	}
	beat(c)
	open := c.State.NextOutflow
	o := At(&c.State.Outflows, open-1)
	if o.State != Queued || o.Account != id {
		t.Fatalf("refund %+v", o)
	}
	o.Created = 1
	PayoutsOf(c.State).Outflows.Put(o.ID, o)
	beat(c)
	if got := At(&c.State.Outflows, o.ID).State; got != Refunded {
		t.Fatalf("it is %s", got)
	}
	beat(c)
	beat(c)
	if l := c.Loan(id); c.State.NextOutflow != open || l.Phase != LoanReturned || LendingOf(c.State).SupplyShares(id, "btc").IsZero() {
		t.Errorf("%+v, next outflow %d, want %d", l, c.State.NextOutflow, open)
	}
}

// "Within 500 bps of the LTV signed": at 40 % signed, 45 % is granted still.
func TestLoanSlippage(t *testing.T) {
	for price, want := range map[string]LoanPhase{"4450000000000": LoanGranted, "4440000000000": LoanWaiting, "6000000000000": LoanGranted} {
		c, _, _ := Lent(t)
		id := openLoan(c, BTCWallet(50), 0)
		if l := c.Loan(id); l.LTV != 4000 {
			t.Fatalf("LTV at signing %d", l.LTV)
		}
		c.Prices(price, "250000000000", "100000000")
		for _, a := range []string{"btc", "usdt.eth", "eth"} { // the jump is no matter of this test
			p := At(&c.State.Prices, a)
			p.Suspect = 0
			LendingOf(c.State).Prices.Put(a, p)
		}
		sendBTC(c, id, "100000000")
		c.Mine(Bitcoin, 12)
		beat(c)
		l := c.Loan(id)
		if l.Phase != want || want == LoanWaiting && l.Code != MaxLTV {
			t.Errorf("BTC at %s: %s %s, want %s", price, l.Phase, l.Code, want)
		}
		if want == LoanWaiting { // and as soon as the price is back
			c.Prices("5000000000000", "250000000000", "100000000")
			for _, a := range []string{"btc", "usdt.eth", "eth"} {
				p := At(&c.State.Prices, a)
				p.Suspect = 0
				LendingOf(c.State).Prices.Put(a, p)
			}
			beat(c)
			if l := c.Loan(id); l.Phase != LoanGranted {
				t.Errorf("price back: %+v", l)
			}
		}
	}
}

// A refused Open loan leaves nothing at all.
func TestOpenLoanRefusals(t *testing.T) {
	c, _, borrower := Lent(t)
	w := BTCWallet(50)
	own, _ := c.State.AddressOf(AccountOf(c, borrower), Bitcoin, PurposeSupply)
	hot, _ := c.State.Vault(Ethereum, address.RoleHot)
	bitcoin := func(addr string) address.CAIP10 { return Must(address.SplitCAIP10(BitcoinCAIP2 + ":" + addr)) }
	for name, tc := range map[string]struct {
		change func(*address.Command)
		spoil  func(*State)
		code   Code
	}{
		"another's name":          {change: func(a *address.Command) { a.Account[0]++ }, code: Malformed},
		"another nonce":           {change: func(a *address.Command) { a.Nonce++ }, code: Malformed},
		"an unknown pool":         {change: func(a *address.Command) { a.Pool = "doge" }, code: UnknownPool},
		"an unknown collateral":   {change: func(a *address.Command) { a.CollateralPool = "doge" }, code: UnknownPool},
		"paid to an address ours": {change: func(a *address.Command) { a.To = EthereumPayee(hot.Address) }, code: DestinationRefused},
		"refund to one of ours":   {change: func(a *address.Command) { a.RefundTo = bitcoin(own.Address) }, code: DestinationRefused},
		"refund on another chain": {change: func(a *address.Command) { a.RefundTo = EthereumPayee(PayeeETH) }, code: DestinationRefused},
		"little collateral":       {change: func(a *address.Command) { a.Collateral.Units = "5099" }, code: BelowMin},
		"a little loan":           {change: func(a *address.Command) { a.Amount.Units = "999999" }, code: BelowMin},
		"too large a loan":        {change: func(a *address.Command) { a.Amount.Units = "41000000000" }, code: HealthFactor},
		"above the LTV":           {change: func(a *address.Command) { a.Amount.Units = "38000000000" }, code: MaxLTV},
		"more than there is":      {change: func(a *address.Command) { a.Amount.Units = "100000000001" }, code: NoLiquidity},
		"a fee too low":           {change: func(a *address.Command) { a.MaxFee.Units = "1" }, code: FeeTooHigh},
		"no price":                {spoil: func(s *State) { LendingOf(s).Prices.Delete("btc") }, code: PriceStale},
		"halted":                  {spoil: func(s *State) { s.OutflowsHalt = "test" }, code: Halted},
		"paused collateral": {spoil: func(s *State) {
			p := At(&s.Pools, "btc")
			p.Paused = true
			LendingOf(s).Pools.Put("btc", p)
		}, code: Paused},
		"a ledger full of outflows": {spoil: func(s *State) {
			s.Version = min(s.Version, 2) // TestFullQueue has the later rules
			for i := range uint64(MaxOpenOutflows) {
				PayoutsOf(s).Live.Put(1<<40+i, 1)
			}
		}, code: Limit},
	} {
		t.Run(name, func(t *testing.T) {
			v := *c
			v.T, v.State, v.Broken = t, c.State.View(), true
			if tc.change == nil {
				tc.change = func(*address.Command) {}
			}
			text := v.LoanText(w, 3, tc.change)
			if tc.spoil != nil {
				tc.spoil(v.State)
			}
			before := Frame(v.State)
			if code := v.Run(Command{Intent: w.Sign(text)}); code != tc.code || Frame(v.State) != before {
				t.Errorf("%s, want %s; changed: %v", code, tc.code, Frame(v.State) != before)
			}
		})
	}
	// And the preview says so beforehand, and changes nothing.
	before := Frame(c.State)
	if after, code := c.Preview(c.LoanText(w, 3)); code != OK || after.Loans.Len() != 1 || Frame(c.State) != before {
		t.Errorf("preview: %s", code)
	}
}

// A loan waits while something else stands in its way, and each beat looks at no
// more than its share.
func TestLoanWaits(t *testing.T) {
	c, _, _ := Lent(t)
	id := openLoan(c, BTCWallet(50), 0)
	set := func(paused bool) {
		p := At(&c.State.Pools, "usdt.eth")
		p.Paused = paused
		LendingOf(c.State).Pools.Put("usdt.eth", p)
	}
	set(true)
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	beat(c)
	if l := c.Loan(id); l.Phase != LoanWaiting || l.Code != Paused {
		t.Fatalf("paused: %+v", l)
	}
	set(false)
	c.Refresh()
	beat(c)
	if l := c.Loan(id); l.Phase != LoanGranted || l.Code != "" {
		t.Fatalf("no longer paused: %+v", l)
	}
	if h, code := c.State.Health(id); code != OK || !h.WithinLTV() || h.DebtValue.Less(fixed.New(1)) {
		t.Errorf("health %+v, %s", h, code)
	}
}
