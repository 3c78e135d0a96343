package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
)

func TestEscrowKitIsThatOfTheOpenLoan(t *testing.T) {
	c := newEscrowCLI(t)
	lapsed := c.accountOf(c.openLine())
	c.Wait(25 * time.Hour)
	open := c.grantedEscrow()
	if err := os.Remove("wallet.json.escrows/" + open + ".txt"); err != nil {
		t.Fatal(err)
	}
	c.prints("escrow show", open)
	c.succeeds("escrow kit --out backup.txt")
	if kit := readFile(t, "backup.txt"); !strings.Contains(kit, c.Escrow(open).Address) {
		t.Errorf("the backup is not the kit of the open loan (it is that of the lapsed one: %t)", strings.Contains(kit, lapsed))
	}
}

// Only the exit moves these coins, so the kit is all that the borrower has.
func TestEscrowKitIsRebuiltForCoinsThatTheLedgerDoesNotList(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.accountOf(c.openLine())
	c.FundEscrow(id, 49_000_000) // less than the signed collateral
	c.Wait(25 * time.Hour)
	c.Mine(ledger.Bitcoin, escrow.MinBlocks+escrow.ExitDelay+200)
	c.Wait(0)
	if err := os.RemoveAll("wallet.json.escrows"); err != nil {
		t.Fatal(err)
	}
	c.prints("escrow show --account "+id, "coffer escrow exit recovers")
	c.succeeds("escrow kit --out kit.txt --account " + id)
}

// A suggested command would either drop --to, or repeat a value that has not been checked and may be a secret.
func TestEscrowReleaseAsksForTheLoanWithoutRepeatingItsFlags(t *testing.T) {
	c := newEscrowCLI(t)
	active, repaid := c.grantedEscrow(), c.grantedEscrow()
	c.RepayEscrow(repaid)
	pasted := strings.Repeat("5a", 32)
	for _, flag := range []string{"--to", "--signed", "--coin"} {
		_, _, err := c.run("escrow release " + flag + " " + pasted)
		switch message := fmt.Sprint(err); {
		case strings.Contains(message, pasted):
			t.Errorf("the error repeats the value of %s", flag)
		case strings.Contains(message, "escrow release"), !strings.Contains(message, "--account "+active), !strings.Contains(message, "--account "+repaid):
			t.Errorf("%s: want only the two choices of --account, got: %s", flag, message)
		}
	}
	c.prints("escrow release --print --to "+otherBitcoinAddress+" --account "+repaid, otherBitcoinAddress)
	if len(c.Releases()) > 0 {
		t.Error("--print has sent the release")
	}
}

func TestWalletWithOnlyEscrowLoansLeadsToThem(t *testing.T) {
	c := newEscrowCLI(t)
	c.accountOf(c.openLine())
	c.Wait(25 * time.Hour)
	open := c.grantedEscrow()
	wallet := c.Escrow(open).Signer
	for _, command := range []string{"position", "history", "repay usdt.eth"} {
		c.fails(command+" --account "+wallet, "escrow loans but no other account")
	}
	if stdout, _ := c.succeeds("show " + wallet); !strings.Contains(stdout, "liquidation price") {
		t.Errorf("coffer show displays the lapsed loan instead of the open one:\n%s", stdout)
	}
}

func TestEscrowReleaseWithAKitIgnoresTheWalletOfAnotherCluster(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	c.RepayEscrow(id)
	t.Setenv("COFFER_WALLET", tempFile(t, "other.json", strings.ReplaceAll(readFile(t, "wallet.json"), c.View().ClusterName(), "other/"+strings.Repeat("1", 32))))
	c.prints("escrow release --psbt release.psbt --print --kit wallet.json.escrows/"+id+".txt", "--print --signed")
}

func TestEscrowShowWarnsOfATopUpThatWouldNotCount(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	for i := range uint64(escrow.MaxCoins - 1) {
		c.FundEscrow(id, 200_000+i)
	}
	c.prints("escrow show", "only if it exceeds\n0.002 BTC")
}
