package consensus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// reportedLines is how many distinct log lines a failed test prints.
const reportedLines = 100

// logLines collects the members' log. It counts repeated lines, because a stalled cluster logs little else.
type logLines struct {
	mu    sync.Mutex
	total int
	lines map[string]logLine
}

type logLine struct {
	count, order int
	last         time.Time
}

func (l *logLines) Write(b []byte) (int, error) {
	_, text, _ := strings.Cut(string(b), " ") // The first field is the time.
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total++
	l.lines[text] = logLine{l.lines[text].count + 1, l.total, time.Now()}
	return len(b), nil
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	texts := slices.SortedFunc(maps.Keys(l.lines), func(a, b string) int { return cmp.Compare(l.lines[a].order, l.lines[b].order) })
	var out strings.Builder
	for _, text := range texts[max(0, len(texts)-reportedLines):] {
		fmt.Fprintf(&out, "%s %dx %s", l.lines[text].last.Format("04:05.000"), l.lines[text].count, text)
	}
	return out.String()
}

// report logs the state of every running member and the recent log lines.
func (s *siege) report() {
	s.t.Helper()
	for _, m := range s.members {
		if m.up() {
			s.t.Log(s.describe(m))
		}
	}
	s.t.Logf("recent log lines, each with its last time and its count:\n%s", s.lines)
}

func (s *siege) describe(m *member) string {
	var out strings.Builder
	st, at, promise := m.Status(), m.now(), m.Promise()
	snapshot, _ := m.snaps.newest()
	standing := m.compareHistories(at)
	fmt.Fprintf(&out, "member %d (%.8s, faulty: %t): %s in term %d, leader %.8s, epoch %d\n",
		m.n, m.id, m == s.faulty, m.raft.State(), st.Term, st.Leader, at.Epoch.Number)
	fmt.Fprintf(&out, "index: snapshot %d, approved %d, applied %d, committed %d, log %s\n",
		snapshot, promise.Index, at.index, m.raft.CommitIndex(), logTerms(m))
	fmt.Fprintf(&out, "height: applied %d, confirmed %d, approved %d, certified %d, unproven %d, forked %d\n",
		st.Height, st.Confirmed, st.Promised, st.Certified.Height, st.Unproven, st.Forked)
	fmt.Fprintf(&out, "rewind: would keep index %d, conflicts %d, obstructed %t\n", standing.keep.index, standing.conflicts, m.obstructed(at))
	for _, server := range m.Servers() {
		fmt.Fprintf(&out, "server %.8s: votes %t, rejected as leader %t\n", server.Member, server.Votes, m.shuns(server.Member))
	}
	m.pool.mu.Lock()
	defer m.pool.mu.Unlock()
	for id, h := range m.pool.holds {
		fmt.Fprintf(&out, "member %d announced %d/%d at height %d, approved height %d, agrees at %d, differs at %d\n",
			s.find(id).n, h.told.Index, h.told.Term, h.told.Height, h.approved.Height, h.ours, h.theirs)
	}
	return out.String()
}

// logTerms lists the first entry of each term in a member's log as index/term, and then the last index.
func logTerms(m *member) string {
	var out strings.Builder
	first, _ := m.log.FirstIndex()
	last, _ := m.log.LastIndex()
	var term uint64
	for i := first; i <= last; i++ {
		var e raft.Log
		if m.log.GetLog(i, &e) == nil && e.Term != term {
			term = e.Term
			fmt.Fprintf(&out, "%d/%d ", i, term)
		}
	}
	return fmt.Sprintf("%sto %d", &out, last)
}
