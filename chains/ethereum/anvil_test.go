package ethereum

import (
	"flag"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

var anvilProgram = flag.String("anvil", "", "path of the program anvil")

// anvilEpoch is the number of blocks in an epoch. Anvil finalizes a block after two epochs.
const anvilEpoch = 8

// TestAnvil runs the adapter against an implementation of Ethereum that shares no code with it.
func TestAnvil(t *testing.T) {
	if *anvilProgram == "" {
		t.Skip("this test needs Anvil: run .ci/full anvil")
	}
	w := startAnvil(t)
	chaintest.Run(t, w)
	t.Run("Diagnose", func(t *testing.T) {
		w.Finalize(t)
		w.Deposit(t) // The diagnosis needs a recent transaction to check receipts and logs.
		w.Mine(t, 2)
		probetest.Healthy(t, w.chain(t).Diagnose(t.Context(), nil, time.Now()))
	})
}

// anvilWorld is an Anvil process as a chaintest.World. It replaces the methods of world that need go-ethereum's backend.
type anvilWorld struct{ world }

func startAnvil(t *testing.T) *anvilWorld {
	t.Helper()
	host, port := freePort(t)
	cmd := exec.CommandContext(t.Context(), *anvilProgram, "--quiet", "--host", host, "--port", fmt.Sprint(port),
		"--chain-id", "1337", "--no-mining", "--slots-in-an-epoch", fmt.Sprint(anvilEpoch))
	cmd.Env, cmd.Stderr = []string{"HOME=" + t.TempDir()}, t.Output()
	err := cmd.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test's context kills the process.

	w := new(anvilWorld)
	w.cfg.URL = fmt.Sprintf("http://%s:%d", host, port)
	if w.rpc, err = rpc.Dial(w.cfg.URL); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.rpc.Close)
	for begun := time.Now(); w.rpc.CallContext(t.Context(), nil, "eth_chainId") != nil; time.Sleep(50 * time.Millisecond) {
		if time.Since(begun) > time.Minute {
			t.Fatal("Anvil did not start")
		}
	}
	code, err := os.ReadFile("../../testnet/token/TestUSDT.bin")
	if err != nil {
		t.Fatal(err)
	}
	key, faucet := w.party(t)
	w.faucet, w.usdt = key, crypto.CreateAddress(common.HexToAddress(faucet), 0).Hex()
	w.control(t, "anvil_setBalance", faucet, (*hexutil.Big)(new(big.Int).Lsh(big.NewInt(ether), 20)))
	w.transact(t, key, "", 0, common.FromHex(strings.TrimSpace(string(code))))
	w.Mine(t, 1)
	w.cfg.Chain = ledger.ChainParam{Name: "eth", CAIP2: "eip155:1337", MinRate: gwei, MinTip: gwei}
	w.cfg.Assets = []ledger.AssetParam{{ID: "eth", Chain: "eth"}, {ID: "usdt.eth", Chain: "eth", Token: w.usdt}}
	return w
}

func (w *anvilWorld) control(t *testing.T, method string, args ...any) {
	t.Helper()
	if err := w.rpc.CallContext(t.Context(), nil, method, args...); err != nil {
		t.Fatalf("%s: %v", method, err)
	}
}

// transact sends a key's next transaction and returns its hash. Without a recipient, it creates a contract.
func (w *anvilWorld) transact(t *testing.T, key *secp256k1.PrivateKey, to string, wei uint64, data []byte) string {
	t.Helper()
	client := ethclient.NewClient(w.rpc)
	nonce, err := client.PendingNonceAt(t.Context(), common.HexToAddress(w.address(t, key)))
	if err != nil {
		t.Fatal(err)
	}
	fields := &types.DynamicFeeTx{
		ChainID: big.NewInt(1337), Nonce: nonce, GasTipCap: big.NewInt(gwei), GasFeeCap: big.NewInt(100 * gwei),
		Gas: 2_000_000, Value: new(big.Int).SetUint64(wei), Data: data,
	}
	if recipient := common.HexToAddress(to); to != "" {
		fields.To = &recipient
	}
	tx := types.MustSignNewTx(ecdsaKey(key), types.LatestSignerForChainID(fields.ChainID), fields)
	if err := client.SendTransaction(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	return tx.Hash().Hex()
}

func (w *anvilWorld) Mine(t *testing.T, n int) { w.control(t, "anvil_mine", n) }

func (w *anvilWorld) Finalize(t *testing.T) { w.Mine(t, 2*anvilEpoch) }

func (w *anvilWorld) Reorg(t *testing.T, depth int) {
	w.control(t, "anvil_rollback", depth)
	w.Mine(t, depth+1)
}

func (w *anvilWorld) Give(t *testing.T, to string, wei uint64) { w.transact(t, w.faucet, to, wei, nil) }

func (w *anvilWorld) Foreign(t *testing.T, b chaintest.Batch) {
	w.transact(t, b.Key, b.Pays[0].To, 1, nil)
}

func (w *anvilWorld) Deposit(t *testing.T) ledger.InflowFact {
	_, to := w.party(t)
	hash := w.transact(t, w.faucet, w.usdt, 0, call(t, to, 7_000_000))
	return ledger.InflowFact{Chain: "eth", ID: hash + ":0", Address: to, Asset: "usdt.eth", Amount: fixed.New(7_000_000)}
}

func (w *anvilWorld) Batch(t *testing.T) chaintest.Batch {
	key, from := w.party(t)
	_, to := w.party(t)
	w.Give(t, from, ether)
	w.transact(t, w.faucet, w.usdt, 0, call(t, from, 10_000_000))
	w.Mine(t, 1)
	attempt := func(k uint64) ledger.Attempt {
		return ledger.Attempt{K: k, Ethereum: &ledger.EthereumTx{
			ChainID: 1337, From: from, Pub: key.PubKey().SerializeCompressed(), To: w.usdt,
			Data: call(t, to, 6_000_000), Gas: 100_000, FeeCap: (k + 3) * gwei, Tip: (k + 1) * gwei,
		}}
	}
	return chaintest.Batch{
		Addresses: map[string]uint64{from: 0}, Key: key,
		Anchor: chains.Anchor{Name: from + ":0", Batch: w.n, Attempts: []ledger.Attempt{attempt(0), attempt(1)}},
		Pays:   []ledger.Payment{{Asset: "usdt.eth", To: to, Amount: fixed.New(6_000_000)}},
	}
}
