package rollup

import (
	"bytes"
	"crypto/ecdsa"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"net/http/httptest"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"
)

const (
	gwei  = 1_000_000_000
	funds = gwei * gwei
)

var (
	payee   = common.HexToAddress("0x1001")
	emitter = common.HexToAddress("0x1002") // emits one empty log
	burner  = common.HexToAddress("0x1003") // uses up all gas
)

// world is a go-ethereum node behind a proxy, and one funded key.
type world struct {
	*Proxy
	t      *testing.T
	sim    *simulated.Backend
	client *ethclient.Client
	key    *ecdsa.PrivateKey
	from   common.Address
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWorld(t *testing.T, cfg Config) *world {
	w := &world{t: t, key: must(crypto.ToECDSA(word(7)))}
	w.from = crypto.PubkeyToAddress(w.key.PublicKey)
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	w.check(l.Close())
	alloc := types.GenesisAlloc{
		w.from: {Balance: num(funds)}, payee: {Balance: num(1)}, emitter: {Code: common.FromHex("5f5fa0")}, burner: {Code: common.FromHex("fe")},
	}
	w.sim = simulated.NewBackend(alloc, func(n *node.Config, e *ethconfig.Config) {
		n.HTTPHost, n.HTTPPort, n.HTTPModules = "127.0.0.1", l.Addr().(*net.TCPAddr).Port, []string{"eth"}
		rules := *e.Genesis.Config
		rules.AmsterdamTime, rules.BogotaTime = nil, nil
		e.Genesis.Config = &rules
	})
	t.Cleanup(func() { w.check(w.sim.Close()) })
	cfg.Node, cfg.Fees = "http://"+l.Addr().String(), DefaultFees()
	w.open(cfg)
	w.mine(1)
	return w
}

// open replaces the proxy with a new one.
func (w *world) open(cfg Config) {
	w.Proxy = must(New(w.t.Context(), cfg))
	server := httptest.NewServer(w.Proxy)
	w.client = must(ethclient.Dial(server.URL))
	for _, release := range []func(){w.Close, server.Close, w.client.Close} {
		w.t.Cleanup(release)
	}
}

func inBothModes(t *testing.T, cfg Config, test func(*testing.T, *world)) {
	for _, cfg.Mode = range []Mode{OP, Nitro} {
		t.Run(string(cfg.Mode), func(t *testing.T) { test(t, newWorld(t, cfg)) })
	}
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) rejects(err error, text string) {
	w.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		w.t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func (w *world) mine(blocks int) {
	for range blocks {
		w.sim.Commit()
	}
}

func (w *world) ask(result any, method string, args ...any) {
	w.t.Helper()
	w.check(w.client.Client().CallContext(w.t.Context(), result, method, args...))
}

func (w *world) send(nonce uint64, to common.Address, wei, gas uint64) (*types.Transaction, error) {
	tx := types.MustSignNewTx(w.key, types.LatestSignerForChainID(num(1337)), &types.DynamicFeeTx{
		Nonce: nonce, GasTipCap: num(gwei), GasFeeCap: num(2 * gwei), Gas: gas, To: &to, Value: num(wei),
	})
	err := w.client.SendTransaction(w.t.Context(), tx)
	// The node promotes a transaction in the background, and a block that is mined before that can lack it.
	for err == nil && must(w.sim.Client().PendingNonceAt(w.t.Context(), w.from)) <= nonce {
		runtime.Gosched()
	}
	return tx, err
}

func (w *world) header(n rpc.BlockNumber) *types.Header {
	return must(w.client.HeaderByNumber(w.t.Context(), big.NewInt(int64(n))))
}

func (w *world) heights() [3]uint64 {
	return [3]uint64{w.header(rpc.LatestBlockNumber).Number.Uint64(), w.header(rpc.SafeBlockNumber).Number.Uint64(), w.header(rpc.FinalizedBlockNumber).Number.Uint64()}
}

func (w *world) callContract(to common.Address, signature string, args ...[]byte) []byte {
	data := slices.Concat([]byte(selector(signature)), slices.Concat(args...))
	return must(w.client.CallContract(w.t.Context(), ethereum.CallMsg{From: w.from, To: &to, Data: data}, nil))
}

// rollupFields are the fields that the rollups add to a receipt.
type rollupFields struct {
	L1Fee, OperatorFeeScalar, OperatorFeeConstant, GasUsedForL1 hexutil.Uint64
	DepositNonce, DepositReceiptVersion                         *hexutil.Uint64
}

func (w *world) receipt(hash common.Hash) (r types.Receipt, more rollupFields) {
	var text json.RawMessage
	w.ask(&text, "eth_getTransactionReceipt", hash)
	w.check(decode(text, &r, &more))
	return r, more
}

func TestBlocksCommitToTheirSystemTransactionsAndReceipts(t *testing.T) {
	inBothModes(t, Config{}, func(t *testing.T, w *world) {
		sent := must(w.send(0, emitter, 0, 100_000))
		must(w.send(1, burner, 0, 100_000))
		w.mine(1)
		var listed struct {
			Hash         common.Hash
			Transactions []common.Hash
		}
		w.ask(&listed, "eth_getBlockByNumber", "latest", false)
		h := w.header(2)
		if h.Hash() != listed.Hash || h.ParentHash != w.header(1).Hash() || len(listed.Transactions) != 3 {
			t.Fatalf("block %+v has the header %+v", listed, h)
		}
		var txs, receipts encoded
		for i, hash := range listed.Transactions {
			var raw, again hexutil.Bytes
			w.ask(&raw, "eth_getRawTransactionByBlockHashAndIndex", listed.Hash, hexutil.Uint(i))
			w.ask(&again, "eth_getRawTransactionByHash", hash)
			r, more := w.receipt(hash)
			if crypto.Keccak256Hash(raw) != hash || !bytes.Equal(raw, again) || r.BlockHash != listed.Hash || r.TransactionIndex != uint(i) {
				t.Fatalf("transaction %d is %x with the receipt %+v", i, raw, r)
			}
			fields := []any{r.Status, r.CumulativeGasUsed, r.Bloom, r.Logs}
			if more.DepositNonce != nil {
				fields = append(fields, more.DepositNonce, more.DepositReceiptVersion)
			}
			txs, receipts = append(txs, raw), append(receipts, append([]byte{r.Type}, must(rlp.EncodeToBytes(fields))...))
		}
		if txs.root() != h.TxHash || receipts.root() != h.ReceiptHash {
			t.Error("the roots do not match the transactions and receipts")
		}
		// The selectors are those that the networks' block explorers show.
		if want := map[Mode]string{OP: "7e.*3db6be2b", Nitro: "6a.*6bf6a42d"}[w.cfg.Mode]; !regexp.MustCompile("^" + want).MatchString(fmt.Sprintf("%x", txs[0])) {
			t.Errorf("the block begins with %x", txs[0])
		}
		logs := must(w.client.FilterLogs(t.Context(), ethereum.FilterQuery{Addresses: []common.Address{emitter}}))
		if len(logs) != 1 || logs[0].BlockHash != listed.Hash || logs[0].TxIndex != 1 || logs[0].TxHash != sent.Hash() {
			t.Errorf("the logs are %+v", logs)
		}
		if w.open(w.cfg); w.header(2).Hash() != listed.Hash {
			t.Error("a new proxy shows another chain")
		}
	})
}

func TestBalancesShowTheFeesOfReceipts(t *testing.T) {
	inBothModes(t, Config{}, func(t *testing.T, w *world) {
		want := uint64(funds)
		var dataFees []uint64
		for nonce, to := range []common.Address{payee, payee, burner} {
			tx := must(w.send(uint64(nonce), to, 0, 100_000))
			w.mine(1)
			r, more := w.receipt(tx.Hash())
			want -= r.GasUsed*(r.EffectiveGasPrice.Uint64()+100*uint64(more.OperatorFeeScalar)) + uint64(more.L1Fee+more.OperatorFeeConstant)
			if dataFees = append(dataFees, uint64(more.L1Fee+more.GasUsedForL1)); r.GasUsed > tx.Gas() {
				t.Errorf("%d gas of %d were used", r.GasUsed, tx.Gas())
			}
			// This code returns the balance of the address that it pushes.
			code := slices.Concat([]byte{0x73}, w.from[:], common.FromHex("315f5260205ff3"))
			called := must(w.client.CallContract(t.Context(), ethereum.CallMsg{Data: code}, nil))
			if got := must(w.client.BalanceAt(t.Context(), w.from, nil)); got.Uint64() != want || !bytes.Equal(called, word(want)) {
				t.Fatalf("the balance is %d, and %x in a call, but the receipts leave %d", got, called, want)
			}
			w.check(w.SetFees(t.Context(), Fees{L1BaseFee: 9_000 * gwei, GasPerByte: 400}))
		}
		if dataFees[0] == 0 || dataFees[1] < 3*dataFees[0] {
			t.Errorf("the data fees are %d", dataFees)
		}
		if got := must(w.client.BalanceAt(t.Context(), w.from, num(1))); got.Uint64() != funds {
			t.Errorf("the earlier balance is %d", got)
		}
		w.check(w.sim.Fork(must(w.sim.Client().HeaderByNumber(t.Context(), num(1))).Hash()))
		if got := must(w.client.BalanceAt(t.Context(), w.from, nil)); got.Uint64() != funds {
			t.Errorf("the balance after a reorganization is %d", got)
		}
	})
}

func TestOPNeedsFundsForItsOracleFees(t *testing.T) {
	w := newWorld(t, Config{Mode: OP})
	all := uint64(funds - 21_000*2*gwei)
	_, err := w.send(0, payee, all, 21_000)
	w.rejects(err, "insufficient funds")
	bound := new(big.Int).SetBytes(w.callContract(gasPriceOracle, "getL1FeeUpperBound(uint256)", word(60))).Uint64()
	operator := new(big.Int).SetBytes(w.callContract(gasPriceOracle, "getOperatorFee(uint256)", word(21_000))).Uint64()
	// 144 bytes count as the minimum of 100, at (16 × 2,269 × 20,000,000,007 + 1,055,762 × 5,000,000,003) ÷ 10⁶ wei each.
	if bound != 600_489_000_342 || operator != 21_000*1_009*100+70_000_001 {
		t.Fatalf("the oracle's fees are %d and %d", bound, operator)
	}
	_, err = w.send(0, payee, all-bound-operator+1, 21_000)
	w.rejects(err, "insufficient funds")
	must(w.send(0, payee, all-bound-operator, 21_000))
}

func TestNitroNeedsGasForData(t *testing.T) {
	w := newWorld(t, Config{Mode: Nitro})
	_, err := w.send(0, payee, 1, 21_000)
	w.rejects(err, "intrinsic gas too low")
	args := [][]byte{common.LeftPadBytes(payee[:], 32), word(0), word(96), word(0)}
	data := w.callContract(nodeInterface, "gasEstimateL1Component(address,bool,bytes)", args...)
	both := w.callContract(nodeInterface, "gasEstimateComponents(address,bool,bytes)", args...)
	transfer := ethereum.CallMsg{From: w.from, To: &payee}
	total, execution := must(w.client.EstimateGas(t.Context(), transfer)), must(w.sim.Client().EstimateGas(t.Context(), transfer))
	if !bytes.Equal(data[:32], word(total-execution)) || !bytes.Equal(both, append(word(total), data...)) {
		t.Fatalf("the estimate is %d, but NodeInterface answers %x and %x", total, data, both)
	}
	tx := must(w.send(0, payee, 1, total-execution+21_000))
	_, err = w.send(0, payee, 2, 100_000)
	w.rejects(err, "nonce too low")
	w.mine(1)
	if r, more := w.receipt(tx.Hash()); r.GasUsed != 21_000+uint64(more.GasUsedForL1) || more.GasUsedForL1 == 0 {
		t.Errorf("%d gas were used, of which %d for data", r.GasUsed, more.GasUsedForL1)
	}
}

func TestNothingWaitsInAMempool(t *testing.T) {
	inBothModes(t, Config{}, func(t *testing.T, w *world) {
		_, err := w.send(1, payee, 1, 50_000)
		w.rejects(err, "nonce too high")
		tx := must(w.send(0, payee, 1, 50_000))
		must(w.send(1, payee, 1, 50_000))
		_, _, err = w.client.TransactionByHash(t.Context(), tx.Hash())
		w.rejects(err, "not found")
		if n := must(w.client.PendingNonceAt(t.Context(), w.from)); n != 0 {
			t.Errorf("the pending nonce is %d", n)
		}
	})
}

func TestTagsLagAndOutagesFreezeThem(t *testing.T) {
	w := newWorld(t, Config{Mode: OP, SafeLag: 2, FinalLag: 5})
	for _, step := range []struct {
		outage Outage
		want   [3]uint64
	}{{NoOutage, [3]uint64{7, 5, 2}}, {BatcherDown, [3]uint64{13, 5, 2}}, {SequencerDown, [3]uint64{13, 5, 2}}, {NoOutage, [3]uint64{25, 23, 20}}} {
		w.check(w.SetOutage(t.Context(), step.outage))
		if w.mine(6); w.heights() != step.want {
			t.Fatalf("with outage %d the heights are %d, want %d", step.outage, w.heights(), step.want)
		}
	}
	w.check(w.SetLags(t.Context(), 2, 5_000))
	if w.mine(1); w.heights() != [3]uint64{26, 24, 20} {
		t.Errorf("with a long lag the heights are %d", w.heights())
	}
	for outage, text := range map[Outage]string{SequencerDown: "sequencer is unavailable", EndpointDown: "503"} {
		w.check(w.SetOutage(t.Context(), outage))
		_, err := w.send(0, payee, 1, 50_000)
		w.rejects(err, text)
	}
}

func TestFinalityAdvancesInSteps(t *testing.T) {
	w := newWorld(t, Config{Mode: OP, FinalLag: 2, FinalStep: 4})
	for _, want := range []uint64{0, 0, 0, 0, 4, 4, 4, 4, 8} {
		if w.mine(1); w.heights()[2] != want {
			t.Fatalf("the heights are %d, but the finalized one should be %d", w.heights(), want)
		}
	}
}

func TestLimitsAndUsage(t *testing.T) {
	w := newWorld(t, Config{Mode: OP, MaxLogRange: 3, StateBlocks: 2})
	w.mine(4)
	must(w.client.FilterLogs(t.Context(), ethereum.FilterQuery{FromBlock: num(3)}))
	_, err := w.client.FilterLogs(t.Context(), ethereum.FilterQuery{FromBlock: num(2)})
	w.rejects(err, "max block range")
	must(w.client.NonceAt(t.Context(), w.from, num(3)))
	_, err = w.client.NonceAt(t.Context(), w.from, num(2))
	w.rejects(err, "missing trie node")
	w.check(w.client.Client().BatchCall([]rpc.BatchElem{{Method: "eth_chainId", Result: new(string)}, {Method: "eth_chainId", Result: new(string)}}))
	if u := w.TakeUsage(); u.Calls != 6 || u.ByMethod["eth_chainId"] != 2 || u.Upload < 300 || u.Download < 300 || w.TakeUsage().Calls != 0 {
		t.Errorf("the usage is %+v", u)
	}
}
