package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Forked: the branch that this member sees lacks a deposit, up to a height, that the
// ledger has counted from another one. It is about to say so; until a quorum has, its
// balance would be short by the deposit, and no less when the new branch has grown
// beyond the depth at which one is final.
func Forked(v *ledger.State, chain string, o chains.Observations, height uint64) bool {
	at := map[string]uint64{}
	for _, in := range o.Inflows {
		at[in.Fact.ID] = in.Fact.Height
	}
	for _, r := range v.RecentInflows(chain) {
		if now, shown := at[r.ID]; r.Height <= height && o.Left(r.Height, r.Block) && (!shown || now > height) {
			return true
		}
	}
	return false
}

// AskOf is the question about an asset that a check puts to its chain.
func AskOf(v *ledger.State, chain, asset string, k ledger.Check) chains.Ask {
	ask := chains.Ask{Asset: asset, Height: k.Height, At: k.At}
	if chain == ledger.Bitcoin {
		ask.Ours = v.Ours(k)
	} else {
		ask.At = slices.Concat(k.At, retiredVaults(v, chain))
	}
	if retired, ok := v.Watched.Get(chain + "/" + k.Vault); ok {
		ask.Apart = retired.PaidAt()
	} else if gas, ok := v.Vault(chain, address.RoleGas); ok {
		ask.Apart = gas.Address
	}
	return ask
}

// BalanceOf is what a member says of what its chain shows.
func BalanceOf(asset string, k ledger.Check, h chains.Held) ledger.BalanceFact {
	return ledger.BalanceFact{
		Asset: asset, Asked: k.Asked, Height: k.Height, Block: h.Block, Amount: h.Amount, Waiting: h.Waiting, AtGas: h.Apart, Strangers: h.Strangers,
	}
}

// Unproven says why a member that found these balances signs no payment of a batch
// for want of solvency (spec: committee S5); empty: it may.
func Unproven(v *ledger.State, b ledger.Batch, own map[string]ledger.BalanceFact) string {
	if why := v.Unproven(b); why != "" {
		return why
	}
	return Disputed(v, own)
}

// Disputed says where this member's chain contradicts the balance that counted, so
// that the books are not covered: it neither approves nor signs then (R3).
func Disputed(v *ledger.State, own map[string]ledger.BalanceFact) string {
	for _, asset := range slices.Sorted(maps.Keys(own)) {
		if f := own[asset]; v.Disputed(f) {
			row, _ := v.Solvency.Get(asset)
			return fmt.Sprintf("%s: at block %d this node's chain view shows %s in custody, but %s was attested and the ledger owes %s",
				asset, f.Height, f.Amount, row.Newest.Amount, row.Newest.Books)
		}
	}
	return ""
}
