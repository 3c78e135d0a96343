package main

import (
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// storedKinds are the files that a user keeps. Those that begin with sdk- were written by the SDK, as the app saves them.
var storedKinds = []struct {
	file  string
	since uint64 // the newest protocol version of the first release that wrote it
	open  func(s storedFiles, file string)
}{
	{"wallet.json", 1, storedFiles.wallet},
	{"proof.json", 1, storedFiles.proof},
	{"wallet.json.sent", 2, storedFiles.payments},
	{"pin.json", 2, storedFiles.pin},
	{"sdk-pin.json", 2, storedFiles.pin},
	{"rotated-wallet.json", 4, storedFiles.rotatedWallet},
	{"wallet.json.escrows", 4, storedFiles.escrowStore},
	{"kit.txt", 4, storedFiles.kit},
	{"sdk-kit.txt", 4, storedFiles.kit},
	{"receipt.txt", 5, storedFiles.receipt},
	{"sdk-receipt.txt", 5, storedFiles.receipt},
}

// TestStoredFiles opens the files that each release wrote. sdk/test/stored.test.ts does the same with the SDK.
func TestStoredFiles(t *testing.T) {
	releases := regexp.MustCompile("(?m)^\\| \\[(.+?)\\].* \\| `[0-9a-f]+` \\| (\\d+) \\|").FindAllStringSubmatch(readFile(t, "../../docs/releases/README.md"), -1)
	if folders := must(filepath.Glob("testdata/stored/[0-9]*")); len(releases) == 0 || len(releases) != len(folders) {
		t.Errorf("docs/releases/README.md lists the commits of %d releases, but the samples are %v", len(releases), folders)
	}
	for _, r := range releases {
		t.Run(r[1], func(t *testing.T) {
			openStoredFiles(t, filepath.Join("testdata", "stored", r[1]), must(strconv.ParseUint(r[2], 10, 64)), true)
		})
	}
}

// openStoredFiles opens each kind of file that a release with this newest protocol version had.
func openStoredFiles(t *testing.T, dir string, version uint64, withSDK bool) {
	for _, kind := range storedKinds {
		if version < kind.since || !withSDK && strings.HasPrefix(kind.file, "sdk-") {
			continue
		}
		t.Run(kind.file, func(t *testing.T) {
			if !fileExists(filepath.Join(dir, kind.file)) {
				t.Fatalf("%s lacks %s", dir, kind.file)
			}
			kind.open(newStoredFiles(t, dir), kind.file)
		})
	}
}

// storedFiles is the command line in a copy of a release's files. Its cluster has the genesis and the keys of the one
// that they were written for, and no accounts.
type storedFiles struct {
	payeeCLI
	printed storedOutput
}

func newStoredFiles(t *testing.T, dir string) (s storedFiles) {
	s.t = t
	work := t.TempDir()
	s.check(os.CopyFS(work, os.DirFS(dir)))
	t.Chdir(work)
	for _, wallet := range must(filepath.Glob("*wallet.json")) {
		s.check(os.Chmod(wallet, 0o600)) // Git does not keep this mode.
	}
	s.printed = decodeJSON[storedOutput](t, readFile(t, "printed.json"))

	var proof ledger.AccountProof
	s.check(ledger.Unmarshal(must(hex.DecodeString(decodeJSON[client.Proof](t, readFile(t, "proof.json")).Proof)), &proof))
	s.Cluster = apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		*g = proof.Genesis
		g.Epoch.Members = nil // The test cluster adds the same ones.
	})
	node := httptest.NewServer(api.New(s.Cluster, api.Config{History: s.History()}))
	t.Cleanup(node.Close)
	t.Setenv("COFFER_API", node.URL)
	t.Setenv("COFFER_WALLET", "wallet.json")
	return s
}

func (s storedFiles) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// upgrade takes the cluster to the newest protocol version.
func (s storedFiles) upgrade() {
	if s.View().Version < ledger.NewestRules {
		s.Upgrade(ledger.NewestRules)
	}
	s.Wait(0)
}

// printsAsReleased runs a command whose JSON must have the named fields, or else all fields, of the release's output.
func (s storedFiles) printsAsReleased(line string, released json.RawMessage, fields ...string) {
	s.t.Helper()
	stdout, _ := s.succeeds(line)
	want, got := decodeJSON[map[string]any](s.t, string(released)), decodeJSON[map[string]any](s.t, stdout)
	if len(fields) == 0 && !containsJSON(got, want) {
		s.t.Errorf("%s prints\n%s\nbut the release printed\n%s", line, stdout, released)
	}
	for _, name := range fields {
		if want[name] == nil || !containsJSON(got[name], want[name]) {
			s.t.Errorf("%s prints the %s %v, but the release printed %v", line, name, got[name], want[name])
		}
	}
}

// rewrites calls do, which must change a JSON file without losing any of its content.
func (s storedFiles) rewrites(file string, do func()) {
	s.t.Helper()
	before := readFile(s.t, file)
	do()
	if after := readFile(s.t, file); after == before || !containsJSON(decodeJSON[any](s.t, after), decodeJSON[any](s.t, before)) {
		s.t.Errorf("%s is unchanged or has lost content: it had %d bytes, and has %d", file, len(before), len(after))
	}
}

func (s storedFiles) wallet(file string) {
	s.printsAsReleased("wallet show --json", s.printed.Wallet)
	s.upgrade()
	for _, key := range client.SignerNames() {
		if decodeJSON[map[string]any](s.t, string(s.printed.Wallet))[key] != nil {
			s.succeeds("account open --with " + key) // The ledger verifies the signature.
		}
	}
	s.derivesDepositAddresses("")
	s.followsRotation(file, "")
	s.printsAsReleased("wallet show --json", s.printed.Wallet)
}

func (s storedFiles) derivesDepositAddresses(flags string) {
	for asset, want := range s.printed.DepositAddresses {
		if got, _ := s.succeeds("deposit-address " + asset + flags); got != want {
			s.t.Errorf("the address for %s is %q, but the release printed %q", asset, got, want)
		}
	}
}

// followsRotation rotates the cluster's keys, which makes the next command rewrite the file with the pin.
func (s storedFiles) followsRotation(file, flags string) {
	s.Rekey()
	s.Wait(0)
	s.rewrites(file, func() { s.succeeds("deposit-address btc" + flags) })
}

func (s storedFiles) rotatedWallet(file string) {
	s.printsAsReleased("wallet show --json --file "+file, s.printed.RotatedWallet)
	s.upgrade()
	s.open("btc")
	s.RekeyUnannounced() // Only a wallet that already has the new keys accepts them.
	s.Wait(0)
	s.fails("deposit-address btc", "repin")
	s.succeeds("account open --file " + file)
	s.succeeds("deposit-address btc --file " + file)
}

func (s storedFiles) pin(file string) {
	s.upgrade()
	flags := " --pin " + file + " --account " + s.open("btc")
	s.derivesDepositAddresses(flags)
	s.followsRotation(file, flags)
}

// open opens the account of one of the wallet's keys, and returns its ID.
func (s storedFiles) open(key string) string {
	stdout, _ := s.succeeds("account open --json --with " + key)
	return decodeJSON[struct{ ID string }](s.t, stdout).ID
}

func (s storedFiles) proof(file string) {
	line := "verify-proof " + file + " --file wallet.json --json"
	s.printsAsReleased(line, s.printed.Proof)

	text := readFile(s.t, file)
	saved := decodeJSON[client.Proof](s.t, text).Proof
	var altered ledger.AccountProof
	s.check(ledger.Unmarshal(must(hex.DecodeString(saved)), &altered))
	altered.Accounts++
	writeFile(s.t, file, strings.Replace(text, saved, hex.EncodeToString(ledger.Marshal(altered)), 1))
	s.fails(line, "is not a valid proof")
}

// payments lets each open payment reach the ledger late, after the user has tried again with another amount.
func (s storedFiles) payments(file string) {
	open := decodeJSON[[]client.Submission](s.t, readFile(s.t, file))
	if len(open) == 0 || len(open) != len(s.printed.OpenPayments) {
		s.t.Fatalf("%d payments are recorded, but the open ones are %v", len(open), s.printed.OpenPayments)
	}
	s.upgrade()
	node := api.New(s.Cluster, api.Config{History: s.History()})
	rejecting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/requests" {
			node.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w, `{"status":409,"code":"EXPIRED","retryable":false}`)
	}))
	defer rejecting.Close()
	executed := map[string]*client.Request{} // by command
	for key, line := range s.printed.OpenPayments {
		account := s.open(key)
		s.Deposit(account, "btc", ledger.PurposeSupply, 100_000_000)
		s.rewrites(file, func() {
			s.fails("withdraw 0.05 btc --to "+storedBTCPayee+" --with "+key+" --api "+rejecting.URL, "EXPIRED")
		})

		late := open[slices.IndexFunc(open, func(x client.Submission) bool { return strings.Contains(x.Text, account) })]
		executed[line] = s.submit(late, account)
		s.Deposit(account, "btc", ledger.PurposeSupply, 100_000_000) // A second payment would be covered.
	}
	last := newestPayout(s.Cluster).ID
	for line, want := range executed {
		stdout, _ := s.succeeds(line + " --json")
		if decodeJSON[client.Request](s.t, stdout).ID != want.ID || newestPayout(s.Cluster).ID != last {
			s.t.Errorf("%s made a second payment, or does not report the request %s: %s", line, want.ID, stdout)
		}
	}
}

// submit sends a message to the ledger without the command line, so that no file changes.
func (s storedFiles) submit(x client.Submission, account string) *client.Request {
	r, err := must(client.New(os.Getenv("COFFER_API"), nil)).SubmitText(s.t.Context(), x, account)
	s.check(err)
	return r
}

// escrowStore continues an escrow loan whose address is shown only with the stored opening and kit.
func (s storedFiles) escrowStore(dir string) {
	loan := decodeJSON[client.EscrowDetail](s.t, string(s.printed.Escrow))
	request := decodeJSON[struct{ Request string }](s.t, readFile(s.t, filepath.Join(dir, loan.Account+".opening"))).Request
	s.upgrade()
	s.Deposit(s.open("p2tr"), "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	tip, _ := s.View().Tips.Get(ledger.Bitcoin)
	s.Mine(ledger.Bitcoin, loan.Terms.Opened-tip.Height)
	signer := must(client.LoadWallet("wallet.json")).SignerBTC()
	signed := client.Submission{Text: request, Signed: client.Signed{Scheme: signer.Scheme(), Signature: must(signer.Sign(request))}}
	s.submit(signed, loan.Account)
	s.printsAsReleased("escrow show --json", s.printed.Escrow, "account", "address", "terms", "kit")
}

func (s storedFiles) kit(file string) {
	s.printsAsReleased("escrow exit "+file+" "+storedExit, s.printed.Exit, "account", "to", "transaction")
}

// receipt restores a loan that the cluster does not have.
func (s storedFiles) receipt(file string) {
	s.upgrade()
	s.Deposit(s.open("p2tr"), "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	s.printsAsReleased("receipt "+file+" --json", s.printed.Loan, "account", "receipt", "refundTo", "supply", "repay")
	if _, stderr := s.succeeds("receipt " + file); strings.Contains(stderr, "outdated") {
		s.t.Errorf("the file's addresses are not recognized: %s", stderr)
	}
}

func decodeJSON[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// containsJSON reports whether a decoded value has every field and element of want, and possibly more.
func containsJSON(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for name, value := range want {
			if !containsJSON(fields[name], value) {
				return false
			}
		}
		return true
	case []any:
		elements, _ := got.([]any)
		for _, value := range want {
			if !slices.ContainsFunc(elements, func(e any) bool { return containsJSON(e, value) }) {
				return false
			}
		}
		return true
	}
	return got == want
}
