package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// PlanWait is what keeps a queued payout from being planned, the outflow caps and what it
// comes after aside.
type PlanWait struct {
	Code Code // OK: nothing does, and the next tick plans it

	// Of NO_LIQUIDITY: what is short, and of a native coin how much more of it is credited
	// and not at the hot address yet.
	Asset      string
	Have, Need fixed.Int
	Unswept    fixed.Int
}

// WaitsForPlan tries the plan of a queued payout on a copy.
func (s *State) WaitsForPlan(o Outflow) (w PlanWait) {
	if w.Code = s.planGates(o); w.Code == OK {
		w.Code = (&execution{s: s.View(), verdicts: computed{}}).plan(o)
	}
	if w.Code != NoLiquidity {
		return w
	}
	a, _ := s.Asset(o.Asset)
	w.Asset, w.Need = a.ID, o.Gross
	if a.Chain == Bitcoin {
		role := address.RoleMinter
		if o.Boosted {
			role = address.RolePool
		}
		vault, _ := s.Vault(Bitcoin, role)
		for _, k := range s.spareCoins(vault.Address) {
			w.Have = must(fixed.Add(w.Have, fixed.New(k.Sats)))
		}
		return w
	}
	if o.OwnCoin(a) {
		p := s.Pools.at(a.ID)
		w.Have, w.Unswept = s.nativeFree(a), p.Unswept
		return w
	}
	if a.Numbered() {
		hot, _ := s.Vault(a.Chain, address.RoleHot)
		native, _ := s.Native(a.Chain)
		w.Asset, w.Have, w.Need = native.ID, s.Senders.at(hot.Address).Float, fixed.New(address.ChainOf(a.Chain).Most)
		return w
	}
	native, _ := s.Native(a.Chain)
	from, _ := s.custody().SenderOf(o)
	w.Asset, w.Have = native.ID, s.Senders.at(from.Address).Float
	w.Need, _ = s.gasCost(a.Chain, max(a.Gas, transferGas)) // there is a rate, or the plan had said so
	return w
}
