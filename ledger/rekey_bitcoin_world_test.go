package ledger_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// bitcoinWorld is a cluster with one client and a model of the Bitcoin chain. Members sign whatever
// VerifySpend admits, and any transaction that was ever signed can confirm while its inputs are unspent.
type bitcoinWorld struct {
	*Cluster
	client  Wallet
	account AccountID
	rate    uint64     // sat/kvB
	random  *rand.Rand // chooses what confirms; if nil, the newest transactions do

	unspent   blockchain
	address   map[string]string // by outpoint
	signed    []signedTx
	unfinal   []signedTx
	stolen    map[string]uint64 // the height of the theft, by outpoint
	confirmed map[uint64]int    // the number of payments, by outflow
}

type signedTx struct {
	batch, body, height uint64
	tx                  *BitcoinTx
}

// newBitcoinWorld has the pool's float in four coins, and the client's 3 BTC in three.
func newBitcoinWorld(t *testing.T, change ...func(*Genesis)) *bitcoinWorld {
	t.Helper()
	NeedsRules(t, Rekey.Since())
	c, client := Tiers(t, 4, append(change, func(g *Genesis) { g.Params.BoostSeconds = 30 })...)
	w := &bitcoinWorld{
		Cluster: c, client: client, account: AccountOf(c, client), rate: 2_000,
		unspent: chainOf(c), address: map[string]string{}, stolen: map[string]uint64{}, confirmed: map[uint64]int{},
	}
	for outpoint, k := range c.State.Coins.All() {
		w.address[outpoint] = k.Address
	}
	return w
}

// payments returns the open batches on Bitcoin, oldest first.
func (w *bitcoinWorld) payments() []Batch {
	return slices.DeleteFunc(w.Cluster.Payments(), func(b Batch) bool { return b.Chain != Bitcoin })
}

func (w *bitcoinWorld) height() uint64 { return At(&w.State.Tips, Bitcoin).Height }

// supplyAddresses returns the client's addresses under the first keys.
func (w *bitcoinWorld) supplyAddresses() []Watch {
	return CustodyOf(w.State).AddressesUnder(1, w.account, Bitcoin, PurposeSupply)
}

// receive has a deposit in the newest block attested.
func (w *bitcoinWorld) receive(to Watch, sats uint64) InflowFact {
	w.T.Helper()
	f := InflowFact{
		Chain: Bitcoin, ID: fmt.Sprintf("%064x:0", w.State.Height), Address: to.Address, Asset: "btc", Amount: fixed.New(sats),
		Height: w.height(), Block: "block-1",
	}
	w.unspent[f.ID], w.address[f.ID] = sats, to.Address
	w.All(KindInflow, f)
	return f
}

// steal spends a coin in the newest block.
func (w *bitcoinWorld) steal(outpoint string) {
	delete(w.unspent, outpoint)
	w.stolen[outpoint] = w.height()
}

// retired returns the unspent outputs under retired keys.
func (w *bitcoinWorld) retired() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.unspent)), func(p string) bool { return !w.State.RetiredAt(Bitcoin, w.address[p]) })
}

func (w *bitcoinWorld) supplied() fixed.Int { return LendingOf(w.State).SupplyShares(w.account, "btc") }

func (w *bitcoinWorld) stopPayouts() {
	w.T.Helper()
	w.Carried(Proposal{Kind: ProposeStop, Text: fmt.Sprint("a leak at ", w.State.Height), Flag: FlagHalt})
	if w.State.OutflowsHalt == "" {
		w.T.Fatal("payouts are not halted")
	}
}

// plan lets time pass, and signs what the ledger has planned.
func (w *bitcoinWorld) plan(ms uint64) {
	w.T.Helper()
	w.FeeRate(Bitcoin, w.rate, 0)
	w.Tick(ms)
	for _, b := range w.payments() {
		a := b.Newest()
		if slices.ContainsFunc(w.signed, func(s signedTx) bool { return s.batch == b.ID && s.body == a.Body }) {
			continue
		}
		spends, pays := Reads(w.Cluster, b)
		if err := w.State.VerifySpend(b.ID, a.K, spends, pays); err != nil {
			if w.State.Evacuates(b) && PayoutsOf(w.State).Holds(b) {
				w.T.Fatalf("members do not sign an evacuation: %v", err)
			}
			continue
		}
		for _, in := range a.Bitcoin.Inputs {
			at := At(&w.State.Watched, Bitcoin+"/"+w.address[in.Outpoint])
			if at.Key != b.Key || !slices.Equal(at.Pub, in.Pub) || in.Taproot != strings.HasPrefix(at.Address, taprootBegins) {
				w.T.Fatalf("batch %d signs with %s for %+v at %+v", b.ID, b.Key, in, at)
			}
		}
		vault, _ := w.State.Vault(Bitcoin, b.Vault)
		for _, out := range a.Bitcoin.Outputs {
			if (w.State.Evacuates(b) || out.Outflow == 0 && !w.State.Retired(b.Key)) && out.Address != vault.Address {
				w.T.Fatalf("batch %d pays %s instead of its vault", b.ID, out.Address)
			}
			if w.State.RetiredAt(Bitcoin, out.Address) && !w.State.Retired(b.Key) {
				w.T.Fatalf("batch %d pays the retired address %s", b.ID, out.Address)
			}
		}
		w.signed = append(w.signed, signedTx{batch: b.ID, body: a.Body, tx: a.Bitcoin})
	}
}

// confirm puts a signed transaction into the newest block, if its inputs are unspent.
func (w *bitcoinWorld) confirm(s signedTx) {
	w.T.Helper()
	if slices.ContainsFunc(s.tx.Inputs, func(in BitcoinIn) bool { return w.unspent[in.Outpoint] != in.Sats }) {
		return
	}
	w.unspent.confirms(w.State, s.tx)
	for i, out := range s.tx.Outputs {
		w.address[custody.Outpoint(s.tx.TxID(), i)] = out.Address
		if w.confirmed[out.Outflow]++; out.Outflow != 0 && w.confirmed[out.Outflow] > 1 {
			w.T.Fatalf("outflow %d is paid twice", out.Outflow)
		}
	}
	s.height = w.height()
	w.unfinal = append(w.unfinal, s)
	w.Some(3, KindSpent, SpentFact{Batch: s.batch, Body: s.body, Height: s.height, Block: "block-2"})
}

// block mines one block with transactions, and attests what has become final.
func (w *bitcoinWorld) block() {
	w.T.Helper()
	w.Mine(Bitcoin, 1)
	for _, s := range slices.Backward(w.signed) {
		if w.random == nil || w.random.IntN(3) == 0 {
			w.confirm(s)
		}
	}
	w.attestFinal()
	w.plan(1000)
}

// attestFinal attests final transactions as plan.Attestations does.
func (w *bitcoinWorld) attestFinal() {
	w.T.Helper()
	c, _ := w.State.Chain(Bitcoin)
	for len(w.unfinal) > 0 && w.unfinal[0].height+c.Final-1 <= w.height() {
		s := w.unfinal[0]
		f := FinalFact{Batch: s.batch, Body: s.body, Outcome: OutcomePaid, TxID: s.tx.TxID(), Fee: fixed.New(s.tx.Fee), Height: s.height, Block: "block-2"}
		if len(s.tx.Payments()) == 0 {
			f.Outcome = OutcomeSelf
		}
		w.Some(3, KindFinal, f)
		w.unfinal = w.unfinal[1:]
	}
	for _, outpoint := range slices.Sorted(maps.Keys(w.stolen)) {
		at, open := w.stolen[outpoint], w.payments()
		switch i := slices.IndexFunc(open, func(b Batch) bool { return b.Anchor == outpoint }); {
		case at+c.Final-1 > w.height():
		case i >= 0:
			w.Some(3, KindSpent, SpentFact{Batch: open[i].ID, Foreign: true, Height: at, Block: "block-3"})
		case w.State.Follows(outpoint):
			w.Some(3, KindForeign, ForeignFact{Chain: Bitcoin, Resource: outpoint, TxID: "theft", Height: at, Block: "block-3"})
		}
	}
}

func (w *bitcoinWorld) blocks(count int) {
	w.T.Helper()
	for range count {
		w.block()
	}
}

// drain mines until no transaction has been open for as long as finality takes. It does not wait for
// a payment under the newest keys that a halt keeps from being signed.
func (w *bitcoinWorld) drain() {
	w.T.Helper()
	w.random = nil
	due := func(b Batch) bool { return w.State.Retired(b.Key) || b.Spent != nil || w.State.Stopped() == "" }
	for quiet, left := 0, 100; quiet <= 6; left-- {
		if left == 0 {
			w.T.Fatalf("batches stay open: %+v", w.payments())
		}
		if w.block(); slices.ContainsFunc(w.payments(), due) {
			quiet = 0
		} else {
			quiet++
		}
	}
}

// reconcile requires that custody is neither short nor counted above the ledger's amount.
func (w *bitcoinWorld) reconcile() {
	w.T.Helper()
	if b := weighs(w.Cluster, w.unspent, w.Asked("btc")).Newest; !b.Missing().IsZero() || b.Books.Less(b.Amount) {
		w.T.Fatalf("the balance does not match the books: %+v", b)
	}
}

// evacuated requires that the rotation is complete, that only the given outputs remain under retired keys,
// and that the ledger agrees with the chain.
func (w *bitcoinWorld) evacuated(dust ...string) {
	w.T.Helper()
	if left := w.retired(); !slices.Equal(left, dust) {
		w.T.Errorf("retired keys control %v, want %v", left, dust)
	}
	if slices.Contains(w.State.Unmoved(), Bitcoin) || w.State.Panics.Count != 0 || CustodyOf(w.State).Broken() {
		w.T.Errorf("unmoved on %v, %d panics, halt %q", w.State.Unmoved(), w.State.Panics.Count, w.State.OutflowsHalt)
	}
	counted := maps.Clone(w.unspent)
	maps.DeleteFunc(counted, func(outpoint string, _ uint64) bool { return w.State.AwaitsMove(outpoint) })
	if books := chainOf(w.Cluster); !maps.Equal(books, counted) {
		w.T.Errorf("the books have %v, the chain has %v", books, counted)
	}
	for id, o := range w.State.Outflows.All() {
		if o.Asset == "btc" && (o.State == Paid) != (w.confirmed[id] == 1) {
			w.T.Errorf("outflow %d is %s, and was paid %d times", id, o.State, w.confirmed[id])
		}
	}
	w.Restart()
}

func (w *bitcoinWorld) paidOut(ids ...uint64) {
	w.T.Helper()
	for _, id := range ids {
		if o := At(&w.State.Outflows, id); o.State != Paid {
			w.T.Errorf("outflow %d is %s", id, o.State)
		}
	}
}

// moves returns the open moves of a vault role.
func (w *bitcoinWorld) moves(role string) []Batch {
	return slices.DeleteFunc(w.payments(), func(b Batch) bool {
		return b.Vault != role || At(&w.State.Outflows, b.Outflows[0]).Kind != OutflowMove
	})
}

// minterMove returns the only open move of the minter.
func (w *bitcoinWorld) minterMove() Batch {
	w.T.Helper()
	moves := w.moves(address.RoleMinter)
	if len(moves) != 1 {
		w.T.Fatalf("the minter has %d open moves, want 1", len(moves))
	}
	return moves[0]
}

// rotate replaces the keys and signs the first moves.
func (w *bitcoinWorld) rotate() {
	w.T.Helper()
	w.Rekey()
	w.plan(1000)
}

// boostRound lets the tasks run that plan boosted payouts and their recoup.
func (w *bitcoinWorld) boostRound() {
	w.T.Helper()
	w.plan(payouts.BurnSeconds * 1000)
	w.plan(1000)
}
