package ledger_test

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

const unfinalUSDC = "usdc.sol"

// unfinalMarket has the model genesis, whose supply cap is 2 BTC, and a lender with 1 BTC that is final.
type unfinalMarket struct {
	*Market
	lender MarketUser
}

func newUnfinalMarket(t *testing.T) unfinalMarket {
	NeedsRules(t, 6)
	m := unfinalMarket{Market: NewMarket(t, UnderRules(ledger.NewestRules))}
	m.lender = m.Funded("btc", 1)
	m.Run(MarketHour)
	return m
}

// arrives has members attest a deposit with two confirmations.
func (m unfinalMarket) arrives(u MarketUser, purpose ledger.Purpose, btc float64) ledger.InflowFact {
	f := m.InflowTo(u.ID, "btc", purpose, m.Units("btc", btc))
	f.Height = At(&m.State.Tips, ledger.Bitcoin).Height - 1
	m.Attest(ledger.KindInflow, f)
	return f
}

func (m unfinalMarket) takeAll(u MarketUser, action string) uint64 {
	cmd := m.Payout(action, "btc", 0.1)
	if cmd.Amount = m.State.Grammar().MaxAmount("btc"); action == address.ActionClaim {
		cmd.Amount = address.Amount{}
	}
	m.Ok(m.Request(u, cmd))
	return m.State.NextOutflow - 1
}

func (m unfinalMarket) bitcoinBorrower() MarketUser {
	u := m.Funded(unfinalUSDC, 59_000)
	if !m.PaidWithin(2*MarketHour, m.Take(u, address.ActionBorrow, "btc", 0.38)) {
		m.T.Fatal("the loan is not paid")
	}
	return u
}

func TestPayoutWaitsForTheDepositThatItDependsOn(t *testing.T) {
	for name, request := range map[string]func(unfinalMarket) (ledger.InflowFact, uint64){
		"withdrawal": func(m unfinalMarket) (ledger.InflowFact, uint64) {
			u := m.Funded(unfinalUSDC, 100)
			return m.arrives(u, ledger.PurposeSupply, 0.5), m.takeAll(u, address.ActionWithdraw)
		},
		"withdrawal beside other collateral": func(m unfinalMarket) (ledger.InflowFact, uint64) {
			u := m.Funded(unfinalUSDC, 100_000)
			return m.arrives(u, ledger.PurposeSupply, 0.1), m.takeAll(u, address.ActionWithdraw)
		},
		"claim": func(m unfinalMarket) (ledger.InflowFact, uint64) {
			u := m.Funded(unfinalUSDC, 100)
			return m.arrives(u, ledger.PurposeSupply, 1.1), m.takeAll(u, address.ActionClaim)
		},
		"freed collateral": func(m unfinalMarket) (ledger.InflowFact, uint64) {
			u := m.bitcoinBorrower()
			return m.arrives(u, ledger.PurposeRepay, 0.38001), m.Take(u, address.ActionWithdraw, unfinalUSDC, 58_900)
		},
		"second loan": func(m unfinalMarket) (ledger.InflowFact, uint64) {
			u := m.bitcoinBorrower()
			return m.arrives(u, ledger.PurposeRepay, 0.3), m.Take(u, address.ActionBorrow, "btc", 0.29)
		},
		"repayment from supply": func(m unfinalMarket) (ledger.InflowFact, uint64) {
			u := m.bitcoinBorrower()
			return m.arrives(u, ledger.PurposeSupply, 0.5), m.Take(u, address.ActionWithdraw, unfinalUSDC, 50_000)
		},
	} {
		for _, ending := range []string{"final", "reversed"} {
			t.Run(name+"/"+ending, func(t *testing.T) {
				t.Parallel()
				m := newUnfinalMarket(t)
				f, payout := request(m)
				m.Run(20 * MarketMinute)
				m.Restart()
				o := At(&m.State.Outflows, payout)
				if o.State != ledger.Queued || m.State.WaitsForPlan(o).Code != ledger.NotFinal {
					t.Fatalf("the payout is %s, and waits for %s", o.State, m.State.WaitsForPlan(o).Code)
				}
				if ending == "final" {
					if !m.Until(21*MarketMinute, func() bool { return m.StateOf(payout) != ledger.Queued }) || !m.PaidWithin(2*MarketHour, payout) {
						t.Errorf("the payout is %s", m.StateOf(payout))
					}
					return
				}
				m.Attest(ledger.KindReversed, ledger.ReversedFact{ID: f.ID, Block: f.Block})
				m.Run(2 * MarketHour)
				h, _ := m.State.Health(o.Account)
				if m.StateOf(payout) != ledger.Refunded || h.HF != nil && h.HF.Less(fixed.Wad) && fixed.New(1e8).Less(h.DebtValue) {
					t.Errorf("the payout is %s, and the account has %+v", m.StateOf(payout), h)
				}
			})
		}
	}
}

func TestPayoutThatNeedsNoUnfinalDepositDoesNotWait(t *testing.T) {
	const suspended, supplied = 0.00005, 0.005
	for name, request := range map[string]func(unfinalMarket) (MarketUser, uint64){
		"the final part": func(m unfinalMarket) (MarketUser, uint64) {
			m.arrives(m.lender, ledger.PurposeSupply, 0.5)
			return m.lender, m.Take(m.lender, address.ActionWithdraw, "btc", 0.5)
		},
		"all supply, after a gift": func(m unfinalMarket) (MarketUser, uint64) {
			u := m.Funded("btc", 0.55)
			m.Run(MarketHour)
			m.arrives(u, ledger.PurposeSupply, supplied)
			m.arrives(u, ledger.PurposeSupply, suspended)
			return u, m.takeAll(u, address.ActionWithdraw)
		},
		"a claim, after dust": func(m unfinalMarket) (MarketUser, uint64) {
			m.Funded("btc", 0.9)
			u := m.User("btc", 0.2)
			m.Run(MarketHour)
			m.arrives(u, ledger.PurposeSupply, suspended)
			return u, m.takeAll(u, address.ActionClaim)
		},
		"spare collateral, after a repayment": func(m unfinalMarket) (MarketUser, uint64) {
			u := m.bitcoinBorrower()
			m.Send(u, unfinalUSDC, 20_000)
			m.Run(10 * MarketMinute)
			m.arrives(u, ledger.PurposeRepay, 0.1)
			return u, m.Take(u, address.ActionWithdraw, unfinalUSDC, 19_000)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newUnfinalMarket(t)
			m.bitcoinBorrower() // Interest makes shares round.
			u, payout := request(m)
			for i, purpose := range []ledger.Purpose{ledger.PurposeSupply, ledger.PurposeRepay} {
				m.arrives(u, purpose, suspended+float64(i)/1e8)
				m.arrives(u, purpose, supplied+float64(i)/1e8)
			}
			if m.Run(3 * MarketMinute); m.StateOf(payout) == ledger.Queued || m.StateOf(payout) == ledger.Refunded {
				t.Errorf("the payout is %s: %+v", m.StateOf(payout), m.State.WaitsForPlan(At(&m.State.Outflows, payout)))
			}
		})
	}
}

func TestLiquidatorCannotPayWithWhatIsNotFinal(t *testing.T) {
	t.Run("the deposit", func(t *testing.T) {
		m := newUnfinalMarket(t)
		borrower, liquidator := m.bitcoinBorrower(), m.Funded(unfinalUSDC, 100)
		m.Price["btc"] = 118_000
		m.Run(15 * MarketMinute)
		m.arrives(liquidator, ledger.PurposeSupply, 0.4)
		if code := m.Liquidate(liquidator, borrower, "btc", unfinalUSDC); code != ledger.NotFinal {
			t.Fatal(code)
		}
		m.arrives(m.lender, ledger.PurposeSupply, 0.005)
		m.Ok(m.Liquidate(m.lender, borrower, "btc", unfinalUSDC))
	})
	t.Run("the collateral that it frees", func(t *testing.T) {
		m := newUnfinalMarket(t)
		liquidator, borrower := m.bitcoinBorrower(), m.Funded("sol", 400)
		m.Funded(unfinalUSDC, 50_000)
		m.PaidWithin(MarketHour, m.Take(borrower, address.ActionBorrow, unfinalUSDC, 38_000))
		m.Price["sol"] = 80
		m.Run(15 * MarketMinute)
		m.arrives(liquidator, ledger.PurposeRepay, 0.38001)
		if code := m.Liquidate(liquidator, borrower, unfinalUSDC, "sol"); code != ledger.NotFinal {
			t.Fatal(code)
		}
		m.Run(MarketHour)
		m.Ok(m.Liquidate(liquidator, borrower, unfinalUSDC, "sol"))
	})
}

// The gift loses a satoshi when it becomes shares, so the account holds less than its amount.
func TestReversedGiftDoesNotCancelALoan(t *testing.T) {
	m := newUnfinalMarket(t)
	m.bitcoinBorrower() // Interest makes shares round.
	u := m.Funded("sol", 400)
	m.Funded(unfinalUSDC, 50_000)
	m.Run(MarketHour)
	m.Attest(ledger.KindPause, ledger.Pause{Seconds: 600}) // Any wait in the queue has the same effect.
	loan := m.Take(u, address.ActionBorrow, unfinalUSDC, 10_000)
	gift := m.arrives(u, ledger.PurposeSupply, 0.00011)
	if m.Run(MarketMinute); m.StateOf(loan) != ledger.Queued || m.State.AwaitsFinality(At(&m.State.Outflows, loan)) {
		t.Fatalf("the scenario needs a queued loan that does not depend on the gift, but it is %s", m.StateOf(loan))
	}
	m.Attest(ledger.KindReversed, ledger.ReversedFact{ID: gift.ID, Block: gift.Block})
	if m.StateOf(loan) == ledger.Refunded {
		t.Errorf("the reversal of a gift of %s satoshis has canceled a loan of 10,000 USDC", gift.Amount)
	}
}

func TestSmallGiftDoesNotDelayAWithdrawalOfMax(t *testing.T) {
	m := newUnfinalMarket(t)
	u := m.Funded("btc", 0.009)
	m.Run(MarketHour)
	gift := m.arrives(u, ledger.PurposeSupply, 0.000101)
	cmd := m.Payout(address.ActionWithdraw, "btc", 0.009)
	cmd.Amount = m.State.Grammar().MaxAmount("btc")
	m.Ok(m.Request(u, cmd))
	payout := m.State.NextOutflow - 1
	if m.Run(20 * MarketMinute); m.StateOf(payout) == ledger.Queued {
		t.Errorf("a gift of %s satoshis makes the withdrawal wait: %s", gift.Amount, m.State.WaitsForPlan(At(&m.State.Outflows, payout)).Code)
	}
}

// An automatic insurer repays its loan of bitcoin. Before that is final, a loss takes the collateral that it has freed.
func TestInsurerPaysNoLossWithCollateralThatIsNotFreeYet(t *testing.T) {
	m := newUnfinalMarket(t)
	insurer, borrower, liquidator := m.bitcoinBorrower(), m.Funded("sol", 400), m.Funded(unfinalUSDC, 50_000)
	m.State.Params.Insurance, m.State.VoluntaryInsurers = []ledger.AccountID{insurer.ID}, nil // as a genesis would have named it
	m.PaidWithin(MarketHour, m.Take(borrower, address.ActionBorrow, unfinalUSDC, 38_000))
	m.Price["sol"] = 25
	m.Run(30 * MarketMinute)
	f := m.arrives(insurer, ledger.PurposeRepay, 0.38001)
	m.Ok(m.Liquidate(liquidator, borrower, unfinalUSDC, "sol"))
	m.Attest(ledger.KindReversed, ledger.ReversedFact{ID: f.ID, Block: f.Block})
	if h, _ := m.State.Health(insurer.ID); h.CollValue.Less(h.DebtValue) {
		t.Errorf("the insurer owes %.4f BTC against %.0f USDC", m.Coins("btc", LendingOf(m.State).Owed(insurer.ID, "btc")), m.Has(insurer, unfinalUSDC))
	}
}

func (m unfinalMarket) claimOf(asset string) address.Command {
	cmd := m.Payout(address.ActionClaim, asset, 10)
	cmd.Amount = address.Amount{}
	return cmd
}

// A debt above the account's supply bars its claims. A deposit with two confirmations lifts that bar.
func TestUnfinalDepositDoesNotUnlockAClaim(t *testing.T) {
	m := newUnfinalMarket(t)
	u := m.bitcoinBorrower()
	m.Funded("sol", 990)
	m.Send(u, "sol", 50) // The supply cap suspends it.
	m.Run(5 * MarketMinute)
	m.Price["btc"] = 175_000
	m.Run(30 * MarketMinute)
	if code := m.Request(u, m.claimOf("sol")); code != ledger.HasDebt {
		t.Fatalf("the scenario needs a barred claim: %s", code)
	}
	f := m.arrives(u, ledger.PurposeRepay, 0.05)
	m.Ok(m.Request(u, m.claimOf("sol")))
	claim := m.State.NextOutflow - 1
	m.Run(5 * MarketMinute)
	m.Attest(ledger.KindReversed, ledger.ReversedFact{ID: f.ID, Block: f.Block})
	if m.StateOf(claim) == ledger.Paid {
		t.Errorf("a reversed repayment has released 50 SOL ($10,000): the account owes $%.0f against $%.0f",
			m.Coins("btc", LendingOf(m.State).Owed(u.ID, "btc"))*m.Price["btc"], m.Has(u, unfinalUSDC))
	}
}

// A healthy borrower of bitcoin, who is above the LTV limit, claims suspended bitcoin that is final.
func TestDustDoesNotDelayABorrowersClaim(t *testing.T) {
	for _, dust := range []bool{false, true} {
		t.Run(fmt.Sprint("dust=", dust), func(t *testing.T) {
			m := newUnfinalMarket(t)
			u := m.Funded(unfinalUSDC, 59_000)
			m.Send(u, "btc", 1.1) // The supply cap suspends it.
			m.Run(MarketHour)
			m.PaidWithin(2*MarketHour, m.Take(u, address.ActionBorrow, "btc", 0.38))
			m.Price["btc"] = 103_000
			m.Run(10 * MarketMinute)
			gifts := 0
			gift := func() {
				if dust {
					m.arrives(u, ledger.PurposeRepay, 0.000006)
					gifts++
				}
			}
			m.Attest(ledger.KindPause, ledger.Pause{Seconds: 600}) // Any wait in the queue has the same effect.
			claim := m.takeAll(u, address.ActionClaim)
			gift()
			for i := 0; i < 12 && m.StateOf(claim) == ledger.Queued; i++ {
				m.Run(30 * MarketMinute)
				gift()
			}
			if o := At(&m.State.Outflows, claim); o.State == ledger.Queued {
				t.Errorf("after six hours and %d gifts of 600 satoshis, the claim of %s satoshis waits for %s", gifts, o.Gross, m.State.WaitsForPlan(o).Code)
			}
		})
	}
}

// A debt above the account's supply bars its claims. Supplied bitcoin with two confirmations lifts that bar.
func TestUnfinalSupplyDoesNotUnlockAClaim(t *testing.T) {
	m := newUnfinalMarket(t)
	lender, liquidator := m.Funded(unfinalUSDC, 50_000), m.Funded(unfinalUSDC, 50_000)
	u := m.Funded("sol", 400)
	if !m.PaidWithin(MarketHour, m.Take(u, address.ActionBorrow, unfinalUSDC, 38_000)) {
		t.Fatal("the loan is not paid")
	}
	m.Funded("sol", 590)
	m.Send(u, "sol", 50) // The supply cap suspends it.
	m.Run(5 * MarketMinute)
	m.Price["sol"] = 88
	m.Run(30 * MarketMinute)
	if code := m.Request(u, m.claimOf("sol")); code != ledger.HasDebt {
		t.Fatalf("the scenario needs a barred claim: %s", code)
	}
	f := m.arrives(u, ledger.PurposeSupply, 0.03)
	m.Ok(m.Request(u, m.claimOf("sol")))
	claim := m.State.NextOutflow - 1
	m.Run(5 * MarketMinute)
	m.Attest(ledger.KindReversed, ledger.ReversedFact{ID: f.ID, Block: f.Block})
	if m.StateOf(claim) == ledger.Paid {
		owed, held := m.Coins(unfinalUSDC, LendingOf(m.State).Owed(u.ID, unfinalUSDC)), m.Has(u, "sol")*m.Price["sol"]
		m.Run(5 * MarketMinute)
		code := m.Liquidate(liquidator, u, unfinalUSDC, "sol")
		m.Run(MarketHour)
		t.Errorf("a reversed deposit has released 50 SOL ($4,400): the account owes $%.0f against $%.0f; after the liquidation (%s) a lender of 50,000 USDC has %.0f",
			owed, held, code, m.Has(lender, unfinalUSDC))
	}
}

// The account is healthy with and without the gifts, and the claimed coins are final.
func TestDustDoesNotDelayAHealthyAccountsClaim(t *testing.T) {
	for name, prepare := range map[string]func(unfinalMarket, MarketUser){
		"after a rescue": func(m unfinalMarket, u MarketUser) {
			m.Send(u, "sol", 150) // The supply cap suspends it, until the loan needs it.
			m.Run(5 * MarketMinute)
			m.Price["btc"] = 135_000
			m.Run(30 * MarketMinute)
		},
		"without a price": func(m unfinalMarket, u MarketUser) {
			m.Price["btc"] = 0
			m.Run(30 * MarketMinute)
		},
	} {
		for _, dust := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/dust=", dust), func(t *testing.T) {
				m := newUnfinalMarket(t)
				u := m.bitcoinBorrower()
				m.Funded("sol", 990)
				prepare(m, u)
				m.Send(u, "sol", 50) // The supply cap suspends it.
				m.Run(5 * MarketMinute)
				h, _ := m.State.Health(u.ID)
				if h.HF == nil || !h.Healthy() {
					t.Fatalf("the scenario needs a healthy account: %+v", h)
				}
				gift := func() {
					if dust {
						m.arrives(u, ledger.PurposeRepay, 0.000006)
					}
				}
				gift()
				m.Ok(m.Request(u, m.claimOf("sol")))
				claim := m.State.NextOutflow - 1
				for i := 0; i < 12 && m.StateOf(claim) == ledger.Queued; i++ {
					m.Run(30 * MarketMinute)
					gift()
				}
				if o := At(&m.State.Outflows, claim); o.State == ledger.Queued {
					t.Errorf("with a health factor of %s, the claim waits for %s after six hours", h.HF, m.State.WaitsForPlan(o).Code)
				}
			})
		}
	}
}

// Deposits of one block from before the vote count afterward, also in a loaded state, and are reversed one by one.
func TestBlockCreditSurvivesTheVoteAndARestart(t *testing.T) {
	NeedsRules(t, 6)
	m := unfinalMarket{Market: NewMarket(t, UnderRules(5))}
	m.Funded("btc", 1)
	m.Run(MarketHour)
	u := m.Funded(unfinalUSDC, 100)
	facts := []ledger.InflowFact{m.arrives(u, ledger.PurposeSupply, 0.25), m.arrives(u, ledger.PurposeRepay, 0.125), m.arrives(u, ledger.PurposeSupply, 1.5)}
	m.Ok(m.Decide(m.RulesChange(LatestRules(), false)))
	if m.Run(3 * MarketMinute); m.State.Version != LatestRules() {
		t.Fatal("the vote has not taken effect")
	}
	payout := m.Take(u, address.ActionWithdraw, "btc", 0.2)
	for i, want := range []float64{1.875, 1.625, 1.5} {
		for range 2 {
			if _, got, _ := m.State.UnfinalCredit(u.ID); m.Coins("btc", got) != want {
				t.Errorf("the credit is %s, want %g", got, want)
			}
			m.Restart()
		}
		m.Run(MarketMinute)
		if m.StateOf(payout) != ledger.Queued && m.StateOf(payout) != ledger.Refunded {
			t.Errorf("the payout is %s", m.StateOf(payout))
		}
		m.Attest(ledger.KindReversed, ledger.ReversedFact{ID: facts[i].ID, Block: facts[i].Block})
	}
	if _, got, height := m.State.UnfinalCredit(u.ID); !got.IsZero() || height != 0 {
		t.Errorf("%s at %d remains", got, height)
	}
}

// A claim waits for the repayment that it depends on. Then the price of bitcoin becomes stale or suspect.
func TestUnreliablePriceDoesNotReleaseAWaitingClaim(t *testing.T) {
	for _, c := range []struct{ repaid, outage, jump bool }{{}, {repaid: true}, {repaid: true, outage: true}, {repaid: true, jump: true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			m := newUnfinalMarket(t)
			u := m.bitcoinBorrower()
			m.Funded("sol", 990)
			m.Send(u, "sol", 150) // The supply cap suspends it.
			m.Run(5 * MarketMinute)
			var f ledger.InflowFact
			if c.repaid {
				f = m.arrives(u, ledger.PurposeRepay, 0.2)
			}
			for price := 105_000.0; price <= 165_000; price += 5_000 {
				m.Price["btc"] = price
				m.Run(MarketMinute / 2)
			}
			m.Run(4 * MarketMinute)
			code := m.Request(u, m.claimOf("sol"))
			if !c.repaid {
				if code != ledger.InsufficientBalance {
					t.Fatalf("without the repayment, the loan should have taken the SOL: %s", code)
				}
				return
			}
			m.Ok(code)
			claim := m.State.NextOutflow - 1
			m.Run(MarketMinute)
			if o := At(&m.State.Outflows, claim); o.State != ledger.Queued || !m.State.AwaitsFinality(o) {
				t.Fatalf("the scenario needs a waiting claim: %s", o.State)
			}
			if c.outage {
				m.Price["btc"] = 0
			}
			if c.jump { // The price becomes suspect by moving against the borrower.
				m.Price["btc"] = 175_000
			}
			m.Run(17 * MarketMinute)
			if _, unfinal, _ := m.State.UnfinalCredit(u.ID); unfinal.IsZero() {
				t.Fatal("the repayment is final")
			}
			state := m.StateOf(claim)
			m.Attest(ledger.KindReversed, ledger.ReversedFact{ID: f.ID, Block: f.Block})
			m.Price["btc"] = 165_000
			m.Run(10 * MarketMinute)
			if state != ledger.Queued {
				t.Errorf("the claim is %s before the repayment is final; after the reversal the account owes $%.0f against $%.0f", state,
					m.Coins("btc", LendingOf(m.State).Owed(u.ID, "btc"))*m.Price["btc"], m.Has(u, unfinalUSDC)+m.Has(u, "sol")*m.Price["sol"])
			}
		})
	}
}
