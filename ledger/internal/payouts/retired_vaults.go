package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// On account chains the ledger does not record where funds are, because there is one hot vault.
// After a key rotation there are several, so each retired vault records its part (custody.Holding).
// The rest of the pools' funds is at the newest vault.

// RetireVaults starts recording the holdings of the retired vaults when new keys are activated.
func (x *Execution) RetireVaults() {
	s := x.State
	x.endQueuedReturns()
	for _, of := range s.Gas.Keys() {
		s.Gas.Delete(of) // These estimates name the previous vaults.
	}
	for _, a := range s.Assets {
		retired := s.Custody.RetiredVaults(a.Chain, address.RoleHot)
		if core.IsUTXO(a.Chain) || len(retired) == 0 {
			continue
		}
		s.addHolding(retired[len(retired)-1].Address, a.ID, s.pooled(a), s.atRetiredVaults(a))
		// Unattributed coins are not credited to anybody, so they stay behind. An open check would
		// mix attestations that take different addresses for the hot vault.
		row := s.Solvency.At(a.ID)
		row.Open, row.Unattributed, row.AtGas = nil, fixed.Int{}, fixed.Int{}
		s.Solvency.Put(a.ID, row)
	}
	for _, c := range s.Chains {
		if !core.IsUTXO(c.Name) {
			s.closeGenesisFloats(c.Name)
			s.redirectQueued(c.Name)
		}
	}
}

// closeGenesisFloats keeps moved coins from being booked as a genesis float. If that float never
// arrived, the operators add one by a vote.
func (s *State) closeGenesisFloats(chain string) {
	if !address.FamilyOf(chain).Float {
		return
	}
	for _, w := range s.allVaults(chain) {
		vault := s.Senders.At(w.Address)
		vault.Booked = true
		s.Senders.Put(w.Address, vault)
	}
}

// redirectQueued points the sweeps and moves that are not planned yet at the newest vaults.
func (s *State) redirectQueued(chain string) {
	for _, id := range s.Queued(chain) {
		o := s.Outflows.At(id)
		if o.Kind != core.OutflowSweep && o.Kind != core.OutflowMove {
			continue
		}
		old, _ := s.Custody.WatchedAt(chain, o.To)
		vault, _ := s.Custody.Vault(chain, old.Path.Role)
		if core.Numbered(chain) {
			hot, _ := s.Custody.Vault(chain, address.RoleHot)
			o.To = s.signer(hot).Address
		} else {
			o.To, o.Gas = vault.Address, 0 // The first transfer of a token to an address needs more gas.
		}
		s.Outflows.Put(id, o)
	}
}

// allVaults returns a chain's vaults under every key generation, the newest ones first.
func (s *State) allVaults(chain string) (all []custody.Watch) {
	for _, role := range address.FamilyOf(chain).Vaults {
		all = append(all, s.Custody.VaultsOf(chain, role)...)
	}
	return append(all, s.Custody.AllRetiredVaults(chain)...)
}

// minus is a − b, or zero if b is larger.
func minus(a, b fixed.Int) fixed.Int { return storage.Must(fixed.Sub(a, a.Min(b))) }

func plus(a, b fixed.Int) fixed.Int { return storage.Must(fixed.Add(a, b)) }

// pooled returns the amount that the hot vaults of all generations hold for an asset's pool.
func (s *State) pooled(a core.AssetParam) fixed.Int {
	p := s.Pools.At(a.ID)
	return minus(plus(plus(p.Cash, p.Reserved), p.Suspended), plus(p.Missing, p.Unswept))
}

// atRetiredVaults is the part of pooled that has not reached the newest vault.
func (s *State) atRetiredVaults(a core.AssetParam) (sum fixed.Int) {
	for _, w := range s.Custody.AllRetiredVaults(a.Chain) {
		sum = plus(sum, s.Senders.At(w.Address).Holding(a.ID).Amount)
	}
	return sum
}

// vaultBalance returns a retired vault's recorded balance of an asset, including its float.
func (s *State) vaultBalance(vault string, a core.AssetParam) fixed.Int {
	from := s.Senders.At(vault)
	if a.Token != "" {
		return from.Holding(a.ID).Amount
	}
	return minus(plus(from.Holding(a.ID).Amount, from.Float), from.Due)
}

// addHolding changes what a retired vault holds of a pool's funds by in − out.
func (s *State) addHolding(vault, asset string, in, out fixed.Int) {
	from := s.Senders.At(vault)
	h := from.Holding(asset)
	h.Amount = minus(plus(h.Amount, in), out)
	s.Senders.Put(vault, from.WithHolding(h))
}

// retiredVaultsOf returns the retired vaults whose balance a batch can change: the vault under
// its key, and the vault that it pays. Either may be "".
func (s *State) retiredVaultsOf(b batches.Batch) (from, to string) {
	if b.Kind != batches.BatchPay || core.IsUTXO(b.Chain) || s.Custody.KeyGeneration() < 2 {
		return "", ""
	}
	var sender string
	if tx := b.Newest().Ethereum; tx != nil {
		sender = tx.From
	}
	o := s.Outflows.At(b.Outflows[0])
	payee, _ := s.Custody.WatchedAt(b.Chain, o.To)
	pays := o.Kind != core.OutflowSweep || address.FamilyOf(b.Chain).Float // On ICP a deposit pays for its own sweep.
	for _, w := range s.Custody.AllRetiredVaults(b.Chain) {
		if w.Address == sender || sender == "" && w.Key == b.Key && pays {
			from = w.Address
		}
		if w.Address == payee.Address {
			to = w.Address
		}
	}
	return from, to
}

// trackHoldings is called before a batch is settled, and its result afterwards. What a payout
// from a retired vault or a sweep into one does to its pool is recorded at that vault. A move is
// recorded by its planner's settle.
func (s *State) trackHoldings(b batches.Batch, f FinalFact) func() {
	from, to := s.retiredVaultsOf(b)
	if from == "" && to == "" {
		return func() {}
	}
	o := s.Outflows.At(b.Outflows[0])
	a, _ := s.Asset(o.Asset)
	before := s.pooled(a)
	return func() {
		switch {
		case o.Account != "" && from != "":
			s.addHolding(from, a.ID, s.pooled(a), before)
		case o.Kind == core.OutflowSweep && to != "":
			s.addHolding(to, a.ID, s.pooled(a), before)
		}
		height := f.Height
		if height == 0 {
			height = s.Tips.At(b.Chain).Height
		}
		for _, at := range []string{from, to} {
			if at != "" {
				vault := s.Senders.At(at)
				vault.Settled = max(vault.Settled, height)
				s.Senders.Put(at, vault)
			}
		}
	}
}

// vaultBusy reports whether an open batch can change the balance of a retired vault.
func (s *State) vaultBusy(vault string) bool {
	for id := range s.Live.All() {
		b := s.Batches.At(id)
		if from, to := s.retiredVaultsOf(b); (from == vault || to == vault) && !s.abandonedTransfer(b) {
			return true
		}
	}
	return false
}

// movedFunds returns how much of an asset the newest vault can pay out. It returns false if no part
// of the pool is at a retired vault, so that the pool's own limits apply.
func (s *State) movedFunds(a core.AssetParam) (free fixed.Int, limited bool) {
	behind := s.atRetiredVaults(a)
	if behind.IsZero() {
		return free, false
	}
	free = minus(s.pooled(a), behind)
	for id := range s.Live.All() {
		b := s.Batches.At(id)
		if b.Kind != batches.BatchPay || b.Chain != a.Chain || s.Custody.Retired(b.Key) {
			continue
		}
		if o := s.Outflows.At(b.Outflows[0]); o.Asset == a.ID && o.Account != "" {
			free = minus(free, o.Gross.Max(s.MostTaken(b, a)))
		}
	}
	return free, true
}

// awaitsMove reports whether a user's payout needs funds that are still at a retired vault.
func (s *State) awaitsMove(o core.Outflow, a core.AssetParam) bool {
	if o.Account == "" || core.IsUTXO(a.Chain) {
		return false
	}
	free, limited := s.movedFunds(a)
	return limited && free.Less(o.Gross)
}

// markRaced records that someone else has signed with a retired key of a chain.
func (s *State) markRaced(chain string) {
	for _, w := range s.Custody.AllRetiredVaults(chain) {
		vault := s.Senders.At(w.Address)
		vault.Raced = true
		s.Senders.Put(w.Address, vault)
	}
}

// raced reports whether markRaced was called for a chain.
func (s *State) raced(chain string) bool {
	return slices.ContainsFunc(s.Custody.AllRetiredVaults(chain), func(w custody.Watch) bool { return s.Senders.At(w.Address).Raced })
}

// unfunded reports whether the floats pay for no more sweeps of a deposit address. A thief with
// its key could collect their gas again and again.
func (s *State) unfunded(chain, at string) bool {
	return s.Custody.RetiredAt(chain, at) && s.raced(chain)
}

// keysUnproven reports whether new keys have yet to make their test signatures.
func (s *State) keysUnproven() bool {
	r, rotated := s.Committee.Rotation()
	return rotated && !r.Proven
}

// planEvacuation sweeps the retired deposit addresses of an account chain, and plans those sweeps,
// their gas and the queued moves. Unlike the ordinary tasks, it runs during a halt or pause.
func (x *Execution) planEvacuation(chain string) {
	s := x.State
	for _, a := range s.Assets {
		if a.Chain == chain {
			x.planDueSweeps(a, retiredSweeps+a.ID+"/")
		}
	}
	var ids []uint64
	for _, id := range s.Queued(chain) {
		if s.evacuates(s.Outflows.At(id)) {
			ids = append(ids, id)
		}
	}
	x.planQueued(ids)
}
