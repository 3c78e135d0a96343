package keeping

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"filippo.io/age"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/tss/keystore"
)

// A node with backup_to writes its own backups. A key share is covered once it is in a file in that directory, and
// the node has decrypted the file with a single-use key.
//
// A staged share is reported as ready only when it is covered, so no epoch is activated with a share of this node
// that is in no backup. Old shares are wiped only when the active ones are covered, because they may be the only
// ones that can be restored. A failing backup does not stop payouts.

// covered is the node's record of its newest backup.
type covered struct {
	To     ledger.Hash        `cbor:"1,keyasint"` // config.BackupTarget.ID; zero for a manual backup
	File   string             `cbor:"2,keyasint"`
	Epoch  uint64             `cbor:"3,keyasint"` // active when the backup was made
	Millis uint64             `cbor:"4,keyasint"` // Unix time
	Shares []keystore.ShareID `cbor:"5,keyasint"`
	Asked  []keystore.ShareID `cbor:"6,keyasint"` // the shares that were due; an unreadable one is tried only once

	Journal string `cbor:"7,keyasint,omitempty"` // the ID that the backup names
	Config  []byte `cbor:"-"`                    // the hash of node.toml; nil if a release before 0.6.0 made the backup
}

const (
	coveredByFolder  = "covered-by-folder"
	coveredByCommand = "covered-by-command"
	// configSuffix names the record of covered.Config. It is separate, because earlier releases reject a new field.
	configSuffix = "-config"
)

func readCovered(ks *keystore.Keystore, name string) (c covered) {
	if b, err := ks.Get(name); err != nil || len(b) == 0 || ledger.Unmarshal(b, &c) != nil {
		return covered{}
	}
	if sum, err := ks.Get(name + configSuffix); err == nil && len(sum) > 0 {
		c.Config = sum
	}
	return c
}

func noteCovered(ks *keystore.Keystore, name string, c covered) error {
	if err := errors.Join(ks.PutAll(map[string][]byte{name: ledger.Marshal(c), name + configSuffix: c.Config}), datadir.NoteJournalBackup(ks, c.Journal)); err != nil {
		return fmt.Errorf("backup: the file was written, but the node could not record that: %w", err)
	}
	return nil
}

// coveredBy returns the record of a backup that holds the given content of node.toml.
func coveredBy(h keybackup.BackupHeader, settings []byte) covered {
	sum := sha256.Sum256(settings)
	return covered{Epoch: h.Epoch, Millis: h.Millis, Shares: keybackup.ShareIDs(h), Journal: h.Journal, Config: sum[:]}
}

// Backups writes a running node's backups, and tracks which key shares they contain.
type Backups struct {
	worker.Member
	dir      string                               // the data directory
	accepted func() ([]byte, config.BackupTarget) // as config.Live.Accepted
	key      ed25519.PrivateKey
	keys     *keystore.Keystore
	aside    aside // used only by Run

	mu      sync.Mutex
	folder  covered // the newest automatic backup
	command covered
	lacking []keystore.ShareID // own shares in no backup: active ones and, with backup_to, staged ones
	failing string             // why automatic backups fail; empty if they work
	sealed  covered            // the last backup that was sealed for coffer node backup
	unnamed bool               // no backup names the open journal
	changed bool               // node.toml has changed since the newest backup
}

// NewBackups returns the Backups of the node in dir, with the records of earlier backups from its keystore. accepted
// returns the text of the settings with which the node runs, and their backup_to.
func NewBackups(m worker.Member, dir string, accepted func() ([]byte, config.BackupTarget), key ed25519.PrivateKey, keys *keystore.Keystore) *Backups {
	return &Backups{Member: m, dir: dir, accepted: accepted, key: key, keys: keys, folder: readCovered(keys, coveredByFolder), command: readCovered(keys, coveredByCommand)}
}

func (b *Backups) target() config.BackupTarget {
	_, to := b.accepted()
	return to
}

// madeHere returns the shares among ids that were not restored from a backup.
func madeHere(ks *keystore.Keystore, ids []keystore.ShareID) (own []keystore.ShareID, err error) {
	for _, id := range ids {
		old, err := ks.CameFromBackup(id)
		if err != nil {
			return nil, err
		}
		if !old {
			own = append(own, id)
		}
	}
	return own, nil
}

// Possible reports whether the node generated one of the key shares that are active in its ledger.
// A new or restored node has none. If the keystore cannot be read, the result is true.
func (b *Backups) Possible() bool {
	states, err := b.keys.ShareStates()
	if err != nil {
		return true
	}
	own, err := madeHere(b.keys, ActiveShares(b.View()))
	return err != nil || slices.ContainsFunc(own, func(id keystore.ShareID) bool { _, held := states[id]; return held })
}

// mayReport reports whether a key share may be attested as ready.
func (b *Backups) mayReport(r ledger.ShareReady) bool {
	to := b.target()
	b.mu.Lock()
	defer b.mu.Unlock()
	return !to.On() || b.folder.To == to.ID() && slices.Contains(b.folder.Shares, keystore.ShareID{Key: r.Key, Epoch: r.Epoch, Try: r.Try})
}

// Reportable returns the key shares among ready that may be attested. If automatic backups are enabled, these are
// only the shares in the newest one.
func (b *Backups) Reportable(ready []ledger.ShareReady) (rs []ledger.ShareReady) {
	for _, r := range ready {
		if b.mayReport(r) {
			rs = append(rs, r)
		}
	}
	return rs
}

// mayWipe reports whether old key shares may be wiped. If automatic backups are enabled, the active shares must be
// in the newest one.
func (b *Backups) mayWipe() bool {
	to := b.target()
	if !to.On() {
		return true
	}
	c, err := b.toCover()
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil && len(c.now) == 0 { // there is nothing to back up, so a member that has left wipes its shares
		return true
	}
	return err == nil && b.folder.To == to.ID() && !slices.ContainsFunc(c.now, func(id keystore.ShareID) bool { return !slices.Contains(b.folder.Shares, id) })
}

// toCover lists the key shares that this node generated and that belong in a backup.
type toCover struct {
	epoch  uint64             // the active epoch
	now    []keystore.ShareID // active
	staged []keystore.ShareID // for a future epoch
}

func (c toCover) all() []keystore.ShareID { return slices.Concat(c.now, c.staged) }

func (b *Backups) toCover() (c toCover, err error) {
	states, err := b.keys.ShareStates()
	if err != nil {
		return c, err
	}
	f := datadir.ReadInForce(b.keys)
	if f.Epoch == 0 {
		f = datadir.NewestInForce(states)
	}
	c.epoch = f.Epoch
	if c.now, err = madeHere(b.keys, f.Shares); err != nil {
		return c, err
	}
	c.staged, err = madeHere(b.keys, datadir.SharesOf(states, func(id keystore.ShareID, s keystore.ShareState) bool {
		return s == keystore.Staged && id.Epoch > f.Epoch && !slices.Contains(c.now, id)
	}))
	return c, err
}

const (
	backupLook  = time.Second
	backupRetry = 10 * time.Second
	// backupGone is how often the node checks that the newest backup file exists. A missing file is replaced.
	backupGone = time.Minute
)

// Run writes a backup to the backup_to directory whenever one is needed, until ctx ends.
func (b *Backups) Run(ctx context.Context) {
	tick := time.NewTicker(backupLook)
	defer tick.Stop()
	var tried, looked time.Time
	var unseen error // why the newest file is missing or inaccessible
	for {
		to := b.target()
		wants, err := b.Check(to)
		if to.On() && !wants && err == nil {
			if time.Since(looked) > backupGone {
				looked = time.Now()
				unseen = b.aside.do(ctx, func() error { _, err := os.Stat(filepath.Join(to.Folder, b.backupFile())); return err })
			}
			if wants = errors.Is(unseen, os.ErrNotExist) && b.backupFile() != ""; !wants {
				err = unseen
			}
		}
		if wants && time.Since(tried) > backupRetry {
			if err = b.coverNow(ctx, to); err != nil {
				tried = time.Now()
			} else {
				tried, unseen = time.Time{}, nil
			}
		}
		if ctx.Err() == nil && (err != nil || !wants) {
			b.noteBackupFailing(to, err)
		}
		if !worker.Wait(ctx, tick.C) {
			return
		}
	}
}

func (b *Backups) backupFile() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.folder.File
}

// Missing returns the number of key shares that were in no backup at the last Check.
func (b *Backups) Missing() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.lacking)
}

// Failing reports whether automatic backups fail.
func (b *Backups) Failing() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failing != ""
}

// Outdated reports whether the newest backup lacked the current node.toml or the open journal at the last Check.
func (b *Backups) Outdated() (settings, journal bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed, b.unnamed
}

// Advice returns what the operator should do about backups, or an empty string.
func (b *Backups) Advice() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	newest := max(b.folder.Millis, b.command.Millis)
	switch {
	case b.failing != "":
		return b.failing + ": until a backup succeeds, new key shares are not reported as ready and old ones are not wiped"
	case len(b.lacking) == 0 && b.unnamed:
		return "the latest backup is older than the journal, so a recovery would not count the journal as a witness: run `coffer node backup`"
	case len(b.lacking) == 0 && b.changed:
		return "node.toml has changed since the latest backup, so a restore would lose those settings: run `coffer node backup`"
	case len(b.lacking) == 0:
		return ""
	case newest == 0:
		return "the key shares have no backup: run `coffer node backup`, or set backup_to in node.toml for automatic backups"
	}
	return fmt.Sprintf("the latest backup (%s) is older than the key shares: run `coffer node backup`, or set backup_to in node.toml for automatic backups",
		time.UnixMilli(int64(newest)).UTC().Format(time.DateOnly))
}

// Check updates the list of key shares that are in no backup, and reports whether the target needs a new backup.
func (b *Backups) Check(to config.BackupTarget) (wants bool, err error) {
	c, err := b.toCover()
	if err != nil {
		return false, err
	}
	journal, err := datadir.ReadJournal(b.keys)
	if err != nil {
		return false, err
	}
	settings, err := b.settingsToBackUp()
	if err != nil {
		return false, err
	}
	sum := sha256.Sum256(settings)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unnamed = len(c.now) > 0 && journal.ID != "" && b.folder.Journal != journal.ID && b.command.Journal != journal.ID
	newest := b.folder
	if b.command.Millis > newest.Millis {
		newest = b.command
	}
	b.changed = len(c.now) > 0 && newest.Config != nil && !bytes.Equal(newest.Config, sum[:])
	b.lacking = nil
	for _, id := range c.now {
		if !slices.Contains(b.folder.Shares, id) && !slices.Contains(b.command.Shares, id) {
			b.lacking = append(b.lacking, id)
		}
	}
	if !to.On() {
		return false, nil
	}
	for _, id := range c.staged {
		if !slices.Contains(b.folder.Shares, id) {
			b.lacking = append(b.lacking, id)
		}
	}
	// Each epoch activation needs another backup, which records the active shares for a recovery drill.
	return len(c.all()) > 0 && (b.folder.To != to.ID() || b.folder.Journal != journal.ID || len(c.now) > 0 && (b.folder.Epoch != c.epoch || !bytes.Equal(b.folder.Config, sum[:])) ||
		slices.ContainsFunc(c.all(), func(id keystore.ShareID) bool { return !slices.Contains(b.folder.Asked, id) })), nil
}

// coverNow writes a backup to the target, verifies it with a single-use key, and records its contents.
func (b *Backups) coverNow(ctx context.Context, to config.BackupTarget) error {
	all, err := to.PublicKeys()
	if err != nil {
		return err
	}
	once, err := age.GenerateX25519Identity()
	if err != nil {
		return err
	}
	wanted, err := b.toCover()
	if err != nil {
		return err
	}
	c, out, err := b.seal(false, append(all, once.Recipient())...)
	if err != nil {
		return err
	}
	name := config.BackupName(b.Self(), c.Millis)
	err = b.aside.do(ctx, func() error {
		return keybackup.WriteCheckedFile(filepath.Join(to.Folder, name), out, func(path string) error {
			_, err := keybackup.VerifyBackup(path, once)
			return err
		})
	})
	if err != nil {
		return err
	}
	c.To, c.File, c.Asked = to.ID(), name, wanted.all()
	b.mu.Lock()
	b.folder = c // set first, so that a failing keystore does not cause an endless series of backups
	b.mu.Unlock()
	if err := noteCovered(b.keys, coveredByFolder, c); err != nil {
		return err
	}
	if why := to.Warning(b.dir, b.Self()); why != "" {
		b.Log().Warn(why)
	}
	b.Log().Info("backup written and verified", slog.String("file", filepath.Join(to.Folder, name)), slog.Uint64("epoch", c.Epoch), slog.Int("keyShares", len(c.Shares)))
	return nil
}

// aside runs file operations that can hang on a network mount, one at a time. A hanging operation delays neither
// the node's shutdown nor the report of the problem.
type aside struct{ left chan error } // receives the result of an operation that timed out

const backupHangs = 2 * time.Minute

var errHangs = errors.New("the directory is not responding")

func (a *aside) do(ctx context.Context, work func() error) error {
	if a.left != nil {
		select {
		case <-a.left:
			a.left = nil
		default:
			return errHangs
		}
	}
	done := make(chan error, 1)
	go func() { done <- work() }()
	late := time.NewTimer(backupHangs)
	defer late.Stop()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-late.C:
		a.left = done
		return errHangs
	}
}

func (b *Backups) noteBackupFailing(to config.BackupTarget, err error) {
	why := ""
	if err != nil {
		cause := err // only the root cause, because the wrappers name files that differ with each try
		for next := errors.Unwrap(cause); next != nil; next = errors.Unwrap(cause) {
			cause = next
		}
		why = fmt.Sprintf("cannot write a backup to %s: %v", to.Folder, cause)
	}
	b.mu.Lock()
	was := b.failing
	b.failing = why
	b.mu.Unlock()
	switch {
	case why == was:
	case why != "":
		b.Log().Error("cannot write a backup: until one succeeds, new key shares are not reported as ready and old ones are not wiped. "+
			"Make the directory writable, or set another one in backup_to and run coffer node reload", slog.String("folder", to.Folder), slog.Any("err", err))
	default:
		b.Log().Info("automatic backups are working again", slog.String("folder", to.Folder))
	}
}
