package ethereum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// An empty list of logs proves nothing, and nonces are too expensive to read for all addresses. So the follower goes
// through the balances of all addresses at the finalized block. Where one has fallen, it checks the address's nonce.
// Where one may hide a deposit, it reads the logs since the last round again for that address.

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

	// The logs of the blocks Lowest … Upto−1 are still to be read for the Changed addresses.
	Changed []string `cbor:"7,keyasint"`
	Upto    uint64   `cbor:"8,keyasint"`
	Lowest  uint64   `cbor:"9,keyasint"`

	// Tokens is From for each listed token, by asset. A round does not cover the assets whose balances it Missed.
	Tokens table[string, uint64] `cbor:"10,keyasint"`
	Missed []string              `cbor:"11,keyasint"`
}

type holding struct {
	_            struct{} `cbor:",toarray"`
	Owner, Token string
	Amount       fixed.Int
	Nonce        uint64 // the owner's next nonce in the ledger, or sending
}

// sending marks a balance that was read while its owner had a transaction that was not settled.
const sending = math.MaxUint64

// list makes the audit of a newly listed token begin at the first block whose logs are read for it. Looking further back
// would depend on the time of this member's last round, and could credit a transfer that the cluster has returned.
func (a *audit) list(tokens map[string]string, next uint64) {
	known := a.Tokens
	a.Tokens = make(table[string, uint64], len(tokens))
	for _, asset := range tokens {
		a.Tokens[asset] = next
		if from, ok := known[asset]; ok {
			a.Tokens[asset] = from
		}
	}
}

// left returns how many blocks are still to be read for the changed addresses.
func (a *audit) left() uint64 {
	if len(a.Changed) == 0 {
		return 0
	}
	return a.Upto - min(a.Upto, a.Lowest)
}

func (a *audit) find(owner, token string) (int, bool) {
	return slices.BinarySearchFunc(a.Held, holding{Owner: owner, Token: token}, func(a, b holding) int {
		return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Token, b.Token))
	})
}

// record stores a balance, and returns the previous one.
func (a *audit) record(h holding) (before holding) {
	i, held := a.find(h.Owner, h.Token)
	if held {
		before = a.Held[i]
	}
	switch {
	case held && h.Amount.IsZero():
		a.Held = slices.Delete(a.Held, i, i+1)
	case held:
		a.Held[i] = h
	case !h.Amount.IsZero():
		a.Held = slices.Insert(a.Held, i, h)
	}
	return before
}

// settledNonce returns holding.Nonce for an address.
func (s *rollupState) settledNonce(v chains.View, owner string) (next uint64) {
	owns := func(resource string) bool { _, sender, _, _ := parseResource(resource); return sender == owner }
	if slices.ContainsFunc(v.Anchors, func(a chains.Anchor) bool { return owns(a.Name) }) {
		return sending
	}
	for name, p := range s.Spends {
		if p.Height >= s.Audit.From && owns(name) {
			return sending
		}
	}
	if v.Sequence != nil {
		next, _ = v.Sequence(owner)
	}
	return next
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
		a.Missed = nil
		s.takeTurn(v)
	}
	if len(a.Changed) == 0 && a.Next < s.Known {
		if err := r.compareBalances(ctx, s, v); errors.Is(err, chains.ErrTransport) {
			return fmt.Errorf("balances: %w", err)
		} else if err != nil && s.behind() > 0 {
			a.Open = false // The follower's finalized block is old. The next round covers these blocks too.
			return nil
		} else if err != nil {
			return fmt.Errorf("%w: %w", chains.ErrNoState, err)
		}
	}
	for first := true; a.left() > 0; first = false {
		if !first && !more() {
			return nil
		}
		lowest, err := r.readBackward(ctx, s, a.Lowest, a.Upto-1, a.Changed, s.Want(v), a, more)
		if err != nil {
			return fmt.Errorf("search for missed deposits: %w", err)
		}
		a.Upto = lowest
	}
	if a.Changed = nil; a.Next >= s.Known {
		a.From, a.Open = a.Began+1, false
		for asset, from := range a.Tokens {
			if !slices.Contains(a.Missed, asset) {
				a.Tokens[asset] = max(from, a.From)
			}
		}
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
		if err != nil && !slices.Contains(a.Missed, r.tokens[token]) {
			a.Missed = append(a.Missed, r.tokens[token]) // A token that fails does not stop the others.
		}
		balances[token] = amounts
	}
	a.Lowest = s.Final + 1
	for token, amounts := range balances {
		for i, amount := range amounts {
			h := holding{Owner: owners[i], Token: token, Amount: amount}
			hasTokens := token != "" && !amount.IsZero()
			if hasTokens {
				h.Nonce = s.settledNonce(v, h.Owner)
			}
			before := a.record(h)
			if amount.Less(before.Amount) {
				s.Unsearched[h.Owner] = max(s.Unsearched[h.Owner], 1)
			}
			// After a sweep, a missed deposit can restore the old balance.
			if hasTokens && (h != before || h.Nonce == sending) {
				a.Changed, a.Lowest = append(a.Changed, h.Owner), min(a.Lowest, a.Tokens[r.tokens[token]])
			}
		}
	}
	slices.Sort(a.Changed)
	a.Changed, a.Upto, a.Next = slices.Compact(a.Changed), s.Final+1, next
	return nil
}
