package logarchive

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
)

// An encoded page is the magic line followed by these fields, compressed with Zstandard. Numbers
// are unsigned varints, and "bytes" are a length followed by that many bytes.
//
//	first height, previous head (32)
//	count, entries:      command (bytes), result (32), root (bytes), count, strike signatures (32+64)
//	count, links:        command hash (32), result (32), root (bytes)
//	count, activations:  CBOR (bytes)
//	certificate:         CBOR (bytes)
//
// The other fields of the headers are recomputed, which saves 64 incompressible bytes per entry.
// The lists are not CBOR, so that each count is checked against its own limit before allocation.
const (
	magic = "coffer/log/1\n"

	hashBytes      = len(ledger.Hash{})
	signatureBytes = 32 + 64
	maxCBORBytes   = 16 << 10 // an epoch and a certificate of ledger.MaxMembers need under 4 KiB

	// MaxPageBytes bounds an encoded page, compressed or not. The limits of a page add up to 18.2 MiB.
	MaxPageBytes = 20 << 20
)

var (
	compressor = sync.OnceValues(func() (*zstd.Encoder, error) {
		return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(2), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	})
	decompressor = sync.OnceValues(func() (*zstd.Decoder, error) {
		return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(MaxPageBytes))
	})

	errMalformed = errors.New("the log page is malformed")
)

// Encode returns the page as it is stored and served.
func (p Page) Encode() ([]byte, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	b := binary.AppendUvarint(nil, p.First())
	b = append(b, p.Entries[0].Header.Prev[:]...)
	b = binary.AppendUvarint(b, uint64(len(p.Entries)))
	for _, e := range p.Entries {
		b = appendOutcome(appendBytes(b, e.Command), e.Header)
		b = binary.AppendUvarint(b, uint64(len(e.Strike)))
		for _, s := range e.Strike {
			b = append(append(b, s.Member[:]...), s.Sig[:]...)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(p.Links)))
	for _, h := range p.Links {
		b = appendOutcome(append(b, h.Command[:]...), h)
	}
	b = binary.AppendUvarint(b, uint64(len(p.Activations)))
	for _, a := range p.Activations {
		b = appendBytes(b, ledger.Marshal(a))
	}
	return compress(appendBytes(b, ledger.Marshal(p.Certificate)))
}

func compress(fields []byte) ([]byte, error) {
	z, err := compressor()
	if err != nil {
		return nil, err
	}
	return z.EncodeAll(fields, []byte(magic)), nil
}

func appendBytes(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func appendOutcome(b []byte, h ledger.Header) []byte {
	b = append(b, h.Result[:]...)
	if h.Root == (ledger.Hash{}) {
		return appendBytes(b, nil)
	}
	return appendBytes(b, h.Root[:])
}

// Decode reads an encoded page from an untrusted source. The page's hashes lead to the head that
// its certificate names, but no signature has been checked.
func Decode(encoded []byte) (_ Page, failure error) {
	defer bounded.Contain(&failure)
	compressed, ok := bytes.CutPrefix(encoded, []byte(magic))
	if !ok {
		return Page{}, errors.New("the data is not a log page in a known format")
	}
	z, err := decompressor()
	if err != nil {
		return Page{}, err
	}
	fields, err := z.DecodeAll(compressed, nil)
	if err != nil {
		return Page{}, fmt.Errorf("%w: %w", errMalformed, err)
	}
	d := decoder{rest: fields}
	p := d.page()
	if d.failed || len(d.rest) > 0 {
		return Page{}, errMalformed
	}
	if err := p.check(); err != nil {
		return Page{}, err
	}
	return p, nil
}

// decoder reads fields. After a failure it returns zero values.
type decoder struct {
	rest   []byte
	failed bool
	height uint64      // of the next header
	head   ledger.Hash // of the previous header
}

func (d *decoder) page() (p Page) {
	d.height = d.number(1 << 62)
	d.head = d.hash()
	for n := d.number(MaxEntries); n > 0 && !d.failed; n-- {
		e := Entry{Command: d.take(int(d.number(MaxEntryBytes)))}
		e.Header = d.header(sha256.Sum256(e.Command))
		for range d.number(maxStrikeSignatures) {
			s := ledger.MemberSig{Member: ledger.MemberID(d.hash())}
			copy(s.Sig[:], d.take(len(s.Sig)))
			e.Strike = append(e.Strike, s)
		}
		p.Entries = append(p.Entries, e)
	}
	for n := d.number(MaxLinks); n > 0 && !d.failed; n-- {
		p.Links = append(p.Links, d.header(d.hash()))
	}
	for range d.number(maxActivations) {
		var a Activation
		d.cbor(&a)
		p.Activations = append(p.Activations, a)
	}
	d.cbor(&p.Certificate)
	return p
}

func (d *decoder) header(command ledger.Hash) ledger.Header {
	h := ledger.Header{Height: d.height, Prev: d.head, Command: command, Result: d.hash()}
	copy(h.Root[:], d.take(int(d.number(uint64(hashBytes)))))
	d.height, d.head = d.height+1, h.Head()
	return h
}

func (d *decoder) number(limit uint64) uint64 {
	v, n := binary.Uvarint(d.rest)
	if d.failed = d.failed || n <= 0 || v > limit; d.failed {
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) take(n int) []byte {
	if d.failed = d.failed || n > len(d.rest); d.failed {
		return nil
	}
	field := d.rest[:n:n]
	d.rest = d.rest[n:]
	return field
}

func (d *decoder) hash() (h ledger.Hash) {
	copy(h[:], d.take(hashBytes))
	return h
}

func (d *decoder) cbor(v any) {
	field := d.take(int(d.number(maxCBORBytes)))
	d.failed = d.failed || ledger.Unmarshal(field, v) != nil
}
