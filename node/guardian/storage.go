package guardian

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// Names of the files that belong to the replay.
const (
	logDir           = "log"
	closingLogDir    = "log.closing"         // the log below a snapshot that has stopped advancing
	replayedFile     = "replayed"            // the newest root, while it is ahead of the guardian's snapshot
	hourFile         = "books-hour"          // an earlier snapshot, from which recent roots are recomputed
	previousHourFile = "books-previous-hour" // the predecessor of hourFile
	offeredFile      = "books-offered"       // a snapshot from beyond a gap, which waits for Accept
	auditFile        = "audit.json"
	lockFile         = "lock"
)

const (
	// baseInterval is the time between the two snapshots from which roots are recomputed. An order names a root at most
	// ten minutes below the guardian's snapshot. A day-old base would make each signer replay two million entries.
	baseInterval = time.Hour
	// closingLag is how far the guardian's snapshot may trail the replay before the log below it is set aside.
	closingLag = 10 * time.Minute
	lockPoll   = 50 * time.Millisecond
)

// lock gives this process the directory until unlock is called, and loads what other processes have
// changed. It lets Accept and a single Look run beside a watcher.
func (g *Guardian) lock(ctx context.Context) (unlock func(), err error) {
	f, err := os.OpenFile(g.at(lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = f.Close() } // Nothing was written to it.
	for {
		if err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
			break
		}
		select {
		case <-time.After(lockPoll):
		case <-ctx.Done():
			unlock()
			return nil, fmt.Errorf("wait for another command that uses %s: %w", g.dir, ctx.Err())
		}
	}
	if err == nil {
		err = g.reload()
	}
	if err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

func (g *Guardian) reload() error {
	b, err := os.ReadFile(g.at(auditFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if bytes.Equal(b, g.auditBytes) {
		return nil
	}
	return g.openReplica()
}

func (g *Guardian) openLog() error {
	store, err := logarchive.Open(g.at(logDir))
	if err != nil {
		return err
	}
	store.Durable = true
	g.log.Store(store)
	return nil
}

func (g *Guardian) readSnapshot(name string) (snapshot, error) {
	f, err := os.Open(g.at(name))
	if err != nil {
		return snapshot{}, err
	}
	defer f.Close()
	state, cert, err := ledger.ReadCertifiedBooks(bufio.NewReader(f), g.Genesis)
	if err != nil {
		return snapshot{}, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return snapshot{state, cert}, nil
}

func (g *Guardian) writeSnapshot(name string, s snapshot) error {
	var b bytes.Buffer
	if err := ledger.WriteBooks(&b, s.state, s.cert); err != nil {
		return err
	}
	return atomicfile.Write(g.at(name), b.Bytes())
}

// keep stores a snapshot as the guardian's snapshot.
func (g *Guardian) keep(s snapshot) error {
	if err := g.writeSnapshot(booksFile, s); err != nil {
		return err
	}
	g.books, g.cert = s.state, s.cert
	for len(g.candidates) > 0 && g.candidates[0].state.Height <= s.state.Height {
		g.candidates = g.candidates[1:]
	}
	if ledgerTime(s.state).Sub(g.audit.BaseTime) < baseInterval {
		return nil
	}
	if err := os.Rename(g.at(hourFile), g.at(previousHourFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	g.audit.BaseTime, g.audit.BaseHeights = ledgerTime(s.state), [2]uint64{g.audit.BaseHeights[1], s.state.Height}
	return g.writeSnapshot(hourFile, s)
}

// saveReplica stores what a restart needs beside the log. The audit comes first: a stored root
// must never be ahead of the record of the facts that are still to be checked below it.
func (g *Guardian) saveReplica() error {
	if err := g.writeAudit(); err != nil {
		return err
	}
	if newest := g.newestRoot(); len(g.candidates) > 0 && newest.root() != g.stored {
		if err := g.writeSnapshot(replayedFile, newest); err != nil {
			return err
		}
		g.stored = newest.root()
	}
	if len(g.candidates) == 0 {
		g.stored = ledger.Hash{}
		if err := os.RemoveAll(g.at(replayedFile)); err != nil {
			return err
		}
	}
	if err := g.setAsideClosingLog(); err != nil {
		return err
	}
	if err := g.pruneArchive(); err != nil {
		return err
	}
	return g.log.Load().Prune(logarchive.DefaultMiB << 20)
}

// snapshotHasStopped reports whether the guardian's snapshot, which must exist, may be the one from which claims are paid.
func (g *Guardian) snapshotHasStopped() bool {
	_, err := os.Stat(g.at(theftFile))
	return err == nil || ledgerTime(g.latest()).Sub(ledgerTime(g.books)) >= closingLag
}

// setAsideClosingLog protects the log from being pruned below a snapshot that has stopped advancing. Orders
// can name an ancestor of that snapshot for as long as claims are paid.
func (g *Guardian) setAsideClosingLog() error {
	if g.books == nil {
		return nil
	}
	if !g.snapshotHasStopped() {
		return os.RemoveAll(g.at(closingLogDir))
	}
	closing, err := logarchive.Open(g.at(closingLogDir))
	if err != nil {
		return err
	}
	closing.Durable = true
	for from := max(closing.Status().Last, g.audit.BaseHeights[0]) + 1; from <= g.books.Height; {
		p, err := g.log.Load().Read(from)
		var gap *logarchive.PrunedError
		switch {
		case errors.As(err, &gap) && gap.Next > from:
			from = gap.Next
			continue
		case errors.Is(err, logarchive.ErrNothingNew):
			return nil
		case err != nil:
			return err
		}
		if err := closing.Append(p); err != nil {
			return err
		}
		from = p.Last() + 1
	}
	return nil
}

// storedPage reads the log from a height on, wherever the guardian still has it.
func (g *Guardian) storedPage(from uint64) (logarchive.Page, error) {
	if p, err := g.log.Load().Read(from); err == nil {
		return p, nil
	}
	closing, err := logarchive.Open(g.at(closingLogDir))
	if err != nil {
		return logarchive.Page{}, err
	}
	return closing.Read(from)
}
