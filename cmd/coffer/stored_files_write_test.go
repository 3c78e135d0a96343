package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

var writeStored = flag.String("write-stored", "", "new directory for this release's stored files, which needs a built SDK")

const (
	storedBTCPayee = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	storedTerms    = "1000 usdt.eth --collateral 0.5 --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	storedExit     = "--coin 4a5e1e4baab89f3a32518a88c31bc87f618f76673e2cc77ab2127b7afdeda33b:0=0.5 --fee-rate 2 --json"
)

// storedOutput is printed.json: what a release printed about the files that it wrote.
type storedOutput struct {
	Wallet, RotatedWallet, Proof, Loan, Escrow, Exit json.RawMessage `json:",omitempty"`

	DepositAddresses map[string]string // by asset
	OpenPayments     map[string]string // The command whose outcome is not known, by the key that signed it.
}

// TestStoredFilesOfThisRelease keeps the writer of the samples working. With -write-stored, it saves its files.
func TestStoredFilesOfThisRelease(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "files")
	if *writeStored != "" {
		dir = *writeStored
	}
	writeStoredFiles(t, dir, *writeStored != "")
	openStoredFiles(t, dir, ledger.NewestRules, *writeStored != "")
}

// writeStoredFiles has the program coffer on the PATH write one of each file that a user keeps.
func writeStoredFiles(t *testing.T, dir string, withSDK bool) {
	c := apitest.NewWithKeys(t, apitest.WithSolanaAndICP, apitest.WithEscrows)
	w := storedWriter{t, dir, serveLosingWithdrawals(t, api.New(c, api.Config{History: c.History()}))}
	w.check(os.Mkdir(dir, 0o700))
	out := storedOutput{Wallet: w.run("wallet new --json"), DepositAddresses: map[string]string{}}
	fund := func(key, asset string, units uint64) {
		var account struct{ ID string }
		w.check(json.Unmarshal(w.run("account open --json --with "+key), &account))
		c.Deposit(account.ID, asset, ledger.PurposeSupply, units)
	}
	fund("btc", "btc", 100_000_000)
	fund("eth", "btc", 100_000_000)
	fund("p2tr", "usdt.eth", 100_000_000_000)
	for _, asset := range []string{"btc", "usdt.eth", "usdc.sol", "usdc.icp"} {
		out.DepositAddresses[asset] = string(w.run("deposit-address " + asset))
	}
	c.FoldRoot()
	w.check(os.WriteFile(filepath.Join(dir, "proof.json"), w.run("proof"), 0o600))
	out.Proof = w.run("verify-proof proof.json --file wallet.json --json")

	out.Loan = w.run("open-loan " + storedTerms + " --no-wallet --return-to " + storedBTCPayee + " --receipt receipt.txt --json")

	c.Mine(ledger.Bitcoin, 200)
	guardians := apitest.EscrowGuardians()
	out.Escrow = w.run("escrow open " + storedTerms + " --days 30 --refund-to " + storedBTCPayee + " --height 300 --json --guardian " + strings.Join(guardians, ","))
	w.run("escrow kit --out kit.txt")
	out.Exit = w.run("escrow exit kit.txt " + storedExit)

	web := "web --pin pin.json --port 0 --json"
	for i, key := range guardians {
		web += fmt.Sprintf(" --guardian guardian-%d=%s", i+1, key)
	}
	w.start(web)

	out.OpenPayments = map[string]string{
		"btc": "withdraw max btc --to " + storedBTCPayee,
		"eth": "withdraw 0.1 btc --fee-on-top --with eth --to " + storedBTCPayee,
	}
	for _, key := range []string{"btc", "eth"} {
		if text, err := w.command(out.OpenPayments[key]).CombinedOutput(); !bytes.Contains(text, []byte("same command again")) {
			t.Fatalf("the withdrawal was not left open: %v\n%s", err, text)
		}
	}
	if withSDK {
		if text, err := exec.CommandContext(t.Context(), "node", "../../sdk/dist/test/write-stored.js", w.url, dir).CombinedOutput(); err != nil {
			t.Fatalf("write the SDK's files: %v\n%s", err, text)
		}
	}

	c.Rekey()
	out.RotatedWallet = w.run("wallet new --file rotated-wallet.json --json")

	text, err := json.MarshalIndent(out, "", "  ")
	w.check(err)
	w.check(os.WriteFile(filepath.Join(dir, "printed.json"), append(text, '\n'), 0o600))
}

// serveLosingWithdrawals serves a node that drops each withdrawal and sends a truncated response.
func serveLosingWithdrawals(t *testing.T, node http.Handler) (url string) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path == "/v1/requests" && bytes.Contains(body, []byte("Action: Withdraw")) {
			_, _ = io.WriteString(w, "{")
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(srv.Close)
	return srv.URL
}

// storedWriter runs coffer in a directory, against the node at url.
type storedWriter struct {
	t        *testing.T
	dir, url string
}

func (w storedWriter) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w storedWriter) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(w.t.Context(), "coffer", strings.Fields(line)...)
	cmd.Dir, cmd.Env = w.dir, append(os.Environ(), "COFFER_API="+w.url, "COFFER_WALLET=wallet.json")
	return cmd
}

// run returns the standard output of a command that must succeed.
func (w storedWriter) run(line string) []byte {
	w.t.Helper()
	var stderr bytes.Buffer
	cmd := w.command(line)
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		w.t.Fatalf("%s: %v\n%s%s", line, err, stdout, &stderr)
	}
	return stdout
}

// start runs a server until it has printed its first line.
func (w storedWriter) start(line string) {
	cmd := w.command(line)
	cmd.Stderr = w.t.Output()
	stdout, err := cmd.StdoutPipe()
	w.check(err)
	w.check(cmd.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	_, _ = cmd.Process.Kill(), cmd.Wait() // Both can only report that it has ended.
	w.check(err)
}
