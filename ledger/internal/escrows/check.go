package escrows

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Check verifies all escrows, their coins, their batches and the indexes.
func (s *State) Check() error {
	var listed [4]int
	var lent uint64
	for id, e := range s.Escrows.All() {
		if err := errors.Join(s.CheckEscrow(id), s.checkCounted(e)); err != nil {
			return err
		}
		for i, at := range s.entries(e) {
			if at.key != "" {
				listed[i]++
			}
		}
		if e.Lent() {
			lent += e.Dollars
		}
	}
	for i, at := range s.entries(Escrow{}) {
		if at.in.Len() != listed[i] {
			return fmt.Errorf("index %d of the escrows has %d rows, but should have %d", i, at.in.Len(), listed[i])
		}
	}
	if lent != *s.Lent || s.Coins.Len() != s.CoinsOf.Len() {
		return fmt.Errorf("escrow loans add up to $%d, but $%d are recorded; %d of %d coins are indexed", lent, *s.Lent, s.CoinsOf.Len(), s.Coins.Len())
	}
	for outpoint, k := range s.Coins.All() {
		e := s.Escrows.At(k.Account)
		if k.Coin.Outpoint != outpoint || k.Coin.Check() != nil || !s.CoinsOf.Has(k.Account+"/"+outpoint) || !e.Watched() || k.Permit != nil && e.Phase != Closed {
			return fmt.Errorf("escrow coin %s of account %s is invalid in phase %d", outpoint, k.Account, e.Phase)
		}
	}
	for id := range s.Payouts.Live.All() {
		if s.Payouts.Batches.At(id).Kind != batches.BatchEscrow {
			continue
		}
		if _, err := s.SigningOf(id); err != nil {
			return err
		}
	}
	return nil
}

// CheckEscrow verifies an escrow's record in a time that does not depend on the number of its coins.
func (s *State) CheckEscrow(id core.AccountID) error {
	e := s.Escrows.At(id)
	var fault string
	switch ended := e.Phase == Closed || e.Phase == Expired; {
	case !s.Has(core.Escrows) || e.ID() != id || e.Phase < Waiting || e.Phase > Expired || len(e.Contract.Pub) != 33:
		return fmt.Errorf("the escrow of account %s has an invalid record", id)
	case len(s.Payouts.Accounts.At(id).Wallets) == 0:
		fault = "has no account"
	case ended != (e.Ending != "") || !ended && !e.Watched() || !e.Secures() && len(e.Counted) > 0:
		fault = "has an ending, a deadline or collateral that does not fit"
	case (e.Collection != nil) != (e.Liquidating() || e.Ending == EndCollected):
		fault = "has a collection that does not fit"
	case e.Permitted && e.Phase != Closed:
		fault = "may have a permit"
	case e.Phase == Collecting && uint64(len(e.Collection.Guardians)) != e.Contract.Terms.Quorum:
		fault = "lacks the guardians' signatures"
	case e.Phase == Active && s.Payouts.Accounts.At(id).Position(e.Contract.Terms.Asset).Debt.IsZero():
		fault = "has no debt"
	case e.Batch != 0 && !s.Payouts.Live.Has(e.Batch):
		fault = "names a batch that is not open"
	case e.Look == 0 && (e.Phase == Waiting || e.Phase == Seized || e.Phase == Collecting && e.Batch == 0 && !e.Broadcastable()):
		fault = "is not scheduled"
	}
	for _, at := range s.entries(e) {
		if at.key != "" && at.in.At(at.key) != id {
			fault = "is missing from an index"
		}
	}
	if fault != "" {
		return fmt.Errorf("the escrow of account %s is %s and %s", id, e.Phase, fault)
	}
	return nil
}

// checkCounted verifies that an escrow's collateral is what its recorded coins give.
func (s *State) checkCounted(e Escrow) error {
	var coins, want []escrow.Coin
	for _, k := range s.CoinsAt(e.ID()) {
		coins = append(coins, k.Coin)
	}
	if len(e.Counted) > 0 && slices.Contains(coins, e.Counted[0]) {
		want = e.Contract.Terms.Counted(e.Counted[0], coins)
	}
	if !slices.Equal(e.Counted, want) || e.Secures() && len(coins) > 0 && len(want) == 0 {
		return fmt.Errorf("the escrow of account %s counts %v of the coins %v", e.ID(), e.Counted, coins)
	}
	return nil
}
