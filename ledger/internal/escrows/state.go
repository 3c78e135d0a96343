package escrows

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// index lists accounts under keys that follow from their escrows.
type index = storage.Table[string, core.AccountID]

// State is the escrow loans' part of the ledger's state. The fields are described in ledger.State.
type State struct {
	core.Env
	Host    Host
	Payouts payouts.State

	Escrows     *storage.Table[core.AccountID, Escrow]
	Coins       *storage.Table[string, Coin]
	CoinsOf     *index
	Loans       *index
	Collections *index
	Looks       *index
	Wakes       *index
	Lent        *uint64
}

// Host answers the questions that span other subjects. Package ledger implements it.
type Host interface {
	// Quenching reports whether a disaster recovery is in progress.
	Quenching() bool
	// MayLackPayouts reports whether a history that was lost in a disaster may have made payouts from a pool that the
	// members have not voted on yet. They do so before they lift the halt that such a payout causes.
	MayLackPayouts(pool string) bool
	// AwaitsDebit reports whether members are voting to charge an account for such a payout.
	AwaitsDebit(id core.AccountID) bool
	// Held returns an account's funds in a pool that are attested, but have not been credited yet.
	Held(id core.AccountID, pool string) fixed.Int
	// InGrace reports whether the grace period after an outage protects an account.
	InGrace(id core.AccountID) bool
}

// Execution is a log entry that is being applied to a State.
type Execution struct {
	core.Emitter
	State *State
	Host  ExecutionHost
}

// ExecutionHost changes what belongs to other subjects.
type ExecutionHost interface {
	core.Trier
	// PayOut queues the payout of a loan.
	PayOut(payouts.Payment) (core.Outflow, core.Code)
	// BookLoss writes off the debt that an account has left, after applying the funds that are held for it.
	BookLoss(id core.AccountID)
	// Keep exempts an account from pruning.
	Keep(id core.AccountID)
}

func (s *State) lending() *lending.State { return &s.Payouts.Lending }
func (s *State) tip() uint64             { return s.Payouts.Tips.At(core.Bitcoin).Height }

func (x *Execution) lending() *lending.Execution {
	return &lending.Execution{Emitter: x.Emitter, State: x.State.lending(), Trier: x.Host}
}

func (x *Execution) committee() *committee.Execution {
	return &committee.Execution{Emitter: x.Emitter, State: &x.State.Payouts.Committee}
}

// entry is the key that an escrow has in an index, or "" if it is not listed there.
type entry struct {
	in  *index
	key string
}

func (s *State) entries(e Escrow) [4]entry {
	key := func(listed bool, n uint64) string {
		if !listed {
			return ""
		}
		return fmt.Sprintf("%016x/%s", n, e.ID())
	}
	return [4]entry{
		{s.Loans, key(e.Lent(), e.Contract.Terms.Due())},
		{s.Collections, key(e.Liquidating(), 0)},
		{s.Looks, key(e.Look != 0, e.Look)},
		{s.Wakes, key(e.Wake != 0, e.Wake)},
	}
}

// put stores an escrow, and keeps the indexes and the total of the loans in step with it.
func (s *State) put(e Escrow) {
	s.Delete(e.ID())
	for _, at := range s.entries(e) {
		if at.key != "" {
			at.in.Put(at.key, e.ID())
		}
	}
	if e.Lent() {
		*s.Lent += e.Dollars
	}
	s.Escrows.Put(e.ID(), e)
}

// Delete removes an escrow's record, but not its coins.
func (s *State) Delete(id core.AccountID) {
	e, ok := s.Escrows.Get(id)
	if !ok {
		return
	}
	for _, at := range s.entries(e) {
		if at.key != "" {
			at.in.Delete(at.key)
		}
	}
	if e.Lent() {
		*s.Lent -= e.Dollars
	}
	s.Escrows.Delete(id)
}
