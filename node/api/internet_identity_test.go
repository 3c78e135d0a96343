package api_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestInternetIdentityIsOfferedWithTheMainNetworksRootKey(t *testing.T) {
	const principal = address.ICPMainnet + ":dmbtv-5adx2-dl3vf-2vil6-2vefs-dtm4j-emd7b-hc7da-52ydy-qs6kw-yae"
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Wallets = append(slices.Clone(g.Wallets), address.ICPMainnet)
		slices.Sort(g.Wallets)
	}))
	if cluster := check(w.client.Cluster(w.ctx))(t); !slices.Contains(cluster.Schemes, address.SchemeICDelegation) {
		t.Fatalf("the schemes are %v", cluster.Schemes)
	}
	_, _, rendered := w.post("/v1/requests/render", client.RenderRequest{Action: address.ActionOpenAccount, Signer: principal})
	if notice, _ := rendered["notice"].(string); notice == "" || strings.Contains(notice, "identities cannot sign") {
		t.Errorf("rendered %v", rendered)
	}
}
