package guardian

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Order is a Bitcoin transaction that guardians sign one after the other. Each guardian recomputes
// the transaction from their own records, and signs nothing else.
type Order struct {
	Why      string          `json:"why"` // Slash, Roll or Return
	Requests []ledger.Intent `json:"requests,omitempty"`
	Fee      uint64          `json:"feeSats"`
	Part     uint64          `json:"partSats,omitempty"` // how much of all claims the bonds cover
	PSBT     string          `json:"psbt"`

	// Renewals and the orders of releases up to 0.3.0 have none of the following fields.

	Root     ledger.Hash                 `json:"root,omitzero"`          // of the closing snapshot
	Prices   map[string]fixed.Int        `json:"prices,omitempty"`       // in that snapshot, by asset, USD · 10⁸
	Height   uint64                      `json:"height,omitempty"`       // the order takes the bonds that were final at this Bitcoin height
	Opened   bool                        `json:"opened,omitempty"`       // it also takes bonds that have opened, or are about to
	Member   ledger.MemberID             `json:"member,omitzero"`        // whom a Return clears
	Deducted map[ledger.AccountID]uint64 `json:"deductedSats,omitempty"` // for payouts after the snapshot
	Payments []Payment                   `json:"payments,omitempty"`     // the outputs, without the last one, which commits to them
	Earlier  []*Order                    `json:"earlier,omitempty"`      // the confirmed orders before this one
}

// The purposes of an order.
const (
	Slash  = "slash"  // pays depositors from all bonds
	Roll   = "roll"   // renews a bond at its own address
	Return = "return" // pays a cleared operator from the surplus above all claims
)

// Payment is one output of an order. Without an account or a member, it is a renewed bond or the
// remainder that guardians keep for later claims.
type Payment struct {
	Account ledger.AccountID `json:"account,omitempty"`
	To      string           `json:"to"`
	Sats    uint64           `json:"sats"`
	Fee     uint64           `json:"feeSats,omitempty"` // the account's share of the network fee, in addition to Sats
	Member  ledger.MemberID  `json:"member,omitzero"`   // whose bond is returned
}

func (p Payment) isRemainder() bool { return p.Account == "" && p.Member == ledger.MemberID{} }

// committed reports whether the order's transaction ends with a commitment to the order file.
func (o *Order) committed() bool { return o.Root != ledger.Hash{} }

var (
	errNothingToClaimFrom = errors.New("this guardian has no snapshot of the ledger yet: run coffer guardian watch, or copy the directory in which it runs")
	errNoTheftFound       = errors.New("this guardian has not found a theft: run coffer guardian watch, or declare one with coffer guardian judge")
	errNoBonds            = errors.New("there are no bonds for the order to spend")
	errOldEvidence        = errors.New("no order can take the bonds of guardians who were appointed after the theft")
)

// newOrder follows Bitcoin, and returns the first order that create makes for a set of guardians.
// It tries the current set before former ones, and skips the sets of which this guardian is no member.
func (g *Guardian) newOrder(ctx context.Context, create func(*bondRecord, address.BondTerms) (*Order, []Payment, error)) (*Order, []Payment, error) {
	if g.books == nil {
		return nil, nil, errNothingToClaimFrom
	}
	r, err := g.followBonds(ctx)
	if err != nil {
		return nil, nil, err
	}
	sets := []address.BondTerms{currentGuardians(g.books)}
	for _, c := range r.Bonds {
		if !slices.ContainsFunc(sets, func(s address.BondTerms) bool { return sameGuardians(s, c.Terms) }) {
			sets = append(sets, c.Terms.Kept())
		}
	}
	key, keyErr := g.Key() // A directory without a key can prepare an order for any set.
	failure := errNoBonds
	var oldEvidence error // Reported beside the failure of another set, because it says what to do.
	for _, set := range sets {
		if keyErr == nil && !slices.Contains(set.Guardians, key) {
			continue
		}
		o, pays, err := create(r, set)
		if err == nil {
			return o, pays, nil
		}
		if errors.Is(err, errOldEvidence) {
			oldEvidence = err
		} else if errors.Is(failure, errNoBonds) {
			failure = err
		}
	}
	if oldEvidence != nil {
		failure = fmt.Errorf("%w; %w", failure, oldEvidence)
	}
	return nil, nil, failure
}
