package guardian

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/btcsuite/btcd/btcutil/psbt"

	"github.com/coffer-network/coffer/ledger"
)

var (
	errOrderDiffers   = errors.New("the order's transaction differs from the one that this guardian computes")
	errOrderConfirmed = errors.New("the order is already confirmed")
)

// checkedOrder is an order as this guardian has recomputed it.
type checkedOrder struct {
	packet *psbt.Packet // with the valid signatures of the order file
	coins  []coin
	pays   []Payment
	look   uint64 // Bitcoin height of the guardian's last look
	// continues is set if an earlier order of the same guardians has confirmed since the snapshot.
	continues bool
}

// check recomputes an order from the guardian's directory, and refuses any that differs. It needs
// no chain node.
func (g *Guardian) check(o *Order) (*checkedOrder, error) {
	if g.books == nil {
		return nil, errNothingToClaimFrom
	}
	k, err := decodeOrder(o)
	if err != nil {
		return nil, err
	}
	r, err := g.knownBonds()
	if err != nil {
		return nil, err
	}
	if r.Spends[outpoints(k.tx)[0]].TxID == k.txid {
		return nil, errOrderConfirmed
	}
	c := &checkedOrder{look: r.Height}
	switch {
	case o.Why == Roll && !o.committed():
		c.coins, c.pays, err = g.checkRoll(o, k.tx, r)
	case o.Why == Slash || (o.Why == Return || o.Why == Excess) && o.committed():
		err = g.checkSeizure(k, r, c)
	default:
		err = fmt.Errorf("the file is not a valid order of the kind %.20q", o.Why)
	}
	if err != nil {
		return nil, err
	}
	if c.packet, err = o.unsigned(g.books, c.coins, c.pays); err != nil {
		return nil, err
	}
	if c.packet.UnsignedTx.TxHash().String() != k.txid {
		return nil, errOrderDiffers
	}
	return c, c.copySignatures(o)
}

// checkSeizure fills in the coins that a slash or a return must spend, and what it must pay.
func (g *Guardian) checkSeizure(k knownOrder, r *bondRecord, checked *checkedOrder) error {
	if _, err := g.Theft(); err != nil {
		return errNoTheftFound
	}
	known, err := g.knownOrders(k.Earlier)
	if err != nil {
		return err
	}
	inputs := outpoints(k.tx)
	h := newHistory(g.books, r, slices.DeleteFunc(known, func(other knownOrder) bool { return other.txid == k.txid }), inputs)
	for _, name := range inputs {
		if s, spent := h.spends[name]; spent {
			return fmt.Errorf("coin %s was already spent by transaction %s", name, s.TxID)
		}
		if _, ok := h.coins[name]; !ok {
			return fmt.Errorf("coin %s is neither a bond nor the remainder of a known order: run coffer guardian watch --once, or pass the earlier order file with --after", name)
		}
	}
	set := h.coins[inputs[0]].Terms.Kept()
	var e *estate
	if k.committed() {
		e, err = g.estateFor(k.Order, h, set)
	} else { // Releases up to 0.3.0 knew only the bonds in their snapshot.
		e, err = g.newEstate(h, set, ledger.Hash{}, func(c coin) bool { _, ok := g.books.External.Get(c.Outpoint); return ok })
	}
	if err != nil {
		return err
	}
	for _, c := range e.Inputs {
		if !slices.Contains(inputs, c.Outpoint) {
			return fmt.Errorf("the order omits the coin %s, and it must take all bonds", c.Outpoint)
		}
	}
	checked.coins = e.Inputs
	checked.continues = slices.ContainsFunc(h.past, func(p pastOrder) bool {
		return sameGuardians(p.set, set) && bitcoinTip(g.books) < p.height && p.height <= r.Height
	})
	if !k.committed() {
		checked.pays, err = e.legacyPayments(k)
		return err
	}
	if k.Why == Excess {
		custody, err := g.custodySince(e.books, k.Height)
		if err != nil {
			return err
		}
		if k.Custody < custody-custody/100 { // The tolerance keeps small deposits from invalidating every order.
			return fmt.Errorf("the order assumes that coins worth %d sats were in custody, but this guardian has seen %d: let this guardian create the order", k.Custody, custody)
		}
	}
	var part uint64
	checked.pays, part, err = e.payments(k.Order)
	switch {
	case err != nil:
		return err
	case part != k.Part:
		return fmt.Errorf("the order covers %d sats of the claims, but this guardian computes %d", k.Part, part)
	case !maps.Equal(k.Prices, closingPrices(e.books)) || !slices.Equal(checked.pays, k.Payments):
		return errOrderDiffers
	}
	return nil
}
