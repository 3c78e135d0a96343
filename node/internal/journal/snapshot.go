package journal

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/memlimit"
	"github.com/coffer-network/coffer/ledger"
)

// maxSnapshotBytes is the largest object that S3 accepts in one request.
const maxSnapshotBytes = 5 << 30

// snapshot is a state from which a replay can begin. At height 0, it has only the state.
type snapshot struct {
	state       *ledger.State // as its root covers it
	certificate ledger.Certificate
	headers     []ledger.Header // from the root's height to the certificate's, which proves the first one
}

// raftPosition precedes a snapshot in its object. No certificate covers it.
type raftPosition struct{ Term, Index uint64 }

func genesisSnapshot(g ledger.Genesis) (snapshot, error) {
	s, err := ledger.NewState(g)
	if err != nil {
		return snapshot{}, err
	}
	return snapshot{state: s.Frozen()}, nil
}

// certifiedSnapshot returns the snapshot at the last root of s, if c certifies that root. A root
// needs a certificate of its own epoch, so after an activation it is the activation's.
func certifiedSnapshot(s *ledger.State, c ledger.Certificate, header func(uint64) (ledger.Header, error)) (snapshot, bool) {
	state, err := s.BooksUnder(c)
	if err != nil {
		return snapshot{}, false
	}
	if root := c.Approval.Root; c.Approval.Epoch != state.Epoch().Number && len(s.Flips) > len(state.Flips) {
		if c = s.Flips[len(state.Flips)]; c.Approval.Root != root {
			return snapshot{}, false
		}
	}
	snap := snapshot{state: state, certificate: c}
	for height := state.Height; height <= c.Approval.Height; height++ {
		h, err := header(height)
		if err != nil {
			return snapshot{}, false
		}
		snap.headers = append(snap.headers, h)
	}
	return snap, true
}

func (s snapshot) head() ledger.Hash {
	if len(s.headers) == 0 {
		return s.state.Head
	}
	return s.headers[0].Head()
}

func (s snapshot) object(series string) object {
	return object{kindSnapshot, series, s.state.Height, s.state.Height, s.state.Millis, s.head()}
}

// resume returns a state that can execute the next entry, and the header that led to it, if any.
func (s snapshot) resume() (*ledger.State, []ledger.Header) {
	if len(s.headers) == 0 {
		return s.state.View(), nil
	}
	return s.state.Resume(s.headers[0].Root, s.head()), s.headers[:1:1]
}

// write encodes the number of headers and, unless that is 0, the headers and the certified state.
func (s snapshot) write(w io.Writer) error {
	if err := binary.Write(w, binary.BigEndian, uint16(len(s.headers))); err != nil || len(s.headers) == 0 {
		return err
	}
	if err := binary.Write(w, binary.BigEndian, s.headers); err != nil {
		return err
	}
	return ledger.WriteBooks(w, s.state, s.certificate)
}

// readSnapshot decodes and verifies a snapshot from an untrusted source.
func readSnapshot(r *memlimit.Reader, g ledger.Genesis) (s snapshot, err error) {
	var count uint16 // There is a root at least every ledger.RootInterval heights.
	if err := binary.Read(r, binary.BigEndian, &count); err != nil {
		return s, err
	}
	if count == 0 {
		return genesisSnapshot(g)
	}
	s.headers = make([]ledger.Header, count)
	if err := binary.Read(r, binary.BigEndian, s.headers); err != nil {
		return s, err
	}
	if s.state, s.certificate, err = ledger.ReadCertifiedBooks(r, g.Hash()); err != nil {
		return s, err
	}
	head := s.state.Head // of the previous height
	for i, h := range s.headers {
		if h.Prev != head || h.Height != s.state.Height+uint64(i) {
			return s, errors.New("the snapshot's headers are not consecutive")
		}
		head = h.Head()
	}
	if a := s.certificate.Approval; head != a.Head || s.headers[0].Root != a.Root {
		return s, errors.New("the snapshot's headers do not match its certificate")
	}
	return s, nil
}

// putSnapshot stores a snapshot, reads it back and verifies it. It returns the object's size.
func (d destination) putSnapshot(ctx context.Context, o object, s snapshot, at raftPosition) (int64, error) {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // The level is valid.
	if err := errors.Join(binary.Write(z, binary.BigEndian, at), s.write(z), z.Close()); err != nil {
		return 0, err
	}
	size := int64(b.Len())
	if err := d.put(ctx, o.name(), b.Bytes()); err != nil {
		return 0, err
	}
	_, _, err := d.getSnapshot(ctx, o, s.state.Genesis, size+1)
	return size, err
}

func (d destination) getSnapshot(ctx context.Context, o object, g ledger.Genesis, limit int64) (s snapshot, at raftPosition, err error) {
	defer bounded.Contain(&err)
	err = d.read(ctx, o.name(), limit, func(b []byte) error {
		z, err := gzip.NewReader(bytes.NewReader(b))
		if err != nil {
			return err
		}
		r := memlimit.NewReader(bufio.NewReader(z))
		defer r.Release()
		if err := binary.Read(r, binary.BigEndian, &at); err != nil {
			return err
		}
		if s, err = readSnapshot(r, g); err != nil {
			return err
		}
		if s.object(o.series) != o {
			return fmt.Errorf("it holds another snapshot, of height %d", s.state.Height)
		}
		_, err = io.Copy(io.Discard, r) // The checksum is at the end.
		return err
	})
	return s, at, err
}
