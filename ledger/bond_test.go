package ledger

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

func (c *cluster) lock(i int, pool, units string) address.Command {
	return address.Command{Action: address.ActionLockBond, Pool: pool, Member: c.s.Epoch().Members[i].ID, Amount: c.s.Grammar().Amount(pool, units)}
}

func (c *cluster) release(m MemberID, pool string) address.Command {
	return address.Command{Action: address.ActionReleaseBond, Pool: pool, Member: m}
}

// bonded is a borrower who cannot be saved any more, and two bonds in the pool that he owes to.
func bonded(t *testing.T, one, two string, more ...func(*Genesis)) (c *cluster, lender, borrower wallet, a, b wallet) {
	t.Helper()
	c, lender, borrower = dipped(t, "3000000000000", append(more, quick)...)
	a, b = ethWallet(8), ethWallet(9)
	for i, w := range []wallet{a, b} {
		units := []string{one, two}[i]
		if units == "" {
			continue
		}
		c.deposit(c.open(w), "usdt.eth", PurposeSupply, "50000000000")
		c.accepts(w, c.lock(i, "usdt.eth", units))
	}
	c.refresh()
	return c, lender, borrower, a, b
}

// near: but for what a moment's interest makes.
func near(a, b fixed.Int) bool {
	return must(fixed.Sub(core.Greater(a, b), core.Lesser(a, b))).Less(fixed.New(1000))
}

// What a pool loses, bonds pay by their size, and depositors nothing while they last.
func TestBondsBearLosses(t *testing.T) {
	bare, lender, borrower, _, _ := bonded(t, "", "")
	bare.accepts(lender, bare.liquidate(borrower, "max", "", "0"))
	loss := bare.lendersLoss()
	if loss.IsZero() || bare.s.Pools.at("usdt.eth").Frozen == bare.s.Has(core.BookedLosses) {
		t.Fatalf("deficit %s without bonds", loss)
	}

	c, lender, borrower, _, _ := bonded(t, "10000000000", "30000000000")
	size := func(i int) fixed.Int {
		return lendingOf(c.s).SuppliedIn(c.s.BondID(c.s.Epoch().Members[i].ID, "usdt.eth"), "usdt.eth")
	}
	was := []fixed.Int{size(0), size(1)}
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	loss = c.lessFees(accountOf(c, ethWallet(8)), c.lessFees(accountOf(c, ethWallet(9)), loss.String()).String()) // the treasury pays first
	if p := c.s.Pools.at("usdt.eth"); !c.lendersLoss().IsZero() || p.Frozen {
		t.Fatalf("deficit %s beside bonds, frozen %v", p.Deficit, p.Frozen)
	}
	paid := []fixed.Int{must(fixed.Sub(was[0], size(0))), must(fixed.Sub(was[1], size(1)))}
	if !near(must(fixed.Add(paid[0], paid[1])), loss) || !near(must(fixed.Mul(paid[0], fixed.New(3))), paid[1]) {
		t.Errorf("bonds of 1 : 3 paid %v of a loss of %s", paid, loss)
	}

	// Insurance accounts come first, and what is beyond all of it falls on the lenders.
	c, lender, borrower, a, _ := bonded(t, "1000000", "")
	other := ethWallet(10)
	c.deposit(c.open(other), "usdt.eth", PurposeSupply, "2000000")
	c.s.Params.Insurance = []AccountID{accountOf(c, other)} // as if it was named before protocol version 4
	c.refresh()
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	if left := c.lendersLoss(); left.IsZero() || !left.Less(loss) {
		t.Errorf("deficit %s of %s", left, loss)
	}
	if left := lendingOf(c.s).SuppliedIn(accountOf(c, other), "usdt.eth"); fixed.New(1).Less(left) {
		t.Errorf("the insurance has %s left", left)
	}
	if c.s.Bonds.len() != 0 {
		t.Errorf("%d bonds are left", c.s.Bonds.len())
	}
	if code := c.ask(a, c.release(c.s.Epoch().Members[0].ID, "usdt.eth")); code != InsufficientBalance {
		t.Errorf("a bond that is used up: %s", code)
	}
}

// Who may lock and who gets back, and when.
func TestBondRequests(t *testing.T) {
	c, lender, _ := lent(t, quick)
	other, m := ethWallet(8), c.s.Epoch().Members[0].ID
	c.deposit(c.open(other), "usdt.eth", PurposeSupply, "50000000000")
	c.accepts(lender, c.lock(0, "usdt.eth", "2000000000"))
	c.accepts(lender, c.lock(0, "usdt.eth", "1000000000"))
	stranger := c.lock(0, "usdt.eth", "1000000000")
	stranger.Member[0] ^= 1
	for name, tc := range map[string]struct {
		by   wallet
		ask  address.Command
		code Code
	}{
		"no member":             {other, stranger, NotAllowed},
		"no more than there is": {other, c.lock(0, "usdt.eth", "3000000000"), BelowMin},
		"nothing":               {other, c.lock(1, "usdt.eth", "0"), BelowMin},
		"more than he has":      {other, c.lock(1, "usdt.eth", "60000000000"), InsufficientBalance},
		"too soon":              {lender, c.release(m, "usdt.eth"), Timelock},
		"somebody else's":       {other, c.release(m, "usdt.eth"), InsufficientBalance},
		"there is none":         {lender, c.release(m, "btc"), InsufficientBalance},
	} {
		if code := c.apart().ask(tc.by, tc.ask); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
	had := lendingOf(c.s).SuppliedIn(accountOf(c, lender), "usdt.eth")
	c.accepts(other, c.lock(0, "usdt.eth", "4000000000"))
	if got := must(fixed.Sub(lendingOf(c.s).SuppliedIn(accountOf(c, lender), "usdt.eth"), had)); got.Less(fixed.New(2_999_999_990)) {
		t.Errorf("who was outdone got %s back", got)
	}
	if b := c.s.Bonds.at(c.s.BondID(m, "usdt.eth")); c.s.Bonds.len() != 1 || b.Owner != accountOf(c, other) {
		t.Errorf("%d bonds, %+v", c.s.Bonds.len(), b)
	}
	first, _, _ := lent(t, quick, firstRules)
	if code := first.ask(lender, c.lock(0, "usdt.eth", "2000000000")); code != Malformed {
		t.Errorf("under the first rules: %s", code)
	}
}

// A deposit that may still be undone is no bond: its owner would have coins back that never came.
func TestBondOfAnUnfinalDeposit(t *testing.T) {
	c, _, borrower := lent(t, quick)
	id := accountOf(c, borrower)
	had := lendingOf(c.s).SuppliedIn(id, "btc")
	f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	if !had.Less(lendingOf(c.s).SuppliedIn(id, "btc")) {
		t.Fatal("the deposit is not credited")
	}
	if code := c.apart().ask(borrower, c.lock(0, "btc", "120000000")); code != InsufficientBalance {
		t.Errorf("with coins that are not final: %s", code)
	}
	c.mine(f.Chain, 12)
	c.accepts(borrower, c.lock(0, "btc", "120000000"))
}

// Ninety days after the member lost its seat the owner has his bond back, and nobody else.
func TestBondGoesBack(t *testing.T) {
	c, lender, _ := lent(t, quick)
	owner, m := accountOf(c, lender), c.s.Epoch().Members[3].ID
	had := lendingOf(c.s).SuppliedIn(owner, "usdt.eth")
	c.accepts(lender, c.lock(3, "usdt.eth", "2000000000"))
	next := c.s.Epoch()
	next.Number, next.Members = next.Number+1, next.Members[:3]
	c.s.Epochs = append(slices.Clip(c.s.Epochs), next)
	c.s.Infos.put(next.Number, EpochInfo{Flipped: c.s.Millis})
	release := func(after uint64, by AccountID) Code {
		s := c.s.View()
		s.Millis += after * 86_400_000
		cmd := c.release(m, "usdt.eth")
		code := (&execution{s: s}).releaseBond(Request{Command: &cmd, account: by})
		if back := lendingOf(s).SuppliedIn(owner, "usdt.eth"); (code == OK) == back.Less(had) {
			t.Errorf("after %d days %s, and the owner has %s of %s", after, code, back, had)
		}
		return code
	}
	if code := release(89, owner); code != Timelock {
		t.Errorf("after 89 days: %s", code)
	}
	if code := release(91, owner); code != OK {
		t.Errorf("after 91 days: %s", code)
	}
	if code := release(91, "00"); code != InsufficientBalance {
		t.Errorf("somebody else: %s", code)
	}
}

// Who asks what covers him is told of each coin and of all by their prices.
func TestCover(t *testing.T) {
	c, lender, borrower := lent(t, quick) // 100,000 USDT and 1 BTC
	if n := c.s.CoverBps(); n != 0 {
		t.Errorf("without bonds %d", n)
	}
	c.accepts(lender, c.lock(0, "usdt.eth", "20000000000"))
	c.accepts(borrower, c.lock(1, "btc", "50000000"))
	one := func(pool string) uint64 { m, _ := c.s.Market(pool); return m.CoverBps }
	usdt, btc, all := one("usdt.eth"), one("btc"), c.s.CoverBps()
	price, _ := c.s.Prices.at("btc").Low.Uint64()
	worth := price / 100_000_000
	if want := 10_000 * (20_000 + worth/2) / (80_000 + worth/2); usdt != 2500 || btc != 10_000 || all+1 < want || all > want {
		t.Errorf("covered %d, %d and in all %d, want 2500, 10000 and %d", usdt, btc, all, want)
	}
}

// Nobody gains and no claim is lost, whatever is locked, lost and given back.
func TestBondsKeepTheBooks(t *testing.T) {
	for seed := range series.Of[uint64](4, 20) {
		r := rand.New(rand.NewPCG(seed, 20))
		c, lender, _ := lent(t, quick)
		c.t = t
		x := &execution{s: c.s}
		ids := []AccountID{accountOf(c, lender)}
		for i := range 3 {
			w := ethWallet(20 + i)
			ids = append(ids, c.open(w))
			c.deposit(ids[i+1], "usdt.eth", PurposeSupply, "50000000000")
			c.deposit(ids[i+1], "btc", PurposeSupply, "50000000")
		}
		held := func() (sum fixed.Int) { // less what bonds owe
			var owes fixed.Int
			for id, a := range c.s.Accounts.All() {
				sum = must(fixed.Add(sum, lendingOf(c.s).SuppliedIn(id, "usdt.eth")))
				owes = must(fixed.Add(owes, must(fixed.MulDivCeil(a.Position("usdt.eth").Debt, c.s.Pools.at("usdt.eth").BorrowIndex, fixed.Ray))))
			}
			return must(fixed.Sub(sum, owes))
		}
		for range 60 {
			c.refresh()
			lendingOf(c.s).Sync()
			before, lost := held(), fixed.Int{}
			m := c.s.Epoch().Members[r.IntN(3)].ID
			switch r.IntN(4) {
			case 0, 1:
				pool, most := "usdt.eth", uint64(30_000_000_000)
				if r.IntN(3) == 0 {
					pool, most = "btc", 20_000_000
				}
				_ = x.try(func(x *execution) Code {
					return x.lockBond(Request{Command: &address.Command{Pool: pool, Member: m, Amount: c.s.Grammar().Amount(pool, fixed.New(r.Uint64N(most)).String())}, account: ids[r.IntN(len(ids))]})
				})
			case 2:
				lost = fixed.New(1 + r.Uint64N(20_000_000_000))
				x.payouts().BookFee("usdt.eth", fixed.Int{}, lost)
			case 3:
				for id, b := range c.s.Bonds.All() {
					if b.Member == m {
						_ = x.try(func(x *execution) Code { return x.endBond(id, b) })
					}
				}
			}
			if err := c.s.Check(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			now := held()
			if before.Less(now) && must(fixed.Add(before, fixed.New(8))).Less(now) {
				t.Fatalf("seed %d: accounts had %s, and now %s", seed, before, now)
			}
			if least := must(fixed.Add(must(fixed.Add(now, lost)), fixed.New(8))); least.Less(before) {
				t.Fatalf("seed %d: accounts had %s, lost %s, and have %s", seed, before, lost, now)
			}
		}
	}
}
