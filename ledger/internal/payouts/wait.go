package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// PlanWait is what keeps a queued payout from being planned, the outflow caps and what it
// comes after aside.
type PlanWait struct {
	Code core.Code // OK: nothing does, and the next tick plans it

	// Of NO_LIQUIDITY: what is short, and of a native coin how much more of it is credited
	// and not at the hot address yet.
	Asset      string
	Have, Need fixed.Int
	Unswept    fixed.Int
}

// WaitsForPlan tries the plan of a queued payout on a copy.
func (s *State) WaitsForPlan(o core.Outflow) (w PlanWait) {
	if w.Code = s.PlanGates(o); w.Code == core.OK {
		w.Code = s.Host.DryRun().plan(o)
	}
	if w.Code != core.NoLiquidity {
		return w
	}
	a, _ := s.Asset(o.Asset)
	w.Asset, w.Need = a.ID, o.Gross
	if a.Chain == core.Bitcoin {
		role := address.RoleMinter
		if o.Boosted {
			role = address.RolePool
		}
		vault, _ := s.Custody.Vault(core.Bitcoin, role)
		for _, k := range s.SpareCoins(vault.Address) {
			w.Have = storage.Must(fixed.Add(w.Have, fixed.New(k.Sats)))
		}
		return w
	}
	if o.OwnCoin(a) {
		p := s.Pools.At(a.ID)
		w.Have, w.Unswept = s.nativeFree(a), p.Unswept
		return w
	}
	if a.Numbered() {
		hot, _ := s.Custody.Vault(a.Chain, address.RoleHot)
		native, _ := s.Native(a.Chain)
		w.Asset, w.Have, w.Need = native.ID, s.Senders.At(hot.Address).Float, fixed.New(address.ChainOf(a.Chain).Most)
		return w
	}
	native, _ := s.Native(a.Chain)
	from, _ := s.Custody.SenderOf(o)
	w.Asset, w.Have = native.ID, s.Senders.At(from.Address).Float
	w.Need, _ = s.gasCost(a.Chain, max(a.Gas, TransferGas)) // there is a rate, or the plan had said so
	return w
}
