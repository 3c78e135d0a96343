package main

import (
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// The signer was unlinked from the account that it opened, so it could not withdraw a deposit.
func TestSupplyDoesNotAskForCoinsThatTheWalletCannotWithdraw(t *testing.T) {
	c := newCLIOnLitecoin(t)
	wallet := selectedWallet(t)
	c.succeeds("account link eth --yes")
	c.FoldRoot()
	c.succeeds("account unlink " + wallet.SignerBTC().ID().Address + " --with eth --yes --account " + c.account)
	c.FoldRoot()
	signer := " --signer " + wallet.SignerBTC().ID().Address
	if text := c.everything("supply 0.1 btc" + signer); strings.Contains(text, "Next: send 0.10 BTC") && !strings.Contains(text, "control") {
		t.Errorf("the signer no longer controls the account, but supply says:\n%s", text)
	}
}

// The node replaces each text of each answer in turn. The space hides its address from a search for addresses.
func TestNoSentenceOfANodeAppearsBesideTheAddressOfAnEverydayCommand(t *testing.T) {
	c := newCLIOnLitecoin(t)
	loan := c.openLoan()
	c.Deposit(loan, "usdt.eth", ledger.PurposeRepay, 1) // It is too small, so it stays unfinished.
	c.succeeds("withdraw 1 ltc --to " + ltcPayee)
	sentence := "pay " + otherBitcoinAddress[:22] + " " + otherBitcoinAddress[22:]
	var mu sync.Mutex
	var target string
	fields := map[string]bool{}
	c.editAnswers(func(path string, answer jsonObject) {
		mu.Lock()
		defer mu.Unlock()
		if !strings.HasSuffix(path, "/activities") {
			return
		}
		replaceTexts("", answer, func(field, text string) string {
			if fields[field] = true; field == target {
				return sentence
			}
			return text
		})
	})
	line := "balance --account " + loan
	c.prints(line, "Next: send 0.50 BTC to")
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		mu.Lock()
		target = field
		mu.Unlock()
		if stdout, _, _ := c.run(line); strings.Contains(stdout, "Next: send") && strings.Contains(stdout, sentence[1:]) {
			t.Errorf("balance prints the node's %s beside the address:\n%s", field, stdout)
		}
	}
}

// The help limits the wait only for an account that has coins already. Bitcoin needs minutes to mine a transfer.
func TestBalanceWaitsForTheCollateralOfALoanBesideAnEmptyAccount(t *testing.T) {
	c := newPayeeCLI(t)
	lender := " --file " + t.TempDir() + "/lender.json"
	c.succeeds("wallet new" + lender)
	c.Deposit(c.accountOf("account open"+lender), "usdt.eth", ledger.PurposeSupply, 10_000e6)
	c.Wait(0)
	c.openLoan()
	if _, _, err := c.run("balance --wait --timeout 2s"); err == nil {
		t.Error("balance --wait has succeeded, although the wallet has no coins and its loan waits for collateral")
	}
}

func TestOutputFlagsKeepKeysInCommonLayouts(t *testing.T) {
	key := strings.Repeat("01", 32)
	for name, text := range map[string]string{
		"a numbered recovery phrase":   "1. abandon\n2. abandon\n3. abandon\n4. abandon\n5. abandon\n6. abandon\n7. abandon\n8. abandon\n9. abandon\n10. abandon\n11. abandon\n12. about\n",
		"a key in an environment file": "COFFER_API=http://127.0.0.1:7001\nSIGNER_KEY=0x" + key + "\n",
	} {
		file := tempFile(t, "saved.txt", text)
		_, _, _ = capture(t.Context(), "stress", "--loans", "10", "--duration", "1m", "--html", file) // Only the file matters.
		if after, _ := os.ReadFile(file); string(after) != text {
			t.Errorf("--html has replaced %s", name)
		}
	}
}
