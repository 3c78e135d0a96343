package archive

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// link is one step of the hash chain: the hash of the head before a segment, and the segment's digest.
// A link is found by the hash that it leads to, so a forged or damaged one is never used. Each link is
// in its segment's file and also in a file of its own, so that the loss of either does not cut off older segments.
type link struct{ previous, digest ledger.Hash }

const (
	linkBytes = 2 * 32
	linksFile = "links" // append-only, in no particular order
)

func parseLink(b []byte) link { return link{ledger.Hash(b[:32]), ledger.Hash(b[32:linkBytes])} }

func (l link) appendTo(b []byte) []byte { return append(append(b, l.previous[:]...), l.digest[:]...) }

func (l link) hash() ledger.Hash { return ledger.ArchiveHead{Hash: l.previous}.Next(l.digest).Hash }

// chain is the part of the hash chain that the known links connect to the head.
type chain struct {
	links  map[ledger.Hash]link
	head   ledger.ArchiveHead
	base   ledger.ArchiveHead // the oldest head that they lead back to
	hashes []ledger.Hash      // of the heads after base, oldest first
}

// follow makes head the end of the chain.
func (c *chain) follow(head ledger.ArchiveHead) {
	c.head, c.base, c.hashes = head, head, nil
	for l, ok := c.links[head.Hash]; ok && c.base.Segments > 0; l, ok = c.links[l.previous] {
		c.hashes = append(c.hashes, c.base.Hash)
		c.base = ledger.ArchiveHead{Segments: c.base.Segments - 1, Hash: l.previous}
	}
	slices.Reverse(c.hashes)
}

// linkOf returns the link of a segment, if the chain reaches it.
func (c *chain) linkOf(number uint64) (link, bool) {
	if number <= c.base.Segments || number > c.head.Segments {
		return link{}, false
	}
	return c.links[c.hashes[number-c.base.Segments-1]], true
}

// contains reports whether the chain passes through a head.
func (c *chain) contains(head ledger.ArchiveHead) bool {
	l, ok := c.linkOf(head.Segments)
	return ok && l.hash() == head.Hash
}

func readLinks(dir string) (map[ledger.Hash]link, error) {
	links := map[ledger.Hash]link{}
	b, err := os.ReadFile(filepath.Join(dir, linksFile))
	for ; len(b) >= linkBytes; b = b[linkBytes:] {
		l := parseLink(b)
		links[l.hash()] = l
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return links, err
}

// appendLinks adds encoded links to the file and syncs it. It overwrites a link that a crash has torn.
func appendLinks(dir string, links []byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(dir, linksFile), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.WriteAt(links, info.Size()/linkBytes*linkBytes)
	}
	return errors.Join(err, f.Sync(), f.Close())
}
