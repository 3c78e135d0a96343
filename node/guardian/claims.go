package guardian

import (
	"github.com/coffer-network/coffer/ledger"
)

// Claims returns what each account is owed, in satoshi: its claim in the guardian's snapshot, less
// the payouts that it has received since. Payments from the bonds are not deducted.
func (g *Guardian) Claims() (map[ledger.AccountID]uint64, error) {
	if g.books == nil {
		return nil, errNothingToClaimFrom
	}
	c, err := g.claimsIn(g.books)
	if err != nil {
		return nil, err
	}
	for id, d := range c.deductions {
		if claim, ok := c.of[id]; ok {
			c.of[id] = less(claim, d.paid)
		}
	}
	return c.of, nil
}

// claimTable holds the claims of one snapshot, in satoshi.
type claimTable struct {
	of         map[ledger.AccountID]uint64
	total      uint64
	deductions map[ledger.AccountID]deduction
	incomplete error // why the deductions cannot be relied on for an order, or nil
}

func (g *Guardian) claimsIn(closing *ledger.State) (claimTable, error) {
	list, err := closing.Claims()
	if err != nil {
		return claimTable{}, err
	}
	c := claimTable{of: make(map[ledger.AccountID]uint64, len(list))}
	for _, claim := range list {
		c.of[claim.Account] = claim.Sats
		c.total += claim.Sats
	}
	latest, err := g.withArchived(closing, g.latest())
	if err != nil {
		return claimTable{}, err
	}
	c.incomplete = g.checkDeductible(latest)
	c.deductions, err = g.deductions(closing, latest.State)
	return c, err
}

// less returns a − b, or 0 if b is larger.
func less(a, b uint64) uint64 { return a - min(a, b) }
