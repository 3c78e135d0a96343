package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

// NewHandover creates the order that renews a member's bonds, so that they count for another 60 days. It also works after a
// theft, where it keeps bonds from opening during a dispute. Unless to is zero, it pays the bonds of former guardians to the
// present ones, whom to names.
func (g *Guardian) NewHandover(ctx context.Context, member ledger.MemberID, to address.BondTerms) (*Order, []Payment, error) {
	return g.newOrder(ctx, func(r *bondRecord, set address.BondTerms) (*Order, []Payment, error) {
		coins := slices.DeleteFunc(r.unspent(set), func(c coin) bool { return c.Member != member })
		if len(coins) == 0 || sameGuardians(set, to) {
			return nil, nil, fmt.Errorf("%w: the member has no external bond that this guardian can renew or still has to hand over", errNoBonds)
		}
		// With an opened coin in the order, the operator could prevent the renewal of the others.
		if locked := slices.DeleteFunc(slices.Clone(coins), func(c coin) bool { return !c.LockedAt(r.Height + 1) }); len(locked) > 0 {
			coins = locked
		}
		// The oldest coins open first. If there are too many, the next renewal takes the others.
		slices.SortStableFunc(coins, func(a, b coin) int { return cmp.Compare(a.Height, b.Height) })
		coins = coins[:min(len(coins), maxBondInputs)]
		sortInputs(coins)
		pays, err := g.renewals(coins, to, 0)
		if err != nil {
			return nil, nil, err
		}
		o := &Order{Why: Roll, Guardians: to.Guardians, Quorum: to.Quorum, Fee: proposedFee(g.books, r, compensation.VirtualSize(coins, len(pays)))}
		if pays, err = g.renewals(coins, to, o.Fee); err != nil {
			return nil, nil, err
		}
		return o, pays, o.encode(g.books, coins, pays)
	})
}

// checkRoll returns the coins that a renewal spends, and what it must pay.
func (g *Guardian) checkRoll(o *Order, tx *wire.MsgTx, r *bondRecord) ([]coin, []Payment, error) {
	var coins []coin
	for _, name := range outpoints(tx) {
		i := slices.IndexFunc(r.Bonds, func(c coin) bool { return c.Outpoint == name })
		if _, spent := r.Spends[name]; i < 0 || spent {
			return nil, nil, fmt.Errorf("coin %s was not an unspent bond at this guardian's last look", name)
		}
		coins = append(coins, r.Bonds[i])
	}
	pays, err := g.renewals(coins, o.successors(), o.Fee)
	return coins, pays, err
}

func (o *Order) successors() address.BondTerms {
	return address.BondTerms{Guardians: o.Guardians, Quorum: o.Quorum}
}

// renewedAt returns the address of a bond under the named guardians, or its own address if none are named.
func (g *Guardian) renewedAt(c coin, to address.BondTerms) (string, error) {
	if len(to.Guardians) == 0 {
		return addressOf(g.books, c.Terms)
	}
	if !sameGuardians(to, currentGuardians(g.books)) {
		return "", errors.New("the named guardians and quorum are not those in this guardian's snapshot: check them, and wait until their vote has taken effect")
	}
	to.Operator = c.Terms.Operator
	at, err := addressOf(g.books, to)
	if v, _ := g.books.Vouchers.Get(at); err == nil && v.Member != c.Member {
		err = fmt.Errorf("the new bond address is not registered to the member: its operator must run coffer bond script %s", to.Operator)
	}
	return at, err
}

// renewals returns the outputs that renew the coins. Each coin bears an equal part of the fee.
func (g *Guardian) renewals(coins []coin, to address.BondTerms, fee uint64) ([]Payment, error) {
	renewed := map[string]uint64{}
	unpaid := fee
	for i, c := range coins {
		if c.Member != coins[0].Member || !sameGuardians(c.Terms, coins[0].Terms) {
			return nil, errors.New("a renewal must spend the bonds of one member and one set of guardians")
		}
		at, err := g.renewedAt(c, to)
		if err != nil {
			return nil, err
		}
		share := unpaid / uint64(len(coins)-i)
		renewed[at] += less(c.Sats, share)
		unpaid -= share
	}
	if !g.books.MaySay(coins[0].Member, ledger.KindBondKey) {
		return nil, errors.New("the bond belongs to a former member, and is not renewed so that its operator can take it back")
	}
	var pays []Payment
	for _, at := range slices.Sorted(maps.Keys(renewed)) {
		if renewed[at] < ledger.MinBondSats {
			return nil, fmt.Errorf("after the fee, %s would hold less than the smallest bond of %d sats: send another bond to that address first", at, ledger.MinBondSats)
		}
		pays = append(pays, Payment{To: at, Sats: renewed[at]})
	}
	return pays, checkOrderFee(g.books, fee, compensation.VirtualSize(coins, len(pays)))
}
