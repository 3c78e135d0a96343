package plan

import "github.com/coffer-network/coffer/ledger"

// isEther reports whether a deposit is of an EVM network's native coin, which members find in balances.
func isEther(v *ledger.State, f ledger.InflowFact) bool {
	a, _ := v.Asset(f.Asset)
	return a.IsNative()
}

// wantsEtherHeight reports whether this member requests a reconciliation, so that the ledger names a later height for
// deposits of ether. It does so for a deposit above the present height, unless another one still waits for its quorum there.
func wantsEtherHeight(v *ledger.State, chain string, w World) (wanted bool) {
	height, renewable := v.EtherHeight(chain)
	if !renewable || !w.CaughtUp {
		return false
	}
	for _, in := range w.Seen[chain].Inflows {
		f := in.Fact
		if !isEther(v, f) || !v.SenderOn(chain, f.Address).Received.Less(f.Amount) {
			continue
		}
		if f.Height == height {
			return false
		}
		wanted = wanted || f.Height > height
	}
	return wanted
}
