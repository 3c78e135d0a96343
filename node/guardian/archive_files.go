package guardian

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
)

const (
	archiveDir    = "archive"
	segmentSuffix = ".segment" // a link, named by the head that it leads to, so no other history replaces it

	hashBytes    = len(ledger.Hash{})
	maxLinkBytes = int64(hashBytes + ledger.MaxSegmentBytes)
)

// link is a segment with the archive's head before it, so the head after it suffices to verify it.
// Its encoding is the hash of the previous head, followed by the segment's encoding.
type link struct {
	previous ledger.ArchiveHead
	segment  *ledger.Segment
}

func (l link) head() ledger.ArchiveHead { return l.previous.Next(l.segment.Digest()) }

func (l link) encode() []byte { return slices.Concat(l.previous.Hash[:], ledger.Marshal(l.segment)) }

// decodeLink returns nil unless b is the link that leads to a head.
func decodeLink(b []byte, head ledger.ArchiveHead) *link {
	if len(b) < hashBytes {
		return nil
	}
	l := link{ledger.ArchiveHead{Segments: head.Segments - 1, Hash: ledger.Hash(b[:hashBytes])}, &ledger.Segment{}}
	if body := b[hashBytes:]; l.previous.Next(sha256.Sum256(body)) != head || bounded.Decode(ledger.Unmarshal, body, l.segment) != nil {
		return nil
	}
	return &l
}

func segmentPrefix(number uint64) string { return fmt.Sprintf("%020d-", number) }

func segmentName(head ledger.ArchiveHead) string {
	return segmentPrefix(head.Segments) + head.Hash.String() + segmentSuffix
}

func (g *Guardian) archiveFile(name string) string { return filepath.Join(g.at(archiveDir), name) }

// segmentNames lists the files with a prefix, oldest first.
func (g *Guardian) segmentNames(prefix string) (names []string, err error) {
	files, err := os.ReadDir(g.at(archiveDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		if strings.HasPrefix(f.Name(), prefix) && strings.HasSuffix(f.Name(), segmentSuffix) {
			names = append(names, f.Name())
		}
	}
	return names, nil
}

func (g *Guardian) writeArchived(name string, b []byte) error {
	if err := os.MkdirAll(g.at(archiveDir), 0o700); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(g.dir); err != nil {
		return err
	}
	return atomicfile.Write(g.archiveFile(name), b)
}

// readArchived returns nil for a file that cannot be read. The chain then shows what is missing.
func (g *Guardian) readArchived(name string) []byte {
	b, err := userfile.Read(g.archiveFile(name), userfile.MaxData)
	if err != nil {
		return nil
	}
	return b
}

func (g *Guardian) storedLink(head ledger.ArchiveHead) *link {
	return decodeLink(g.readArchived(segmentName(head)), head)
}

// storeLinks must be called before their log entries are stored, because a restart does not write them.
func (g *Guardian) storeLinks(links []link) error {
	for _, l := range links {
		if err := g.writeArchived(segmentName(l.head()), l.encode()); err != nil {
			return err
		}
	}
	return nil
}

// storedHeadBelow returns the head in the name of the newest file below a number, or the empty archive's head.
func (g *Guardian) storedHeadBelow(number uint64) (ledger.ArchiveHead, error) {
	names, err := g.segmentNames("")
	below, _ := slices.BinarySearch(names, segmentPrefix(number))
	for _, name := range slices.Backward(names[:below]) {
		var segments uint64
		var hash []byte
		if _, err := fmt.Sscanf(name, "%d-%x", &segments, &hash); err == nil && segments < number && len(hash) == hashBytes {
			return ledger.ArchiveHead{Segments: segments, Hash: ledger.Hash(hash)}, nil
		}
	}
	return ledger.ArchiveHead{}, err
}

// pruneArchive deletes the files below the oldest state that an order or Accept can still name.
func (g *Guardian) pruneArchive() error {
	if g.books == nil {
		return nil
	}
	oldest := min(g.audit.BaseHeights[0], g.books.Height)
	names, err := g.segmentNames("")
	if err != nil {
		return err
	}
	for _, name := range names {
		if name >= segmentPrefix(g.books.Archive.Segments+1) {
			break
		}
		var s ledger.Segment
		if b := g.readArchived(name); len(b) < hashBytes || ledger.Unmarshal(b[hashBytes:], &s) != nil {
			continue
		}
		if s.Height > oldest {
			break
		}
		if err := os.Remove(g.archiveFile(name)); err != nil {
			return err
		}
	}
	return nil
}
