package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/coffer-network/coffer/ledger"
)

// The file of a segment has these parts. All integers are big-endian.
//
//	header  the segment's number (8), link (64) and time (8), the body's length, and the counts of records and rows (4 each)
//	body    the canonical encoding of the segment, whose SHA-256 is the digest
//	table   for each record, its offset in the body, its length and its checksum (4 each)
//	rows    for each key, its shard (2), its value (8) and the position of its record in the table (2)
//	tail    the checksum of the header and the rows (4)
//
// The table and the rows follow from the body. A start reads only the header, the rows and the tail.
const (
	headerBytes = 8 + linkBytes + 8 + 3*4
	entryBytes  = 3 * 4
	rowBytes    = 2 + 8 + 2

	// maxRecords is what a row can address. A segment has 4,096 records and the rest of one batch.
	maxRecords = 1 << 16
)

var (
	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("the file is damaged")
)

type header struct {
	link
	number              uint64
	millis              uint64 // the ledger time of archiving; 0 for a fetched segment, because no digest covers it
	body, records, rows uint32
}

// file is a segment whose rows are in the index.
type file struct {
	header
	first uint32 // the place of its first record
	image []byte // its contents, until they are on disk; guarded by Store.mu

	verified atomic.Bool // the body on disk has matched the digest
}

// pathOf puts a thousand files into each directory, because replacing a file lists its directory.
func pathOf(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%04d", number/1000), fmt.Sprintf("%07d.seg", number))
}

// checksum depends on the digest, so that a record of another segment with the same number fails it.
func (h header) checksum(record []byte) uint32 {
	return crc32.Update(be.Uint32(h.digest[:]), castagnoli, record)
}

// encode returns the contents of a segment's file, and the part of them that holds the rows.
func encode(previous ledger.Hash, g *ledger.Segment, millis uint64) (h header, image, rows []byte) {
	body := ledger.Marshal(g)
	h = header{link: link{previous, sha256.Sum256(body)}, number: g.Number, millis: millis, body: uint32(len(body))}
	var table []byte
	offset := 0
	add := func(record any, keys ...key) {
		b := ledger.Marshal(record)
		offset += bytes.Index(body[offset:], b) // The body contains the records' own encodings, in this order.
		table = be.AppendUint32(be.AppendUint32(be.AppendUint32(table, uint32(offset)), uint32(len(b))), h.checksum(b))
		for _, k := range keys {
			rows = be.AppendUint16(be.AppendUint64(be.AppendUint16(rows, k.shard), k.value), uint16(h.records))
			h.rows++
		}
		offset += len(b)
		h.records++
	}
	for _, in := range g.Inflows {
		add(in, depositKey(in.ID), groupOf(depositsByAccount, in.Account).at(in.Millis))
	}
	transactions := map[uint64][]key{} // by batch, which takes one row for all of its payouts
	for _, o := range g.Outflows {
		if k := groupOf(batchesByTransaction, o.TxID); o.TxID != "" && !slices.Contains(transactions[o.Batch], k) {
			transactions[o.Batch] = append(transactions[o.Batch], k)
		}
		switch {
		case o.Return != nil:
			add(o, numberKey(payoutsByID, o.ID), groupOf(returnsByAccount, o.Return.Account).at(o.Created))
		case o.Account == "":
			add(o, numberKey(payoutsByID, o.ID))
		default:
			add(o, numberKey(payoutsByID, o.ID), groupOf(payoutsByAccount, o.Account).at(o.Created))
		}
	}
	for _, b := range g.Batches {
		add(b, append(transactions[b.ID], numberKey(batchesByID, b.ID))...)
	}
	head := be.AppendUint64(h.appendTo(be.AppendUint64(nil, h.number)), h.millis)
	head = be.AppendUint32(be.AppendUint32(be.AppendUint32(head, h.body), h.records), h.rows)
	tail := be.AppendUint32(nil, crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, rows))
	return h, bytes.Join([][]byte{head, body, table, rows, tail}, nil), rows
}

func readAt(r io.ReaderAt, offset, length uint32) ([]byte, error) {
	b := make([]byte, length)
	_, err := r.ReadAt(b, int64(offset))
	return b, err
}

// readHeader returns the header, whose sizes are bounded but not verified, and its checksum.
func readHeader(r io.ReaderAt) (header, uint32, error) {
	b, err := readAt(r, 0, headerBytes)
	if err != nil {
		return header{}, 0, err
	}
	rest := b[8+linkBytes:]
	h := header{parseLink(b[8:]), be.Uint64(b), be.Uint64(rest), be.Uint32(rest[8:]), be.Uint32(rest[12:]), be.Uint32(rest[16:])}
	if h.body > ledger.MaxSegmentBytes || h.records > maxRecords || h.rows > 3*h.records {
		return header{}, 0, errDamaged
	}
	return h, crc32.Checksum(b, castagnoli), nil
}

// readRows returns the verified header and rows.
func readRows(r io.ReaderAt) (header, []byte, error) {
	h, sum, err := readHeader(r)
	if err != nil {
		return h, nil, err
	}
	b, err := readAt(r, headerBytes+h.body+h.records*entryBytes, h.rows*rowBytes+4)
	if err != nil {
		return h, nil, err
	}
	rows := b[:len(b)-4]
	if crc32.Update(sum, castagnoli, rows) != be.Uint32(b[len(rows):]) {
		return h, nil, errDamaged
	}
	return h, rows, nil
}

// readBody returns the body if it has the given digest.
func readBody(r io.ReaderAt, digest ledger.Hash) ([]byte, error) {
	h, _, err := readHeader(r)
	if err != nil {
		return nil, err
	}
	body, err := readAt(r, headerBytes, h.body)
	if err == nil && sha256.Sum256(body) != digest {
		err = errDamaged
	}
	return body, err
}

// readRecord returns the encoding of the record at a position in the table.
func (h header) readRecord(r io.ReaderAt, position uint32) ([]byte, error) {
	entry, err := readAt(r, headerBytes+h.body+position*entryBytes, entryBytes)
	if err != nil {
		return nil, err
	}
	offset, length := be.Uint32(entry), be.Uint32(entry[4:])
	if length == 0 || length > h.body || offset > h.body-length {
		return nil, errDamaged
	}
	b, err := readAt(r, headerBytes+offset, length)
	if err == nil && h.checksum(b) != be.Uint32(entry[8:]) {
		err = errDamaged
	}
	return b, err
}
