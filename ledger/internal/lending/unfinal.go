package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// MaxUnfinal bounds an account's list of deposits that are not final. Further ones are merged with
// the newest entry of their pool, which at worst makes them count later.
const MaxUnfinal = 32

// Pending reports whether u's block has fewer confirmations than its chain's finality depth. A
// depth of 0 means that only final blocks are attested.
func (s *State) Pending(u accounts.Unfinal) bool {
	c, ok := s.Chain(u.Chain)
	return ok && c.Final > 0 && s.Tips.At(u.Chain).Height < u.Height+c.Final-1
}

// Unfinal returns the account's SupplyShares in a pool that do not count as collateral yet. The result may
// exceed the account's shares, because final shares are taken to leave first, to the account's disadvantage.
func (s *State) Unfinal(a accounts.Account, pool string) fixed.Int {
	var sum fixed.Int
	for _, u := range a.Unfinal {
		if u.Pool != pool || !s.Pending(u) {
			continue
		}
		var err error
		if sum, err = fixed.Add(sum, u.Shares); err != nil {
			return fixed.Max
		}
	}
	return sum
}

// Collateral returns the SupplyShares of p that count in gates, HF and seizure.
func (s *State) Collateral(a accounts.Account, p accounts.Position) fixed.Int {
	if s.Params.UnfinalCounts {
		return p.Supply
	}
	n, err := fixed.Sub(p.Supply, s.Unfinal(a, p.Pool))
	if err != nil {
		return fixed.Int{}
	}
	return n
}

// AddUnfinal records that shares came from a deposit that may not be final, and drops the entries that now are.
func (s *State) AddUnfinal(a accounts.Account, in core.Inflow, shares fixed.Int) accounts.Account {
	n := accounts.Unfinal{Pool: in.Asset, Shares: shares, Chain: in.Chain, Height: in.Height}
	list := slices.DeleteFunc(slices.Clone(a.Unfinal), func(u accounts.Unfinal) bool { return !s.Pending(u) })
	a.Unfinal = list
	if shares.IsZero() || !s.Pending(n) {
		return a
	}
	if len(list) >= MaxUnfinal {
		for i := len(list) - 1; i >= 0; i-- {
			if list[i].Pool == n.Pool {
				n.Shares, n.Height = storage.Must(fixed.Add(list[i].Shares, n.Shares)), max(list[i].Height, n.Height)
				a.Unfinal = append(slices.Delete(list, i, i+1), n)
				return a
			}
		}
	}
	a.Unfinal = append(list, n)
	return a
}

// WithoutReversed returns an account without the note that a reversed deposit left in its list, for as
// many shares as the reversal took. Otherwise the note would count against supply that is final.
func (s *State) WithoutReversed(a accounts.Account, in core.Inflow, shares fixed.Int) accounts.Account {
	if !s.Has(core.UnfinalReversal) {
		return a
	}
	var list []accounts.Unfinal
	for _, u := range a.Unfinal {
		if u.Pool == in.Asset && u.Height == in.Height {
			u.Shares, shares = excessOver(u.Shares, shares), excessOver(shares, u.Shares)
		}
		if !u.Shares.IsZero() {
			list = append(list, u)
		}
	}
	a.Unfinal = list
	return a
}
