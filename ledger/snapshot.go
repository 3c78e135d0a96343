package ledger

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/coffer-network/coffer/internal/cborshape"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A state as a stream: frames of a length and CBOR. The first is the state
// without its accounts and addresses, then come the addresses of ours, chunkRows
// in a frame, then the accounts, each frame until they are chunkRows or
// chunkBytes or all, and a length of 0 ends it. Equal states are equal bytes, and
// neither side holds all accounts a second time.
//
// From protocol version 4 on, the first frame also lacks the large tables and the tombstones. Each of them
// follows the accounts as a section: frames of encoded rows that end with the row that reaches chunkBytes,
// and a length of 0.

const (
	chunkRows = 1024
	// chunkBytes of packed accounts end a frame, so that no frame is above
	// maxChunk however much accounts hold: a largest one has 16 controllers and
	// answers, a position and a note in each pool, 32 deposits: some 10 kB.
	chunkBytes = 1 << 20
	maxChunk   = 4 << 20
	// maxUnconvertedChunk replaces maxChunk for accounts until all are converted to rules
	// version 3. Older rules keep every destination that refused a payout within a day:
	// 49 bytes a second, or 4.2 MB, for each node whose API accepts the account's requests.
	maxUnconvertedChunk = 128 << 20
	// maxFrame bounds what is read as everything but accounts and addresses.
	maxFrame = 1 << 30
)

// chunkMode decodes one frame of rows.
var chunkMode = storage.NewDecoder(chunkRows)

// Encode writes the state. s must not change meanwhile.
func (s *State) Encode(w io.Writer) error {
	if err := writeFrame(w, Marshal(bare(s))); err != nil {
		return err
	}
	chunk, size := make([]storage.PackedRow, 0, chunkRows), 0
	for r := range s.Watched.rw.PackedRows() {
		if chunk = append(chunk, r); len(chunk) == chunkRows {
			if err := writeFrame(w, Marshal(chunk)); err != nil {
				return err
			}
			chunk = chunk[:0]
		}
	}
	if len(chunk) > 0 {
		if err := writeFrame(w, Marshal(chunk)); err != nil {
			return err
		}
		chunk = chunk[:0]
	}
	for r := range s.Accounts.rw.PackedRows() {
		chunk, size = append(chunk, r), size+len(r.Packed)
		if fullChunk(len(chunk), size) {
			if err := writeFrame(w, Marshal(chunk)); err != nil {
				return err
			}
			chunk, size = chunk[:0], 0
		}
	}
	if len(chunk) > 0 {
		if err := writeFrame(w, Marshal(chunk)); err != nil {
			return err
		}
	}
	if err := writeFrame(w, nil); err != nil || !s.Has(core.TableDigests) {
		return err
	}
	for _, t := range largeTables(s) {
		if err := writeSection(w, t.Encoded()); err != nil {
			return err
		}
	}
	return writeSection(w, s.Tombstones.rw.Encoded())
}

func writeSection(w io.Writer, rows iter.Seq[[]byte]) error {
	var frame []byte
	for row := range rows {
		if frame = append(frame, row...); len(frame) >= chunkBytes {
			if err := writeFrame(w, frame); err != nil {
				return err
			}
			frame = frame[:0]
		}
	}
	if len(frame) > 0 {
		if err := writeFrame(w, frame); err != nil {
			return err
		}
	}
	return writeFrame(w, nil)
}

// readSection passes each row of a section to add, which returns what follows the row.
func readSection(r io.Reader, add func([]byte) ([]byte, error)) error {
	for last := false; ; {
		frame, err := readFrame(r, maxUnconvertedChunk)
		if err != nil || len(frame) == 0 {
			return err
		}
		for rest := frame; len(rest) > 0; {
			if last || len(frame)-len(rest) >= chunkBytes {
				return fmt.Errorf("%w: a frame of rows ends too early or too late", ErrNotCanonical)
			}
			if rest, err = add(rest); err != nil {
				return err
			}
		}
		last = len(frame) < chunkBytes
	}
}

// readSections reads what follows the accounts.
func readSections(r io.Reader, s *State) error {
	if !s.Has(core.TableDigests) {
		return nil
	}
	for _, t := range largeTables(s) {
		if t.Len() > 0 {
			return errors.New("the first frame has rows of a large table")
		}
		if err := readSection(r, t.Append); err != nil {
			return err
		}
	}
	s.Inflows.rw.Reindex()
	s.Outflows.rw.Reindex()
	return s.Tombstones.rw.Fill(func(add func([]byte) ([]byte, error)) error { return readSection(r, add) })
}

// fullChunk says that a frame of so many accounts, packed in so many bytes, ends.
func fullChunk(rows, bytes int) bool { return rows == chunkRows || bytes >= chunkBytes }

// ReadState reads what Encode wrote, and no byte further. It refuses what is
// not the one form of a state that hangs together.
//
// A snapshot may be a traitor's. What checking it stumbles over is therefore a
// refusal, not the end of the process.
//
// If r has a method Reserve(bytes uint64) error, ReadState passes it an estimate of the memory that each
// frame needs before decoding the frame, and stops at its first error.
func ReadState(r io.Reader) (s *State, err error) {
	defer func() {
		if p := recover(); p != nil {
			s, err = nil, fmt.Errorf("read state: %w: %v", errState, p)
		}
	}()
	s, err = readState(r)
	if err == nil {
		err = s.admit()
	}
	if err != nil {
		return nil, fmt.Errorf("read state: %w", err)
	}
	return s, nil
}

var errState = errors.New("the ledger state is inconsistent")

func readState(r io.Reader) (*State, error) {
	b, err := readFrame(r, maxFrame)
	if err != nil {
		return nil, err
	}
	s := new(State)
	if err := Unmarshal(b, s); err != nil {
		return nil, err
	}
	if !KnowsRules(s.Needs()) { // A later version may lay out the rest differently.
		return nil, &RulesError{Needs: s.Needs()}
	}
	if s.Accounts.Len() > 0 {
		return nil, errors.New("accounts in the first frame")
	}
	if s.Watched.rw.Rows.Count > 0 {
		return nil, errors.New("addresses in the first frame")
	}
	if err := s.Watched.rw.Fill(func(w *custody.Watches) error { return readWatches(r, w, s.Watched.rw.N) }); err != nil {
		return nil, err
	}
	l := lending.NewAccountLoading(&s.Accounts.rw)
	most := uint32(maxChunk)
	if s.Version < 3 || s.Converting != nil {
		most = maxUnconvertedChunk
	}
	for last := false; ; {
		b, err := readFrame(r, most)
		if err != nil {
			return nil, err
		}
		if len(b) == 0 {
			l.Done()
			return s, readSections(r, s)
		}
		var chunk []storage.PackedRow
		if err := storage.UnmarshalWith(chunkMode, b, &chunk); err != nil {
			return nil, err
		}
		size := 0
		for i, r := range chunk {
			if fullChunk(i, size) {
				return nil, fmt.Errorf("%w: a frame continues after %d accounts of %d bytes", ErrNotCanonical, i, size)
			}
			size += len(r.Packed)
		}
		if last || len(chunk) == 0 {
			return nil, fmt.Errorf("%w: a frame of %d accounts", ErrNotCanonical, len(chunk))
		}
		last = !fullChunk(len(chunk), size)
		if err := l.Add(chunk); err != nil {
			return nil, err
		}
	}
}

// readWatches reads frames until there are n addresses.
func readWatches(r io.Reader, w *custody.Watches, n uint64) error {
	for w.N < n {
		b, err := readFrame(r, maxChunk)
		if err != nil {
			return err
		}
		var chunk []storage.PackedRow
		if err := storage.UnmarshalWith(chunkMode, b, &chunk); err != nil {
			return err
		}
		if want := min(n-w.N, chunkRows); uint64(len(chunk)) != want {
			return fmt.Errorf("%w: a frame of %d addresses, want %d", ErrNotCanonical, len(chunk), want)
		}
		if err := w.Load(chunk); err != nil {
			return err
		}
	}
	return nil
}

func writeFrame(w io.Writer, b []byte) error {
	if _, err := w.Write(binary.BigEndian.AppendUint32(nil, uint32(len(b)))); err != nil {
		return err
	}
	_, err := w.Write(b)
	return err
}

func readFrame(r io.Reader, most uint32) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, fmt.Errorf("length of a frame: %w", err)
	}
	n := binary.BigEndian.Uint32(length[:])
	if n > most {
		return nil, fmt.Errorf("a frame of %d bytes, at most %d", n, most)
	}
	// Reading takes more than twice a frame's size, so a frame that is too long to decode is refused unread.
	budget, limited := r.(interface{ Reserve(uint64) error })
	if limited {
		if err := budget.Reserve(frameCopies * uint64(n)); err != nil {
			return nil, fmt.Errorf("a frame of %d bytes: %w", n, err)
		}
	}
	b, err := io.ReadAll(io.LimitReader(r, int64(n))) // takes no room for bytes that are only promised
	if err == nil && len(b) < int(n) {
		err = io.ErrUnexpectedEOF
	}
	if limited && err == nil {
		err = budget.Reserve(frameMemory(b))
	}
	if err != nil {
		return nil, fmt.Errorf("a frame of %d bytes: %w", n, err)
	}
	return b, nil
}

// itemBytes bounds the memory for one CBOR item, or for one byte of a packed row. TestDecodedSize checks
// it for the types of the state.
const itemBytes = 64

// frameCopies allows for a frame's strings, and for the second encoding that proves the frame canonical.
const frameCopies = 4

// frameMemory estimates the memory that decoding a frame needs, in bytes. It allows for the frame's copies, for every
// item, and for unpacking one row at a time.
func frameMemory(frame []byte) uint64 {
	items, longest := cborshape.Count(frame)
	return frameCopies*uint64(len(frame)) + itemBytes*(items+longest)
}
