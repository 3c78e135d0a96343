package ethereum

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/internal/alloctest"
)

// Go-ethereum decodes the data of an error into maps and slices.
func TestErrorDataTakesLittleMemory(t *testing.T) {
	message := `{"jsonrpc":"2.0","id":1,"error":{"code":1,"message":"x","data":[` + strings.Repeat(`{"":0},`, 1<<17) + `0]}}`
	for name, body := range map[string]string{"single": message, "batch": "[" + message + "]"} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) }))
			defer server.Close()
			alloctest.Within(t, 24*len(body), func() {
				// A new client's first call has the ID 1.
				client, err := rpc.DialOptions(t.Context(), server.URL, rpc.WithHTTPClient(&http.Client{Transport: limitedBody{server.Client().Transport}}))
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				if name == "batch" {
					_ = client.BatchCallContext(t.Context(), []rpc.BatchElem{{Method: "eth_chainId"}})
				} else {
					_ = client.CallContext(t.Context(), nil, "eth_chainId")
				}
			})
		})
	}
}
