package guardian

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

// maxRootAge is how much older than a signer's own snapshot the snapshot of an order may be.
// Guardians look at different moments, so their last sound snapshots differ slightly.
const maxRootAge = 10 * time.Minute

// orderBlocks is the time that an order has to be signed and confirmed: a day for each.
const orderBlocks = 2 * dayBlocks

// estate is the input of an order's calculation, with the records from which it was taken.
type estate struct {
	compensation.Estate
	history *orderHistory
	root    ledger.Hash
	books   *ledger.State // the state under root
}

// newEstate selects the inputs of an order. If the order names no root, it uses that of the earlier
// orders, or else that of the guardian's snapshot.
func (g *Guardian) newEstate(h *orderHistory, set address.BondTerms, root ledger.Hash, takes func(coin) bool) (*estate, error) {
	e := &estate{history: h, Estate: compensation.Estate{Guardians: set}}
	coins := slices.DeleteFunc(h.unspent(set), func(c coin) bool { return c.IsBond() && !takes(c) })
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
	if e.selectInputs(coins); len(e.Inputs) == 0 {
		return nil, errNoBonds
	}
	if err := h.checkComplete(e.Inputs); err != nil {
		return nil, err
	}
	if e.Network, err = bitcoinNetwork(e.books); err != nil {
		return nil, err
	}
	e.Epochs, e.Past = e.books.ExposedEpochs(), e.pastOrders()
	e.Later = g.latest().Epochs[min(len(e.books.Epochs), len(g.latest().Epochs)):]
	e.Claims, err = claimsIn(e.books)
	return e, err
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
		if c, ok := h.coins[name]; ok && c.LockedAt(s.Height) && !renewals[renewalKey(s.TxID, c)] && s.Height <= bitcoinTip(g.books) {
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
	if appointedAfter(e.books, e.Guardians) {
		return // Its bonds never covered these claims.
	}
	registered := registeredOperators(e.books, e.Guardians)
	var bonds []coin
	for _, c := range coins {
		switch named := e.history.named; {
		case !c.IsBond():
			e.Inputs = append(e.Inputs, c)
		case registered[c.Terms.Operator] || named == nil || slices.Contains(named, c.Outpoint):
			bonds = append(bonds, c)
		}
	}
	taken := largest(bonds, maxBondInputs)
	e.Inputs = append(e.Inputs, taken...)
	sortInputs(e.Inputs)
	for _, c := range bonds[len(taken):] {
		if registered[c.Terms.Operator] {
			e.Waiting += c.Sats
		}
	}
}

// earlierRoot returns the root that this set's orders have used since the guardian's snapshot. Later
// orders must use it too, or supply that moved between two snapshots could be claimed in both.
func (e *estate) earlierRoot() (root ledger.Hash) {
	for _, p := range e.history.past {
		if sameGuardians(p.set, e.Guardians) && p.committed() && p.height > bitcoinTip(e.history.books) {
			root = p.Root
		}
	}
	return root
}

// pastOrders returns the history. Of other guardians' orders, only the payments that the accounts requested count,
// and the clearings that this guardian has signed.
func (e *estate) pastOrders() (list []compensation.Past) {
	for _, p := range e.history.past {
		past := compensation.Past{
			Inputs: p.inputs, Payments: p.Payments, Own: sameGuardians(p.set, e.Guardians), Recent: p.height > bitcoinTip(e.books), Clears: p.Why == Return,
		}
		if _, past.Settled = e.books.Settled.Get(p.txid); !past.Own && (!past.Clears || !p.signed) || !p.committed() {
			past.Payments = p.requestedPayments(e.books)
		}
		list = append(list, past)
	}
	return list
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
		if renewals[renewalKey(c.TxID(), c)] && !final(c) {
			return nil, fmt.Errorf("the renewal %s %w: create the order after Bitcoin block %d", c.TxID(), errNotFinal, c.Height+p.Final-1)
		}
	}
	return g.newEstate(h, set, o.Root, func(c coin) bool { return final(c) && (o.Opened || c.LockedAt(o.Height+orderBlocks)) })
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
