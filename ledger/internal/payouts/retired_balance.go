package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Solvency checks include the retired vaults. Members report their balances as part of BalanceFact.Waiting,
// like those of deposit addresses, so only the amount that the ledger expects there counts. A thief therefore
// cannot cause a halt by sending coins to a retired vault and taking them back.

// RetiredBalance returns the amount of an asset that the ledger expects at the retired vaults at a
// height. It returns false if a transaction makes that uncertain.
func (s *State) RetiredBalance(a core.AssetParam, height uint64) (sum fixed.Int, known bool) {
	if core.IsUTXO(a.Chain) {
		return sum, true
	}
	for _, w := range s.Custody.AllRetiredVaults(a.Chain) {
		if !s.vaultSettled(w.Address, a, height) {
			return sum, false
		}
		sum = plus(sum, s.vaultBalance(w.Address, a))
	}
	return sum, true
}

// vaultSettled reports whether the ledger has booked each of the cluster's transactions that
// changed a retired vault's balance of an asset up to a height, and none above it.
func (s *State) vaultSettled(vault string, a core.AssetParam, height uint64) bool {
	for id := range s.OnHold.All() {
		if b := s.Batches.At(id); b.Held != batches.HeldForeign && s.changesBalance(b, vault, a) {
			return false // A vote may still book it.
		}
	}
	for id := range s.Live.All() {
		if s.changesBalance(s.Batches.At(id), vault, a) {
			return false
		}
	}
	return s.Senders.At(vault).Settled <= height
}

// changesBalance reports whether a batch can change what a retired vault holds of an asset. On a
// numbered chain, later deposits or a stopped token can keep some batch open indefinitely, and
// that must not delay the recount of another asset.
func (s *State) changesBalance(b batches.Batch, vault string, a core.AssetParam) bool {
	from, to := s.retiredVaultsOf(b)
	if from != vault && to != vault || s.abandonedTransfer(b) {
		return false
	}
	if s.retiredTransfer(b) {
		return a.Token == ""
	}
	o := s.Outflows.At(b.Outflows[0])
	return !a.Numbered() || paysFees(a) || o.Asset == a.ID && (o.Kind != core.OutflowSweep || to == vault)
}

// VaultToRecount returns the retired vault whose balance the next check of an asset reads on its
// own, or "". That is needed after a foreign spend or a shortage: the chain refuses a move of
// more than is there, so what a thief has left would never move.
func (s *State) VaultToRecount(a core.AssetParam, height uint64) string {
	if core.IsUTXO(a.Chain) {
		return ""
	}
	last := s.Solvency.At(a.ID).Newest
	var suspects []string
	for _, w := range s.Custody.AllRetiredVaults(a.Chain) {
		switch {
		case !s.vaultSettled(w.Address, a, height):
		case s.Senders.At(w.Address).Holding(a.ID).Recount:
			return w.Address
		case !last.Missing().IsZero() && !s.vaultBalance(w.Address, a).IsZero():
			suspects = append(suspects, w.Address)
		}
	}
	if len(suspects) == 0 {
		return ""
	}
	return suspects[s.Millis/60_000%uint64(len(suspects))]
}

// Recount lowers the record of a retired vault to the balance that a check has found there. The
// float bears a loss first. The pool's balances do not change, so its loss remains a shortage.
func (x *Execution) Recount(a core.AssetParam, c custody.Check, balance fixed.Int) {
	s := x.State
	if !s.vaultSettled(c.Vault, a, c.Height) {
		return
	}
	defer x.Moves(a.Chain, c.Height)()
	lost, vault := minus(s.vaultBalance(c.Vault, a), balance), s.Senders.At(c.Vault)
	if !lost.IsZero() {
		x.Emit(core.Event{Name: "short", Asset: a.ID, Amount: lost.String(), Note: "missing at the retired vault " + c.Vault})
	}
	if a.Token == "" {
		vault.Float, lost = minus(vault.Float, lost), minus(lost, vault.Float)
	}
	s.Senders.Put(c.Vault, vault.WithHolding(custody.Holding{Asset: a.ID, Amount: minus(vault.Holding(a.ID).Amount, lost)}))
}
