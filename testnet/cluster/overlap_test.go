package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
)

// rotationDuringRecovery rotates the keys while a disaster recovery is halted. The retired vaults must
// use up every nonce with which a lost history can have signed, and payouts must then resume.
func rotationDuringRecovery(t *testing.T, _ func()) {
	const lostNonces = 16
	c := deposited(t, binary)
	before := c.ethereumNonces()
	c.vote([]int{1, 2, 3}, "halt", "--text", "a leak is suspected")
	for i := range 4 {
		c.until("payouts are halted", func() bool { return c.status(i).Halted != "" })
	}
	for i := 1; i <= 4; i++ {
		c.cli(0, "testnet", "stop", fmt.Sprint("node-", i), "--dir", c.dir)
	}
	epoch := uint64(2) // The recovery begins the second one.
	c.recoverFromDisaster()
	wait := func(what string, holds func(*client.Status) bool) {
		t.Helper()
		c.until(what, func() bool { st := c.status(0); return st.Member != "" && holds(st) })
		c.step(what)
	}
	wait("the key shares are refreshed", func(st *client.Status) bool { return st.Epoch > epoch })
	c.vote([]int{1, 2, 3}, "rekey", "--text", "a leak is suspected")
	wait("the new keys have signed", func(st *client.Status) bool { return st.Rotation != nil && st.Rotation.Proven })
	for vault, nonce := range before {
		wait("a retired vault has used up its nonces", func(*client.Status) bool { return c.ethereumNonce(vault) >= nonce+lostNonces })
	}
	c.vote([]int{1, 2, 3}, "unhalt", "--text", "no transaction was lost")
	wait("the recovery and the rotation have ended", func(st *client.Status) bool { return st.Halted == "" && st.Rotation.Completed != nil })
	c.pays(1)
}

// ethereumNonces returns the next nonce of each of the newest vaults on Ethereum.
func (c *change) ethereumNonces() map[string]uint64 {
	nonces := map[string]uint64{}
	for _, line := range c.vaults(0) {
		if role, vault, _ := strings.Cut(line, " "); strings.HasPrefix(role, ledger.Ethereum+"/") {
			nonces[vault] = c.ethereumNonce(vault)
		}
	}
	if len(nonces) != 2 {
		c.t.Fatalf("the vaults on Ethereum are %v", nonces)
	}
	return nonces
}

func (c *change) ethereumNonce(at string) uint64 {
	c.t.Helper()
	cfg, err := config.Load(c.home(1))
	if err != nil {
		c.t.Fatal(err)
	}
	chain := cfg.Chains[slices.IndexFunc(cfg.Chains, func(x config.ChainConfig) bool { return x.Name == ledger.Ethereum })]
	eth, err := ethclient.DialContext(c.ctx, chain.URL)
	if err != nil {
		c.t.Fatal(err)
	}
	defer eth.Close()
	nonce, err := eth.NonceAt(c.ctx, common.HexToAddress(at), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return nonce
}
