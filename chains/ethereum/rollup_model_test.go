package ethereum

import (
	"bytes"
	"crypto/ecdsa"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/ethereum/go-ethereum/trie"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The model's chain has Base's pace. A block is safe after 2 to 3 minutes, and final after 20 to 26.
const (
	modelBlock           = 200 * time.Millisecond
	minute               = uint64(time.Minute / modelBlock)
	modelEpoch           = 384 * 5 // blocks between two finalized ones
	modelStart           = 1_000_000
	modelChainID         = 8453
	modelL1Fee           = 1_000_000_007
	modelGas, modelPrice = 50_000, 5_000_000
)

var modelGenesis = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)

type object = map[string]any

// model is a rollup whose blocks are computed on demand, on a clock that the test moves. Unlike the testnet's proxy, it
// can have millions of blocks, and it executes nothing. Its exported methods are the eth namespace.
type model struct {
	url, kind string

	mu       sync.Mutex // held during a request
	clock    time.Time
	halted   uint64 // the latest block during an outage
	allFinal bool   // The latest block is final.
	forks    []uint64
	filler   []modelTx // in every block, before those of txs
	txs      map[uint64][]modelTx
	events   []modelEvent
	roots    map[uint64][2]common.Hash // by height; that of 0 serves all blocks without txs
	calls    map[string]int
	transfer int // bytes in both directions

	stateBlocks, maxRange uint64
	maxTopics, maxLogs    int
	needsContract, noLogs bool
	rawReceipts           bool
	noTokenState          bool
	earlyFinality         uint64
	l1Fee                 uint64
	spoil                 func(method string, body []byte) []byte
}

// modelTx is a transaction with its receipt.
type modelTx struct {
	raw         []byte
	json        object
	logs        []*types.Log
	receipt     object // further fields in JSON
	receiptTail []any  // further fields in the root
}

// modelEvent is a change of the state. With no sender, it consumes no nonce.
type modelEvent struct {
	height   uint64
	sender   common.Address
	token    common.Address
	from, to common.Address
	amount   uint64
	index    int
}

func newModel(t *testing.T, kind string) *model {
	t.Helper()
	m := &model{
		kind: kind, clock: modelGenesis.Add(modelStart * modelBlock), txs: map[uint64][]modelTx{}, roots: map[uint64][2]common.Hash{},
		calls: map[string]int{}, stateBlocks: 60 * minute, maxRange: 1000, maxTopics: 1000, maxLogs: 10_000, l1Fee: modelL1Fee,
	}
	m.filler = []modelTx{foreignTxs(kind, common.Address{0xde})[0]}
	server := rpc.NewServer()
	if err := errors.Join(server.RegisterName("eth", m), server.RegisterName("debug", modelDebug{m})); err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.mu.Lock()
		defer m.mu.Unlock()
		body, _ := io.ReadAll(r.Body)
		calls := make([]struct{ Method string }, 1)
		if json.Unmarshal(body, &calls[0]) != nil && json.Unmarshal(body, &calls) != nil {
			t.Errorf("request %.100s", body)
		}
		for _, c := range calls {
			m.calls[c.Method]++
		}
		answer := httptest.NewRecorder()
		r.Body = io.NopCloser(bytes.NewReader(body))
		server.ServeHTTP(answer, r)
		out := answer.Body.Bytes()
		if m.spoil != nil {
			out = m.spoil(calls[0].Method, out)
		}
		m.transfer += len(body) + len(out)
		_, _ = w.Write(out)
	}))
	t.Cleanup(s.Close)
	m.url = s.URL
	return m
}

func (m *model) adapter(t *testing.T) *Chain {
	t.Helper()
	c, err := New(Config{
		URL: m.url, Chain: ledger.ChainParam{Name: network, Kind: m.kind, CAIP2: fmt.Sprint("eip155:", modelChainID), Start: modelStart - 30*minute},
		Assets: []ledger.AssetParam{{ID: "eth.base", Chain: network}, {ID: "usdc.base", Chain: network, Token: testToken}},
	})
	if err != nil {
		t.Fatal(err)
	}
	c.rollup.now = func() time.Time { return m.clock }
	return c
}

// takeCalls returns the number of calls since the last time.
func (m *model) takeCalls() (n int) {
	for _, calls := range m.calls {
		n += calls
	}
	clear(m.calls)
	return n
}

func (m *model) latest() uint64 {
	if m.halted > 0 {
		return m.halted
	}
	return uint64(m.clock.Sub(modelGenesis) / modelBlock)
}

func (m *model) safe() uint64 { return (m.latest() - 2*minute) / minute * minute }

func (m *model) final() uint64 {
	if m.allFinal {
		return m.latest()
	}
	return (m.latest()-20*minute)/modelEpoch*modelEpoch + m.earlyFinality
}

// fork replaces the blocks from a height on by empty ones.
func (m *model) fork(height uint64) {
	m.forks = append(m.forks, height)
	maps.DeleteFunc(m.txs, func(h uint64, _ []modelTx) bool { return h >= height })
	m.events = slices.DeleteFunc(m.events, func(e modelEvent) bool { return e.height >= height })
	clear(m.roots)
}

// include puts a transaction into the next block, and returns that block's height.
func (m *model) include(tx modelTx, sender common.Address) uint64 {
	height := m.latest() + 1
	e := modelEvent{height: height, sender: sender, index: len(m.filler) + len(m.txs[height])}
	m.events = append(m.events, e)
	for _, l := range tx.logs {
		e.sender, e.token, e.from, e.to = common.Address{}, l.Address, common.Address(l.Topics[1][12:]), common.Address(l.Topics[2][12:])
		e.amount = binary.BigEndian.Uint64(l.Data[24:])
		m.events = append(m.events, e)
	}
	m.txs[height] = append(m.txs[height], tx)
	delete(m.roots, height)
	return height
}

func transferLog(token string, from, to common.Address, amount uint64) *types.Log {
	return &types.Log{
		Address: common.HexToAddress(token), Data: abiWord(int(amount)),
		Topics: []common.Hash{common.HexToHash(erc20.Transfer), common.BytesToHash(from[:]), common.BytesToHash(to[:])},
	}
}

func modelKey(n int) (*ecdsa.PrivateKey, common.Address) {
	key := crypto.ToECDSAUnsafe(abiWord(n + 1))
	return key, crypto.PubkeyToAddress(key.PublicKey)
}

// signedTransfer returns a transfer of a token by the n-th key, and the attempt that plans it.
func signedTransfer(t *testing.T, n int, nonce uint64, token string, to common.Address, amount uint64) (modelTx, ledger.Attempt) {
	t.Helper()
	key, from := modelKey(n)
	plan := &ledger.EthereumTx{
		ChainID: modelChainID, From: from.Hex(), Pub: crypto.CompressPubkey(&key.PublicKey), Sequence: nonce, To: token,
		Data: call(t, to.Hex(), amount), Gas: 100_000, FeeCap: modelPrice, Tip: 1,
	}
	contract := common.HexToAddress(token)
	signed := types.MustSignNewTx(key, types.LatestSignerForChainID(big.NewInt(modelChainID)), &types.DynamicFeeTx{
		ChainID: big.NewInt(modelChainID), Nonce: nonce, GasTipCap: big.NewInt(1), GasFeeCap: big.NewInt(modelPrice), Gas: plan.Gas, To: &contract, Data: plan.Data,
	})
	tx := modelTx{logs: []*types.Log{transferLog(token, from, to, amount)}}
	text, err := signed.MarshalJSON()
	if tx.raw, _ = signed.MarshalBinary(); err != nil || json.Unmarshal(text, &tx.json) != nil {
		t.Fatal(err)
	}
	tx.json["from"] = from
	return tx, ledger.Attempt{Ethereum: plan}
}

// deposit has a stranger send a token, and returns the deposit's ID.
func (m *model) deposit(t *testing.T, token, to string, amount uint64) string {
	t.Helper()
	tx, _ := signedTransfer(t, 1<<20, uint64(len(m.events)), token, common.HexToAddress(to), amount)
	m.include(tx, common.Address{})
	return fmt.Sprintf("base:%s:0", crypto.Keccak256Hash(tx.raw))
}

// spend has the n-th key pay a stranger, and returns the anchor and its height.
func (m *model) spend(t *testing.T, n int, nonce, amount uint64) (chains.Anchor, uint64) {
	t.Helper()
	tx, attempt := signedTransfer(t, n, nonce, testToken, common.Address{0xaa}, amount)
	_, from := modelKey(n)
	return chains.Anchor{Name: ledger.NonceAnchor(network, from.Hex(), nonce), Batch: uint64(len(m.events)) + 1, Attempts: []ledger.Attempt{attempt}}, m.include(tx, from)
}

// foreignTx encodes a type that Ethereum does not have, as its byte and the list of its fields.
func foreignTx(kind byte, from common.Address, fields ...any) modelTx {
	list, err := rlp.EncodeToBytes(fields)
	if err != nil {
		panic(err)
	}
	return modelTx{raw: append([]byte{kind}, list...), json: object{"type": hexutil.Uint(kind), "from": from, "input": hexutil.Bytes(list)}}
}

// foreignTxs returns a transaction of each type of a kind of rollup, with the fields that the OP Stack's specifications
// and Nitro's source give it. The first is the one that begins every block.
func foreignTxs(kind string, from common.Address) []modelTx {
	const id, gas, value, price, nonce = uint(modelChainID), uint(1_000_000), uint(7), uint(modelPrice), uint(0)
	to, request, data := common.Address{0x42}, common.Hash{1}, make([]byte, 178)
	if kind == address.KindOP {
		deposit := foreignTx(0x7e, from, request, from, to, value, value, gas, false, data)
		deposit.receipt, deposit.receiptTail = object{"depositNonce": "0x9", "depositReceiptVersion": "0x1"}, []any{uint(9), uint(1)}
		beforeCanyon := foreignTx(0x7e, from, common.Hash{2}, from, to, value, value, gas, false, data)
		beforeCanyon.receipt = object{"depositNonce": "0x9"} // The root did not cover it yet.
		return []modelTx{deposit, beforeCanyon, foreignTx(0x7d, common.Address{}, uint(1), uint(modelStart), [][]uint{{1, 2_500}})}
	}
	return []modelTx{
		foreignTx(0x6a, from, id, data),
		foreignTx(0x64, from, id, request, from, to, value),
		foreignTx(0x65, from, id, from, nonce, price, gas, to, value, data),
		foreignTx(0x66, from, id, request, from, price, gas, to, value, data),
		foreignTx(0x68, from, id, nonce, from, price, gas, to, value, data, request, from, value, value),
		foreignTx(0x69, from, id, request, from, price, value, price, gas, to, value, from, value, from, data),
	}
}

func (m *model) txsAt(height uint64) []modelTx { return slices.Concat(m.filler, m.txs[height]) }

func (tx modelTx) bloom() types.Bloom { return types.CreateBloom(&types.Receipt{Logs: tx.logs}) }

func (tx modelTx) encodedReceipt(index int) hexutil.Bytes {
	logs := [][]any{}
	for _, l := range tx.logs {
		logs = append(logs, []any{l.Address, l.Topics, l.Data})
	}
	list, _ := rlp.EncodeToBytes(append([]any{uint(1), uint(modelGas * (index + 1)), tx.bloom(), logs}, tx.receiptTail...))
	return append([]byte{tx.raw[0]}, list...)
}

func (m *model) header(height uint64) *types.Header {
	key := height
	if len(m.txs[height]) == 0 {
		key = 0
	}
	if _, ok := m.roots[key]; !ok {
		txs, receipts := trie.NewEmpty(nil), trie.NewEmpty(nil)
		for i, tx := range m.txsAt(height) {
			txs.MustUpdate(rlp.AppendUint64(nil, uint64(i)), tx.raw)
			receipts.MustUpdate(rlp.AppendUint64(nil, uint64(i)), tx.encodedReceipt(i))
		}
		m.roots[key] = [2]common.Hash{txs.Hash(), receipts.Hash()}
	}
	h := &types.Header{
		Number: new(big.Int).SetUint64(height), Time: uint64(modelGenesis.Add(time.Duration(height) * modelBlock).Unix()),
		Difficulty: new(big.Int), BaseFee: big.NewInt(modelPrice - 1), TxHash: m.roots[key][0], ReceiptHash: m.roots[key][1],
	}
	for _, fork := range m.forks {
		if height >= fork {
			h.GasLimit++
		}
	}
	return h
}

// modelHeights are the heights of the hashes that any model has named.
var modelHeights sync.Map

func (m *model) hash(height uint64) common.Hash {
	hash := m.header(height).Hash()
	modelHeights.Store(hash, height)
	return hash
}

func (m *model) height(ref rpc.BlockNumberOrHash) (height uint64, ok bool) {
	if hash, ok := ref.Hash(); ok {
		h, ok := modelHeights.Load(hash)
		height, _ = h.(uint64)
		return height, ok && m.hash(height) == hash
	}
	switch n, _ := ref.Number(); n {
	case rpc.LatestBlockNumber, rpc.PendingBlockNumber:
		return m.latest(), true
	case rpc.SafeBlockNumber:
		return m.safe(), true
	case rpc.FinalizedBlockNumber:
		return m.final(), true
	default:
		return uint64(n), uint64(n) <= m.latest()
	}
}

// state returns the events up to a block.
func (m *model) state(ref rpc.BlockNumberOrHash) ([]modelEvent, error) {
	height, ok := m.height(ref)
	if !ok || height+m.stateBlocks < m.latest() {
		return nil, errors.New("missing trie node")
	}
	if i := slices.IndexFunc(m.events, func(e modelEvent) bool { return e.height > height }); i >= 0 {
		return m.events[:i], nil
	}
	return m.events, nil
}

func (m *model) ChainId() hexutil.Uint64              { return modelChainID } //nolint:staticcheck // The name becomes eth_chainId.
func (m *model) Syncing() bool                        { return false }
func (m *model) BlockNumber() hexutil.Uint64          { return hexutil.Uint64(m.latest()) }
func (m *model) MaxPriorityFeePerGas() hexutil.Uint64 { return 1 }
func (m *model) EstimateGas(object) hexutil.Uint64    { return modelGas }

func (m *model) GetBlockByNumber(ref rpc.BlockNumberOrHash, full bool) (block object, err error) {
	height, ok := m.height(ref)
	if !ok {
		return nil, nil
	}
	text, _ := m.header(height).MarshalJSON()
	if err := json.Unmarshal(text, &block); err != nil {
		return nil, err
	}
	hash, txs := m.hash(height), []any{}
	for i, tx := range m.txsAt(height) {
		id := crypto.Keccak256Hash(tx.raw)
		if txs = append(txs, id); full {
			fields := object{"hash": id, "blockHash": hash, "blockNumber": hexutil.Uint64(height), "transactionIndex": hexutil.Uint(i)}
			maps.Copy(fields, tx.json)
			txs[i] = fields
		}
	}
	block["transactions"] = txs
	return block, nil
}

func (m *model) SendRawTransaction(raw hexutil.Bytes) common.Hash { return crypto.Keccak256Hash(raw) }

func (m *model) GetTransactionByHash(id common.Hash) object {
	for _, e := range m.events {
		if crypto.Keccak256Hash(m.txsAt(e.height)[e.index].raw) == id {
			return object{"blockNumber": hexutil.Uint64(e.height)}
		}
	}
	return nil
}

func (m *model) GetRawTransactionByBlockHashAndIndex(ref rpc.BlockNumberOrHash, i hexutil.Uint) hexutil.Bytes {
	height, _ := m.height(ref)
	return m.txsAt(height)[i].raw
}

func (m *model) GetBlockReceipts(ref rpc.BlockNumberOrHash) (receipts []object) {
	height, _ := m.height(ref)
	hash := m.hash(height)
	for i, tx := range m.txsAt(height) {
		id := crypto.Keccak256Hash(tx.raw)
		logs := []types.Log{}
		for _, l := range tx.logs {
			logs = append(logs, types.Log{Address: l.Address, Topics: l.Topics, Data: l.Data, BlockNumber: height, BlockHash: hash, TxHash: id})
		}
		r := object{
			"type": hexutil.Uint(tx.raw[0]), "status": "0x1", "transactionHash": id, "blockHash": hash, "blockNumber": hexutil.Uint64(height),
			"from": tx.json["from"], "to": tx.json["to"], "logs": logs, "logsBloom": tx.bloom(), "effectiveGasPrice": hexutil.Uint(modelPrice),
			"gasUsed": hexutil.Uint(modelGas), "cumulativeGasUsed": hexutil.Uint(modelGas * (i + 1)),
			"l1Fee": hexutil.Uint64(m.l1Fee), "gasUsedForL1": "0x100", // Each kind must ignore the other's field.
		}
		maps.Copy(r, tx.receipt)
		receipts = append(receipts, r)
	}
	return receipts
}

func (m *model) GetTransactionReceipt(id common.Hash) object {
	for height := range m.txs {
		for _, r := range m.GetBlockReceipts(rpc.BlockNumberOrHashWithNumber(rpc.BlockNumber(height))) {
			if r["transactionHash"] == id {
				return r
			}
		}
	}
	return nil
}

type modelDebug struct{ m *model }

func (d modelDebug) GetRawReceipts(ref rpc.BlockNumberOrHash) (receipts []hexutil.Bytes, err error) {
	if !d.m.rawReceipts {
		return nil, errors.New("the method is not available")
	}
	height, _ := d.m.height(ref)
	for i, tx := range d.m.txsAt(height) {
		receipts = append(receipts, tx.encodedReceipt(i))
	}
	return receipts, nil
}

type modelFilter struct {
	FromBlock, ToBlock hexutil.Uint64
	Address            []common.Address
	Topics             [3]json.RawMessage
}

func (m *model) GetLogs(f modelFilter) ([]*types.Log, error) {
	var recipients []common.Hash
	switch err := json.Unmarshal(f.Topics[2], &recipients); {
	case err != nil || len(recipients) == 0:
		return nil, errors.New("all transfers would be too many")
	case uint64(f.ToBlock-f.FromBlock) >= m.maxRange || len(recipients) > m.maxTopics || m.needsContract && len(f.Address) == 0:
		return nil, errors.New("invalid filter")
	}
	logs := []*types.Log{}
	for _, e := range m.events {
		if !m.noLogs && e.amount > 0 && e.height >= uint64(f.FromBlock) && e.height <= uint64(f.ToBlock) &&
			(len(f.Address) == 0 || slices.Contains(f.Address, e.token)) && slices.Contains(recipients, common.BytesToHash(e.to[:])) {
			l := transferLog(e.token.Hex(), e.from, e.to, e.amount)
			l.BlockNumber, l.BlockHash, l.TxHash = e.height, m.hash(e.height), crypto.Keccak256Hash(m.txsAt(e.height)[e.index].raw)
			logs = append(logs, l)
		}
	}
	if len(logs) > m.maxLogs {
		return nil, errors.New("too many results")
	}
	return logs, nil
}

func (m *model) GetTransactionCount(a common.Address, ref rpc.BlockNumberOrHash) (n hexutil.Uint64, err error) {
	events, err := m.state(ref)
	for _, e := range events {
		if e.sender == a {
			n++
		}
	}
	return n, err
}

func (m *model) GetBalance(_ common.Address, ref rpc.BlockNumberOrHash) (hexutil.Uint64, error) {
	_, err := m.state(ref)
	return 0, err
}

// Call answers the fee contracts, balanceOf and holdingsCode. Nobody has any of the native coin.
func (m *model) Call(c struct {
	To   *common.Address
	Data hexutil.Bytes
}, ref rpc.BlockNumberOrHash) (out hexutil.Bytes, err error) {
	events, err := m.state(ref)
	held, token := map[common.Address]int{}, common.HexToAddress(testToken)
	for _, e := range events {
		if e.token == token {
			held[e.to] += int(e.amount)
			held[e.from] -= int(e.amount)
		}
	}
	switch program := holdingsCode(testToken); {
	case err != nil:
		return nil, err
	case m.noTokenState && (c.To != nil && *c.To == token || bytes.HasPrefix(c.Data, program)):
		return nil, errors.New("missing trie node")
	case c.To != nil && *c.To == token:
		return abiWord(held[common.BytesToAddress(c.Data)]), nil
	case c.To != nil:
		return abiWord(1_000), nil
	case bytes.HasPrefix(c.Data, program):
		for at := len(program); at < len(c.Data); at += common.AddressLength {
			if amount := held[common.Address(c.Data[at:])]; amount > 0 {
				out = slices.Concat(out, abiWord(at)[16:], abiWord(amount)[16:])
			}
		}
	}
	return append(out, abiWord(len(c.Data))...), nil
}

// refused turns the answer to a single call into an error.
func refused(body []byte, message string) []byte {
	var answer struct{ ID json.RawMessage }
	if json.Unmarshal(body, &answer) != nil {
		return body
	}
	return fmt.Appendf(nil, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32000,"message":%q}}`, answer.ID, message)
}

// follower steps an adapter of the model as a member does.
type follower struct {
	*model
	t      *testing.T
	chain  *Chain
	list   *chains.WatchList
	view   chains.View
	cursor chains.Cursor
	next   map[string]uint64 // the ledger's next nonces
}

// newFollower watches the addresses of the first keys, of which the very first is a vault.
func newFollower(t *testing.T, kind string, addresses int) *follower {
	t.Helper()
	f := &follower{model: newModel(t, kind), t: t, list: chains.Watch(nil), next: map[string]uint64{}}
	for n := range addresses {
		f.list.Add(keyAddress(n), 0)
	}
	f.chain = f.adapter(t)
	f.view = chains.View{
		Watched: f.list, Vaults: []string{keyAddress(0)},
		Sequence: func(a string) (uint64, bool) { _, ours := f.list.From(a); return f.next[a], ours },
		Native: func(string, uint64, fixed.Int) (fixed.Int, ledger.NativeWord) {
			return fixed.Int{}, ledger.NativeNothing
		},
	}
	return f
}

func keyAddress(n int) string {
	_, a := modelKey(n)
	return a.Hex()
}

// plan has the ledger know an anchor.
func (f *follower) plan(a chains.Anchor) {
	tx := a.Attempts[0].Ethereum
	f.view.Anchors, f.next[tx.From] = append(f.view.Anchors, a), tx.Sequence+1
}

func (f *follower) try() (o chains.Observations, err error) {
	o, f.cursor, err = f.chain.Watch(f.t.Context(), f.view, f.cursor)
	return o, err
}

// after lets time pass, and then steps until no work is left.
func (f *follower) after(d time.Duration) chains.Observations {
	f.t.Helper()
	f.clock = f.clock.Add(d)
	for range 1000 {
		o, err := f.try()
		if err != nil || o.Stuck != nil {
			f.t.Fatal(err, o.Stuck)
		}
		if o.Behind+o.Again == 0 {
			return o
		}
	}
	f.t.Fatal("the follower never catches up")
	return chains.Observations{}
}

func hasInflow(o chains.Observations, id string) bool {
	return slices.ContainsFunc(o.Inflows, func(s chains.Seen) bool { return s.Fact.ID == id })
}

func spendOf(o chains.Observations, anchor string) chains.SeenSpend {
	if i := slices.IndexFunc(o.Spends, func(s chains.SeenSpend) bool { return s.Anchor == anchor }); i >= 0 {
		return o.Spends[i]
	}
	return chains.SeenSpend{}
}
