package ledger_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func lockCommand(c *Cluster, i int, pool, units string) address.Command {
	return address.Command{Action: address.ActionLockBond, Pool: pool, Member: c.State.Epoch().Members[i].ID, Amount: c.State.Grammar().Amount(pool, units)}
}

func releaseCommand(c *Cluster, m MemberID, pool string) address.Command {
	return address.Command{Action: address.ActionReleaseBond, Pool: pool, Member: m}
}

// bonded returns a borrower who is insolvent, and two bonds in the pool of the debt.
func bonded(t *testing.T, one, two string, more ...func(*Genesis)) (c *Cluster, lender, borrower Wallet, a, b Wallet) {
	t.Helper()
	c, lender, borrower = dipped(t, "3000000000000", append(more, quick)...)
	a, b = ETHWallet(8), ETHWallet(9)
	for i, w := range []Wallet{a, b} {
		units := []string{one, two}[i]
		if units == "" {
			continue
		}
		c.Deposit(c.Open(w), "usdt.eth", PurposeSupply, "50000000000")
		c.Accepts(w, lockCommand(c, i, "usdt.eth", units))
	}
	c.Refresh()
	return c, lender, borrower, a, b
}

// near reports whether two amounts differ by no more than the interest of a moment.
func near(a, b fixed.Int) bool {
	return Must(fixed.Sub(core.Greater(a, b), core.Lesser(a, b))).Less(fixed.New(1000))
}

// Bonds bear a pool's loss in proportion to their size, and depositors lose nothing while the bonds last.
func TestBondsBearLosses(t *testing.T) {
	bare, lender, borrower, _, _ := bonded(t, "", "")
	bare.Accepts(lender, liquidateCommand(bare, borrower, "max", "", "0"))
	loss := lendersLoss(bare)
	if loss.IsZero() || At(&bare.State.Pools, "usdt.eth").Frozen == bare.State.Has(core.BookedLosses) {
		t.Fatalf("deficit %s without bonds", loss)
	}

	c, lender, borrower, _, _ := bonded(t, "10000000000", "30000000000")
	size := func(i int) fixed.Int {
		return LendingOf(c.State).SuppliedIn(c.State.BondID(c.State.Epoch().Members[i].ID, "usdt.eth"), "usdt.eth")
	}
	was := []fixed.Int{size(0), size(1)}
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	loss = c.LessFees(AccountOf(c, ETHWallet(8)), c.LessFees(AccountOf(c, ETHWallet(9)), loss.String()).String()) // the treasury pays first
	if p := At(&c.State.Pools, "usdt.eth"); !lendersLoss(c).IsZero() || p.Frozen {
		t.Fatalf("deficit %s beside bonds, frozen %v", p.Deficit, p.Frozen)
	}
	paid := []fixed.Int{Must(fixed.Sub(was[0], size(0))), Must(fixed.Sub(was[1], size(1)))}
	if !near(Must(fixed.Add(paid[0], paid[1])), loss) || !near(Must(fixed.Mul(paid[0], fixed.New(3))), paid[1]) {
		t.Errorf("bonds of 1 : 3 paid %v of a loss of %s", paid, loss)
	}

	// Insurance accounts pay first, and lenders bear whatever exceeds both insurance and bonds.
	c, lender, borrower, a, _ := bonded(t, "1000000", "")
	other := ETHWallet(10)
	c.Deposit(c.Open(other), "usdt.eth", PurposeSupply, "2000000")
	c.State.Params.Insurance = []AccountID{AccountOf(c, other)} // as if it was named before protocol version 4
	c.Refresh()
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	if left := lendersLoss(c); left.IsZero() || !left.Less(loss) {
		t.Errorf("deficit %s of %s", left, loss)
	}
	if left := LendingOf(c.State).SuppliedIn(AccountOf(c, other), "usdt.eth"); fixed.New(1).Less(left) {
		t.Errorf("the insurance has %s left", left)
	}
	if c.State.Bonds.Len() != 0 {
		t.Errorf("%d bonds are left", c.State.Bonds.Len())
	}
	if code := c.Ask(a, releaseCommand(c, c.State.Epoch().Members[0].ID, "usdt.eth")); code != InsufficientBalance {
		t.Errorf("a bond that is used up: %s", code)
	}
}

// These are the conditions for locking and releasing a bond.
func TestBondRequests(t *testing.T) {
	c, lender, _ := Lent(t, quick)
	other, m := ETHWallet(8), c.State.Epoch().Members[0].ID
	c.Deposit(c.Open(other), "usdt.eth", PurposeSupply, "50000000000")
	c.Accepts(lender, lockCommand(c, 0, "usdt.eth", "2000000000"))
	c.Accepts(lender, lockCommand(c, 0, "usdt.eth", "1000000000"))
	stranger := lockCommand(c, 0, "usdt.eth", "1000000000")
	stranger.Member[0] ^= 1
	for name, tc := range map[string]struct {
		by   Wallet
		ask  address.Command
		code Code
	}{
		"no member":             {other, stranger, NotAllowed},
		"no more than there is": {other, lockCommand(c, 0, "usdt.eth", "3000000000"), BelowMin},
		"nothing":               {other, lockCommand(c, 1, "usdt.eth", "0"), BelowMin},
		"more than he has":      {other, lockCommand(c, 1, "usdt.eth", "60000000000"), InsufficientBalance},
		"too soon":              {lender, releaseCommand(c, m, "usdt.eth"), Timelock},
		"somebody else's":       {other, releaseCommand(c, m, "usdt.eth"), InsufficientBalance},
		"there is none":         {lender, releaseCommand(c, m, "btc"), InsufficientBalance},
	} {
		if code := c.Apart().Ask(tc.by, tc.ask); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
	had := LendingOf(c.State).SuppliedIn(AccountOf(c, lender), "usdt.eth")
	c.Accepts(other, lockCommand(c, 0, "usdt.eth", "4000000000"))
	if got := Must(fixed.Sub(LendingOf(c.State).SuppliedIn(AccountOf(c, lender), "usdt.eth"), had)); got.Less(fixed.New(2_999_999_990)) {
		t.Errorf("who was outdone got %s back", got)
	}
	if b := At(&c.State.Bonds, c.State.BondID(m, "usdt.eth")); c.State.Bonds.Len() != 1 || b.Owner != AccountOf(c, other) {
		t.Errorf("%d bonds, %+v", c.State.Bonds.Len(), b)
	}
	first, _, _ := Lent(t, quick, UnderFirstRules)
	if code := first.Ask(lender, lockCommand(c, 0, "usdt.eth", "2000000000")); code != Malformed {
		t.Errorf("under the first rules: %s", code)
	}
}

// A deposit that can still be reversed cannot be a bond, or its owner could get back coins that never arrived.
func TestBondOfAnUnfinalDeposit(t *testing.T) {
	c, _, borrower := Lent(t, quick)
	id := AccountOf(c, borrower)
	had := LendingOf(c.State).SuppliedIn(id, "btc")
	f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	if !had.Less(LendingOf(c.State).SuppliedIn(id, "btc")) {
		t.Fatal("the deposit is not credited")
	}
	if code := c.Apart().Ask(borrower, lockCommand(c, 0, "btc", "120000000")); code != InsufficientBalance {
		t.Errorf("with coins that are not final: %s", code)
	}
	c.Mine(f.Chain, 12)
	c.Accepts(borrower, lockCommand(c, 0, "btc", "120000000"))
}

// Ninety days after the member lost its seat, the bond returns to its owner and to no one else.
func TestBondGoesBack(t *testing.T) {
	c, lender, _ := Lent(t, quick)
	owner, m := AccountOf(c, lender), c.State.Epoch().Members[3].ID
	had := LendingOf(c.State).SuppliedIn(owner, "usdt.eth")
	c.Accepts(lender, lockCommand(c, 3, "usdt.eth", "2000000000"))
	next := c.State.Epoch()
	next.Number, next.Members = next.Number+1, next.Members[:3]
	c.State.Epochs = append(slices.Clip(c.State.Epochs), next)
	CommitteeOf(c.State).Infos.Put(next.Number, EpochInfo{Flipped: c.State.Millis})
	release := func(after uint64, by AccountID) Code {
		s := c.State.View()
		s.Millis += after * 86_400_000
		cmd := releaseCommand(c, m, "usdt.eth")
		code := NewExecution(s).ReleaseBond(RequestBy(&cmd, by))
		if back := LendingOf(s).SuppliedIn(owner, "usdt.eth"); (code == OK) == back.Less(had) {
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

// The cover is reported for each asset, and in total at current prices.
func TestCover(t *testing.T) {
	c, lender, borrower := Lent(t, quick) // 100,000 USDT and 1 BTC
	if n := c.State.CoverBps(); n != 0 {
		t.Errorf("without bonds %d", n)
	}
	c.Accepts(lender, lockCommand(c, 0, "usdt.eth", "20000000000"))
	c.Accepts(borrower, lockCommand(c, 1, "btc", "50000000"))
	one := func(pool string) uint64 { m, _ := c.State.Market(pool); return m.CoverBps }
	usdt, btc, all := one("usdt.eth"), one("btc"), c.State.CoverBps()
	price, _ := At(&c.State.Prices, "btc").Low.Uint64()
	worth := price / 100_000_000
	if want := 10_000 * (20_000 + worth/2) / (80_000 + worth/2); usdt != 2500 || btc != 10_000 || all+1 < want || all > want {
		t.Errorf("covered %d, %d and in all %d, want 2500, 10000 and %d", usdt, btc, all, want)
	}
}

// No account gains and no claim is lost, whatever is locked, lost and released.
func TestBondsKeepTheBooks(t *testing.T) {
	for seed := range series.Of[uint64](4, 20) {
		r := rand.New(rand.NewPCG(seed, 20))
		c, lender, _ := Lent(t, quick)
		c.T = t
		x := NewExecution(c.State)
		ids := []AccountID{AccountOf(c, lender)}
		for i := range 3 {
			w := ETHWallet(20 + i)
			ids = append(ids, c.Open(w))
			c.Deposit(ids[i+1], "usdt.eth", PurposeSupply, "50000000000")
			c.Deposit(ids[i+1], "btc", PurposeSupply, "50000000")
		}
		held := func() (sum fixed.Int) { // less what bonds owe
			var owes fixed.Int
			for id, a := range c.State.Accounts.All() {
				sum = Must(fixed.Add(sum, LendingOf(c.State).SuppliedIn(id, "usdt.eth")))
				owes = Must(fixed.Add(owes, Must(fixed.MulDivCeil(a.Position("usdt.eth").Debt, At(&c.State.Pools, "usdt.eth").BorrowIndex, fixed.Ray))))
			}
			return Must(fixed.Sub(sum, owes))
		}
		for range 60 {
			c.Refresh()
			LendingOf(c.State).Sync()
			before, lost := held(), fixed.Int{}
			m := c.State.Epoch().Members[r.IntN(3)].ID
			switch r.IntN(4) {
			case 0, 1:
				pool, most := "usdt.eth", uint64(30_000_000_000)
				if r.IntN(3) == 0 {
					pool, most = "btc", 20_000_000
				}
				_ = x.Try(func(x *Execution) Code {
					return x.LockBond(RequestBy(&address.Command{Pool: pool, Member: m, Amount: c.State.Grammar().Amount(pool, fixed.New(r.Uint64N(most)).String())}, ids[r.IntN(len(ids))]))
				})
			case 2:
				lost = fixed.New(1 + r.Uint64N(20_000_000_000))
				x.Payouts().BookFee("usdt.eth", fixed.Int{}, lost)
			case 3:
				for id, b := range c.State.Bonds.All() {
					if b.Member == m {
						_ = x.Try(func(x *Execution) Code { return x.EndBond(id, b) })
					}
				}
			}
			if err := c.State.Check(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			now := held()
			if before.Less(now) && Must(fixed.Add(before, fixed.New(8))).Less(now) {
				t.Fatalf("seed %d: accounts had %s, and now %s", seed, before, now)
			}
			if least := Must(fixed.Add(Must(fixed.Add(now, lost)), fixed.New(8))); least.Less(before) {
				t.Fatalf("seed %d: accounts had %s, lost %s, and have %s", seed, before, lost, now)
			}
		}
	}
}

// A bond is released to its owner once the lock period after the member's eviction has passed.
// The test uses only commands, so that package recorded can replay it.
func TestBondIsReleasedAfterEviction(t *testing.T) {
	c := seated(t)
	owner, target := BTCWallet(2), c.members()[3]
	id := c.Open(owner)
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	supplied := LendingOf(c.State).SupplyShares(id, "btc")
	c.Accepts(owner, lockCommand(c.Cluster, 3, "btc", "40000000"))

	others := c.members(target)
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(3, 0, 2, 2)}), others)
	c.wait(6_000)
	c.reshare()
	c.inForce(others)
	c.proveTests()
	if code := c.Ask(owner, releaseCommand(c.Cluster, target, "btc")); code != Timelock {
		t.Fatalf("release during the lock period: %s, want %s", code, Timelock)
	}

	for opens := c.State.BondOpens(target); c.State.Millis < opens; {
		c.Some(3, KindClock, Clock{Millis: opens})
	}
	c.Accepts(owner, releaseCommand(c.Cluster, target, "btc"))
	if got := LendingOf(c.State).SupplyShares(id, "btc"); got != supplied || c.State.Bonds.Len() != 0 {
		t.Errorf("the owner has %s shares, want %s; %d bonds are left", got, supplied, c.State.Bonds.Len())
	}
}

// Bonds in another asset take over a pool's loss as debt, so depositors lose nothing. Locking the asset that is owed
// repays the debt of the other bond.
func TestBondsInOtherCoinsTakeLossesOver(t *testing.T) {
	c, lender, borrower, _, _ := bonded(t, "", "")
	bare := c.Apart()
	bare.Accepts(lender, liquidateCommand(bare, borrower, "max", "", "0"))
	loss := lendersLoss(bare)

	owner, m := BTCWallet(8), c.State.Epoch().Members[0].ID
	c.Deposit(c.Open(owner), "btc", PurposeSupply, "110000000")
	c.Accepts(owner, lockCommand(c, 0, "btc", "100000000"))
	c.Refresh()
	id := c.State.BondID(m, "btc")
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	owes := func() fixed.Int {
		p := At(&c.State.Pools, "usdt.eth")
		return Must(fixed.MulDivCeil(At(&c.State.Accounts, id).Position("usdt.eth").Debt, p.BorrowIndex, fixed.Ray))
	}
	if p := At(&c.State.Pools, "usdt.eth"); !lendersLoss(c).IsZero() || p.Frozen || !near(owes(), loss) {
		t.Fatalf("deficit %s, frozen %v, the bond owes %s of a loss of %s", p.Deficit, p.Frozen, owes(), loss)
	}
	if n, _ := c.State.Market("btc"); (n.CoverBps > 100) != c.State.Has(core.IndebtedBonds) { // more than its treasury
		t.Errorf("under protocol version %d, a bond that owes covers %d", c.State.Version, n.CoverBps)
	}
	if code := NewExecution(c.State.View()).EndBond(id, At(&c.State.Bonds, id)); code != HasDebt {
		t.Errorf("its owner has it back while it owes: %s", code)
	}

	// Any liquidator can settle it like other debt, once its health factor is below 1.
	w := c.Apart()
	w.Prices("1000000000000", "250000000000", "100000000") // a third
	if code := w.Ask(lender, releaseCommand(c, m, "btc")); code != InsufficientBalance {
		t.Errorf("a stranger: %s", code)
	}
	w.Tick(120_000)
	w.Prices("1000000000000", "250000000000", "100000000")
	if h, code := w.State.Health(id); code != OK || h.HF == nil || !h.HF.Less(fixed.Wad) {
		t.Fatalf("health of the bond: %+v %s", h, code)
	}
	if _, code := LendingOf(w.State).Liquidate(AccountOf(w, lender), id, "usdt.eth", "btc", fixed.Max); code != OK {
		t.Errorf("liquidation: %s", code)
	}

	other := ETHWallet(9)
	c.Deposit(c.Open(other), "usdt.eth", PurposeSupply, "50000000000")
	c.Accepts(other, lockCommand(c, 0, "usdt.eth", "40000000000"))
	left := LendingOf(c.State).SuppliedIn(c.State.BondID(m, "usdt.eth"), "usdt.eth")
	if !owes().IsZero() || !near(left, Must(fixed.Sub(fixed.New(40_000_000_000), loss))) {
		t.Errorf("the bond owes %s, and the one that paid has %s left", owes(), left)
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
}

// A loss beyond what a bond can bear at the worse price becomes a Deficit. Without a price, all of it does.
func TestBondsTakeNoMoreThanTheyBear(t *testing.T) {
	c, lender, borrower, _, _ := bonded(t, "", "")
	owner := BTCWallet(8)
	c.Deposit(c.Open(owner), "btc", PurposeSupply, "10000000")
	c.Accepts(owner, lockCommand(c, 0, "btc", "10000000"))
	id := c.State.BondID(c.State.Epoch().Members[0].ID, "btc")
	c.Refresh()
	old := c.Apart()
	old.State.Millis += 121_000
	if most := LendingOf(old.State).MayTakeOver(id, "usdt.eth"); !most.IsZero() {
		t.Errorf("by old prices it bears %s", most)
	}
	most := LendingOf(c.State).MayTakeOver(id, "usdt.eth")
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	h, code := c.State.Health(id)
	if code != OK || h.HF == nil || Must(fixed.Add(*h.HF, fixed.New(1e15))).Less(fixed.Wad) {
		t.Errorf("the bond is at %v, %s", h.HF, code)
	}
	if loss := lendersLoss(c); loss.IsZero() || most.IsZero() {
		t.Errorf("lenders lose %s beside a bond that bears %s", loss, most)
	}
}
