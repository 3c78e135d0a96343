package accidents

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

func (n *node) shuns(m *node) bool {
	for _, s := range n.running.Load().Status().Shunned {
		if s.Member == m.id {
			return true
		}
	}
	return false
}

// A rejected member adds its own complaint to that of one honest member, whose clock is 15 s fast.
func TestRejectedMemberDoesNotEndItsOwnRejection(t *testing.T) {
	simulate(t, 1, func(w *world) {
		faulty := w.leader()
		faulty.hangingDisk.Store(true) // It orders nothing.
		w.mustServe()
		faulty.hangingDisk.Store(false)
		w.sleep(5 * time.Second)
		fast := w.follower(faulty)
		witness := w.follower(faulty, fast)
		if !witness.shuns(faulty) {
			t.Fatal("setup: the member is not rejected")
		}
		fast.skew.Store(int64(15 * time.Second))
		leader, p := w.leader(), faulty.running.Load()
		for second := range 60 {
			x := consensus.Complaint{Cluster: w.setup.State.Cluster, Leader: leader.id, Reason: consensus.ReasonLag, Millis: uint64(time.Now().UnixMilli())}
			p.port.Broadcast(consensus.GossipComplaint, ledger.Marshal(struct {
				Complaint consensus.Complaint `cbor:"1,keyasint"`
				Signature ledger.MemberSig    `cbor:"2,keyasint"`
			}{x, consensus.SignComplaint(faulty.key, x)}))
			if w.sleep(time.Second); !witness.shuns(faulty) {
				w.t.Fatalf("the rejection of ten minutes ended after %d s; the honest leader is rejected instead: %t", second+6, witness.shuns(leader))
			}
		}
	})
}

// A faulty member offers a needed member one false snapshot after another. It does nothing else.
func TestFalseDownloadsDoNotKeepOutTheSnapshot(t *testing.T) {
	series.LongTest(t, "transfers snapshots of 100 MiB")
	cases := map[string]int{"repeated": 1000}
	if !testing.Short() {
		cases["control with one offer"] = 1
	}
	for name, offers := range cases {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(w *world) {
				away := w.follower()
				away.cutPower()
				w.outgrow()
				faulty := w.follower()
				var conf raft.Configuration
				for _, n := range w.members() {
					conf.Servers = append(conf.Servers, raft.Server{ID: raft.ServerID(n.id.String() + "-0"), Address: raft.ServerAddress(addressOf(n.id))})
				}
				term := w.term()
				faulty.cutPower()
				away.start()
				w.leader().paused.Store(true) // so that the first false offer comes before the true one
				time.AfterFunc(500*time.Millisecond, func() {
					for _, n := range w.nodes {
						n.paused.Store(false)
					}
				})

				p := &process{node: faulty}
				p.ctx, p.kill = context.WithCancel(context.Background())
				p.port = &port{p: p, in: make(chan net.Conn), closed: make(chan struct{})}
				transport := raft.NewNetworkTransport(p.port, 1, time.Minute, io.Discard)
				defer transport.Close()
				defer p.kill()
				go func() {
					for i := 0; i < offers && p.ctx.Err() == nil; i++ {
						victim := away.running.Load()
						if victim == nil {
							return
						}
						term = max(term, victim.Status().Term) + 1
						err := transport.InstallSnapshot("", raft.ServerAddress(addressOf(away.id)), &raft.InstallSnapshotRequest{
							RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(faulty.id.String() + "-0"), Addr: []byte(addressOf(faulty.id))},
							SnapshotVersion: raft.SnapshotVersionMax, Term: term, LastLogIndex: 1 << 30, LastLogTerm: 1,
							Configuration: raft.EncodeConfiguration(conf), ConfigurationIndex: 1, Size: largeSnapshot,
						}, new(raft.InstallSnapshotResponse), &brokenOff{left: largeSnapshot * 9 / 10})
						if i < 20 {
							w.logf("false offer %d: %v", i, err)
						}
						time.Sleep(time.Millisecond)
					}
				}()
				// The documented delay is at most size/fastDownload, which is four times the time at linkRate.
				w.sleep(4 * largeSnapshot * time.Second / linkRate)
				w.mustServe()
			})
		})
	}
}

// brokenOff is a stream of zeros that fails before its announced end.
type brokenOff struct{ left int }

func (r *brokenOff) Read(b []byte) (int, error) {
	if r.left <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	clear(b)
	r.left -= len(b)
	return len(b), nil
}
