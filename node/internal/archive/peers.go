package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
)

// A request has a subject (1 byte), a segment's number (8) and an offset (4). The response is empty if
// the member lacks the segment.
const (
	askLinks = 1 // the links from that segment backwards; the offset is ignored
	askBody  = 2 // the segment's encoding from the offset on; a short response is the last

	requestBytes = 1 + 8 + 4
	// chunkBytes bounds a response. It fits into one message between members.
	chunkBytes = 1000 * linkBytes

	// servePause follows each request, and limits a peer to 3.2 MB per second.
	servePause = 20 * time.Millisecond
	// A peer has this long for one response, and for one segment. The largest takes 6 seconds at the limit.
	responseTimeout = 5 * time.Second
	segmentTimeout  = time.Minute
)

var (
	errMalformed = errors.New("malformed request for the archive")
	errBusy      = errors.New("another request for the archive is in progress")
	errForged    = errors.New("the response does not match the archive's head")
)

// Server answers other members' requests for the archive, one at a time for each member.
type Server struct {
	Store *Store
	busy  sync.Map
}

// Answer responds to a request of Store.Fetch.
func (v *Server) Answer(from ledger.MemberID, request []byte) ([]byte, error) {
	if _, busy := v.busy.LoadOrStore(from, true); busy {
		return nil, errBusy
	}
	defer v.busy.Delete(from)
	time.Sleep(servePause)
	begin := time.Now()
	defer func() { time.Sleep(min(4*time.Since(begin), time.Second)) }() // A request can make the node hash a whole segment.
	return v.Store.answer(request)
}

func (s *Store) answer(request []byte) ([]byte, error) {
	if len(request) != requestBytes {
		return nil, errMalformed
	}
	number, offset := be.Uint64(request[1:]), be.Uint32(request[9:])
	switch request[0] {
	case askLinks:
		return s.linksFrom(number), nil
	case askBody:
		s.mu.RLock()
		f, held := s.files[number], s.holds(number)
		s.mu.RUnlock()
		if !held || offset >= f.body {
			return nil, nil
		}
		b, err := s.read(f, func(r io.ReaderAt) ([]byte, error) {
			if offset == 0 { // A peer would take a damaged body for a forgery, and stop asking.
				if _, err := readBody(r, f.digest); err != nil {
					return nil, err
				}
			}
			return readAt(r, headerBytes+offset, min(f.body-offset, chunkBytes))
		})
		if err != nil {
			return nil, nil // The segment is now a gap here too, which read has reported.
		}
		return b, nil
	}
	return nil, errMalformed
}

func (s *Store) linksFrom(number uint64) (b []byte) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for l, ok := s.linkOf(number); ok && len(b) < chunkBytes; l, ok = s.linkOf(number) {
		b, number = l.appendTo(b), number-1
	}
	return b
}

// Peer sends a request to the Server of another member.
type Peer func(ctx context.Context, request []byte) ([]byte, error)

func (p Peer) ask(ctx context.Context, subject byte, number uint64, offset int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	return p(ctx, be.AppendUint32(be.AppendUint64([]byte{subject}, number), uint32(offset)))
}

// Fetch tries once to fill every gap, newest first. It takes only what the head commits to. The peers
// get equal shares of the time, and one that fails or sends anything else is not asked again during the call.
func (s *Store) Fetch(ctx context.Context, peers []Peer) {
	if s.Missing() == 0 {
		return
	}
	round := fetch{store: s}
	for _, p := range peers {
		round.peers = append(round.peers, &source{peer: p})
	}
	s.mu.RLock()
	number := s.head.Segments
	s.mu.RUnlock()
	for ; number > 0 && ctx.Err() == nil; number-- {
		l, linked, held := s.wanted(number)
		if !linked && round.fromAny(func(p Peer) (bool, error) { return s.fetchLinks(ctx, p) }) {
			s.Sync()
			l, linked, held = s.wanted(number)
		}
		if !linked {
			return
		}
		if held {
			continue
		}
		if err := round.segment(ctx, number, l); err != nil {
			s.report("cannot store a restored segment of the archive", err)
			return
		}
	}
}

// wanted returns a segment's link, whether the chain reaches it, and whether it is here.
func (s *Store) wanted(number uint64) (l link, linked, held bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	l, linked = s.linkOf(number)
	return l, linked, s.holds(number)
}

// fetch is one call of Fetch.
type fetch struct {
	store *Store
	peers []*source
}

// source is a peer, with the time that its responses have taken.
type source struct {
	peer   Peer
	spent  time.Duration
	failed bool
}

// fromAny asks peers until one has the answer. It begins with the one that has taken the least time.
func (f *fetch) fromAny(try func(Peer) (bool, error)) bool {
	slices.SortStableFunc(f.peers, func(a, b *source) int { return cmp.Compare(a.spent, b.spent) })
	for _, p := range f.peers {
		if p.failed {
			continue
		}
		begin := time.Now()
		ok, err := try(p.peer)
		p.spent += time.Since(begin)
		if p.failed = err != nil; p.failed {
			f.store.log.Debug("cannot fetch the archive from a peer", slog.Any("err", err))
		} else if ok {
			return true
		}
	}
	return false
}

// fetchLinks extends the chain backwards.
func (s *Store) fetchLinks(ctx context.Context, p Peer) (_ bool, failure error) {
	defer bounded.Contain(&failure)
	s.mu.RLock()
	base := s.base
	s.mu.RUnlock()
	b, err := p.ask(ctx, askLinks, base.Segments, 0)
	if err != nil || len(b) == 0 {
		return false, err
	}
	if len(b)%linkBytes != 0 || len(b) > chunkBytes {
		return false, errForged
	}
	var links []link
	for want := base.Hash; len(b) > 0; b = b[linkBytes:] {
		l := parseLink(b)
		if l.hash() != want {
			return false, errForged
		}
		links, want = append(links, l), l.previous
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range links {
		s.learn(l)
	}
	s.adopt(s.head)
	return true, nil
}

// segment restores one segment, if anyone has it. It fails only if the segment cannot be stored.
func (f *fetch) segment(ctx context.Context, number uint64, l link) error {
	// The body in this node's own file may be intact, if only its index is damaged or a read failed once.
	body, err := f.store.readFile(number, func(r io.ReaderAt) ([]byte, error) { return readBody(r, l.digest) })
	found := err == nil || f.fromAny(func(p Peer) (bool, error) {
		body, err = p.download(ctx, number, l.digest)
		return body != nil, err
	})
	if !found {
		return nil
	}
	return f.store.restore(number, l.previous, body)
}

// download returns a segment's verified encoding, or nil if the peer lacks it.
func (p Peer) download(ctx context.Context, number uint64, digest ledger.Hash) (body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, segmentTimeout)
	defer cancel()
	for len(body) <= ledger.MaxSegmentBytes {
		chunk, err := p.ask(ctx, askBody, number, len(body))
		if err != nil || len(body)+len(chunk) == 0 {
			return nil, err
		}
		if body = append(body, chunk...); len(chunk) != chunkBytes {
			break
		}
	}
	if len(body) > ledger.MaxSegmentBytes || sha256.Sum256(body) != digest {
		return nil, errForged
	}
	return body, nil
}

// restore stores a verified encoding, unless the head has changed so that it is no longer needed.
func (s *Store) restore(number uint64, previous ledger.Hash, body []byte) error {
	var g ledger.Segment
	if err := bounded.Decode(ledger.Unmarshal, body, &g); err != nil {
		return err
	}
	if g.Number != number || len(g.Inflows)+len(g.Outflows)+len(g.Batches) > maxRecords {
		return errForged // No ledger makes such a segment, so the head is from a forged snapshot.
	}
	h, image, rows := encode(previous, &g, 0)
	s.disk.Lock()
	defer s.disk.Unlock()
	if l, _, held := s.wanted(number); held || l != h.link {
		return nil
	}
	if err := s.write(number, image); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.holds(number) {
		s.install(&file{header: h}, rows)
	}
	return nil
}
