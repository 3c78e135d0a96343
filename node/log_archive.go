package node

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/recovery"
)

// archiveMarginMiB is how far above low_mib the archive begins to shrink, so that the next
// snapshot does not make the node reject its clients.
const archiveMarginMiB = 256

// logArchive keeps the certified log for guardians. No failure of it stops the node.
type logArchive struct {
	dir  string
	view func() *ledger.State
	log  *slog.Logger

	flushJournal func(ctx context.Context, height uint64)

	recorder logarchive.Recorder
	store    atomic.Pointer[logarchive.Store] // nil until the directory could be read

	// These belong to the goroutine of run.
	certified uint64 // the newest certified height at the previous step
	failing   bool
}

// certificates is the part of consensus that the archive needs.
type certificates interface {
	Certificate(minHeight uint64) (ledger.Certificate, bool)
	StrongCertificate() (ledger.Certificate, bool)
	RootCertificate(height uint64) (ledger.Certificate, bool)
}

// guarded reports whether guardians may be following s. Former guardians still can slash the bonds
// that were locked for them, and would take honest payouts for theft if the log ended. Former escrow
// guardians still serve their escrows, and sign a collection only if they find it in the log.
func guarded(s *ledger.State) bool {
	return len(s.Params.Guardians) > 0 || s.Vouchers.Len() > 0 || len(s.Params.EscrowGuardians) > 0 || s.EscrowWakes.Len() > 0
}

// applied records an entry that led to s, and the epoch before it. A nil archive records nothing.
func (a *logArchive) applied(s *ledger.State, e logarchive.Entry, epoch uint64) {
	if a != nil && guarded(s) {
		a.recorder.Applied(e, epoch)
	}
}

// resume records the entries with which a complete recovery ended the previous log of the node in dir.
func (a *logArchive) resume(dir string) {
	tail, err := recovery.Resume(dir)
	a.report(err)
	for _, e := range tail {
		a.recorder.Applied(e.Entry, e.Epoch)
	}
}

func (a *logArchive) run(ctx context.Context, certs certificates, disk *room) {
	tick := time.NewTicker(logarchive.FlushEvery)
	defer tick.Stop()
	for {
		a.report(a.step(ctx, certs, disk))
		if !worker.Wait(ctx, tick.C) {
			return
		}
	}
}

// step stores the newly certified entries and prunes the archive.
func (a *logArchive) step(ctx context.Context, certs certificates, disk *room) (err error) {
	store := a.store.Load()
	if store == nil {
		if store, err = logarchive.Open(a.dir); err != nil {
			return err
		}
		a.store.Store(store)
	}
	// The free space was measured before this step's write, so the size must be too.
	budget := disk.archiveBudget(store.Status().Bytes)
	if c, ok := certs.Certificate(0); ok {
		// Guardians without chain nodes need strong certificates, but a slow member must not delay the log.
		// A certified entry thus waits for at most two steps and the journal, which the guardian's archiveLag relies on.
		strong, ok := certs.StrongCertificate()
		previous := a.certified
		a.certified = c.Approval.Height
		if ok && strong.Approval.Height > previous {
			c = strong
		}
		a.awaitJournal(ctx, c.Approval.Height)
		err = a.flush(store, certs, c)
	}
	return errors.Join(err, store.Prune(budget))
}

// flush stores the entries that c covers. Guardians need a certificate of the last regular state root, and an extra
// root may have followed it since the previous step, so a page ends with that certificate first.
func (a *logArchive) flush(store *logarchive.Store, certs certificates, c ledger.Certificate) error {
	v := a.view()
	if regular, ok := certs.RootCertificate(v.Rooting.Regular); ok && v.Rooting.Regular <= c.Approval.RootHeight {
		store.EndPagesAtRoot(v.Rooting.Regular)
		if v.Rooting.Regular < c.Approval.RootHeight {
			if err := a.recorder.Flush(store, regular, v); err != nil {
				return err
			}
		}
	}
	return a.recorder.Flush(store, c, v)
}

// awaitJournal keeps guardians from reading entries that a recovery from the journal would drop, after which they would
// see two histories. The wait is limited, because guardians take a payout for theft if they cannot read its plan.
func (a *logArchive) awaitJournal(ctx context.Context, height uint64) {
	ctx, cancel := context.WithTimeout(ctx, logarchive.FlushEvery)
	defer cancel()
	a.flushJournal(ctx, height)
}

func (a *logArchive) report(err error) {
	switch {
	case err != nil && !a.failing:
		a.log.Error("cannot write the log archive: guardians cannot follow this node until that is fixed", slog.Any("err", err))
	case err == nil && a.failing:
		a.log.Info("the log archive works again")
	}
	a.failing = err != nil
}

// ReadEncoded implements api.LogArchive.
func (a *logArchive) ReadEncoded(from uint64) ([]byte, error) {
	store := a.store.Load()
	switch {
	case !guarded(a.view()) && (store == nil || store.Status().Last == 0):
		return nil, logarchive.ErrNoLog
	case store == nil:
		return nil, logarchive.ErrBusy
	}
	return store.ReadEncoded(from)
}

// archiveBudget returns how many bytes the log archive may take, given that it takes used now.
func (r *room) archiveBudget(used int64) int64 {
	limits := r.limits.Load()
	spare := int64(min(r.bytes.Load(), 1<<62)) - int64(limits.LowMiB+archiveMarginMiB)*config.MiB
	return min(int64(limits.LogMiB)*config.MiB, used+spare)
}
