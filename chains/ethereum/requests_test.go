package ethereum

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/trie"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// rented is a hosted endpoint of a network with the main network's block time. It counts its requests.
type rented struct {
	now     time.Duration // since its first block
	genesis time.Time
	blocks  []*types.Header
	txs     types.Transactions
	full    json.RawMessage // the transactions of every block
	hashes  json.RawMessage

	requests, calls, bytes int
}

const (
	slot   = 12 * time.Second
	before = 200 // blocks that exist when the test begins
)

// busy affects the bytes transferred and the test's duration, but not the number of requests.
var busy = flag.Uint64("busy", 3, "transactions in a block of TestRequestsADay; the main network has 150")

func newRented(t *testing.T, w *rented) *httptest.Server {
	t.Helper()
	key := ecdsaKey(secp256k1.PrivKeyFromBytes([]byte("a stranger who fills all blocks.")))
	w.genesis = time.Now().Add(-before * slot)
	var hashes []common.Hash
	for n := range *busy {
		tx, err := types.SignNewTx(key, types.LatestSignerForChainID(big.NewInt(1)), &types.DynamicFeeTx{
			ChainID: big.NewInt(1), Nonce: n, GasTipCap: big.NewInt(gwei), GasFeeCap: big.NewInt(9 * gwei), Gas: 100_000, To: &common.Address{1}, Value: new(big.Int), Data: make([]byte, 68),
		})
		if err != nil {
			t.Fatal(err)
		}
		w.txs, hashes = append(w.txs, tx), append(hashes, tx.Hash())
	}
	w.full, w.hashes = marshal(t, w.txs), marshal(t, hashes)
	srv := httptest.NewServer(w)
	t.Cleanup(srv.Close)
	return srv
}

func marshal(t *testing.T, v any) json.RawMessage {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (w *rented) head() uint64 { return before + uint64(w.now/slot) }

func (w *rented) header(height uint64) *types.Header {
	for n := uint64(len(w.blocks)); n <= height; n++ {
		h := &types.Header{
			Number: new(big.Int).SetUint64(n), Difficulty: new(big.Int), GasLimit: 60_000_000, GasUsed: 30_000_000, Time: uint64(w.genesis.Unix()) + n*12, BaseFee: big.NewInt(gwei),
			UncleHash: types.EmptyUncleHash, TxHash: types.DeriveSha(w.txs, trie.NewStackTrie(nil)), Extra: []byte{},
			ReceiptHash: types.DeriveSha(w.receipts(n, common.Hash{}), trie.NewStackTrie(nil)),
		}
		for i := range h.Bloom { // On the main network, nearly all bits are set.
			h.Bloom[i] = 0xff
		}
		if n > 0 {
			h.ParentHash = w.blocks[n-1].Hash()
		}
		w.blocks = append(w.blocks, h)
	}
	return w.blocks[height]
}

func (w *rented) heightOf(hash common.Hash) uint64 {
	for height := len(w.blocks) - 1; height > 0; height-- {
		if w.blocks[height].Hash() == hash {
			return uint64(height)
		}
	}
	return 0
}

// receipts returns those of a block. Earlier blocks have more transfers, as a follower that has run for a
// while has seen a busier block than nearly every new one.
func (w *rented) receipts(height uint64, block common.Hash) (all types.Receipts) {
	for _, tx := range w.txs {
		all = append(all, &types.Receipt{Type: tx.Type(), Status: types.ReceiptStatusSuccessful, Logs: []*types.Log{}})
	}
	for range 1 + before - min(height, before) {
		all[0].Logs = append(all[0].Logs, &types.Log{Topics: []common.Hash{common.HexToHash(erc20.Transfer), {}, {}}, Data: make([]byte, 32), BlockHash: block})
	}
	return all
}

func (w *rented) answer(method string, params []json.RawMessage) any {
	switch method {
	case "eth_chainId":
		return "0x1"
	case "eth_blockNumber":
		return hexutil.EncodeUint64(w.head())
	case "eth_getLogs":
		var filter struct{ BlockHash common.Hash }
		_ = json.Unmarshal(params[0], &filter)
		return w.receipts(w.heightOf(filter.BlockHash), filter.BlockHash)[0].Logs
	case "eth_getBlockReceipts", "eth_getBlockByHash":
		var hash common.Hash
		_ = json.Unmarshal(params[0], &hash)
		if method == "eth_getBlockReceipts" {
			return w.receipts(w.heightOf(hash), hash)
		}
		return w.answer("eth_getBlockByNumber", []json.RawMessage{fmt.Appendf(nil, `"%#x"`, w.heightOf(hash)), params[1]})
	case "eth_getBalance":
		return "0x0"
	case "eth_maxPriorityFeePerGas":
		return "0x3b9aca00"
	case "eth_call":
		var call struct {
			To   string
			Data hexutil.Bytes
		}
		if err := json.Unmarshal(params[0], &call); err != nil || call.To != "" {
			return hexutil.Encode(make([]byte, 32))
		}
		return hexutil.Encode(make([]byte, 32*((len(call.Data)-len(balancesCode))/common.AddressLength)))
	case "eth_getBlockByNumber":
		var at, full = "", false
		_ = json.Unmarshal(params[0], &at)
		_ = json.Unmarshal(params[1], &full)
		height, err := hexutil.DecodeUint64(at)
		switch {
		case at == "finalized":
			height = w.head()/32*32 - 64
		case at == "latest":
			height = w.head()
		case err != nil || height > w.head():
			return nil
		}
		h := w.header(height)
		b, err := json.Marshal(h)
		if err != nil {
			return nil
		}
		txs := w.hashes
		if full {
			txs = w.full
		}
		return json.RawMessage(fmt.Sprintf(`%s,"transactions":%s}`, bytes.TrimSuffix(b, []byte("}")), txs))
	}
	return nil
}

func (w *rented) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	type call struct {
		ID     json.RawMessage
		Method string
		Params []json.RawMessage
	}
	var list []call
	one := body[0] != '['
	if one {
		body = append(append([]byte{'['}, body...), ']')
	}
	if err := json.Unmarshal(body, &list); err != nil {
		http.Error(rw, err.Error(), http.StatusBadRequest)
		return
	}
	var out []json.RawMessage
	for _, c := range list {
		result, err := json.Marshal(w.answer(c.Method, c.Params))
		if err != nil {
			http.Error(rw, err.Error(), http.StatusInternalServerError)
			return
		}
		out = append(out, json.RawMessage(fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":%s}`, c.ID, result)))
	}
	text, _ := json.Marshal(out)
	if one {
		text = out[0]
	}
	w.requests, w.calls, w.bytes = w.requests+1, w.calls+len(list), w.bytes+len(body)+len(text)
	rw.Header().Set("Content-Type", "application/json")
	_, _ = rw.Write(text)
}

// Providers charge by the request, so a day of following the chain must stay within a budget.
func TestRequestsADay(t *testing.T) {
	if testing.Short() {
		t.Skip("checks the signatures of an hour's transactions")
	}
	const span = 16 * time.Minute
	for accounts, most := range map[int]int{0: 50_000, 1000: 55_000} {
		w := &rented{}
		srv := newRented(t, w)
		c, err := New(Config{URL: srv.URL, Chain: ledger.ChainParam{Name: "eth", CAIP2: "eip155:1", Start: before - 75}, Assets: []ledger.AssetParam{
			{ID: "eth", Chain: "eth"}, {ID: "usdt.eth", Chain: "eth", Token: "0xdAC17F958D2ee523a2206206994597C13D831ec7"},
		}})
		if err != nil {
			t.Fatal(err)
		}
		list := chains.Watch(nil)
		var vaults []string
		for n := range 2*accounts + 2 { // Each account has a supply address and a repay address.
			a := address.EthereumAddress([20]byte{9, byte(n >> 8), byte(n)})
			if n < 2 {
				vaults = append(vaults, a)
			}
			list.Add(a, 0)
		}
		v := chains.View{Watched: list, Vaults: vaults, Native: func(string, uint64, fixed.Int) (fixed.Int, ledger.NativeWord) {
			return fixed.Int{}, ledger.NativeNothing
		}}
		var cur chains.Cursor
		var pace chains.Pace
		var weighed time.Duration
		for began := false; w.now < span; {
			o, next, err := c.Watch(t.Context(), v, cur)
			if err != nil {
				t.Fatal(err)
			}
			if cur = next; o.Behind == 0 && !began {
				began, w.requests, w.calls, w.bytes = true, 0, 0, 0
			}
			if began && w.now >= weighed {
				weighed = w.now + time.Minute
				for _, asset := range []string{"eth", "usdt.eth"} {
					if _, err := c.Custody(t.Context(), v, cur, chains.Ask{Asset: asset, Height: o.Tip.Height}); err != nil {
						t.Fatal(err)
					}
				}
			}
			w.now += pace.Next(time.Unix(0, int64(w.now)), o, nil)
		}
		a := int(24 * time.Hour / span)
		t.Logf("%d accounts: %d requests a day with %d calls, %d MB", accounts, a*w.requests, a*w.calls, a*w.bytes>>20)
		if a*w.requests > most || a*w.calls > most {
			t.Errorf("more than %d", most)
		}
	}
}
