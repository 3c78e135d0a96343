package node

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/recovery"
)

func TestRecoverWarnsOfWhatBlocksTheRefresh(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2, 3)
	key, err := age.GenerateX25519Identity()
	noError(t, err)
	folder := func(c *config.Config, dir string) {
		c.BackupTo.Folder, c.BackupTo.Recipients = dir, []string{key.Recipient().String()}
	}
	for i, change := range []func(*config.Config){
		func(c *config.Config) { folder(c, t.TempDir()) },
		func(c *config.Config) { folder(c, filepath.Join(t.TempDir(), "missing")) },
		func(*config.Config) {},
		func(c *config.Config) {
			c.Chains = append(c.Chains, config.ChainConfig{Name: "Solana", URL: "http://127.0.0.1:1"})
			noError(t, os.RemoveAll(c.BackupTo.Journal), os.Mkdir(c.BackupTo.Journal, 0o700))
		},
	} {
		cfg, err := config.Load(r.dirs[i])
		change(&cfg)
		noError(t, err, cfg.Save())
	}
	var early [4]string
	outs, errs := r.recover(func(i int, o *recovery.Options) { o.Progress = func(text string) { early[i] += text } }, 0, 1, 2, 3)
	noError(t, errs[:]...)
	for i, want := range [][]string{nil, {"cannot write a backup"}, nil, {"would not start", "no longer holds this node's journal"}} {
		got := outs[i].Plan.RefreshBlockers
		if !slices.EqualFunc(got, want, func(text, part string) bool { return strings.Contains(text, part) && strings.Contains(early[i], text) }) {
			t.Errorf("member %d has the blockers %q after the messages %q, want %q", i, got, early[i], want)
		}
	}
}
