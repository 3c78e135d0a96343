package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/keeping"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/node/policy"
)

const openJournalID = "0123456789abcdef0123456789abcdef"

// backingUp is a node with key shares, automatic backups and an open journal.
type backingUp struct {
	t   *testing.T
	g   ledger.Genesis
	cfg config.Config
	by  *age.X25519Identity
}

func newBackingUp(t *testing.T) backingUp {
	d := newDeposit(t, false)
	by, err := age.GenerateX25519Identity()
	noError(t, err)
	c := testConfig(d.Dirs[0])
	c.BackupTo = config.BackupTo{Folder: t.TempDir(), Recipients: []string{by.Recipient().String()}, Journal: t.TempDir()}
	noError(t, c.Save())
	ks, _, err := datadir.OpenKeystore(c.Dir, []byte("p"), nil)
	noError(t, err)
	noError(t, datadir.SaveJournal(ks, datadir.Journal{ID: openJournalID, Location: c.BackupTo.Journal}), ks.Close())
	c, err = config.Load(c.Dir)
	noError(t, err)
	return backingUp{t, d.Genesis, c, by}
}

// settle runs the backups of n until none is due, and restores the newest.
func (b backingUp) settle(n *Node) (keybackup.BackupHeader, config.Config) {
	b.t.Helper()
	stop := runBackups(b.t, n.backups)
	workertest.Await(b.t, "a backup", func() bool {
		wants, err := n.backups.Check(config.BackupTarget(b.cfg.BackupTo))
		return !wants && err == nil
	})
	stop()
	all, _ := filepath.Glob(filepath.Join(b.cfg.BackupTo.Folder, "*.backup"))
	dir := filepath.Join(b.t.TempDir(), "restored")
	h, err := keybackup.Restore(all[len(all)-1], keybackup.WithDrawnPassphrase(keybackup.RestoreOptions{Dir: dir, Passphrase: []byte(strings.Repeat("p", 32)), Alone: true}), b.by)
	noError(b.t, err)
	cfg, err := config.Load(dir)
	noError(b.t, err)
	return h, cfg
}

func runBackups(t *testing.T, b *keeping.Backups) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); b.Run(ctx) }()
	return func() { cancel(); <-done }
}

// The operator has copied the journal and named the copy, but has not reloaded. The node still writes the original.
func TestBackupNamesTheOpenJournalDespiteAnUnloadedEdit(t *testing.T) {
	for _, when := range []string{"before a rewind", "while the start waits for the passphrase"} {
		t.Run(when, func(t *testing.T) {
			b := newBackingUp(t)
			edited := b.cfg
			edited.BackupTo.Journal = t.TempDir()
			if when != "before a rewind" {
				noError(t, edited.Save())
			}
			n, err := Open(b.cfg, b.g, []byte("p"), quietLog)
			noError(t, err)
			defer func() { noError(t, n.Close()) }()
			if when == "before a rewind" {
				b.settle(n)
				noError(t, edited.Save())
				n, err = n.reopen(b.g, quietLog)
				noError(t, err)
			}
			if h, cfg := b.settle(n); h.Journal != openJournalID || cfg.BackupTo.Journal != b.cfg.BackupTo.Journal {
				t.Errorf("the newest backup pairs the open journal's ID with %s, but the node writes %s", cfg.BackupTo.Journal, n.settings.Config().BackupTo.Journal)
			}
		})
	}
}

func TestRejectedEditStaysOutOfBackupsAfterARewind(t *testing.T) {
	b := newBackingUp(t)
	n, err := Open(b.cfg, b.g, []byte("p"), quietLog)
	noError(t, err)
	defer func() { noError(t, n.Close()) }()
	b.settle(n)
	edited := b.cfg
	edited.Limits = []policy.Limit{{Asset: "btc", Single: "plenty"}}
	noError(t, edited.Save())
	if _, err := n.settings.Reload(t.Context()); err == nil {
		t.Fatal("the reload accepts the edit")
	}
	n, err = n.reopen(b.g, quietLog)
	noError(t, err)
	if _, cfg := b.settle(n); cfg.Validate(b.g) != nil {
		t.Errorf("a node does not start from the newest backup: %v", cfg.Validate(b.g))
	}
}

func TestBackupsWorkAfterARewindWithoutTheFile(t *testing.T) {
	b := newBackingUp(t)
	n, err := Open(b.cfg, b.g, []byte("p"), quietLog)
	noError(t, err)
	defer func() { noError(t, n.Close()) }()
	file := filepath.Join(b.cfg.Dir, "node.toml")
	noError(t, os.Rename(file, file+"~"))
	n, err = n.reopen(b.g, quietLog)
	noError(t, err, os.Rename(file+"~", file))
	if _, err := n.backups.Check(config.BackupTarget(b.cfg.BackupTo)); err != nil {
		t.Errorf("node.toml is back, but backups fail, which blocks every refresh: %v", err)
	}
}

// An editor has saved a comment in Latin-1. The key shares need their backup whatever the file contains.
func TestStoppedNodeBacksUpDespiteUnreadableSettings(t *testing.T) {
	b := newBackingUp(t)
	text, err := os.ReadFile(filepath.Join(b.cfg.Dir, "node.toml"))
	noError(t, err, os.WriteFile(filepath.Join(b.cfg.Dir, "node.toml"), append(text, "# Z\xfcrich\n"...), 0o600))
	file, dir := filepath.Join(t.TempDir(), "n1.backup"), filepath.Join(t.TempDir(), "restored")
	_, err = Backup(b.cfg.Dir, file, []byte("p"), b.by.Recipient())
	noError(t, err)
	_, err = keybackup.Restore(file, keybackup.WithDrawnPassphrase(keybackup.RestoreOptions{Dir: dir, Passphrase: []byte(strings.Repeat("p", 32)), Alone: true}), b.by)
	noError(t, err)
	cfg, err := config.Load(dir)
	noError(t, err)
	if text, err = os.ReadFile(filepath.Join(dir, "node.toml")); err != nil || cfg.BackupTo.Journal != b.cfg.BackupTo.Journal || !strings.Contains(string(text), "# [[chain]]") {
		t.Errorf("the restored file is (%v):\n%s", err, text)
	}
}

// Nobody edits node.toml between the backup of the stopped node and its start.
func TestBackupOfAStoppedNodeIsCurrentAfterItsStart(t *testing.T) {
	for _, how := range []string{"plain", "byte-order mark", "log-format flag"} {
		t.Run(how, func(t *testing.T) {
			b := newBackingUp(t)
			file := filepath.Join(b.cfg.Dir, "node.toml")
			text, err := os.ReadFile(file)
			noError(t, err)
			if how == "byte-order mark" {
				text = append([]byte("\xef\xbb\xbf"), text...)
			}
			noError(t, os.WriteFile(file, append(text, "# Ask before raising a limit.\n"...), 0o600))
			_, err = Backup(b.cfg.Dir, filepath.Join(t.TempDir(), "n1.backup"), []byte("p"), b.by.Recipient())
			noError(t, err)
			cfg, err := config.Load(b.cfg.Dir)
			noError(t, err)
			if how == "log-format flag" {
				cfg.LogFormat = "json" // as coffer node start --log-format json does
			}
			n, err := Open(cfg, b.g, []byte("p"), quietLog)
			noError(t, err)
			defer func() { noError(t, n.Close()) }()
			_, err = n.backups.Check(config.BackupTarget(cfg.BackupTo))
			noError(t, err)
			if changed, _ := n.backups.Outdated(); changed {
				t.Errorf("the file is unchanged, but the node says: %s", n.backups.Advice())
			}
			if accepted, _ := n.settings.Accepted(); !strings.Contains(string(accepted), "# Ask before") {
				t.Error("the backups of the running node do not hold the operator's file")
			}
		})
	}
}
