package guardian

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// explainBlocks is about a week. For that long, guardians wait for the file of an unknown
// transaction that took bonds. The wait ends, because thieves may control another set of guardians.
const explainBlocks = 7 * dayBlocks

// pastOrder is an order that is confirmed, or without which the next order cannot confirm.
type pastOrder struct {
	knownOrder
	set    address.BondTerms
	inputs []coin
	height uint64 // of its block, or of the next block if it is unconfirmed
}

// orderHistory is the state of all bonds and remainders after the past orders.
type orderHistory struct {
	books  *ledger.State
	height uint64
	coins  map[string]coin // by outpoint, spent ones too
	spends map[string]coinSpend
	past   []pastOrder
	open   []knownOrder // from the guardian's directory, and not in past
	named  []string     // the inputs of the order that is being checked, or nil for a new order
}

// newHistory applies the known orders that Bitcoin has confirmed, and those whose remainder leads
// to the given inputs. A signer can therefore check an order whose predecessor confirmed after their
// last look: if that predecessor is not genuine, the order can never confirm either.
func newHistory(books *ledger.State, r *bondRecord, known []knownOrder, inputs []string) *orderHistory {
	h := &orderHistory{books: books, height: r.Height, named: inputs, coins: map[string]coin{}, spends: map[string]coinSpend{}}
	maps.Copy(h.spends, r.Spends)
	for _, c := range r.Bonds {
		h.coins[c.Outpoint] = c
	}
	ancestors := map[string]bool{}
	for queue := slices.Clone(inputs); len(queue) > 0; queue = queue[1:] {
		txid := ledger.DepositTransaction(queue[0])
		if i := slices.IndexFunc(known, func(k knownOrder) bool { return k.txid == txid }); i >= 0 && !ancestors[txid] {
			ancestors[txid] = true
			queue = append(queue, outpoints(known[i].tx)...)
		}
	}
	for before := -1; before != len(known); {
		before = len(known)
		known = slices.DeleteFunc(slices.Clone(known), func(k knownOrder) bool {
			confirmed := r.Spends[k.tx.TxIn[0].PreviousOutPoint.String()].TxID == k.txid
			return (confirmed || ancestors[k.txid]) && h.apply(k)
		})
	}
	h.open = slices.DeleteFunc(known, func(k knownOrder) bool { return k.file == "" })
	return h
}

// apply adds an order to the past if it spends known coins of one set of guardians.
func (h *orderHistory) apply(k knownOrder) bool {
	p := pastOrder{knownOrder: k, height: h.height + 1}
	for _, name := range outpoints(k.tx) {
		c, ok := h.coins[name]
		s, spent := h.spends[name]
		if !ok || spent && s.TxID != k.txid || len(p.inputs) > 0 && !sameGuardians(c.Terms, p.set) {
			return false
		}
		if spent {
			p.height = s.Height
		}
		p.set, p.inputs = c.Terms.Kept(), append(p.inputs, c)
	}
	if !k.signed && !h.genuine(p) {
		return false
	}
	for _, c := range p.inputs {
		h.spends[c.Outpoint] = coinSpend{k.txid, p.height}
	}
	if i := k.remainderIndex(); i >= 0 {
		if script, err := termsScript(h.books, p.set); err == nil && bytes.Equal(script, k.tx.TxOut[i].PkScript) {
			name := fmt.Sprintf("%s:%d", k.txid, i)
			h.coins[name] = coin{Outpoint: name, Sats: uint64(k.tx.TxOut[i].Value), Height: p.height, Terms: p.set}
		}
	}
	h.past = append(h.past, p)
	return true
}

// genuine reports whether an order that this guardian has not checked can only be the work of guardians.
func (h *orderHistory) genuine(p pastOrder) bool {
	if !p.committed() && !h.accountsForOutputs(p) {
		return false
	}
	// An operator can spend an opened bond alone, and make the transaction look like an order. An
	// unconfirmed transaction can wait until its bonds have opened.
	_, confirmed := h.spends[p.inputs[0].Outpoint]
	needsGuardians := func(c coin) bool { return !c.IsBond() || confirmed && c.LockedAt(p.height) }
	return slices.ContainsFunc(p.inputs, needsGuardians) || p.hasQuorum(h.books, p.inputs)
}

// accountsForOutputs reports whether a file of a release up to 0.3.0 has a request for every output except the
// remainder. Without a commitment, the file could otherwise omit payments, or describe a renewal.
func (h *orderHistory) accountsForOutputs(p pastOrder) bool {
	renewals := h.renewals()
	if !slices.ContainsFunc(p.inputs, func(c coin) bool { return !renewals[renewalKey(p.txid, c)] }) {
		return false
	}
	paid := len(p.requestedPayments(h.books))
	if paid != len(p.Requests) {
		return false
	}
	kept, err := termsScript(h.books, p.set)
	rest := p.tx.TxOut[paid:]
	return err == nil && (len(rest) == 0 || len(rest) == 1 && bytes.Equal(rest[0].PkScript, kept))
}

// remainderIndex returns the output that the guardians keep, or -1.
func (k knownOrder) remainderIndex() int {
	switch {
	case k.committed():
		return slices.IndexFunc(k.Payments, func(p Payment) bool { return p.Account == "" && p.Member == ledger.MemberID{} })
	case len(k.tx.TxOut) > len(k.Requests):
		return len(k.tx.TxOut) - 1
	}
	return -1
}

// requestedPayments returns the outputs that went to addresses which the accounts themselves named.
// It trusts nothing else in the file, so it also suits the orders of other guardians.
func (k knownOrder) requestedPayments(books *ledger.State) []Payment {
	var named []Payment
	for _, in := range k.Requests {
		if id, to, err := k.payee(books, in); err == nil {
			named = append(named, Payment{Account: id, To: to})
		}
	}
	slices.SortFunc(named, func(a, b Payment) int { return cmp.Compare(a.Account, b.Account) })
	var pays []Payment
	for i, p := range named {
		if k.committed() {
			i = slices.IndexFunc(k.Payments, func(q Payment) bool { return q.Account == p.Account })
		}
		script, err := scriptOf(books, p.To)
		repeated := len(pays) > 0 && pays[len(pays)-1].Account == p.Account
		if err == nil && !repeated && i >= 0 && i < len(k.tx.TxOut) && bytes.Equal(script, k.tx.TxOut[i].PkScript) {
			p.Sats = uint64(k.tx.TxOut[i].Value)
			pays = append(pays, p)
		}
	}
	return pays
}

// payee returns the account and the address of one of the order's requests. A guardian who signed an
// order of a release up to 0.3.0 does not verify them again, because a wallet or a session may have ended since.
func (k knownOrder) payee(books *ledger.State, in ledger.Intent) (id ledger.AccountID, to string, err error) {
	if !k.signed || k.committed() {
		return books.Redeems(in)
	}
	r, err := books.Read(in.Text)
	if err != nil {
		return "", "", err
	}
	return hex.EncodeToString(r.Account[:]), r.To.Address, nil
}

// unspent returns the bonds and remainders of a set of guardians.
func (h *orderHistory) unspent(set address.BondTerms) []coin {
	var coins []coin
	for name, c := range h.coins {
		if _, spent := h.spends[name]; !spent && sameGuardians(c.Terms, set) {
			coins = append(coins, c)
		}
	}
	sortInputs(coins)
	return coins
}

// renewalKey names a transaction together with the address of a coin.
func renewalKey(txid string, c coin) string { return txid + "/" + c.Terms.Descriptor() }

// renewals returns the transactions that spent a bond and created one for the same operator, by the renewalKey of the
// spent bond. A different address counts only if the snapshot has it, because a slash cannot pay a claim there.
func (h *orderHistory) renewals() map[string]bool {
	created, registered, renewals := map[string][]coin{}, map[string]bool{}, map[string]bool{}
	for _, c := range h.coins {
		created[c.TxID()] = append(created[c.TxID()], c)
	}
	for _, v := range h.books.Vouchers.All() {
		registered[v.Terms.Descriptor()] = true
	}
	for name, s := range h.spends {
		c := h.coins[name]
		if c.IsBond() && c.LockedAt(s.Height) && slices.ContainsFunc(created[s.TxID], func(next coin) bool {
			return next.Terms.Operator == c.Terms.Operator && (sameGuardians(next.Terms, c.Terms) || registered[next.Terms.Descriptor()])
		}) {
			renewals[renewalKey(s.TxID, c)] = true
		}
	}
	return renewals
}

// checkComplete fails if payments that the history lacks may have been made, or could confirm
// beside an order with the given inputs.
func (h *orderHistory) checkComplete(inputs []coin) error {
	for _, k := range h.open {
		excluded := slices.ContainsFunc(outpoints(k.tx), func(name string) bool {
			_, known := h.coins[name]
			_, spent := h.spends[name]
			return !known || spent || slices.ContainsFunc(inputs, func(c coin) bool { return c.Outpoint == name })
		})
		if !excluded {
			return fmt.Errorf("the earlier order %s could still confirm and pay the same claims: send it and wait for its confirmation, or delete the file if no quorum has signed it", k.file)
		}
	}
	explained := h.renewals()
	for _, p := range h.past {
		for _, c := range p.inputs {
			explained[renewalKey(p.txid, c)] = true
		}
	}
	// After the snapshot, thieves can appoint any number of sets, so those cause no wait.
	awaited := map[string]bool{inputs[0].Terms.Kept().Descriptor(): true}
	for _, v := range h.books.Vouchers.All() {
		awaited[v.Terms.Kept().Descriptor()] = true
	}
	oldest := map[string]coinSpend{} // by set of guardians, so that each set can cause only one wait
	for _, name := range slices.Sorted(maps.Keys(h.spends)) {
		c, known := h.coins[name]
		s := h.spends[name]
		if !known || explained[renewalKey(s.TxID, c)] || !c.LockedAt(s.Height) || s.Height <= bitcoinTip(h.books) {
			continue
		}
		set := c.Terms.Kept().Descriptor()
		if first, ok := oldest[set]; awaited[set] && (!ok || s.Height < first.Height) {
			oldest[set] = s
		}
	}
	for _, s := range oldest {
		if h.height < s.Height+explainBlocks {
			return fmt.Errorf("guardians spent bonds in transaction %s, and its payments are unknown: pass its order file with --after, or wait until Bitcoin block %d", s.TxID, s.Height+explainBlocks)
		}
	}
	return nil
}

// carried returns the past orders as the next order carries them.
func (h *orderHistory) carried() []*Order {
	var list []*Order
	for _, p := range h.past {
		o := *p.Order
		o.Earlier = nil
		list = append(list, &o)
	}
	return list
}
