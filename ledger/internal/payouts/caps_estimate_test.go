package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Two small payouts use up the allowance for passing a large one, so the third waits and needs an estimate.
func TestPayoutThatWaitsForThePassingAllowanceHasAnEstimate(t *testing.T) {
	m := NewMarket(t, capsOnly(48_000, 48_000))
	first, second := m.User(USDTPool, 50_000), m.User(USDTPool, 50_000)
	small := []MarketUser{m.User(USDTPool, 1_000), m.User(USDTPool, 1_000), m.User(USDTPool, 1_000)}
	m.Run(80 * MarketMinute)
	m.Take(first, address.ActionWithdraw, USDTPool, 40_000)
	m.Take(second, address.ActionWithdraw, USDTPool, 20_000)
	var last uint64
	for _, u := range small {
		m.Run(MarketMinute)
		last = m.Take(u, address.ActionWithdraw, USDTPool, 240)
	}
	began, expected := m.State.Millis, m.State.ExpectedAfterCaps(At(&m.State.Outflows, last))
	m.Until(5*MarketHour, func() bool { return m.StateOf(last) != Queued })
	if minutes := (m.State.Millis - began) / 60_000; expected == 0 && minutes > 5 {
		t.Errorf("the payout was not expected to wait for a cap, and waited %d minutes", minutes)
	}
}
