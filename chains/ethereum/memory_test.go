package ethereum

import (
	"encoding/json"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/internal/alloctest"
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
	alloctest.Within(t, 8*len(list), func() { _ = json.Unmarshal([]byte(list), &nonEmpty{new([]struct{ Bloom types.Bloom })}) })
}

// The JSON budget does not look into the types that decode themselves.
func TestGoEthereumStopsAtAnIncompleteElement(t *testing.T) {
	for _, field := range []string{"logs", "accessList", "authorizationList", "blobVersionedHashes", "blobs", "commitments", "proofs"} {
		for _, element := range []string{"0", `""`, "{}", "[]", "null"} {
			text := []byte(`{"` + field + `":[` + strings.Repeat(element+",", 1<<15) + "0]}")
			alloctest.Within(t, 8*len(text), func() {
				if json.Unmarshal(text, new(types.Transaction)) == nil || json.Unmarshal(text, new(rollupReceipt)) == nil {
					t.Errorf("%s of %s is accepted", field, element)
				}
			})
		}
	}
}

func TestABlockWithANullTransactionIsRejected(t *testing.T) {
	raw, err := json.Marshal(&types.Header{Number: new(big.Int), Difficulty: new(big.Int)})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := parseBlock(append([]byte(`{"transactions":[null],`), raw[1:]...)); err == nil {
		t.Error("the block is accepted")
	}
}
