package bitcoin

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

func isErr(err, want error) bool { return errors.Is(err, want) }

func offline(t *testing.T) *Chain {
	t.Helper()
	c, err := New(Config{Chain: ledger.ChainParam{
		Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", Final: 6, MinRate: 1500,
	}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func plan(t *testing.T) (*secp256k1.PrivateKey, ledger.BitcoinTx) {
	t.Helper()
	key := secp256k1.PrivKeyFromBytes([]byte("a key for transactions in tests."))
	pub := key.PubKey().SerializeCompressed()
	addr, err := address.P2WPKH(address.Regtest, pub)
	if err != nil {
		t.Fatal(err)
	}
	return key, ledger.BitcoinTx{
		Inputs: []ledger.BitcoinIn{
			{Outpoint: strings.Repeat("ab", 32) + ":1", Sats: 9_000, Pub: pub},
			{Outpoint: strings.Repeat("01", 32) + ":0", Sats: 2_000, Pub: pub},
		},
		Outputs: []ledger.BitcoinOut{{Address: addr, Sats: 6_000, Outflow: 1}, {Address: addr, Sats: 4_500}},
		Fee:     500, LockTime: 7,
	}
}

// BIP-143's own P2WPKH example, as a check of the digest that Reads computes.
func TestBIP143Example(t *testing.T) {
	raw, _ := hex.DecodeString("0100000002fff7f7881a8099afa6940d42d1e7f6362bec38171ea3edf433541db4e4ad969f" +
		"0000000000eeffffffef51e1b804cc89d182d279655c3aa89e815b1b309fe287d9b2b55d57b90ec68a0100000000ffffffff" +
		"02202cb206000000001976a9148280b37df378db99f66f85c95a783a76ac7a6d5988ac9093510d000000001976a9143bde42" +
		"dbee7e4dbe6a21b2d50ce2f0167faa815988ac11000000")
	pub, _ := hex.DecodeString("025476c2e83188368da1ff3e292e7acafcdb3566bb0ad253f62fc70f07aeee6357")
	tx := wire.NewMsgTx(1)
	if err := tx.DeserializeNoWitness(bytes.NewReader(raw)); err != nil {
		t.Fatal(err)
	}
	ds, err := digests(tx, []chains.ToSign{{Pub: pub}, {Pub: pub, Sats: 600_000_000}})
	if want := "c37af31116d1b27caf68aae9e3ac82f1477929014d5b917657d0eb49478cb670"; err != nil || hex.EncodeToString(ds[1][:]) != want {
		t.Errorf("digests %x, %v, want %s", ds, err, want)
	}
}

// TestBothKindsOfInput: the script engine takes what spends P2WPKH and P2TR coins together, by
// the digests of both ways to make them. A digest of another amount, script or place, or another
// kind of input, is refused. Seen failing with the scripts' lengths left out.
func TestBothKindsOfInput(t *testing.T) {
	c := offline(t)
	key, p := plan(t)
	p.Inputs[1].Taproot = true
	p.Inputs = append(p.Inputs, ledger.BitcoinIn{Outpoint: strings.Repeat("02", 32) + ":3", Sats: 700, Pub: p.Inputs[0].Pub, Taproot: true})
	p.Fee += 700
	u, raw := chaintest.Signed(t, c, ledger.Attempt{Bitcoin: &p}, key)
	if _, _, err := c.Reads(u); err != nil {
		t.Fatal(err)
	}
	tx := new(wire.MsgTx)
	if err := tx.Deserialize(bytes.NewReader(raw.Bytes)); err != nil {
		t.Fatal(err)
	}
	spent := txscript.NewMultiPrevOutFetcher(nil)
	for i, in := range u.Inputs {
		script, err := spentScript(in)
		if err != nil {
			t.Fatal(err)
		}
		spent.AddPrevOut(tx.TxIn[i].PreviousOutPoint, wire.NewTxOut(int64(in.Sats), script))
	}
	for i := range u.Inputs {
		out := spent.FetchPrevOutput(tx.TxIn[i].PreviousOutPoint)
		vm, err := txscript.NewEngine(out.PkScript, tx, i, txscript.StandardVerifyFlags, nil, txscript.NewTxSigHashes(tx, spent), out.Value, spent)
		if err != nil {
			t.Fatal(err)
		}
		if err := vm.Execute(); err != nil {
			t.Errorf("input %d: %v", i, err)
		}
		if n := len(tx.TxIn[i].Witness); (n == 1) != u.Inputs[i].Taproot {
			t.Errorf("input %d: %d parts of a witness", i, n)
		}
	}
	for what, spoil := range map[string]func([]chains.ToSign){
		"another amount of one":      func(in []chains.ToSign) { in[0].Sats++ },
		"a digest of another":        func(in []chains.ToSign) { in[1].Digest = in[2].Digest },
		"one as the other kind":      func(in []chains.ToSign) { in[1].Taproot = false },
		"one more as the other kind": func(in []chains.ToSign) { in[0].Taproot = true },
	} {
		other := u
		other.Inputs = slices.Clone(u.Inputs)
		spoil(other.Inputs)
		if _, _, err := c.Reads(other); !errors.Is(err, chains.ErrUnsigned) {
			t.Errorf("%s: %v", what, err)
		}
	}
	sigs := chaintest.Sign(key, u)
	sigs[1].S[31] ^= 1
	if _, err := c.Finish(u, sigs); !errors.Is(err, chains.ErrSignature) {
		t.Errorf("a wrong signature: %v", err)
	}
}

// A plan that is not exactly a transaction makes none.
func TestBuildRefuses(t *testing.T) {
	c := offline(t)
	for what, spoil := range map[string]func(*ledger.BitcoinTx){
		"no inputs":        func(p *ledger.BitcoinTx) { p.Inputs = nil },
		"no outputs":       func(p *ledger.BitcoinTx) { p.Outputs = nil },
		"too many inputs":  func(p *ledger.BitcoinTx) { p.Inputs = slices.Repeat(p.Inputs, 51) },
		"lock time a date": func(p *ledger.BitcoinTx) { p.LockTime = 500_000_000 },
		"another fee":      func(p *ledger.BitcoinTx) { p.Fee++ },
		"another network":  func(p *ledger.BitcoinTx) { p.Outputs[0].Address = "bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4" },
		"outpoint 01":      func(p *ledger.BitcoinTx) { p.Inputs[0].Outpoint = strings.Repeat("ab", 32) + ":01" },
		"outpoint AB":      func(p *ledger.BitcoinTx) { p.Inputs[0].Outpoint = strings.Repeat("AB", 32) + ":1" },
		"no key":           func(p *ledger.BitcoinTx) { p.Inputs[0].Pub = p.Inputs[0].Pub[1:] },
		"zero output": func(p *ledger.BitcoinTx) {
			p.Outputs[0].Sats, p.Outputs[1].Sats = 0, p.Outputs[0].Sats+p.Outputs[1].Sats
		},
		"overflow": func(p *ledger.BitcoinTx) { p.Inputs[0].Sats = 1 << 63 },
	} {
		_, p := plan(t)
		spoil(&p)
		if _, err := c.Build(ledger.Attempt{Bitcoin: &p}); !errors.Is(err, chains.ErrAttempt) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Bytes that hang together but are not of the kind we plan.
func TestReadsRefuses(t *testing.T) {
	c := offline(t)
	for what, spoil := range map[string]func(*wire.MsgTx){
		"version":       func(tx *wire.MsgTx) { tx.Version = 1 },
		"sequence":      func(tx *wire.MsgTx) { tx.TxIn[1].Sequence = wire.MaxTxInSequenceNum },
		"date":          func(tx *wire.MsgTx) { tx.LockTime = 1_700_000_000 },
		"script":        func(tx *wire.MsgTx) { tx.TxIn[0].SignatureScript = []byte{1} },
		"input twice":   func(tx *wire.MsgTx) { tx.TxIn[1].PreviousOutPoint = tx.TxIn[0].PreviousOutPoint },
		"no value":      func(tx *wire.MsgTx) { tx.TxOut[0].Value = 0 },
		"data output":   func(tx *wire.MsgTx) { tx.TxOut[1].PkScript = []byte{0x6a, 1, 1} },
		"anyone's coin": func(tx *wire.MsgTx) { tx.TxOut[1].PkScript = []byte{0x51, 2, 0x4e, 0x73} },
	} {
		_, p := plan(t)
		u, err := c.Build(ledger.Attempt{Bitcoin: &p})
		if err != nil {
			t.Fatal(err)
		}
		tx := new(wire.MsgTx)
		if err := tx.DeserializeNoWitness(bytes.NewReader(u.Bytes)); err != nil {
			t.Fatal(err)
		}
		spoil(tx)
		u.Bytes, u.TxID = noWitness(tx), tx.TxHash().String()
		ds, err := digests(tx, u.Inputs)
		if err != nil {
			t.Fatal(err)
		}
		for i := range u.Inputs {
			u.Inputs[i].Digest = ds[i]
		}
		if _, _, err := c.Reads(u); !errors.Is(err, chains.ErrUnsigned) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Two signatures of one payload are one transaction (spec: outflows §3.6).
func TestTxIDBeforeSigning(t *testing.T) {
	c := offline(t)
	key, p := plan(t)
	u, raw := chaintest.Signed(t, c, ledger.Attempt{Bitcoin: &p}, key)
	tx := new(wire.MsgTx)
	if err := tx.Deserialize(bytes.NewReader(raw.Bytes)); err != nil {
		t.Fatal(err)
	}
	if tx.TxHash().String() != u.TxID || raw.TxID != u.TxID {
		t.Errorf("ids %s, %s, %s", tx.TxHash(), raw.TxID, u.TxID)
	}
	// Half of all signatures of these two inputs have low S by chance; ours
	// were refused had they not.
	for i, in := range tx.TxIn {
		if len(in.Witness) != 2 || len(in.Witness[0]) > 72 || in.Witness[0][len(in.Witness[0])-1] != 1 {
			t.Errorf("witness of input %d: %x", i, in.Witness)
		}
	}
}

// A block is what its hash promises, or it is not shown.
func TestCheckBlock(t *testing.T) {
	params := &chaincfg.RegressionNetParams
	encode := func(m *wire.MsgBlock) []byte {
		var b bytes.Buffer
		if err := m.Serialize(&b); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	good := *params.GenesisBlock
	hash := params.GenesisHash.String()
	if _, err := checkBlock(encode(&good), hash, bitcoinNetwork(params)); err != nil {
		t.Fatal(err)
	}
	doubled := good
	doubled.Transactions = slices.Repeat(good.Transactions, 2)
	// A block with one transaction has it as its root, and a tree of two like
	// ones does not; three of which the last is doubled would pass.
	third := good
	third.Transactions = nil
	for i := range 3 {
		tx := good.Transactions[0].Copy()
		tx.LockTime = uint32(i)
		third.Transactions = append(third.Transactions, tx)
	}
	mine := func(m *wire.MsgBlock) string {
		m.Header.MerkleRoot = merkle(m)
		for checkPoW(m, params.PowLimit) != nil {
			m.Header.Nonce++
		}
		return m.Header.BlockHash().String()
	}
	thirdHash := mine(&third)
	if _, err := checkBlock(encode(&third), thirdHash, bitcoinNetwork(params)); err != nil {
		t.Fatal(err)
	}
	cve := third
	cve.Transactions = append(slices.Clone(third.Transactions), third.Transactions[2])
	witness := third
	witness.Transactions = slices.Clone(third.Transactions)
	witness.Transactions[1] = witness.Transactions[1].Copy()
	witness.Transactions[1].TxIn[0].Witness = wire.TxWitness{{1}}

	for what, x := range map[string]struct {
		b    []byte
		hash string
		pow  *big.Int
	}{
		"another hash":        {encode(&good), thirdHash, params.PowLimit},
		"a byte behind":       {append(encode(&good), 0), hash, params.PowLimit},
		"cut":                 {encode(&good)[:100], hash, params.PowLimit},
		"no work":             {encode(&good), hash, big.NewInt(1 << 40)},
		"other transactions":  {encode(&doubled), hash, params.PowLimit},
		"CVE-2012-2459":       {encode(&cve), thirdHash, params.PowLimit},
		"uncommitted witness": {encode(&witness), thirdHash, params.PowLimit},
	} {
		if _, err := checkBlock(x.b, x.hash, bitcoinNetwork(&chaincfg.Params{PowLimit: x.pow})); err == nil {
			t.Errorf("%s: accepted", what)
		}
	}
}

// Blocks less than half full count as the floor; without six blocks, or behind,
// there is no opinion.
func TestFee(t *testing.T) {
	c := offline(t)
	s := &follow.State{}
	for i := range uint64(6) {
		if c.fee(s, 0) != nil {
			t.Fatalf("opinion after %d blocks", i)
		}
		s.Blocks = append(s.Blocks, follow.Block{Height: i, Rate: 9_000 + i, Full: i < 3})
	}
	if got := c.fee(s, 1); got != nil {
		t.Errorf("opinion while behind: %+v", got)
	}
	if got := c.fee(s, 0); got == nil || got.Rate != 9_000 {
		t.Errorf("three full blocks of six: %+v, want the lowest of them", got)
	}
	s.Blocks[0].Full = false
	if got := c.fee(s, 0); got == nil || got.Rate != c.param.MinRate {
		t.Errorf("two full blocks of six: %+v, want the floor", got)
	}
}

// A node cannot make us hold more than a block.
func TestAnswerTooLarge(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		chunk := bytes.Repeat([]byte{' '}, 1<<20)
		for range 11 {
			if _, err := w.Write(chunk); err != nil {
				return
			}
		}
	}))
	defer srv.Close()
	var s string
	if err := clientOf(t, srv.URL, "", "").call(t.Context(), &s, "getblock"); !errors.Is(err, chains.ErrEndpoint) {
		t.Errorf("eleven megabytes: %v", err)
	}
}

func TestNewRefusesUnknownNetwork(t *testing.T) {
	for _, id := range []string{"", "eip155:1", "bip122:", "bip122:00"} {
		if _, err := New(Config{Chain: ledger.ChainParam{CAIP2: id}}); err == nil {
			t.Errorf("%q accepted", id)
		}
	}
}

func merkle(m *wire.MsgBlock) [32]byte {
	return blockchain.CalcMerkleRoot(btcutil.NewBlock(m).Transactions(), false)
}

func checkPoW(m *wire.MsgBlock, limit *big.Int) error {
	return blockchain.CheckProofOfWork(btcutil.NewBlock(m), limit)
}

// The ledger's own id of a planned transaction is that of the bytes. Seen failing
// with version 1, and with the inputs' ids not turned round.
func TestLedgerTxID(t *testing.T) {
	_, tx := plan(t)
	u, err := offline(t).Build(ledger.Attempt{Bitcoin: &tx})
	if err != nil {
		t.Fatal(err)
	}
	if got := tx.TxID(); got != u.TxID || got == "" {
		t.Errorf("%s, the bytes have %s", got, u.TxID)
	}
}
