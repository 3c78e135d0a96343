package archive

import (
	"bytes"
	"context"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

func TestIntactSegmentsSurviveTheLossOfTheLinks(t *testing.T) {
	h := newHistory(3, 2)
	s := h.stored(t)
	must(t, os.Remove(filepath.Join(s.dir, linksFile)))
	s = restarted(s, h.head())
	s.Fetch(t.Context(), nil)
	h.expect(t, s)
}

// A body that rots after it was first served must not cut a peer off from all older segments.
func TestDamageIsNoticedAfterTheFirstServing(t *testing.T) {
	h := newHistory(3, 2)
	s := h.stored(t)
	restarted(open(t.TempDir()), h.head()).Fetch(t.Context(), []Peer{peerOf(s)})
	b, err := os.ReadFile(pathOf(s.dir, 3))
	must(t, err)
	b[headerBytes] ^= 1
	must(t, os.WriteFile(pathOf(s.dir, 3), b, 0o600))
	joined := restarted(open(t.TempDir()), h.head())
	for range 3 {
		joined.Fetch(t.Context(), []Peer{peerOf(s)})
	}
	if s.Missing() != 1 || joined.Missing() != 1 {
		t.Errorf("one file is damaged: its holder reports %d gaps, and the new member lacks %d segments", s.Missing(), joined.Missing())
	}
}

// A peer that answers "I lack it" just in time is never dropped.
func TestOneSlowPeerDoesNotProlongAGap(t *testing.T) {
	const segments = 100
	h := newHistory(segments, 1)
	source := peerOf(h.replay(open(t.TempDir()), 0))
	took := func(peers ...Peer) (d time.Duration) {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			s, begin := restarted(open(dir), h.head()), time.Now()
			s.writeFile = func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }
			if s.Fetch(t.Context(), peers); s.Missing() > 0 {
				t.Fatal("a gap remains")
			}
			d = time.Since(begin)
		})
		return d
	}
	honest := func(ctx context.Context, request []byte) ([]byte, error) {
		time.Sleep(servePause)
		return source(ctx, request)
	}
	slow := func(context.Context, []byte) ([]byte, error) {
		time.Sleep(responseTimeout - 100*time.Millisecond)
		return nil, nil
	}
	if alone, with := took(honest, honest), took(slow, honest, honest); with > alone+30*time.Second {
		t.Errorf("%d segments take %v from two honest peers, and %v with a slow third one", segments, alone, with)
	}
}

// Segments are restored newest first, under the lock that Add takes while a log entry is applied.
func TestRestoringASegmentMovesFewOfAnAccountsRows(t *testing.T) {
	const newer = 50_000
	s, group := open(t.TempDir()), groupOf(depositsByAccount, "a")
	for i := range uint64(newer) {
		s.index.add(group.at(1_000_000+i), 0)
	}
	before := map[*row]row{}
	for _, rows := range s.index[group.shard] {
		for i := range rows {
			before[&rows[i]] = rows[i]
		}
	}
	header, _, rows := encode(ledger.Hash{}, newHistory(1, 4096).segments[0], 0)
	s.install(&file{header: header}, rows)
	moved := newer
	for _, rows := range s.index[group.shard] {
		for i := range rows {
			if before[&rows[i]] == rows[i] {
				moved--
			}
		}
	}
	if moved > 1000 {
		t.Errorf("%d of the account's %d newer rows were moved", moved, newer)
	}
}

func TestIndexFindsTheNearestRowsAcrossBlocks(t *testing.T) {
	random, group, x := rand.New(rand.NewPCG(1, 0)), groupOf(depositsByAccount, "a"), new(index)
	counts := map[uint64]int{}
	for place := range uint32(10 * blockRows) {
		order := 1 + 3*random.Uint64N(20)
		if x.add(group.at(order), place); place >= blockRows {
			counts[order]++
		}
	}
	x.remove(0, blockRows)
	for from := range uint64(62) {
		for to := range uint64(62) {
			order := from
			for counts[order] == 0 && order != to {
				if order < to {
					order++
				} else {
					order--
				}
			}
			rows := x.nearest(group, from, to)
			if len(rows) != counts[order] || len(rows) > 0 && rows[0].value() != group.at(order).value {
				t.Fatalf("from %d to %d: %d rows, want %d of order %d", from, to, len(rows), counts[order], order)
			}
		}
	}
}

func TestAListEndsOnlyWhereAMissingRecordMayBelong(t *testing.T) {
	h := newHistory(5, 1)
	s := h.stored(t)
	must(t, os.Remove(pathOf(s.dir, 2)))
	r := restarted(s, h.head()).At(h.head())
	want := []uint64{50_000, 40_000} // Segment 3 took what was older than 40,000.
	if got := payoutTimes(t, r, "a", 1<<63, 40_000); !slices.Equal(got, want) {
		t.Errorf("times %v, want %v", got, want)
	}
	var last error
	for _, last = range r.Payouts("a", 1<<63, 0) {
		continue
	}
	if !errors.Is(last, Gap{Before: 40_000}) {
		t.Errorf("the whole list ends with %#v", last)
	}
}

// The runbook has operators copy a file from another member's backup, and says that the node verifies it before use.
func TestACopiedFileIsVerifiedAgainstTheHead(t *testing.T) {
	h := newHistory(1, 1)
	s := h.stored(t)
	image, err := os.ReadFile(pathOf(s.dir, 1))
	must(t, err)
	head, _, err := readRows(bytes.NewReader(image))
	must(t, err)

	// The batch is the last record. Its anchor changes, and its checksum is computed again.
	want := h.segments[0].Batches[0]
	entry := image[headerBytes+head.body+(head.records-1)*entryBytes:]
	record := image[headerBytes+be.Uint32(entry):][:be.Uint32(entry[4:])]
	record[bytes.Index(record, []byte("\x61"+want.Anchor))+1] = 'z'
	be.PutUint32(entry[8:], crc32.Update(be.Uint32(head.digest[:]), castagnoli, record))
	must(t, os.WriteFile(pathOf(s.dir, 1), image, 0o600))

	s = restarted(s, h.head())
	h.expect(t, s, 1)
	s.Fetch(t.Context(), []Peer{peerOf(h.stored(t))})
	h.expect(t, s)
}
