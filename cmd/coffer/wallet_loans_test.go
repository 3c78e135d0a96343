package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// borrower is a new wallet on a node whose answers a test can replace.
type borrower struct {
	*apitest.Cluster
	t         *testing.T
	intercept atomic.Pointer[func(http.ResponseWriter, *http.Request) (answered bool)]
}

func newBorrower(t *testing.T) *borrower {
	b := &borrower{Cluster: apitest.NewWithKeys(t), t: t}
	h := api.New(b.Cluster, api.Config{History: b.History()})
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := b.intercept.Load(); f == nil || !(*f)(w, r) {
			h.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(node.Close)
	if err := lender(b.Cluster, node.URL); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	t.Setenv("COFFER_API", node.URL)
	t.Setenv("COFFER_WALLET", filepath.Join(dir, "wallet.json"))
	t.Setenv("HOME", dir)
	t.Setenv("XDG_CONFIG_HOME", dir)
	b.run("wallet", "new")
	return b
}

func (b *borrower) run(arguments ...string) string {
	b.t.Helper()
	out, code := runCoffer(b.t.Context(), arguments...)
	if code != 0 {
		b.t.Fatalf("%v: %s", arguments, out)
	}
	return out
}

func (b *borrower) openAccount() string {
	return regexp.MustCompile(`"id":"(\w{32})"`).FindStringSubmatch(b.run("account", "open", "--json"))[1]
}

// borrow opens and funds a simple loan with a health factor of 2.
func (b *borrower) borrow(with string) string {
	out := b.run("open-loan", "10000", "usdt.eth", "--collateral", "0.5", "--to", "0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
		"--return-to", "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080", "--with", with, "--yes", "--json")
	id := regexp.MustCompile(`"account":"(\w{32})"`).FindStringSubmatch(out)[1]
	b.Deposit(id, "btc", ledger.PurposeSupply, 50_000_000)
	b.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
	b.Tick(20 * time.Second)
	b.Settle()
	return id
}

// answerWallets replaces the answers of the route that lists loans, for wallets with a prefix.
func (b *borrower) answerWallets(prefix string, status int, body any) {
	f := func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasPrefix(r.URL.Path, "/v1/wallets/"+prefix) {
			return false
		}
		w.WriteHeader(status)
		return json.NewEncoder(w).Encode(body) == nil
	}
	b.intercept.Store(&f)
}

func TestRepayRejectsAStrangersLoan(t *testing.T) {
	b := newBorrower(t)
	strangers := b.borrow("btc")
	t.Setenv("COFFER_WALLET", filepath.Join(t.TempDir(), "wallet.json"))
	b.run("wallet", "new")
	b.answerWallets("eip155", http.StatusOK, map[string]any{"loans": []string{strangers}})
	if out, code := runCoffer(t.Context(), "repay", "usdt.eth"); code != cli.ExitFailed || strings.Contains(out, strangers) {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

func TestAFailedLoanLookup(t *testing.T) {
	b := newBorrower(t)
	account := b.openAccount()
	b.borrow("btc")
	b.borrow("eth")
	b.answerWallets("eip155", http.StatusBadGateway, nil)
	if out := b.run("position"); !strings.Contains(out, "could not all be looked up") {
		t.Errorf("position does not mention the failure:\n%s", out)
	}
	if out, code := runCoffer(t.Context(), "repay", "usdt.eth"); code != cli.ExitFailed {
		t.Errorf("repay chose a loan from an incomplete list:\n%s", out)
	}
	b.answerWallets("", http.StatusBadGateway, nil)
	wallet, _ := b.View().Accounts.Get(account)
	b.run("show", wallet.Wallets[0])
}

func TestNotifyWatchesSimpleLoansWithAStableStateFile(t *testing.T) {
	b := newBorrower(t)
	// notify runs the command until it has warned of a loan, and returns the name of its state file.
	notify := func(loan string) string {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		ntfy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if text, _ := io.ReadAll(r.Body); strings.Contains(string(text), loan) {
				cancel()
			}
			_, _ = io.WriteString(w, "{}")
		}))
		defer ntfy.Close()
		t.Setenv("COFFER_NOTIFY", "ntfy://"+ntfy.Listener.Addr().String()+"/topic?scheme=http")
		out, code := runCoffer(ctx, "notify", "--levels", "2.5")
		if code != 0 || !strings.Contains(out, "Account "+loan) {
			t.Fatalf("no warning for the loan %s:\n%s", loan, out)
		}
		return regexp.MustCompile(`notify-\w+\.json`).FindString(out)
	}
	if first, second := notify(b.borrow("eth")), notify(b.borrow("btc")); first != second {
		t.Errorf("a new loan changed the state file from %s to %s", first, second)
	}
	sum := sha256.Sum256([]byte(b.openAccount()))
	if got, released := notify(b.borrow("btc")), fmt.Sprintf("notify-%x.json", sum[:6]); got != released {
		t.Errorf("the state file is %s, but earlier releases wrote %s", got, released)
	}
}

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

func TestPositionNeverAsksForCollateralAtAStrangersAddress(t *testing.T) {
	b := newBorrower(t)
	open := func() (loan struct {
		Account       string
		Supply, Repay client.Address
	}) {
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

// A script for an earlier release pays whatever repay quotes, and stops when the command fails.
func TestRepayFailsOnceTheAccountOwesNothing(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "btc", ledger.PurposeSupply, 50_000_000)
	loan := b.borrow("eth")
	out, code := runCoffer(t.Context(), "repay", "usdt.eth", "--with", "btc", "--json")
	if code != cli.ExitFailed || strings.Contains(out, `"send"`) || !strings.Contains(out, "coffer repay usdt.eth --account "+loan) {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

func TestANodeCannotChooseTheLoanThatIsRepaid(t *testing.T) {
	b := newBorrower(t)
	b.borrow("eth")
	b.answerWallets("eip155", http.StatusOK, map[string]any{"loans": []string{b.borrow("eth")}})
	if out, code := runCoffer(t.Context(), "repay", "usdt.eth", "--json"); code != cli.ExitFailed {
		t.Errorf("repay quoted the one of two loans that the node listed:\n%s", out)
	}
}

func TestOpenLoanNeverShowsAStrangersAddresses(t *testing.T) {
	b := newBorrower(t)
	strangers := b.borrow("btc")
	t.Setenv("COFFER_WALLET", filepath.Join(t.TempDir(), "wallet.json"))
	b.run("wallet", "new")
	b.rewrite("/v1/requests", `"phase":`, `"account":"`+strangers+`","phase":`) // The last of two equal keys counts.
	out, _ := runCoffer(t.Context(), "open-loan", "10000", "usdt.eth", "--collateral", "0.5", "--to", "0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
		"--return-to", "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080", "--yes", "--json")
	if strings.Contains(out, strangers) || !strings.Contains(out, `"supply":`) {
		t.Errorf("want the addresses of the signed loan, not of %s:\n%s", strangers, out)
	}
}

func TestAnErrorCannotAddACommandToTheListOfLoans(t *testing.T) {
	b := newBorrower(t)
	b.openAccount()
	forged := "coffer repay usdt.eth --account " + strings.Repeat("5", 32)
	detail := "one was skipped\ncoffer: this wallet has 1 open simple loan. Each simple loan has its own account:\n  owes 10,000 USDT:\n    " + forged
	b.answerWallets("", http.StatusBadRequest, map[string]any{"code": "INTERNAL", "detail": detail, "retryable": false})
	if out, _ := runCoffer(t.Context(), "position"); strings.Contains(out, "\n    "+forged) {
		t.Errorf("the node's text appears as a command to paste:\n%s", out)
	}
}
