package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

const (
	// deniedUSDT is the amount of the loans that denyingProxy reports as rejected.
	deniedUSDT = "500"

	oldClientsPayee = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
)

// TestLastReleaseClients runs the last release's command line, SDK and liquidator against this program's nodes under
// the newest protocol version.
//
// A client that is told of a success needs no proof for its next payment. The first of each client's two payments is
// therefore executed but reported as rejected, so that the second must wait until the client has decoded a proof.
func TestLastReleaseClients(t *testing.T) {
	series.LongTest(t, "starts a network of processes")
	old := released(t, lastRelease)
	sdk := releasedSDKProgram(t, "testdata/last_release_sdk.mjs")
	c := depositedBy(t, old, func(ctx context.Context, dir string) { startPrimed(t, ctx, binary, dir) })
	if version := c.answer(0).Rules.InForce; version != ledger.NewestRules {
		t.Fatalf("the network runs protocol version %d, want %d", version, ledger.NewestRules)
	}
	c.lent()

	ctx, cancel := context.WithTimeout(c.ctx, 2*patience)
	script := commandOf(ctx, "node", sdk, denyingProxy(t, c.apis[1]), old, c.dir, deniedUSDT)
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	scriptResult := sync.OnceValue(script.Wait)
	defer func() { cancel(); _ = scriptResult() }()

	var opened struct {
		Account string
		Supply  client.Address
	}
	c.run(&opened, c.user(0), "loan", "1000", "usdt.eth", "--collateral", "0.1", "--to", oldClientsPayee,
		"--return-to", "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080", "--yes")
	loan := opened.Account
	c.cli(0, "testnet", "faucet", "BTC", opened.Supply.Address, "0.1", "--dir", c.dir)
	c.cli(0, "testnet", "mine", "6", "--dir", c.dir)

	borrower := c.borrowsTwice("36900") // Together, they are almost the most that 1 BTC allows.
	c.step("the command line has paid twice")

	c.until("the loan is paid", func() bool {
		a, err := c.at[0].Account(c.ctx, loan)
		return err == nil && a.Loan.Outflow != 0 && c.isPaid(a.Loan.Outflow)
	})
	var repayment struct {
		Address client.Address
		Send    uint64 `json:",string"`
	}
	c.run(&repayment, c.user(0), "repay", "usdt.eth", "--account", loan)
	c.cli(0, "testnet", "faucet", "USDT", repayment.Address.Address, fmt.Sprintf("%.6f", float64(repayment.Send)/1e6), "--dir", c.dir)

	c.liquidatesAfterFall(borrower)
	c.step("the liquidator has liquidated")

	c.until("the loan is repaid", func() bool { return c.owedUSDT(loan) == 0 })
	c.step("the command line's loan is repaid")

	if err := scriptResult(); err != nil {
		t.Fatalf("the SDK: %v\n%s%s", err, &script.out, &script.err)
	}
	c.step("the SDK has paid twice, and its loan is repaid")
}

// borrowsTwice has the depositor borrow deniedUSDT and then the given whole amount, waits for the second payout, and
// returns the depositor's account.
func (c *change) borrowsTwice(amount string) string {
	c.t.Helper()
	args := []string{"usdt.eth", "--to", oldClientsPayee, "--yes", "--api", denyingProxy(c.t, c.apis[0])}
	fails := func(amount, want string) {
		c.t.Helper()
		var cmd *coffer
		c.until("coffer borrow gets an answer", func() bool {
			cmd = commandOf(c.ctx, c.program, append([]string{"borrow", amount, "--json"}, args...)...)
			cmd.Env = append(os.Environ(), c.user(0)...)
			return cmd.Run() == nil || strings.Contains(cmd.out.String(), want) || !busy(cmd.err.String())
		})
		if !strings.Contains(cmd.out.String(), want) {
			c.t.Fatalf("coffer borrow %s: want %s, got:\n%s%s", amount, want, &cmd.out, &cmd.err)
		}
	}
	fails(deniedUSDT, "PAUSED")
	fails(amount, "was executed, so nothing new was signed")
	var second client.Request
	c.run(&second, c.user(0), append([]string{"borrow", amount}, args...)...)
	c.until("the second payment is made", func() bool { return c.isPaid(second.Outflow) })
	return second.Account
}

// liquidatesAfterFall lowers the price of bitcoin by 8%, and has the lender's liquidator liquidate the borrower. It
// takes two steps, because a jump of 5% would suspend liquidations for a minute.
func (c *change) liquidatesAfterFall(borrower string) {
	c.t.Helper()
	before := c.owedUSDT(borrower)
	cmd := commandOf(c.ctx, c.program, "liquidator", "--with", "eth", "--every", "1s", "--json")
	cmd.Env = append(os.Environ(), c.user(0)...)
	bot := startBot(c.t, cmd)
	for _, usd := range []int{48_000, 46_100} {
		c.cli(0, "testnet", "price", "BTC", strconv.Itoa(usd), "--dir", c.dir)
		c.until("the price has fallen", func() bool {
			markets, err := c.at[0].Pools(c.ctx)
			return err == nil && slices.ContainsFunc(markets.Pools, func(p client.Pool) bool {
				if p.ID != "btc" || p.Price == nil {
					return false
				}
				high, err := strconv.Atoi(p.Price.High)
				return err == nil && high < (usd+200)*1e8
			})
		})
	}
	done := bot.until("liquidated").Liquidated
	bot.stop()
	c.at[0].SawWrite(done.LogIndex)
	if after := c.owedUSDT(borrower); done.Borrower != borrower || after >= before {
		c.t.Errorf("liquidated %+v, and the debt of %s went from %d to %d", done, borrower, before, after)
	}
}

func (c *change) isPaid(payout uint64) bool {
	o, err := c.at[0].Outflow(c.ctx, payout)
	return err == nil && o.Paid
}

// owedUSDT returns an account's debt in base units.
func (c *change) owedUSDT(account string) (owed uint64) {
	c.t.Helper()
	c.until("the account's debt is read", func() bool {
		a, err := c.at[0].Account(c.ctx, account)
		if err == nil {
			i := slices.IndexFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == "usdt.eth" })
			owed, err = strconv.ParseUint(a.Health.Positions[i].Owed, 10, 64)
		}
		return err == nil
	})
	return owed
}

// denyingProxy returns the URL of a proxy for a node's API that has each request for deniedUSDT executed, and then
// reports it as rejected.
func denyingProxy(t *testing.T, api string) string {
	t.Helper()
	target, err := url.Parse(api)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // The client has gone.
		}
		forward := func(w http.ResponseWriter) {
			r.Body = io.NopCloser(bytes.NewReader(body))
			proxy.ServeHTTP(w, r)
		}
		if r.URL.Path != "/v1/requests" || !bytes.Contains(body, []byte("Amount: "+deniedUSDT+".000000 USDT")) {
			forward(w)
			return
		}
		for status := http.StatusAccepted; status != http.StatusOK; {
			answer := httptest.NewRecorder()
			forward(answer)
			if status = answer.Code; status != http.StatusOK && status != http.StatusAccepted {
				http.Error(w, answer.Body.String(), status)
				return
			}
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusUnprocessableEntity)
		_, _ = io.WriteString(w, `{"status": 422, "code": "PAUSED", "title": "a false rejection", "retryable": false}`)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// releasedSDKProgram builds the last release's SDK from the repository's history, copies a program into its package,
// and returns the path of the copy.
func releasedSDKProgram(t *testing.T, program string) string {
	t.Helper()
	if _, err := exec.LookPath("npm"); err != nil && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	dir := t.TempDir()
	archive, sdk := filepath.Join(dir, "sdk.tar"), filepath.Join(dir, "sdk")
	for _, args := range [][]string{
		{"git", "-C", "../..", "archive", "--output", archive, lastRelease.commit, "sdk", "LICENSE"},
		{"tar", "-C", dir, "-xf", archive},
		{"npm", "--prefix", sdk, "--prefer-offline", "run", "prepack"}, // This also installs the dependencies.
	} {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	path := filepath.Join(sdk, filepath.Base(program))
	writeFile(t, path, readFile(t, program))
	return path
}
