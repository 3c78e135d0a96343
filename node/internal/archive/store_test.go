package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

// history is a sequence of segments. heads[i] is the head after i of them.
type history struct {
	segments []*ledger.Segment
	heads    []ledger.ArchiveHead
}

// grown returns the first keep segments of h, followed by count new ones that belong to an account.
// Each has size deposits and payouts, and one batch.
func (h history) grown(keep, count, size int, account string) history {
	out := history{slices.Clone(h.segments[:keep]), []ledger.ArchiveHead{{}}}
	for n := uint64(keep + 1); len(out.segments) < keep+count; n++ {
		g := &ledger.Segment{Number: n, Height: n, Batches: []ledger.Batch{{ID: n, Anchor: account}}}
		for i := range uint64(size) {
			g.Inflows = append(g.Inflows, ledger.Inflow{ID: fmt.Sprintf("%s%d:%d", account, n, i), Account: account, Millis: n*10_000 + i/2})
			g.Outflows = append(g.Outflows, ledger.Outflow{ID: n*10_000 + i, Account: account, Batch: n, Created: n*10_000 + i/2})
		}
		out.segments = append(out.segments, g)
	}
	for i, g := range out.segments {
		out.heads = append(out.heads, out.heads[i].Next(g.Digest()))
	}
	return out
}

func newHistory(count, size int) history { return history{}.grown(0, count, size, "a") }

func (h history) head() ledger.ArchiveHead { return h.heads[len(h.segments)] }

// replay adds the segments after the first from.
func (h history) replay(s *Store, from int) *Store {
	for i := from; i < len(h.segments); i++ {
		s.Add(h.heads[i], h.segments[i], ledger.ArchiveAfterMillis+uint64(i+2)*10_000)
	}
	return s
}

func open(dir string) *Store { return Open(dir, slog.New(slog.DiscardHandler), func() {}) }

// stored returns a store that has all of h on disk.
func (h history) stored(t testing.TB) *Store {
	s := h.replay(open(t.TempDir()), 0)
	s.Sync()
	return s
}

func restarted(s *Store, head ledger.ArchiveHead) *Store {
	s = open(s.dir)
	s.Adopt(head)
	return s
}

func peerOf(s *Store) Peer {
	return func(_ context.Context, request []byte) ([]byte, error) { return s.answer(request) }
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// gaps reads every record of h, and returns the segments that gave ErrGap. Any other wrong answer fails the test.
func (h history) gaps(t *testing.T, s *Store) (gaps []uint64) {
	t.Helper()
	r := s.At(h.head())
	for _, g := range h.segments {
		check := func(want, got any, ok bool, err error) {
			t.Helper()
			if errors.Is(err, ErrGap) {
				gaps = append(gaps, g.Number)
			} else if err != nil || !ok || !bytes.Equal(ledger.Marshal(got), ledger.Marshal(want)) {
				t.Fatalf("segment %d: got %+v, %t, %v; want %+v", g.Number, got, ok, err, want)
			}
		}
		for _, want := range g.Inflows {
			got, ok, err := r.Deposit(want.ID)
			check(want, got, ok, err)
		}
		for _, want := range g.Outflows {
			got, ok, err := r.Payout(want.ID)
			check(want, got, ok, err)
		}
		got, ok, err := r.Batch(g.Number)
		check(g.Batches[0], got, ok, err)
	}
	return slices.Compact(gaps)
}

func (h history) expect(t *testing.T, s *Store, gaps ...uint64) {
	t.Helper()
	if got := h.gaps(t, s); !slices.Equal(got, gaps) || s.Missing() != uint64(len(gaps)) {
		t.Fatalf("gaps %v with %d missing, want %v", got, s.Missing(), gaps)
	}
	if _, ok, err := s.At(h.head()).Payout(1); ok || errors.Is(err, ErrGap) != (len(gaps) > 0) {
		t.Fatalf("an unknown payout with gaps %v: %t, %v", gaps, ok, err)
	}
}

func payoutTimes(t *testing.T, r Reader, account string, newest, oldest uint64) (times []uint64) {
	t.Helper()
	for o, err := range r.Payouts(account, newest, oldest) {
		must(t, err)
		times = append(times, o.Created)
	}
	return times
}

func TestReaderSeesOnlyItsHead(t *testing.T) {
	h := newHistory(3, 3)
	s := h.replay(open(t.TempDir()), 0)
	h.expect(t, s) // from memory
	s.Sync()
	s = restarted(s, h.head())
	h.expect(t, s)
	if got, want := payoutTimes(t, s.At(h.heads[2]), "a", 1<<63, 10_001), []uint64{20_001, 20_000, 20_000, 10_001}; !slices.Equal(got, want) {
		t.Errorf("times %v, want %v", got, want)
	}
	if _, ok, err := s.At(h.heads[2]).Batch(3); ok || err != nil {
		t.Errorf("a batch above the head: %t, %v", ok, err)
	}
}

func TestDepositsByAddressAscend(t *testing.T) {
	g := &ledger.Segment{Number: 1}
	for _, height := range []uint64{100, 11, 9} {
		g.Inflows = append(g.Inflows, ledger.Inflow{ID: ledger.NativeID("0xab", height), Address: "0xab", Height: height})
	}
	dir := t.TempDir()
	head, err := Write(dir, ledger.ArchiveHead{}, g)
	must(t, err)
	var heights []uint64
	for in, err := range restarted(open(dir), head).At(head).DepositsAt("0xab", 10) {
		must(t, err)
		heights = append(heights, in.Height)
	}
	if !slices.Equal(heights, []uint64{11, 100}) {
		t.Errorf("heights %v", heights)
	}
}

// A crash leaves a part of the links, or all links and some of the files, and perhaps a temporary file.
func TestCrashAtEachWrite(t *testing.T) {
	h := newHistory(3, 2)
	for step := 0; step <= 3*linkBytes/32+3; step++ {
		s := h.stored(t)
		files := max(step-3*linkBytes/32, 0)
		must(t, os.Truncate(filepath.Join(s.dir, linksFile), int64(min(step*32, 3*linkBytes))))
		for n := uint64(files + 1); n <= 3; n++ {
			must(t, os.Rename(pathOf(s.dir, n), pathOf(s.dir, n)+".new-1"))
		}
		if gaps := h.gaps(t, restarted(s, h.head())); len(gaps) != 3-files {
			t.Fatalf("step %d: gaps %v with %d files", step, gaps, files)
		}
		h.replay(open(s.dir), 0).Sync()
		h.expect(t, restarted(s, h.head()))
	}
}

func TestFullDisk(t *testing.T) {
	h, failures := newHistory(3, 2), 0
	s := Open(t.TempDir(), slog.New(slog.DiscardHandler), func() { failures++ })
	_, image, _ := encode(ledger.Hash{}, h.segments[0], 0)
	s.maxUnwritten, s.writeFile = 5*len(image)/2, func(string, []byte) error { return syscall.ENOSPC }
	h.replay(s, 0).Sync()
	peers := []Peer{peerOf(h.stored(t))}
	s.Fetch(t.Context(), peers)
	if failures != 2 {
		t.Errorf("%d failures were reported", failures)
	}
	h.expect(t, s, 1) // The other two are in memory.
	h.expect(t, restarted(s, h.head()), 1, 2, 3)

	s.writeFile = atomicfile.Write
	s.Sync()
	s.Fetch(t.Context(), peers)
	h.expect(t, restarted(s, h.head()))
}

func TestDamageToAnyByteIsAGapOrHarmless(t *testing.T) {
	h := newHistory(3, 1)
	s, peer := h.stored(t), peerOf(h.stored(t))
	path := pathOf(s.dir, 2)
	intact, err := os.ReadFile(path)
	must(t, err)
	for i := range intact {
		damaged := slices.Clone(intact)
		damaged[i] ^= 0x10
		must(t, os.WriteFile(path, damaged, 0o600))
		s = restarted(s, h.head())
		if gaps := h.gaps(t, s); len(gaps) > 0 {
			h.expect(t, s, 2)
		}
		if i%50 == 0 {
			s.Fetch(t.Context(), []Peer{peer})
			h.expect(t, s)
		}
	}
	h.expect(t, s, 2) // The last byte belongs to the index, which is rebuilt without a peer.
	s.Fetch(t.Context(), nil)
	h.expect(t, s)
}

func TestSegmentThatEveryoneLost(t *testing.T) {
	h := newHistory(4, 2)
	s := h.stored(t)
	must(t, os.Remove(pathOf(s.dir, 3)))
	s = restarted(s, h.head())
	h.expect(t, s, 3)
	for _, err := range s.At(h.head()).Payouts("a", 1<<63, 0) {
		if !errors.Is(err, ErrGap) {
			t.Errorf("a list over a gap: %v", err)
		}
	}
	joined := restarted(open(t.TempDir()), h.head())
	joined.Fetch(t.Context(), []Peer{peerOf(s)})
	h.expect(t, restarted(joined, h.head()), 3)
}

func TestADamagedBodyIsNotServed(t *testing.T) {
	h := newHistory(3, 2)
	s := h.stored(t)
	b, err := os.ReadFile(pathOf(s.dir, 2))
	must(t, err)
	b[headerBytes] ^= 1
	must(t, os.WriteFile(pathOf(s.dir, 2), b, 0o600))
	joined := restarted(open(t.TempDir()), h.head())
	joined.Fetch(t.Context(), []Peer{peerOf(s)})
	h.expect(t, joined, 2)
	h.expect(t, s, 2)
}

func TestCutAcrossSegments(t *testing.T) {
	discarded := newHistory(5, 2)
	adopted := discarded.grown(2, 2, 2, "b")
	for name, advance := range map[string]func(*Store){
		"replay":   func(s *Store) { s.Adopt(adopted.heads[1]); adopted.replay(s, 1) },
		"snapshot": func(s *Store) { s.Adopt(adopted.head()); s.Fetch(t.Context(), []Peer{peerOf(adopted.stored(t))}) },
	} {
		s := discarded.stored(t)
		advance(s)
		s.Sync()
		for _, s := range []*Store{s, restarted(s, adopted.head())} {
			adopted.expect(t, s)
			if times := payoutTimes(t, s.At(adopted.head()), "a", 1<<63, 0); len(times) != 4 {
				t.Errorf("%s: discarded payouts are listed: %v", name, times)
			}
			if _, ok, err := s.At(discarded.heads[3]).Batch(3); ok || !errors.Is(err, ErrGap) {
				t.Errorf("%s: a view of the discarded history got %t, %v", name, ok, err)
			}
		}
	}
	// The links of the adopted history are known, but the files are still those of the discarded one.
	s := discarded.stored(t)
	s.Adopt(adopted.head())
	_, err := s.fetchLinks(t.Context(), peerOf(adopted.stored(t)))
	must(t, err)
	adopted.expect(t, s, 3, 4)
}

func TestNewMemberFetchesEverything(t *testing.T) {
	h := newHistory(1001, 0).grown(1001, 1, 1500, "a") // Neither the links nor the last segment fit into one response.
	source := h.replay(open(t.TempDir()), 0)
	s := restarted(open(t.TempDir()), h.head())
	s.writeFile = func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }
	var order []uint64
	s.Fetch(t.Context(), []Peer{peerOf(open(t.TempDir())), func(ctx context.Context, request []byte) ([]byte, error) {
		if request[0] == askBody {
			order = append(order, be.Uint64(request[1:]))
		}
		b, err := peerOf(source)(ctx, request)
		if len(b) > 64<<10 {
			t.Errorf("a response of %d bytes", len(b))
		}
		return b, err
	}})
	h.expect(t, restarted(s, h.head()))
	if slices.Reverse(order); !slices.IsSorted(order) {
		t.Error("the segments were not fetched newest first")
	}
}

func TestForgedResponsesAreRejected(t *testing.T) {
	h := newHistory(3, 2)
	honest, other := peerOf(h.stored(t)), peerOf(h.grown(0, 3, 2, "b").stored(t))
	bodies := func(forge Peer) Peer {
		return func(ctx context.Context, request []byte) ([]byte, error) {
			if request[0] == askLinks {
				return honest(ctx, request)
			}
			return forge(ctx, request)
		}
	}
	for name, forger := range map[string]Peer{
		"another chain":    other,
		"another segment":  bodies(other),
		"an endless body":  bodies(func(context.Context, []byte) ([]byte, error) { return make([]byte, chunkBytes), nil }),
		"a part of a link": func(context.Context, []byte) ([]byte, error) { return make([]byte, linkBytes+1), nil },
	} {
		t.Run(name, func(t *testing.T) {
			s := restarted(open(t.TempDir()), h.head())
			s.Fetch(t.Context(), []Peer{forger})
			h.expect(t, s, 1, 2, 3)
			if _, err := os.Stat(pathOf(s.dir, 3)); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("a forged segment was stored: %v", err)
			}
			s.Fetch(t.Context(), []Peer{forger, honest})
			h.expect(t, s)
		})
	}
}

func TestServerLimitsEachPeer(t *testing.T) {
	server := &Server{Store: newHistory(1, 1).stored(t)}
	request := be.AppendUint32(be.AppendUint64([]byte{askLinks}, 1), 0)
	synctest.Test(t, func(t *testing.T) {
		first := make(chan error)
		go func() { _, err := server.Answer(ledger.MemberID{1}, request); first <- err }()
		synctest.Wait()
		_, again := server.Answer(ledger.MemberID{1}, request)
		_, other := server.Answer(ledger.MemberID{2}, request)
		_, short := server.Answer(ledger.MemberID{2}, request[1:])
		if got := []error{<-first, again, other, short}; !reflect.DeepEqual(got, []error{nil, errBusy, nil, errMalformed}) {
			t.Errorf("errors %v", got)
		}
	})
}

func TestNothingIsStoredOrSentWithoutSegments(t *testing.T) {
	s := open(filepath.Join(t.TempDir(), "archive"))
	s.Adopt(ledger.ArchiveHead{})
	s.Sync()
	s.Fetch(t.Context(), []Peer{func(context.Context, []byte) ([]byte, error) { t.Error("a peer was asked"); return nil, nil }})
	if _, err := os.Stat(s.dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory was created: %v", err)
	}
}

func TestRecordsOfFurtherNetworks(t *testing.T) {
	g := &ledger.Segment{
		Number:   1,
		Inflows:  []ledger.Inflow{{ID: ledger.NativeID("0xab", 5), Address: "0xab", Chain: "eth"}, {ID: ledger.NativeIDOn("base", "0xab", 5), Address: "0xab", Chain: "base"}},
		Outflows: []ledger.Outflow{{ID: 1, Account: "a", Created: 10}, {ID: 2, Created: 20, Return: &ledger.TokenReturn{Account: "a"}}, {ID: 3, Created: 30, Return: &ledger.TokenReturn{Account: "b"}}},
	}
	dir := t.TempDir()
	head, err := Write(dir, ledger.ArchiveHead{}, g)
	must(t, err)
	r := restarted(open(dir), head).At(head)
	var found []string
	for _, name := range []string{"base:0xab", "0xab"} {
		for in, err := range r.DepositsAt(name, 0) {
			must(t, err)
			found = append(found, in.Chain)
		}
	}
	if !slices.Equal(found, []string{"base", "eth"}) {
		t.Errorf("the deposits are on %v", found)
	}
	var returns []uint64
	for o, err := range r.Returns("a", 100, 0) {
		must(t, err)
		returns = append(returns, o.ID)
	}
	if payouts := payoutTimes(t, r, "a", 100, 0); !slices.Equal(returns, []uint64{2}) || !slices.Equal(payouts, []uint64{10}) {
		t.Errorf("the account has the returns %v, and payouts at %v", returns, payouts)
	}
}
