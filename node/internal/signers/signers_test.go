package signers

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func members(v *ledger.State) (ids []ledger.MemberID) {
	for _, m := range v.Epoch().Members {
		ids = append(ids, m.ID)
	}
	return ids
}

func TestSpareSignersOfEachChain(t *testing.T) {
	v := plantest.Running(t).State // Three of four members sign.
	m := members(v)
	for _, c := range []struct {
		first, second client.Obstacle
		btc, eth      int
	}{
		{Obstacle(Journal, ""), Obstacle(Journal, ""), -1, -1},
		{Obstacle(Clock, ""), Obstacle(Shares, ""), -1, -1},
		{Obstacle(Ledger, ""), Obstacle(Custody, ""), -1, -1},
		{Obstacle(Chain, "eth"), Obstacle(Chain, "eth"), 1, -1},
		{Obstacle(Chain, "btc"), Obstacle(Limit, "eth"), 0, 0},
		{Obstacle(Journal, ""), Obstacle(Limit, "eth"), 0, -1},
		{Obstacle(Limit, "btc"), Obstacle(Limit, "btc"), 1, 1},
		{Obstacle(Screening, ""), Obstacle(Screening, ""), -1, -1},
		{Obstacle(Backup, ""), Obstacle(Backup, ""), 1, 1},
	} {
		a := Assess(v, nil, map[ledger.MemberID][]client.Obstacle{m[0]: {c.first}, m[1]: {c.second}})
		if btc, eth := a.SpareOn("btc"), a.SpareOn("eth"); btc != c.btc || eth != c.eth || a.Spare() != min(btc, eth) {
			t.Errorf("%+v: got %d on btc, %d on eth and %d in all", c, btc, eth, a.Spare())
		}
	}
}

func TestAnAbsentMemberIsOfflineUnlessItsClockExplainsIt(t *testing.T) {
	v := plantest.Running(t).State
	m := members(v)
	a := Assess(v, m[:2], map[ledger.MemberID][]client.Obstacle{m[0]: {Obstacle(Clock, "")}, m[1]: {Obstacle(Backup, "")}})
	if len(a.Of(m[0])) != 1 || a.Of(m[1])[0].Cause != Offline || a.Spare() != -1 {
		t.Errorf("got %v and %v with %d spare signers", a.Of(m[0]), a.Of(m[1]), a.Spare())
	}
}

func TestSpareNeedsApproversAndEstablishedSigners(t *testing.T) {
	var e ledger.Epoch
	var ids []ledger.MemberID
	for i := range byte(7) {
		ids, e.Members = append(ids, ledger.MemberID{i}), append(e.Members, ledger.Member{ID: ledger.MemberID{i}})
	}
	e.M, e.F, e.FactQuorum = 4, 2, 4 // Five must approve.
	for _, c := range []struct{ approvers, signers, quarantined, want int }{{7, 7, 0, 2}, {7, 4, 0, 0}, {4, 4, 0, -1}, {7, 5, 1, 1}, {7, 5, 3, -1}} {
		quarantined := func(m ledger.MemberID) bool { return slices.Contains(ids[:c.quarantined], m) }
		if got := Spare(e, quarantined, ids[:c.approvers], ids[:c.signers]); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestLastingObstaclesReachThePeersWithoutTheirText(t *testing.T) {
	v := plantest.Running(t).State
	m := members(v)
	synctest.Test(t, func(t *testing.T) {
		sender, receiver := NewBoard(m[0], func() time.Time { return time.Now().Add(time.Minute) }), NewBoard(m[1], time.Now)
		report := func(own ...client.Obstacle) []client.Obstacle {
			time.Sleep(ReportEvery)
			if err := receiver.Hear(v, m[0], sender.Post(own)); err != nil {
				t.Fatal(err)
			}
			return receiver.Obstacles()[m[0]]
		}
		failing := client.Obstacle{Cause: Chain, Chain: "eth", Text: "a detail"}
		if got := slices.Concat(report(failing), report(failing), report(), report(failing), report(failing)); len(got) > 0 {
			t.Errorf("passing obstacles were reported: %v", got)
		}
		if got := report(failing, failing); !slices.Equal(got, []client.Obstacle{Obstacle(Chain, "eth")}) {
			t.Errorf("the peer has %v", got)
		}
		if got := sender.Obstacles()[m[0]]; !slices.Equal(got, []client.Obstacle{failing}) {
			t.Errorf("the node itself has %v", got)
		}
		if offset, known := receiver.ClockOffset(m[0]); !known || offset != time.Minute {
			t.Errorf("the clock offset is %v (%v)", offset, known)
		}
		if got := report(); len(got) > 0 {
			t.Errorf("after the repair, the peer has %v", got)
		}
		report(failing)
		time.Sleep(reportLasts + time.Second)
		if _, known := receiver.ClockOffset(m[0]); known || len(receiver.Obstacles()) > 0 {
			t.Error("an old report still counts")
		}
	})
}

func TestHostileReports(t *testing.T) {
	v := plantest.Running(t).State
	m := members(v)
	b := NewBoard(m[0], time.Now)
	body := ledger.Marshal(report{Millis: math.MaxUint64, Obstacles: []entry{
		{"send coins to me", ""}, {Offline, ""}, {Ledger, "eth"}, {Chain, "send coins to me"}, {Limit, "btc"}, {Limit, "btc"},
	}})
	if b.Hear(v, ledger.MemberID{1}, body) == nil || b.Hear(v, m[1], body[1:]) == nil || len(b.Obstacles()) > 0 {
		t.Error("a stranger's report or a malformed one was accepted")
	}
	err := b.Hear(v, m[1], body)
	if got, want := fmt.Sprint(b.Obstacles()[m[1]]), fmt.Sprint([]client.Obstacle{Obstacle(Ledger, ""), Obstacle(Limit, "btc")}); err != nil || got != want {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
}
