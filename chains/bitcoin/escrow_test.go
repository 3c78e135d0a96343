package bitcoin

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// escrowParties holds every key of one escrow on a real node.
type escrowParties struct {
	escrow.Contract
	t                 *testing.T
	w                 *regtest
	borrower, cluster *btcec.PrivateKey
	guardians         map[string]*btcec.PrivateKey
	payee             string
}

func xOnly(k *btcec.PrivateKey) string {
	return hex.EncodeToString(schnorr.SerializePubKey(k.PubKey()))
}

func checked[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (w *regtest) escrow(t *testing.T, guardians int, quorum uint64) *escrowParties {
	p := &escrowParties{t: t, w: w, guardians: map[string]*btcec.PrivateKey{}}
	var refund string
	p.borrower, refund = w.party(t)
	master, _ := w.party(t)
	_, p.payee = w.party(t)
	terms := escrow.Terms{
		Cluster: "test/" + strings.Repeat("0", 32), Generation: 1, Account: strings.Repeat("a", 32), Key: xOnly(p.borrower), Quorum: quorum,
		Opened: 1, Exit: 1 + escrow.MinBlocks + escrow.ExitDelay, Asset: "usdt.eth", Amount: fixed.New(1),
		RefundTo: w.param.CAIP2 + ":" + refund, Threshold: 7000, Bonus: 10800, RateLimit: 3000, FeeRate: 200_000,
	}
	for range guardians {
		k, _ := w.party(t)
		p.guardians[xOnly(k)], terms.Guardians = k, append(terms.Guardians, xOnly(k))
	}
	slices.Sort(terms.Guardians)
	masterPub := master.PubKey().SerializeCompressed()
	p.Contract = checked(escrow.New(terms, masterPub))
	delta := checked(address.DeriveTaproot(terms.KeyID(), masterPub, p.Path)).Delta
	var scalar btcec.ModNScalar
	scalar.SetBytes(&delta)
	p.cluster = btcec.PrivKeyFromScalar(scalar.Add(&master.Key))
	return p
}

func (p *escrowParties) fund(n int) (coins []escrow.Coin) {
	for range n {
		coins = append(coins, escrow.Coin{Outpoint: p.w.deposit(p.t, p.Address()).ID, Sats: faucetCoin - faucetFee})
	}
	p.w.Mine(p.t, 1)
	return coins
}

func signEach(k *btcec.PrivateKey, digests [][32]byte) (sigs []escrow.Signature) {
	for _, d := range digests {
		sigs = append(sigs, escrow.Signature(checked(schnorr.Sign(k, d[:])).Serialize()))
	}
	return sigs
}

// permits signs each coin by itself, as the cluster does with coins that arrive at different times.
func (p *escrowParties) permits(coins []escrow.Coin) (sigs []escrow.Signature) {
	for _, k := range coins {
		sigs = append(sigs, signEach(p.cluster, checked(p.PermitDigests([]escrow.Coin{k})))...)
	}
	return sigs
}

func (p *escrowParties) release(coins []escrow.Coin, feeRate uint64) []byte {
	s := checked(p.Sweep(escrow.Release, coins, p.payee, feeRate))
	return checked(s.Finish(escrow.Signatures{Borrower: signEach(p.borrower, s.Digests()), Cluster: p.permits(coins)}))
}

func (p *escrowParties) collect(s escrow.Spend, guardians []string) []byte {
	sigs := escrow.Signatures{Cluster: signEach(p.cluster, s.Digests()), Guardians: map[string][]escrow.Signature{}}
	for _, g := range guardians {
		sigs.Guardians[g] = signEach(p.guardians[g], s.Digests())
	}
	return checked(s.Finish(sigs))
}

func (p *escrowParties) broadcast(raw []byte) error {
	var id string
	return p.w.rpc.call(p.t.Context(), &id, "sendrawtransaction", hex.EncodeToString(raw))
}

// confirms broadcasts a transaction, and checks that the next block has it.
func (p *escrowParties) confirms(raw []byte) *btcutil.Tx {
	p.t.Helper()
	refusal := p.broadcast(raw) // The node may have it already.
	p.w.Mine(p.t, 1)
	want := checked(btcutil.NewTxFromBytes(raw))
	block := p.w.block(p.t, checked(p.w.chain(p.t).Best(p.t.Context())))
	if !slices.ContainsFunc(block.Transactions(), func(tx *btcutil.Tx) bool { return tx.Hash().IsEqual(want.Hash()) }) {
		p.t.Fatalf("the transaction was not mined: %v", refusal)
	}
	return want
}

// withStack returns a spend of one coin with any witness items, which Finish would refuse.
func (p *escrowParties) withStack(s escrow.Spend, leaf escrow.Leaf, items ...[]byte) []byte {
	tx := s.Tx()
	tx.TxIn[0].Witness = append(wire.TxWitness(items), p.Script(leaf), p.ControlBlock(leaf))
	var raw bytes.Buffer
	if err := tx.Serialize(&raw); err != nil {
		p.t.Fatal(err)
	}
	return raw.Bytes()
}

func TestEscrowOnBitcoin(t *testing.T) {
	eachBackend(t, func(t *testing.T, w *regtest) {
		w.Mine(t, 450) // btcd activates SegWit and Taproot by a vote of the miners.
		t.Run("release", func(t *testing.T) { testEscrowRelease(t, w) })
		t.Run("collection", func(t *testing.T) { testEscrowCollection(t, w) })
		t.Run("Escrow01_thieves", func(t *testing.T) { testEscrowThieves(t, w) })
		t.Run("Escrow06_exit", func(t *testing.T) { testEscrowExit(t, w) })
	})
}

func testEscrowRelease(t *testing.T, w *regtest) {
	p := w.escrow(t, 3, 2)
	coins := p.fund(4)
	p.confirms(p.release(coins[:1], 2000))
	if err := p.broadcast(p.release(coins[1:], 2000)); err != nil {
		t.Fatal(err)
	}
	slices.Reverse(coins) // The same permits serve a replacement, in which the coins have other places.
	p.confirms(p.release(coins[:3], 9000))
}

func testEscrowCollection(t *testing.T, w *regtest) {
	for _, c := range []struct {
		guardians, coins int
		quorum           uint64
		surplus          uint64
	}{{3, 1, 2, 400_000}, {3, escrow.MaxCoins, 2, 545}, {1, 2, 1, 546}, {escrow.MaxGuardians, escrow.MaxCoins, escrow.MaxGuardians, 0}} {
		p := w.escrow(t, c.guardians, c.quorum)
		coins := p.fund(c.coins)
		counted := p.Terms.Counted(coins[0], coins)
		s := checked(p.Collection(counted, p.payee, p.Terms.Collateral(counted)-c.surplus))
		tx := p.confirms(p.collect(s, p.Terms.Guardians[c.guardians-int(c.quorum):])).MsgTx()
		vsize := uint64(3*tx.SerializeSizeStripped()+tx.SerializeSize()+3) / 4
		// The fee allows for two outputs of 43 bytes, and these have 31.
		if want := (vsize + 2*43 - 31*uint64(len(tx.TxOut))) * 200; len(tx.TxIn) != c.coins || p.Terms.CollectionFee(c.coins) != want {
			t.Errorf("%+v: %d inputs and a fee of %d sat, want %d", c, len(tx.TxIn), p.Terms.CollectionFee(c.coins), want)
		}
		if (len(tx.TxOut) == 2) != (c.surplus >= address.BitcoinDust) {
			t.Errorf("%+v: %d outputs", c, len(tx.TxOut))
		}
	}
	p := w.escrow(t, 3, 2) // Escrow14: a debt of one cent is collected too, and further signatures do no harm.
	p.confirms(p.collect(checked(p.Collection(p.fund(1), p.payee, escrow.MinSeized)), p.Terms.Guardians))
}

// Thieves have the cluster's key and a permit, and one guardian helps them.
func testEscrowThieves(t *testing.T, w *regtest) {
	p := w.escrow(t, 3, 2)
	coins := p.fund(1)
	permit := append(p.permits(coins)[0][:], 0x82)
	release, exit := checked(p.Sweep(escrow.Release, coins, p.payee, 5000)), checked(p.Sweep(escrow.Exit, coins, p.payee, 5000))
	collection := checked(p.Collection(coins, p.payee, p.Terms.Collateral(coins)))
	by := func(k *btcec.PrivateKey, s escrow.Spend) []byte { return signEach(k, s.Digests())[0][:] }
	guardian := func(i int) []byte { return by(p.guardians[p.Terms.Guardians[i]], collection) }
	cluster := by(p.cluster, collection)
	for name, raw := range map[string][]byte{
		"a permit alone":                  p.withStack(release, escrow.Release, permit, nil),
		"a permit and the cluster's key":  p.withStack(release, escrow.Release, permit, by(p.cluster, release)),
		"a permit twice":                  p.withStack(release, escrow.Release, permit, permit),
		"the borrower without a permit":   p.withStack(release, escrow.Release, nil, by(p.borrower, release)),
		"the cluster without guardians":   p.withStack(collection, escrow.Collect, nil, nil, nil, cluster),
		"the cluster in guardians' place": p.withStack(collection, escrow.Collect, nil, cluster, cluster, cluster),
		"the cluster with one guardian":   p.withStack(collection, escrow.Collect, nil, nil, guardian(0), cluster),
		"guardians alone":                 p.withStack(collection, escrow.Collect, nil, guardian(1), guardian(0), nil),
		"guardians with a permit":         p.withStack(collection, escrow.Collect, nil, guardian(1), guardian(0), permit),
		"the cluster's exit":              p.withStack(exit, escrow.Exit, by(p.cluster, exit)),
	} {
		if p.broadcast(raw) == nil {
			t.Fatalf("the node accepted %s", name)
		}
	}
	p.confirms(p.withStack(collection, escrow.Collect, nil, guardian(1), guardian(0), cluster))
}

func testEscrowExit(t *testing.T, w *regtest) {
	if testing.Short() {
		t.Skip("it mines 8,000 blocks")
	}
	p := w.escrow(t, 3, 2)
	coins := p.fund(4)
	s := checked(p.Sweep(escrow.Exit, coins[:2], p.payee, 2000))
	exits := [][]byte{checked(s.Finish(escrow.Signatures{Borrower: signEach(p.borrower, s.Digests())}))}
	if w.name == "bitcoind" {
		exits = append(exits, p.exitByDescriptor(coins[2:]))
	}
	for height := checked(w.chain(t).Best(t.Context())); height < p.Terms.Exit-1; {
		n := min(p.Terms.Exit-1-height, 200)
		w.Mine(t, int(n))
		height += n
	}
	for _, raw := range exits {
		if p.broadcast(raw) == nil && w.name != "btcd" { // On regtest, btcd keeps it in its pool until it can be mined.
			t.Fatal("the node accepted an exit before its height")
		}
	}
	w.Mine(t, 1)
	if n := len(w.block(t, p.Terms.Exit).Transactions()); n != 1 {
		t.Fatalf("the block at the exit height has %d transactions, want only its coinbase", n)
	}
	for _, raw := range exits {
		p.confirms(raw)
	}
}

// exitByDescriptor has bitcoind build and sign an exit with the calls of the recovery kit, and no code of Coffer.
func (p *escrowParties) exitByDescriptor(coins []escrow.Coin) []byte {
	call := func(result any, method string, params ...any) {
		if err := p.w.rpc.call(p.t.Context(), result, method, params...); err != nil {
			p.t.Fatal(err)
		}
	}
	var scan struct {
		Unspents []struct {
			TxID string `json:"txid"`
			Vout uint32 `json:"vout"`
		}
	}
	call(&scan, "scantxoutset", "start", []string{p.Descriptor()})
	var inputs []any
	for _, u := range scan.Unspents {
		if slices.ContainsFunc(coins, func(k escrow.Coin) bool { return k.Outpoint == fmt.Sprintf("%s:%d", u.TxID, u.Vout) }) {
			inputs = append(inputs, u)
		}
	}
	if len(inputs) != len(coins) {
		p.t.Fatalf("the descriptor finds %d of %d coins", len(inputs), len(coins))
	}
	var unsigned string
	call(&unsigned, "createpsbt", inputs, []map[string]string{{p.payee: fmt.Sprintf("0.%08d", escrow.Sum(coins)-2000)}}, p.Terms.Exit)
	wif := checked(btcutil.NewWIF(p.borrower, &chaincfg.RegressionNetParams, true))
	var signed struct{ Hex string }
	call(&signed, "descriptorprocesspsbt", unsigned, []string{strings.ReplaceAll(p.Descriptor(), p.Terms.Key, wif.String())})
	return checked(hex.DecodeString(signed.Hex))
}
