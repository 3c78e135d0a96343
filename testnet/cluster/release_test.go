package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/internal/host"
)

// release is an earlier version of Coffer that this program must stay compatible with.
type release struct {
	commit  string
	rules   uint64 // its newest protocol version, with which its networks begin
	refusal string // what its node prints when a directory needs this program's protocol version
}

var (
	releases = []release{
		{"6dae4d27e170005acb6036c48b298a0c32b60767", 1, "unknown snapshot format"},
		{"aa717f2b13b50d6326b94f45524d058ea6bb2f0c", 2, fmt.Sprint("needs a program that knows rules version ", ledger.NewestRules)},
		{"67cac61eba96a08eda3dbcd46ff8b7b396b35081", 3, fmt.Sprintf("protocol version %d is required", ledger.NewestRules)},
		{"691cf33ec9e1a396c2b923dd29f3e3b677d48c26", 4, fmt.Sprintf("protocol version %d is required", ledger.NewestRules)},
		{"a5c0c91c85966244bf7f7f3f04f73b859c9e869e", 5, fmt.Sprintf("protocol version %d is required", ledger.NewestRules)},
	}

	firstRelease = releases[0]

	// lastRelease is the release whose nodes must work in one cluster with this program's.
	lastRelease = releases[len(releases)-1]
)

// released returns the program of a release. On first use, it builds it from the repository's history into the user's
// cache directory. If the clone lacks that commit, the test is skipped, except in CI.
func released(t *testing.T, r release) string {
	t.Helper()
	path, err := host.Release{Commit: r.commit, Quick: true}.Build(t.Context(), host.NoProgress)
	if errors.Is(err, host.ErrNoCommit) && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// copyProgram replaces a program by renaming, so that a running process keeps its file.
func copyProgram(from, to string) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	// A child forked during the write would hold the file open, which prevents executing it.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	own := fmt.Sprint(to, ".", os.Getpid())
	return errors.Join(os.WriteFile(own, b, 0o755), os.Rename(own, to))
}

// The first release's client derives P2WPKH addresses and rejects nodes that name others. When accounts also have
// Taproot addresses and those of a further EVM network, the client of every release must keep working and show addresses that the cluster watches.
func TestReleasedClientWithTaproot(t *testing.T) {
	series.LongTest(t, "builds every release")
	for _, r := range releases {
		t.Run(r.commit[:7], func(t *testing.T) { showsWatchedAddresses(t, released(t, r)) })
	}
}

func showsWatchedAddresses(t *testing.T, old string) {
	c := apitest.NewWithBase(t, func(g *ledger.Genesis) {
		g.Chains[slices.IndexFunc(g.Chains, func(c ledger.ChainParam) bool { return c.Name == ledger.Bitcoin })].Taproot = true
	})
	node := httptest.NewServer(api.New(c, api.Config{}))
	t.Cleanup(node.Close)
	wallet := filepath.Join(t.TempDir(), "wallet.json")
	ask := func(out any, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), old, append(args, "--json", "--api", node.URL, "--file", wallet)...)
		var wrong strings.Builder
		cmd.Stderr = &wrong
		b, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, wrong.String())
		}
		if err := json.Unmarshal(b, out); err != nil {
			t.Fatalf("%s: %v in %s", strings.Join(args, " "), err, b)
		}
	}
	var made any
	ask(&made, "wallet", "new")
	var account client.Account
	ask(&account, "account", "open")
	ask(&made, "account")
	for _, purpose := range []string{client.Supply, client.Repay} {
		var at client.Address
		ask(&at, "deposit-address", "btc", "--purpose", purpose)
		w, ok := c.View().WatchedAt(ledger.Bitcoin, at.Address)
		if !ok || w.Account != account.ID || !strings.HasPrefix(at.Address, "bcrt1q") {
			t.Errorf("%s address %q, watched for account %q", purpose, at.Address, w.Account)
		}
	}
	if all := c.View().AddressesOf(account.ID, ledger.Bitcoin, ledger.PurposeSupply); len(all) != 2 {
		t.Errorf("the account has %d addresses for deposits on Bitcoin, want a Taproot one besides", len(all))
	}
}
