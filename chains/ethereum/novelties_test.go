package ethereum

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/holiman/uint256"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// form gives the bytes of a transaction and of its receipt another format.
type form struct{ tx, receipt func(raw []byte) []byte }

func retyped(kind byte, change func(fields []any) []any) func([]byte) []byte {
	return func(raw []byte) []byte {
		var fields []any
		if err := rlp.DecodeBytes(raw[1:], &fields); err != nil {
			panic(err)
		}
		list, _ := rlp.EncodeToBytes(change(fields))
		return append([]byte{kind}, list...)
	}
}

var (
	unknownType = form{retyped(0x55, slices.Clone), retyped(0x55, slices.Clone)}
	// nestedReceipt has no status or Bloom filter of its own, but a list of calls with their logs.
	nestedReceipt = form{unknownType.tx, retyped(0x55, func(f []any) []any {
		return []any{f[1], common.Address{1}, []any{[]any{f[0], f[1], []any{}}, []any{f[0], f[1], f[3]}}}
	})}
	newField = form{retyped(2, func(f []any) []any { return append(f, uint(7)) }), slices.Clone[[]byte]}
	unsigned = form{retyped(2, func(f []any) []any { return append(f[:len(f)-3], uint(0), uint(0), uint(0)) }), slices.Clone[[]byte]}
)

// forked is the simulated chain after a hard fork that the adapter does not know. Its proxy replaces the bytes of some
// transactions and receipts, and every hash that depends on them. It shares no code with the adapter but encodedList.
type forked struct {
	*world
	form *form // of the transactions that are mined now; nil: they stay as they are

	mu       sync.Mutex
	next     uint64            // the first block that is not translated
	to, from map[string]string // hexadecimal strings of the node, and of the fork
	texts    *strings.Replacer // changes the JSON
}

var hexString = regexp.MustCompile(`0x[0-9a-f]{64,}`)

func newForked(t *testing.T) *forked {
	f := &forked{world: newWorld(t), to: map[string]string{}, from: map[string]string{}, texts: strings.NewReplacer()}
	node := f.cfg.URL
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		translate := func(body io.Reader, table map[string]string) string {
			text, _ := io.ReadAll(body)
			return hexString.ReplaceAllStringFunc(string(text), func(s string) string {
				if other, ok := table[s]; ok {
					return other
				}
				return s
			})
		}
		f.translateBlocks(t)
		response, err := http.Post(node, "application/json", strings.NewReader(translate(r.Body, f.from)))
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = response.Body.Close() }()
		_, _ = f.texts.WriteString(w, translate(response.Body, f.to))
	}))
	t.Cleanup(server.Close)
	f.cfg.URL = server.URL
	return f
}

func (f *forked) translateBlocks(t *testing.T) {
	replace := func(old, new []byte) {
		f.to[hexutil.Encode(old)], f.from[hexutil.Encode(new)] = hexutil.Encode(new), hexutil.Encode(old)
	}
	for latest := f.number(t, "latest"); f.next <= latest; f.next++ {
		var h *types.Header
		if err := f.rpc.Call(&h, "eth_getBlockByNumber", hexutil.Uint64(f.next), false); err != nil {
			t.Error(err)
			return
		}
		old := *h
		if parent, ok := f.to[h.ParentHash.Hex()]; ok {
			h.ParentHash = common.HexToHash(parent)
		}
		if f.form != nil && h.TxHash != types.EmptyTxsHash {
			var receipts encodedList
			err := f.rpc.Call(&receipts, "debug_getRawReceipts", old.Hash())
			txs := make(encodedList, len(receipts))
			for i := range txs {
				if err = errors.Join(err, f.rpc.Call(&txs[i], "eth_getRawTransactionByBlockHashAndIndex", old.Hash(), hexutil.Uint(i))); err != nil {
					t.Error(err)
					return
				}
				tx, receipt := f.form.tx(txs[i]), f.form.receipt(receipts[i])
				replace(txs[i], tx)
				replace(receipts[i], receipt)
				replace(crypto.Keccak256(txs[i]), crypto.Keccak256(tx))
				txs[i], receipts[i] = tx, receipt
			}
			h.TxHash, h.ReceiptHash = txs.root(), receipts.root()
			replace(old.TxHash[:], h.TxHash[:])
			replace(old.ReceiptHash[:], h.ReceiptHash[:])
		}
		replace(old.Hash().Bytes(), h.Hash().Bytes())
	}
}

// in gives a form to the transactions that are mined during do. Each must have a log that no other has.
func (f *forked) in(t *testing.T, form form, do func()) {
	set := func(change func()) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.translateBlocks(t)
		change()
	}
	set(func() { f.form = &form })
	do()
	set(func() { f.form = nil })
}

func (f *forked) Disguise(t *testing.T, do func()) { f.in(t, nestedReceipt, do) }

func (f *forked) Deposit(t *testing.T) ledger.InflowFact {
	in := f.world.Deposit(t)
	if f.form != nil {
		var raw hexutil.Bytes
		if err := f.rpc.Call(&raw, "eth_getRawTransactionByHash", strings.TrimSuffix(in.ID, ":0")); err != nil {
			t.Fatal(err)
		}
		in.ID = crypto.Keccak256Hash(f.form.tx(raw)).Hex() + ":0"
	}
	return in
}

func (f *forked) rewrite(t *testing.T, oldnew ...string) {
	set := func(oldnew ...string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.texts = strings.NewReplacer(oldnew...)
	}
	set(oldnew...)
	t.Cleanup(func() { set() })
}

func (f *forked) Novelties() map[string]func(*testing.T, chaintest.Batch, string) {
	stranger := func(form form) func(*testing.T, chaintest.Batch, string) {
		return func(t *testing.T, _ chaintest.Batch, _ string) {
			f.in(t, form, func() { f.world.Deposit(t); f.Mine(t, 1) })
		}
	}
	return map[string]func(*testing.T, chaintest.Batch, string){
		"UnknownType": stranger(unknownType), "NestedReceipt": stranger(nestedReceipt), "NewField": stranger(newField), "Unsigned": stranger(unsigned),
		"NewJSON": func(t *testing.T, _ chaintest.Batch, _ string) {
			f.rewrite(t, `"type":"0x2"`, `"type":"0x2","frames":[{"mode":1},null],"blobs":null`, `"result":`, `"error":null,"result":`)
		},
		"UnreadableJSON": func(t *testing.T, _ chaintest.Batch, _ string) {
			f.rewrite(t, `"accessList":[]`, `"accessList":{"root":1}`)
		},
		// EIP-7702 allows any byte as the parity, and any number in the other fields. The chain skips such an authorization.
		"Authorizations": func(t *testing.T, _ chaintest.Batch, _ string) {
			most := *new(uint256.Int).SetAllOne()
			tx := types.MustSignNewTx(ecdsaKey(f.faucet), types.LatestSignerForChainID(big.NewInt(1337)), &types.SetCodeTx{
				ChainID: uint256.NewInt(1337), Nonce: f.sequence, GasTipCap: uint256.NewInt(gwei), GasFeeCap: uint256.NewInt(100 * gwei), Gas: 1_000_000,
				AuthList: []types.SetCodeAuthorization{{V: 27, R: most, S: most}, {V: 255, ChainID: most, Nonce: math.MaxUint64}, {}},
			})
			f.sequence++
			if err := f.sim.Client().SendTransaction(t.Context(), tx); err != nil {
				t.Fatal(err)
			}
		},
	}
}

func TestNovelties(t *testing.T) { chaintest.RunNovelties(t, newForked(t)) }

func TestWhatCannotBeVerifiedStopsTheFollower(t *testing.T) {
	f := newForked(t)
	var in ledger.InflowFact
	f.Disguise(t, func() { in = f.Deposit(t); f.Mine(t, 1) })
	missing := rpcproxy.Error(-32601, "the method does not exist")
	changing := func(old, new string) rpcproxy.Act {
		return rpcproxy.Change(func(b json.RawMessage) json.RawMessage { return bytes.ReplaceAll(b, []byte(old), []byte(new)) })
	}
	amount := fmt.Sprintf("%064x", 7_000_000)
	for cause, acts := range map[string]map[string]rpcproxy.Act{
		"does not provide its bytes":  {"eth_getRawTransactionByBlockHashAndIndex": missing, "eth_getRawTransactionByHash": missing},
		"lacks the bytes":             {"eth_getRawTransactionByBlockHashAndIndex": rpcproxy.Result("0x")},
		"the transactions have root":  {"eth_getRawTransactionByBlockHashAndIndex": changing(`"0x55`, `"0x56`)},
		"need debug_getRawReceipts":   {"debug_getRawReceipts": missing},
		"receipts do not match":       {"eth_getBlockReceipts": changing(amount, fmt.Sprintf("%064x", 9)), "eth_getLogs": changing(amount, fmt.Sprintf("%064x", 9))},
		"do not match the block head": {"eth_getBlockReceipts": changing(`"logs":`, `"logs":[],"hidden":`), "eth_getLogs": rpcproxy.Result([]int{})},
		"no nonce at block":           {"eth_getTransactionCount": rpcproxy.Result(nil)},
	} {
		c, p := f.behind(t)
		for method, act := range acts {
			p.Always(method, act)
		}
		var err error
		for cur, step := chains.Cursor(nil), 0; err == nil && step < 3; step++ {
			var o chains.Observations
			o, cur, err = c.Watch(t.Context(), chains.View{Watched: chains.Watch(map[string]uint64{in.Address: 0})}, cur)
			err = errors.Join(err, o.Stuck)
		}
		if err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want %q", err, cause)
		}
	}
}

// A stranger's transaction of a new type precedes a payout in its block, and its receipt has a status for each call.
func TestANovelReceiptDoesNotChangeThePayoutsFee(t *testing.T) {
	f := newForked(t)
	b := f.Batch(t)
	first := func(change func([]byte) []byte) func([]byte) []byte {
		done := false
		return func(raw []byte) []byte {
			if done {
				return raw
			}
			done = true
			return change(raw)
		}
	}
	c := f.world.chain(t)
	_, signed := chaintest.Signed(t, c, b.Anchor.Attempts[0], b.Key)
	if err := c.Broadcast(t.Context(), signed.Bytes); err != nil {
		t.Fatal(err)
	}
	f.in(t, form{first(nestedReceipt.tx), first(nestedReceipt.receipt)}, func() {
		token := common.HexToAddress(f.fake)
		f.send(t, f.faucet, f.sequence, &token, new(big.Int), call(t, f.usdt, 1)) // Its tip is higher.
		f.Mine(t, 1)
	})
	f.Finalize(t)
	fee := func(act rpcproxy.Act) string {
		c, p := f.behind(t)
		p.Always("eth_getBlockReceipts", act)
		o, _ := catchUp(t, c, chains.View{Watched: chains.Watch(b.Addresses), Anchors: []chains.Anchor{b.Anchor}}, nil)
		if len(o.Spends) != 1 || o.Spends[0].Outcome != ledger.OutcomePaid {
			t.Fatalf("spends %+v", o.Spends)
		}
		return o.Spends[0].Fee.String()
	}
	want := fee(rpcproxy.Pass())
	got := fee(rpcproxy.Change(func(text json.RawMessage) json.RawMessage {
		if bytes.Count(text, []byte(`"status"`)) < 2 || !bytes.Contains(text, []byte(signed.TxID)) {
			return text
		}
		return bytes.Replace(text, []byte(`"status":"0x1"`), []byte(`"status":["0x1","0x1"]`), 1)
	}))
	if got != want {
		t.Errorf("the payout's fee is reported as %s wei, but it was %s", got, want)
	}
}
