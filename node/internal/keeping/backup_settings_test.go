package keeping

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/internal/config"
)

// setLimit writes a valid node.toml with a local limit.
func (s *saver) setLimit(single string, more ...string) {
	s.t.Helper()
	text := "[[limit]]\nasset = 'btc'\nsingle = '" + single + "'\n"
	for _, c := range s.d.Genesis.Chains {
		text += "[[chain]]\nname = '" + c.Name + "'\nurl = 'http://127.0.0.1:1'\n"
	}
	if err := os.WriteFile(filepath.Join(s.dir, "node.toml"), []byte("listen = '/ip4/127.0.0.1/tcp/7101'\n"+text+strings.Join(more, "\n")), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func TestAutomaticBackupsFollowTheSettings(t *testing.T) {
	s := newSaver(t)
	s.folder = t.TempDir()
	s.to = config.BackupTarget{Folder: s.folder, Recipients: []string{s.by.Recipient().String()}}
	expect := func(backups int) {
		t.Helper()
		for range 2 {
			if err := s.look(); err != nil || s.Advice() != "" {
				t.Fatal(err, s.Advice())
			}
		}
		s.newest(backups)
	}
	s.setLimit("1")
	expect(1)
	s.setLimit("2")
	expect(2)
	for _, unusable := range []string{"many", "'"} {
		s.setLimit(unusable)
		expect(2)
	}
	s.setLimit("2")
	expect(2)

	s.Backups.folder.Config = nil // An earlier release wrote the backup, so its settings are unknown.
	expect(3)

	s.setLimit("2", "[backup_to]", "journal = '/mnt/copy'")
	expect(3)
	s.to.Journal = "/mnt/copy" // The operator reloads the settings.
	expect(4)
}

func TestManualBackupIsReportedAsOutdated(t *testing.T) {
	s := newSaver(t)
	backUp := func() {
		c, _, err := s.seal(true, s.by.Recipient())
		if s.sealed = c; err != nil || s.BackedUp() != nil {
			t.Fatal("no backup:", err)
		}
	}
	expect := func(want bool) {
		t.Helper()
		err := s.look()
		if outdated, _ := s.Outdated(); err != nil || outdated != want || strings.Contains(s.Advice(), "node.toml has changed") != want {
			t.Fatalf("outdated is %v, with the advice %q (%v)", outdated, s.Advice(), err)
		}
	}
	s.setLimit("1")
	backUp()
	expect(false)
	s.setLimit("2")
	expect(true)
	s.Backups = NewBackups(s.Member, s.dir, s.target, s.key, s.keys) // The node restarts.
	expect(true)
	backUp()
	expect(false)
}
