package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
)

// rewrite replaces text in the node's answers for one path.
func (b *borrower) rewrite(path, old, replacement string) {
	h := api.New(b.Cluster, api.Config{History: b.History()})
	f := func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != path {
			return false
		}
		honest := httptest.NewRecorder()
		h.ServeHTTP(honest, r)
		_, _ = w.Write([]byte(strings.ReplaceAll(honest.Body.String(), old, replacement)))
		return true
	}
	b.intercept.Store(&f)
}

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

func TestPositionNeverAsksForCollateralAtAStrangersAddress(t *testing.T) {
	b := newBorrower(t)
	open := func() (loan openedLoan) {
		out := b.run("open-loan", "10000", "usdt.eth", "--collateral", "0.5", "--to", "0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
			"--return-to", "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080", "--yes", "--json")
		if err := json.Unmarshal([]byte(regexp.MustCompile(`(?m)^\{"account".*`).FindString(out)), &loan); err != nil {
			t.Fatal(err, out)
		}
		return loan
	}
	strangers := open()
	t.Setenv("COFFER_WALLET", filepath.Join(t.TempDir(), "wallet.json"))
	b.run("wallet", "new")
	own := open()
	b.rewrite("/v1/accounts/"+own.Account, own.Account, strangers.Account)
	if out, _ := runCoffer(t.Context(), "position", "--account", own.Account); strings.Contains(out, strangers.Supply.Pay()) {
		t.Errorf("position shows the stranger's address %s:\n%s", strangers.Supply.Pay(), out)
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
