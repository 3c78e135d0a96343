package guardian

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

// Order is a Bitcoin transaction that guardians sign one after the other. Each guardian recomputes
// the transaction from their own records, and signs nothing else.
type Order struct {
	Why      string          `json:"why"` // Slash, Roll, Return or Excess
	Requests []ledger.Intent `json:"requests,omitempty"`
	Fee      uint64          `json:"feeSats"`
	Part     uint64          `json:"partSats,omitempty"` // how much of all claims the bonds cover
	PSBT     string          `json:"psbt"`

	// Guardians and Quorum are the set to which a renewal hands the bonds over, if it does.
	Guardians []string `json:"guardians,omitempty"`
	Quorum    int      `json:"quorum,omitempty"`

	// Renewals and the orders of releases up to 0.3.0 have none of the following fields.

	Root     ledger.Hash                 `json:"root,omitzero"`          // of the closing snapshot
	Prices   map[string]fixed.Int        `json:"prices,omitempty"`       // in that snapshot, by asset, USD · 10⁸
	Height   uint64                      `json:"height,omitempty"`       // the order takes the bonds that were final at this Bitcoin height
	Opened   bool                        `json:"opened,omitempty"`       // it also takes bonds that have opened, or are about to
	Member   ledger.MemberID             `json:"member,omitzero"`        // whom a Return clears
	Deducted map[ledger.AccountID]uint64 `json:"deductedSats,omitempty"` // left to a later order; only release 0.4.0 sets it
	Custody  uint64                      `json:"custodySats,omitempty"`  // for Excess: all coins in custody at or since the snapshot
	Payments []Payment                   `json:"payments,omitempty"`     // the outputs, without the last one, which commits to them
	Earlier  []*Order                    `json:"earlier,omitempty"`      // the confirmed orders before this one
}

// The purposes of an order.
const (
	Slash  = "slash"  // pays depositors from all bonds
	Roll   = "roll"   // renews a member's bonds
	Return = "return" // pays a cleared operator from the surplus above all claims
	Excess = "excess" // pays every operator what exceeds their share of the damage
)

// Payment is one output of an order. Without an account or a member, it is a renewed bond or the
// remainder that guardians keep for later claims.
type Payment = compensation.Payment

// committed reports whether the order's transaction ends with a commitment to the order file.
func (o *Order) committed() bool { return o.Root != ledger.Hash{} }

var (
	errNothingToClaimFrom = errors.New("this guardian has no snapshot of the ledger yet: run coffer guardian watch, or copy the directory in which it runs")
	errNoTheftFound       = errors.New("this guardian has not found a theft: run coffer guardian watch, or declare one with coffer guardian judge")
	errNoBonds            = errors.New("there are no bonds for the order to spend")
	errNotFinal           = errors.New("is not final yet")
	errOldEvidence        = errors.New("no order can take the bonds of guardians who were appointed after the theft")
)

// BondSet is a set of guardians that holds or has held bonds. Each order spends the coins of one set.
type BondSet struct {
	Terms   address.BondTerms
	Address string // of the set's remainders, which identifies it
	Sats    uint64 // of its unspent bonds
}

// BondSets returns the sets of guardians, the current one first.
func (g *Guardian) BondSets() (sets []BondSet, err error) {
	if g.books == nil {
		return nil, errNothingToClaimFrom
	}
	r, err := g.knownBonds()
	if err != nil {
		return nil, err
	}
	for _, c := range r.Bonds {
		set := BondSet{Terms: c.Terms.Kept()}
		if slices.ContainsFunc(sets, func(s BondSet) bool { return sameGuardians(s.Terms, c.Terms) }) {
			continue
		}
		if set.Address, err = addressOf(g.books, set.Terms); err != nil {
			return nil, err
		}
		if set.Sats = compensation.Sum(r.unspent(set.Terms)); sameGuardians(set.Terms, currentGuardians(g.books)) {
			sets = slices.Insert(sets, 0, set)
		} else {
			sets = append(sets, set)
		}
	}
	return sets, nil
}

// newOrder follows Bitcoin, and returns the first order that create makes for one of the BondSets. By default,
// it skips the sets of which this guardian is no member.
func (g *Guardian) newOrder(ctx context.Context, create func(*bondRecord, address.BondTerms) (*Order, []Payment, error)) (*Order, []Payment, error) {
	if g.books == nil {
		return nil, nil, errNothingToClaimFrom
	}
	r, err := g.followBonds(ctx)
	if err != nil {
		return nil, nil, err
	}
	sets, err := g.BondSets()
	if err != nil {
		return nil, nil, err
	}
	key, keyErr := g.Key()
	failure := errNoBonds
	var oldEvidence error // Reported beside the failure of another set, because it says what to do.
	for _, set := range sets {
		if foreign := keyErr == nil && !slices.Contains(set.Terms.Guardians, key); g.OnlySet != set.Address && (foreign || g.OnlySet != "") {
			continue
		}
		o, pays, err := create(r, set.Terms)
		if err == nil {
			return o, pays, nil
		}
		if errors.Is(err, errOldEvidence) {
			oldEvidence = err
		} else if errors.Is(failure, errNoBonds) && !errors.Is(failure, errNotFinal) {
			failure = err
		}
	}
	if oldEvidence != nil {
		failure = fmt.Errorf("%w; %w", failure, oldEvidence)
	}
	return nil, nil, failure
}
