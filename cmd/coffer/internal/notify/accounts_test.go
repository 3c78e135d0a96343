package notify

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestALyingNodeCannotAddAStrangersAccount(t *testing.T) {
	b := newBorrower(t)
	own := must(b.node.Open(t.Context(), b.signer)).ID
	strangers := must(b.node.Open(t.Context(), must(client.NewWallet(b.node.Pin())).SignerBTC())).ID
	honest, wallet := api.New(b.Cluster, api.Config{History: b.History()}), b.signer.ID().String()
	liar := httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/search" {
			honest.ServeHTTP(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(client.Finds{Finds: []client.Find{{Kind: "wallet", ID: wallet, Account: strangers}}})
	})
	for _, pin := range []*client.Pin{nil, b.node.Pin()} {
		var reported error
		config := Config{Pin: pin, Nodes: []*client.Client{must(client.New(liar.URL, nil)), b.node}, Failed: func(err error) { reported = err }}
		if ids := must(config.AccountsOf(t.Context(), wallet)); !slices.Equal(ids, []string{own}) || reported == nil {
			t.Errorf("accounts %v, reported error %v", ids, reported)
		}
	}
}
