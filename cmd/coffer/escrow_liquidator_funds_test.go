package main

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
)

// Ten due loans are larger than the liquidator's supply. They must not use up the attempts of every round.
func TestLiquidatorReachesALoanBehindThoseThatItCannotAfford(t *testing.T) {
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
	var nonce uint64
	lend := func(amount string) string {
		action, err := node.PrepareEscrow(t.Context(), signer.ID(), client.EscrowRequest{
			Collateral: "10000000", Amount: amount, Pool: "usdt.eth", To: ethPayee, RefundTo: btcPayee,
			Key: escrowwallet.PublicKey(wallet.BitcoinKey()), Blocks: escrow.MinBlocks,
		})
		if err == nil {
			nonce = max(nonce+1, action.Command.Nonce)
			action.Command.Nonce = nonce
			action, err = node.Prepare(t.Context(), action.Command)
		}
		if err == nil {
			_, err = node.Submit(t.Context(), signer, action)
		}
		if err != nil {
			t.Fatal(err)
		}
		id := hex.EncodeToString(action.Command.Account[:])
		c.GrantEscrow(id)
		return id
	}
	for range 10 {
		lend("2000000000")
	}
	small := lend("500000000")
	t.Setenv("COFFER_WALLET", "bot.json")
	c.succeeds("wallet new")
	c.Deposit(c.accountOf("account open --with eth"), "usdt.eth", ledger.PurposeSupply, 1_000_000_000)
	c.Mine(ledger.Bitcoin, escrow.MinBlocks+200)
	c.Wait(0)

	var stdout string
	for range 5 {
		stdout, _ = c.succeeds("liquidator --with eth --once --escrow --escrow-to " + btcPayee)
		if strings.Contains(stdout, "liquidated the escrow loan "+small) {
			return
		}
	}
	t.Errorf("a due loan of 500 USDT was not liquidated in five rounds with a supply of 1,000 USDT:\n%s", stdout)
	c.succeeds("liquidate max usdt.eth btc " + small + " --with eth --to " + btcPayee) // The ledger allows it.
}
