package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/host"
)

// release is an earlier version of Coffer whose stored data this program must open.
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
		{"855e45a603aa3f056f133c356698f199bb53fc49", 6, fmt.Sprintf("protocol version %d is required", ledger.NewestRules)},
	}

	firstRelease = releases[0]

	// lastRelease is the release whose nodes must work in one cluster with this program's.
	lastRelease = releases[len(releases)-1]
)

// hasGuardians reports whether the release has the guardian commands, which came with 0.2.0.
func (r release) hasGuardians() bool { return r.rules >= 2 }

// guardsAllChains reports whether the release's guardians check prices and chains other than Bitcoin, as from 0.4.0 on.
func (r release) guardsAllChains() bool { return r.rules >= 4 }

// hasJournal reports whether the release's nodes can write a journal, which came with 0.5.0.
func (r release) hasJournal() bool { return r.rules >= 5 }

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

// shareChainNodes has the testnets of earlier releases use this checkout's chain nodes. Otherwise each release would
// build its own, for which the first needs its source code.
func shareChainNodes(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	for name, find := range chainNodes {
		if err := os.Symlink(orFail(find(t.Context(), host.NoProgress))(t), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Setenv("BTCD", filepath.Join(dir, "coffer-btcd"))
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
