package config

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/objectstore"
)

// BackupTo configures a node's automatic backups and its journal.
type BackupTo struct {
	Folder     string   `toml:"folder"`     // on another disk or machine; the node does not create it
	Recipients []string `toml:"recipients"` // age public keys of the operator

	Journal            string `toml:"journal,omitempty"`             // a directory on another machine, or https://HOST/BUCKET/PREFIX
	JournalCredentials string `toml:"journal_credentials,omitempty"` // the file with the bucket's access key
}

// BackupTarget is BackupTo with the methods that the node uses. It is a separate type because package
// node exports BackupTo.
type BackupTarget BackupTo

// On reports whether automatic backups are enabled.
func (b BackupTarget) On() bool { return b.Folder != "" || len(b.Recipients) > 0 }

func (b BackupTarget) validate() error {
	if b.Journal != "" { // Credentials alone are ignored, so that removing one line turns the journal off.
		if err := objectstore.Validate(b.Journal, b.JournalCredentials); err != nil {
			return fmt.Errorf("backup_to: journal: %w", err)
		}
	}
	if !b.On() {
		return nil
	}
	if !filepath.IsAbs(b.Folder) {
		return fmt.Errorf("backup_to: folder %q must be an absolute path", b.Folder)
	}
	if len(b.Recipients) == 0 {
		return errors.New("backup_to: recipients is empty: create a key with age-keygen, store it off this machine, and add its public key")
	}
	_, err := b.PublicKeys()
	return err
}

// Warning returns a warning about a setting that is valid but probably unintended, or an empty string.
func (b BackupTarget) Warning(dir string, self ledger.MemberID) string {
	if !b.On() {
		return ""
	}
	if inside(dir, b.Folder) {
		return "backup_to: " + b.Folder + " is inside the node's data directory: if you lose that directory, you also lose the backups"
	}
	if st, err := os.Stat(b.Folder); err != nil || !st.IsDir() {
		return "backup_to: the directory " + b.Folder + " does not exist: until it does, this node does not report new key shares as ready"
	}
	if n := b.others(self); n > 0 {
		return fmt.Sprintf("backup_to: %s also holds backups of %d other members: the backups of m members control all funds, so store each operator's backups separately", b.Folder, n)
	}
	return ""
}

// inside reports whether an absolute path is dir or lies below it.
func inside(dir, path string) bool {
	own, err := filepath.Abs(dir)
	if err != nil {
		return false
	}
	rel, err := filepath.Rel(own, path)
	return err == nil && filepath.IsLocal(rel)
}

// BackupName returns a backup's file name. The names of one member sort by time.
func BackupName(self ledger.MemberID, millis uint64) string {
	return fmt.Sprintf("%s%s%s", backupOf(self), time.UnixMilli(int64(millis)).UTC().Format("20060102T150405.000Z"), backupEnd)
}

func backupOf(m ledger.MemberID) string { return "coffer-" + m.String()[:8] + "-" }

const backupEnd = ".backup"

// others returns the number of other members whose backups are in the directory.
func (b BackupTarget) others(self ledger.MemberID) int {
	files, _ := os.ReadDir(b.Folder) // an unreadable directory counts as empty
	found := map[string]bool{}
	for _, f := range files {
		if of := f.Name(); len(of) > len(backupOf(self)) && strings.HasPrefix(of, "coffer-") && strings.HasSuffix(of, backupEnd) {
			found[of[:len(backupOf(self))]] = true
		}
	}
	delete(found, backupOf(self))
	return len(found)
}

// PublicKeys parses the recipients.
func (b BackupTarget) PublicKeys() (to []age.Recipient, err error) {
	for _, text := range b.Recipients {
		r, err := age.ParseX25519Recipient(text)
		if err != nil { // do not quote the value, which may be a secret key pasted by mistake
			return nil, errors.New("backup_to: recipients must be age public keys, which begin with age1")
		}
		to = append(to, r)
	}
	return to, nil
}

// ID returns a hash of the directory and the recipients. A change of either needs a new backup.
func (b BackupTarget) ID() ledger.Hash {
	return sha256.Sum256(ledger.Marshal([]any{b.Folder, b.Recipients}))
}
