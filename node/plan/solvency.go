package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Forked reports whether this member's branch lacks, up to a height, a deposit that the ledger counted on
// another branch. The member is about to attest that. Until a quorum has, its balance would be short by the
// deposit, even after the new branch has become final.
func Forked(v *ledger.State, chain string, o chains.Observations, height uint64) bool {
	at := map[string]uint64{}
	for _, in := range o.Inflows {
		at[in.Fact.ID] = in.Fact.Height
	}
	for _, r := range v.RecentInflows(chain) {
		if _, escrowed := v.EscrowCoins.Get(r.ID); escrowed {
			continue // It is in no balance.
		}
		if now, shown := at[r.ID]; r.Height <= height && o.Left(r.Height, r.Block) && (!shown || now > height) {
			return true
		}
	}
	return false
}

// AskOf returns the custody query for a reconciliation of an asset.
func AskOf(v *ledger.State, chain, asset string, k ledger.Check) chains.Ask {
	ask := chains.Ask{Asset: asset, Height: k.Height, At: k.At}
	if ledger.IsUTXO(chain) {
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

// BalanceOf returns the attestation for the result of a custody query.
func BalanceOf(asset string, k ledger.Check, h chains.Held) ledger.BalanceFact {
	return ledger.BalanceFact{
		Asset: asset, Asked: k.Asked, Height: k.Height, Block: h.Block, Amount: h.Amount, Waiting: h.Waiting, AtGas: h.Apart, Strangers: h.Strangers,
		Approximate: h.Approximate,
	}
}

// Unproven returns why a member that found these balances does not sign a batch for lack of proven solvency
// (spec: committee S5), or "" if it may sign.
func Unproven(v *ledger.State, b ledger.Batch, own map[string]ledger.BalanceFact) string {
	if why := v.Unproven(b); why != "" {
		return why
	}
	return Disputed(v, own)
}

// Disputed describes where this member's chain view contradicts the attested balance and does not cover what
// the ledger owes, or returns "". The member then neither approves nor signs (R3).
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
