package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The functions in this file let a guardian repeat the ledger's solvency check with its own chain node.
// They only read the state. Bitcoin needs none of them, because its coins can be checked individually.

// ChecksAt returns the balance checks of an asset at a block. Together they name every deposit
// address that holds funds of the asset. It returns false if the block is below the attested height
// of the chain, because the ledger may have forgotten its liabilities at that height.
func (s *State) ChecksAt(asset string, height uint64) ([]Check, bool) {
	a, ok := s.Asset(asset)
	if !ok || height < s.Tips.at(a.Chain).Height {
		return nil, false
	}
	var checks []Check
	for last := ""; ; {
		c := Check{Height: height}
		if IsEVM(a.Chain) {
			last = s.waitingAt(a, &c, last)
		}
		if len(c.At) > 0 || last == "" && len(checks) == 0 {
			checks = append(checks, c)
		}
		if last == "" {
			return checks, true
		}
	}
}

// Shortage returns how much of a pool's funds is missing at the block of a check, beyond what transactions
// in flight can explain. amount is the balance of the vaults and the check's deposit addresses, and
// waiting is the part of it at those deposit addresses. sent reports whether a transaction of an unsettled
// batch may be in that block or an earlier one.
//
// It differs from the ledger's own comparison in that the operators' floats and strangers' coins may be
// gone, because no depositor owns them, and in that a move to new keys explains only its fee.
func (s *State) Shortage(asset string, c Check, amount, waiting fixed.Int, sent func(Batch) bool) fixed.Int {
	a, _ := s.Asset(asset)
	p, ok := s.Pools.Get(asset)
	if !ok {
		return fixed.Int{}
	}
	var calc fixed.Calc
	excess := func(x, y fixed.Int) fixed.Int { return calc.Sub(x, core.Lesser(x, y)) }
	books, unsure, _ := s.booksAt(a, c)
	for _, id := range slices.Concat(s.Live.keys(), s.OnHold.keys()) {
		b := s.Batches.at(id)
		if b.Kind != BatchPay || b.Chain != a.Chain || !sent(b) {
			continue
		}
		taken := payoutsOf(s).MostTaken(b, a)
		if o := s.Outflows.at(b.Outflows[0]); IsEVM(a.Chain) && o.Kind == core.OutflowMove && o.Asset == a.ID {
			taken = excess(taken, o.Net) // It stays in custody. Other chains leave it out of MostTaken.
		}
		unsure = calc.Add(unsure, taken)
	}
	owed, _ := payoutsOf(s).Liabilities(a)
	floats := excess(owed, calc.Add(calc.Add(p.Cash, p.Reserved), p.Suspended))
	held := excess(amount, excess(waiting, c.Owed))
	return excess(excess(excess(books, floats), held), unsure)
}

// PlannedSince returns the most that transactions which were planned after a log height can take of
// an asset. It bounds the shortage that a copy of the ledger at that height wrongly sees. It does not
// include archived batches, unless WithArchived has put them back.
func (s *State) PlannedSince(asset string, logHeight uint64) fixed.Int {
	a, _ := s.Asset(asset)
	var most fixed.Int
	for _, b := range s.Batches.All() {
		if b.Kind == BatchPay && b.Chain == a.Chain && len(b.Attempts) > 0 && b.Newest().Height > logHeight {
			most = must(fixed.Add(most, payoutsOf(s).MostTaken(b, a)))
		}
	}
	return most
}
