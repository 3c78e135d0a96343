package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// loseCustody has a pool lose an amount as it would to a network fee.
func loseCustody(c *Cluster, pool, units string) {
	LendingOf(c.State).Sync()
	ExecutionOf(c.State).BookFee(pool, fixed.Int{}, Num(units))
	LendingOf(c.State).RefreshRates()
}

// socialised passes both votes. The cluster must have been started with Soon.
func socialised(c *Cluster, pool string) {
	c.T.Helper()
	p := Proposal{Kind: ProposeSocialise, Text: "x", Pool: pool}
	c.Carried(p)
	c.Tick(6_000)
	for i := range 3 {
		c.Yes(i, p)
	}
	if c.Tick(6_000); !At(&c.State.Pools, pool).Deficit.IsZero() || At(&c.State.Pools, pool).Impaired.Open {
		c.T.Fatal("the deficit was not socialized")
	}
}

// withdrawMostUSDT returns how many USDT a lender could withdraw.
func withdrawMostUSDT(c *Cluster, w Wallet) int {
	most := c.State.MaxWithdraw(AccountOf(c, w), "usdt.eth")
	c.Accepts(w, c.Payout(address.ActionWithdraw, "usdt.eth", most.String(), PayeeETH, "10000000"))
	c.Settle()
	return wholeUSDT(most)
}

func TestFirstToWithdrawBearsAnEqualPartOfADeficit(t *testing.T) {
	c, stayer, _ := Lent(t, UnderRules(NewestRules), Soon)
	runner, half := lenderOf(c, 8, 100_000), lenderOf(c, 9, 100_000)
	c.Refresh()
	loseCustody(c, "usdt.eth", "30000000000")
	if code := c.Ask(runner, lockCommand(c, 0, "usdt.eth", "5000000000")); code != DeficitLimit {
		t.Errorf("the runner hides their share in a bond: %s", code)
	}
	ran := withdrawMostUSDT(c, runner)
	c.Refresh()
	c.Accepts(half, c.Payout(address.ActionWithdraw, "usdt.eth", "50000000000", PayeeETH, "10000000"))
	c.Settle()
	socialised(c, "usdt.eth")
	wantAbout(t, "the runner", ran+usdtOf(c, runner), 90_000)
	wantAbout(t, "the lender who withdrew half", 50_000+usdtOf(c, half), 90_000)
	wantAbout(t, "the lender who stayed", usdtOf(c, stayer), 90_000)
}

func TestInheritedDeficitIsChargedByTheHoldingsAtTheFreeze(t *testing.T) {
	c, stayer, borrower := dipped(t, btcSound, UnderRules(NewestRules), Soon)
	runner, liquidator := lenderOf(c, 8, 100_000), lenderOf(c, 9, 28_575)
	btcAt(c, btcCrashed)
	inheritDeficit(c, liquidator, borrower)
	ran := withdrawMostUSDT(c, runner)
	socialised(c, "usdt.eth")
	wantAbout(t, "the runner", ran+usdtOf(c, runner), 100_000-usualLoss/2)
	wantAbout(t, "the lender who stayed", usdtOf(c, stayer), 100_000-usualLoss/2)
}

func TestBadDebtLowersTheDeficitLimits(t *testing.T) {
	c, stayer, borrower := dipped(t, btcSound, UnderRules(NewestRules), Soon)
	runner, liquidator := lenderOf(c, 8, 100_000), lenderOf(c, 9, 100_000)
	loseCustody(c, "usdt.eth", "30000000000")
	btcAt(c, btcCrashed)
	c.Accepts(liquidator, liquidateCommand(c, borrower, "max", "", "0"))
	ran := withdrawMostUSDT(c, runner)
	socialised(c, "usdt.eth")
	wantAbout(t, "the runner, compared with the lender who stayed", ran+usdtOf(c, runner), usdtOf(c, stayer))
}

func TestTreasuryPaysADeficitBeforeTheLenders(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules), Soon)
	loseCustody(c, "usdt.eth", "100000000")
	c.State.Millis += 365 * 86_400_000
	c.State.Raw = c.State.Millis
	c.Tick(15_000)
	had := usdtOf(c, lender)
	if treasury := wholeUSDT(At(&c.State.Pools, "usdt.eth").TreasuryBalance()); treasury < 100 || usdtOwed(c, borrower) < 38_000 {
		t.Fatalf("a year of interest has left %d USDT in the treasury", treasury)
	}
	socialised(c, "usdt.eth")
	wantAbout(t, "the lender", usdtOf(c, lender), had)
}

// After a disaster recovery, a lost payout of 0.01 BTC has spent a coin of 0.9 BTC.
func TestLossOfACoinIsCountedNetOfItsChange(t *testing.T) {
	for _, bonded := range []bool{false, true} {
		c := seated(t, UnderRules(NewestRules), Soon)
		w, operator := BTCWallet(2), BTCWallet(3)
		f := c.Deposit(c.Open(w), "btc", PurposeSupply, "90000000")
		c.Deposit(c.Open(operator), "btc", PurposeSupply, "50000000")
		c.Refresh()
		if bonded {
			c.Accepts(operator, lockCommand(c.Cluster, 0, "btc", "50000000"))
		}
		c.quenched()
		c.refreshed()
		c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: f.ID, TxID: "hidden", Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
		c.Some(3, KindInflow, c.VaultCoin(address.RoleMinter, 1, "89000000"))
		if deficit := At(&c.State.Pools, "btc").Deficit; deficit != Num("1000000") {
			t.Errorf("bonded %v: the deficit is %s", bonded, deficit)
		}
		socialised(c.Cluster, "btc")
		lender, bond := c.HoldsBTC(AccountOf(c.Cluster, w)), c.HoldsBTC(c.State.BondID(c.State.Genesis.Epoch.Members[0].ID, "btc"))
		if bonded && (lender != Num("90000000") || bond != Num("49000000")) || !bonded && !near(lender, Num("89357142")) {
			t.Errorf("bonded %v: the lender has %s sat, and the bond %s", bonded, lender, bond)
		}
	}
}

// One bump from 2 to 80 sat/vB costs more than 0.5% of a pool of 0.02 BTC, but only about 5 USD.
func TestFeeBumpFreezesNoPool(t *testing.T) {
	c := Running(t, UnderRules(NewestRules), func(g *Genesis) { g.Chains[0].MaxRate = 200_000 })
	w := BTCWallet(2)
	c.Deposit(c.Open(w), "btc", PurposeSupply, "2000000")
	c.Refresh()
	c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "100000", PayeeBTC(1), "30000"))
	c.Tick(1_000)
	c.FeeRate(Bitcoin, 80_000, 0)
	c.MineSlowly(Bitcoin, 6)
	c.Tick(1_000)
	c.Pay(c.Payment())
	if p := At(&c.State.Pools, "btc"); p.Frozen || p.Deficit.Less(Num("10000")) {
		t.Errorf("deficit %s, frozen: %v", p.Deficit, p.Frozen)
	}
	if loseCustody(c, "btc", "200000"); !At(&c.State.Pools, "btc").Frozen {
		t.Error("a deficit of more than 100 USD does not freeze the pool")
	}
}

// inheritDeficit liquidates a borrower under protocol version 3 at most, where bad debt becomes a Deficit.
func inheritDeficit(c *Cluster, liquidator, borrower Wallet) {
	c.T.Helper()
	version := c.State.Version
	c.State.Version = min(version, 3)
	c.Accepts(liquidator, liquidateCommand(c, borrower, "max", "", "0"))
	c.State.Version = version
}

// lendersLoss returns the last entry's loss for the lenders of USDT, as a Deficit or through the supply index.
func lendersLoss(c *Cluster) fixed.Int {
	if e, shared := c.Event(EventBadDebtShared); shared {
		return Num(e.Amount)
	}
	return At(&c.State.Pools, "usdt.eth").Deficit
}

// A loaded state reevaluates every pool, so a running one must not skip a pool whose price has changed.
func TestSmallDeficitFreezesAPoolAsSoonAsItsPriceRises(t *testing.T) {
	c := Running(t, UnderRules(NewestRules))
	c.Deposit(c.Open(BTCWallet(2)), "btc", PurposeSupply, "2000000")
	c.Refresh()
	loseCustody(c, "btc", "190000") // 95 USD
	price, before := At(&c.State.Prices, "btc"), At(&c.State.Pools, "btc").Frozen
	price.High = Num("6000000000000")
	LendingOf(c.State).Prices.Put("btc", price)
	if LendingOf(c.State).RefreshRates(); before || !At(&c.State.Pools, "btc").Frozen {
		t.Errorf("frozen at 95 USD: %v, at 114 USD: %v", before, At(&c.State.Pools, "btc").Frozen)
	}
}

// runOnDeficit has a lender of 100,000 USDT in a pool with a deficit, who may withdraw the
// amount that is returned, and a second borrower below HF 1.
func runOnDeficit(t *testing.T, version uint64) (c *Cluster, runner, second Wallet, may fixed.Int) {
	t.Helper()
	c, liquidator, borrower := dipped(t, "5000000000000", UnderRules(version))
	runner, second = ETHWallet(8), BTCWallet(9)
	c.Deposit(c.Open(runner), "usdt.eth", PurposeSupply, "100000000000")
	c.Deposit(c.Open(second), "btc", PurposeSupply, "100000000")
	c.Refresh()
	c.Accepts(second, c.BorrowUSDT("26000000000"))
	c.Settle()
	c.Prices("3000000000000", "250000000000", "100000000")
	inheritDeficit(c, liquidator, borrower)
	may, limited := LendingOf(c.State).MayWithdraw(At(&c.State.Accounts, AccountOf(c, runner)), At(&c.State.Pools, "usdt.eth"))
	if !limited {
		t.Fatal("the pool has no deficit limit")
	}
	return c, runner, second, may
}

// What is left after a lender has withdrawn up to the limit is their part of the loss.
func TestDeficitLimitCannotBeBypassed(t *testing.T) {
	for version, want := range map[uint64][2]Code{2: {OK, OK}, 3: {DeficitLimit, NoCollateral}, NewestRules: {DeficitLimit, NoCollateral}} {
		c, runner, second, may := runOnDeficit(t, version)
		c.Accepts(runner, c.Payout(address.ActionWithdraw, "usdt.eth", may.String(), PayeeETH, "10000000"))
		if code := c.Apart().Ask(runner, liquidateCommand(c, second, "4000000000", "", "0")); code != want[0] {
			t.Errorf("rules %d: spending the rest on a liquidation: %s, want %s", version, code, want[0])
		}
		if code := c.Ask(runner, c.Payout(address.ActionBorrow, "btc", "5000000", PayeeBTC(1), "20000")); code != want[1] {
			t.Errorf("rules %d: borrowing against the rest: %s, want %s", version, code, want[1])
		}
	}
}

func TestLiquidationCountsAgainstDeficitLimit(t *testing.T) {
	c, runner, second, may := runOnDeficit(t, NewestRules)
	c.Accepts(runner, liquidateCommand(c, second, "4000000000", "", "0"))
	want := Must(fixed.Sub(may, Num("4000000000")))
	if got := c.State.MaxWithdraw(AccountOf(c, runner), "usdt.eth"); got != want {
		t.Errorf("the liquidator may withdraw %s, want %s", got, want)
	}
}

// The details of a rejection are under the head, so released versions keep the limit that their releases name.
func TestRejectedBondNamesTheLimitOfItsVersion(t *testing.T) {
	for version, wantZero := range map[uint64]bool{2: false, 3: false, NewestRules: true} {
		c, lender, _ := Lent(t, UnderRules(version), Soon)
		loseCustody(c, "usdt.eth", "30000000000")
		r := Must(c.State.Read(c.Text(lender, lockCommand(c, 0, "usdt.eth", "90000000000"))))
		if limit := c.State.Refusal(r, DeficitLimit).Limit; (limit == "0") != wantZero {
			t.Errorf("version %d names the limit %s", version, limit)
		}
	}
}
