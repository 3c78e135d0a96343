package main

import (
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
)

// A node limits the calls of every address but loopback. A full page of small loans must not use up that allowance
// before the first liquidation.
func TestLiquidatorCollectsEscrowsWithinANodesRateLimit(t *testing.T) {
	c := newEscrowCLI(t)
	node, err := client.New(c.secondNode(), nil)
	if err != nil {
		t.Fatal(err)
	}
	wallet, err := client.LoadWallet("wallet.json")
	if err != nil {
		t.Fatal(err)
	}
	signer, _ := wallet.Signer("btc")
	action, err := node.PrepareEscrow(t.Context(), signer.ID(), client.EscrowRequest{
		Collateral: "300000", Amount: "50000000", Pool: "usdt.eth", To: ethPayee, RefundTo: btcPayee,
		Key: escrowwallet.PublicKey(wallet.BitcoinKey()), Blocks: escrow.MinBlocks,
	})
	for range escrowsOnAPage {
		if err == nil {
			_, err = node.Submit(t.Context(), signer, action)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.GrantEscrow(hex.EncodeToString(action.Command.Account[:]))
		action.Command.Nonce++
		action, err = node.Prepare(t.Context(), action.Command)
	}
	c.Mine(ledger.Bitcoin, escrow.MinBlocks+200)
	c.Wait(0)

	public := api.New(c.Cluster, api.Config{History: c.History()})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = "192.0.2.1:1234"
		public.ServeHTTP(w, r)
	}))
	t.Cleanup(srv.Close)
	t.Setenv("COFFER_API", srv.URL)
	for range 3 {
		stdout, _, err := c.run("liquidator --with eth --once --escrow --escrow-to " + btcPayee)
		if strings.Contains(stdout, "liquidated the escrow loan") {
			return
		}
		t.Log(err)
		time.Sleep(3 * time.Second) // the default of --every
	}
	t.Errorf("none of %d due loans was liquidated in three rounds", escrowsOnAPage)
}

const escrowsOnAPage = 200

func TestLiquidatorRestsOnlyAnHourNearTheExitBlock(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	c.Mine(ledger.Bitcoin, escrow.MinBlocks+escrow.ExitDelay-300)
	c.Wait(0)
	for range 3 {
		c.prints("liquidator --with eth --once --escrow --escrow-to "+btcPayee, "liquidated the escrow loan "+id)
		c.Wait(time.Hour + time.Minute)
		c.Wait(time.Hour + time.Minute)
	}
}
