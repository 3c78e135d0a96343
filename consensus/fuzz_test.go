package consensus

import (
	"bytes"
	"crypto/sha256"
	"log/slog"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger"
)

// The scanner's result does not depend on how the stream is split into reads.
func FuzzFrameLimit(f *testing.F) {
	appends := encoded(f, func(n *raft.NetworkTransport) error {
		return n.AppendEntries("", "", &raft.AppendEntriesRequest{Term: 1 << 60, Entries: []*raft.Log{{Index: 70000, Data: make([]byte, 40)}}}, nil)
	})
	snapshot := encoded(f, func(n *raft.NetworkTransport) error {
		return n.InstallSnapshot("", "", &raft.InstallSnapshotRequest{}, nil, bytes.NewReader([]byte{0xdd, 0xdd}))
	})
	fuzztest.Add(f, 1000, slices.Concat(appends, appends), slices.Concat(appends, snapshot), appends[1:])
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, requests := range []bool{true, false} {
			scan := func(size int) []any {
				s := frameLimit{requests: requests, maxBytes: 1 << 10}
				for chunk := range slices.Chunk(b, size) {
					if err := s.scan(chunk); !fuzztest.Accepted(t, err) {
						return nil
					}
				}
				return []any{s.budget, s.values, s.open, s.skip, s.digits, s.raw.Load()}
			}
			if whole := scan(len(b) + 1); !slices.Equal(scan(1), whole) || !slices.Equal(scan(7), whole) {
				t.Errorf("requests=%t: %v in one read, but %v and %v in several", requests, whole, scan(1), scan(7))
			}
		}
	})
}

// A node at the genesis accepts a snapshot only with the history and the body that were sent.
func FuzzSnapshotSink(f *testing.F) {
	const index = 9
	id, epoch := hashOf("cluster"), epochOf(0, 0, 1, 2, 3)
	genesis := func() *toy { return &toy{cluster: id, s: toyState{Head: id, Epoch: epoch, Rules: ledger.NewestRules}} }
	sender := genesis()
	results, err := sender.Apply([][]byte{[]byte("x"), []byte("plan y"), []byte("z")})
	if err != nil {
		f.Fatal(err)
	}
	body := ledger.Marshal(sender.s)
	head := streamHead{Cluster: id, Height: sender.s.Height, Head: sender.s.Head, Index: index, Length: uint64(len(body)), SHA256: sha256.Sum256(body), Rules: ledger.NewestRules}
	cert := ledger.Certificate{Approval: ledger.Approval{Cluster: id, Height: head.Height, Head: head.Head, Members: epoch.MembersHash()}}
	for i := range epoch.Members {
		cert.Signatures = append(cert.Signatures, ledger.SignApproval(seedKey(i), cert.Approval))
	}
	slices.SortFunc(cert.Signatures, func(a, b ledger.MemberSig) int { return bytes.Compare(a.Member[:], b.Member[:]) })
	var seeds [][]byte
	for pruned, cut := range []*cutoff{nil, {Height: 1, Head: results[0].Header.Head(), Certificate: cert}} {
		head.Cut = cut
		b := frame(streamMagic, head.format(), ledger.Marshal(head))
		for _, r := range results[pruned:] {
			b = encodeHeader(b, r.Header)
		}
		seeds = append(seeds, append(b, body...))
	}
	receiver, err := newReplayed(Config{Cluster: id, Dir: f.TempDir(), App: genesis(), Logger: slog.New(slog.DiscardHandler)}, Holding{})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(receiver.Close)
	conf := raft.Configuration{Servers: []raft.Server{{ID: serverID(epoch.Members[0].ID)}}}
	fuzztest.Add(f, 300, seeds...)
	f.Fuzz(func(t *testing.T, b []byte) {
		to, err := receiver.c.snaps.Create(raft.SnapshotVersionMax, index, 1, conf, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		k := to.(*sink)
		defer func() { _ = k.Cancel() }()
		if err := k.receive(bytes.NewReader(b)); fuzztest.Accepted(t, err) {
			if got := k.meta.Stream; got.Head != head.Head || got.SHA256 != head.SHA256 || !bytes.HasSuffix(b, body) {
				t.Errorf("another snapshot is accepted: %+v", got)
			}
		} else if slices.ContainsFunc(seeds, func(seed []byte) bool { return bytes.Equal(seed, b) }) {
			t.Error(err)
		}
	})
}

// A description has one encoding, apart from the format's number.
func FuzzHolding(f *testing.F) {
	holding := Holding{Term: 2, Index: 70000, Snapshot: &heldSnapshot{Conf: configuration(), Size: 300}, About: []byte("about")}
	fuzztest.Add(f, 300, frame(holdingMagic, firstFormat, ledger.Marshal(holding)))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := ReadHolding(bytes.NewReader(b))
		if fuzztest.Accepted(t, err) && !bytes.HasPrefix(b[len(frame(holdingMagic, 0, nil)):], ledger.Marshal(h)) {
			t.Errorf("%+v has another encoding", h)
		}
	})
}

// An entry is either a batch within the limits, or one command.
func FuzzEntry(f *testing.F) {
	fuzztest.Add(f, 300, ledger.Marshal([][]byte{[]byte("x"), nil, make([]byte, 30)}), ledger.Marshal(make([][]byte, maxCommands)))
	f.Fuzz(func(t *testing.T, entry []byte) {
		txs := commands(entry)
		single := len(txs) == 1 && bytes.Equal(txs[0], entry)
		if !single && (len(txs) == 0 || len(txs) > maxCommands || !bytes.Equal(ledger.Marshal(txs), entry)) {
			t.Errorf("the entry is split into %x", txs)
		}
	})
}
