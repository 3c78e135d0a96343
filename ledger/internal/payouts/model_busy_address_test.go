package payouts_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A stranger sends 20 cents of ether to a borrower's address every ten minutes.
func TestGiftsOfEtherDoNotStarveATokenTopUp(t *testing.T) {
	m := NewMarket(t, UnderRules(NewestRules))
	m.Gwei = 0.1
	liquidator, borrower := m.Funded(solanaUSDC, 50_000), m.Funded("eth", 10)
	if id := m.Take(borrower, address.ActionBorrow, solanaUSDC, 25_000); !m.PaidWithin(MarketDay, id) {
		t.Fatalf("setup: the loan is %s", m.StateOf(id))
	}
	for round := 0; round < 26*MarketHour && m.Has(borrower, USDTPool) == 0; round++ {
		if round%(10*MarketMinute) == 0 {
			m.Transfer(m.DepositAddress(borrower), "eth", 0.00005)
		}
		if round == 20*MarketMinute {
			m.Transfer(m.DepositAddress(borrower), USDTPool, 20_000)
		}
		if round > 30*MarketMinute {
			m.Price["eth"] = max(m.Price["eth"]-5, 3_300)
		}
		m.Step()
	}
	if m.Has(borrower, USDTPool) == 0 {
		t.Errorf("20,000 USDT are not credited after 25 hours; liquidated: %t", m.Liquidate(liquidator, borrower, solanaUSDC, "eth") == OK)
	}
}

// A token's sweep cannot proceed. Its owner deposits ether at the same address, and withdraws it from the hot vault.
func TestStuckTokenSweepDoesNotLockLendersEther(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		for _, cause := range []string{"halted", "refused"} {
			t.Run(fmt.Sprint(version, cause), func(t *testing.T) {
				m := NewMarket(t, UnderRules(version), withoutPoolCaps)
				lender, u := m.Funded("eth", 10), m.User(USDTPool, 50)
				m.Refuses = func(tx *EthereumTx) bool { return cause == "refused" && len(tx.Data) > 0 }
				if !m.Until(MarketHour, func() bool { return m.State.SenderOn(Ethereum, m.DepositAddress(u)).Open > 0 }) {
					t.Fatal("setup: no sweep is open")
				}
				if cause == "halted" {
					CustodyOf(m.State).SetHalt(USDTPool, "HALT: test")
				}
				m.Transfer(m.DepositAddress(u), "eth", 10)
				if m.Run(MarketHour); m.Has(u, "eth") > 9.9 {
					m.PaidWithin(MarketHour, m.Take(u, address.ActionWithdraw, "eth", 9.9))
				}
				if id := m.Take(lender, address.ActionWithdraw, "eth", 1); !m.PaidWithin(26*MarketHour, id) {
					t.Errorf("a withdrawal of 1 of 10 ETH is %s after 26 hours\n%s", m.StateOf(id), m.DescribeEthereum())
				}
			})
		}
	}
}

// The gas for a return is refused for 150 minutes. The return expires, so nothing needs that gas any more.
func TestGasOfAnEndedReturnDoesNotHoldUpEther(t *testing.T) {
	NeedsRules(t, 5)
	m := NewMarket(t)
	u := m.Funded("eth", 1)
	at := m.DepositAddress(u)
	m.Refuses = func(tx *EthereumTx) bool { return tx.To == at }
	_, most, _ := m.State.QuoteReturn(at, "eth")
	m.Ok(m.Request(u, address.Command{
		Action: address.ActionReturnToken, From: EthereumPayee(at), Token: strayToken, Units: "777", To: EthereumPayee(PayeeETH),
		Pool: "eth", MaxFee: m.State.Grammar().Amount("eth", most.String()),
	}))
	id := m.State.NextOutflow - 1
	m.Run(150 * MarketMinute)
	m.Refuses = nil
	m.Transfer(at, "eth", 5)
	if m.Run(6 * MarketHour); !At(&m.State.Pools, "eth").Unswept.IsZero() {
		t.Errorf("six hours after the refusal has ended, the return is %s and 5 credited ETH are not swept\n%s", m.StateOf(id), m.DescribeEthereum())
	}
}

// The hot vault's float is empty, and gas rises from 1 to 5 gwei. A token's sweep needs only the gas vault.
func TestEtherSweepWithoutAFloatDoesNotHoldUpTokens(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := NewMarket(t, UnderRules(version))
			u := m.User("eth", 1)
			hot := m.Vault(Ethereum, address.RoleHot)
			CustodyOf(m.State).Senders.Store(hot.Spend(hot.Float))
			m.Run(2 * MarketMinute)
			m.Send(u, "eth", 1)
			m.Gwei = 5
			m.Run(20 * MarketMinute)
			m.Send(u, USDTPool, 5_000)
			if m.Run(4 * MarketHour); m.Has(u, USDTPool) == 0 {
				t.Errorf("the tokens are not credited after four hours\n%s", m.DescribeEthereum())
			}
		})
	}
}

// Ether prepays its sweep at 1 gwei, and waits behind an earlier one. Gas then jumps for half an hour.
func TestEtherSweepsDoNotStartDuringASpikeAtTheFloatsCost(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := NewMarket(t, UnderRules(version), withoutPoolCaps)
			had := floatsOf(m, Ethereum)
			var users []MarketUser
			for range 48 {
				users = append(users, m.User("eth", 0.001))
			}
			m.Run(4 * MarketMinute)
			for _, u := range users {
				m.Send(u, "eth", 0.25)
			}
			m.Gwei = 500
			m.Run(30 * MarketMinute)
			m.Gwei = 1
			m.Run(MarketHour)
			const window = 336_000 * 500e-9
			if lost := had - floatsOf(m, Ethereum); lost > window {
				t.Errorf("the floats lost %.3f ETH, although nothing was unmined when gas rose; one window costs %.3f ETH", lost, window)
			}
		})
	}
}
