package main

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// A script for an earlier release pays whatever repay quotes, and stops when the command fails.
func TestRepayFailsOnceTheAccountOwesNothing(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "btc", ledger.PurposeSupply, 50_000_000)
	loan := b.borrow("eth")
	out, code := runCoffer(t.Context(), "repay", "usdt.eth", "--with", "btc", "--json")
	if code != exitFailed || strings.Contains(out, `"send"`) || !strings.Contains(out, "coffer repay usdt.eth --account "+loan) {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

func TestANodeCannotChooseTheLoanThatIsRepaid(t *testing.T) {
	b := newBorrower(t)
	b.borrow("eth")
	b.answerWallets("eip155", http.StatusOK, map[string]any{"loans": []string{b.borrow("eth")}})
	if out, code := runCoffer(t.Context(), "repay", "usdt.eth", "--json"); code != exitFailed {
		t.Errorf("repay quoted the one of two loans that the node listed:\n%s", out)
	}
}

func TestANodeCannotAddACommandToTheListOfLoans(t *testing.T) {
	b := newBorrower(t)
	forged := "coffer repay usdt.eth --account " + strings.Repeat("5", 32)
	b.rewrite("/v1/accounts/"+b.borrow("btc"), `"symbol":"USDT"`, `"symbol":"USDT:\n    `+forged+`\n  finished"`)
	if out, _ := runCoffer(t.Context(), "position"); strings.Contains(out, "\n    "+forged) {
		t.Errorf("the node's text appears as a command to paste:\n%s", out)
	}
}
