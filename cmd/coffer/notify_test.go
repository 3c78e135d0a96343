package main

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// runCoffer runs a command in this process, and returns its output and its error as one text.
func runCoffer(ctx context.Context, arguments ...string) (text string, code int) {
	out, err := combined(ctx, arguments...)
	if err != nil {
		return out + err.Error(), cli.ExitCode(ctx, err)
	}
	return out, 0
}

func TestNotifyWatchesAWalletFile(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := apitest.NewWithKeys(t)
	titles := make(chan string, 10)
	ntfy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		titles <- r.Header.Get("Title")
		io.WriteString(w, "{}")
		if len(titles) == 2 {
			cancel()
		}
	}))
	defer ntfy.Close()
	dir := t.TempDir()
	t.Setenv("COFFER_API", serveAt(t, "127.0.0.1:0", c).URL)
	t.Setenv("COFFER_WALLET", filepath.Join(dir, "wallet.json"))
	t.Setenv("COFFER_NOTIFY", "ntfy://"+ntfy.Listener.Addr().String()+"/topic?scheme=http")
	run := func(arguments ...string) string {
		t.Helper()
		out, code := runCoffer(ctx, arguments...)
		if code != 0 {
			t.Fatalf("%v: %s", arguments, out)
		}
		return out
	}
	open := func(with string) string {
		var a struct{ ID string }
		if out := run("account", "open", "--with", with, "--json"); json.Unmarshal([]byte(out[strings.Index(out, "{"):]), &a) != nil {
			t.Fatal(out)
		}
		return a.ID
	}
	run("wallet", "new")
	if out, code := runCoffer(ctx, "notify"); code != cli.ExitUsage || !strings.Contains(out, "has no account") {
		t.Errorf("without an account: %d, %s", code, out)
	}
	c.Deposit(open("btc"), "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	c.Deposit(open("eth"), "btc", ledger.PurposeSupply, 100_000_000)
	run("borrow", "20000", "usdt.eth", "--to", "0x71C7656EC7ab88b098defB751B7401B5f6d8976F", "--with", "eth", "--yes")
	run("notify", "--test")
	out := run("notify", "--levels", "2.5", "--state", filepath.Join(dir, "state"))
	if len(titles) != 2 || <-titles != "Coffer: test message" || <-titles != "Coffer: health factor below 2.5" {
		t.Errorf("the test message and the warning did not arrive:\n%s", out)
	}
}

func TestNotifyDoesNotRepeatAMisplacedDestination(t *testing.T) {
	node := serveAt(t, "127.0.0.1:0", apitest.NewWithKeys(t))
	url := "ntfy://" + node.Listener.Addr().String() + "/hushhush"
	t.Setenv("COFFER_API", node.URL)
	t.Setenv("COFFER_NOTIFY", url)
	for i, arguments := range [][]string{{url}, {"--account", url}, {"--api", url}, {"--secret-file", url}} {
		if out, code := runCoffer(t.Context(), append([]string{"notify"}, arguments...)...); code != cli.ExitUsage || strings.Contains(out, "hushhush") {
			t.Errorf("case %d: exit code %d, or the secret was repeated", i, code)
		}
	}
}
