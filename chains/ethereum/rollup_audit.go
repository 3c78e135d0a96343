package ethereum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// An empty list of logs proves nothing, and nonces are too expensive to read for all addresses. So the follower goes
// through the balances of all addresses at the finalized block. Where one differs from the last round, it checks the
// address's nonce, and reads the logs since then again for that address.

// auditEvery is the chain time between two rounds. A spend that a round reveals is then less than an hour old, so
// the chain node still has the state to locate it.
const auditEvery, localAuditEvery = 30 * time.Minute, 30 * time.Second

// audit is the position of the round through all balances.
type audit struct {
	From  uint64 `cbor:"1,keyasint"` // the first block that no complete round has covered
	Began uint64 `cbor:"2,keyasint"` // the finalized height at which the running or the last round began
	Time  uint64 `cbor:"3,keyasint"` // that block's timestamp
	Next  uint64 `cbor:"4,keyasint"` // the number of the next address
	Open  bool   `cbor:"5,keyasint"` // A round is running.

	Held []holding `cbor:"6,keyasint"` // the balances that were not zero, sorted

	// The logs of the blocks From … Upto−1 are still to be read for the Changed addresses.
	Changed []string `cbor:"7,keyasint"`
	Upto    uint64   `cbor:"8,keyasint"`
}

type holding struct {
	_            struct{} `cbor:",toarray"`
	Owner, Token string
	Amount       fixed.Int
}

func (a *audit) find(owner, token string) (int, bool) {
	return slices.BinarySearchFunc(a.Held, holding{Owner: owner, Token: token}, func(a, b holding) int {
		return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Token, b.Token))
	})
}

// record stores a balance, and reports whether it differs from the stored one.
func (a *audit) record(owner, token string, amount fixed.Int) (changed bool) {
	i, held := a.find(owner, token)
	switch {
	case held && amount.IsZero():
		a.Held = slices.Delete(a.Held, i, i+1)
	case held:
		changed, a.Held[i].Amount = a.Held[i].Amount != amount, amount
		return changed
	case amount.IsZero():
		return false
	default:
		a.Held = slices.Insert(a.Held, i, holding{Owner: owner, Token: token, Amount: amount})
	}
	return true
}

// forget makes every balance of an address count as changed. After a sweep, a missed deposit could restore the old one.
func (a *audit) forget(owner string) {
	a.Held = slices.DeleteFunc(a.Held, func(h holding) bool { return h.Owner == owner })
}

// audit continues the round, or begins one that is due.
func (r *rollup) audit(ctx context.Context, s *rollupState, v chains.View, more func() bool) error {
	a := &s.Audit
	if !a.Open {
		pause := auditEvery
		if !r.public.Load() {
			pause = localAuditEvery
		}
		early := time.Duration(s.FinalTime-a.Time)*time.Second < pause
		if s.behind() > 0 || s.Final <= a.Began || s.Final < s.floor() || early {
			return nil
		}
		a.From, a.Began, a.Time, a.Next, a.Open = max(a.From, s.floor()), s.Final, s.FinalTime, 0, true
		s.takeTurn(v)
	}
	if len(a.Changed) == 0 && a.Next < s.Known {
		if err := r.compareBalances(ctx, s, v); errors.Is(err, chains.ErrTransport) {
			return fmt.Errorf("balances: %w", err)
		} else if err != nil {
			a.Open = false // The endpoint lacks the state. The next round covers these blocks too.
			return nil
		}
	}
	for first := true; len(a.Changed) > 0 && a.Upto > a.From; first = false {
		if !first && !more() {
			return nil
		}
		lowest, err := r.readBackward(ctx, s, a.From, a.Upto-1, a.Changed, s.Want(v), s.Entered)
		if err != nil {
			return fmt.Errorf("search for missed deposits: %w", err)
		}
		a.Upto = lowest
	}
	if a.Changed = nil; a.Next >= s.Known {
		a.From, a.Open = a.Began+1, false
	}
	return nil
}

// compareBalances reads the balances of the round's next addresses.
func (r *rollup) compareBalances(ctx context.Context, s *rollupState, v chains.View) error {
	a := &s.Audit
	var owners []string
	next := a.Next
	for ; next < s.Known && len(owners) < nativeStep; next++ {
		owners = append(owners, follow.Numbers(v.Watched, next, next+1)...)
	}
	balances := map[string][]fixed.Int{}
	for _, token := range append([]string{""}, slices.Sorted(maps.Keys(r.tokens))...) {
		amounts, err := r.holdings(ctx, token, owners, s.FinalHash)
		if err != nil && (token == "" || errors.Is(err, chains.ErrTransport)) {
			return err
		}
		balances[token] = amounts // A token that fails has none, and does not stop the others.
	}
	for token, amounts := range balances {
		for i, amount := range amounts {
			before, held := a.find(owners[i], token)
			if held && amount.Less(a.Held[before].Amount) {
				s.Unsearched[owners[i]] = 1
			}
			if a.record(owners[i], token, amount) && token != "" && !amount.IsZero() {
				a.Changed = append(a.Changed, owners[i])
			}
		}
	}
	slices.Sort(a.Changed)
	a.Changed, a.Upto, a.Next = slices.Compact(a.Changed), s.Final+1, next
	return nil
}
