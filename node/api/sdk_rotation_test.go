package api_test

import (
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// rotationVectors are a node's answers after two key rotations, and the addresses that the Go
// client derives from the newest keys. The SDK's tests verify them.
func rotationVectors(t *testing.T) any {
	t.Helper()
	const account = "5f0c9a1e7b3d2c445f0c9a1e7b3d2c44"
	cluster := apitest.NewWithKeys(t)
	cluster.Rekey()
	cluster.Rekey()
	node := httptest.NewServer(api.New(cluster, api.Config{}))
	defer node.Close()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := client.New(node.URL, nil)
	check(err)
	pin, err := client.Meet(t.Context(), c)
	check(err)
	c, err = client.New(node.URL, pin)
	check(err)
	check(c.FollowKeys(t.Context()))
	notices, err := c.KeyNotices(t.Context())
	check(err)
	var genesis client.GenesisFile
	check(c.Get(t.Context(), "/v1/genesis", nil, &genesis))
	at, err := c.Pin().Derive(account, "btc", client.Supply)
	check(err)
	return map[string]any{
		"pin": pin, "rotated": c.Pin().Rotated, "genesis": genesis.Genesis, "notices": notices, "account": account, "address": at,
	}
}
