package guardian

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// maxRootAge is how much older than a signer's own snapshot the snapshot of an order may be.
// Guardians look at different moments, so their last sound snapshots differ slightly.
const maxRootAge = 10 * time.Minute

// orderBlocks is the time that an order has to be signed and confirmed: a day for each.
const orderBlocks = 2 * dayBlocks

// estate holds the funds that one set of guardians has for its next slash or return, and its past payments.
//
// Every order computes the same totals from the whole history, and pays each account the difference between its
// share and what it has received. An order that leaves out a claim or a recent bond, or that pays too little,
// therefore reduces nobody's share: the next order pays the rest.
type estate struct {
	history *orderHistory
	set     address.BondTerms
	root    ledger.Hash
	books   *ledger.State // the state under root
	claims  claimTable

	inputs []coin
	funds  uint64 // the inputs, and the bonds that do not fit into this order

	paid          map[ledger.AccountID]uint64 // by this set, including the accounts' shares of fees
	paidTotal     uint64
	paidElsewhere map[ledger.AccountID]uint64 // by other sets
	compensated   bool                        // some set has paid a claim since the snapshot
}

// newEstate selects the inputs of an order. If the order names no root, it uses that of the earlier
// orders, or else that of the guardian's snapshot.
func (g *Guardian) newEstate(h *orderHistory, set address.BondTerms, root ledger.Hash, takes func(coin) bool) (*estate, error) {
	e := &estate{history: h, set: set, paid: map[ledger.AccountID]uint64{}, paidElsewhere: map[ledger.AccountID]uint64{}}
	coins := slices.DeleteFunc(h.unspent(set), func(c coin) bool { return c.isBond() && !takes(c) })
	if len(coins) == 0 {
		return nil, errNoBonds
	}
	if err := g.checkEvidenceCovers(h, set); err != nil {
		return nil, err
	}
	earlierRoot := e.earlierRoot()
	if e.root = cmp.Or(root, earlierRoot, g.cert.Approval.Root); e.root != cmp.Or(earlierRoot, e.root) {
		return nil, fmt.Errorf("the order uses the snapshot %s, but the earlier orders used %s", e.root, earlierRoot)
	}
	var err error
	if e.books, err = g.booksAt(e.root); err == nil && less(g.books.Millis, e.books.Millis) > uint64(maxRootAge.Milliseconds()) {
		err = fmt.Errorf("the snapshot %s is more than %s older than this guardian's", e.root, maxRootAge)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: let the guardian with the oldest snapshot create the order, or agree on one with coffer guardian accept", err)
	}
	if e.selectInputs(coins); len(e.inputs) == 0 {
		return nil, errNoBonds
	}
	if err := h.checkComplete(e.inputs); err != nil {
		return nil, err
	}
	if e.claims, err = g.claimsIn(e.books); err != nil {
		return nil, err
	}
	if e.claims.incomplete != nil {
		return nil, e.claims.incomplete
	}
	e.addPastPayments()
	return e, nil
}

// checkEvidenceCovers fails for a set that was appointed after the theft in the guardian's evidence,
// once the guardian has accepted a snapshot from after a slash. That snapshot knows the new set, and
// the old evidence is never withdrawn, so a late claim would otherwise take the new bonds.
func (g *Guardian) checkEvidenceCovers(h *orderHistory, set address.BondTerms) error {
	var slashed uint64 // height of the last order that the snapshot follows
	for _, p := range h.past {
		if p.height <= bitcoinTip(g.books) {
			slashed = max(slashed, p.height)
		}
	}
	renewals := h.renewals()
	for name, s := range h.spends { // A guardian who did not sign an order may lack its file.
		if c, ok := h.coins[name]; ok && c.lockedAt(s.Height) && !renewals[renewalKey(s.TxID, c)] && s.Height <= bitcoinTip(g.books) {
			slashed = max(slashed, s.Height)
		}
	}
	if slashed == 0 {
		return nil
	}
	_, snapshot, err := readEvidence(g.at(theftFile))
	if err != nil {
		return err
	}
	closing, _, err := ledger.ReadCertifiedBooks(bytes.NewReader(snapshot), g.Genesis)
	if err != nil {
		return fmt.Errorf("%s: %w", g.at(theftFile), err)
	}
	if bitcoinTip(closing) < slashed && appointedAfter(closing, set) {
		return fmt.Errorf("%w in %s; if there is a new theft, delete that file, and let the watcher write a new one or run coffer guardian judge", errOldEvidence, g.at(theftFile))
	}
	return nil
}

// registeredOperators returns the operator keys that have a bond address with a set of guardians.
func registeredOperators(books *ledger.State, set address.BondTerms) map[string]bool {
	registered := map[string]bool{}
	for _, v := range books.Vouchers.All() {
		if sameGuardians(v.Terms, set) {
			registered[v.Terms.Operator] = true
		}
	}
	return registered
}

func appointedAfter(books *ledger.State, set address.BondTerms) bool {
	return len(registeredOperators(books, set)) == 0 && !sameGuardians(set, currentGuardians(books))
}

// selectInputs takes the remainders and the largest bonds.
//
// A bond whose address was registered after the snapshot counts only if the order spends it.
// Otherwise thieves could invalidate each order by registering another address that they have funded.
func (e *estate) selectInputs(coins []coin) {
	if appointedAfter(e.books, e.set) {
		return // Its bonds never covered these claims.
	}
	registered := registeredOperators(e.books, e.set)
	var bonds []coin
	for _, c := range coins {
		switch named := e.history.named; {
		case !c.isBond():
			e.inputs = append(e.inputs, c)
		case registered[c.Terms.Operator] || named == nil || slices.Contains(named, c.Outpoint):
			bonds = append(bonds, c)
		}
	}
	taken := largest(bonds, maxBondInputs)
	e.inputs = append(e.inputs, taken...)
	sortInputs(e.inputs)
	e.funds = sumSats(e.inputs)
	for _, c := range bonds[len(taken):] {
		if registered[c.Terms.Operator] {
			e.funds += c.Sats
		}
	}
}

// earlierRoot returns the root that this set's orders have used since the guardian's snapshot. Later
// orders must use it too, or supply that moved between two snapshots could be claimed in both.
func (e *estate) earlierRoot() (root ledger.Hash) {
	for _, p := range e.history.past {
		if sameGuardians(p.set, e.set) && p.committed() && p.height > bitcoinTip(e.history.books) {
			root = p.Root
		}
	}
	return root
}

// addPastPayments sums the history by account.
//
// A settlement has already taken an order's payments off the claims in the snapshot. Those of this
// set are added back, so that everybody's share stays what it was, and those of other sets are skipped.
func (e *estate) addPastPayments() {
	for _, p := range e.history.past {
		own := sameGuardians(p.set, e.set)
		_, settled := e.books.Settled.Get(p.txid)
		pays := p.Payments
		if !own || !p.committed() {
			pays = p.requestedPayments(e.books)
		}
		for _, pay := range pays {
			if pay.Account == "" {
				continue
			}
			e.compensated = e.compensated || p.height > bitcoinTip(e.books)
			switch {
			case own:
				e.paid[pay.Account] += pay.Sats + pay.Fee
				e.paidTotal += pay.Sats + pay.Fee
				if settled {
					e.claims.of[pay.Account] += pay.Sats
					e.claims.total += pay.Sats
				}
			case !settled:
				e.paidElsewhere[pay.Account] += pay.Sats
			}
		}
	}
}

// estateFor is newEstate for the bonds that were final at an order's height.
func (g *Guardian) estateFor(o *Order, h *orderHistory, set address.BondTerms) (*estate, error) {
	if less(o.Height, h.height) > dayBlocks {
		return nil, fmt.Errorf("the order names Bitcoin block %d, but this guardian has read only up to block %d: run coffer guardian watch --once", o.Height, h.height)
	}
	p, _ := g.books.Chain(ledger.Bitcoin)
	final := func(c coin) bool { return c.Height+p.Final <= o.Height+1 }
	renewals := h.renewals()
	for _, c := range h.unspent(set) {
		if renewals[renewalKey(c.txid(), c)] && !final(c) {
			return nil, fmt.Errorf("the renewal %s is not final yet: create the order after Bitcoin block %d", c.txid(), c.Height+p.Final-1)
		}
	}
	return g.newEstate(h, set, o.Root, func(c coin) bool { return final(c) && (o.Opened || c.lockedAt(o.Height+orderBlocks)) })
}

// draft completes an order, except for its payments, from the guardian's own view of Bitcoin.
func (g *Guardian) draft(o *Order, r *bondRecord, set address.BondTerms) (*estate, error) {
	if _, err := g.Theft(); err != nil {
		return nil, errNoTheftFound
	}
	known, err := g.knownOrders(nil)
	if err != nil {
		return nil, err
	}
	o.Height = r.Height
	e, err := g.estateFor(o, newHistory(g.books, r, known, nil), set)
	if err != nil {
		return nil, err
	}
	o.Root, o.Prices, o.Earlier = e.root, closingPrices(e.books), e.history.carried()
	return e, nil
}

// newSeizure creates a slash or a return, whose fee and payments pay fills in.
//
// An operator can invalidate an order by spending an opened bond in it, and can repeat that with
// many small coins. Opened bonds are therefore taken only when nothing more can be paid without them.
func (g *Guardian) newSeizure(ctx context.Context, why string, pay func(*Order, *estate, *bondRecord) error) (*Order, []Payment, error) {
	return g.newOrder(ctx, func(r *bondRecord, set address.BondTerms) (*Order, []Payment, error) {
		var err error
		for _, opened := range []bool{false, true} {
			o := &Order{Why: why, Opened: opened}
			var e *estate
			if e, err = g.draft(o, r, set); err != nil {
				continue
			}
			if err = pay(o, e, r); err == nil {
				return o, o.Payments, o.encode(e.books, e.inputs, o.Payments)
			}
		}
		return nil, nil, err
	})
}

// size returns the size of an order with that many payments, a remainder and a commitment.
func (e *estate) size(payments int) uint64 { return virtualSize(e.inputs, payments+2) }

// checkFee fails if the fee is too high for an order with that many payments.
func (e *estate) checkFee(fee uint64, payments int) error {
	if fee >= sumSats(e.inputs) {
		return errors.New("what is left of the bonds does not cover the network fee")
	}
	return checkOrderFee(e.books, fee, e.size(payments))
}

// withRemainder appends the output that the guardians keep. Dust goes to the miners.
func (e *estate) withRemainder(pays []Payment, sats uint64) ([]Payment, error) {
	if sats < dust {
		return pays, nil
	}
	kept, err := addressOf(e.books, e.set)
	return append(slices.Clip(pays), Payment{To: kept, Sats: sats}), err
}

// proportion returns ⌊amount · part / whole⌋. part must not exceed whole.
func proportion(amount, part, whole uint64) uint64 {
	if whole == 0 {
		return 0
	}
	hi, lo := bits.Mul64(amount, part)
	quotient, _ := bits.Div64(hi, lo, whole)
	return quotient
}
