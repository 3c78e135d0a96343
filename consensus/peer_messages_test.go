package consensus

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/coffer-network/coffer/ledger"
)

// rewriteReplies replaces every reply that m gets from the leader; nil ends that.
func (m *member) rewriteReplies(with func() []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hear = nil
	if with != nil {
		m.hear = func([]byte) []byte { return with() }
	}
}

// Callers such as the vote on rules submit without a deadline of their own.
func TestHeightThatNeverComesIsNotAwaitedForEver(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		f.rewriteReplies(func() []byte { return ledger.Marshal(reply{Height: math.MaxUint64}) })
		ctx, cancel := context.WithTimeout(t.Context(), 3*replyWait)
		defer cancel()
		if _, err := f.Submit(ctx, []byte("x")); !errors.Is(err, ErrTimeout) || ctx.Err() != nil {
			t.Errorf("a command: %v; the caller's deadline: %v", err, ctx.Err())
		}
		if h, err := f.ReadIndex(ctx); h != 0 || err == nil || ctx.Err() != nil {
			t.Errorf("a read: height %d, %v; the caller's deadline: %v", h, err, ctx.Err())
		}
	})
}

func TestReadIndexIsNeverBelowTheOwnPromise(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		planned := c.submit(f, "plan a payout").Height
		c.eventually("a promise", func() bool { return f.Promise().Height >= planned })
		f.rewriteReplies(func() []byte { return ledger.Marshal(reply{}) })
		if h, err := f.ReadIndex(t.Context()); err != nil || h < planned {
			t.Errorf("height %d, %v; promised is %d", h, err, planned)
		}
	})
}

func TestOneMemberCannotFillTheClientsQueue(t *testing.T) {
	for name, size := range map[string]int{"by number": 1, "by size": 16 << 10} {
		t.Run(name, func(t *testing.T) {
			virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
				c.start(c.members...)
				l, honest := c.leader(), c.follower()
				hostile := c.others(l)[2]
				release := l.app.hold()
				txs := make([][]byte, min(maxCarried, MaxCommand/size-1))
				for i := range txs {
					txs[i] = fmt.Appendf(nil, "bad %*d", size, i)
				}
				body := ledger.Marshal(request{Op: opSubmitAll, Txs: txs})
				gone, leave := context.WithCancel(t.Context())
				leave() // commands stay queued when their sender leaves
				for range 2 * min(maxQueued, maxQueuedBytes/size) / len(txs) {
					l.HandleForward(gone, hostile.id, body)
					synctest.Wait()
				}
				var wg sync.WaitGroup
				for _, m := range []*member{l, honest} {
					wg.Go(func() {
						if _, err := m.Submit(t.Context(), fmt.Appendf(nil, "client %*d", size, m.n)); err != nil {
							t.Errorf("a client of member %d: %v", m.n, err)
						}
					})
				}
				synctest.Wait()
				release()
				wg.Wait()
				c.submit(hostile, "its share is free again")
			})
		})
	}
}

// A leader answers slowly, and the callers leave meanwhile.
func TestAbandonedCommandsDoNotPileUp(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		l, f := c.leader(), c.follower()
		e := &errands{}
		f.together.to[l.id] = e
		defer l.app.hold()()
		for i := range 2 * maxForwarding {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			_, _ = f.Submit(ctx, fmt.Append(nil, "c ", i))
			cancel()
		}
		f.together.mu.Lock()
		defer f.together.mu.Unlock()
		if len(e.waiting) > 0 {
			t.Errorf("%d commands wait for the leader, and no caller", len(e.waiting))
		}
	})
}

// hostileMessage is one message of the submit or approve protocol, or a reply of the leader.
type hostileMessage struct {
	kind    string
	numbers [3]uint64
	size    int
}

var hostileMessages = rapid.Custom(func(t *rapid.T) hostileMessage {
	const now = 946_684_800_000 // the start of virtual time, in ms
	number := rapid.SampledFrom([]uint64{0, 1, 2, 3, 4, 16, 255, now, now + 59_000, math.MaxUint32, math.MaxInt64, 1 << 63, 1<<63 + now, math.MaxUint64 - 1, math.MaxUint64})
	return hostileMessage{
		kind:    rapid.SampledFrom([]string{"approval", "head", "complaint", "digest", "slots", "proof", "request", "reply"}).Draw(t, "kind"),
		numbers: [3]uint64{number.Draw(t, "a"), number.Draw(t, "b"), number.Draw(t, "c")},
		size:    rapid.SampledFrom([]int{0, 1, 2, slotsPerGroup, slotsPerGroup + 1, maxGroups, maxGroups + 1}).Draw(t, "size"),
	}
})

// deliver signs the message as from where it needs a signature, and hands it to m.
func (x hostileMessage) deliver(c *cluster, from, m, leader *member) {
	a, b, n := x.numbers[0], x.numbers[1], x.numbers[2]
	head := ledger.Hash{byte(x.size)}
	if own, err := m.Head(a); err == nil && x.size%2 == 0 {
		head = own
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	switch x.kind {
	case "approval":
		v := ledger.Approval{Cluster: c.id, Epoch: n % 2 * n, Height: a, Head: head, RootHeight: b, Members: c.epoch.MembersHash()}
		_ = m.HandleApproval(from.id, ledger.Marshal(signedApproval{v, ledger.SignApproval(from.key, v)}))
	case "head":
		_ = m.HandleHead(from.id, ledger.Marshal(toldHead{Height: a, Head: head}))
	case "complaint":
		v := Complaint{Cluster: c.id, Leader: leader.id, Term: b, Reason: reasons[x.size%len(reasons)], Millis: a}
		_ = m.HandleComplaint(from.id, ledger.Marshal(signedComplaint{v, SignComplaint(from.key, v)}))
	case "digest":
		d := digest{Leader: leader.id, Term: b, Top: a, Salt: make([]byte, saltSize), Tags: []byte(strings.Repeat("\x00\x04tags", x.size))}
		_ = m.HandleAccount(from.id, ledger.Marshal(account{Digests: []digest{d}}))
	case "slots":
		s := &shown{Leader: leader.id, Term: b}
		for i := range uint64(x.size) {
			s.Slots = append(s.Slots, shownSlot{Index: a + i, Entry: head})
		}
		_ = m.HandleAccount(from.id, ledger.Marshal(account{Shown: s}))
	case "proof": // about the leader, but signed by the sender
		one := Slot{Cluster: c.id, Leader: leader.id, Term: b, Index: a}
		other := one
		other.Entry[0]++
		p := signedSlot{one, SignSlot(from.key, one).Sig}.against(signedSlot{other, SignSlot(from.key, other).Sig})
		_ = m.HandleAccount(from.id, ledger.Marshal(account{Proof: &p}))
	case "request":
		m.HandleForward(ctx, from.id, ledger.Marshal(request{Op: uint8(a), Tx: make([]byte, x.size), Txs: make([][]byte, x.size)}))
	case "reply":
		m.rewriteReplies(func() []byte {
			return ledger.Marshal(reply{Failure: uint8(b), Height: a, Limit: Limit(n), Text: strings.Repeat("\x1b[2J\n", 20*x.size)})
		})
		defer m.rewriteReplies(nil)
		tx := fmt.Sprint("bad ", x)
		r, err := m.Submit(ctx, []byte(tx))
		if err != nil && (len(err.Error()) > 2*maxText || strings.ContainsAny(err.Error(), "\x1b\n")) {
			c.t.Errorf("the leader's text reached the client: %.80q", err)
		}
		if h, _ := m.Header(r.Height); err == nil && (h.Command != hashOf(tx) || r.Code == ledger.OK) {
			c.t.Errorf("the leader's reply was believed: %+v", r)
		}
	}
}

// One member sends every message of the submit and approve protocols with boundary values.
// Afterwards the others order, certify and shun nobody.
func TestBoundaryValuesInPeerMessages(t *testing.T) {
	for seed := range 8 {
		virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
			c.start(c.members...)
			l, hostile := c.leader(), c.follower()
			c.agree(c.submit(l, "first").Height, c.members...)
			c.stop(hostile)
			honest := c.others(hostile)
			for _, x := range rapid.SliceOfN(hostileMessages, 150, 150).Example(seed) {
				for _, m := range honest {
					x.deliver(c, hostile, m, l)
				}
				time.Sleep(100 * time.Millisecond)
			}
			height := c.submit(l, "plan a payout").Height
			for _, m := range honest {
				c.eventually("a certificate", func() bool { _, ok := m.Certificate(height); return ok })
				if s := m.Status(); m.Err() != nil || s.Forked != 0 || len(s.Shunned) != 0 || len(s.Proofs) != 0 || s.Confirmed > s.Height {
					t.Errorf("seed %d, member %d: %v, %+v", seed, m.n, m.Err(), s)
				}
				for _, x := range m.Status().Complaints {
					if x.Millis > uint64(time.Now().Add(complaintLife).UnixMilli()) {
						t.Errorf("seed %d, member %d holds a complaint that never expires: %+v", seed, m.n, x)
					}
				}
			}
		})
	}
}
