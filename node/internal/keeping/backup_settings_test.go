package keeping

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/keybackup"
)

// setLimit has the node accept a node.toml with a local limit.
func (s *saver) setLimit(single string, more ...string) {
	s.t.Helper()
	text := "[[limit]]\nasset = 'btc'\nsingle = '" + single + "'\n"
	for _, c := range s.d.Genesis.Chains {
		text += "[[chain]]\nname = '" + c.Name + "'\nurl = 'http://127.0.0.1:1'\n"
	}
	s.text = []byte("listen = '/ip4/127.0.0.1/tcp/7101'\n" + text + strings.Join(more, "\n"))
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

	s.Backups.folder.Config = nil // An earlier release wrote the backup, so its settings are unknown.
	expect(3)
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
	s.Backups = NewBackups(s.Member, s.dir, s.accepted, s.key, s.keys) // The node restarts.
	expect(true)
	backUp()
	expect(false)

	// The operator has removed the journal, and makes a backup before the node has closed it.
	for _, open := range []datadir.Journal{{ID: "1", Location: "/mnt/journal"}, {}} {
		if err := datadir.SaveJournal(s.keys, open); err != nil {
			t.Fatal(err)
		}
		if open.ID != "" {
			backUp()
		}
		expect(open.ID == "")
	}
}

func (s *saver) restoreNewest() (keybackup.BackupHeader, config.Config) {
	s.t.Helper()
	all, _ := filepath.Glob(filepath.Join(s.folder, "*"))
	dir := filepath.Join(s.t.TempDir(), "restored")
	h, err := keybackup.Restore(all[len(all)-1], keybackup.WithDrawnPassphrase(keybackup.RestoreOptions{Dir: dir, Passphrase: []byte(strings.Repeat("p", 32)), Alone: true}), s.by)
	if err != nil {
		s.t.Fatal(err)
	}
	cfg, err := config.Load(dir)
	if err != nil {
		s.t.Fatal(err)
	}
	return h, cfg
}

// The operator copies the journal, names the copy and reloads. The node cannot list the copy, so the keystore still
// names the old journal, whose open marker the copy has too.
func TestBackupDoesNotPairTheOpenIDWithACopy(t *testing.T) {
	s := newSaver(t)
	s.folder = t.TempDir()
	s.to = config.BackupTarget{Folder: s.folder, Recipients: []string{s.by.Recipient().String()}, Journal: "/mnt/journal"}
	open := datadir.Journal{ID: "0123456789abcdef0123456789abcdef", Location: "/mnt/journal"}
	s.setLimit("1", "[backup_to]", "journal = '/mnt/journal'")
	if err := datadir.SaveJournal(s.keys, open); err != nil || s.look() != nil {
		t.Fatal("no first backup", err)
	}
	s.setLimit("2", "[backup_to]", "journal = '/mnt/copy'")
	s.to.Journal = "/mnt/copy"
	if err := s.look(); err != nil {
		t.Fatal(err)
	}
	if h, cfg := s.restoreNewest(); h.Journal != open.ID || cfg.BackupTo.Journal != open.Location || cfg.Limits[0].Single != "2" {
		t.Errorf("the newest backup sends a recovery to %s for the journal %s, which the node wrote only at %s", cfg.BackupTo.Journal, h.Journal, open.Location)
	}
}

func TestRestoredNodeStartsWithALimitOnAnAssetThatAVoteListed(t *testing.T) {
	s := newSaver(t)
	s.folder = t.TempDir()
	s.to = config.BackupTarget{Folder: s.folder, Recipients: []string{s.by.Recipient().String()}}
	g := s.d.Genesis
	s.setLimit("1")
	if err := s.look(); err != nil {
		t.Fatal(err)
	}
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	s.setLimit("1", "[[limit]]", "asset = 'dai.eth'", "single = '5'",
		"[[alerts]]", "kind = 'price-below'", "asset = 'dai.eth'", "threshold = '0.9'", "url = 'http://127.0.0.1:1'", "secret_file = '"+secret+"'")
	if err := s.look(); err != nil {
		t.Fatal(err)
	}
	s.newest(2)
	if _, cfg := s.restoreNewest(); cfg.Validate(g) != nil {
		t.Errorf("the restored node does not start: %v", cfg.Validate(g))
	}
}
