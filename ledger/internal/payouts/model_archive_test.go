package payouts_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// reloadedSize checks that a snapshot loads with the incrementally computed root, and returns its size.
func reloadedSize(t *testing.T, s *State) int {
	t.Helper()
	root := RootOf(s)
	var file bytes.Buffer
	if err := s.Encode(&file); err != nil {
		t.Fatal(err)
	}
	size := file.Len()
	if loaded, err := ReadState(&file); err != nil || RootOf(loaded) != root {
		t.Fatalf("the snapshot has another root, or does not load: %v", err)
	}
	return size
}

func TestModelArchivesEveryAsset(t *testing.T) {
	series.LongTest(t, "simulates several days")
	for _, version := range []uint64{3, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := NewMarket(t, UnderRules(version), func(g *Genesis) {
				if version < 4 { // These settings need version 4.
					g.Params.FloatDiscountBps = 0
					for i := range g.Pools {
						g.Pools[i].CapHourFloor, g.Pools[i].CapDayFloor = Num("0"), Num("0")
					}
				}
			})
			assets, users := []string{"btc", "eth", "icp", "sol", "usdc.sol", USDTPool}, map[string]MarketUser{}
			for _, a := range assets {
				users[a] = m.Funded(a, 20_000/m.Price[a])
			}
			for day := range 3 {
				for range 3 {
					var payouts []uint64
					for _, a := range assets {
						m.Send(users[a], a, 500/m.Price[a])
						payouts = append(payouts, m.Take(users[a], address.ActionWithdraw, a, 200/m.Price[a]))
					}
					if m.Run(2); day == 1 && m.State.Version < 4 { // with old records and open work
						m.VoteRules(LatestRules())
					}
					for range 30 {
						m.Run(10)
						reloadedSize(t, m.State)
					}
					for _, id := range payouts {
						if m.StateOf(id) != Paid {
							t.Fatalf("unpaid: %+v", At(&m.State.Outflows, id))
						}
					}
				}
				m.Round += 15 * MarketDay
				m.Later(15 * ArchiveAfterMillis)
				m.Run(2 * MarketHour)
				s := m.State
				t.Logf("%d bytes, %d tombstones, %d coins, %d batches", reloadedSize(t, s), s.Tombstones.Len(), s.Coins.Len(), s.Batches.Len())
				if s.Version == LatestRules() && s.Inflows.Len()+s.Outflows.Len() > 0 {
					t.Errorf("deposits %v and payouts %v are left", Keys(&s.Inflows), Keys(&s.Outflows))
				}
			}
		})
	}
}
