package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/node/recovery"
)

// Recover takes the stopped node in dir through a complete recovery, together with the other operators.
func Recover(ctx context.Context, dir string, passphrase []byte, o recovery.Options) (recovery.Outcome, error) {
	if runs(dir) {
		return recovery.Outcome{}, errors.New("the node is running: stop it first")
	}
	n, err := openStopped(dir, passphrase)
	if err != nil {
		return recovery.Outcome{}, err
	}
	return recovery.Complete(ctx, n, o)
}

// RecoverFrom is Recover for a node that has lost its disk. It first restores a backup into dir, unless an earlier call
// has left that member there. If the recovery fails before the node has signed, it removes what it has restored.
func RecoverFrom(ctx context.Context, dir string, passphrase []byte, o recovery.Options, backup string, by ...age.Identity) (out recovery.Outcome, err error) {
	h, err := keybackup.ReadBackupHeader(backup)
	if err != nil {
		return out, err
	}
	if id, err := datadir.ReadIdentity(dir); err == nil && id == h.Node {
		if out, err = Recover(ctx, dir, passphrase, o); err != nil && !out.Signed {
			err = fmt.Errorf("%w\nThe backup was not read, because %s already holds this member. To use it, pass a new directory", err, dir)
		}
		return out, err
	}
	before, _ := os.ReadDir(dir) // Restore reports an unreadable directory.
	if _, err := keybackup.Restore(backup, keybackup.RestoreOptions{Dir: dir, Passphrase: passphrase, Alone: true}, by...); err != nil {
		return out, err
	}
	if out, err = Recover(ctx, dir, passphrase, o); out.Signed {
		return out, err
	}
	for _, name := range []string{datadir.IdentityFile, "keystore", datadir.GenesisFile, datadir.ListedFile, "node.toml", "raft", archiveDir, "log-archive"} {
		if !slices.ContainsFunc(before, func(e os.DirEntry) bool { return e.Name() == name }) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return out, err
}

// chainCheckTime limits the queries of one chain, so that a dead endpoint does not hold up a recovery.
const chainCheckTime = 2 * time.Minute

// checkChains fails if a chain has used a coin, nonce or payment number that v has not planned to use. That reveals
// outdated records even if their operators believe in them. An unreadable chain yields only a warning, because the
// running node makes the same check before each signature.
func checkChains(ctx context.Context, cfg config.Config, v *ledger.State) (warnings []string, err error) {
	all, err := config.OpenListedChains(cfg, v.Listing)
	if err != nil {
		return nil, err
	}
	for _, p := range v.Chains {
		err := errors.New("node.toml has no endpoint for it")
		if c, ok := all[p.Name]; ok {
			ctx, cancel := context.WithTimeout(ctx, chainCheckTime)
			err = new(signing.Fence).Check(ctx, v, p.Name, c, nil, chains.Observations{})
			cancel()
		}
		switch {
		case errors.Is(err, signing.ErrFence):
			return nil, fmt.Errorf("its %s node is still syncing, or has a transaction that this history lacks (%w)", p.Name, err)
		case err != nil:
			warnings = append(warnings, fmt.Sprintf("this node could not compare the history with %s: %v", p.Name, err))
		}
	}
	return warnings, nil
}
