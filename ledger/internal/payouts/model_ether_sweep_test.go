package payouts_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The account has slightly more swept ether than it has behind its stuck sweep, and withdraws both at once.
func TestLargeWithdrawalTakesNoEtherBehindAStuckSweep(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := NewMarket(t, UnderRules(version), withoutPoolCaps)
			lender, u := m.Funded("eth", 5), m.Funded("eth", 5)
			m.Send(u, USDTPool, 50)
			if !m.Until(MarketHour, func() bool { return m.State.SenderOn(Ethereum, m.DepositAddress(u)).Open > 0 }) {
				t.Fatal("setup: no sweep is open")
			}
			CustodyOf(m.State).SetHalt(USDTPool, "HALT: test")
			m.Transfer(m.DepositAddress(u), "eth", 4.9)
			m.Run(MarketHour)
			m.PaidWithin(MarketHour, m.Take(u, address.ActionWithdraw, "eth", m.Has(u, "eth")-0.001))
			if id := m.Take(lender, address.ActionWithdraw, "eth", 1); !m.PaidWithin(6*MarketHour, id) {
				t.Errorf("a withdrawal of 1 of 5 ETH is %s after six hours", m.StateOf(id))
			}
		})
	}
}

// Ether waits at 48 addresses when gas jumps for half an hour. One sweep would cover the only payout.
func TestSmallPayoutDoesNotFundEverySweepInASpike(t *testing.T) {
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
			if m.Run(2 * MarketMinute); m.Has(users[0], "eth") > 0.2 {
				m.Take(users[0], address.ActionWithdraw, "eth", 0.2)
			}
			m.Run(30 * MarketMinute)
			m.Gwei = 1
			m.Run(MarketHour)
			const window = 336_000 * 500e-9
			if lost := had - floatsOf(m, Ethereum); lost > window {
				t.Errorf("the floats lost %.3f of %.3f ETH, and the hot vault has %.3f left; one window costs %.3f ETH",
					lost, had, m.Coins("eth", m.Vault(Ethereum, address.RoleHot).Float), window)
			}
		})
	}
}

// Dust waits at 24 addresses, because gas has risen from 1 to 100 gwei. Their owners then deposit at the new price.
func TestEtherThatJoinsWaitingDustPaysForItsSweep(t *testing.T) {
	NeedsRules(t, 5)
	m := NewMarket(t, withoutPoolCaps)
	var users []MarketUser
	for range 24 {
		users = append(users, m.User("eth", 0.001))
	}
	m.Run(4 * MarketMinute)
	for _, u := range users {
		m.Send(u, "eth", 0.001)
	}
	m.Gwei = 100
	m.Run(30 * MarketMinute)
	had := floatsOf(m, Ethereum)
	for _, u := range users {
		m.Send(u, "eth", 2.5)
	}
	m.Run(MarketHour)
	if lost := had - floatsOf(m, Ethereum); lost > 0.01 {
		t.Errorf("the floats lost %.3f ETH at a steady gas price; a deposit of 2.5 ETH left its owner with %.4f", lost, m.Has(users[0], "eth"))
	}
}
