package main

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

const (
	unsignedReturnTo = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	unsignedPayee    = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	openUnsignedLoan = "open-loan 1000 usdt.eth --no-wallet --collateral 0.5 --to " + unsignedPayee + " --return-to " + unsignedReturnTo
)

// savedLoan is the output of open-loan --no-wallet --json, with the receipt's file.
type savedLoan struct {
	Account, Receipt, Link string
	Repay                  client.Address
	Loan                   client.Loan
	file                   string
}

func newUnsignedCLI(t *testing.T) (payeeCLI, savedLoan) {
	c := newPayeeCLI(t)
	c.Deposit(c.account, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	c.Wait(0)
	l := savedLoan{file: filepath.Join(t.TempDir(), "receipt.txt")}
	stdout, _ := c.succeeds(openUnsignedLoan + " --json --receipt " + l.file)
	if err := json.Unmarshal([]byte(stdout), &l); err != nil {
		t.Fatal(err)
	}
	return c, l
}

// Anybody can open a loan that pays them and names the user's address as its controller.
func TestAddressesOfAnUnsignedLoanComeWithItsPayee(t *testing.T) {
	c, l := newUnsignedCLI(t)
	for _, command := range []string{"account", "position", "deposit-address btc", "deposit-address btc --signer " + unsignedReturnTo} {
		stdout, stderr, err := c.run(command + " --account " + l.Account)
		if text := stderr + stdout; err == nil && strings.Contains(text, "bcrt1") && !strings.Contains(text, unsignedPayee) {
			t.Errorf("%s does not say who receives the loan:\n%s", command, text)
		}
	}
}

func TestThirdAssetOfAnUnsignedLoanGetsAWarning(t *testing.T) {
	c, l := newUnsignedCLI(t)
	stdout, stderr, err := c.run("deposit-address eth --account " + l.Account)
	if err == nil && !strings.Contains(stderr, "returned automatically") {
		t.Errorf("ether is never returned automatically, but the user is told only:\n%s%s", stderr, stdout)
	}
}

func TestANodeCannotChangeTheVerifiedTermsOfAReceipt(t *testing.T) {
	for name, tc := range map[string]struct {
		loan  jsonObject
		wrong string
	}{
		"asset":          {jsonObject{"collateralPool": "eth", "missing": "10000000000000000000"}, "ETH to 0x"},
		"return address": {jsonObject{"phase": "OVER", "refundTo": "bip122:0:bcrt1qstranger"}, "bcrt1qstranger"},
	} {
		t.Run(name, func(t *testing.T) {
			c, l := newUnsignedCLI(t)
			c.editAnswers(func(_ string, answer jsonObject) {
				if loan, ok := answer["loan"].(jsonObject); ok {
					for key, value := range tc.loan {
						loan[key] = value
					}
				}
			})
			if stdout, _, _ := c.run("receipt " + l.file); strings.Contains(stdout, tc.wrong) {
				t.Errorf("the next step contradicts the terms:\n%s", stdout)
			}
		})
	}
}

func TestEveryFormOfAReceiptIsRead(t *testing.T) {
	c, l := newUnsignedCLI(t)
	for name, text := range map[string]string{
		"the text that the API calls the receipt": l.Receipt,
		"wrapped, as in an email or a PDF":        regexp.MustCompile(`\S{76}`).ReplaceAllString(readFile(t, l.file), "$0\n"),
	} {
		if _, _, err := c.run("receipt " + tempFile(t, "copy.txt", text)); err != nil {
			t.Errorf("%s (the link has %d characters): %v", name, len(l.Link), err)
		}
	}
}

func TestSavedReceiptStatesTheDeadline(t *testing.T) {
	_, l := newUnsignedCLI(t)
	if text := readFile(t, l.file); !strings.Contains(text, l.Loan.Until.Format("2006-01-02")) {
		t.Errorf("the receipt asks for collateral without a deadline:\n%s", text)
	}
}

func TestReceiptWithAChangedAddressIsReported(t *testing.T) {
	c, l := newUnsignedCLI(t)
	_, usual := c.succeeds("receipt " + l.file)
	changed := strings.ReplaceAll(readFile(t, l.file), l.Repay.Pay(), "0x"+strings.Repeat("12", 20))
	if _, stderr, err := c.run("receipt " + tempFile(t, "changed.txt", changed)); err == nil && stderr == usual {
		t.Error("a receipt with a stranger's repayment address is verified without a warning")
	}
}

func TestNextStepOfAnUnsignedLoanKeepsThePin(t *testing.T) {
	c, l := newUnsignedCLI(t)
	t.Setenv("COFFER_WALLET", filepath.Join(t.TempDir(), "none.json"))
	pin := " --pin " + filepath.Join(t.TempDir(), "cluster.json")
	if stdout, _ := c.succeeds("receipt " + l.file + pin); !strings.Contains(stdout, pin) {
		t.Errorf("the suggested command does not use the pin:\n%s", stdout)
	}
}

func TestUnsignedLoanOfAnInvoiceReturnsAnOverpayment(t *testing.T) {
	c, _ := newUnsignedCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.Wait(0)
	stdout, stderr, err := c.run("open-loan 0.01 btc --no-wallet --collateral 5000 --collateral-asset usdt.eth --to bitcoin:" + unsignedReturnTo +
		"?amount=0.01 --return-to " + unsignedPayee + " --receipt " + filepath.Join(t.TempDir(), "invoice.txt"))
	if err != nil && !strings.Contains(err.Error(), "--overpayment-to") {
		t.Fatal(err)
	}
	if strings.Contains(stdout, "is not returned") {
		t.Errorf("the borrower did not choose --overpayment-to none:\n%s%s", stderr, stdout)
	}
}
