package cluster

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/mining"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

// signetChallenge is OP_TRUE, so that a block needs only a signet's proof of work.
const signetChallenge = "51"

// signetNonces are the proofs of work of the first hundred blocks, after which the first coinbase can be spent. They
// save about four minutes of one core. A nonce that no longer fits is searched for again.
var signetNonces = [100]uint32{
	3976373, 41124658, 1759638, 11895912, 22442888, 4004472, 11494935, 17713444, 24916555, 16551012,
	29792249, 233890, 8199687, 12272124, 14977528, 7677087, 4045434, 13949869, 8327982, 6170780,
	12503719, 3856676, 31650927, 20039745, 12728840, 33595899, 25107311, 13636099, 17462451, 12613190,
	344109, 13293940, 13965423, 1949649, 302333, 14085205, 18000473, 12938570, 5820312, 1453427,
	44941244, 17484729, 9127696, 18424057, 40253510, 752681, 4562053, 10104678, 2208573, 545197,
	3523926, 8339885, 32456968, 17684365, 9598235, 5993356, 3541507, 30911926, 27316655, 38817677,
	13806759, 177238, 24484688, 12681386, 4653422, 1500222, 9506115, 13530387, 3231857, 16259562,
	61840711, 17569101, 15675569, 27674187, 14914490, 7450290, 2970786, 23908341, 18191280, 1723133,
	8567495, 17713509, 10411284, 26817773, 19034117, 15184614, 18830110, 11762533, 22712940, 7308933,
	5805295, 1745375, 15332155, 5644218, 10580177, 10873954, 18513837, 5464703, 11530037, 1071286,
}

// signet is a Bitcoin node on a private signet, with a faucet that owns all coins.
type signet struct {
	*host.Proc
	rpc  chainrpc.Bitcoin
	mine string // an address whose coins need no signature
	pay  []byte // its script
	coin wire.OutPoint
	left int64
}

var anybody = []byte{txscript.OP_TRUE}

func startSignet(t *testing.T, ctx context.Context, dir string) *signet {
	t.Helper()
	path := os.Getenv("BITCOIND")
	switch {
	case path != "":
	case os.Getenv("CI") != "":
		t.Fatal("no bitcoind, and CI must not go without")
	default:
		t.Skip("$BITCOIND is not set; .ci/bitcoind.sh FOLDER installs one")
	}
	port := freePort(t)
	s := &signet{rpc: chainrpc.Bitcoin{URL: fmt.Sprint("http://127.0.0.1:", port), User: "u", Password: "p"}}
	hash := chainhash.HashB(anybody)
	s.pay = append([]byte{txscript.OP_0, txscript.OP_DATA_32}, hash...)
	var err error
	if s.mine, err = address.AddressOf(address.Signet, s.pay); err != nil {
		t.Fatal(err)
	}
	data := filepath.Join(dir, "signet")
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	s.Proc, err = host.StartProc(ctx, host.ProcConfig{
		Name: "bitcoind", Path: path, Dir: dir,
		Args: []string{
			"-signet", "-signetchallenge=" + signetChallenge, "-datadir=" + data, "-conf=/dev/null", "-rpcuser=u", "-rpcpassword=p",
			"-rpcbind=127.0.0.1", "-rpcallowip=127.0.0.1", fmt.Sprint("-rpcport=", port), "-listen=0", "-connect=0", "-dnsseed=0", "-disablewallet", "-printtoconsole=0",
		},
		Ready: func(ctx context.Context) error { _, err := s.rpc.Height(ctx); return err },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Stop(context.Background()) })
	s.first(t, ctx)
	return s
}

// first submits the first hundred blocks, which are dated five years ago.
func (s *signet) first(t *testing.T, ctx context.Context) {
	t.Helper()
	params := &chaincfg.SigNetParams
	prev, begun := *params.GenesisHash, params.GenesisBlock.Header.Timestamp
	fresh := false
	for i, nonce := range signetNonces {
		height := int64(i + 1)
		script, err := txscript.NewScriptBuilder().AddInt64(height).AddInt64(0).Script()
		if err != nil {
			t.Fatal(err)
		}
		coinbase := wire.NewMsgTx(2)
		coinbase.AddTxIn(&wire.TxIn{PreviousOutPoint: wire.OutPoint{Index: wire.MaxPrevOutIndex}, SignatureScript: script, Sequence: wire.MaxTxInSequenceNum})
		coinbase.AddTxOut(wire.NewTxOut(50e8, s.pay))
		txs := []*btcutil.Tx{btcutil.NewTx(coinbase)}
		mining.AddWitnessCommitment(txs[0], txs)
		block := wire.NewMsgBlock(&wire.BlockHeader{
			Version: 0x20000000, PrevBlock: prev, MerkleRoot: coinbase.TxHash(),
			Timestamp: begun.Add(time.Duration(height) * 10 * time.Minute), Bits: params.PowLimitBits, Nonce: nonce,
		})
		if err := block.AddTransaction(coinbase); err != nil {
			t.Fatal(err)
		}
		if prev = block.BlockHash(); blockchain.HashToBig(&prev).Cmp(params.PowLimit) > 0 {
			fresh = true
			prev = prove(&block.Header)
			signetNonces[i] = block.Header.Nonce
		}
		var raw bytes.Buffer
		if err := block.Serialize(&raw); err != nil {
			t.Fatal(err)
		}
		var why *string
		if err := s.rpc.Call(ctx, &why, "submitblock", hex.EncodeToString(raw.Bytes())); err != nil || why != nil {
			t.Fatalf("block %d: %v %v", height, err, why)
		}
		if i == 0 {
			s.coin, s.left = wire.OutPoint{Hash: coinbase.TxHash()}, coinbase.TxOut[0].Value
		}
	}
	if fresh {
		t.Logf("signetNonces = %d", signetNonces)
	}
}

// prove finds a nonce that satisfies the header's proof of work.
func prove(h *wire.BlockHeader) chainhash.Hash {
	var raw bytes.Buffer
	_ = h.Serialize(&raw) // Writing to a buffer cannot fail.
	b := raw.Bytes()
	for h.Nonce = 0; ; h.Nonce++ {
		b[76], b[77], b[78], b[79] = byte(h.Nonce), byte(h.Nonce>>8), byte(h.Nonce>>16), byte(h.Nonce>>24)
		if hash := chainhash.DoubleHashH(b); hash[31]|hash[30]|hash[29] == 0 && blockchain.HashToBig(&hash).Cmp(chaincfg.SigNetParams.PowLimit) <= 0 {
			return hash
		}
	}
}

// blocks mines n blocks, which take a second or two each.
func (s *signet) blocks(t *testing.T, ctx context.Context, n int) {
	t.Helper()
	const tries = 2_000_000 // A block needs about five million, and an unlucky search would outlast the call's timeout.
	for n > 0 {
		var mined []string
		if err := s.rpc.Call(ctx, &mined, "generatetoaddress", 1, s.mine, tries); err != nil {
			t.Fatal(err)
		}
		n -= len(mined)
	}
}

// send pays an address.
func (s *signet) send(t *testing.T, ctx context.Context, to string, sats int64) {
	t.Helper()
	const fee = 1_000
	script, err := address.ScriptOf(address.Signet, to)
	if err != nil {
		t.Fatal(err)
	}
	s.left -= sats + fee
	tx := wire.NewMsgTx(2)
	tx.AddTxIn(wire.NewTxIn(&s.coin, nil, wire.TxWitness{anybody}))
	tx.AddTxOut(wire.NewTxOut(s.left, s.pay))
	tx.AddTxOut(wire.NewTxOut(sats, script))
	if s.coin.Hash, err = s.rpc.Send(ctx, tx); err != nil {
		t.Fatal(err)
	}
}
