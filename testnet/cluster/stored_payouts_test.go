package cluster

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/solana"
)

// stopWithPayoutsInFlight stops the release's network when it has broadcast a Bitcoin payout, and has just accepted
// further payouts on every chain.
func (s *sample) stopWithPayoutsInFlight() {
	s.t.Helper()
	s.height = s.answer(0).Applied
	s.asks(0)
	s.until("a Bitcoin payout is broadcast", func() bool {
		o, err := s.at[0].Outflow(s.ctx, s.asked[0])
		return err == nil && (len(o.Local.Sent) > 0 || o.State == "MINED" || o.State == "PAID")
	})
	s.asks(3)
	s.asksNumbered(3)
	// Two nodes have no quorum, so the remaining ones report the ledger that the release leaves behind.
	s.cli(3, "testnet", "stop", "node-1", "--dir", s.dir)
	s.cli(3, "testnet", "stop", "node-2", "--dir", s.dir)
	var open []string
	for _, id := range s.asked {
		o := orFail(s.at[3].Outflow(s.ctx, id))(s.t)
		if s.last = append(s.last, o); o.State != "PAID" {
			open = append(open, o.Chain+" "+o.State)
		}
	}
	if len(open) == 0 {
		s.t.Fatal("every payout was final before the release stopped")
	}
	interrupt(s.t, s.net, s.dir)
	slices.Sort(open)
	s.step(fmt.Sprintf("the release stops with these payouts in flight: %q", open))
}

// requirePaidOnce waits for all payouts, and compares them with the chains. On Bitcoin and Ethereum, that includes the
// payouts of the archive's demo.
func (s *sample) requirePaidOnce() {
	s.t.Helper()
	s.balanced(3)
	for _, id := range s.asked {
		o := orFail(s.at[3].Outflow(s.ctx, id))(s.t)
		s.requirePayeeHas(o, o.Net)
	}
}

// requirePayeeHas checks the balance of a payee on Solana or ICP, where each payout goes to a new address.
func (s *sample) requirePayeeHas(o *client.OutflowDetail, units string) {
	s.t.Helper()
	var balance struct{ Value uint64 }
	var err error
	switch o.Chain {
	case ledger.Solana:
		err = solana.Call(s.ctx, solana.Archive(s.resumed.Solana.URL), &balance, "getBalance", o.To)
	case ledger.ICP:
		balance.Value, err = s.resumed.ICP.Balance(o.To)
	default:
		return
	}
	if err != nil || fmt.Sprint(balance.Value) != units {
		s.t.Errorf("payout %d on %s: the payee has %d, want %s: %v", o.ID, o.Chain, balance.Value, units, err)
	}
}
