package consensus

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
)

// sink writes one snapshot: this node's own by persist, another's by Write. All
// checks come before Close makes it the newest on disk, as raft restores only
// after that (spec: consensus §5.3, R6).
type sink struct {
	store *snapshots
	id    string
	index uint64
	file  *os.File
	meta  fileMeta

	// Of a snapshot that is installed: Write feeds receive.
	pipe     *io.PipeWriter
	received chan error
	headers  *os.File

	whole  bool // everything checked
	closed bool
}

func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	id := fmt.Sprintf("%020d-%020d", index, term)
	f, err := os.Create(s.path(id) + ".tmp")
	if err != nil {
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	if _, err := f.Seek(metaPage, io.SeekStart); err != nil {
		f.Close()
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	return &sink{store: s, id: id, index: index, file: f, meta: fileMeta{
		Version: uint8(version), Term: term, Conf: raft.EncodeConfiguration(conf), ConfIndex: confIndex,
	}}, nil
}

func (k *sink) ID() string { return k.id }

// own reports whether the snapshot is of this node's state and not received from another member.
func (k *sink) own() bool { return k.pipe == nil }

// persist writes this node's own state.
func (k *sink) persist(s *fsmSnapshot) error {
	hash := sha256.New()
	buf := bufio.NewWriterSize(k.file, 1<<20)
	n := &counter{w: io.MultiWriter(buf, hash)}
	if err := encode(s.state, n); err != nil {
		return k.failed(fmt.Errorf("encode snapshot: %w", err))
	}
	if err := buf.Flush(); err != nil {
		return k.failed(fmt.Errorf("write snapshot: %w", err))
	}
	// The file's headers are the chain's: they must be as durable as it.
	if err := k.store.c.chain.sync(); err != nil {
		return k.failed(fmt.Errorf("write snapshot: %w", err))
	}
	k.meta.Stream = streamHead{Cluster: k.store.c.cfg.Cluster, Height: s.height, Head: s.head, Index: k.index,
		Length: n.n, SHA256: ledger.Hash(hash.Sum(nil))}
	if s.rules > ledger.FirstRules {
		k.meta.Stream.Rules = s.rules
	}
	var err error
	if k.meta.Stream.Cut, err = k.store.c.cut(s); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	k.meta.Unproven = k.store.c.unproven.Load()
	k.whole = true
	return nil
}

// encode turns a panic into an error. Every node holds the same state, so a panic here would
// stop all of them, and again after each restart.
func encode(state Snapshot, w io.Writer) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return state.Encode(w)
}

type counter struct {
	w io.Writer
	n uint64
}

func (c *counter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += uint64(n)
	return n, err
}

// Write takes the stream of another member's snapshot.
func (k *sink) Write(b []byte) (int, error) {
	if k.pipe == nil {
		r, w := io.Pipe()
		k.pipe, k.received = w, make(chan error, 1)
		go func() {
			err := k.receive(r)
			r.CloseWithError(errors.Join(err, io.ErrClosedPipe)) // what comes later is refused
			k.received <- err
		}()
	}
	if err := k.store.c.roomForSnapshot(); err != nil {
		return 0, err
	}
	return k.pipe.Write(b)
}

func (k *sink) receive(r io.Reader) (failure error) {
	defer bounded.Contain(&failure)
	c := k.store.c
	s, err := readPrefix(r, c.cfg.Cluster)
	if err != nil {
		return err
	}
	if s.Index != k.index {
		return fmt.Errorf("%w: its raft index is %d, but %d was announced", errSnapshot, s.Index, k.index)
	}
	if c.stillApplying() {
		return errApplying
	}
	if err := (fileMeta{Stream: s}).checkIndex(); err != nil {
		return fmt.Errorf("%w: %w", errSnapshot, err)
	}
	at, promise := c.now(), c.Promise()
	if s.Height < max(at.Height, 1) { // Consensus.unproven cannot mark a state of height 0
		c.disagrees()
		return fmt.Errorf("%w: its height is %d, but this node has applied height %d", errSnapshot, s.Height, at.Height)
	}
	if k.headers, err = os.Create(k.store.headersPath(k.id) + ".tmp"); err != nil {
		return err
	}
	w := bufio.NewWriterSize(k.headers, 1<<20)
	start, startHead := s.start()
	// Beside the file lies what the chain has not, or will not have where it is cut.
	k.meta.HeadersFrom = at.Height + 1
	if s.Cut != nil || c.chain.kept() > 0 {
		k.meta.HeadersFrom = start + 1
	}
	fits := func(height uint64, head ledger.Hash) error {
		switch {
		case height == at.Height && head != at.Head:
			c.disagrees()
			return fmt.Errorf("%w: its history differs from the one that this node applied at height %d", errSnapshot, height)
		case height == promise.Height && height > at.Height && head != promise.Head && !c.cfg.off.ancestry:
			c.disputed.Store(true)
			return fmt.Errorf("%w: its history differs from the one that this node approved at height %d, so the node first replays its own log to that height", errSnapshot, height)
		}
		return nil
	}
	if err := errors.Join(fits(start, startHead), c.pinned(start, startHead)); err != nil {
		return err
	}
	head, err := walk(r, start, startHead, s.Height, func(hs []ledger.Header) error {
		if err := c.against(hs); err != nil {
			return fmt.Errorf("%w: %w", errSnapshot, err)
		}
		for _, h := range hs {
			if err := fits(h.Height, h.Head()); err != nil {
				return err
			}
			if h.Height >= k.meta.HeadersFrom {
				if _, err := w.Write(encodeHeader(nil, h)); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if head != s.Head {
		return fmt.Errorf("%w: its headers end at a different head", errSnapshot)
	}
	q := question{position{s.Height, s.Head, s.Index, k.meta.Term}, k.meta.Conf}
	if err := k.store.corroborateEarly(q, at.Epoch); err != nil {
		return err
	}
	buf := bufio.NewWriterSize(k.file, 1<<20)
	body, err := decodeBody(io.TeeReader(r, buf), s, c.decodeUntrusted)
	if err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if err := c.trustEpochs(body, s.Cut, c.headIn(at.Height, s, k.meta.HeadersFrom, k.headers)); err != nil {
		return fmt.Errorf("%w: %w", errSnapshot, err)
	}
	if err := k.trustServers(body); err != nil {
		return fmt.Errorf("%w: %w", errSnapshot, err)
	}
	if n, err := r.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		return fmt.Errorf("%w: unexpected bytes after its end", errSnapshot)
	}
	if c.raft != nil { // else operators chose this history for a quench
		epochs, _ := body.Epochs()
		if err := c.keepsVoters(k.meta.Conf, epochs); err != nil {
			return err
		}
		if err := c.corroborate(q, epochs[len(epochs)-1]); err != nil {
			return err
		}
	}
	// The headers that are not beside the file are the chain's, and must be as durable as the file.
	if err := c.chain.sync(); err != nil {
		return err
	}
	k.meta.Stream, k.meta.Unproven = s, s.Height
	if k.meta.HeadersFrom > s.Height {
		k.meta.HeadersFrom = 0
	}
	k.whole = true
	return buf.Flush()
}

// corroborateEarly asks the members that this node knows about a snapshot before its body is decoded.
// They may all have been replaced, which only the body can show. A node whose log has not grown for
// insistFor therefore goes on without them. The members of the snapshot's own epoch are asked in any case.
func (s *snapshots) corroborateEarly(q question, known ledger.Epoch) error {
	if s.c.raft == nil {
		return nil
	}
	err := s.c.corroborate(q, known)
	if err == nil {
		return nil
	}
	last := s.c.fence.lastIndex()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.uncorroborated.lastIndex != last {
		s.uncorroborated = offer{last, time.Now()}
	}
	if time.Since(s.uncorroborated.since) < insistFor {
		return err
	}
	return nil
}

// trustServers checks the configuration that comes with another member's snapshot
// against the state in it: whoever votes must have been a member of an epoch, since
// one that has just lost its seat may still be there. Others get the log and no
// more, whoever they are.
func (k *sink) trustServers(b Body) error {
	conf, err := decodeConfiguration(k.meta.Conf)
	if err != nil {
		return err
	}
	epochs, _ := b.Epochs()
	for m := range voters(conf) {
		if !slices.ContainsFunc(epochs, func(e ledger.Epoch) bool { return e.Has(m) }) {
			return fmt.Errorf("%w: %s is a voter but was never a member", errConfiguration, m)
		}
	}
	return nil
}

// Close makes the snapshot the newest, or fails and leaves nothing.
func (k *sink) Close() error {
	if k.closed {
		return nil
	}
	if k.pipe != nil {
		k.pipe.Close()
		if err := <-k.received; err != nil {
			return errors.Join(fmt.Errorf("receive snapshot: %w", err), k.discard())
		}
	}
	if !k.whole {
		return errors.Join(fmt.Errorf("%w: incomplete", errSnapshot), k.discard())
	}
	if g := k.store.c.guard; !k.own() && k.store.c.raft != nil {
		// The snapshot replaces a log that may end in a later term. The lower mark comes first, so
		// that the directory does not look older than the keystore after a crash.
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.mark.LastTerm > k.meta.Term && !g.again.Load() {
			if err := g.saveMark(raftMark{Term: g.mark.Term}); err != nil {
				return errors.Join(g.must("install snapshot", err), k.discard())
			}
		}
	}
	if err := k.finish(); err != nil {
		return errors.Join(k.failed(fmt.Errorf("store snapshot: %w", err)), k.discard())
	}
	k.closed = true
	k.store.add(snapshotFile{k.id, k.meta})
	k.store.failures.reset()
	if k.own() {
		if err := k.store.trim(); err != nil { // the snapshot is whole all the same
			k.store.log.Warn("cannot prune old headers from disk", "reason", err)
		}
	}
	return nil
}

func (k *sink) finish() error {
	body := ledger.Marshal(k.meta)
	sum := sha256.Sum256(body)
	page := append(frame(fileMagic, k.meta.Stream.format(), body), sum[:]...)
	if len(page) > metaPage {
		return fmt.Errorf("metadata of %d bytes, at most %d", len(page), metaPage)
	}
	if _, err := k.file.WriteAt(page, 0); err != nil {
		return err
	}
	if k.headers != nil {
		if err := errors.Join(k.headers.Sync(), k.headers.Close()); err != nil {
			return err
		}
	}
	if err := errors.Join(k.file.Sync(), k.file.Close()); err != nil {
		return err
	}
	if err := k.readBack(); err != nil {
		return fmt.Errorf("it cannot be read back, so the older snapshots and the log are kept: %w", err)
	}
	if k.headers != nil {
		if err := os.Rename(k.headers.Name(), k.store.headersPath(k.id)); err != nil {
			return err
		}
	}
	return atomicfile.Rename(k.file.Name(), k.store.path(k.id))
}

// Cancel drops the snapshot.
func (k *sink) Cancel() error {
	if k.closed {
		return nil
	}
	if k.pipe != nil {
		k.pipe.CloseWithError(errors.New("snapshot canceled"))
		<-k.received
	}
	return k.discard()
}

func (k *sink) discard() error {
	k.closed = true
	for _, f := range []*os.File{k.file, k.headers} {
		if f != nil {
			f.Close()
			if err := os.Remove(f.Name()); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
