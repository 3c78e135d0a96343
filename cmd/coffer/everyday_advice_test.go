package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// everything returns both outputs and the error of a command, with single spaces.
func (c payeeCLI) everything(line string) string {
	stdout, stderr, err := c.run(line)
	if err != nil {
		stderr += " " + err.Error()
	}
	return strings.Join(strings.Fields(stdout+" "+stderr), " ")
}

// loanInFrozenPool returns a loan of 1,000 USDT against 0.05 BTC, whose collateral's pool was frozen afterwards.
func loanInFrozenPool(t *testing.T) (c payeeCLI, id string) {
	c = newCLIOnLitecoin(t)
	id = c.accountOf("loan 1000 usdt.eth --to " + ethPayee + " --return-to " + btcPayee)
	c.Deposit(id, "btc", ledger.PurposeSupply, 5e6)
	c.Wait(30 * time.Second)
	c.Settle()
	c.Stop("btc", ledger.FlagFrozen)
	return c, id
}

// unsignedLitecoinLoan returns a granted loan that nobody can sign for. Its receipt is r.txt.
func unsignedLitecoinLoan(t *testing.T) (c payeeCLI, id string) {
	c = newCLIOnLitecoin(t)
	t.Chdir(t.TempDir())
	id = c.accountOf("loan 1000 usdt.eth --no-wallet --collateral 30 --collateral-asset ltc --receipt r.txt --to " + ethPayee + " --return-to " + ltcPayee)
	c.Deposit(id, "ltc", ledger.PurposeSupply, 30e8)
	c.Wait(30 * time.Second)
	c.Settle()
	return c, id
}

func TestSupplyDoesNotDirectCoinsToALoanThatCannotReturnThem(t *testing.T) {
	c, id := unsignedLitecoinLoan(t)
	c.fails("top-up btc --account "+id, "would not return btc")
	if text := c.everything("account --account " + id); strings.Contains(text, "coffer supply ASSET --account "+id) {
		t.Error("account advises coffer supply for an unsigned loan")
	}
	if text := c.everything("supply 0.1 btc --account " + id); strings.Contains(text, "Next: send 0.10 BTC") {
		t.Errorf("supply asks for coins that nobody can withdraw:\n%s", text)
	}
}

func TestReceiptSaysWhatBecomesOfSuppliedCoinsThatAreNotReturned(t *testing.T) {
	c, id := unsignedLitecoinLoan(t)
	c.Deposit(id, "btc", ledger.PurposeSupply, 1e7)
	c.Deposit(id, "usdt.eth", ledger.PurposeRepay, 1100e6)
	for range 3 {
		c.Wait(30 * time.Second)
		c.Settle()
	}
	c.prints("loan r.txt", "0.10 BTC", "The collateral was returned", "does not return this asset")
}

func TestTopUpAcceptsAnAmountThatRescuesTheLoan(t *testing.T) {
	c, id := loanInFrozenPool(t)
	c.MoveBitcoinPrice(24_000)
	_, _, refusal := c.run("top-up 0.04")
	c.Deposit(id, "btc", ledger.PurposeSupply, 4e6)
	c.Wait(time.Minute)
	c.prints("loan", "btc 0.09 BTC") // The ledger has applied the deposit.
	if refusal != nil {
		t.Errorf("the deposit became collateral, but top-up refused it: %v", refusal)
	}
}

func TestNextStepDoesNotAskForADepositThatWouldBeSuspended(t *testing.T) {
	c, id := loanInFrozenPool(t)
	c.MoveBitcoinPrice(35_000)
	c.prints("position --account "+id, "a deposit would be suspended now")
	for _, line := range []string{"balance", "loan", "show " + id} {
		if text := c.everything(line); strings.Contains(text, "for health factor 1.50") && !strings.Contains(text, "suspended") {
			t.Errorf("%s promises a health factor that the deposit does not give:\n%s", line, text)
		}
	}
	for line, advice := range map[string]string{"top-up": "The coins protect the loan once they are final", "supply btc": "Next: send BTC"} {
		if text := c.everything(line); strings.Contains(text, advice) {
			t.Errorf("%s ends with %q, although the pool is frozen:\n%s", line, advice, text)
		}
	}
}

func TestEverydayCommandsDoNotDenyTheDebtOfAnotherKey(t *testing.T) {
	c := newCLIOnLitecoin(t)
	borrower := c.accountOf("account open --with eth")
	c.Deposit(borrower, "btc", ledger.PurposeSupply, 1e8)
	c.Wait(0)
	c.succeeds("borrow 700 usdt.eth --with eth --to " + ethPayee)
	for _, line := range []string{"repay", "top-up", "loan", "balance"} {
		if text := c.everything(line); !strings.Contains(text, borrower) && !strings.Contains(text, "--with eth") {
			t.Errorf("the wallet owes 700 USDT, but %s says:\n%s", line, text)
		}
	}
}

func TestEverydayCommandsDoNotDenyAnUnsignedLoan(t *testing.T) {
	c, _ := unsignedLitecoinLoan(t)
	for _, line := range []string{"repay", "top-up", "loan"} {
		if text := c.everything(line); !strings.Contains(strings.ToLower(text), "receipt") {
			t.Errorf("the user has borrowed with --no-wallet, but %s says:\n%s", line, text)
		}
	}
}

func TestCommandsThatShowSuggestsWorkWithoutAWallet(t *testing.T) {
	c, _ := unsignedLitecoinLoan(t)
	t.Setenv("COFFER_WALLET", filepath.Join(t.TempDir(), "wallet.json")) // as for a loan from the app
	stdout, _ := c.succeeds("show r.txt")
	suggested := regexp.MustCompile(`coffer ((?:loan|top-up|repay) .*)`).FindAllStringSubmatch(stdout, -1)
	if len(suggested) == 0 {
		t.Errorf("show suggests no command:\n%s", stdout)
	}
	for _, line := range suggested {
		if _, _, err := c.run(line[1]); err != nil {
			t.Errorf("show suggests %s, which fails: %v", line[0], err)
		}
	}
}

func TestHistoryListsAnOpenWithdrawalOnOnePage(t *testing.T) {
	c := newCLIOnLitecoin(t)
	c.succeeds("withdraw 1 ltc --to " + ltcPayee)
	for range 4 {
		c.Deposit(c.account, "btc", ledger.PurposeSupply, 1e6)
	}
	pages := ""
	for cursor := ""; ; {
		page, _ := c.succeeds("history --limit 2 " + cursor)
		pages += page
		if cursor = regexp.MustCompile(`--cursor \S+`).FindString(page); cursor == "" {
			break
		}
	}
	if n := len(regexp.MustCompile(`withdraw +1.00 LTC`).FindAllString(pages, -1)); n != 1 {
		t.Errorf("the withdrawal has %d rows:\n%s", n, pages)
	}
}

func TestShowPrintsNoDepositAddressFromTheNode(t *testing.T) {
	c := newCLIOnLitecoin(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 1e6)
	list, _ := c.succeeds("activities --json")
	deposit := regexp.MustCompile(`"inflow":"([^"]*)"`).FindStringSubmatch(list)[1]
	c.editAnswers(func(_ string, answer jsonObject) {
		if answer["address"] != nil {
			answer["address"] = btcPayee
		}
	})
	if stdout, _ := c.succeeds("show " + deposit + " --json"); strings.Contains(stdout, btcPayee) {
		t.Error("the help says that show prints no deposit address, but it printed one that the node chose")
	}
}

func TestOutputFlagsKeepKeysWithALabel(t *testing.T) {
	key := strings.Repeat("01", 32)
	words := strings.Repeat("abandon ", 11) + "about"
	for name, text := range map[string]string{
		"a labeled key":          "Address:     " + ethPayee + "\nPrivate key: 0x" + key + "\n",
		"two keys":               key + "\n" + strings.Repeat("02", 32) + "\n",
		"a phrase with a title":  "Recovery phrase:\n" + words + "\n",
		"a phrase in a variable": "MNEMONIC=\"" + words + "\"\n",
	} {
		file := tempFile(t, "keys.txt", text)
		_, _, _ = capture(t.Context(), "stress", "--loans", "10", "--duration", "1m", "--html", file) // Only the file matters.
		if after, _ := os.ReadFile(file); string(after) != text {
			t.Errorf("--html has replaced %s", name)
		}
	}
}
