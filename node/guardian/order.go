package guardian

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Order is a transaction that guardians sign one after the other. Each works out from his own
// books what it must pay, and signs nothing else. The PSBT is one that wallets read, too.
type Order struct {
	Why      string          `json:"why"` // Slash or Roll
	Requests []ledger.Intent `json:"requests,omitempty"`
	Fee      uint64          `json:"feeSats"`
	Part     uint64          `json:"partSats,omitempty"` // of all claims together: what the first order could pay
	PSBT     string          `json:"psbt"`
}

// What an order is for.
const (
	Slash = "slash" // pays depositors from all bonds
	Roll  = "roll"  // renews a bond at its own address
)

const (
	dust        = address.BitcoinDust
	maxPayments = 500 // of one order: the rest with the next
	feeShare    = 20  // an order's fee is at most this part of what it spends
)

// coin is one that guardians can spend.
type coin struct {
	Outpoint string
	Sats     uint64
	Terms    address.BondTerms
}

// Payment is what an order pays to whom; without an account what guardians keep for claims
// that come later, or a bond that is renewed.
type Payment struct {
	Account ledger.AccountID `json:"account,omitempty"`
	To      string           `json:"to"`
	Sats    uint64           `json:"sats"`
}

// bonds are those for the guardians in force that are there now, by the own node.
func (g *Guardian) bonds(ctx context.Context) ([]coin, error) {
	var all []coin
	for id, b := range g.books.External.All() {
		v, _ := g.books.Vouchers.Get(b.Address)
		if uint64(v.Terms.Quorum) == g.books.Params.GuardianQuorum && slices.Equal(v.Terms.Guardians, g.books.Params.Guardians) {
			all = append(all, coin{id, b.Sats, v.Terms})
		}
	}
	return g.there(ctx, all)
}

// there leaves out what is spent.
func (g *Guardian) there(ctx context.Context, all []coin) ([]coin, error) {
	chain, err := g.chain(g.books)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, c := range all {
		names = append(names, c.Outpoint)
	}
	gone, err := chain.Consumed(ctx, names)
	return slices.DeleteFunc(all, func(c coin) bool { return slices.Contains(gone, c.Outpoint) }), err
}

// NewSlash makes the order that pays the requests left in the folder which no order pays yet.
func (g *Guardian) NewSlash(ctx context.Context) (*Order, []Payment, error) {
	if _, err := g.Theft(); err != nil {
		return nil, nil, errors.New("this guardian has not found a theft, and bonds can be slashed only after one")
	}
	if g.books == nil {
		return nil, nil, errors.New("this guardian has no snapshot yet: run coffer guardian watch first")
	}
	o := &Order{Why: Slash}
	files, err := filepath.Glob(filepath.Join(g.at(redeemDir), "*.json"))
	if err != nil {
		return nil, nil, err
	}
	coins, err := g.bonds(ctx)
	if err != nil {
		return nil, nil, err
	}
	orders, err := g.orders()
	if err != nil {
		return nil, nil, err
	}
	for _, r := range orders {
		kept, err := g.there(ctx, r.kept)
		if err != nil {
			return nil, nil, err
		}
		coins = append(coins, kept...)
	}
	done := before(orders, coins)
	for _, f := range files {
		var in ledger.Intent
		if err := readJSON(f, &in); err != nil {
			return nil, nil, err
		}
		if id, _, err := g.books.Redeems(in); err == nil && !done.paid[id] && len(o.Requests) < maxPayments {
			o.Requests = append(o.Requests, in)
		}
	}
	if len(o.Requests) == 0 {
		return nil, nil, errors.New("there are no unpaid claims: depositors submit them with coffer redeem")
	}
	pays, err := g.complete(o, coins, done)
	return o, pays, err
}

// NewRoll makes the order that renews a member's bonds, so that they count for 60 days more.
func (g *Guardian) NewRoll(ctx context.Context, member ledger.MemberID) (*Order, []Payment, error) {
	if _, err := g.Theft(); err == nil {
		return nil, nil, errors.New("bonds cannot be renewed after a theft")
	}
	if g.books == nil {
		return nil, nil, errors.New("this guardian has no snapshot yet: run coffer guardian watch first")
	}
	coins, err := g.bonds(ctx)
	if err != nil {
		return nil, nil, err
	}
	coins = slices.DeleteFunc(coins, func(c coin) bool {
		v, _ := g.books.Vouchers.Get(g.addressOf(c.Terms))
		return v.Member != member
	})
	if len(coins) == 0 {
		return nil, nil, errors.New("the member has no external bond")
	}
	o := &Order{Why: Roll}
	pays, err := g.complete(o, coins, settled{})
	return o, pays, err
}

func (g *Guardian) addressOf(t address.BondTerms) string {
	p, _ := g.books.Chain(ledger.Bitcoin)
	network, err := address.BitcoinNetwork(strings.TrimPrefix(p.CAIP2, address.NamespaceBitcoin+":"))
	if err != nil {
		panic(err) // the books were checked
	}
	at, err := t.Address(network)
	if err != nil {
		panic(err)
	}
	return at
}

// complete fills in the transaction of an order that spends coins, with a fee by the books' rate.
func (g *Guardian) complete(o *Order, coins []coin, done settled) ([]Payment, error) {
	slices.SortFunc(coins, func(a, b coin) int { return cmp.Compare(a.Outpoint, b.Outpoint) })
	pays, err := g.pays(o, coins, done)
	if err != nil {
		return nil, err
	}
	rate, _ := g.books.Rates.Get(ledger.Bitcoin)
	p, _ := g.books.Chain(ledger.Bitcoin)
	o.Part, o.Fee = 0, (size(coins, len(pays))*max(rate.Rate, p.MinRate)+999)/1000
	if pays, err = g.pays(o, coins, done); err != nil {
		return nil, err
	}
	packet, err := g.packet(coins, pays)
	if err != nil {
		return nil, err
	}
	o.PSBT, err = packet.B64Encode()
	return pays, err
}

// size is of a transaction in vB, rounded up: for each coin its script, the quorum's
// signatures and what shows the script.
func size(coins []coin, outputs int) uint64 {
	weight := 4 * (12 + 43*outputs)
	for _, c := range coins {
		weight += 4*41 + len(c.Terms.Slash()) + 66*c.Terms.Quorum + len(c.Terms.Guardians) + 75
	}
	return uint64(weight+3) / 4
}

// pays is what an order must pay, which every guardian works out alike: to each request its
// claim, or the part of it for which the bonds suffice, the same for all whenever they come. The
// fee comes out of what is over, or of these payments.
func (g *Guardian) pays(o *Order, coins []coin, done settled) ([]Payment, error) {
	total := uint64(0)
	for _, c := range coins {
		total += c.Sats
	}
	if o.Fee > total/feeShare {
		return nil, fmt.Errorf("the fee of %d sats is too high for the %d sats that the order spends", o.Fee, total)
	}
	if o.Why == Roll {
		at := g.addressOf(coins[0].Terms)
		if slices.ContainsFunc(coins, func(c coin) bool { return g.addressOf(c.Terms) != at }) {
			return nil, errors.New("the bonds are at several addresses, and each address needs its own order")
		}
		return []Payment{{To: at, Sats: total - o.Fee}}, nil
	}
	owed, err := g.Claims()
	if err != nil {
		return nil, err
	}
	sum := uint64(0)
	for _, sats := range owed {
		sum += sats
	}
	part := cmp.Or(done.part, min(total-o.Fee, sum))
	if o.Part = cmp.Or(o.Part, part); o.Part != part {
		return nil, fmt.Errorf("the order covers %d of the %d sats in claims, but this guardian computes %d", o.Part, sum, part)
	}
	var list []Payment
	left := total - o.Fee
	for _, in := range o.Requests {
		id, to, err := g.books.Redeems(in)
		if err != nil {
			return nil, err
		}
		if done.paid[id] || slices.ContainsFunc(list, func(p Payment) bool { return p.Account == id }) {
			return nil, fmt.Errorf("the order would pay account %s twice", id)
		}
		sats, _ := must(fixed.MulDivFloor(fixed.New(owed[id]), fixed.New(part), fixed.New(sum))).Uint64()
		if sats = min(sats, left); sats < dust {
			return nil, fmt.Errorf("the payment to account %s would be %d sats, which is too small to send", id, sats)
		}
		left -= sats
		list = append(list, Payment{id, to, sats})
	}
	slices.SortFunc(list, func(a, b Payment) int { return cmp.Compare(a.Account, b.Account) })
	if left >= dust {
		list = append(list, Payment{To: g.addressOf(coins[0].Terms.Kept()), Sats: left})
	}
	return list, nil
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // of numbers below 2⁶⁴
	}
	return v
}

// packet is the unsigned transaction.
func (g *Guardian) packet(coins []coin, pays []Payment) (*psbt.Packet, error) {
	tx := wire.NewMsgTx(2)
	for _, c := range coins {
		op, err := wire.NewOutPointFromString(c.Outpoint)
		if err != nil {
			return nil, err
		}
		tx.AddTxIn(&wire.TxIn{PreviousOutPoint: *op, Sequence: wire.MaxTxInSequenceNum - 2}) // a higher fee may replace it
	}
	for _, p := range pays {
		script, err := g.script(p.To)
		if err != nil {
			return nil, err
		}
		tx.AddTxOut(wire.NewTxOut(int64(p.Sats), script))
	}
	packet, err := psbt.NewFromUnsignedTx(tx)
	if err != nil {
		return nil, err
	}
	for i, c := range coins {
		script, err := g.script(g.addressOf(c.Terms))
		if err != nil {
			return nil, err
		}
		control, leaf, err := c.Terms.Control(c.Terms.Slash())
		if err != nil {
			return nil, err
		}
		packet.Inputs[i].WitnessUtxo = wire.NewTxOut(int64(c.Sats), script)
		packet.Inputs[i].TaprootLeafScript = []*psbt.TaprootTapLeafScript{{ControlBlock: control, Script: leaf.Script, LeafVersion: leaf.LeafVersion}}
	}
	return packet, nil
}

func (g *Guardian) script(to string) ([]byte, error) {
	p, _ := g.books.Chain(ledger.Bitcoin)
	network, err := address.BitcoinNetwork(strings.TrimPrefix(p.CAIP2, address.NamespaceBitcoin+":"))
	if err != nil {
		return nil, err
	}
	return address.ScriptOf(network, to)
}

// Sign checks an order against the own books and adds this guardian's signatures. It needs no chain.
func (g *Guardian) Sign(ctx context.Context, o *Order) ([]Payment, error) {
	pays, packet, coins, err := g.check(ctx, o)
	if err != nil {
		return nil, err
	}
	if t, err := g.Theft(); err == nil && o.Why == Slash {
		if from := t.Found.Add(time.Duration(g.Notice)); time.Now().Before(from) {
			return nil, fmt.Errorf("the order cannot be signed before %s: until then, anyone can present a snapshot that explains the suspected theft", from.Format("2006-01-02 15:04 MST"))
		}
	}
	key, err := g.secret()
	if err != nil {
		return nil, err
	}
	own := schnorr.SerializePubKey(key.PubKey())
	if !slices.Contains(coins[0].Terms.Guardians, hex.EncodeToString(own)) {
		return nil, errors.New("this guardian's key is not one of the keys that control these bonds")
	}
	prev := txscript.NewMultiPrevOutFetcher(nil)
	for i, in := range packet.UnsignedTx.TxIn {
		prev.AddPrevOut(in.PreviousOutPoint, packet.Inputs[i].WitnessUtxo)
	}
	hashes := txscript.NewTxSigHashes(packet.UnsignedTx, prev)
	for i, c := range coins {
		in := &packet.Inputs[i]
		if slices.ContainsFunc(in.TaprootScriptSpendSig, func(s *psbt.TaprootScriptSpendSig) bool { return bytes.Equal(s.XOnlyPubKey, own) }) {
			continue
		}
		leaf := txscript.NewBaseTapLeaf(c.Terms.Slash())
		sig, err := txscript.RawTxInTapscriptSignature(packet.UnsignedTx, hashes, i, int64(c.Sats), in.WitnessUtxo.PkScript, leaf, txscript.SigHashDefault, key)
		if err != nil {
			return nil, err
		}
		hash := leaf.TapHash()
		in.TaprootScriptSpendSig = append(in.TaprootScriptSpendSig, &psbt.TaprootScriptSpendSig{XOnlyPubKey: own, LeafHash: hash[:], Signature: sig})
	}
	if o.PSBT, err = packet.B64Encode(); err != nil {
		return nil, err
	}
	return pays, g.remember(o, packet.UnsignedTx.TxHash())
}

// check works out anew what an order must be, and refuses any other.
func (g *Guardian) check(ctx context.Context, o *Order) ([]Payment, *psbt.Packet, []coin, error) {
	if g.books == nil {
		return nil, nil, nil, errors.New("this guardian has no snapshot to check the order against: run coffer guardian watch, or copy the directory in which it runs")
	}
	packet, err := psbt.NewFromRawBytes(strings.NewReader(o.PSBT), true)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("order: %w", err)
	}
	orders, err := g.orders()
	if err != nil {
		return nil, nil, nil, err
	}
	known := map[string]coin{}
	for id, b := range g.books.External.All() {
		v, _ := g.books.Vouchers.Get(b.Address)
		known[id] = coin{id, b.Sats, v.Terms}
	}
	for _, r := range orders {
		for _, k := range r.kept {
			known[k.Outpoint] = k
		}
	}
	var coins []coin
	for _, in := range packet.UnsignedTx.TxIn {
		c, ok := known[in.PreviousOutPoint.String()]
		if !ok {
			return nil, nil, nil, fmt.Errorf("coin %s is not a bond in this guardian's snapshot", in.PreviousOutPoint)
		}
		coins = append(coins, c)
	}
	if len(coins) == 0 {
		return nil, nil, nil, errors.New("the order spends nothing")
	}
	if _, err := g.Theft(); o.Why != Roll && (o.Why != Slash || err != nil) {
		return nil, nil, nil, errors.New("this guardian has not found a theft: run coffer guardian watch, or declare one with coffer guardian judge")
	}
	pays, err := g.pays(o, coins, before(orders, coins))
	if err != nil {
		return nil, nil, nil, err
	}
	want, err := g.packet(coins, pays)
	if err != nil {
		return nil, nil, nil, err
	}
	if want.UnsignedTx.TxHash() != packet.UnsignedTx.TxHash() {
		return nil, nil, nil, errors.New("the order's transaction differs from the one computed from this guardian's snapshot")
	}
	for i := range want.Inputs { // what signatures rest on is ours, and of the order only they
		want.Inputs[i].TaprootScriptSpendSig = packet.Inputs[i].TaprootScriptSpendSig
	}
	return pays, want, coins, ctx.Err()
}

// Send finishes an order that a quorum signed and sends it.
func (g *Guardian) Send(ctx context.Context, o *Order) (txid string, err error) {
	_, packet, coins, err := g.check(ctx, o)
	if err != nil {
		return "", err
	}
	tx := packet.UnsignedTx.Copy()
	for i, c := range coins {
		in, have := packet.Inputs[i], 0
		witness := wire.TxWitness{}
		for k := len(c.Terms.Guardians) - 1; k >= 0; k-- { // the last one's first
			at := slices.IndexFunc(in.TaprootScriptSpendSig, func(s *psbt.TaprootScriptSpendSig) bool {
				return hex.EncodeToString(s.XOnlyPubKey) == c.Terms.Guardians[k]
			})
			if at < 0 || have == c.Terms.Quorum {
				witness = append(witness, nil)
				continue
			}
			witness, have = append(witness, in.TaprootScriptSpendSig[at].Signature), have+1
		}
		if have < c.Terms.Quorum {
			return "", fmt.Errorf("only %d of the %d required guardians have signed", have, c.Terms.Quorum)
		}
		leaf := in.TaprootLeafScript[0]
		tx.TxIn[i].Witness = append(witness, leaf.Script, leaf.ControlBlock)
	}
	var b bytes.Buffer
	if err := tx.Serialize(&b); err != nil {
		return "", err
	}
	chain, err := g.chain(g.books)
	if err != nil {
		return "", err
	}
	if err := g.remember(o, tx.TxHash()); err != nil {
		return "", err
	}
	return tx.TxHash().String(), chain.Broadcast(ctx, b.Bytes())
}

// remembered is an order that was signed or sent here.
type remembered struct {
	spent []string
	paid  []ledger.AccountID
	kept  []coin
	part  uint64
}

// settled is what orders before have paid.
type settled struct {
	paid map[ledger.AccountID]bool
	part uint64 // of all claims in satoshi: what the first order could pay; 0: there was none
}

// before is what may be paid by the time that an order spends these coins: by the orders that
// they come from, and by every other that could be mined beside these. One that spends a coin
// which they spend never will be.
func before(orders []remembered, coins []coin) settled {
	needs := map[string]bool{}
	from := map[int]bool{}
	for _, c := range coins {
		needs[c.Outpoint] = true
	}
	for found := true; found; {
		found = false
		for i, r := range orders {
			if !from[i] && slices.ContainsFunc(r.kept, func(k coin) bool { return needs[k.Outpoint] }) {
				from[i], found = true, true
				for _, name := range r.spent {
					needs[name] = true
				}
			}
		}
	}
	done := settled{paid: map[ledger.AccountID]bool{}}
	for i, r := range orders {
		if !from[i] && slices.ContainsFunc(r.spent, func(name string) bool { return needs[name] }) {
			continue
		}
		for _, id := range r.paid {
			done.paid[id] = true
		}
		done.part = cmp.Or(done.part, r.part)
	}
	return done
}

func (g *Guardian) remember(o *Order, txid chainhash.Hash) error {
	if err := os.MkdirAll(g.at(orderDir), 0o700); err != nil {
		return err
	}
	return writeJSON(filepath.Join(g.at(orderDir), txid.String()+".json"), o)
}

// orders reads them all.
func (g *Guardian) orders() (list []remembered, err error) {
	files, err := filepath.Glob(filepath.Join(g.at(orderDir), "*.json"))
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		var o Order
		if err := readJSON(f, &o); err != nil {
			return nil, err
		}
		packet, err := psbt.NewFromRawBytes(strings.NewReader(o.PSBT), true)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f, err)
		}
		if o.Why != Slash {
			continue
		}
		var r remembered
		for _, p := range packet.UnsignedTx.TxIn {
			r.spent = append(r.spent, p.PreviousOutPoint.String())
		}
		for _, q := range o.Requests {
			id, _, err := g.books.Redeems(q)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f, err)
			}
			r.paid = append(r.paid, id)
		}
		terms := address.BondTerms{Guardians: g.books.Params.Guardians, Quorum: int(g.books.Params.GuardianQuorum)}
		if n := len(packet.UnsignedTx.TxOut); n > len(o.Requests) {
			r.kept = []coin{{fmt.Sprintf("%s:%d", packet.UnsignedTx.TxHash(), n-1), uint64(packet.UnsignedTx.TxOut[n-1].Value), terms}}
		}
		r.part = o.Part
		list = append(list, r)
	}
	return list, nil
}

// TakeRequest keeps a request for a claim until an order pays it. A later one of the same
// account takes its place, and never an earlier one, which others have seen: as texts are
// made, the later expires later.
func (g *Guardian) TakeRequest(in ledger.Intent) (Payment, error) {
	if g.books == nil {
		return Payment{}, errors.New("this guardian has no snapshot of the ledger yet")
	}
	id, to, err := g.books.Redeems(in)
	if err != nil {
		return Payment{}, err
	}
	if _, err := payable(g.books, to); err != nil { // only here: guardians must agree on orders that contain older requests
		return Payment{}, err
	}
	owed, err := g.Claims()
	if err != nil {
		return Payment{}, err
	}
	if owed[id] == 0 {
		return Payment{}, fmt.Errorf("account %s is owed nothing", id)
	}
	if err := os.MkdirAll(g.at(redeemDir), 0o700); err != nil {
		return Payment{}, err
	}
	file := filepath.Join(g.at(redeemDir), id+".json")
	var last ledger.Intent
	if err := readJSON(file, &last); err == nil {
		now, _ := g.books.Read(in.Text) // both were read before
		then, _ := g.books.Read(last.Text)
		if now.Expires < then.Expires {
			return Payment{}, fmt.Errorf("account %s has already submitted a newer claim, which replaces this one", id)
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return Payment{}, err
	}
	return Payment{Account: id, To: to, Sats: owed[id]}, writeJSON(file, in)
}
