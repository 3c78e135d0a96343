package payouts

import (
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// OpenOutputs names every output of the transactions of ours that may be in a block and
// are not final, of batches under way and of those on HOLD, and says whether it goes to
// custody itself. Others pay whoever an outflow is owed to.
func (s *State) OpenOutputs() (ours map[string]bool) {
	ours = map[string]bool{}
	for _, open := range []*storage.Table[uint64, uint64]{s.Live, s.OnHold} {
		for id := range open.All() {
			for _, a := range s.Batches.At(id).Attempts {
				if a.Bitcoin == nil {
					continue
				}
				txid := a.Bitcoin.TxID()
				for i, o := range a.Bitcoin.Outputs {
					ours[custody.Outpoint(txid, i)] = o.Outflow == 0 || s.Outflows.At(o.Outflow).Account == ""
				}
			}
		}
	}
	return ours
}

// Ours says which coins a check of Bitcoin's balance counts: those that came from
// outside and were counted when it was asked for, and our own outputs, final or not.
// It tells for the state as it stands, and is made once for all coins of a balance.
//
// Why not whatever the ledger has by now: members look at different moments, and a
// deposit that is counted in between would be in the words of some.
func (s *State) Ours(c custody.Check) func(outpoint string) bool {
	open := s.OpenOutputs()
	return func(outpoint string) bool {
		k, ok := s.Coins.Get(outpoint)
		return ok && k.State != custody.CoinSpent && k.Number <= c.Coins || open[outpoint]
	}
}
