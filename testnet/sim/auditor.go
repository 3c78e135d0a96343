package sim

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// auditor keeps books of its own. It reads the chains, the requests as their
// signers sent them, and the master key's derivation; from the ledger it takes
// what it judges and nothing it judges by (spec: outflows §10, oracle).
type auditor struct {
	s    *sim
	asks map[string][]ask // by destination
	bad  map[ledger.Hash]bool
	keys map[string][]byte         // public keys of the first epoch that had any
	own  map[string]ledger.Purpose // "chain/address" of ours

	txs      map[string]map[string]*tx // chain → id → transaction of ours
	deposits map[string]map[string]ledger.Payment
	ever     map[string]ledger.Payment // deposits that some best chain had

	outflows map[string][]uint64  // destination → outflows of the ledger
	credited map[string]bool      // inflow ids
	left     map[string]fixed.Int // by inflow id: what of a repayment went to suspense
	in, out  map[string]fixed.Int // by asset: credited, and gone for good
	lost     map[string]fixed.Int // what the chain took beyond what clients paid: change too small to keep, bumps
	fees     map[string]fixed.Int // EVM networks: what each transaction cost
	taken    map[string]fixed.Int // "address/asset" of a vault on an EVM network: what votes booked of what strangers sent there
	swept    map[string]fixed.Int // by sweep on a numbered chain: what was credited of it
	coinsIn  []coinIn             // on a UTXO chain at a vault: floats, and what votes booked

	loans      map[ledger.AccountID]*loan
	writtenOff map[string]fixed.Int // by asset: bad debt

	returns map[string]*returnAsk     // by recipient
	signed  map[string]ledger.Attempt // by the ID of the signed transaction

	placed map[string]*placedCoin // by outpoint

	archived archived
}

type coinIn struct {
	asset  string
	millis uint64 // ledger time
	amount fixed.Int
}

// ask is a signed request for coins.
type ask struct {
	account, pool, to string
	gross, fee        fixed.Int // fee: the most that is taken of it
	all               bool      // gross is not in the text
	anyFee            bool      // the ledger chooses the Max fee, up to fee
	outflow           uint64    // that the ledger made of it; 0: none
}

// tx is a transaction that consumed something of ours.
type tx struct {
	pays []ledger.Payment
	fee  fixed.Int // where inputs have values
}

func newAuditor(s *sim) *auditor {
	return &auditor{
		s: s, asks: map[string][]ask{}, keys: map[string][]byte{}, bad: map[ledger.Hash]bool{}, own: map[string]ledger.Purpose{},
		txs: map[string]map[string]*tx{}, deposits: map[string]map[string]ledger.Payment{}, ever: map[string]ledger.Payment{},
		outflows: map[string][]uint64{}, credited: map[string]bool{}, left: map[string]fixed.Int{}, in: map[string]fixed.Int{}, out: map[string]fixed.Int{}, lost: map[string]fixed.Int{}, taken: map[string]fixed.Int{}, swept: map[string]fixed.Int{},
		returns: map[string]*returnAsk{}, signed: map[string]ledger.Attempt{},
		loans: map[ledger.AccountID]*loan{}, writtenOff: map[string]fixed.Int{}, placed: map[string]*placedCoin{},
		archived: archived{inflows: map[string]ledger.Inflow{}, outflows: map[uint64]ledger.Outflow{}},
	}
}

func (a *auditor) asked(k ask) { a.asks[k.to] = append(a.asks[k.to], k) }

// fund derives every address of ours from the dealer's key, once there is one.
func (a *auditor) fund() {
	own := a.ownPath
	for _, u := range a.s.utxos {
		for _, role := range u.vaults {
			own(address.Path{Chain: u.name, Role: role}, ledger.PurposeVault)
		}
	}
	for _, chain := range a.s.networks() {
		own(address.Path{Chain: chain, Role: address.RoleHot}, ledger.PurposeVault)
		own(address.Path{Chain: chain, Role: address.RoleGas}, ledger.PurposeVault)
	}
	for _, c := range a.s.numbered {
		own(address.Path{Chain: c.name, Role: address.RoleHot}, ledger.PurposeVault)
	}
	for _, c := range a.s.clients {
		a.ownAccount(c.id)
	}
}

// ownAccount derives the deposit and repayment addresses of an account on every chain.
func (a *auditor) ownAccount(id [16]byte) {
	for _, c := range a.s.listing.Chains {
		role := address.RoleDeposit
		if a.s.utxo(c.Name) != nil {
			role = address.RoleMinter
		}
		a.ownPath(address.Path{Chain: c.Name, Role: role, Subaccount: address.DepositSubaccount(id)}, ledger.PurposeSupply)
		a.ownPath(address.Path{Chain: c.Name, Role: role, Subaccount: address.RepaySubaccount(id)}, ledger.PurposeRepay)
	}
}

func (a *auditor) ownPath(p address.Path, why ledger.Purpose) {
	if ledger.Numbered(p.Chain) {
		a.ownNumbered(p, why)
		return
	}
	k, _ := a.s.reference.Keys.Get(ledger.KeyECDSA1)
	master := a.s.dealer.public(ledger.Generation{Key: k.ID, Epoch: k.Epoch, Try: k.Try})
	derived := p
	if ledger.IsEVM(p.Chain) && why != ledger.PurposeVault { // Accounts have the same addresses on all EVM networks.
		derived.Chain = ledger.Ethereum
	}
	c := must(address.Derive(address.KeyECDSA, k.ID, master, derived))
	u := a.s.utxo(p.Chain)
	if u == nil {
		a.own[p.Chain+"/"+address.EthereumAddress(must(address.EthereumOf(c.Pub)))] = why
		return
	}
	a.own[p.Chain+"/"+must(address.P2WPKH(u.network, c.Pub))] = why
	if chain, _ := a.s.listing.Chain(p.Chain); chain.Taproot {
		a.own[p.Chain+"/"+must(address.P2TR(u.network, must(address.Derive(address.KeyBIP340, k.ID, master, p)).Pub))] = why
	}
}

// chains judges the best chains as they stand: every coin of ours that left was
// asked for, and no request was paid more than once.
func (a *auditor) chains() error {
	paid := map[string][]fixed.Int{} // destination → amounts
	a.fees = a.s.eth.Fees()
	if a.s.rollup != nil {
		maps.Copy(a.fees, a.s.rollup.Fees())
	}
	if err := a.returnedTokens(); err != nil {
		return err
	}
	for _, c := range a.s.listing.Chains {
		a.read(c.Name, a.s.chain(c.Name).Payments())
	}
	a.readPlacedCoins()
	escrowed, err := a.escrowSpends()
	if err != nil {
		return err
	}
	for _, c := range a.s.listing.Chains {
		u := a.s.utxo(c.Name)
		for id, t := range a.txs[c.Name] {
			if escrowed[id] {
				continue
			}
			for _, p := range t.pays {
				if u != nil {
					if err := u.checkOutput(p.To, p.Amount); err != nil {
						return fmt.Errorf("%s: %w", id, err)
					}
				}
				if why, ours := a.own[c.Name+"/"+p.To]; ours {
					if u != nil && why != ledger.PurposeVault {
						return fmt.Errorf("change of %s went to a client's address %s", id, p.To)
					}
					continue
				}
				if unlisted(p.Asset) && a.returns[p.To] != nil {
					continue // returnedTokens has checked it.
				}
				if !slices.ContainsFunc(a.asks[p.To], func(k ask) bool { return k.pool == p.Asset }) {
					return fmt.Errorf("%s paid %s %s to %s, which nobody asked for", id, p.Amount, p.Asset, p.To)
				}
				paid[p.To] = append(paid[p.To], p.Amount)
			}
		}
	}
	for to, amounts := range paid {
		if err := a.judge(to, amounts); err != nil {
			return err
		}
	}
	return nil
}

// read takes one chain's payments apart.
func (a *auditor) read(chain string, pays []chaintest.Payment) {
	values := map[string]fixed.Int{} // of outpoints
	txs, deposits := map[string]*tx{}, map[string]ledger.Payment{}
	index := map[string]int{}
	for _, p := range pays {
		out := address.OnNetwork(chain, fmt.Sprintf("%s:%d", p.TxID, index[p.TxID]))
		index[p.TxID]++
		values[out] = p.Amount
		if len(p.Spends) == 0 {
			deposits[out] = p.Payment
			a.ever[out] = p.Payment
			continue
		}
		t := txs[p.TxID]
		if t == nil {
			t = &tx{}
			for _, in := range p.Spends {
				t.fee = add(t.fee, values[in])
			}
			txs[p.TxID] = t
		}
		t.pays = append(t.pays, p.Payment)
		if a.s.utxo(chain) != nil {
			t.fee = must(fixed.Sub(t.fee, p.Amount))
		}
	}
	a.txs[chain], a.deposits[chain] = txs, deposits
}

// judge: what one destination received is at most what was asked for it, and
// each amount is that of an outflow of its own.
func (a *auditor) judge(to string, amounts []fixed.Int) error {
	var most, sum fixed.Int
	for _, k := range a.asks[to] {
		if k.outflow != 0 {
			most = add(most, k.gross)
		}
	}
	owed := a.nets(to)
	for _, n := range amounts {
		sum = add(sum, n)
		i := slices.Index(owed, n)
		if i < 0 {
			return fmt.Errorf("%s received %s: paid twice, or never owed; owed once each: %s", to, amounts, a.nets(to))
		}
		owed = slices.Delete(owed, i, i+1)
	}
	if most.Less(sum) {
		return fmt.Errorf("%s received %s of %s that was asked for", to, sum, most)
	}
	return nil
}

// nets are the amounts that the ledger owes or owed to a destination.
func (a *auditor) nets(to string) []fixed.Int {
	var ns []fixed.Int
	for _, id := range a.outflows[to] {
		if o, _ := a.outflowRecord(id); o.State != ledger.Refunded {
			ns = append(ns, o.Net)
		}
	}
	return ns
}

// command judges what a command did, on the reference.
func (a *auditor) command(raw []byte, r ledger.Result) error {
	var c ledger.Command
	if ledger.Unmarshal(raw, &c) == nil && c.Intent != nil {
		a.s.rep.Intents++
		if r.Code != ledger.OK {
			a.s.rep.Refused++
		}
		if a.bad[hashOf(raw)] && r.Code == ledger.OK {
			return fmt.Errorf("accepted what must be refused: %q", c.Intent.Text)
		}
	}
	for _, e := range r.Events {
		if err := a.event(e); err != nil {
			return err
		}
	}
	if len(r.Events) == 0 {
		return nil
	}
	return a.books()
}

func (a *auditor) event(e ledger.Event) error {
	st := a.s.reference
	switch e.Name {
	case "outflow":
		o, _ := st.Outflows.Get(e.Outflow)
		a.s.rep.Outflows++
		if o.Account != "" {
			a.outflows[o.To] = append(a.outflows[o.To], o.ID)
			return a.accepted(o)
		}
	case "attempt":
		if b, _ := st.Batches.Get(e.Batch); b.Kind == ledger.BatchPay {
			if len(st.PassedOver(b.Newest())) > 0 {
				a.s.rep.PassedOver++
			}
			switch b.Newest().Kind {
			case ledger.AttemptRetry:
				a.s.rep.Retries++
			case ledger.AttemptBump:
				a.s.rep.Bumps++
			case ledger.AttemptReprice:
				a.s.rep.Repriced++
			case ledger.AttemptCancel:
				a.s.rep.Cancels++
			}
			if u := a.s.utxo(b.Chain); u != nil {
				return u.checkPlan(b.Newest().Bitcoin)
			}
		}
	case "proposal-" + ledger.DecidedDone:
		a.s.rep.Votes++
	case "chain-listed", "asset-listed":
		a.s.rep.Listed++
	case "blame":
		a.s.rep.Blamed++
		return a.blamed(e)
	case "suspended":
		id, _, _ := strings.Cut(e.Note, " ")
		a.left[id] = fixed.MustParse(e.Amount)
	case "credited":
		asset, _ := a.s.listing.Asset(e.Asset)
		if asset.Chain == rollupName {
			a.s.rep.RollupCredited++
		}
		if asset.IsNative() {
			return a.creditNative(e)
		}
		if ledger.Numbered(asset.Chain) {
			return a.creditSwept(e)
		}
		return a.credit(e)
	case ledger.EventReturnRequested:
		return a.returnAccepted(e)
	case ledger.EventReturnEnded:
		return a.returnEnded(e)
	case "float", "coin-booked":
		return a.booked(e)
	case "reversed":
		return a.reverse(e)
	case "outflow-state":
		switch e.Note {
		case ledger.Paid.String():
			a.s.rep.Paid++
			return a.paid(e.Outflow)
		case ledger.UnpaidProven.String():
			return a.unpaid(e.Outflow, e.Batch)
		case ledger.Queued.String():
			a.s.rep.Requeued++
		case ledger.Refunded.String():
			a.s.rep.Refunded++
		}
	case "epoch":
		return a.flipped()
	case "epoch-dropped":
		a.s.rep.Dropped++
	case "short":
		a.s.rep.Short++
	case "insolvent":
		if a.s.cfg.robbed {
			return nil
		}
		return fmt.Errorf("event %s: %s: %s", e.Name, e.Asset, e.Note) // nobody robbed us
	case "hold":
		b, _ := st.Batches.Get(e.Batch)
		first, _ := st.Outflows.Get(b.Outflows[0])
		if _, _, silent := a.silent(b); !silent || first.Return != nil {
			return fmt.Errorf("event hold: %s", e.Note)
		}
		a.s.rep.Holds++
		for _, id := range b.Outflows { // the next time it works
			o, _ := st.Outflows.Get(id)
			a.s.fake(b.Chain).Mute(o.To, false)
		}
	case "unattributed":
		if extra := a.nobodys(e.Asset); extra.Less(fixed.MustParse(e.Amount)) {
			return fmt.Errorf("%s of %s are said to be nobody's, %s are", e.Amount, e.Asset, extra)
		}
	case "keygen-disagreement", "broken":
		return fmt.Errorf("event %s: %s", e.Name, e.Note)
	}
	return nil
}

// blamed: nobody but a traitor ever is.
func (a *auditor) blamed(e ledger.Event) error {
	who, _, _ := strings.Cut(e.Note, " ")
	for _, m := range a.s.members {
		if m.id.String() == who && m.liar {
			return nil
		}
	}
	return fmt.Errorf("%s is blamed and honest: %s", who, e.Note)
}

// flipped: whatever epoch it is, the keys are those of the first.
func (a *auditor) flipped() error {
	st := a.s.reference
	a.s.rep.Flips++
	for id, k := range st.Keys.All() {
		if a.keys[id] == nil {
			a.keys[id] = k.Pub
		}
		if !bytes.Equal(a.keys[id], k.Pub) {
			return fmt.Errorf("key %s became another one in epoch %d", id, st.Epoch().Number)
		}
	}
	if info, _ := st.Infos.Get(st.Epoch().Number); info.Kind == ledger.NextRollback {
		a.s.rep.Rollbacks++
	}
	for _, e := range st.Epochs[:len(st.Epochs)-1] {
		if e.Number >= st.Epoch().Number {
			return fmt.Errorf("epoch %d comes after %d", st.Epoch().Number, e.Number)
		}
	}
	return nil
}

// accepted: an outflow is what a request asked for, and each request makes one.
func (a *auditor) accepted(o ledger.Outflow) error {
	for i, k := range a.asks[o.To] {
		feeFits := k.fee == o.MaxFee || k.anyFee && o.MaxFee.Less(k.fee)
		if k.outflow == 0 && k.account == o.Account && k.pool == o.Asset && feeFits && (k.all || k.gross == o.Gross) {
			a.asks[o.To][i].gross, a.asks[o.To][i].outflow = o.Gross, o.ID
			return nil
		}
	}
	return fmt.Errorf("outflow %d of %s %s to %s was not asked for", o.ID, o.Gross, o.Asset, o.To)
}

// credit: a deposit is credited once, while the chain shows it, in full less the fee for its
// sweep, which the pool keeps.
func (a *auditor) credit(e ledger.Event) error {
	id, reason, _ := strings.Cut(e.Note, " ")
	in, _ := a.inflowRecord(id)
	seen, ok := a.deposits[in.Chain][id]
	u := a.s.utxo(in.Chain)
	if was, ever := a.ever[id]; !ok && ever && u != nil && u.early {
		seen, ok = was, true // undone while the last word about it was on its way: taken back by the time of rest
	}
	switch {
	case a.credited[id]:
		return fmt.Errorf("inflow %s is credited twice", id)
	case !ok:
		return fmt.Errorf("inflow %s is credited and not on the chain", id)
	case u != nil && !u.early && !u.isFinal(id):
		return fmt.Errorf("inflow %s is credited before it is final", id)
	case seen.To != in.Address || seen.Asset != e.Asset || seen.Amount != add(add(fixed.MustParse(e.Amount), a.left[id]), in.Fee):
		return fmt.Errorf("inflow %s of %s %s is credited as %s %s", id, seen.Amount, seen.Asset, e.Amount, e.Asset)
	}
	a.credited[id] = true
	a.in[e.Asset] = add(a.in[e.Asset], seen.Amount)
	if in.Chain == litecoin.name {
		a.s.rep.LitecoinCredited++
	}
	if _, outpoint := address.CutOutpoint(id); a.credited[outpoint] && a.credited[address.OnNetwork(litecoin.name, outpoint)] {
		a.s.rep.SharedOutpoints++
	}
	a.s.rep.Credited++
	if reason != "" {
		a.s.rep.Suspended++
	}
	return nil
}

// reverse: a deposit is taken back once, and only while the chain does not show
// it.
func (a *auditor) reverse(e ledger.Event) error {
	id := e.Note
	switch _, shown := a.deposits[address.ChainOfOutpoint(id)][id]; {
	case shown:
		return fmt.Errorf("inflow %s is taken back and on the chain", id)
	case !a.credited[id]:
		return fmt.Errorf("inflow %s is taken back and was not credited", id)
	}
	delete(a.credited, id)
	delete(a.left, id)
	a.in[e.Asset] = must(fixed.Sub(a.in[e.Asset], fixed.MustParse(e.Amount)))
	a.s.rep.Reversed++
	return nil
}

// paid: the ledger says so only of what the chain shows.
func (a *auditor) paid(id uint64) error {
	o, _ := a.outflowRecord(id)
	asset, _ := a.s.listing.Asset(o.Asset)
	if o.Return != nil {
		return nil // returnEnded compares it with the chain.
	}
	a.countOnNetworks(o, asset.Chain)
	t, ok := a.txs[asset.Chain][o.TxID]
	if !ok || !slices.Contains(t.pays, ledger.Payment{Asset: o.Asset, To: a.account(asset.Chain, o.To), Amount: o.Net}) {
		return fmt.Errorf("outflow %d is PAID by %s, which does not pay it", id, o.TxID)
	}
	if o.Kind == ledger.OutflowRecoup {
		a.s.rep.Recoups++
	}
	if o.Account == "" {
		if a.s.utxo(asset.Chain) != nil { // between vaults of ours: the fee alone is gone
			a.gone(o.Asset, t.fee)
		}
		return nil
	}
	if o.Boosted {
		a.s.rep.Boosted++
	}
	a.out[o.Asset] = add(a.out[o.Asset], o.Net)
	if asset.Chain == litecoin.name {
		a.s.rep.LitecoinPaid++
	}
	if a.s.utxo(asset.Chain) != nil {
		fee := a.part(id, o.Batch, t.fee)
		a.out[o.Asset] = add(a.out[o.Asset], fee)
		if o.Fee.Less(fee) {
			a.lost[o.Asset] = add(a.lost[o.Asset], must(fixed.Sub(fee, o.Fee)))
		}
	}
	if asset.IsNative() { // the gas is paid in the coin itself
		a.s.rep.NativePaid++
		a.goneAsGas(o, o.Fee)
	}
	if ledger.Numbered(asset.Chain) {
		a.s.rep.NumberedPaid++
		a.goneByNumber(o, o.Batch)
	}
	i := slices.IndexFunc(a.asks[o.To], func(k ask) bool { return k.outflow == id })
	if k := a.asks[o.To][i]; add(o.Net, k.fee).Less(k.gross) {
		return fmt.Errorf("outflow %d of %s paid %s: more than the fee of %s that was signed", id, k.gross, o.Net, k.fee)
	}
	return nil
}

// unpaid: the ledger says so only while the chain shows a transaction that
// consumed the anchor and does not pay. What it cost on a UTXO chain is gone.
func (a *auditor) unpaid(id, batch uint64) error {
	o, _ := a.outflowRecord(id)
	asset, _ := a.s.listing.Asset(o.Asset)
	t, ok := a.txs[asset.Chain][o.TxID]
	if ok && slices.ContainsFunc(t.pays, func(p ledger.Payment) bool { return p.To == o.To }) {
		return fmt.Errorf("outflow %d is UNPAID_PROVEN by %s, which pays %s", id, o.TxID, o.To)
	}
	if ledger.Numbered(asset.Chain) {
		return a.expired(o, batch)
	}
	if a.s.utxo(asset.Chain) != nil {
		if !ok {
			return fmt.Errorf("outflow %d is UNPAID_PROVEN by %s, which is not on the chain", id, o.TxID)
		}
		a.gone(o.Asset, a.part(id, batch, t.fee))
	}
	if asset.IsNative() && o.Account != "" {
		var users fixed.Int // The user pays for a revert.
		if !a.signed[o.TxID].Cancels() {
			users = o.MaxFee
		}
		a.goneAsGas(o, users)
	}
	return nil
}

// goneAsGas books the gas of a payout of ether. The float pays what exceeds the user's part.
func (a *auditor) goneAsGas(o ledger.Outflow, users fixed.Int) {
	a.gone(o.Asset, a.fees[o.TxID].Min(users))
}

// gone is what a chain took and no client was charged for beforehand.
func (a *auditor) gone(asset string, fee fixed.Int) {
	a.out[asset] = add(a.out[asset], fee)
	a.lost[asset] = add(a.lost[asset], fee)
}

// silent finds the transaction of a batch that the chain shows to have succeeded
// without paying: it is in no payment, and cost its fee.
func (a *auditor) silent(b ledger.Batch) (txid string, fee fixed.Int, ok bool) {
	return a.s.fake(b.Chain).Silent(b.Anchor)
}

// sent is what outsiders sent to an address of an asset, up to a height.
func (a *auditor) sent(chain, to, asset string, height uint64) (sum fixed.Int) {
	for _, p := range a.s.chain(chain).Payments() {
		if len(p.Spends) == 0 && p.To == to && p.Asset == asset && p.Height <= height {
			sum = add(sum, p.Amount)
		}
	}
	return sum
}

// creditNative: of its own coin an address is credited with what it ever received, by
// the height that the credit names, and no more.
func (a *auditor) creditNative(e ledger.Event) error {
	id, reason, _ := strings.Cut(e.Note, " ")
	in, _ := a.inflowRecord(id)
	from := a.s.reference.SenderOn(in.Chain, in.Address)
	if sent := a.sent(in.Chain, in.Address, e.Asset, in.Height); sent.Less(from.Received) || sent != from.Received && from.IsSettled(in.Height) || a.credited[id] {
		return fmt.Errorf("inflow %s: %s were sent to %s by %d, %s are counted", id, sent, in.Address, in.Height, from.Received)
	}
	a.credited[id] = true
	a.in[e.Asset] = add(a.in[e.Asset], add(fixed.MustParse(e.Amount), a.left[id]))
	a.s.rep.Credited++
	if reason != "" {
		a.s.rep.Suspended++
	}
	return nil
}

// booked: what a vote books was sent to a vault by somebody, and is booked once.
func (a *auditor) booked(e ledger.Event) error {
	amount := fixed.MustParse(e.Amount)
	if _, ours := a.own[ledger.Solana+"/"+e.Note]; ours {
		if sent := a.sent(ledger.Solana, e.Note, "sol", 1<<62); amount != fixed.New(floatLamports) || sent.Less(amount) {
			return fmt.Errorf("a float of %s is booked at %s, %s were sent there", amount, e.Note, sent)
		}
		return nil
	}
	if u := a.s.utxo(e.Asset); u != nil {
		if e.Name == "float" && !slices.Contains(u.vaults, address.RolePool) {
			return fmt.Errorf("%s is booked as a float on %s, which has none", e.Note, u.name)
		}
		a.coinsIn = append(a.coinsIn, coinIn{e.Asset, a.s.reference.Millis, amount})
		if _, genesis := a.own[u.name+"/"+e.Note]; genesis {
			return nil
		}
		p, ok := a.deposits[u.name][e.Note]
		if why := a.own[u.name+"/"+p.To]; !ok || why != ledger.PurposeVault || p.Amount != amount {
			return fmt.Errorf("%s of coin %s is booked, which is %+v", amount, e.Note, p)
		}
		a.s.rep.Booked++
		if e.Name == "coin-booked" {
			a.in[e.Asset] = add(a.in[e.Asset], amount)
		}
		return nil
	}
	chain := ledger.Ethereum
	if _, there := a.own[rollupName+"/"+e.Note]; there || twin(e.Asset) != e.Asset {
		chain = rollupName
	}
	hot, _ := a.s.reference.Vault(chain, address.RoleHot)
	asset, at := coinOf(chain), e.Note
	if e.Name == "coin-booked" {
		asset, at = e.Asset, hot.Address
		a.in[asset] = add(a.in[asset], amount)
	} else if v, _ := a.s.reference.Senders.Get(at); v.Booked && amount == floatWei && a.taken[at+"/"+asset].IsZero() {
		a.taken[at+"/"+asset] = amount // of genesis
		return nil
	}
	a.taken[at+"/"+asset] = add(a.taken[at+"/"+asset], amount)
	a.s.rep.Booked++
	if sent, taken := a.sent(chain, at, asset, 1<<62), a.taken[at+"/"+asset]; sent.Less(taken) {
		return fmt.Errorf("%s of %s are booked at %s, %s were sent there", taken, asset, at, sent)
	}
	return nil
}

// gifts is what outsiders sent to the vaults on an EVM network.
func (a *auditor) gifts(asset string) (sum fixed.Int) {
	of, _ := a.s.listing.Asset(asset)
	for _, role := range []string{address.RoleHot, address.RoleGas} {
		v, _ := a.s.reference.Vault(of.Chain, role)
		sum = add(sum, a.sent(of.Chain, v.Address, asset, 1<<62))
	}
	return sum
}

// nobodys is what outsiders sent to the vaults and was not booked when the newest
// balance was asked for; on a UTXO chain a branch may have had it that is gone since.
func (a *auditor) nobodys(asset string) (sum fixed.Int) {
	if a.s.utxo(asset) == nil {
		return must(fixed.Sub(a.gifts(asset), a.allTaken(asset)))
	}
	for _, p := range a.ever {
		if a.own[asset+"/"+p.To] == ledger.PurposeVault {
			sum = add(sum, p.Amount)
		}
	}
	row, _ := a.s.reference.Solvency.Get(asset)
	for _, c := range a.coinsIn {
		if c.asset == asset && c.millis < row.Newest.Asked {
			sum = must(fixed.Sub(sum, c.amount))
		}
	}
	return sum
}

func (a *auditor) allTaken(asset string) (sum fixed.Int) {
	of, _ := a.s.listing.Asset(asset)
	for _, role := range []string{address.RoleHot, address.RoleGas} {
		v, _ := a.s.reference.Vault(of.Chain, role)
		sum = add(sum, a.taken[v.Address+"/"+asset])
	}
	return sum
}

// part is an outflow's share of what its transaction cost: even, the remainder to
// the first of the batch.
func (a *auditor) part(id, batch uint64, fee fixed.Int) fixed.Int {
	b, _ := a.s.reference.Batches.Get(batch)
	total, _ := fee.Uint64()
	n := uint64(len(b.Outflows))
	part := total / n
	if b.Outflows[0] == id {
		part += total % n
	}
	return fixed.New(part)
}

// books: whatever was credited is cash, reserved or in suspense, or left on a
// chain, to the unit.
func (a *auditor) books() error {
	if a.s.cfg.robbed {
		return nil // what a thief took is booked as a loss, and no payment of ours shows it
	}
	for _, pool := range a.s.pools {
		have := add(a.held(pool), a.out[pool])
		if a.in[pool] != have {
			return fmt.Errorf("%s: credited %s, held and gone %s", pool, a.in[pool], have)
		}
		// What change too small to keep, or gas in the pool's own coin, cost the pool
		// beyond its treasury is the one deficit there may be (spec: outflows §6.4 U4, §7),
		// apart from bad debt.
		p, _ := a.s.reference.Pools.Get(pool)
		if add(a.lost[pool], a.writtenOff[pool]).Less(p.Deficit) {
			return fmt.Errorf("%s: deficit of %s, fees that nobody paid %s, bad debt %s", pool, p.Deficit, a.lost[pool], a.writtenOff[pool])
		}
	}
	return nil
}

// held is what the ledger says it holds of an asset.
func (a *auditor) held(pool string) fixed.Int {
	p, _ := a.s.reference.Pools.Get(pool)
	sum := add(p.Cash, p.Reserved)
	for key, e := range a.s.reference.Suspense.All() {
		if strings.HasSuffix(key, "/"+pool) {
			sum = add(sum, e.Amount)
		}
	}
	return must(fixed.Sub(sum, p.Missing)) // Missing can exceed the cash if suspended coins paid a fee.
}

// atRest says what is not at rest, or not right at rest.
func (a *auditor) atRest() error {
	st := a.s.reference
	if _, why := heldUp(st); why != "" {
		return fmt.Errorf("halted: %s", why)
	}
	if n, q := st.Live.Len(), st.Queue.Len()-awaitingCap(st); n+q > 0 || st.Opening != nil {
		for id := range st.Live.All() {
			b, _ := st.Batches.Get(id)
			return fmt.Errorf("%d batches open (%d of kind %d, attempt %d, spent %v), %d outflows queued", n, id, b.Kind, b.Newest().K, b.Spent != nil, q)
		}
		return fmt.Errorf("%d outflows queued", q)
	}
	for to := range a.outflows {
		owed, got := a.received(to)
		slices.SortFunc(owed, fixed.Int.Cmp)
		slices.SortFunc(got, fixed.Int.Cmp)
		if !slices.Equal(owed, got) {
			return fmt.Errorf("%s received %s, PAID %s", to, got, owed)
		}
	}
	wrong := []error{a.vaults(), a.returnsEnded(), a.escrowsAtRest(), a.placementsAtRest()}
	for _, u := range a.s.utxos {
		wrong = append(wrong, a.custody(u.name, u.name), a.coins(u))
	}
	for _, chain := range a.s.networks() {
		wrong = append(wrong, a.custody(chain, tokenOf(chain)), a.floats(chain))
	}
	return errors.Join(wrong...)
}

// awaitingCap counts the payouts that wait for an outflow cap and do not expire, so they may wait for
// hours (spec: outflows R-11).
func awaitingCap(st *ledger.State) (n int) {
	for id := range st.Queue.All() {
		o, _ := st.Outflows.Get(id)
		if o.Account != "" && o.Binding > 0 && !st.CapsLet(o) || st.ExpectedAfterCaps(o) != 0 || allowanceUsedUp(st, o) {
			n++
		}
	}
	return n
}

// allowanceUsedUp reports whether a small payout cannot pass an older one that waits for a bucket, only
// because other payouts have used up the hour's allowance for passing it. ExpectedAfterCaps ignores those.
func allowanceUsedUp(st *ledger.State, o ledger.Outflow) bool {
	hour, day := st.Capacities(o.Asset)
	allowance := must(fixed.DivFloor(hour.Min(must(fixed.DivFloor(day, fixed.New(24)))), fixed.New(4)))
	if o.Account == "" || allowance.Less(add(o.Gross, o.Gross)) {
		return false
	}
	for id := range st.Queue.All() {
		if first, _ := st.Outflows.Get(id); id < o.ID && first.Asset == o.Asset && !st.CapsLet(first) {
			used := o.Gross
			for _, other := range st.Outflows.All() {
				if other.ID > id && other.Asset == o.Asset && other.Drew+3_600_000 > st.Millis {
					used = add(used, other.Gross)
				}
			}
			return allowance.Less(used)
		}
	}
	return false
}

// received is what the ledger calls PAID to a destination, and what the chains show.
func (a *auditor) received(to string) (owed, got []fixed.Int) {
	for _, id := range a.outflows[to] {
		if o, _ := a.outflowRecord(id); o.State == ledger.Paid {
			owed = append(owed, o.Net)
		}
	}
	for _, txs := range a.txs {
		for _, t := range txs {
			for _, p := range t.pays {
				if p.To == to {
					got = append(got, p.Amount)
				}
			}
		}
	}
	return owed, got
}

// tally counts, however the run ended, payouts that are on a chain too often, and those
// that the ledger has done with and no chain shows.
func (a *auditor) tally() {
	for to := range a.outflows {
		owed, got := a.received(to)
		for _, n := range got {
			if i := slices.Index(owed, n); i >= 0 {
				owed = slices.Delete(owed, i, i+1)
			} else if a.s.err == nil || !slices.Contains(a.nets(to), n) {
				a.s.rep.Twice++ // in the middle of things it may be mined and not PAID yet
			}
		}
		a.s.rep.Vanished += len(owed)
	}
}

// custody: what our addresses hold on the chain is what the books hold, and
// deposits that are on their way or worth less than their spending.
func (a *auditor) custody(chain, asset string) error {
	var have fixed.Int
	for at := range a.own {
		if addr, ok := strings.CutPrefix(at, chain+"/"); ok {
			have = add(have, a.s.chain(chain).Balance(addr, asset))
		}
	}
	want := a.held(asset)
	if ledger.IsEVM(chain) {
		want = add(want, must(fixed.Sub(a.gifts(asset), a.allTaken(asset))))
	}
	for id := range a.credited {
		in, _ := a.inflowRecord(id)
		if in.Asset != asset {
			continue
		}
		if _, shown := a.deposits[chain][id]; in.Chain == chain && !shown {
			return fmt.Errorf("inflow %s is credited and in no block", id)
		}
	}
	if u := a.s.utxo(chain); u != nil {
		if slices.Contains(u.vaults, address.RolePool) {
			want = add(want, fixed.New(a.s.reference.Two.Float))
		}
		for id, p := range a.deposits[chain] {
			if _, known := a.s.reference.VaultCoins.Get(id); a.own[chain+"/"+p.To] == ledger.PurposeVault && !known {
				want = add(want, p.Amount)
			}
		}
	}
	for id, p := range a.deposits[chain] {
		if why, ours := a.own[chain+"/"+p.To]; !ours || p.Asset != asset || why == ledger.PurposeVault {
			continue // floats are not owed to clients
		}
		in, _ := a.inflowRecord(id)
		if !a.s.reference.Counted(id) {
			return fmt.Errorf("deposit %s of %s %s is not counted", id, p.Amount, p.Asset)
		}
		if !a.credited[id] {
			want = add(want, p.Amount)
		}
		if in.State == ledger.InflowSweeping {
			return fmt.Errorf("deposit %s is being swept", id)
		}
	}
	if have != want {
		return fmt.Errorf("%s: addresses hold %s, books %s", asset, have, want)
	}
	return nil
}

// floats: the native coins of each address on an EVM network are booked to the wei: as float, as the
// pool's at the hot address and where they wait to be swept, or as nobody's.
func (a *auditor) floats(chain string) error {
	coin := coinOf(chain)
	hot, _ := a.s.reference.Vault(chain, address.RoleHot)
	pool, _ := a.s.reference.Pools.Get(coin)
	for _, key := range slices.Sorted(maps.Keys(a.own)) {
		addr, here := strings.CutPrefix(key, chain+"/")
		if !here {
			continue
		}
		s, vault := a.s.reference.SenderOn(chain, addr), a.own[key] == ledger.PurposeVault
		want := add(s.Float, s.Unswept)
		if sent := a.sent(chain, addr, coin, 1<<62); vault {
			want = add(want, must(fixed.Sub(sent, a.taken[addr+"/"+coin])))
		} else {
			want = add(want, must(fixed.Sub(sent, s.Received))) // too little to count
		}
		if addr == hot.Address {
			want = add(want, must(fixed.Sub(a.held(coin), pool.Unswept)))
		}
		// On the OP Stack a data fee can exceed the gas of a deposit address, and take other ether that is there.
		mayOwe := chain == rollupName && a.s.cfg.Rollup == address.KindOP && !vault
		if have := a.s.fake(chain).Balance(addr, coin); add(have, s.Due) != want || !s.Due.IsZero() && !mayOwe {
			return fmt.Errorf("sender %s holds %s wei on %s, booked %s, %s due", addr, have, chain, want, s.Due)
		}
	}
	return nil
}

// coins: the ledger's coins are the unspent outputs of ours, no more and no less.
func (a *auditor) coins(u *utxo) error {
	sum := map[string]fixed.Int{}
	for _, c := range a.s.reference.Coins.All() {
		if c.Chain() != u.name {
			continue
		}
		if !strings.HasPrefix(c.Address, u.prefix) {
			return fmt.Errorf("coin %s is at %s, an address of another chain", c.Outpoint, c.Address)
		}
		sum[c.Address] = add(sum[c.Address], fixed.New(c.Sats))
	}
	for id, p := range a.deposits[u.name] { // what is worth less than its spending is no coin
		if in, ok := a.inflowRecord(id); ok && in.State == ledger.InflowSmall {
			sum[in.Address] = add(sum[in.Address], p.Amount)
		}
		if _, known := a.s.reference.VaultCoins.Get(id); a.own[u.name+"/"+p.To] == ledger.PurposeVault && !known {
			sum[p.To] = add(sum[p.To], p.Amount) // nobody's
		}
	}
	for at := range a.own {
		if addr, ok := strings.CutPrefix(at, u.name+"/"); ok && sum[addr] != u.Balance(addr, u.name) {
			return fmt.Errorf("%s holds %s, coins of %s", addr, u.Balance(addr, u.name), sum[addr])
		}
	}
	return nil
}
