package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRecoverWarnsOfWhatBlocksTheRefresh(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2, 3)
	for i, change := range []func(*BackupTo){
		func(b *BackupTo) { b.Folder = t.TempDir() },
		func(b *BackupTo) { b.Folder = filepath.Join(t.TempDir(), "missing") },
		func(*BackupTo) {},
		func(b *BackupTo) { noError(t, os.RemoveAll(b.Journal), os.Mkdir(b.Journal, 0o700)) },
	} {
		cfg, err := LoadConfig(r.dirs[i])
		change(&cfg.BackupTo)
		noError(t, err, cfg.Save())
	}
	var early [4]string
	outs, errs := r.recover(func(i int, o *RecoveryOptions) { o.Progress = func(text string) { early[i] += text } }, 0, 1, 2, 3)
	noError(t, errs[:]...)
	for i, want := range []string{"", "cannot write a backup", "", "no longer holds this node's journal"} {
		got := strings.Join(outs[i].Plan.RefreshBlockers, "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) || !strings.Contains(early[i], got) {
			t.Errorf("member %d has the blockers %q after the messages %q, want %q", i, got, early[i], want)
		}
	}
}
