package journal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/internal/objectstore"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Node is what a Writer needs from the running node. Its methods are called concurrently.
type Node interface {
	// Certified returns the newest certificate, and a verified state of its height or later.
	Certified() (ledger.Certificate, *ledger.State, bool)
	Header(height uint64) (ledger.Header, error)
	RaftPosition() (term, index uint64)
	// CanBackUp reports whether the node has an active key share that a backup would hold.
	CanBackUp() bool
}

// Config holds the dependencies of a Writer.
type Config struct {
	Node    Node
	Cluster ledger.Hash
	Member  ledger.MemberID
	Keys    *keystore.Keystore
	Records *archive.Store
	Log     *slog.Logger
	Metrics prometheus.Registerer
}

// Writer writes a running node's journal, and decides when the node may sign.
type Writer struct {
	cfg       Config
	openStore func(location, credentials string) (objectstore.Store, error) // Tests replace it.
	recorder  logarchive.Recorder
	wake      chan struct{}

	requests, writtenBytes prometheus.Counter
	waitSeconds            prometheus.Histogram

	mu          sync.Mutex
	progress    progress
	changed     chan struct{} // closed and replaced when progress is set
	wanted      uint64        // the greatest height for which a signer has waited
	snapshotErr error         // why the last routine snapshot or pruning failed
	defect      error         // why the last round of maintenance found the journal to be no witness
}

// progress is the result of a step.
type progress struct {
	through     uint64 // plans up to this height may be signed
	stored      uint64 // the journal has the log up to this height
	needsBackup bool   // a journal could not be marked closed, and no backup records that yet
	err         error

	open      bool  // the journal has an ID
	noWitness error // why the step found the journal to be no witness
}

// unlimited is each height of progress for a node without a journal.
const unlimited = math.MaxUint64

var errNeedsBackup = errors.New("the previous journal could not be marked closed, so a new backup must record its closure: run `coffer node backup`")

// NewWriter returns a Writer that lets nothing be signed until it runs.
func NewWriter(cfg Config) *Writer {
	metric := promauto.With(cfg.Metrics)
	w := &Writer{
		cfg: cfg, openStore: objectstore.Open, wake: make(chan struct{}, 1), changed: make(chan struct{}),
		requests:     metric.NewCounter(prometheus.CounterOpts{Name: "coffer_journal_requests_total", Help: "Reads, writes, listings and deletions in the journal."}),
		writtenBytes: metric.NewCounter(prometheus.CounterOpts{Name: "coffer_journal_written_bytes_total", Help: "Bytes written to the journal."}),
		waitSeconds:  metric.NewHistogram(prometheus.HistogramOpts{Name: "coffer_journal_wait_seconds", Help: "Time for which a certified plan waited for the journal."}),
	}
	failing := func(name, help string, why func() error) {
		metric.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			if why() != nil {
				return 1
			}
			return 0
		})
	}
	failing("coffer_journal_failing", "1 if the journal prevents this node from signing.", w.Err)
	failing("coffer_journal_snapshot_failing", "1 if the journal's last routine snapshot or pruning failed.", w.SnapshotErr)
	return w
}

// Applied records an entry and the epoch before it. It does no I/O. A nil Writer records nothing.
func (w *Writer) Applied(e logarchive.Entry, epoch uint64) {
	if w != nil {
		w.recorder.Applied(e, epoch)
	}
}

// Wait returns nil once the node may sign a plan of the given height, which must be certified.
func (w *Writer) Wait(ctx context.Context, height uint64) error {
	start := time.Now()
	for {
		w.mu.Lock()
		p, changed, higher := w.progress, w.changed, height > w.wanted
		w.wanted = max(w.wanted, height)
		w.mu.Unlock()
		if p.through >= height && w.obstacle(p) == nil {
			if p.through != unlimited {
				w.waitSeconds.Observe(time.Since(start).Seconds())
			}
			return nil
		}
		if higher {
			w.stepNow()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for the journal: %w", ctx.Err())
		}
	}
}

// Flush returns when the journal has the log up to a certified height, when it is failing, or when ctx ends.
// Unlike Wait, it does not permit a signature.
func (w *Writer) Flush(ctx context.Context, height uint64) {
	for first := true; ctx.Err() == nil; first = false {
		w.mu.Lock()
		p, changed := w.progress, w.changed
		w.mu.Unlock()
		if p.stored >= height || p.err != nil {
			return
		}
		if first {
			w.stepNow()
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (w *Writer) stepNow() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// obstacle exempts a new or restored node from the backup that records a closure. Such a node
// cannot sign payments, and must take part in a resharing before it can make a backup.
func (w *Writer) obstacle(p progress) error {
	if p.err == nil && p.needsBackup && w.cfg.Node.CanBackUp() {
		return errNeedsBackup
	}
	return p.err
}

// Err returns why the journal prevents the node from signing, or nil.
func (w *Writer) Err() error {
	w.mu.Lock()
	p := w.progress
	w.mu.Unlock()
	return w.obstacle(p)
}

// Public describes a result of Err without the journal's location, which the errors of storage contain.
func Public(err error) string {
	for _, known := range []error{errNoRoot, errNeedsBackup, errMissing, errForeign, errUnlisted} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	return "the journal is unreachable or full: the node's log has the cause, and says how to continue without it"
}

// SnapshotErr returns why the last routine snapshot failed, or nil. The node signs regardless.
func (w *Writer) SnapshotErr() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.snapshotErr
}

func (w *Writer) setSnapshotErr(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.snapshotErr = err
}

func (w *Writer) publish(p progress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.progress = p
	close(w.changed)
	w.changed = make(chan struct{})
}

// Run keeps the journal at a location until ctx ends. An empty location means that the node has no
// journal. After Run has returned, it may be called again with other settings.
func (w *Writer) Run(ctx context.Context, location, credentials string) {
	s := &session{Writer: w, location: location, credentials: credentials}
	defer s.stop()
	var reported error
	for {
		p := s.step(ctx)
		if ctx.Err() != nil {
			return
		}
		w.publish(p)
		reported = w.report(reported, w.obstacle(p))
		wake := w.wake
		if p.err != nil {
			wake = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-time.After(logarchive.FlushEvery):
		}
	}
}

// report logs err if it is of another kind than the previous one, and returns it.
func (w *Writer) report(previous, err error) error {
	switch {
	case (previous == nil) == (err == nil) && Public(previous) == Public(err):
	case err == nil:
		w.cfg.Log.Info("the journal no longer prevents signing")
	case errors.Is(err, errNoRoot), errors.Is(err, errNeedsBackup):
		w.cfg.Log.Warn("the journal prevents this node from signing", slog.Any("reason", err))
	default:
		w.cfg.Log.Error("cannot write the journal, so this node does not sign. To continue without it, remove journal from "+
			"[backup_to] in node.toml, then run coffer node reload and coffer node backup", slog.Any("err", err))
	}
	return err
}
