package guardian

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// NewReturn creates the order that returns the bonds of a member whom the guardians have cleared of
// a theft. It pays only from the surplus above all claims, and takes all other bonds as a slash does.
func (g *Guardian) NewReturn(ctx context.Context, member ledger.MemberID) (*Order, []Payment, error) {
	return g.newSeizure(ctx, Return, func(o *Order, e *estate, r *bondRecord) error {
		owed, err := e.unreturned(member)
		if err != nil {
			return err
		}
		o.Member, o.Fee = member, proposedFee(e.books, r, e.size(len(owed)))
		o.Payments, o.Part, err = e.returnBonds(member, o.Fee)
		return err
	})
}

// MemberNamed returns the current or former member with that name.
func (g *Guardian) MemberNamed(name string) (ledger.MemberID, bool) {
	if g.books == nil {
		return ledger.MemberID{}, false
	}
	for _, e := range slices.Backward(g.books.Epochs) {
		if i := slices.IndexFunc(e.Members, func(m ledger.Member) bool { return m.Name == name }); i >= 0 {
			return e.Members[i].ID, true
		}
	}
	return ledger.MemberID{}, false
}

// unreturned returns how much of a member's bonds the guardians have taken and not returned,
// including this order's inputs. Its keys are the BIP-86 addresses of the operator's keys.
func (e *estate) unreturned(member ledger.MemberID) (map[string]uint64, error) {
	network, err := bitcoinNetwork(e.books)
	if err != nil {
		return nil, err
	}
	taken := slices.Clone(e.inputs)
	var returned []Payment
	cleared := map[ledger.MemberID]bool{member: true}
	for _, p := range e.history.past {
		if !sameGuardians(p.set, e.set) {
			continue
		}
		taken = append(taken, p.inputs...)
		for _, pay := range p.Payments {
			if p.committed() && pay.Member != (ledger.MemberID{}) {
				returned, cleared[pay.Member] = append(returned, pay), true
			}
		}
	}
	// A theft needs m members, so at least m bonds must be lost for theft to be unprofitable.
	if epoch := e.books.Epoch(); len(cleared) > len(epoch.Members)-epoch.M {
		return nil, fmt.Errorf("guardians can clear at most %d of the %d members, because a theft needs the other %d", len(epoch.Members)-epoch.M, len(epoch.Members), epoch.M)
	}
	owed := map[string]uint64{}
	for _, c := range taken {
		if !c.isBond() || c.Member != member {
			continue
		}
		key, err := hex.DecodeString("02" + c.Terms.Operator) // An x-only key denotes the point with an even y.
		if err != nil {
			return nil, err
		}
		to, err := address.P2TR(network, key)
		if err != nil {
			return nil, err
		}
		owed[to] += c.Sats
	}
	for _, pay := range returned {
		if pay.Member == member {
			owed[pay.To] = less(owed[pay.To], pay.Sats)
		}
	}
	maps.DeleteFunc(owed, func(_ string, sats uint64) bool { return sats < dust })
	if len(owed) == 0 {
		return nil, errors.New("the member has no bond that is still to be returned")
	}
	return owed, nil
}

// returnBonds returns the outputs of a return, and its Part.
func (e *estate) returnBonds(member ledger.MemberID, fee uint64) ([]Payment, uint64, error) {
	owed, err := e.unreturned(member)
	if err != nil {
		return nil, 0, err
	}
	if err := e.checkFee(fee, len(owed)); err != nil {
		return nil, 0, err
	}
	// Bonds that do not fit into this order are not counted, because they could still open.
	left := sumSats(e.inputs) - fee
	surplus := less(left, less(e.claims.total, e.paidTotal))
	var pays []Payment
	for _, to := range slices.Sorted(maps.Keys(owed)) {
		if sats := min(owed[to], surplus); sats >= dust {
			pays = append(pays, Payment{Member: member, To: to, Sats: sats})
			left, surplus = left-sats, surplus-sats
		}
	}
	if len(pays) == 0 {
		return nil, 0, errors.New("the bonds leave no surplus above all claims, so nothing can be returned")
	}
	pays, err = e.withRemainder(pays, left)
	return pays, e.claims.total, err
}
