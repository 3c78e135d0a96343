package main

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// openOneBlockEarlier gives terms that pass every local check, at an address that the cluster does not watch.
func openOneBlockEarlier(e *client.EscrowDetail) {
	e.Terms.Opened, e.Terms.Exit = e.Terms.Opened-1, e.Terms.Exit-1
}

func TestEscrowTermsCannotChangeWhileAnOutsideWalletSigns(t *testing.T) {
	c := newEscrowCLI(t)
	key, _ := btcec.PrivKeyFromBytes([]byte{42})
	id := c.accountOf(c.openLine() + " --psbt test.psbt --also " + c.secondNode() + " --key " + hex.EncodeToString(key.PubKey().SerializeCompressed()))
	c.misreportTerms(openOneBlockEarlier)
	for _, line := range []string{"escrow open --signed " + signPSBT(t, "test.psbt", key), "escrow open", "escrow show"} {
		c.fails(line+" --account "+id, "than at the opening")
	}
}

func TestEscrowAddressCannotChangeAfterItsKitWasMoved(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.accountOf(c.openLine() + " --also " + c.secondNode())
	if err := os.Rename("wallet.json.escrows/"+id+".txt", "backup.txt"); err != nil {
		t.Fatal(err)
	}
	next := nextCommand(c.prints("escrow show", "finish opening"), "")
	c.misreportTerms(openOneBlockEarlier)
	c.fails(next, "than at the opening")
	c.lie.Store(nil)
	c.GrantEscrow(id)
	c.fails(next, "copy its recovery kit back")
}

func TestEscrowShowReportsATransferThatIsConfirming(t *testing.T) {
	for name, sats := range map[string]string{"whole": "50000000", "half": "25000000"} {
		t.Run(name, func(t *testing.T) {
			c := newEscrowCLI(t)
			id := c.accountOf(c.openLine())
			c.Note(nil, nil, map[ledger.AccountID][]client.Sighting{id: {{
				Chain: "btc", Address: c.Escrow(id).Address, Asset: "btc", TxID: fmt.Sprintf("%064x:0", 1), Amount: sats,
				Height: c.height() + 1, Confirmations: 1, Required: 6,
			}}})
			c.prints("escrow show", "confirming")
			if stdout, _ := c.succeeds("escrow show"); strings.Contains(stdout, "needs collateral") || strings.Contains(stdout, "only once it is final") {
				t.Errorf("%s sat are in a block, but the borrower reads:\n%s", sats, stdout)
			}
		})
	}
}

// The app names this command after a key rotation, and its borrowers have no wallet file.
func TestEscrowKitIsRebuiltWithoutAWalletFile(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	t.Setenv("COFFER_WALLET", "none.json")
	for _, file := range []string{"before-rotation.txt", "after-rotation.txt"} {
		if file == "after-rotation.txt" {
			c.Rekey()
		}
		if _, _, err := c.run("escrow kit --account " + id + " --out " + file); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}
