package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestRetriesOnSolanaBidMore(t *testing.T) {
	c, w := OnFourChains(t), ETHWallet(7)
	c.Supplied(w, "sol", "20000000000", MarkerFor+10_000)
	o := c.Withdraws(w, "sol", "10000000000", PayeeSOL, "4000000")
	var prices []uint64
	for range 40 {
		if a := At(&c.State.Batches, o.Batch).Newest(); int(a.K) == len(prices) {
			prices = append(prices, a.Numbered.Price)
		}
		c.Time(5_000)
	}
	if want := []uint64{1_000, 10_000, 100_000, 1_000_000, 1_000}; len(prices) < len(want) || !slices.Equal(prices[:len(want)], want) {
		t.Errorf("the attempts bid %v", prices)
	}
	c.Lands(At(&c.State.Batches, o.Batch), MarkerFor+85_000)
	if paid := At(&c.State.Outflows, o.ID); paid.State != Paid || paid.Fee != o.Fee {
		t.Errorf("the payout is %s and cost its user %s, but was planned at %s", paid.State, paid.Fee, o.Fee)
	}
}

func TestAPayeeThatMakesAttemptsFailPaysForThem(t *testing.T) {
	const burnt = 544_400
	c, w := OnFourChains(t), ETHWallet(7)
	id := c.Supplied(w, "sol", "20000000000", MarkerFor+10_000)
	before := LendingOf(c.State).SuppliedIn(id, "sol")
	o := c.Withdraws(w, "sol", "10000000000", PayeeSOL, "4000000")
	c.All(KindFinal, FinalFact{Batch: o.Batch, Outcome: OutcomeExpired, Fee: fixed.New(burnt)})
	if got, lost := At(&c.State.Outflows, o.ID), Must(fixed.Sub(before, LendingOf(c.State).SuppliedIn(id, "sol"))); got.State != Refunded || lost != fixed.New(burnt) {
		t.Errorf("the payout is %s, and its account has lost %s", got.State, lost)
	}
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "sol", "1000000000", PayeeSOL, "4000000")); code != DestinationRefused {
		t.Errorf("another payout to that address: %s", code)
	}
}

func TestOnlyAPayoutThatPaysRentCreatesATokenAccount(t *testing.T) {
	for estimate, mustExist := range map[uint64]bool{MarkerFor + 5_080: true, MarkerFor + 5_080 + 1_488_440: false} {
		c, w := OnFourChains(t), ETHWallet(7)
		c.Supplied(w, "usdc.sol", "1000000000", MarkerFor+10_000)
		estimateOnSolana(&c, estimate)
		o := c.Withdraws(w, "usdc.sol", "100000000", PayeeSOL, "4000000")
		c.Time(35_000)
		if a := At(&c.State.Batches, o.Batch).Newest(); a.K == 0 || a.Numbered.PayeeAccount != mustExist {
			t.Errorf("estimated at %d, attempt %d is %+v", estimate, a.K, a.Numbered)
		}
	}
}

// openCheck has the ledger request a new balance of an asset, and returns a fact that matches its books.
func openCheck(c *NumberedCluster, asset string) BalanceFact {
	c.Time(11_000)
	c.Say(0, KindBalance, BalanceFact{Asset: asset})
	k := *At(&c.State.Solvency, asset).Open
	return BalanceFact{Asset: asset, Asked: k.Asked, Height: k.Height, Block: "b", Amount: c.State.Books(asset)}
}

func TestDifferentBalancesThatAllSufficeLetMembersSign(t *testing.T) {
	for name, x := range map[string]struct {
		extra       []int64
		approximate bool
		good        bool
	}{
		"dust between the readings":  {extra: []int64{0, 1, 2}, good: true},
		"approximate and enough":     {extra: []int64{5, 5, 5}, approximate: true, good: true},
		"one is short":               {extra: []int64{0, 1, -1}},
		"approximate and short":      {extra: []int64{-9, -9, -9}, approximate: true},
		"one liar and three members": {extra: []int64{-9, 0, 1, 2}, good: true},
	} {
		c := OnFourChains(t)
		c.Supplied(ETHWallet(7), "usdc.sol", "1000000000", MarkerFor+10_000)
		f := openCheck(&c, "usdc.sol")
		books, _ := f.Amount.Uint64()
		for member, extra := range x.extra {
			f.Amount, f.Approximate = fixed.New(uint64(int64(books)+extra)), x.approximate
			c.Say(member, KindBalance, f)
		}
		if row := At(&c.State.Solvency, "usdc.sol"); (row.Good == f.Asked) != x.good || row.Halt != "" || row.Open == nil {
			t.Errorf("%s: %+v", name, row)
		}
		if c.State.Disputed(f) {
			t.Errorf("%s: a member disputes the result", name)
		}
	}
}

func TestAnExactShortageStillHalts(t *testing.T) {
	c := OnFourChains(t)
	c.Supplied(ETHWallet(7), "usdc.sol", "1000000000", MarkerFor+10_000)
	f := openCheck(&c, "usdc.sol")
	f.Amount = fixed.New(1)
	c.Some(3, KindBalance, f)
	if At(&c.State.Solvency, "usdc.sol").Halt == "" {
		t.Error("the asset is not halted")
	}
}

func TestOnlyNumberedChainsHaveApproximateBalances(t *testing.T) {
	c := OnFourChains(t)
	f := openCheck(&c, "btc")
	f.Approximate = true
	if code := c.Say(0, KindBalance, f); code != Malformed {
		t.Errorf("an approximate balance of bitcoin: %s", code)
	}
}

func TestApproximateBalancesWaitForVersion6(t *testing.T) {
	for version, want := range map[uint64]Code{5: Malformed, NewestRules: OK} {
		c := OnFourChains(t, func(g *Genesis) { g.Version = version })
		f := openCheck(&c, "usdc.sol")
		f.Approximate = true
		if code := c.Say(0, KindBalance, f); code != want {
			t.Errorf("under version %d: %q, want %q", version, code, want)
		}
	}
}

// Custody lacks as much as an open payout takes. That may be the payout, or a deposit that never arrived.
func TestACheckThatReliesOnAnOpenPaymentRefillsNoCap(t *testing.T) {
	for _, lacking := range []bool{false, true} {
		c, w := OnFourChains(t), ETHWallet(7)
		c.Supplied(w, "usdc.sol", "1000000000", MarkerFor+10_000)
		o := c.Withdraws(w, "usdc.sol", "100000000", PayeeSOL, "4000000")
		f := openCheck(&c, "usdc.sol")
		if lacking {
			f.Amount = Must(fixed.Sub(f.Amount, o.Net))
		}
		c.Some(3, KindBalance, f)
		if row := At(&c.State.Solvency, "usdc.sol"); row.Good != f.Asked || row.Inflow.Reconciled.IsZero() != lacking {
			t.Errorf("lacking the payout %t: %+v", lacking, row)
		}
	}
}

func TestOneMemberCannotHurryTheHeightOfEther(t *testing.T) {
	c := OnFourChains(t)
	f := openCheck(&c, "eth")
	c.Counts("eth", *At(&c.State.Solvency, "eth").Open, f.Amount.String())
	c.Mine(Ethereum, 1)
	for _, wait := range []uint64{0, 10_000} {
		c.Time(wait)
		_, renewable := c.State.EtherHeight(Ethereum)
		c.Say(3, KindBalance, BalanceFact{Asset: "eth"})
		if height, _ := c.State.EtherHeight(Ethereum); (height > f.Height) != (wait > 0) || renewable != (wait > 0) {
			t.Errorf("after %d ms, the height has moved from %d to %d, and was renewable: %t", wait, f.Height, height, renewable)
		}
	}
}

func TestACreditOfEtherDropsItsOtherTallies(t *testing.T) {
	c := NewEthers(t)
	to := c.At(c.Open(ETHWallet(7)), PurposeSupply)
	at := func(height uint64) InflowFact {
		f, _ := EtherFact(c.State, Ethereum, to, height, "b", Num("1000000000000000000"))
		return f
	}
	tip, before := At(&c.State.Tips, Ethereum).Height, c.State.Tally.Len()
	codes := []Code{c.Say(0, KindInflow, at(tip-1)), c.Say(1, KindInflow, at(tip+1))}
	if c.State.Tally.Len() != before+2 {
		t.Fatalf("the first facts are answered with %v", codes)
	}
	c.Some(3, KindInflow, at(tip))
	if !c.State.Counted(at(tip).ID) || c.State.Tally.Len() != before {
		t.Errorf("%d tallies stay open", c.State.Tally.Len()-before)
	}
}

func onSolana(change func(*ChainParam)) func(*Genesis) {
	return func(g *Genesis) {
		for i := range g.Chains {
			if g.Chains[i].Name == Solana {
				change(&g.Chains[i])
			}
		}
	}
}

func TestNewKeysAfterAnApproximateBalanceLeaveAValidState(t *testing.T) {
	c := OnFourChains(t)
	c.Supplied(ETHWallet(7), "usdc.sol", "1000000000", MarkerFor+10_000)
	f := openCheck(&c, "usdc.sol")
	f.Approximate = true
	c.Some(3, KindBalance, f)
	c.Broken = true // Only the restart checks the state.
	c.Rekey()
	c.Restart()
}

func TestOneMembersHugeBalanceStopsNothing(t *testing.T) {
	for _, early := range []bool{false, true} {
		t.Run(map[bool]string{false: "after the payout is seen", true: "before the payout is seen"}[early], func(t *testing.T) {
			c, w := OnFourChains(t), ETHWallet(7)
			c.Supplied(w, "usdc.sol", "1000000000", MarkerFor+10_000)
			o := c.Withdraws(w, "usdc.sol", "100000000", PayeeSOL, "4000000")
			f := openCheck(&c, "usdc.sol")
			lie := f
			lie.Amount = fixed.Max
			if early {
				c.Say(3, KindBalance, lie)
			}
			b := At(&c.State.Batches, o.Batch)
			spent := c.SpentFact(b)
			spent.Height = f.Height
			c.All(KindSpent, spent)
			if !early {
				c.Say(3, KindBalance, lie)
			}
			for member := range 3 {
				c.Say(member, KindBalance, f)
			}
			if row := At(&c.State.Solvency, "usdc.sol"); row.Good != f.Asked || c.State.OutflowsHalt != "" {
				t.Errorf("all payouts halted by %q, good at %d", c.State.OutflowsHalt, row.Good)
			}
		})
	}
}

// The minimum rate is the highest that a vote can set. Each attempt is executed and fails.
func TestFeesOfFailedRetriesDoNotHaltSOL(t *testing.T) {
	c, w := OnFourChains(t, onSolana(func(p *ChainParam) { p.MinRate, p.MaxRate = 100_000, 10_000_000 })), ETHWallet(7)
	c.Supplied(w, "usdc.sol", "1000000000", MarkerFor+10_000)
	o := c.Withdraws(w, "usdc.sol", "100000000", PayeeSOL, "4000000")
	var burnt, next uint64
	for next < 13 {
		if a := At(&c.State.Batches, o.Batch).Newest(); a.K == next {
			burnt, next = burnt+5_000+a.Numbered.Price*80_000/1_000_000, next+1
		}
		c.Time(5_000)
	}
	f := openCheck(&c, "sol")
	f.Amount = Must(fixed.Sub(f.Amount, fixed.New(burnt)))
	c.Some(3, KindBalance, f)
	if row := At(&c.State.Solvency, "sol"); row.Halt != "" || row.Short != 0 {
		t.Errorf("after %d lamports of fees, SOL is short since %d, and halted by %q", burnt, row.Short, row.Halt)
	}
}

// The minimum tip was set to the marker's rent, and the network has since halved all rents.
func TestAnEstimateWithRentCreatesTheAccountUnderAMinimumTip(t *testing.T) {
	c, w := OnFourChains(t, onSolana(func(p *ChainParam) { p.MinTip = MarkerFor })), ETHWallet(7)
	c.Supplied(w, "usdc.sol", "1000000000", MarkerFor+10_000)
	estimateOnSolana(&c, MarkerFor/2+5_080+1_488_440/2)
	o := c.Withdraws(w, "usdc.sol", "100000000", PayeeSOL, "4000000")
	if At(&c.State.Batches, o.Batch).Newest().Numbered.PayeeAccount {
		t.Error("the user pays the rent, but the transaction does not create the account")
	}
}

// The payout has left the vault, but a flood of its marker keeps members from attesting that.
func TestAPaymentThatIsNotFoundYetDoesNotHaltItsAsset(t *testing.T) {
	c, w := OnFourChains(t), ETHWallet(7)
	c.Supplied(w, "usdc.sol", "1000000000", MarkerFor+10_000)
	o := c.Withdraws(w, "usdc.sol", "100000000", PayeeSOL, "4000000")
	start, sent := c.State.Millis, At(&c.State.Batches, o.Batch).Newest().Numbered.Amount
	c.Time(1000)
	c.Say(0, KindBalance, BalanceFact{Asset: "usdc.sol"})
	for c.State.Millis < start+360_000 {
		f := openCheck(&c, "usdc.sol")
		f.Amount = Must(fixed.Sub(f.Amount, sent))
		c.Some(3, KindBalance, f)
		if row := At(&c.State.Solvency, "usdc.sol"); row.Halt != "" {
			t.Fatalf("after %d s, at attempt %d: %s", (c.State.Millis-start)/1000, At(&c.State.Batches, o.Batch).Newest().K, row.Halt)
		}
	}
}

// One attempt was executed and failed long before the check's block. Its expiry is attested while the check is open.
func TestAnExpiryDuringACheckDoesNotHaltSOL(t *testing.T) {
	const burnt = 5_080
	c, w := OnFourChains(t), ETHWallet(7)
	c.Supplied(w, "usdc.sol", "1000000000", MarkerFor+10_000)
	o := c.Withdraws(w, "usdc.sol", "100000000", PayeeSOL, "4000000")
	c.Time(35_000)
	f := openCheck(&c, "sol")
	f.Amount = Must(fixed.Sub(f.Amount, fixed.New(burnt)))
	b := At(&c.State.Batches, o.Batch)
	c.All(KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired, Fee: fixed.New(burnt), Height: f.Height + 5})
	c.Some(3, KindBalance, f)
	if row := At(&c.State.Solvency, "sol"); row.Halt != "" {
		t.Error(row.Halt)
	}
}
