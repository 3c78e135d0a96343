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
