package node

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/journal"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// app is the ledger as consensus drives it. Readers get frozen views.
type app struct {
	state   *ledger.State // consensus alone works on it
	judges  *verifier
	history *history.Store   // told of every command; nil: nobody
	told    []history.Record // last
	strikes []config.SignedStrike
	trail   *trail
	archive *logArchive     // nil in offline tools
	journal *journal.Writer // nil in offline tools
	records *archive.Store  // what the ledger has archived; nil in a replay whose result is discarded
	log     *slog.Logger

	escrowUndone atomic.Uint64 // ledger time at which the liquidation of an escrow loan was last undone

	mu      sync.Mutex
	view    *ledger.State
	changed chan struct{} // closed and replaced when view is
}

var _ consensus.App = (*app)(nil)

func newApp(g ledger.Genesis, judges *verifier) (*app, error) {
	s, err := ledger.NewState(g)
	if err != nil {
		return nil, err
	}
	a := &app{state: s, judges: judges, changed: make(chan struct{}), log: slog.New(slog.DiscardHandler)}
	a.publish()
	return a, nil
}

func (a *app) publish() {
	v := a.state.Frozen()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.view = v
	close(a.changed)
	a.changed = make(chan struct{})
}

// now returns the present view and a channel that closes when there is a newer.
func (a *app) now() (*ledger.State, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.view, a.changed
}

// Check refuses what cannot be a command, and has its signatures judged while
// it is on its way.
func (a *app) Check(tx []byte) (attestation bool, err error) {
	v, _ := a.now()
	d := a.judges.expect(v, tx)
	if d.Err != nil {
		return false, d.Err
	}
	if d.Rules != nil && !v.Decides(d.Rules) {
		return false, errors.New("the protocol version change is not allowed or has too few votes")
	}
	return d.Intent == nil, nil
}

// arrived is told of commands before they are applied.
func (a *app) arrived(txs [][]byte) {
	v, _ := a.now()
	for _, tx := range txs {
		a.judges.expect(v, tx)
	}
}

func (a *app) Apply(txs [][]byte) ([]consensus.Result, error) {
	rs := make([]consensus.Result, len(txs))
	var told []history.Record
	recorder := history.NewRecorder(a.state.Frozen())
	for i, tx := range txs {
		if err := a.state.Beyond(tx); err != nil {
			return nil, err
		}
		a.trail.begins(a.state.Height+1, tx)
		var r ledger.Result
		archived := a.state.Archive
		epoch, strike := a.state.Epoch().Number, a.struck(tx)
		if strike != nil {
			r = a.state.Strike(tx)
		} else {
			d, _ := a.judges.decode(a.state, tx)
			r = a.state.ExecuteDecoded(tx, d, a.judges)
		}
		for _, text := range r.Panics {
			a.log.Error("a log entry triggered a bug in the ledger and was rolled back", slog.Uint64("height", r.Header.Height), slog.String("panic", text))
		}
		if undoesLiquidation(r) {
			a.escrowUndone.Store(a.state.Millis)
		}
		if r.Archived != nil { // before the state is published, so that no reader misses a record
			a.records.Add(archived, r.Archived, a.state.Millis)
		}
		rs[i] = consensus.Result{Header: r.Header, Code: r.Code}
		entry := logarchive.Entry{Header: r.Header, Command: tx, Strike: strike}
		a.archive.applied(a.state, entry, epoch)
		a.journal.Applied(entry, epoch)
		if a.history != nil {
			told = append(told, recorder.Record(a.state, r))
		}
	}
	a.trail.ends()
	a.publish()
	if a.history != nil {
		a.history.Applied(told...)
		a.told = told
	}
	return rs, nil
}

// undone has history forget what an earlier program of this node made of the commands from a
// height on. It was told already, and passed over, what the last ones gave now.
func (a *app) undone(from uint64) {
	if a.history != nil {
		a.history.Cut(from)
		a.history.Applied(a.told...)
	}
}

func (a *app) View() consensus.View {
	s := a.state
	v := consensus.View{Height: s.Height, Head: s.Head, Epoch: s.Epoch(), PlannedAt: s.PlannedAt, Rules: s.Needs()}
	if v.Epoch.Number > 0 { // before that time rests where the genesis says
		v.Millis = s.Millis
	}
	if o := s.Opening; o != nil {
		v.Opened = &consensus.Opened{Height: o.Height, Epoch: o.Epoch}
	}
	for _, m := range s.Followers() {
		v.Followers = append(v.Followers, m.ID)
	}
	return v
}

func (a *app) Snapshot() (consensus.Snapshot, error) {
	return snapshot{a.state.Frozen(), a.records}, nil
}

type snapshot struct {
	s       *ledger.State
	records *archive.Store
}

// Encode syncs the archive first, because no replay recreates a segment that precedes a snapshot.
func (s snapshot) Encode(w io.Writer) error {
	s.records.Sync()
	return s.s.Encode(w)
}

func (a *app) Decode(r io.Reader) (consensus.Body, error) {
	s, err := ledger.ReadState(r)
	if err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(r, make([]byte, 1)); err != io.EOF {
		return nil, errors.New("unexpected bytes after the ledger state")
	}
	if v, _ := a.now(); s.Cluster != v.Cluster { // Decode runs concurrently with Apply, which owns a.state
		return nil, errors.New("the snapshot belongs to another cluster")
	}
	return body{a, s}, nil
}

type body struct {
	a *app
	s *ledger.State
}

func (b body) Height() uint64    { return b.s.Height }
func (b body) Head() ledger.Hash { return b.s.Head }
func (b body) Epochs() ([]ledger.Epoch, []ledger.Certificate) {
	return b.s.Epochs, b.s.Flips
}

func (b body) Adopt() {
	b.a.state = b.s
	b.a.records.Adopt(b.s.Archive)
	b.a.publish()
}
