package payouts_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func countOutflows(m *Market, match func(Outflow) bool) (n int) {
	for _, o := range m.State.Outflows.All() {
		if match(o) {
			n++
		}
	}
	return n
}

// catchSweeps runs until n sweeps are planned, and raises the base fee before their block.
func catchSweeps(m *Market, n int, gwei float64) {
	gas := m.Vault(Ethereum, address.RoleGas).Address
	m.Refuses = func(tx *EthereumTx) bool { return tx.From != gas }
	if !m.Until(10*MarketMinute, func() bool {
		return countOutflows(m, func(o Outflow) bool { return o.Kind == OutflowSweep && o.State == Planned }) == n
	}) {
		m.T.Fatal("setup: the sweeps are not planned\n", m.DescribeEthereum())
	}
	m.Refuses, m.Gwei = nil, gwei
}

// Nothing is signed or mined for a while. The top-up is final, and its token would move.
func TestTokenTopUpProtectsAfterAnOutage(t *testing.T) {
	for _, c := range []struct {
		version uint64
		caught  string
	}{{4, "gas"}, {4, "sweep"}, {NewestRules, "gas"}, {NewestRules, "sweep"}} {
		t.Run(fmt.Sprint(c.version, c.caught), func(t *testing.T) {
			m := NewMarket(t, UnderRules(c.version))
			liquidator, borrower := m.Funded(solanaUSDC, 50_000), m.Funded("eth", 10)
			if id := m.Take(borrower, address.ActionBorrow, solanaUSDC, 25_000); !m.PaidWithin(MarketDay, id) {
				t.Fatalf("setup: the loan is %s", m.StateOf(id))
			}
			end := m.Round + 65*MarketMinute
			m.Refuses = func(tx *EthereumTx) bool {
				return m.Round < end && (c.caught == "gas" || tx.From == m.DepositAddress(borrower))
			}
			m.Send(borrower, USDTPool, 20_000)
			for m.Price["eth"] > 3_300 {
				m.Price["eth"] -= 5
				m.Step()
			}
			liquidated := false
			m.Observe = func(s *State, _ Result) { // A liquidator's request can follow any log entry.
				if !liquidated && (s.Waiting.Len() > 0 || s.Height%50 == 0) {
					trial := *m
					trial.Cluster, trial.Observe = m.Apart(), nil
					liquidated = trial.Liquidate(liquidator, borrower, solanaUSDC, "eth") == OK
				}
			}
			if m.Until(2*MarketHour, func() bool { return liquidated }) {
				t.Errorf("%d minutes after the outage, the loan can be liquidated despite a final top-up of 20,000 USDT", (m.Round-end)/MarketMinute)
			}
		})
	}
}

// A sequencer refuses everything from and to one deposit address.
func TestScreenedAddressDoesNotBlockTheGasVaultForever(t *testing.T) {
	NeedsRules(t, 5)
	m := NewMarket(t)
	at := m.DepositAddress(m.User(USDTPool, 50))
	m.Refuses = func(tx *EthereumTx) bool { return tx.From == at || tx.To == at }
	m.Run(12 * MarketHour)
	blocked := 0
	for range 6 * MarketHour {
		if m.Step(); unminedFrom(m, OutflowGas) != nil {
			blocked++
		}
	}
	if blocked > 0 {
		t.Errorf("12 hours after a deposit of $50, the gas vault is blocked for %d of 360 minutes; %d gas transfers so far",
			blocked/MarketMinute, countOutflows(m, func(o Outflow) bool { return o.Kind == OutflowGas }))
	}
}

// The gas for a bump is refused, so it never leaves the gas vault.
func TestDepositPaysNothingForGasThatWasNeverSent(t *testing.T) {
	NeedsRules(t, 5)
	m := NewMarket(t)
	had, u := floatsOf(m, Ethereum), m.User(USDTPool, 5_000)
	catchSweeps(m, 1, 100)
	m.Refuses = func(tx *EthereumTx) bool { return tx.To == m.DepositAddress(u) }
	m.Run(6 * MarketHour)
	m.Refuses = nil
	m.Run(5 * MarketHour) // The third try follows seven hours after the second.
	if paid, cost := 5_000-m.Has(u, USDTPool), (had-floatsOf(m, Ethereum))*m.Price["eth"]; paid > 2*cost {
		t.Errorf("the deposit paid $%.0f for a sweep that cost the floats $%.0f", paid, cost)
	}
}

// Sixteen sweeps of ether are planned when gas jumps for half an hour. Nobody waits for that ether.
func TestSpikeOverEtherSweepsCostsAboutOneWindow(t *testing.T) {
	NeedsRules(t, 5)
	m := NewMarket(t)
	had := floatsOf(m, Ethereum)
	for range 16 {
		m.User("eth", 0.25)
	}
	catchSweeps(m, 16, 500)
	m.Run(30 * MarketMinute)
	m.Gwei = 1
	m.Run(MarketHour)
	const window = 336_000 * 500e-9
	if lost := had - floatsOf(m, Ethereum); lost > 1.5*window {
		t.Errorf("the floats lost %.3f ETH, and one window costs %.3f ETH", lost, window)
	}
}

// A deposit above the pool's minimum of 0.005 ETH becomes final while gas for a token's sweep is under way.
func TestEtherCountedInPartsIsSuppliedInFull(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := NewMarket(t, UnderRules(version))
			m.Gwei = 10
			m.Run(20 * MarketMinute)
			u := m.User(USDTPool, 1_000)
			m.Run(2 * MarketMinute)
			m.Send(u, "eth", 0.0065)
			if m.Run(2 * MarketHour); m.Has(u, "eth") < 0.006 {
				t.Errorf("%g of 0.0065 ETH are supplied, and %g are suspended", m.Has(u, "eth"), m.Coins("eth", At(&m.State.Pools, "eth").Suspended))
			}
		})
	}
}

// Gas rises between the two parts of a deposit, and then returns to its level.
func TestRemainderOfEtherIsCredited(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := NewMarket(t, UnderRules(version))
			m.Gwei = 50
			m.Run(20 * MarketMinute)
			u := m.User(USDTPool, 1_000)
			m.Run(2 * MarketMinute)
			m.Send(u, "eth", 0.04)
			m.Gwei = 110
			m.Run(40 * MarketMinute)
			m.Gwei = 50
			if m.Run(4 * MarketHour); m.Has(u, "eth") < 0.037 {
				t.Errorf("%g of 0.04 ETH are credited, and a sweep costs 0.0021 ETH\n%s", m.Has(u, "eth"), m.DescribeEthereum())
			}
		})
	}
}

// A payout of ether needs no float. Members cannot sign it for an hour, and the float cannot pay for a cancel.
func TestPayoutThatCannotBeCanceledIsStillRetried(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := NewMarket(t, UnderRules(version))
			u := m.Funded("eth", 10)
			hot := m.Vault(Ethereum, address.RoleHot)
			CustodyOf(m.State).Senders.Store(hot.Spend(hot.Float))
			m.Refuses = func(*EthereumTx) bool { return true }
			id := m.Take(u, address.ActionWithdraw, "eth", 1)
			m.Run(4 * MarketHour)
			if a := At(&m.State.Batches, At(&m.State.Outflows, id).Batch).Newest(); a.Deadline+60_000 < m.State.Millis {
				t.Errorf("the payout is %s, and its last attempt expired %d minutes ago", m.StateOf(id), (m.State.Millis-a.Deadline)/60_000)
			}
		})
	}
}

// The refusal itself is charged to nobody, so the sweep must not be repeated forever.
func TestRefusedSweepOfEtherIsNotRepeated(t *testing.T) {
	NeedsRules(t, 5)
	m := NewMarket(t)
	had, at := floatsOf(m, Ethereum), m.DepositAddress(m.User("eth", 0.0006))
	m.Refuses = func(tx *EthereumTx) bool { return tx.From == at && tx.To != at }
	m.Run(16 * MarketHour)
	if n := countOutflows(m, func(o Outflow) bool { return o.Kind == OutflowSweep }); n > 1 {
		t.Errorf("0.0006 ETH got %d sweeps, which cost the floats %.5f ETH", n, had-floatsOf(m, Ethereum))
	}
}
