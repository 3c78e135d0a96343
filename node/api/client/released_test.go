package client_test

import (
	"testing"

	"github.com/coffer-network/coffer/node/released"
)

// What Go programs call, and the file that holds a user's keys, stay.
func TestReleased(t *testing.T) {
	released.CheckGo(t, "node/api/client")
	f := released.Facts{}
	if err := released.Load(t, "node/api/client").Type(f, "wallet file", "walletFile", "json"); err != nil {
		t.Error(err)
	}
	released.Check(t, "wallet", f)
}
