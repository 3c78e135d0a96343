package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus/malice"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

// clocks has every member attest its clock as a node's attestor does, for as long
// as it runs.
func (c *cluster) clocks() {
	for _, m := range c.members {
		live := m.live.Load()
		live.spawn(func() {
			tick := time.NewTicker(2 * time.Second)
			defer tick.Stop()
			for {
				select {
				case <-tick.C:
				case <-live.ctx.Done():
					return
				}
				ctx, cancel := context.WithTimeout(live.ctx, 2*time.Second)
				_, _ = live.Submit(ctx, fmt.Appendf(nil, "clock %d", time.Now().UnixMilli()))
				cancel()
			}
		})
	}
}

// shunnedBy counts the honest members that shun m.
func (k *court) shunnedBy(m *member) (n int, last Shunned) {
	for _, h := range k.honest() {
		if !h.up() {
			continue
		}
		for _, s := range h.Status().Shunned {
			if s.Member == m.id {
				n, last = n+1, s
			}
		}
	}
	return n, last
}

// The leader does not order the votes that would evict it. Those who cast them
// complain, the others follow, elect an honest leader and order the votes; the
// traitor goes on as a follower. Next time it is out for twice as long. Seen
// failing without the refusal in the fence: "not within 5m0s: an honest leader".
func TestTraitor_CensorsItsOwnEviction(t *testing.T) {
	rounds := 2
	if series.Short() { // the race detector lives through hours slowly
		rounds = 1
	}
	sizes(t, Settings{}, func(t *testing.T, c *cluster) {
		k, boss := c.traitorous()
		k.suppress(func(tx string) bool { return strings.HasPrefix(tx, "fact evict") })
		for round := range rounds {
			c.eventually("the traitor leads", func() bool {
				if l := c.leader(); l != boss {
					_ = l.raft.LeadershipTransferToServer(serverID(boss.id), raft.ServerAddress(address(boss.id))).Error()
					return false
				}
				return true
			})
			k.ask(boss, fmt.Sprint("ordinary ", round))
			began := time.Now()
			for _, m := range k.honest() {
				m.spawn(func() { // patient, as the attestor says it until it is applied
					for m.ctx.Err() == nil {
						ctx, cancel := context.WithTimeout(m.ctx, 5*time.Second)
						_, err := m.Submit(ctx, fmt.Appendf(nil, "fact evict %d by %d", round, m.n))
						cancel()
						if err == nil {
							return
						}
						time.Sleep(time.Second)
					}
				})
			}
			c.eventually("an honest leader", func() bool { l := c.leader(); return !k.traitor(l) })
			c.eventually("all votes ordered", func() bool {
				n := 0
				for _, text := range k.honest()[0].app.texts() {
					if strings.HasPrefix(text, fmt.Sprintf("fact evict %d", round)) {
						n++
					}
				}
				return n >= len(k.honest())
			})
			if took := time.Since(began); took < censorLooks*time.Second || took > 2*time.Minute {
				t.Errorf("round %d: the votes took %s", round, took)
			}
			n, s := k.shunnedBy(boss)
			if n != len(k.honest()) || s.Reason != ReasonCensored || s.Times != round+1 {
				t.Errorf("round %d: shunned by %d of %d: %+v", round, n, len(k.honest()), s)
			}
			if left := time.Until(s.Until); left > shunFor<<round || left < shunFor<<round-time.Minute {
				t.Errorf("round %d: for %s", round, left)
			}
			c.agree(k.honest()[0].Height(), c.members...) // the traitor follows
			time.Sleep(time.Until(s.Until) - 10*time.Second)
			if l := c.leader(); k.traitor(l) {
				t.Error("a shunned member leads")
			}
			time.Sleep(11 * time.Second)
			if n, _ := k.shunnedBy(boss); n != 0 {
				t.Errorf("still shunned by %d", n)
			}
		}
		k.acquit()
	}, 4)
}

// The leader orders no clocks: ledger time stands.
func TestTraitor_HoldsLedgerTime(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		k, boss := c.traitorous()
		c.clocks()
		time.Sleep(time.Minute)
		if n, _ := k.shunnedBy(boss); n != 0 {
			t.Fatal("shunned without a reason")
		}
		k.suppress(func(tx string) bool { return strings.HasPrefix(tx, "clock") })
		release := sync.OnceFunc(boss.app.hold()) // not its own either: it applies nothing more
		defer release()
		began := time.Now()
		c.eventually("an honest leader", func() bool { l, ok := k.honest()[0].Leader(); return ok && !k.traitor(c.find(l)) })
		if took := time.Since(began); took < 20*time.Second || took > time.Minute {
			t.Errorf("that took %s", took)
		}
		c.eventually("ledger time goes on", func() bool {
			return time.Now().UnixMilli()-int64(k.honest()[0].now().Millis) < 5000
		})
		if _, s := k.shunnedBy(boss); s.Reason != ReasonLag && s.Reason != ReasonCensored {
			t.Errorf("shunned for %q", s.Reason)
		}
		release()
		k.acquit()
	})
}

// The leader keeps entries from all but one honest member: certificates stall
// for that one, and time for the others.
func TestTraitor_KeepsEntriesBack(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		k, boss := c.traitorous()
		c.clocks()
		time.Sleep(10 * time.Second)
		kept := side(k.honest()[1:]...)
		boss.liar.Lie(malice.Rules{Withhold: func(to string) bool { return kept[to] }})
		c.eventually("an honest leader", func() bool { l, ok := k.honest()[2].Leader(); return ok && !k.traitor(c.find(l)) })
		k.client("plan pay-1 coin-1")
		c.eventually("certificates again", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := k.honest()[2].Submit(ctx, []byte("plan pay-1 coin-1"))
			return err == nil
		})
		c.eventually("it is signed", func() bool { return k.isSigned("plan pay-1 coin-1") })
		k.acquit()
	})
}

// Nobody complains of an honest leader: idle, under load, across kills of
// followers and leaders, a partition and a member frozen for minutes. Traitors
// who do achieve nothing.
func TestNoComplaintOfHonestLeaders(t *testing.T) {
	seconds := 120
	if series.Short() {
		seconds = 20
	}
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.clocks()
		quiet := func(when string) {
			t.Helper()
			for _, m := range c.members {
				if !m.up() {
					continue
				}
				if st := m.Status(); len(st.Complaints) != 0 || len(st.Shunned) != 0 {
					t.Fatalf("%s: member %d: %+v %+v", when, m.n, st.Complaints, st.Shunned)
				}
			}
		}
		rest := func(when string) {
			t.Helper()
			for range seconds {
				time.Sleep(time.Second)
				quiet(when)
			}
		}
		rest("idle")
		for i := range 50 {
			c.submit(c.members[i%4], fmt.Sprint("x ", i))
		}
		rest("after load")
		f := c.follower()
		c.stop(f)
		rest("a follower is down")
		c.start(f)
		rest("it is back")
		l := c.leader()
		c.cut(l, true)
		rest("the leader is cut off")
		c.cut(l, false)
		rest("it is back")
		f = c.follower()
		release := sync.OnceFunc(f.app.hold())
		defer release()
		rest("a member is slow")
		release()
		rest("it goes on")

		l = c.leader()
		liar := c.others(l)[0]
		for range 90 { // 2 would be enough, and it is one
			x := Complaint{Cluster: c.id, Leader: l.id, Term: 1, Reason: ReasonLag, Millis: uint64(time.Now().UnixMilli())}
			for _, m := range c.others(liar) {
				if err := m.HandleComplaint(liar.id, ledger.Marshal(signedComplaint{x, SignComplaint(liar.key, x)})); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
		}
		for _, m := range c.others(liar) {
			if st := m.Status(); len(st.Shunned) != 0 || len(st.Complaints) != 1 {
				t.Errorf("member %d on one member's word: %+v %+v", m.n, st.Complaints, st.Shunned)
			}
		}
		if c.leader() != l {
			t.Error("one member's word unseats the leader")
		}
	})
}

func TestHandleComplaint(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		l := c.leader()
		m := c.others(l)[0]
		from := c.others(l)[1]
		now := func() uint64 { return uint64(time.Now().UnixMilli()) }
		good := func() Complaint {
			return Complaint{Cluster: c.id, Leader: l.id, Term: 1, Reason: ReasonCensored, Millis: now()}
		}
		signed := func(f func(*Complaint)) []byte {
			x := good()
			f(&x)
			return ledger.Marshal(signedComplaint{x, SignComplaint(from.key, x)})
		}
		other := good()
		for name, x := range map[string]struct {
			from ledger.MemberID
			body []byte
			want error
		}{
			"stranger":        {epochOf(0, 9).Members[0].ID, signed(func(*Complaint) {}), errNotMember},
			"another's":       {c.others(l)[2].id, signed(func(*Complaint) {}), errSignature},
			"false signature": {from.id, ledger.Marshal(signedComplaint{other, ledger.MemberSig{Member: from.id}}), errSignature},
			"other cluster":   {from.id, signed(func(x *Complaint) { x.Cluster[0]++ }), errOtherEpoch},
			"old":             {from.id, signed(func(x *Complaint) { x.Millis -= 61_000 }), errComplaint},
			"of the future":   {from.id, signed(func(x *Complaint) { x.Millis += 61_000 }), errComplaint},
			"of a stranger":   {from.id, signed(func(x *Complaint) { x.Leader = epochOf(0, 9).Members[0].ID }), errComplaint},
			"of itself":       {from.id, signed(func(x *Complaint) { x.Leader = from.id }), errComplaint},
			"no reason":       {from.id, signed(func(x *Complaint) { x.Reason = "dislike" }), errComplaint},
			"large":           {from.id, make([]byte, maxComplaint+1), errComplaint},
			"noise":           {from.id, []byte("noise"), errComplaint},
		} {
			if err := m.HandleComplaint(x.from, x.body); !errors.Is(err, x.want) {
				t.Errorf("%s: %v, want %v", name, err, x.want)
			}
		}
		if st := m.Status(); len(st.Complaints) != 0 {
			t.Fatalf("counted: %+v", st.Complaints)
		}
		if err := m.HandleComplaint(from.id, signed(func(*Complaint) {})); err != nil {
			t.Fatal(err)
		}
		if err := m.HandleComplaint(from.id, signed(func(x *Complaint) { x.Millis++ })); !errors.Is(err, errComplaint) {
			t.Errorf("a flood: %v", err)
		}
		time.Sleep(complaintLife + 2*time.Second)
		if st := m.Status(); len(st.Complaints) != 0 {
			t.Errorf("still standing: %+v", st.Complaints)
		}
		if len(m.grieve.waiting) > maxForwarded {
			t.Error("no bound")
		}
	})
}

// f members at most are shunned at a time, and the newest rejection displaces the oldest.
func TestShunIsBounded(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		m := c.leader()
		o := c.others(m)
		accuse := func(target *member) {
			for _, from := range o {
				if from != target {
					x := Complaint{Cluster: c.id, Leader: target.id, Reason: ReasonStalled, Millis: uint64(time.Now().UnixMilli())}
					if err := m.HandleComplaint(from.id, ledger.Marshal(signedComplaint{x, SignComplaint(from.key, x)})); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		accuse(o[0])
		time.Sleep(2 * time.Second)
		if !m.shuns(o[0].id) {
			t.Error("the first accused member is not shunned")
		}
		accuse(o[1])
		time.Sleep(2 * time.Second)
		if !m.shuns(o[0].id) {
			t.Error("the complaint of a shunned member helped to end its shun")
		}
		m.say(o[1].id, ReasonStalled, time.Now())
		time.Sleep(2 * time.Second)
		if m.shuns(o[0].id) || !m.shuns(o[1].id) {
			t.Errorf("shunned: %v %v", m.shuns(o[0].id), m.shuns(o[1].id))
		}
		// A node is no judge in its own case: it hands over.
		for _, from := range o {
			x := Complaint{Cluster: c.id, Leader: m.id, Reason: ReasonStalled, Millis: uint64(time.Now().UnixMilli())}
			if err := m.HandleComplaint(from.id, ledger.Marshal(signedComplaint{x, SignComplaint(from.key, x)})); err != nil {
				t.Fatal(err)
			}
		}
		c.eventually("it hands over", func() bool { return !m.Leading() })
		if shunned := m.Status().Shunned; len(shunned) > 0 { // The others have lifted their rejection too.
			t.Errorf("after its handover, the node shuns %+v", shunned)
		}
	})
}

type pipes struct {
	raft.StreamLayer
	in chan net.Conn
}

func (p pipes) Accept() (net.Conn, error) { return <-p.in, nil }

type named struct {
	net.Conn
	from string
}

func (n named) RemoteAddr() net.Addr { return n }
func (n named) Network() string      { return "test" }
func (n named) String() string       { return n.from }
func (p pipes) dial(m *member) (theirs net.Conn) {
	theirs, ours := net.Pipe()
	p.in <- named{ours, address(m.id)}
	return theirs
}

// The streams that a shunned member has open here are cut and new ones refused,
// whatever name its requests bear; the others' stay.
func TestShunnedStreams(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		m := c.leader()
		bad, good := c.others(m)[0], c.others(m)[1]
		p := pipes{in: make(chan net.Conn, 4)}
		l := newLayer(p, m.Consensus)
		m.layer = l
		var theirs []net.Conn
		for _, x := range []*member{bad, good} {
			theirs = append(theirs, p.dial(x))
			if _, err := l.Accept(); err != nil {
				t.Fatal(err)
			}
		}
		for _, from := range c.others(bad) {
			if from != m {
				x := Complaint{Cluster: c.id, Leader: bad.id, Reason: ReasonLag, Millis: uint64(time.Now().UnixMilli())}
				if err := m.HandleComplaint(from.id, ledger.Marshal(signedComplaint{x, SignComplaint(from.key, x)})); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.eventually("shunned", func() bool { return m.shuns(bad.id) })
		time.Sleep(time.Second)
		if _, err := theirs[0].Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the shunned member's stream: %v", err)
		}
		again := p.dial(bad)
		p.dial(good)
		got, err := l.Accept()
		if err != nil || got.RemoteAddr().String() != address(good.id) {
			t.Errorf("accepted %v, %v", got, err)
		}
		if _, err := again.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("its next stream: %v", err)
		}
		_ = theirs[1].SetReadDeadline(time.Now().Add(time.Second))
		if _, err := theirs[1].Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("another's stream: %v", err)
		}
		m.layer = nil
	})
}

// Several members bring a decision to the leader, who orders the first and refuses the others'. None of
// them complains of him, and he leads on.
//
// Seen failing ("the leader leads no more") without the look whether the command is void.
func TestNoComplaintOfAVoidDecision(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		boss := c.leader()
		boss.app.decided.Store(true)
		for _, m := range c.others(boss) {
			if _, err := m.Submit(t.Context(), []byte("fact to decide")); !errors.Is(err, ErrRefused) {
				t.Errorf("member %d: %v", m.n, err)
			}
			m.app.decided.Store(true)
		}
		time.Sleep(2 * censorLooks * time.Second)
		for _, m := range c.members {
			if st := m.Status(); len(st.Complaints) > 0 || len(st.Shunned) > 0 {
				t.Errorf("member %d: %d complaints, %d shunned", m.n, len(st.Complaints), len(st.Shunned))
			}
		}
		if !boss.Leading() {
			t.Error("the leader leads no more")
		}
	})
}

// In a committee of three, the first leader's disk hung and has recovered. Now its successor's hangs.
func TestSecondLeaderOfThreeIsRejected(t *testing.T) {
	self, first, second := ledger.MemberID{1}, ledger.MemberID{2}, ledger.MemberID{3}
	for f := range 2 {
		e := ledger.Epoch{F: f, M: 2, Members: []ledger.Member{{ID: self}, {ID: first}, {ID: second}}}
		g, now := newGrievances(), time.Now()
		for _, leader := range []ledger.MemberID{first, second} {
			for _, m := range e.Members {
				if m.ID != leader {
					g.add(signedComplaint{Complaint{Leader: leader, Reason: ReasonCensored}, ledger.MemberSig{Member: m.ID}}, now)
				}
			}
			if g.judge(e, self, leader, nil, now)[leader] == "" {
				t.Errorf("f = %d: all other members complain about leader %d, but it is not rejected", f, leader[0])
			}
			now = now.Add(time.Minute)
		}
	}
}
