package logarchive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"time"
)

// segment is one file of the store. It holds records with consecutive heights.
type segment struct {
	first   uint64 // height
	created time.Time
	size    int64
}

// segmentName holds the first height and the time of creation, so that Open need not read old files.
const segmentName = "%020d-%d.pages"

func (s segment) name() string { return fmt.Sprintf(segmentName, s.first, s.created.Unix()) }

func parseSegment(name string) (s segment, ok bool) {
	var created int64
	_, err := fmt.Sscanf(name, segmentName, &s.first, &created)
	s.created = time.Unix(created, 0)
	return s, err == nil && s.name() == name
}

// record locates an encoded page. In the file, the page follows its length and its last height.
// It needs no checksum, because Decode follows the hashes from the commands to the certificate, and
// Zstandard's own checksum covers the signatures.
type record struct {
	start, end  int64
	first, last uint64
}

const recordPrefix = 4 + 8

func encodeRecord(p Page) ([]byte, error) {
	page, err := p.Encode()
	if err != nil {
		return nil, err
	}
	prefix := binary.BigEndian.AppendUint32(nil, uint32(len(page)))
	return append(binary.BigEndian.AppendUint64(prefix, p.Last()), page...), nil
}

// records yields the segment's records up to the first incomplete one.
func (s segment) records(f io.ReaderAt) iter.Seq[record] {
	return func(yield func(record) bool) {
		r := record{last: s.first - 1}
		for {
			var prefix [recordPrefix]byte
			if _, err := f.ReadAt(prefix[:], r.end); err != nil {
				return
			}
			length := int64(binary.BigEndian.Uint32(prefix[:]))
			r = record{start: r.end, end: r.end + recordPrefix + length, first: r.last + 1, last: binary.BigEndian.Uint64(prefix[4:])}
			if length > MaxPageBytes || r.end > s.size || r.last < r.first || !yield(r) {
				return
			}
		}
	}
}

// lastRecord returns the last intact record that ends below the given height.
func (s segment) lastRecord(f io.ReaderAt, below uint64) (record, Page, bool) {
	for _, r := range slices.Backward(slices.Collect(s.records(f))) {
		if r.last >= below {
			continue
		}
		if p, err := r.read(f); err == nil {
			return r, p, true
		}
	}
	return record{}, Page{}, false
}

func (r record) read(f io.ReaderAt) (Page, error) {
	b := make([]byte, r.end-r.start-recordPrefix)
	if _, err := f.ReadAt(b, r.start+recordPrefix); err != nil {
		return Page{}, err
	}
	p, err := Decode(b)
	if err == nil && (p.First() != r.first || p.Last() != r.last) {
		err = errMalformed
	}
	return p, err
}

// writeRecord writes b at the offset, and creates the file if necessary.
func writeRecord(path string, offset int64, b []byte, durable bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, offset)
	if err == nil && durable {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
