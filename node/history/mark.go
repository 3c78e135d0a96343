package history

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
)

// markPath is the file with the last applied log index and with since. Most commands have no record, and a restart
// must not take them for a gap.
func (s *Store) markPath() string { return filepath.Join(s.cfg.Dir, "mark") }

// coveredPath is the file with the last applied log index and that of the last record. It is separate from the mark,
// because earlier releases accept only a mark of two numbers after a rollback.
func (s *Store) coveredPath() string { return s.markPath() + ".covered" }

// readMark returns zeros unless the disk has all records that the mark covers. At worst, that shows a false gap.
func (s *Store) readMark() (last, since uint64) {
	last, since, _ = readPair(s.markPath()) // An unusable file yields zeros.
	upTo, record, err := readPair(s.coveredPath())
	if !errors.Is(err, os.ErrNotExist) && (upTo < last || record > s.written) {
		return 0, 0
	}
	return last, since
}

// writeMark does not sync. The checksums detect a torn write.
func (s *Store) writeMark(last, since uint64) error {
	if err := os.WriteFile(s.coveredPath(), encodeMark(last, s.written), 0o600); err != nil {
		return err
	}
	return os.WriteFile(s.markPath(), encodeMark(last, since), 0o600)
}

func readPair(path string) (first, second uint64, err error) {
	b, err := os.ReadFile(path)
	if err != nil || len(b) != 20 || crc32.Checksum(b[:16], castagnoli) != binary.BigEndian.Uint32(b[16:]) {
		return 0, 0, errors.Join(err, errDamaged)
	}
	return binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), nil
}

func encodeMark(first, second uint64) []byte {
	b := binary.BigEndian.AppendUint64(nil, first)
	b = binary.BigEndian.AppendUint64(b, second)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}
