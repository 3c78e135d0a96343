package client_test

import (
	"testing"

	"github.com/coffer-network/coffer/node/released"
)

// The client's Go API and the wallet file stay compatible with every release.
func TestReleased(t *testing.T) {
	released.CheckGo(t, "node/api/client")
	f := released.Facts{}
	if err := released.Load(t, "node/api/client").Type(f, "wallet file", "walletFile", "json"); err != nil {
		t.Error(err)
	}
	released.Check(t, "wallet", f)
}
