package signers

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

const (
	// GossipKind is the gossip kind of a report.
	GossipKind byte = 18
	// ReportEvery is the interval between a node's reports.
	ReportEvery = 2 * time.Second
	// reportAfter is how long an obstacle must last before it is reported. An election, a new block or a single failed
	// query passes sooner, and must not show a warning to users.
	reportAfter = 3 * time.Second
	// reportLasts exceeds the ledger's default of 15 seconds after which a silent member counts as offline. A member
	// that was unable to sign therefore does not appear to recover when it stops.
	reportLasts = 30 * time.Second
)

// report is a node's message about itself. Add no field, because other releases would reject the whole report.
type report struct {
	Millis    uint64  `cbor:"1,keyasint"` // the sender's clock, as Unix time
	Obstacles []entry `cbor:"2,keyasint"`
}

type entry struct {
	Cause string `cbor:"1,keyasint"`
	Chain string `cbor:"2,keyasint"`
}

// posting is a member's latest report.
type posting struct {
	obstacles []client.Obstacle
	offset    time.Duration
	at        time.Time
}

// Board holds the latest report of each member, including this node. It is safe for concurrent use.
type Board struct {
	self  ledger.MemberID
	clock func() time.Time

	mu       sync.Mutex
	since    map[entry]time.Time // when each of this node's obstacles began
	postings map[ledger.MemberID]posting
}

// NewBoard returns an empty Board. clock returns the time that the node attests.
func NewBoard(self ledger.MemberID, clock func() time.Time) *Board {
	return &Board{self: self, clock: clock, postings: map[ledger.MemberID]posting{}}
}

// Post records this node's current obstacles, and returns the report for the other members.
func (b *Board) Post(own []client.Obstacle) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	r, p, since := report{Millis: uint64(max(b.clock().UnixMilli(), 0))}, posting{at: time.Now()}, map[entry]time.Time{}
	for _, o := range own {
		e := entry{o.Cause, o.Chain}
		began, lasts := b.since[e]
		if !lasts {
			began = p.at
		}
		if since[e] = began; p.at.Sub(began) >= reportAfter && !slices.Contains(r.Obstacles, e) {
			r.Obstacles, p.obstacles = append(r.Obstacles, e), append(p.obstacles, o)
		}
	}
	b.since, b.postings[b.self] = since, p
	return ledger.Marshal(r)
}

// Hear records the report of a member or a joining node. It ignores a chain that v does not list yet. A cause of a
// later release counts as Ledger.
func (b *Board) Hear(v *ledger.State, from ledger.MemberID, body []byte) error {
	if !v.Epoch().Has(from) && !slices.ContainsFunc(v.Followers(), func(m ledger.Member) bool { return m.ID == from }) {
		return errors.New("the sender is not a member")
	}
	var r report
	if err := ledger.Unmarshal(body, &r); err != nil {
		return err
	}
	p := posting{at: time.Now(), offset: time.UnixMilli(int64(r.Millis)).Sub(b.clock())}
	for _, e := range r.Obstacles {
		if _, known := causes[e.Cause]; !known || e.Cause == Offline {
			e.Cause = Ledger
		}
		if e.Cause != Chain && e.Cause != Limit {
			e.Chain = ""
		}
		_, listed := v.Chain(e.Chain)
		if o := Obstacle(e.Cause, e.Chain); (listed || e.Chain == "") && !slices.Contains(p.obstacles, o) {
			p.obstacles = append(p.obstacles, o)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.postings[from] = p
	return nil
}

// Obstacles returns what each member has recently reported. The caller must not modify the slices.
func (b *Board) Obstacles() map[ledger.MemberID][]client.Obstacle {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[ledger.MemberID][]client.Obstacle{}
	for m, p := range b.postings {
		if time.Since(p.at) <= reportLasts {
			all[m] = p.obstacles
		}
	}
	return all
}

// ClockOffset returns a peer's clock minus this node's, if the peer has reported recently. The result is too low by the
// time that the report took to arrive.
func (b *Board) ClockOffset(m ledger.MemberID) (offset time.Duration, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, ok := b.postings[m]
	return p.offset, ok && m != b.self && time.Since(p.at) <= reportLasts
}
