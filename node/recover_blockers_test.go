package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

func TestRecoverWarnsOfWhatBlocksTheRefresh(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2, 3)
	key, err := age.GenerateX25519Identity()
	noError(t, err)
	folder := func(c *Config, dir string) {
		c.BackupTo.Folder, c.BackupTo.Recipients = dir, []string{key.Recipient().String()}
	}
	for i, change := range []func(*Config){
		func(c *Config) { folder(c, t.TempDir()) },
		func(c *Config) { folder(c, filepath.Join(t.TempDir(), "missing")) },
		func(c *Config) { c.LogLevel = "loud" },
		func(c *Config) { noError(t, os.RemoveAll(c.BackupTo.Journal), os.Mkdir(c.BackupTo.Journal, 0o700)) },
	} {
		cfg, err := LoadConfig(r.dirs[i])
		change(&cfg)
		noError(t, err, cfg.Save())
	}
	var early [4]string
	outs, errs := r.recover(func(i int, o *RecoveryOptions) { o.Progress = func(text string) { early[i] += text } }, 0, 1, 2, 3)
	noError(t, errs[:]...)
	for i, want := range []string{"", "cannot write a backup", "would not start (log_level", "no longer holds this node's journal"} {
		got := strings.Join(outs[i].Plan.RefreshBlockers, "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) || !strings.Contains(early[i], got) {
			t.Errorf("member %d has the blockers %q after the messages %q, want %q", i, got, early[i], want)
		}
	}
}
