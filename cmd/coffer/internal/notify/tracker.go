package notify

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

const (
	// silentAfter is how long a node may fail to answer, or its ledger to advance, before it is
	// not counted. It spans four polls and several price rounds.
	silentAfter = time.Minute
	// patience is how long a change in coverage must last before it is reported. It exceeds
	// silentAfter, during which a new process assumes that all nodes work.
	patience = 90 * time.Second
	// sameWarningWithin is how far apart two nodes' reports of one fall may be.
	sameWarningWithin = 10 * time.Minute
	// rememberEvents is how long a reported event is recognized when another node replays it.
	rememberEvents = 7 * 24 * time.Hour
	// messagesPerHour limits each kind of message per node and account, so that a dishonest node
	// or a series of dust deposits cannot bury other warnings.
	messagesPerHour = 5
	// recoveriesPerHour is lower, so that when the limits are reached the last message is a warning.
	recoveriesPerHour = 3
)

// coverage describes how well one node, or all nodes together, can watch the accounts.
type coverage string

const (
	covered     coverage = ""
	singleNode  coverage = "single node"
	stalePrices coverage = "stale prices"
	stalled     coverage = "stalled"
	unreachable coverage = "not answering"
)

// reading is one node's latest report on one account.
type reading struct {
	unknown      bool     // The node has no such account.
	healthFactor *big.Int // WAD; nil without debt
	figures      string
	cuts         []client.ThresholdCut
}

// snapshot is the result of polling one node.
type snapshot struct {
	height   uint64
	market   market
	accounts map[string]*client.Health    // nil for an account that the node does not know
	escrows  map[string]*client.Escrow    // of the accounts that are escrow loans
	coins    map[string]*client.Placement // of the accounts that are custodians
	complete bool                         // Every request was answered.
}

// tracker decides which messages the nodes' reports call for. It does no I/O, and time is an
// argument. One node suffices for a warning; a recovery needs all nodes that are current.
type tracker struct {
	state
	nodes, accounts []string // The accounts are the configured ones, without the loans that nodes list.
	levels          client.Levels
	changed         time.Time              // since when coverage has differed from what the user was told
	sent            map[string][]time.Time // for the hourly limits
}

func newTracker(saved state, nodes, accounts []string, levels client.Levels, now time.Time) *tracker {
	t := &tracker{nodes: nodes, accounts: accounts, levels: levels, sent: map[string][]time.Time{}}
	t.state = state{
		Nodes: map[string]*nodeState{}, Accounts: map[string]*accountState{}, Seen: map[string]time.Time{},
		Coverage: saved.Coverage, Outbox: map[string]outbox{},
	}
	maps.Copy(t.Seen, saved.Seen)
	maps.Copy(t.Accounts, saved.Accounts)
	for _, name := range nodes {
		n := &nodeState{Levels: map[string]client.Level{}, readings: map[string]reading{}, stale: map[string]bool{}, advanced: now, answered: now, streamed: now}
		if old := saved.Nodes[name]; old != nil {
			n.Height, n.Cursor, n.Listed = old.Height, old.Cursor, old.Listed
			maps.Copy(n.Levels, old.Levels)
			n.Loans = slices.DeleteFunc(slices.Clone(old.Loans), func(id string) bool { return slices.Contains(accounts, id) })
			n.Loans = n.Loans[:min(len(n.Loans), MaxAccounts-len(accounts))]
		}
		t.Nodes[name] = n
	}
	t.syncAccounts()
	return t
}

// polled takes a node's current figures.
func (t *tracker) polled(node string, s snapshot, now time.Time) (out []Message) {
	n := t.Nodes[node]
	advanced := s.height > n.Height
	n.Height, n.market = s.height, s.market
	if advanced {
		n.advanced = now
	}
	if s.complete {
		n.answered = now
	}
	if s.complete || n.escrows == nil {
		n.escrows = s.escrows
	}
	for _, id := range t.watched(node) {
		h, answered := s.accounts[id]
		if !answered {
			continue
		}
		r, valued := s.market.read(h)
		stale := !valued || r.healthFactor != nil && s.market.stale(h)
		if e := s.escrows[id]; e != nil {
			out = append(out, t.polledEscrow(node, id, e, &r, now)...)
			price := s.market[client.EscrowPool].Price // The positions do not include the escrow's bitcoin.
			stale = stale || r.healthFactor != nil && (price == nil || price.Stale)
		}
		if p := s.coins[id]; p != nil {
			out = append(out, t.polledPlacement(node, id, p, &r, now)...)
		}
		if delete(n.stale, id); stale {
			n.stale[id] = true
		}
		previous, known := n.Levels[id]
		if !valued || known && !advanced { // A stalled node has nothing new to say.
			continue
		}
		if h != nil && h.AfterCuts != nil {
			r.cuts = h.AfterCuts.Cuts
			out = append(out, t.polledCuts(node, id, h.AfterCuts, now)...)
		}
		level := t.levels.Next(previous, r.healthFactor)
		n.Levels[id], n.readings[id] = level, r
		if level.Worse(previous) && !t.alreadyWarned(node, id, level, now) {
			if m, ok := t.limited(node, fellMessage(id, level, r), level.String(), now); ok {
				t.Accounts[id].Level, t.Accounts[id].Warned = level, now
				out = append(out, m)
			} else if level.Worse(t.Accounts[id].Level) {
				n.Levels[id] = previous // The user does not know of this fall, so the next poll reports it again.
			}
		}
	}
	return out
}

// read returns false if the node could not value the account.
func (m market) read(h *client.Health) (r reading, valued bool) {
	switch {
	case h == nil:
		return reading{unknown: true}, true
	case h.HealthFactor == nil:
		return reading{}, h.Unknown == ""
	}
	r = reading{healthFactor: number(*h.HealthFactor), figures: m.figures(*h)}
	return r, r.healthFactor != nil
}

// stale reports whether an asset that the account holds or owes lacks a current price.
func (m market) stale(h *client.Health) bool {
	return slices.ContainsFunc(h.Positions, func(p client.Position) bool {
		price := m[p.Pool].Price
		return (p.Supplied != "0" || p.Owed != "0") && (price == nil || price.Stale)
	})
}

// alreadyWarned reports whether a node's report of a fall repeats what the user knows. A warning
// that is old, or was for another level, counts only if two other nodes confirm it: otherwise a
// false alarm from one node would suppress the real one.
func (t *tracker) alreadyWarned(node, id string, level client.Level, now time.Time) bool {
	told := t.Accounts[id]
	if level.Worse(told.Level) {
		return false
	}
	confirmed := 0
	for name, n := range t.Nodes {
		if name != node && n.current(now) && !level.Worse(n.Levels[id]) {
			confirmed++
		}
	}
	return confirmed >= 2 || level == told.Level && now.Sub(told.Warned) < sameWarningWithin
}

// events takes a ledger frame from a node.
func (t *tracker) events(node string, f client.LedgerFrame, now time.Time) (out []Message) {
	for _, e := range f.Events {
		if t.Accounts[e.Account] == nil {
			continue
		}
		out = append(out, t.escrowEvent(node, f, e, now)...)
		if m, ok := t.Nodes[node].market.eventMessage(f, e); ok {
			out = append(out, t.once(node, m, fmt.Sprint(f.LogIndex), now)...)
		}
	}
	return out
}

// missed takes a node's notice that it cannot replay some events.
func (t *tracker) missed(node string, now time.Time) []Message {
	return t.once(node, missedEventsMessage(), now.UTC().Format(time.DateOnly), now)
}

// once returns the message unless it was already sent for this occasion. The text is part of
// its identity, so a node that reports an event wrongly does not suppress the correct report.
func (t *tracker) once(node string, m Message, occasion string, now time.Time) []Message {
	sum := sha256.Sum256([]byte(occasion + "\n" + m.Account + "\n" + m.Text))
	key := hex.EncodeToString(sum[:16])
	if _, seen := t.Seen[key]; seen {
		return nil
	}
	m, ok := t.limited(node, m, "", now)
	if !ok {
		return nil
	}
	t.Seen[key] = now
	return []Message{m}
}

// limited applies the hourly limit to a node's message, and names the node in it.
func (t *tracker) limited(node string, m Message, variant string, now time.Time) (Message, bool) {
	subject := m.Account
	if t.unconfirmed(node, subject, now) {
		subject = "" // These loans share one limit, so that inventing loans does not raise it.
	}
	left, ok := t.spend(strings.Join([]string{node, subject, m.Kind, variant}, " "), messagesPerHour, now)
	if left == 0 {
		m.Text += "\nFurther messages of this kind may be skipped for an hour."
	}
	m.Text += "\nReported by " + node + "."
	return m, ok
}

func (t *tracker) spend(key string, perHour int, now time.Time) (left int, ok bool) {
	t.sent[key] = slices.DeleteFunc(t.sent[key], func(at time.Time) bool { return now.Sub(at) >= time.Hour })
	if len(t.sent[key]) >= perHour {
		return 0, false
	}
	t.sent[key] = append(t.sent[key], now)
	return perHour - len(t.sent[key]), true
}

// review returns the messages that depend on all nodes together. It is called periodically.
func (t *tracker) review(now time.Time) (out []Message) {
	maps.DeleteFunc(t.Seen, func(_ string, at time.Time) bool { return now.Sub(at) > rememberEvents })
	maps.DeleteFunc(t.sent, func(_ string, at []time.Time) bool { return len(at) == 0 || now.Sub(at[len(at)-1]) >= time.Hour })
	for _, id := range slices.Sorted(maps.Keys(t.Accounts)) {
		out = append(out, t.reviewAccount(id, now)...)
	}
	c, details := t.coverage(now)
	switch {
	case c == t.Coverage:
		t.changed = time.Time{}
	case t.changed.IsZero():
		t.changed = now
	case now.Sub(t.changed) >= patience:
		out = append(out, coverageMessage(c, t.changed, details))
		t.Coverage, t.changed = c, time.Time{}
	}
	return out
}

func (t *tracker) reviewAccount(id string, now time.Time) (out []Message) {
	var worst client.Level
	var lowest reading
	var cuts []client.ThresholdCut
	current, unknown := 0, 0
	for _, name := range t.nodes {
		n := t.Nodes[name]
		if !n.current(now) || !slices.Contains(t.watched(name), id) {
			continue
		}
		r, ok := n.readings[id]
		if !ok {
			return nil // This node has yet to answer.
		}
		current++
		cuts = append(cuts, r.cuts...)
		if r.unknown {
			unknown++
		}
		if n.Levels[id].Worse(worst) {
			worst = n.Levels[id]
		}
		if r.healthFactor != nil && (lowest.healthFactor == nil || r.healthFactor.Cmp(lowest.healthFactor) < 0) {
			lowest = r
		}
	}
	if current == 0 {
		return nil
	}
	told := t.Accounts[id]
	told.forgetEndedCuts(cuts)
	if unknown < current {
		told.Unknown = false
	} else if !told.Unknown && slices.Contains(t.accounts, id) { // A loan that a node listed may have been pruned.
		if _, told.Unknown = t.spend(id+" unknown", 1, now); told.Unknown {
			out = append(out, unknownAccountMessage(id))
		}
	}
	if !told.Level.Worse(worst) || unknown == current {
		return out
	}
	if _, ok := t.spend(id+" recovered", recoveriesPerHour, now); !ok {
		return out
	}
	told.Level = worst
	for _, n := range t.Nodes { // An absent node that disagrees must be able to warn again.
		if n.Levels[id].Worse(worst) {
			n.Levels[id] = worst
			delete(n.readings, id)
		}
	}
	return append(out, recoveredMessage(id, worst, lowest))
}

// current reports whether the node answers and its ledger advances.
func (n *nodeState) current(now time.Time) bool {
	return now.Sub(n.answered) < silentAfter && now.Sub(n.advanced) < silentAfter
}

func (n *nodeState) coverage(now time.Time) coverage {
	switch {
	case now.Sub(n.answered) >= silentAfter || now.Sub(n.streamed) >= silentAfter || n.lookupFailed:
		return unreachable
	case !n.current(now):
		return stalled
	case len(n.stale) > 0:
		return stalePrices
	}
	return covered
}

// coverage is that of the best node. A single usable node among several is reported too,
// because it could be hiding an outage of the cluster.
func (t *tracker) coverage(now time.Time) (c coverage, details string) {
	count := map[coverage]int{}
	var lines []string
	for _, name := range t.nodes {
		own := t.Nodes[name].coverage(now)
		count[own]++
		if own == covered {
			own = "working"
		}
		lines = append(lines, fmt.Sprintf("%s: %s", name, own))
	}
	switch {
	case count[covered] >= min(2, len(t.nodes)):
		c = covered
	case count[covered] == 1:
		c = singleNode
	case count[stalePrices] > 0:
		c = stalePrices
	case count[stalled] > 0:
		c = stalled
	default:
		c = unreachable
	}
	return c, strings.Join(lines, "\n")
}
