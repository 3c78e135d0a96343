package consensus

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
)

// Raft's transport decodes a message of any size before anybody can look at it, and one byte
// of MessagePack can become a hundred in memory. A frameLimit follows the encoding as a stream is
// read, and fails at a message with too many bytes or values.
const (
	maxMessage = 2 * maxRequest
	maxValues  = 16 * (maxAppendEntries + 4) // an entry has 13

	installSnapshotType = 2           // the byte before raft's InstallSnapshotRequest
	snapshotSilence     = time.Minute // how long a snapshot's stream may be idle
)

var errFrame = errors.New("raft message is too large or malformed")

// frameLimit scans what one stream brings: requests, each a type byte and one value, or responses,
// which are plain values.
type frameLimit struct {
	requests bool
	maxBytes uint64

	budget uint64 // bytes left for this message
	values uint64 // announced in this message so far
	open   uint64 // values that have not begun yet
	skip   uint64 // bytes left of a scalar
	digits int    // bytes left of a length
	length uint64
	each   uint64 // values for each unit of that length; 0 if it counts bytes
	extra  uint64 // bytes that follow beyond that length

	installs bool        // this message is an InstallSnapshotRequest
	raw      atomic.Bool // the rest of the stream is its snapshot
	answered atomic.Bool // that request was answered, which ends the stream
}

func (s *frameLimit) scan(b []byte) (failure error) {
	defer bounded.Contain(&failure)
	for len(b) > 0 && !s.raw.Load() {
		n := uint64(1)
		switch {
		case s.skip > 0:
			n = min(s.skip, uint64(len(b)))
			s.skip -= n
		case s.digits > 0:
			s.length = s.length<<8 | uint64(b[0])
			if s.digits--; s.digits == 0 {
				s.expect()
			}
		case s.open > 0:
			s.open--
			s.begin(b[0])
		default:
			s.budget, s.values, s.open = s.maxBytes, 1, 1
			if !s.requests {
				continue
			}
			s.installs = b[0] == installSnapshotType
		}
		if n+s.skip > s.budget || s.values > maxValues {
			return errFrame
		}
		b, s.budget = b[n:], s.budget-n
		if s.installs && s.open == 0 && s.skip == 0 && s.digits == 0 {
			s.raw.Store(true)
		}
	}
	return nil
}

// begin reads the first byte of a value, as the MessagePack specification defines it.
func (s *frameLimit) begin(b byte) {
	s.length, s.each, s.extra = 0, 0, 0
	switch {
	case b <= 0x7f || b >= 0xe0 || b >= 0xc0 && b <= 0xc3: // small integers, nil, booleans
	case b <= 0x8f: // short map
		s.length, s.each = uint64(b&0x0f), 2
	case b <= 0x9f: // short array
		s.length, s.each = uint64(b&0x0f), 1
	case b <= 0xbf: // short string
		s.length = uint64(b & 0x1f)
	case b <= 0xc6: // bytes
		s.digits = 1 << (b - 0xc4)
	case b <= 0xc9: // extension
		s.digits, s.extra = 1<<(b-0xc7), 1
	case b <= 0xd3: // floats and integers
		s.length = 1 << (b & 3)
	case b <= 0xd8: // extension of fixed size
		s.length = 1 + 1<<(b-0xd4)
	case b <= 0xdb: // string
		s.digits = 1 << (b - 0xd9)
	case b <= 0xdd: // array
		s.digits, s.each = 2<<(b-0xdc), 1
	default: // map
		s.digits, s.each = 2<<(b-0xde), 2
	}
	if s.digits == 0 {
		s.expect()
	}
}

// expect takes note of what a complete length announces.
func (s *frameLimit) expect() {
	if s.each == 0 {
		s.skip = s.length + s.extra
	}
	s.open += s.length * s.each
	s.values += s.length * s.each
}

// Read reads within the limits.
func (s *stream) Read(b []byte) (int, error) {
	if s.limit.answered.Load() {
		return 0, io.EOF
	}
	if s.limit.raw.Load() {
		if err := s.SetReadDeadline(time.Now().Add(snapshotSilence)); err != nil {
			return 0, err
		}
	}
	n, err := s.Conn.Read(b)
	if err := s.limit.scan(b[:n]); err != nil {
		s.l.c.log.Debug("closed a raft stream", "peer", s.RemoteAddr().String(), "reason", err)
		return 0, errors.Join(err, s.Close())
	}
	return n, err
}

// Write notes the answer to a snapshot. Raft would decode what follows as further requests,
// which are no longer scanned. An honest sender closes the stream there.
func (s *stream) Write(b []byte) (int, error) {
	s.limit.answered.Store(s.limit.raw.Load())
	return s.Conn.Write(b)
}
