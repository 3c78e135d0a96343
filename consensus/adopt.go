package consensus

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// If too few members still have their persisted approvals, the operators adopt one history and begin a new log with it
// (spec: consensus §6.6). Export writes what a stopped node holds, Replay applies that in an empty directory, and Begin
// makes the result the start of a new log:
//
//	node ──Export──► file ──Replay──► state at the end of its log ──(ledger: Quench)──► Begin
//
// All entries count, whether applied or not, as they do for a newly elected Raft leader. The new log's term is far
// above the old one's, so no old log is ever newer. A node that missed the decision catches up like any lagging member
// if its own log is part of the adopted history, and otherwise does not advance.
//
// The members keep their ServerIDs, because new ones would have to be communicated to newcomers.

// Holding describes the contents of a file that Export wrote.
type Holding struct {
	Cluster ledger.Hash     `cbor:"1,keyasint"`
	Self    ledger.MemberID `cbor:"2,keyasint"`
	Promise Promise         `cbor:"3,keyasint"`
	Term    uint64          `cbor:"4,keyasint"` // of the last entry
	Index   uint64          `cbor:"5,keyasint"`
	Height  uint64          `cbor:"8,keyasint"` // the height that the node had applied
	Head    ledger.Hash     `cbor:"9,keyasint"`

	Snapshot *heldSnapshot `cbor:"6,keyasint,omitempty"` // nil if the entries begin at 1
	About    []byte        `cbor:"7,keyasint,omitempty"` // defined by the caller

	// Unproven means that the snapshot came from another member and may be false. Only Export sets it.
	Unproven bool `cbor:"-"`
}

type heldSnapshot struct {
	Version   uint8  `cbor:"1,keyasint"`
	Index     uint64 `cbor:"2,keyasint"`
	Term      uint64 `cbor:"3,keyasint"`
	Conf      []byte `cbor:"4,keyasint"`
	ConfIndex uint64 `cbor:"5,keyasint"`
	Size      int64  `cbor:"6,keyasint"`
}

const (
	holdingMagic = "cofferhl"

	// adoptedTerms is the gap between the terms of an old log and its successor. It is more than isolated nodes can
	// have reached through elections.
	adoptedTerms = 1 << 32
	maxHeldEntry = 2 << 20
)

var errHolding = errors.New("not a complete history file")

// heldEntry precedes the data of each Raft entry. A zero heldEntry ends the file.
type heldEntry struct {
	Index, Term uint64
	Type        uint8
	Length      uint32
}

// Export writes the contents of cfg.Dir and cfg.Log, which nothing else may be using. It also needs cfg.Self,
// cfg.Cluster, cfg.Promises, and cfg.App at genesis.
func Export(cfg Config, about []byte, w io.Writer) (Holding, error) {
	h := Holding{Cluster: cfg.Cluster, Self: cfg.Self, About: about}
	c := still(cfg)
	defer c.cancel()
	if err := c.openFiles(); err != nil {
		return h, err
	}
	defer c.chain.close()
	if err := c.snaps.checkIndex(); err != nil { // A false index would pass for the longest history.
		return h, err
	}
	at, err := c.guard.position()
	if err != nil {
		return h, err
	}
	h.Promise, h.Term, h.Index = c.promise, at.LastTerm, at.LastIndex
	h.Promise.Verdicts = nil
	if h.Height, h.Head, err = c.chain.newest(); err != nil {
		return h, err
	}

	var state io.ReadCloser
	first := uint64(1)
	if list, err := c.snaps.List(); err != nil {
		return h, err
	} else if len(list) > 0 {
		var m *raft.SnapshotMeta
		if m, state, err = c.snaps.Open(list[0].ID); err != nil {
			return h, err
		}
		defer state.Close()
		h.Snapshot = &heldSnapshot{Version: uint8(m.Version), Index: m.Index, Term: m.Term,
			Conf: raft.EncodeConfiguration(m.Configuration), ConfIndex: m.ConfigurationIndex, Size: m.Size}
		first, h.Unproven = m.Index+1, c.snaps.unproven(m.Index) != 0
	}
	sum := sha256.New()
	out := bufio.NewWriterSize(io.MultiWriter(w, sum), 1<<20)
	if err := WriteHolding(out, h); err != nil {
		return h, err
	}
	if state != nil {
		if n, err := io.Copy(out, state); err != nil || n != h.Snapshot.Size {
			return h, fmt.Errorf("write %d of %d bytes of the snapshot: %w", n, h.Snapshot.Size, err)
		}
	}
	for i := first; i <= h.Index; i++ {
		var l raft.Log
		if err := c.cfg.Log.GetLog(i, &l); err != nil {
			return h, fmt.Errorf("read entry %d: %w", i, err)
		}
		e := heldEntry{l.Index, l.Term, uint8(l.Type), uint32(len(l.Data))}
		if err := errors.Join(binary.Write(out, binary.BigEndian, e), write(out, l.Data)); err != nil {
			return h, err
		}
	}
	if err := errors.Join(binary.Write(out, binary.BigEndian, heldEntry{}), out.Flush()); err != nil {
		return h, err
	}
	return h, write(w, sum.Sum(nil))
}

func write(w io.Writer, b []byte) error {
	_, err := w.Write(b)
	return err
}

// WriteHolding writes the description with which a history file begins.
func WriteHolding(w io.Writer, h Holding) error {
	return write(w, frame(holdingMagic, firstFormat, ledger.Marshal(h)))
}

// ReadHolding reads the description at the start of a file that Export wrote.
func ReadHolding(r io.Reader) (h Holding, err error) {
	b, _, err := readFrame(r, holdingMagic)
	if err != nil {
		return h, fmt.Errorf("%w: %w", errHolding, err)
	}
	if err := ledger.Unmarshal(b, &h); err != nil {
		return h, fmt.Errorf("%w: %w", errHolding, err)
	}
	return h, nil
}

// Replayed is a history that has been replayed to its end.
type Replayed struct {
	Holding
	c     *Consensus
	taken uint64 // height of the snapshot, whose state was not computed here

	promises PromiseStore // the node's own, which only Begin touches
	mark     MarkStore
}

// Replay applies a file that Export wrote to cfg.Dir, which must be empty, and cfg.App, which must be at genesis. If
// seen is not nil, it receives the state after the snapshot, and the state and commands of each entry. An error from it
// ends the replay. The caller must close the result.
func Replay(cfg Config, file io.Reader, seen func(v View, txs [][]byte) error) (_ *Replayed, err error) {
	sum := sha256.New()
	whole := bufio.NewReaderSize(file, 1<<20)
	r := io.TeeReader(whole, sum)
	h, err := ReadHolding(r)
	if err != nil {
		return nil, err
	}
	if h.Cluster != cfg.Cluster {
		return nil, fmt.Errorf("%w: it belongs to cluster %s", errHolding, h.Cluster)
	}
	if seen == nil {
		seen = func(View, [][]byte) error { return nil }
	}
	p, err := newReplayed(cfg, h)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			p.Close()
		}
	}()
	c := p.c
	next := uint64(1)
	if s := h.Snapshot; s != nil {
		if next = s.Index + 1; s.Size < 0 || next == 0 {
			return nil, errHolding
		}
		if err := c.takeHeld(*s, io.LimitReader(r, s.Size)); err != nil {
			return nil, fmt.Errorf("restore the snapshot: %w", err)
		}
		p.taken = c.Height()
		if err := seen(c.cfg.App.View(), nil); err != nil {
			return nil, err
		}
	}
	for ; ; next++ {
		var e heldEntry
		if err := binary.Read(r, binary.BigEndian, &e); err != nil {
			return nil, fmt.Errorf("%w: %w", errHolding, err)
		}
		if e == (heldEntry{}) {
			break
		}
		if e.Index != next || e.Length > maxHeldEntry {
			return nil, fmt.Errorf("%w: entry %d of %d bytes, want entry %d", errHolding, e.Index, e.Length, next)
		}
		data := make([]byte, e.Length)
		if _, err := io.ReadFull(r, data); err != nil {
			return nil, fmt.Errorf("%w: %w", errHolding, err)
		}
		if raft.LogType(e.Type) != raft.LogCommand {
			continue
		}
		txs := commands(data)
		if _, err := c.apply(e.Index, txs); err != nil {
			return nil, fmt.Errorf("apply entry %d: %w", e.Index, err)
		}
		if err := seen(c.cfg.App.View(), txs); err != nil {
			return nil, err
		}
	}
	want, got := sum.Sum(nil), make([]byte, sha256.Size)
	if _, err := io.ReadFull(whole, got); err != nil || !bytes.Equal(got, want) || next != h.Index+1 {
		return nil, fmt.Errorf("%w: it was truncated or modified", errHolding)
	}
	if err := p.checkPosition(); err != nil {
		return nil, err
	}
	return p, nil
}

func newReplayed(cfg Config, h Holding) (*Replayed, error) {
	p := &Replayed{Holding: h, promises: cfg.Promises, mark: cfg.Mark}
	cfg.Promises, cfg.Mark = blank{}, blank{}
	p.c = still(cfg)
	if err := p.c.openFiles(); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Resume is Replay for a certified history that the caller has verified without a Raft log. cfg.App must hold its final
// state, and headers must lead to that state from its last root, or from the genesis.
func Resume(cfg Config, h Holding, headers []ledger.Header) (*Replayed, error) {
	if len(headers) == 0 {
		return nil, errHolding
	}
	p, err := newReplayed(cfg, h)
	if err != nil {
		return nil, err
	}
	p.c.chain.begin(headers[0].Height-1, headers[0].Prev)
	if err = p.c.chain.append(headers); err == nil {
		err = p.c.arrive(h.Index, true)
	}
	if err == nil {
		err = p.checkPosition()
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// checkPosition rejects an index that leaves the new log too little room below the limit of checkIndex. No certificate
// covers the index.
func (p *Replayed) checkPosition() error {
	if height := p.c.Height(); p.Index > height && p.Index-height > maxEntriesWithoutCommand/2 {
		return fmt.Errorf("%w: entry %d at height %d", ErrFalseIndex, p.Index, height)
	}
	return nil
}

// takeHeld installs a snapshot as if a leader had sent it.
func (c *Consensus) takeHeld(s heldSnapshot, r io.Reader) error {
	conf, err := decodeConfiguration(s.Conf)
	if err != nil {
		return err
	}
	to, err := c.snaps.Create(raft.SnapshotVersion(s.Version), s.Index, lowered(s.Term), conf, s.ConfIndex, nil)
	if err != nil {
		return err
	}
	if _, err := io.Copy(to, r); err != nil {
		return errors.Join(err, to.Cancel())
	}
	if err := to.Close(); err != nil {
		return err
	}
	if err := c.snaps.checkIndex(); err != nil {
		return err
	}
	_, state, err := c.snaps.Open(to.ID())
	if err != nil {
		return err
	}
	defer state.Close()
	return c.restore(state)
}

// Head returns the head of the history at a height.
func (p *Replayed) Head(height uint64) (ledger.Hash, error) { return p.c.chain.headAt(height) }

// Header returns the header of the history at a height.
func (p *Replayed) Header(height uint64) (ledger.Header, error) { return p.c.chain.header(height) }

// Proves reports whether a head that the caller trusts proves the replayed state. It does if it
// is on this history and covers a state root that the replay computed after the snapshot.
func (p *Replayed) Proves(trusted Checkpoint) bool {
	head, err := p.Head(trusted.Height)
	if err != nil || head != trusted.Head {
		return false
	}
	rootHeight, _, err := p.c.chain.rootAt(trusted.Height)
	return err == nil && rootHeight > p.taken
}

// Begin starts a new log from the replayed state, to which the caller has applied the command of header, and which cert
// certifies. It returns the log's first term. The voters are the current epoch's members.
//
// It replaces the node's persisted approval by the certified head, and its mark by the new log's. The caller must
// therefore make sure that the old log never starts again, and that the node has not run on the new one yet.
func (p *Replayed) Begin(header ledger.Header, cert ledger.Certificate) (term uint64, err error) {
	c := p.c
	index := p.Index + 1
	term = lowered(p.Term) + adoptedTerms
	promise := Promise{Epoch: c.now().Epoch.Number, Members: cert.Approval.Members, Height: header.Height - 1, Head: header.Prev, Term: term, Index: index}
	if err := c.chain.append([]ledger.Header{header}); err != nil {
		return 0, err
	}
	if err := c.advance(index); err != nil {
		return 0, err
	}
	c.unproven.Store(0) // The state's root is certified.
	var conf raft.Configuration
	for _, m := range c.now().Epoch.Members {
		conf.Servers = append(conf.Servers, raft.Server{ID: serverID(m.ID), Address: raft.ServerAddress(c.cfg.Address(m.ID))})
	}
	state, err := c.cfg.App.Snapshot()
	if err != nil {
		return 0, err
	}
	to, err := c.snaps.Create(raft.SnapshotVersionMax, index, term, conf, index, nil)
	if err != nil {
		return 0, err
	}
	at := c.now()
	if err := to.(*sink).persist(&fsmSnapshot{state: state, height: at.Height, head: at.Head, rules: at.Rules, certificate: &cert}); err != nil {
		return 0, errors.Join(err, to.Cancel())
	}
	if err := to.Close(); err != nil {
		return 0, err
	}
	return term, p.supersede(promise)
}

// supersede ties the keystore to the new log, which begins at the term and index of promise.
// The node's current term does not fall below one in which it may have voted.
func (p *Replayed) supersede(promise Promise) error {
	old, err := loadMark(p.mark)
	if err != nil {
		return err
	}
	if !possibleTerm(old.Term) {
		old.Term = unusedTerm()
	}
	mark := raftMark{Term: max(old.Term, promise.Term), LastTerm: promise.Term, LastIndex: promise.Index}
	if err := enterTerm(p.c.cfg.Log, mark.Term); err != nil {
		return err
	}
	if err := p.promises.SavePromise(ledger.Marshal(promise)); err != nil {
		return fmt.Errorf("persist the approval: %w", err)
	}
	if err := p.mark.SaveRaftMark(ledger.Marshal(mark)); err != nil {
		return fmt.Errorf("save the Raft position in the keystore: %w", err)
	}
	return nil
}

// Close releases cfg.Dir and cfg.Log.
func (p *Replayed) Close() {
	p.c.cancel()
	if p.c.chain != nil {
		p.c.chain.close()
	}
}

// blank is a keystore without a persisted approval or a mark.
type blank struct{}

func (blank) LastPromise() ([]byte, error)  { return nil, nil }
func (blank) SavePromise([]byte) error      { return nil }
func (blank) LastRaftMark() ([]byte, error) { return nil, nil }
func (blank) SaveRaftMark([]byte) error     { return nil }
