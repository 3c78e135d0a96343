package compensation

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// forfeitPercent is what any m operators forfeit together, as a part of the damage. The margin
// allows for distorted prices and for fees.
const forfeitPercent = 125

// Cleared returns the unreturned bonds of a member whom the guardians have cleared of the theft.
func (e Estate) Cleared(member ledger.MemberID) ([]Payment, error) {
	cleared := map[ledger.MemberID]bool{member: true}
	for _, p := range e.Past {
		for _, pay := range p.Payments {
			if p.Clears {
				cleared[pay.Member] = true
			}
		}
	}
	maps.DeleteFunc(cleared, func(m ledger.MemberID, _ bool) bool { // Such an operator had no key share.
		return !slices.ContainsFunc(e.Epochs, func(epoch ledger.Epoch) bool { return epoch.Has(m) })
	})
	if epoch := e.Epochs[len(e.Epochs)-1]; len(cleared) > len(epoch.Members)-epoch.M {
		return nil, fmt.Errorf("guardians can clear at most %d of the %d members, because a theft needs the other %d", len(epoch.Members)-epoch.M, len(epoch.Members), epoch.M)
	}
	bonds, err := e.unreturned(func(Past) bool { return true })
	if bonds = slices.DeleteFunc(bonds, func(b Payment) bool { return b.Member != member || b.Sats < dust }); len(bonds) == 0 {
		return nil, cmp.Or(err, errors.New("the member has no bond that is still to be returned"))
	}
	return bonds, nil
}

// Excess returns the part of each operator's bonds that exceeds their forfeit. custody is the value of all coins that
// were in custody at or since the snapshot. The claims alone do not bound the damage, because thieves can freeze an
// early snapshot and steal later deposits.
func (e Estate) Excess(custody uint64) ([]Payment, error) {
	bonds, err := e.unreturned(func(p Past) bool { return p.Recent }) // An earlier theft's forfeit does not pay for this one.
	if err != nil {
		return nil, err
	}
	held := map[ledger.MemberID]uint64{}
	for _, b := range bonds {
		held[b.Member] += b.Sats
	}
	forfeit := e.forfeit(max(e.tally().claimed, custody), held)
	var excess []Payment
	for _, b := range bonds {
		if b.Sats = min(b.Sats, less(held[b.Member], forfeit)); b.Sats >= dust {
			held[b.Member] -= b.Sats
			excess = append(excess, b)
		}
	}
	if len(excess) == 0 {
		return nil, fmt.Errorf("no bond exceeds the %d sats that each operator forfeits", forfeit)
	}
	return excess, nil
}

// forfeit returns how much of each operator's bonds the guardians keep. That is forfeitPercent/m of the damage if every
// member has as much. Otherwise the larger bonds make up for the smaller ones, or thieves would put all their bonds
// under one name and get most of them back.
func (e Estate) forfeit(damage uint64, held map[ledger.MemberID]uint64) (sats uint64) {
	for _, epoch := range slices.Concat(e.Epochs, e.Later) {
		var bonds []uint64
		for _, m := range epoch.Members {
			if !e.wasCleared(m.ID) {
				bonds = append(bonds, held[m.ID])
			}
		}
		slices.Sort(bonds)
		open := (min(damage, AllSats)*forfeitPercent + 99) / 100
		for i, bond := range bonds[:min(epoch.M, len(bonds))] {
			others := uint64(epoch.M - i)
			sats, open = max(sats, (open+others-1)/others), less(open, bond)
		}
	}
	return sats
}

// AllSats is the number of all satoshis. It caps a damage, so that sums cannot overflow.
const AllSats = 21_000_000 * 100_000_000

func (e Estate) wasCleared(member ledger.MemberID) bool {
	return slices.ContainsFunc(e.Past, func(p Past) bool {
		return p.Own && p.Recent && p.Clears && slices.ContainsFunc(p.Payments, func(pay Payment) bool { return pay.Member == member })
	})
}

// unreturned returns what this order and the selected earlier ones have taken and not returned, as payments to the
// BIP-86 addresses of the operators' keys.
func (e Estate) unreturned(selected func(Past) bool) ([]Payment, error) {
	taken, returned := slices.Clone(e.Inputs), map[Payment]uint64{}
	for _, p := range e.Past {
		if p.Own && selected(p) {
			taken = append(taken, p.Inputs...)
			for _, pay := range p.Payments {
				returned[Payment{Member: pay.Member, To: pay.To}] += pay.Sats
			}
		}
	}
	sums := map[Payment]uint64{}
	for _, c := range slices.DeleteFunc(taken, func(c Coin) bool { return !c.IsBond() }) {
		key, keyErr := hex.DecodeString("02" + c.Terms.Operator) // An x-only key denotes the point with an even y.
		to, err := address.P2TR(e.Network, key)
		if err = cmp.Or(keyErr, err); err != nil {
			return nil, err
		}
		sums[Payment{Member: c.Member, To: to}] += c.Sats
	}
	var bonds []Payment
	for b, sats := range sums {
		b.Sats = less(sats, returned[b])
		bonds = append(bonds, b)
	}
	slices.SortFunc(bonds, func(a, b Payment) int { return cmp.Compare(a.To, b.To) }) // A key has one member per set.
	return bonds, nil
}

// Return returns the outputs of the order that pays the result of Cleared or Excess, as far as the inputs exceed all
// unpaid claims, and the total of the claims. Bonds that do not fit into the order could still open, and do not count.
func (e Estate) Return(owed []Payment, fee uint64) (pays []Payment, part uint64, err error) {
	t, left := e.tally(), less(Sum(e.Inputs), fee)
	surplus := less(left, less(t.claimed, t.paidTotal))
	for _, p := range owed {
		if p.Sats = min(p.Sats, surplus); p.Sats >= dust {
			pays = append(pays, p)
			left, surplus = left-p.Sats, surplus-p.Sats
		}
	}
	if len(pays) == 0 {
		return nil, 0, errors.New("the bonds leave no surplus above all claims, so nothing can be returned")
	}
	pays, err = e.withRemainder(pays, left)
	return pays, t.claimed, err
}
