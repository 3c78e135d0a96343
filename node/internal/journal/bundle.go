package journal

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/coffer-network/coffer/internal/memlimit"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// A bundle is this line, a snapshot, and encoded pages. Each page follows its length in four bytes,
// and a length of 0 ends the bundle.
const bundleMagic = "coffer/journal-export/1\n"

func writeBundle(w io.Writer, base snapshot, pages []logarchive.Page) error {
	out := bufio.NewWriter(w) // Flush returns the first error of any write.
	_, _ = out.WriteString(bundleMagic)
	if err := base.write(out); err != nil {
		return err
	}
	for _, p := range pages {
		b, err := p.Encode()
		if err != nil {
			return err
		}
		_, _ = out.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	}
	_, _ = out.Write(make([]byte, 4))
	return out.Flush()
}

// ReadExport verifies a bundle that Export wrote and that comes from an untrusted source. It returns
// the writable state at the bundle's end, whose head is certified, and the consecutive headers from
// the root's height, or from 1, to that end. It reads nothing beyond the bundle.
func ReadExport(r io.Reader, genesis ledger.Genesis) (*ledger.State, []ledger.Header, error) {
	limited := memlimit.NewReader(r)
	defer limited.Release()
	magic := make([]byte, len(bundleMagic))
	if _, err := io.ReadFull(limited, magic); err != nil || string(magic) != bundleMagic {
		return nil, nil, errors.Join(errors.New("the data is not the export of a journal"), err)
	}
	base, err := readSnapshot(limited, genesis)
	if err != nil {
		return nil, nil, fmt.Errorf("read the snapshot of the journal's export: %w", err)
	}
	h := newHistory(base)
	for {
		p, more, err := readPage(limited)
		if more {
			_, err = h.apply(&p)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("read the journal's export after height %d: %w", h.state.Height, err)
		}
		if !more {
			return h.state, h.headers, nil
		}
	}
}

func readPage(r *memlimit.Reader) (p logarchive.Page, ok bool, err error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil || size == 0 {
		return p, false, err
	}
	if size > logarchive.MaxPageBytes {
		return p, false, fmt.Errorf("a page of %d bytes exceeds the limit", size)
	}
	if err := r.Reserve(logarchive.MaxPageBytes); err != nil { // A few bytes can expand to a whole page.
		return p, false, err
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(r, b); err != nil {
		return p, false, err
	}
	p, err = logarchive.Decode(b)
	return p, err == nil, err
}
