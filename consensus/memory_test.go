package consensus

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/internal/memlimit"
	"github.com/coffer-network/coffer/ledger"
)

// A follower claims the next term, and offers a snapshot at an invented index to members that are up
// to date. No other member's log reaches that index, so the body should never reach the decoder.
func TestUncorroboratedSnapshotIsNotDecoded(t *testing.T) {
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			virtual(t, 4, Settings{SnapshotThreshold: 1 << 20, TrailingLogs: 60}, func(t *testing.T, c *cluster) {
				c.rules = ledger.NewestRules
				c.start(c.members...)
				l := c.leader()
				height := c.submit(l, "plan x").Height
				for _, m := range c.members {
					c.promised(m, height)
				}
				faulty, m := c.others(l)[0], c.others(l)[1]
				if role == "leader" {
					m = l
				}
				faulty.hostile.Store(true)
				if err := faulty.raft.Snapshot().Error(); err != nil {
					t.Fatal(err)
				}
				meta, good := c.stream(faulty)
				r := bytes.NewReader(good)
				head, err := readPrefix(r, c.id)
				if err != nil {
					t.Fatal(err)
				}
				headers := good[len(good)-r.Len() : len(good)-int(head.Length)]
				head.Index, head.Length = head.Index+100_000, 1
				stream := append(append(frame(streamMagic, head.format(), ledger.Marshal(head)), headers...), 0xff)
				answer := make(chan raft.RPCResponse, 1)
				m.fence.handle(raft.RPC{RespChan: answer, Reader: bytes.NewReader(stream), Command: &raft.InstallSnapshotRequest{
					RPCHeader: faulty.header(), SnapshotVersion: meta.Version, Term: l.term() + 1, LastLogIndex: head.Index, LastLogTerm: meta.Term,
					Size: int64(len(stream)), Configuration: configuration(meta.Configuration.Servers...), ConfigurationIndex: meta.ConfigurationIndex}})
				if err = (<-answer).Error; !errors.Is(err, errUncorroborated) {
					t.Errorf("the body reached the decoder: %v", err)
				}
			})
		})
	}
}

// A node that was away may know only members that no longer exist.
func TestOnlyAStalledNodeDecodesAnUncorroboratedSnapshot(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		l := c.leader()
		for _, command := range []string{"plan x", "plan y"} {
			height := c.submit(l, command).Height
			for _, m := range c.members {
				c.promised(m, height)
			}
			q := question{At: position{Index: 100_000}}
			if err := l.snaps.corroborateEarly(q, l.now().Epoch); !errors.Is(err, errUncorroborated) {
				t.Fatalf("after the log has grown: %v", err)
			}
			time.Sleep(insistFor)
			if err := l.snaps.corroborateEarly(q, l.now().Epoch); err != nil {
				t.Fatalf("after the log has stalled: %v", err)
			}
		}
	})
}

// greedyApp keeps all that it reads.
type greedyApp struct{ App }

func (greedyApp) Decode(r io.Reader) (Body, error) {
	_, err := io.ReadAll(r)
	return nil, errors.Join(err, errMalformed)
}

func TestOnlyAnotherMembersSnapshotHasAMemoryLimit(t *testing.T) {
	c, body := &Consensus{cfg: Config{App: greedyApp{}}}, make([]byte, 64<<20)
	alloctest.Leave(t, 8<<20)
	if _, err := c.decodeUntrusted(bytes.NewReader(body)); !errors.Is(err, memlimit.ErrExceeded) {
		t.Errorf("another member's snapshot: %v", err)
	}
	if _, err := c.readBody(bytes.NewReader(body), streamHead{Length: uint64(len(body))}); errors.Is(err, memlimit.ErrExceeded) {
		t.Errorf("the node's own snapshot: %v", err)
	}
}

func FuzzConfiguration(f *testing.F) {
	fuzztest.Add(f, 500, configuration(raft.Server{ID: "a", Address: "b"}, raft.Server{Suffrage: raft.Nonvoter, ID: "c", Address: "d"}))
	f.Add(append([]byte("\x81\xa7Servers\xdc\xff\xff"), bytes.Repeat([]byte{0x80}, 0xffff)...))
	f.Add([]byte("\x81\xa7Servers\xdd\x00\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		alloctest.Within(t, 4*len(b), func() {
			_, err := decodeConfiguration(b)
			fuzztest.Accepted(t, err)
		})
	})
}
