package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"github.com/coffer-network/coffer/ledger/internal/storage"
	"pgregory.net/rapid"
)

func openAgain(c *Cluster, w Wallet) Code {
	c.T.Helper()
	return c.Ask(w, address.Command{Action: address.ActionOpenAccount}, func(a *address.Command) { a.Nonce = 0 })
}

// "An account without value … is dropped after 48 h without activity. Its
// addresses stay watched; what arrives is credited to the id, and Open account by
// the same wallet takes it up again" (spec: lending §3).
func TestPruning(t *testing.T) {
	c, _, borrower := Lent(t)
	w := ETHWallet(31)
	id := c.Open(w)
	if code := payees(c, w, address.ActionAddPayoutAddress, EthereumPayee(PayeeETH)); code != OK {
		t.Fatal(code)
	}
	c.Later(PruneMillis - 20_000)
	if code := c.Ask(w, address.Command{Action: address.ActionCancel}); code != OK {
		t.Fatalf("before its time: %s", code)
	}
	c.Later(PruneMillis - 20_000)
	if !LendingOf(c.State).Accounts.Has(id) {
		t.Fatal("dropped although it was active")
	}
	others, watched, log := c.State.Accounts.Len()-1, c.State.Watched.Len(), c.State.Watched.Len()
	c.Later(60_000)
	if LendingOf(c.State).Accounts.Has(id) || Has(&c.State.Payouts, id) || c.State.Idle.Len() != 0 {
		t.Fatalf("not dropped: %+v, %d idle", At(&c.State.Accounts, id), c.State.Idle.Len())
	}
	if c.State.Accounts.Len() != others || !LendingOf(c.State).Accounts.Has(AccountOf(c, borrower)) {
		t.Error("somebody else was dropped")
	}
	if c.State.Watched.Len() != watched || c.State.Watched.Len() != log {
		t.Error("its addresses are not watched any more")
	}
	if code := c.Ask(w, address.Command{Action: address.ActionCancel}); code != UnknownAccount {
		t.Errorf("a request for it: %s", code)
	}

	// A late deposit is found, and credited to the id.
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	if LendingOf(c.State).SupplyShares(id, "btc").IsZero() {
		t.Fatal("the late deposit is not the account's")
	}
	if code := c.Ask(w, address.Command{Action: address.ActionCancel}); code != SignerNotLinked {
		t.Errorf("before it is open again: %s", code)
	}
	c.Later(PruneMillis + 60_000)
	if LendingOf(c.State).SupplyShares(id, "btc").IsZero() {
		t.Fatal("coins without a wallet were dropped")
	}
	if code := openAgain(c, w); code != OK {
		t.Fatal(code)
	}
	c.Tick(1000) // so that it is another text
	if code := openAgain(c, w); code != AccountExists {
		t.Errorf("opened twice: %s", code)
	}
	if c.State.Watched.Len() != watched || c.State.Watched.Len() != log {
		t.Error("its addresses are registered twice")
	}
	c.Later(PruneMillis + 60_000)
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Refresh()
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "btc", "50000000", PayeeBTC(1), "10000")); code != OK {
		t.Errorf("a withdrawal from the account taken up again: %s", code)
	}
}

// A late deposit may go to suspense: it can be claimed after opening again.
func TestPrunedSuspense(t *testing.T) {
	c, _, _ := Lent(t)
	w := ETHWallet(31)
	id := c.Open(w)
	c.Later(PruneMillis + 60_000)
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	p := At(&c.State.Pools, "btc")
	p.Frozen = true
	LendingOf(c.State).Pools.Put("btc", p)
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	if got := At(&c.State.Suspense, id+"/btc"); got.Amount != Num("100000000") {
		t.Fatalf("in suspense %+v", got)
	}
	c.Later(PruneMillis + 60_000)
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	if code := openAgain(c, w); code != OK {
		t.Fatal(code)
	}
	if code := c.Ask(w, c.Payout(address.ActionClaim, "btc", "0", PayeeBTC(1), "10000")); code != OK {
		t.Errorf("claim: %s", code)
	}
}

// No text that was signed for an account fits the one opened after it was
// pruned, though nothing is kept of it: "Cancel" at a nonce is for ever.
func TestPrunedTextsStayDead(t *testing.T) {
	c, _, _ := Lent(t)
	w := BTCWallet(31)
	id := c.Open(w)
	var live []*Intent // of the old account, good for the time after it is gone
	for nonce := range uint64(6) {
		cmd := c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "10000")
		live = append(live, w.Sign(c.Text(w, cmd, func(a *address.Command) {
			a.Nonce, a.Expires = nonce+1, int64((c.State.Millis+PruneMillis+400_000)/1000)
		})))
	}
	for range 3 {
		c.Accepts(w, address.Command{Action: address.ActionCancel})
	}
	c.Later(PruneMillis + 20_000)
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	if code := openAgain(c, w); code != OK {
		t.Fatal(code)
	}
	replay := func() {
		t.Helper()
		for i, in := range live {
			before := Frame(c.State)
			if code := c.Run(Command{Intent: in}); code != BadNonce || Frame(c.State) != before {
				t.Errorf("nonce %d signed for the old account: %s", i+1, code)
			}
		}
	}
	replay()
	first := At(&c.State.Accounts, id).Nonce
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "10000")); code != OK || At(&c.State.Accounts, id).Nonce != first+1 {
		t.Errorf("a text of the new one: %s", code)
	}
	replay()
}

// A simple loan nobody paid into goes two days after its window, not before, and
// its id may be opened again.
func TestPrunedLoans(t *testing.T) {
	c, _, _ := Lent(t, beforeProtectedRules)
	w := BTCWallet(50)
	id := openLoan(c, w, 7)
	c.Later(c.State.Params.LoanWindowSeconds*1000 + PruneMillis - 60_000)
	if !Has(&c.State.Loans, id) {
		t.Fatal("dropped before its time")
	}
	c.Later(120_000)
	if Has(&c.State.Loans, id) || LendingOf(c.State).Accounts.Has(id) || c.State.IdleLoans.Len() != 0 {
		t.Fatal("not dropped")
	}
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Refresh()
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Later(PruneMillis + 60_000)
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Refresh()
	refused := w.Sign(c.LoanText(w, 7, func(a *address.Command) { a.MaxFee.Units = "1" }))
	before := Frame(c.State)
	if code := c.Run(Command{Intent: refused}); code != FeeTooHigh || Frame(c.State) != before {
		t.Errorf("refused terms: %s; changed: %v", code, Frame(c.State) != before)
	}
	openLoan(c, w, 7)
	if a := At(&c.State.Accounts, id); a.Nonce <= 8 || len(a.Wallets) != 1 || !Has(&c.State.LoansReady, id) {
		t.Errorf("opened again: %+v", a)
	}
	beat(c)
	if c.Loan(id).Phase != LoanGranted {
		t.Errorf("collateral that was there before: %s, %s", c.Loan(id).Phase, c.Loan(id).Code)
	}
}

// The cap of accounts never credited: the idlest makes room once its answers are
// not wanted any more; until then LIMIT, and the text may be sent again.
func TestIdleLimit(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Broken = true // Check walks all of them
	fill := func(in *storage.Table[string, string], key func(AccountID) string) {
		for i := 0; in.Len() < MaxIdle; i++ {
			id := fmt.Sprintf("%032x", i)
			LendingOf(c.State).Accounts.Put(id, Account{ID: id, Wallets: []string{"w"}, Nonce: 1, Opened: c.State.Millis, Active: c.State.Millis})
			in.Put(key(id), id)
		}
		LendingOf(c.State).Accounts.Fold()
	}
	fill(TextRows(&c.State.Idle), func(id AccountID) string { return IdleKey(c.State.Millis, id) })
	all := c.State.Accounts.Len()
	w := ETHWallet(31)
	in := Command{Intent: w.Sign(c.Text(w, address.Command{Action: address.ActionOpenAccount}))}
	before := RootOf(c.State)
	if code := c.State.Apply(in); code != Limit || RootOf(c.State) != before {
		t.Fatalf("with %d idle: %s, changed: %v", MaxIdle, code, RootOf(c.State) != before)
	}
	c.State.Millis += c.State.Params.ExpirySeconds*1000 + 1
	in = Command{Intent: w.Sign(c.Text(w, address.Command{Action: address.ActionOpenAccount}))}
	if code := c.State.Apply(in); code != OK || c.State.Accounts.Len() != all || c.State.Idle.Len() != MaxIdle {
		t.Errorf("when the idlest may go: %s, %d accounts, %d idle", code, c.State.Accounts.Len(), c.State.Idle.Len())
	}
	if LendingOf(c.State).Accounts.Has(fmt.Sprintf("%032x", 0)) || !LendingOf(c.State).Accounts.Has(AccountOf(c, borrower)) {
		t.Error("not the idlest was dropped")
	}
	c.State.Millis += PruneMillis
	x := NewExecution(c.State)
	x.PruneIdle()
	LendingOf(c.State).Accounts.Fold()
	if got := MaxIdle - c.State.Idle.Len(); got != MaxPruned {
		t.Errorf("%d dropped in one beat, want %d", got, MaxPruned)
	}

	l, _, _ := Lent(t, UnderRules(2)) // prune_test.go has the limits of loans under rules 3
	l.Broken = true
	loan := Command{Intent: BTCWallet(50).Sign(l.LoanText(BTCWallet(50), 1))}
	for i := range uint64(MaxOpenLoans) {
		NumberRows(&l.State.LoansReady).Put(fmt.Sprintf("%032x", i), 1)
	}
	if code := l.State.Apply(loan); code != Limit {
		t.Errorf("with %d loans that hold coins: %s", MaxOpenLoans, code)
	}
	NumberRows(&l.State.LoansReady).Delete(fmt.Sprintf("%032x", 1))
	for i := range MaxIdle {
		TextRows(&l.State.IdleLoans).Put(fmt.Sprint(i), "x")
	}
	if code := l.State.Apply(loan); code != Limit {
		t.Errorf("with %d loans without a coin: %s", MaxIdle, code)
	}
	TextRows(&l.State.IdleLoans).Delete("1")
	if code := l.State.Apply(loan); code != OK {
		t.Errorf("the same text with one less of each: %s", code)
	}
}

// Whatever accounts hold, only those with nothing are dropped, and the indexes
// have exactly those never credited.
func TestNoValueIsPruned(t *testing.T) {
	base, _, _ := Lent(t)
	pruned, spared := 0, 0
	rapid.Check(t, func(r *rapid.T) {
		c := *base
		c.T, c.State = t, base.State.View()
		holds := map[AccountID]string{}
		for i := range rapid.IntRange(1, 6).Draw(r, "accounts") {
			w := ETHWallet(60 + i)
			id := c.Open(w)
			s := c.State
			switch what := rapid.SampledFrom([]string{"nothing", "nothing", "supply", "suspense", "outflow", "late"}).Draw(r, "holds"); what {
			case "supply": // without credit, as if something else had given it
				if _, code := LendingOf(s).Supply(id, "btc", Num("100000")); code != OK {
					r.Fatal(code)
				}
				GiveCoin(s, 100_000)
				LendingOf(c.State).RefreshRates()
				holds[id] = what
			case "suspense":
				LendingOf(s).Suspend(id, "btc", fixed.New(50_000), "PAUSED")
				given(&c, "btc", fixed.New(50_000))
				holds[id] = what
			case "outflow":
				LendingOf(s).Supply(id, "btc", Num("200000"))
				GiveCoin(s, 200_000)
				if _, code := ExecutionOf(s).PayOut(payouts.Payment{Kind: OutflowWithdraw, Account: id, Pool: "btc", Max: true, MaxFee: fixed.New(20_000), To: Must(address.SplitCAIP10(BitcoinCAIP2 + ":" + PayeeBTC(1)))}); code != OK {
					r.Fatal(code)
				}
				c.State = s
				holds[id] = what
			case "late": // a deposit while it waits
				c.Deposit(id, "btc", PurposeSupply, "100000")
				holds[id] = what
			}
			LendingOf(c.State).Accounts.Fold()
			c.State.Millis += rapid.Uint64Range(0, 1000).Draw(r, "ms")
		}
		was := LendingOf(c.State).Accounts.Keys()
		c.Later(PruneMillis + 30_000)
		for _, id := range was {
			if what := holds[id]; what != "" && !LendingOf(c.State).Accounts.Has(id) {
				r.Fatalf("dropped, with %s", what)
			} else if LendingOf(c.State).Accounts.Has(id) {
				spared++
			} else {
				pruned++
			}
		}
		if err := c.State.Check(); err != nil {
			r.Fatal(err)
		}
		if c.State.Idle.Len() != 0 {
			r.Fatalf("%d left in the index", c.State.Idle.Len())
		}
	})
	if least := Enough(50); pruned < least || spared < least {
		t.Errorf("%d dropped, %d spared: the test proves nothing", pruned, spared)
	}
}
