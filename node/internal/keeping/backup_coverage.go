package keeping

import (
	"context"
	"crypto/ed25519"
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
	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/keybackup"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/tss/keystore"
)

// A node with backup_to makes its own backups. What a file in that folder holds, and a key
// made for this one file could open, is covered:
//
//	staged    covered, then reported ready: no epoch comes into force with a KeyShare of ours in no backup
//	in force  covered, or nothing is wiped: the old KeyShares may be the only ones to come back with
//
// Nothing of this stops payouts: while the folder takes no file the epoch in force signs on.

// covered is the node's note of the newest backup that it knows of.
type covered struct {
	To     ledger.Hash        `cbor:"1,keyasint"` // BackupTo.id; zero: made by command
	File   string             `cbor:"2,keyasint"`
	Epoch  uint64             `cbor:"3,keyasint"` // in force when it was made
	Millis uint64             `cbor:"4,keyasint"` // Unix time
	Shares []keystore.ShareID `cbor:"5,keyasint"`
	Asked  []keystore.ShareID `cbor:"6,keyasint"` // what belonged into it: one that cannot be read is asked for once
}

const (
	coveredByFolder  = "covered-by-folder"
	coveredByCommand = "covered-by-command"
)

func readCovered(ks *keystore.Keystore, name string) (c covered) {
	if b, err := ks.Get(name); err != nil || len(b) == 0 || ledger.Unmarshal(b, &c) != nil {
		return covered{}
	}
	return c
}

func noteCovered(ks *keystore.Keystore, name string, c covered) error {
	if err := ks.Put(name, ledger.Marshal(c)); err != nil {
		return fmt.Errorf("backup: the file was written, but the node could not record that: %w", err)
	}
	return nil
}

func coveredBy(h keybackup.BackupHeader, to ledger.Hash, file string) covered {
	return covered{To: to, File: file, Epoch: h.Epoch, Millis: h.Millis, Shares: keybackup.ShareIDs(h)}
}

// Backups makes a node's own ones, and knows what they hold.
type Backups struct {
	worker.Member
	dir    string                     // the data directory
	target func() config.BackupTarget // as node.toml has it now
	key    ed25519.PrivateKey
	keys   *keystore.Keystore
	aside  aside // the loop's alone

	mu      sync.Mutex
	folder  covered // by backup_to
	command covered
	lacking []keystore.ShareID // KeyShares made here that are in force, or staged where backup_to is set, and in no backup
	failing string             // why the folder takes no file; "": it does
	sealed  covered            // what was handed to coffer node backup last
}

// NewBackups reads what an earlier life noted.
func NewBackups(m worker.Member, dir string, target func() config.BackupTarget, key ed25519.PrivateKey, keys *keystore.Keystore) *Backups {
	return &Backups{Member: m, dir: dir, target: target, key: key, keys: keys, folder: readCovered(keys, coveredByFolder), command: readCovered(keys, coveredByCommand)}
}

// madeHere leaves out what came out of a backup, and so is in one.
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

// mayReport reports whether others may hear that a KeyShare is ready.
func (b *Backups) mayReport(r ledger.ShareReady) bool {
	to := b.target()
	b.mu.Lock()
	defer b.mu.Unlock()
	return !to.On() || b.folder.To == to.ID() && slices.Contains(b.folder.Shares, keystore.ShareID{Key: r.Key, Epoch: r.Epoch, Try: r.Try})
}

// Reportable are the KeyShares that others may hear are ready.
func (b *Backups) Reportable(ready []ledger.ShareReady) (rs []ledger.ShareReady) {
	for _, r := range ready {
		if b.mayReport(r) {
			rs = append(rs, r)
		}
	}
	return rs
}

// mayWipe reports whether the KeyShares in force could come back without the old ones.
func (b *Backups) mayWipe() bool {
	to := b.target()
	if !to.On() {
		return true
	}
	c, err := b.toCover()
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil && len(c.now) == 0 { // nothing here could come back: a member that left wipes what it had
		return true
	}
	return err == nil && b.folder.To == to.ID() && !slices.ContainsFunc(c.now, func(id keystore.ShareID) bool { return !slices.Contains(b.folder.Shares, id) })
}

// toCover are the KeyShares made here that belong into a backup.
type toCover struct {
	epoch  uint64             // in force
	now    []keystore.ShareID // in force
	staged []keystore.ShareID // for an epoch to come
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
	// backupGone is how often the newest file is looked for: who moves it away gets another.
	backupGone = time.Minute
)

// Run keeps the folder in step with the keystore.
func (b *Backups) Run(ctx context.Context) {
	tick := time.NewTicker(backupLook)
	defer tick.Stop()
	var tried, looked time.Time
	var unseen error // why the newest file is not there, or cannot be looked at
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
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (b *Backups) backupFile() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.folder.File
}

func (b *Backups) Missing() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.lacking)
}

// Advice say what an operator should do about backups; empty: nothing.
func (b *Backups) Advice() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	newest := max(b.folder.Millis, b.command.Millis)
	switch {
	case b.failing != "":
		return b.failing + ": until a backup succeeds, new key shares are not reported as ready and old ones are not wiped"
	case len(b.lacking) == 0:
		return ""
	case newest == 0:
		return "the key shares have no backup: run `coffer node backup`, or set backup_to in node.toml for automatic backups"
	}
	return fmt.Sprintf("the latest backup (%s) is older than the key shares: run `coffer node backup`, or set backup_to in node.toml for automatic backups",
		time.UnixMilli(int64(newest)).UTC().Format(time.DateOnly))
}

// Check notes what is in no backup, and reports whether the folder wants a new one.
func (b *Backups) Check(to config.BackupTarget) (wants bool, err error) {
	c, err := b.toCover()
	if err != nil {
		return false, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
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
	// One more after each flip says which KeyShares are in force: a drill asks for those.
	return len(c.all()) > 0 && (b.folder.To != to.ID() || len(c.now) > 0 && b.folder.Epoch != c.epoch ||
		slices.ContainsFunc(c.all(), func(id keystore.ShareID) bool { return !slices.Contains(b.folder.Asked, id) })), nil
}

// coverNow writes a backup into the folder, opens it with a key that nobody else ever has,
// and notes what it holds.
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
	h, out, err := b.seal(false, append(all, once.Recipient())...)
	if err != nil {
		return err
	}
	name := config.BackupName(b.Self(), h.Millis)
	err = b.aside.do(ctx, func() error {
		return keybackup.WriteCheckedFile(filepath.Join(to.Folder, name), out, func(path string) error {
			_, err := keybackup.VerifyBackup(path, once)
			return err
		})
	})
	if err != nil {
		return err
	}
	c := coveredBy(h, to.ID(), name)
	c.Asked = wanted.all()
	b.mu.Lock()
	b.folder = c // first: a keystore that takes no note does not fill the folder
	b.mu.Unlock()
	if err := noteCovered(b.keys, coveredByFolder, c); err != nil {
		return err
	}
	if why := to.Warning(b.dir, b.Self()); why != "" {
		b.Log().Warn(why)
	}
	b.Log().Info("backup written and verified", slog.String("file", filepath.Join(to.Folder, name)), slog.Uint64("epoch", h.Epoch), slog.Int("keyShares", len(c.Shares)))
	return nil
}

// aside runs what a share on the network can hang, one at a time. Neither a node that is to end
// nor the word that something is wrong waits for it.
type aside struct{ left chan error } // of work that was not waited for to its end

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
		cause := err // its words alone: around them are names of files that are others with each try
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
