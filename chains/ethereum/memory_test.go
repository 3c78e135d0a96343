package ethereum

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

func TestShortElementsTakeLittleMemory(t *testing.T) {
	list := "[" + strings.Repeat("{},", 1<<17) + "{}]"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, list) }))
	defer server.Close()
	client, err := rpc.DialOptions(t.Context(), server.URL, rpc.WithHTTPClient(&http.Client{Transport: limitedBody{server.Client().Transport}}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	alloctest.Within(t, 8*len(list), func() { _ = client.BatchCallContext(t.Context(), []rpc.BatchElem{{Method: "eth_chainId"}}) })
	alloctest.Within(t, 8*len(list), func() { _ = json.Unmarshal([]byte(list), &nonEmpty{t.Context(), new([]struct{ Bloom types.Bloom })}) })
}

// The JSON budget does not look into the types that decode themselves.
func TestGoEthereumStopsAtAnIncompleteElement(t *testing.T) {
	for _, field := range []string{"logs", "accessList", "authorizationList", "blobVersionedHashes", "blobs", "commitments", "proofs"} {
		for _, element := range []string{"0", `""`, "{}", "[]", "null"} {
			text := []byte(`{"` + field + `":[` + strings.Repeat(element+",", 1<<15) + "0]}")
			alloctest.Within(t, 8*len(text), func() {
				if json.Unmarshal(text, new(types.Transaction)) == nil || json.Unmarshal(text, new(receipt)) == nil && field == "logs" {
					t.Errorf("%s of %s is accepted", field, element)
				}
			})
		}
	}
}

func TestTransactionsWithoutAHashAreRejected(t *testing.T) {
	for _, tx := range []string{"null", "{}"} {
		if _, err := parseTransactions(t.Context(), []byte(`{"transactions":[`+tx+`]}`)); !errors.Is(err, chains.ErrEndpoint) {
			t.Errorf("%s: %v", tx, err)
		}
	}
}

func TestAnnouncedBlobsTakeNoMemory(t *testing.T) {
	const n = 500
	text := []byte(`{"transactions":[` + strings.Repeat(`{"hash":"`+common.Hash{1}.Hex()+`","blobs":[0],"blobs":null},`, n) + `{}]}`)
	alloctest.Within(t, 32*len(text), func() { _, _ = parseTransactions(t.Context(), text) })

	wrapped, err := rlp.EncodeToBytes([]any{&types.BlobTx{}, []string{""}, []string{}, []string{}})
	if err != nil {
		t.Fatal(err)
	}
	alloctest.Within(t, n*2048, func() {
		for range n {
			transaction{raw: append([]byte{types.BlobTxType}, wrapped...)}.decode()
		}
	})
}

// Each case makes the endpoint send more than a task may hold, in responses that are small enough on their own.
func TestForgedResponsesAreNotPiledUp(t *testing.T) {
	const limit, padding = 1 << 20, 300 << 10
	w := newWorld(t)
	var last ledger.InflowFact
	for range 16 {
		last = w.Deposit(t)
	}
	w.Mine(t, 1)
	for range 15 {
		w.Deposit(t)
		w.Mine(t, 1)
	}
	long := "0x" + strings.Repeat("00", padding)
	log := map[string]any{"address": common.Address{}, "topics": []any{}, "data": long, "transactionHash": common.Hash{}}
	undecodable := edit(func(block map[string]any) {
		for _, tx := range block["transactions"].([]any) {
			tx.(map[string]any)["type"] = "0x55"
		}
	})
	for method, acts := range map[string]map[string]rpcproxy.Act{
		"eth_getBlockByNumber":                     {"": edit(func(block map[string]any) { block["padding"] = long })},
		"eth_getLogs":                              {"": rpcproxy.Result([]any{log})},
		"eth_getRawTransactionByBlockHashAndIndex": {"": rpcproxy.Result(long), "eth_getBlockByNumber": undecodable},
		"eth_getTransactionReceipt": {
			"": rpcproxy.Result(map[string]any{"logs": []any{log}}), "eth_getBlockReceipts": rpcproxy.Error(-32005, "response too large"),
		},
	} {
		c, p := w.behind(t)
		c.rpc.maxHeld = limit
		c.state.most, c.receipts.most, c.events.most, c.whole.most = 1, 1, 1, 1 // Each call is a response.
		for other, act := range acts {
			p.Always(cmp.Or(other, method), act)
		}
		want := new(follow.State).Want(chains.View{Watched: chains.Watch(map[string]uint64{last.Address: 0})})
		if _, err := c.Read(t.Context(), 4, 19, want); !errors.Is(err, errHeld) || p.Calls(method) > limit/padding+1 {
			t.Errorf("%s: %v after %d calls", method, err, p.Calls(method))
		}
	}
}

// Anybody can fill blocks, so the limit may only make the follower read fewer of them at once.
func TestFullBlocksAreReadInSmallerGroups(t *testing.T) {
	w := newRollupWorld(t, address.KindOP)
	want := map[string]uint64{}
	for range 20 {
		want[w.Deposit(t).Address] = 0
		w.Mine(t, 1)
	}
	for name, c := range map[string]*Chain{"Ethereum": w.world.chain(t), "a rollup": w.chain(t)} {
		c.rpc.maxHeld = 24 << 10
		var o chains.Observations
		var cur chains.Cursor
		refusals := 0
		for step := 0; step < 50 && len(o.Inflows) < len(want); step++ {
			var err error
			if o, cur, err = c.Watch(t.Context(), chains.View{Watched: chains.Watch(want)}, cur); errors.Is(err, errHeld) {
				refusals++
			}
		}
		if len(o.Inflows) < len(want) || refusals == 0 {
			t.Errorf("%s: %d deposits after %d refusals", name, len(o.Inflows), refusals)
		}
	}
}

func TestErrorsKeepLittleOfTheResponse(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	for _, status := range []int{http.StatusOK, http.StatusInternalServerError} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, `{"id":1,"error":{"code":-32000,"message":"`+long+`","data":"`+long+`"}}`)
		}))
		defer server.Close()
		c, err := New(Config{URL: server.URL, Chain: ledger.ChainParam{CAIP2: "eip155:1"}})
		if err != nil {
			t.Fatal(err)
		}
		batch := []rpc.BatchElem{{Method: "eth_getBalance"}}
		if err := c.rpc.ask(t.Context(), &c.state, batch); err != nil || batch[0].Error == nil {
			t.Fatal(err, batch[0].Error)
		}
		for err := batch[0].Error; err != nil; err = errors.Unwrap(err) {
			if _, data := err.(rpc.DataError); data || len(err.Error()) > 5<<10 { //nolint:errorlint // The loop unwraps.
				t.Errorf("after status %d, the batch keeps a %T of %d bytes", status, err, len(err.Error()))
			}
		}
	}
}

// Each refusal is kept with its message, and the allowance counts only results.
func TestARefusalEndsTheRequestsForBytes(t *testing.T) {
	c, p := newWorld(t).behind(t)
	p.Always("eth_getBlockByNumber", edit(func(block map[string]any) {
		block["transactions"] = slices.Repeat([]any{map[string]any{"hash": common.Hash{1}}}, 10*custodyBatch)
	}))
	// The chain node itself refuses this request.
	p.Always("eth_getRawTransactionByBlockHashAndIndex", rpcproxy.Instead())
	_, err := c.blocks(t.Context(), []uint64{1})
	if calls := p.Calls("eth_getRawTransactionByBlockHashAndIndex"); err == nil || calls > custodyBatch {
		t.Errorf("%v after %d calls", err, calls)
	}
}
