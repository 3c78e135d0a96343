package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// moveDebt makes the node report an account's debt in another pool. It leaves the loan's terms alone.
func (c payeeCLI) moveDebt(id, from, to string) {
	c.editAnswers(func(path string, answer jsonObject) {
		if path != "/v1/accounts/"+id {
			return
		}
		for _, x := range answer["health"].(jsonObject)["positions"].([]any) {
			switch x := x.(jsonObject); x["pool"] {
			case from:
				x["owed"] = "0"
			case to:
				x["owed"], x["fullRepay"] = "2000000", "2000100"
			}
		}
	})
}

// suggested returns the first suggested command line that begins with a word, or "".
func suggested(text, word string) string {
	if m := regexp.MustCompile(`coffer (` + word + ` [^\n]*)`).FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// The loan has LTC as collateral and owes USDT. Nobody can sign for it, so BTC that is sent to it is lost.
func TestRepaymentOfAnUnsignedLoanUsesTheAssetOfItsTerms(t *testing.T) {
	c, id := unsignedLitecoinLoan(t)
	c.moveDebt(id, "usdt.eth", "btc")
	stdout, stderr, _ := c.run("loan r.txt")
	for _, line := range []string{suggested(stdout+stderr, "repay"), "repay --account " + id, "repay btc r.txt"} {
		if stdout, stderr, _ := c.run(line); line != "" && strings.Contains(stdout, "bcrt1") {
			t.Errorf("the loan owes USDT, but %q asks for bitcoin:\n%s%s", line, stdout, stderr)
		}
	}
}

func TestReceiptDecidesTheNetworkOfASymbol(t *testing.T) {
	c := newCLIOnBase(t)
	t.Chdir(t.TempDir())
	id := c.accountOf("loan 100 usdc.base --no-wallet --collateral 0.1 --receipt r.txt --to " + ethPayee + " --return-to " + btcPayee)
	c.Deposit(id, "btc", ledger.PurposeSupply, 1e7)
	c.Wait(30 * time.Second)
	c.Settle()
	c.prints("repay usdc r.txt --json", `"usdc.base"`)
	c.moveDebt(id, "usdc.base", "usdc.sol")
	if stdout, stderr, err := c.run("repay usdc r.txt"); err == nil && strings.Contains(stderr, "on Solana") {
		t.Errorf("the receipt names USDC on Base, but the command asks for it on Solana:\n%s%s", stdout, stderr)
	}
}

// The node answers honestly for the receipt, and denies it once the user runs the suggested command.
func TestTopUpThatAReceiptSuggestsKeepsItsTerms(t *testing.T) {
	c, id := unsignedLitecoinLoan(t)
	stdout, stderr := c.succeeds("loan r.txt")
	line := suggested(stdout+stderr, "top-up")
	if line == "" {
		t.Fatal("no top-up is suggested")
	}
	c.editAnswers(func(path string, answer jsonObject) {
		if path == "/v1/accounts/"+id {
			loan := answer["loan"].(jsonObject)
			delete(loan, "receipt")
			loan["collateralPool"] = "btc"
		}
	})
	if stdout, stderr, _ := c.run(line); strings.Contains(stdout, "bcrt1") {
		t.Errorf("the collateral is LTC, but %q asks for bitcoin:\n%s%s", line, stdout, stderr)
	}
}
