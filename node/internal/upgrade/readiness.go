package upgrade

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

const (
	// GossipKind is the gossip kind of an announcement. Releases before 0.7.0 drop it.
	GossipKind byte = 19

	// recordName is not the name of the operator's vote, because 0.6.0 does not start if that has an unknown field.
	recordName = "upgrade"

	// reportsPerAnnouncement fit into a gossip message.
	reportsPerAnnouncement = 8

	// savesPerWindow bounds the running time that a restart loses.
	savesPerWindow = 100
)

// announcement is what a member tells the others about itself. Add no field, because other releases would reject it.
type announcement struct {
	To         uint64   `cbor:"1,keyasint"`
	WaitMillis uint64   `cbor:"2,keyasint"` // until the sender's rollback window ends
	Hold       bool     `cbor:"3,keyasint"`
	Voted      bool     `cbor:"4,keyasint"` // Only the operator's vote lifts a hold, which a restored node may have lost.
	Reports    []report `cbor:"5,keyasint"`
}

// record is what survives a restart.
type record struct {
	To      uint64            `cbor:"1,keyasint"` // the protocol version that the holds concern
	Holds   []ledger.MemberID `cbor:"2,keyasint"` // including those of others, which stand while they are offline
	Release string            `cbor:"3,keyasint"`
	// RanMillis is how long that release has run. The time of its first start would also count a week after a rollback.
	RanMillis uint64 `cbor:"4,keyasint"`
}

// Peer is what a node knows about another from their connection.
type Peer struct {
	Connected bool
	Rules     uint64    // the newest protocol version that it supports
	LastHeard time.Time // zero if it has not been heard since this node started
}

// Config describes a node to its Readiness.
type Config struct {
	Self    ledger.MemberID
	Release string // A change of it begins a new rollback window.
	Store   interface {
		Get(name string) ([]byte, error)
		Put(name string, value []byte) error
	}
	Peer  func(ledger.MemberID) Peer
	Clock func() time.Time
}

// Readiness tracks whether a cluster is ready for ledger.NewestRules. It is safe for concurrent use.
type Readiness struct {
	cfg    Config
	opened time.Time
	before time.Duration // how long the release had run when it was opened

	mu        sync.Mutex
	record    record
	unsaved   bool
	readyAt   map[ledger.MemberID]time.Time // the end of each member's rollback window, as it was announced
	guardians guardians
}

// Open reads the stored holds, and begins a rollback window if the release is new on this node.
func Open(cfg Config) (*Readiness, error) {
	r := &Readiness{cfg: cfg, opened: cfg.Clock(), readyAt: map[ledger.MemberID]time.Time{}, guardians: guardians{}}
	b, err := cfg.Store.Get(recordName)
	if err == nil && len(b) > 0 {
		err = ledger.Unmarshal(b, &r.record)
	}
	if err != nil {
		return nil, fmt.Errorf("read the state of the protocol upgrade: %w", err)
	}
	if r.record.To != ledger.NewestRules {
		r.record = record{To: ledger.NewestRules}
	}
	if r.record.Release != cfg.Release {
		r.record.Release, r.record.RanMillis = cfg.Release, 0
	}
	r.before = millis(r.record.RanMillis)
	return r, nil
}

func millis(n uint64) time.Duration { return time.Duration(n) * time.Millisecond }

// save writes the record if it has changed. The caller holds r.mu.
func (r *Readiness) save() error {
	if !r.unsaved {
		return nil
	}
	if err := r.cfg.Store.Put(recordName, ledger.Marshal(r.record)); err != nil {
		return fmt.Errorf("store the state of the protocol upgrade: %w", err)
	}
	r.unsaved = false
	return nil
}

// Ran returns how long this node has run its release, not counting earlier runs under the newest protocol version.
func (r *Readiness) Ran() time.Duration { return r.before + r.cfg.Clock().Sub(r.opened) }

// Hold sets or lifts this member's hold.
func (r *Readiness) Hold(on bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteHold(r.cfg.Self, on)
	return r.save()
}

// Disconnected forgets the end of a member's rollback window, because it may return with another release.
func (r *Readiness) Disconnected(m ledger.MemberID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.readyAt, m)
}

func (r *Readiness) holds(m ledger.MemberID) bool { return slices.Contains(r.record.Holds, m) }

func (r *Readiness) noteHold(m ledger.MemberID, on bool) {
	if on == r.holds(m) {
		return
	}
	r.record.Holds, r.unsaved = slices.DeleteFunc(r.record.Holds, func(other ledger.MemberID) bool { return other == m }), true
	if on {
		r.record.Holds = append(r.record.Holds, m)
	}
}

// Announce returns this member's announcement. An operator who has voted explicitly waives their rollback window.
// It also stores the running time and the holds that were heard, so that a peer's messages cause no more writes than this node's own.
func (r *Readiness) Announce(v *ledger.State, voted bool) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := announcement{To: ledger.NewestRules, Hold: r.holds(r.cfg.Self), Voted: voted}
	if !voted {
		a.WaitMillis = uint64(max(0, Window(v)-r.Ran()).Milliseconds())
	}
	r.readyAt[r.cfg.Self] = r.cfg.Clock().Add(millis(a.WaitMillis))
	if r.Ran() >= millis(r.record.RanMillis)+Window(v)/savesPerWindow {
		r.record.RanMillis, r.unsaved = uint64(r.Ran().Milliseconds()), true
	}
	for _, known := range r.guardians { // The random order gives each report its turn.
		if len(a.Reports) < reportsPerAnnouncement {
			a.Reports = append(a.Reports, known)
		}
	}
	return ledger.Marshal(a), r.save()
}

// Hear records another member's announcement.
func (r *Readiness) Hear(v *ledger.State, from ledger.MemberID, body []byte) error {
	var a announcement
	if err := ledger.Unmarshal(body, &a); err != nil {
		return err
	}
	if a.To != ledger.NewestRules || v.Version == ledger.NewestRules || !v.Epoch().Has(from) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.Hold || a.Voted {
		r.noteHold(from, a.Hold)
	}
	sets := guardianSets(v)
	r.readyAt[from] = r.cfg.Clock().Add(millis(min(a.WaitMillis, uint64(Window(v).Milliseconds()))))
	for _, passed := range a.Reports[:min(len(a.Reports), reportsPerAnnouncement)] {
		if !r.guardians.add(v, sets, passed) {
			return errors.New("a guardian's report has an invalid signature")
		}
	}
	return nil
}

// HearGuardian records the value of a heartbeat's ReportHeader, if it is authentic.
func (r *Readiness) HearGuardian(v *ledger.State, h ledger.Heartbeat, header string) {
	if v.Version == ledger.NewestRules {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.guardians.add(v, guardianSets(v), parseReport(h, header))
}

// Wait describes what an upgrade is waiting for. It has no reasons if the cluster is ready.
type Wait struct {
	Reasons []string
	// Unsupported is true while even explicit votes must wait, because a node may not support the version.
	Unsupported bool
	// Until is when the last reason ends. It is zero if somebody must act.
	Until time.Time
}

// Wait returns what this node's automatic vote is waiting for.
func (r *Readiness) Wait(v *ledger.State) Wait {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Clock()
	w, indefinite := Wait{Until: now}, false
	until := func(end time.Time, format, name string) {
		w.Reasons = append(w.Reasons, fmt.Sprintf(format, name, end.UTC().Format(time.RFC3339)))
		w.Until = later(w.Until, end)
	}
	blocked := func(reasons ...string) {
		w.Reasons, indefinite = append(w.Reasons, reasons...), indefinite || len(reasons) > 0
	}
	for _, m := range slices.Concat(v.Epoch().Members, v.Followers()) {
		member, peer := v.Epoch().Has(m.ID), r.cfg.Peer(m.ID)
		readyAt, announced := r.readyAt[m.ID]
		if member && r.holds(m.ID) {
			blocked(m.Name + " holds the upgrade")
		}
		switch gone := later(r.opened, peer.LastHeard).Add(Window(v)); {
		case !peer.Connected && gone.After(now):
			w.Unsupported = true
			until(gone, "%s is offline, and is awaited until %s", m.Name)
		case !peer.Connected:
		case peer.Rules < ledger.NewestRules:
			w.Unsupported = true
			blocked(m.Name + " must install a release that supports it, or be evicted")
		case !member:
		case !announced:
			blocked(m.Name + " has not reported yet whether it is ready")
		case readyAt.After(now):
			until(readyAt, "the rollback window of %s lasts until %s", m.Name)
		}
	}
	if blocked(r.guardians.waiting(v)...); indefinite {
		w.Until = time.Time{}
	}
	return w
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
