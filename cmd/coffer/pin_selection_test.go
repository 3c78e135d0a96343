package main

import (
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// otherCluster returns the flag that selects a node of a second cluster.
func otherCluster(t *testing.T) string {
	other := apitest.NewWithKeys(t, apitest.WithSolanaAndICP)
	node := httptest.NewServer(api.New(other, api.Config{History: other.History()}))
	t.Cleanup(node.Close)
	return " --api " + node.URL
}

func TestANewWalletFileDoesNotReplaceThePinOfAnUnsignedLoan(t *testing.T) {
	c, _, _ := outsideAccount(t)
	other, receipt := otherCluster(t), filepath.Join(t.TempDir(), "receipt.txt")
	c.succeeds(openUnsignedLoan + " --receipt " + receipt)
	c.succeeds("wallet new" + other)
	c.succeeds("receipt " + receipt)
	c.fails(openUnsignedLoan+other, "does not belong to the pinned cluster")
}

func TestRepinReachesThePinBesideAWalletFile(t *testing.T) {
	for name, node := range map[string]string{"of the same cluster": "", "of another cluster": otherCluster(t)} {
		t.Run(name, func(t *testing.T) {
			c, _, flag := outsideAccount(t)
			c.succeeds("wallet new" + node)
			c.RekeyUnannounced()
			c.Tick(5 * time.Second)
			c.fails("deposit-address btc"+flag, "coffer wallet repin")
			c.succeeds("wallet repin " + c.View().KeyFingerprint())
			c.succeeds("deposit-address btc" + flag)
		})
	}
}
