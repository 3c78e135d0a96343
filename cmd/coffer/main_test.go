package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"coffer": main, "outside-wallet": outsideWalletMain})
}

// Scripts see a served cluster in memory at $COFFER_API, and the commands:
//
//	deposit ASSET UNITS   1 confirmed deposit for the account in account.json; $ACCOUNT and $LASTTX name it; a third word says how many instead
//	repayment ASSET UNITS the same to the repay address of $ACCOUNT
//	cut-id FILE KEY VAR   the value of KEY in a JSON document, as $VAR
//	held-drill NAME FILE  m operators sign with their backups, and print what coffer node drill does
//	settle                pay what is queued
//	insure                $ACCOUNT may cover deficits, as a vote would say
//	lose-coin             a stranger spends one of the cluster's Bitcoin outputs below 10 BTC
//	price BTC-USD SECONDS BTC falls or rises, ETH and USDT stay; then time passes, and fee rates are fresh
//	tick SECONDS          time passes
//	eip712 on|off         requests may be signed so, as a vote would say
//	voteall FILE          n2 and n3 agree to the proposal that FILE names
//	lie on|off            alter one character of every Bitcoin address served
//	hold on FILE|off      another command sends with this wallet
//	cut on|off            the line breaks when the next request is posted, before its answer
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Setup: func(e *testscript.Env) error {
			c := apitest.NewWithKeys(t)
			lying, line := new(atomic.Bool), new(line)
			srv := httptest.NewServer(line.through(liar(lying, api.New(c, api.Config{History: c.History()}))))
			e.Defer(srv.Close)
			e.Setenv("COFFER_API", srv.URL)
			e.Setenv("GENESIS", c.View().Cluster.String())
			for i := range 4 { // each member's directory, with the socket of its node
				if err := serveControl(e, c, i); err != nil {
					return err
				}
			}
			e.Setenv("HOME", e.WorkDir)
			e.Values["cluster"], e.Values["lying"], e.Values["line"] = c, lying, line
			e.Values["held"] = new(os.File)
			return lender(c, srv.URL)
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"deposit": func(ts *testscript.TestScript, _ bool, a []string) {
				account := regexp.MustCompile(`"id":"([0-9a-f]{32})"`).FindStringSubmatch(ts.ReadFile("account.json"))
				units, err := strconv.ParseUint(a[1], 10, 64)
				ts.Check(err)
				c := ts.Value("cluster").(*apitest.Cluster)
				times := 1
				if len(a) > 2 {
					times, err = strconv.Atoi(a[2])
					ts.Check(err)
				}
				for range times {
					c.Deposit(account[1], a[0], ledger.PurposeSupply, units)
				}
				last := ""
				for id := range c.View().Inflows.All() {
					last = max(last, id)
				}
				txid, _, _ := strings.Cut(last, ":")
				ts.Setenv("ACCOUNT", account[1])
				ts.Setenv("LASTTX", txid)
			},
			"repayment": func(ts *testscript.TestScript, _ bool, a []string) {
				units, err := strconv.ParseUint(a[1], 10, 64)
				ts.Check(err)
				ts.Value("cluster").(*apitest.Cluster).Deposit(ts.Getenv("ACCOUNT"), a[0], ledger.PurposeRepay, units)
			},
			"cut": func(ts *testscript.TestScript, _ bool, a []string) {
				l := ts.Value("line").(*line)
				l.cut.Store(a[0] == "on")
				l.broken.Store(false)
			},
			"hold": func(ts *testscript.TestScript, _ bool, a []string) {
				if a[0] == "off" {
					ts.Check(ts.Value("held").(*os.File).Close())
					return
				}
				f, err := os.Open(a[1])
				ts.Check(err)
				ts.Check(syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
				*ts.Value("held").(*os.File) = *f
			},
			"held-drill": func(ts *testscript.TestScript, _ bool, a []string) {
				held := ts.Value("cluster").(*apitest.Cluster).Drill(a[0])
				res := keybackup.DrillResult{Name: held.Name}
				for id, sig := range held.Signatures {
					res.Keys = append(res.Keys, keybackup.DrilledAt{Key: id, Signature: sig})
				}
				b, err := json.Marshal(map[string]any{"ok": true, "drill": res})
				ts.Check(err)
				ts.Check(os.WriteFile(ts.MkAbs(a[1]), b, 0o600))
			},
			"fold-root": func(ts *testscript.TestScript, _ bool, _ []string) {
				c := ts.Value("cluster").(*apitest.Cluster)
				c.FoldRoot()
				ts.Setenv("GENESIS", c.View().Genesis.Hash().String())
			},
			"cut-id": func(ts *testscript.TestScript, _ bool, a []string) {
				m := regexp.MustCompile(`"` + a[1] + `":"?([0-9A-Za-z:]+)`).FindStringSubmatch(ts.ReadFile(a[0]))
				if m == nil {
					ts.Fatalf("no %s in %s", a[1], ts.ReadFile(a[0]))
				}
				ts.Setenv(a[2], m[1])
			},
			"insure": func(ts *testscript.TestScript, _ bool, _ []string) {
				ts.Value("cluster").(*apitest.Cluster).Insure(ts.Getenv("ACCOUNT"))
			},
			"lose-coin": func(ts *testscript.TestScript, _ bool, _ []string) {
				c := ts.Value("cluster").(*apitest.Cluster)
				for outpoint, coin := range c.View().Coins.All() {
					if coin.Sats < 1_000_000_000 {
						c.Say(ledger.KindForeign, ledger.ForeignFact{Chain: ledger.Bitcoin, Resource: outpoint, TxID: "theft", Height: coin.Height, Block: "b"})
						break
					}
				}
			},
			"settle": func(ts *testscript.TestScript, _ bool, _ []string) { ts.Value("cluster").(*apitest.Cluster).Settle() },
			"price": func(ts *testscript.TestScript, _ bool, a []string) {
				usd, err := strconv.ParseUint(a[0], 10, 64)
				ts.Check(err)
				seconds, err := strconv.ParseUint(a[1], 10, 64)
				ts.Check(err)
				c := ts.Value("cluster").(*apitest.Cluster)
				c.Tick(15 * time.Second)
				c.Prices(map[string]uint64{"btc": usd, "eth": 2_500, "usdt.eth": 1})
				c.Tick(time.Duration(seconds) * time.Second)
				c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1_000_000_000, Tip: 1_000_000_000}})
			},
			"tick": func(ts *testscript.TestScript, _ bool, a []string) {
				seconds, err := strconv.ParseUint(a[0], 10, 64)
				ts.Check(err)
				ts.Value("cluster").(*apitest.Cluster).Tick(time.Duration(seconds) * time.Second)
			},
			"eip712": func(ts *testscript.TestScript, _ bool, a []string) {
				ts.Value("cluster").(*apitest.Cluster).EIP712(a[0] == "on")
			},
			"voteall": func(ts *testscript.TestScript, _ bool, a []string) {
				hash := regexp.MustCompile(`"hash":"([0-9a-f]{64})"`).FindStringSubmatch(ts.ReadFile(a[0]))
				for _, dir := range []string{"n2", "n3"} {
					ts.Check(ts.Exec("coffer", "vote", "yes", hash[1][:8], "--dir", dir))
				}
			},
			"lie": func(ts *testscript.TestScript, _ bool, a []string) {
				ts.Value("lying").(*atomic.Bool).Store(a[0] == "on")
			},
		},
	})
}

// serveControl serves member i's control socket in $WORK/n1 to n4.
func serveControl(e *testscript.Env, c *apitest.Cluster, i int) error {
	dir := filepath.Join(e.WorkDir, fmt.Sprint("n", i+1))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	short, err := os.MkdirTemp("/tmp", "coffer-") // $WORK may be too long for a socket's address.
	if err != nil {
		return err
	}
	e.Defer(func() { _ = os.RemoveAll(short) })
	l, err := net.Listen("unix", filepath.Join(short, client.ControlSocket))
	if err != nil {
		return err
	}
	if err := os.Symlink(l.Addr().String(), filepath.Join(dir, client.ControlSocket)); err != nil {
		return err
	}
	srv := &http.Server{Handler: api.NewControl(c.Member(i), api.Config{})}
	go srv.Serve(l)
	e.Defer(func() { srv.Close() })
	return nil
}

// liar changes the last character of every regtest address it lets through.
func liar(lying *atomic.Bool, h http.Handler) http.Handler {
	at := regexp.MustCompile(`"bcrt1q[0-9a-z]+"`)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/events" { // a stream, and without addresses
			h.ServeHTTP(w, r)
			return
		}
		rec := httptest.NewRecorder()
		h.ServeHTTP(rec, r)
		body := rec.Body.Bytes()
		if lying.Load() {
			body = at.ReplaceAllFunc(body, func(b []byte) []byte {
				b = bytes.Clone(b)
				if b[len(b)-2] == 'q' {
					b[len(b)-2] = 'p'
				} else {
					b[len(b)-2] = 'q'
				}
				return b
			})
		}
		for k, v := range rec.Header() {
			w.Header()[k] = v
		}
		w.WriteHeader(rec.Code)
		w.Write(body)
	})
}

// line is the way to a node, which may break once a request was posted.
type line struct{ cut, broken atomic.Bool }

func (l *line) through(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.broken.Load() {
			panic(http.ErrAbortHandler)
		}
		if l.cut.Load() && r.Method == http.MethodPost && r.URL.Path == "/v1/requests" {
			h.ServeHTTP(httptest.NewRecorder(), r)
			l.broken.Store(true)
			panic(http.ErrAbortHandler)
		}
		h.ServeHTTP(w, r)
	})
}

// lender supplies 100,000 USDT, so that there is something to borrow.
func lender(c *apitest.Cluster, url string) error {
	id, err := opened(url)
	if err == nil {
		c.Deposit(id, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	}
	return err
}

// opened is the account of a new wallet.
func opened(url string) (string, error) {
	ctx := context.Background()
	first, err := client.New(url, nil)
	if err != nil {
		return "", err
	}
	pin, err := client.Meet(ctx, first)
	if err != nil {
		return "", err
	}
	w, err := client.NewWallet(pin)
	if err != nil {
		return "", err
	}
	a, err := first.Open(ctx, w.SignerETH())
	if err != nil {
		return "", err
	}
	return a.ID, nil
}

// "every command has --json and an example in its help"
func TestEveryCommandHasAnExampleAndJSON(t *testing.T) {
	for _, c := range visibleCommands(newRootCmd()) {
		group := c.HasSubCommands() && !c.Flags().HasFlags()
		if name := c.CommandPath(); c.Name() != "help" && c.Name() != "completion" {
			if !strings.Contains(c.Example, "coffer") {
				t.Errorf("%s has no example", name)
			}
			if c != c.Root() && !group && c.Flags().Lookup("json") == nil {
				t.Errorf("%s has no --json", name)
			}
			if c.Short == "" || strings.HasSuffix(c.Short, ".") {
				t.Errorf("%s: short help %q", name, c.Short)
			}
		}
	}
}

// Stdout of a failed --json command is one JSON document.
func TestJSONErrorsCarryTheCode(t *testing.T) {
	var out bytes.Buffer
	cmd := new(cobra.Command)
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	printJSONError(cmd, &client.Problem{Code: "HEALTH_FACTOR", Status: 422})
	if s := out.String(); !strings.Contains(s, `"ok":false`) || !strings.Contains(s, `"code":"HEALTH_FACTOR"`) {
		t.Errorf("printed %s", s)
	}
}

func TestExitCodes(t *testing.T) {
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	ctx := context.Background()
	for _, tc := range []struct {
		ctx  context.Context
		err  error
		want int
	}{
		{ctx, cli.Usagef("no"), cli.ExitUsage},
		{ctx, cli.Args(cobra.NoArgs)(new(cobra.Command), []string{"x"}), cli.ExitUsage},
		{ctx, &client.Problem{Code: "HEALTH_FACTOR"}, cli.ExitFailed},
		{ctx, &client.MismatchError{}, cli.ExitFailed},
		{ctx, cli.Pending(fmt.Errorf("post: %w", context.DeadlineExceeded)), cli.ExitUnknown},
		{gone, errors.New("interrupted"), cli.ExitSignal},
	} {
		if got := cli.ExitCode(tc.ctx, tc.err); got != tc.want {
			t.Errorf("%v exits %d, want %d", tc.err, got, tc.want)
		}
	}
}

// execute runs a command in this process.
func execute(ctx context.Context, stdout, stderr io.Writer, args ...string) error {
	root := newRootCmd()
	root.SetOut(stdout)
	root.SetErr(stderr)
	root.SetArgs(args)
	return root.ExecuteContext(ctx)
}

// capture runs a command and returns its two outputs.
func capture(ctx context.Context, args ...string) (stdout, stderr string, err error) {
	var out, warnings strings.Builder
	err = execute(ctx, &out, &warnings, args...)
	return out.String(), warnings.String(), err
}

// combined runs a command and returns both outputs as one text.
func combined(ctx context.Context, args ...string) (string, error) {
	var out strings.Builder
	err := execute(ctx, &out, &out, args...)
	return out.String(), err
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// tempFile writes a file in a new temporary directory, and returns its path.
func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	writeFile(t, path, text)
	return path
}
