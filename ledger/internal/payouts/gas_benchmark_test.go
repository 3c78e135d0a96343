package payouts_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// BenchmarkGasRules compares the gas rules of the protocol versions from 4 on, at today's gas of a token transfer and
// after a fork. Its metrics are deterministic and use ledger time, so -benchtime 1x is enough.
func BenchmarkGasRules(b *testing.B) {
	run := func(name string, measure func(*testing.B)) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				measure(b)
			}
		})
	}
	for version := uint64(4); version <= NewestRules; version++ {
		run(fmt.Sprintf("version=%d/throughput/asset=%s", version, EthereumAssets[0]), func(b *testing.B) { measureThroughput(b, version, EthereumAssets[0], 0) })
		for _, gas := range []uint64{TokenTransferGas, ForkedTokenGas} {
			run(fmt.Sprintf("version=%d/throughput/asset=%s/gas=%d", version, USDTPool, gas), func(b *testing.B) { measureThroughput(b, version, USDTPool, gas) })
			run(fmt.Sprintf("version=%d/spike/gwei=1/gas=%d", version, gas), func(b *testing.B) { measureSpike(b, version, 1, gas) })
		}
		run(fmt.Sprintf("version=%d/spike/gwei=55/gas=%d", version, TokenTransferGas), func(b *testing.B) { measureSpike(b, version, 55, 0) })
	}
}

// measureSpike requests 16 token payouts just before gas jumps to 500 gwei for two hours, and one more
// five minutes later. Only the last one has a Max fee that covers the spike.
func measureSpike(b *testing.B, version uint64, gwei float64, tokenGas uint64) {
	m := NewMarket(b, UnderRules(version))
	m.Gwei, m.TokenGas = gwei, tokenGas
	first, second := m.Funded(USDTPool, 20_000), m.Funded(USDTPool, 20_000)
	m.Run(10 * MarketMinute)
	m.Until(MarketMinute, func() bool { return m.Round%MarketMinute == 1 }) // Members have just reported the old fee.
	had, firstBatch := floatsOf(m, Ethereum), m.State.NextBatch
	for range 16 {
		m.Take(first, address.ActionWithdraw, USDTPool, 200)
	}
	m.Gwei, m.Tip = 500, 2
	m.Run(5 * MarketMinute)
	later, asked := m.Take(second, address.ActionWithdraw, USDTPool, 2_000), m.Round
	m.Until(2*MarketHour, func() bool { return m.StateOf(later) == Mined })
	waited := m.Round - asked
	m.Run(2*MarketHour - waited)
	var transactions float64
	for id, batch := range m.State.Batches.All() {
		if id >= firstBatch && batch.Kind == BatchPay {
			transactions += float64(batch.Bodies())
		}
	}
	b.ReportMetric(had-floatsOf(m, Ethereum), "float-ETH")
	b.ReportMetric(transactions, "transactions")
	b.ReportMetric(float64(waited)/MarketMinute, "wait-minutes")
}

// measureThroughput keeps the queue filled at 1 gwei, and counts the payouts that are mined in half an hour.
func measureThroughput(b *testing.B, version uint64, asset string, tokenGas uint64) {
	const rounds, backlog = 30 * MarketMinute, 40
	m := NewMarket(b, UnderRules(version), withoutPoolCaps)
	m.TokenGas = tokenGas
	var users []MarketUser
	for range 40 {
		users = append(users, m.User(asset, 20_000/m.Price[asset]))
	}
	m.Run(MarketHour)
	before, next := len(m.Charged), 0
	for range rounds {
		for ; m.State.Queue.Len() < backlog; next++ {
			m.Take(users[next%len(users)], address.ActionWithdraw, asset, 60/m.Price[asset])
		}
		m.Step()
	}
	b.ReportMetric(float64(len(m.Charged)-before)*MarketHour/rounds, "payouts/hour")
}

func withoutPoolCaps(g *Genesis) {
	for i := range g.Pools {
		g.Pools[i].SupplyCap, g.Pools[i].CapHourBps, g.Pools[i].CapDayBps = fixed.Int{}, 0, 0
	}
}
