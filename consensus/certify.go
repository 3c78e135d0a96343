package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

// signedApproval is the body of GossipApproval.
type signedApproval struct {
	Approval  ledger.Approval  `cbor:"1,keyasint"`
	Signature ledger.MemberSig `cbor:"2,keyasint"`
}

// Limits of what others send (spec: consensus §4).
const (
	maxApproval     = 4 << 10
	approvalsPerSec = 20
	approvalBurst   = 40
	// maxHeld approvals of one member are remembered, by the order they came:
	// enough for a member that is some seconds ahead of this one.
	maxHeld = 64
	// maxCertifiedRoots is how many state roots keep a certificate. A minute has at most 30 extra roots.
	maxCertifiedRoots = 64
)

var (
	errNotMember   = errors.New("not a member of the active epoch")
	errOtherEpoch  = errors.New("the approval is for another cluster or epoch")
	errSignature   = errors.New("bad signature")
	errRate        = fmt.Errorf("more than %d approvals a second", approvalsPerSec)
	errTooBig      = fmt.Errorf("the approval exceeds %d bytes", maxApproval)
	errEquivocated = errors.New("the approval contradicts an earlier approval by the same member")
)

// pool holds approvals until Q equal ones make a certificate.
type pool struct {
	mu    sync.Mutex
	epoch uint64
	held  map[ledger.MemberID][]ledger.Approval // oldest first
	sigs  map[ledger.Approval]map[ledger.MemberID]ledger.MemberSig
	turns turns

	holds map[ledger.MemberID]*holding // what the others told and approved (head_confirmation.go)
	// confirmed is the highest height that Q members ever held; what they hold now may be less.
	confirmed uint64
	heads     turns // how often they tell

	best, flip  *ledger.Certificate
	strong      *ledger.Certificate  // newest with the words of more members than can sign together
	roots       []ledger.Certificate // one for each recent state root, ascending
	changed     chan struct{}        // closed and replaced when Certificate may say something else
	equivocated uint64
	forked      uint64 // newest height at which f+1 members hold what is not this node's; 0: none
}

func newPool() *pool {
	return &pool{
		held:    map[ledger.MemberID][]ledger.Approval{},
		sigs:    map[ledger.Approval]map[ledger.MemberID]ledger.MemberSig{},
		turns:   turns{perSec: approvalsPerSec, burst: approvalBurst, of: map[ledger.MemberID]*rate.Limiter{}},
		holds:   map[ledger.MemberID]*holding{},
		heads:   turns{perSec: approvalsPerSec, burst: approvalBurst, of: map[ledger.MemberID]*rate.Limiter{}},
		changed: make(chan struct{}),
	}
}

// signal has those who wait for a certificate ask again.
func (p *pool) signal() {
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *pool) status() (certified Checkpoint, equivocated, forked uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.best != nil {
		certified = Checkpoint{Height: p.best.Approval.Height, Head: p.best.Approval.Head, Epoch: p.best.Approval.Epoch}
	}
	return certified, p.equivocated, p.forked
}

// HandleApproval takes an approval that a member sent. The error says why it
// does not count, for metrics; a peer is not to be cut off for it, as honest
// members differ for a moment around a flip.
func (c *Consensus) HandleApproval(from ledger.MemberID, body []byte) error {
	if len(body) > maxApproval {
		return errTooBig
	}
	// Before the signature, which costs most.
	if !c.isMember(from) {
		return errNotMember
	}
	if !c.pool.allow(from, time.Now()) {
		return errRate
	}
	var s signedApproval
	if err := ledger.Unmarshal(body, &s); err != nil {
		return fmt.Errorf("decode approval: %w", err)
	}
	if s.Signature.Member != from {
		return fmt.Errorf("approval of %s: %w", s.Signature.Member, errSignature)
	}
	if !c.pool.knows(s) && !ledger.VerifyApproval(s.Approval, s.Signature) {
		return errSignature
	}
	return c.pool.add(s, c)
}

// knows reports whether this very signature was verified before: members repeat their last
// approval every second.
func (p *pool) knows(s signedApproval) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	held, ok := p.sigs[s.Approval][s.Signature.Member]
	return ok && held == s.Signature
}

func (p *pool) allow(from ledger.MemberID, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.turns.take(from, now)
}

// turns bound how often a member is heard: so many times a second, after a burst.
type turns struct {
	perSec rate.Limit
	burst  int
	of     map[ledger.MemberID]*rate.Limiter
}

func (t turns) take(m ledger.MemberID, now time.Time) bool {
	l := t.of[m]
	if l == nil {
		l = rate.NewLimiter(t.perSec, t.burst)
		t.of[m] = l
	}
	return l.AllowN(now, 1)
}

// add counts a verified approval.
func (p *pool) add(s signedApproval, c *Consensus) error {
	a, from := s.Approval, s.Signature.Member
	p.mu.Lock()
	defer p.mu.Unlock()
	at := c.now() // under the lock: what is applied from here on has reached look again
	p.enter(at.Epoch)
	if a.Cluster != c.cfg.Cluster || a.Epoch != at.Epoch.Number {
		return errOtherEpoch
	}
	if !at.Epoch.Has(from) {
		return errNotMember
	}
	if from != c.cfg.Self {
		h := p.holding(from)
		h.approved, h.approvedAt = position{Height: a.Height, Head: a.Head}, time.Now()
	}
	held := p.held[from]
	for _, h := range held {
		if h.Height == a.Height {
			if h == a {
				return nil
			}
			p.equivocated++
			c.accuse(h, a, p.sigs[h][from], s.Signature)
			return errEquivocated
		}
	}
	if len(held) == maxHeld {
		p.drop(from, held[0])
		held = held[1:]
	}
	p.held[from] = append(held, a)
	if p.sigs[a] == nil {
		p.sigs[a] = map[ledger.MemberID]ledger.MemberSig{}
	}
	p.sigs[a][from] = s.Signature
	p.count(a, at, c)
	return nil
}

// contradictionDir holds what proves that members approved two histories.
const contradictionDir = "contradictions"

// accuse writes the proof of an epoch's first for people to show around; it costs the
// member a part of its bonds once somebody submits it.
func (c *Consensus) accuse(one, other ledger.Approval, first, second ledger.MemberSig) {
	path := filepath.Join(c.cfg.Dir, contradictionDir, fmt.Sprintf("%s-%d", first.Member, one.Epoch))
	if _, err := os.Stat(path); err == nil || first.Member != second.Member { // the first one's signature is forgotten
		return
	}
	d := ledger.Contradiction{Told: [2]ledger.Certificate{
		{Approval: one, Signatures: []ledger.MemberSig{first}}, {Approval: other, Signatures: []ledger.MemberSig{second}},
	}}
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = atomicfile.Write(path, ledger.Marshal(d))
	}
	c.log.Error("a member approved two conflicting histories: report it with coffer evidence submit FILE",
		"member", first.Member.String(), "height", one.Height, "file", path, "error", err)
}

func (p *pool) drop(m ledger.MemberID, a ledger.Approval) {
	delete(p.sigs[a], m)
	if len(p.sigs[a]) == 0 {
		delete(p.sigs, a)
	}
}

// enter forgets what was said under another epoch.
func (p *pool) enter(e ledger.Epoch) {
	if p.epoch == e.Number {
		return
	}
	p.epoch, p.flip = e.Number, nil
	clear(p.held)
	clear(p.sigs)
	clear(p.turns.of)
	clear(p.heads.of)
	maps.DeleteFunc(p.holds, func(m ledger.MemberID, _ *holding) bool { return !e.Has(m) })
}

// reached counts again what others said of heights that are now applied.
func (p *pool) reached(c *Consensus) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := c.now()
	p.enter(at.Epoch)
	p.catchUp(at, c)
	for a := range p.sigs {
		p.count(a, at, c)
	}
}

// count makes a certificate of a, if Q members said it and this node says the
// same of its own chain. Approvals of a higher head never count for a lower one.
func (p *pool) count(a ledger.Approval, at applied, c *Consensus) {
	if len(p.sigs[a]) < c.quorum(at.Epoch) {
		return
	}
	newest := p.best == nil || a.Height > p.best.Approval.Height
	more := len(p.sigs[a]) > min(at.Epoch.M, at.Epoch.N()-1) && (p.strong == nil || a.Height > p.strong.Approval.Height)
	flip := p.flip == nil && at.Opened != nil && a.Height == at.Opened.Height
	if !newest && !flip && !more {
		return
	}
	if own, ok, err := c.approval(a.Height, at); err != nil || !ok || own != a {
		return
	}
	cert := ledger.Certificate{Approval: a}
	for _, s := range p.sigs[a] {
		cert.Signatures = append(cert.Signatures, s)
	}
	slices.SortFunc(cert.Signatures, func(x, y ledger.MemberSig) int {
		return slices.Compare(x.Member[:], y.Member[:])
	})
	p.noteRoot(cert)
	if flip {
		p.flip = &cert
	}
	if more {
		p.strong = &cert
	}
	if newest {
		p.best = &cert
		p.signal()
	}
}

// noteRoot keeps, for each recent state root, the newest of its certificates with the most signatures. A
// certificate of a later epoch replaces none, because the state under the root does not know that epoch.
func (p *pool) noteRoot(c ledger.Certificate) {
	switch i, found := p.findRoot(c.Approval.RootHeight); {
	case !found:
		p.roots = slices.Insert(p.roots, i, c)
		p.roots = p.roots[max(0, len(p.roots)-maxCertifiedRoots):]
	case c.Approval.Epoch == p.roots[i].Approval.Epoch && len(c.Signatures) >= len(p.roots[i].Signatures):
		p.roots[i] = c
	}
}

func (p *pool) findRoot(height uint64) (int, bool) {
	return slices.BinarySearchFunc(p.roots, height, func(c ledger.Certificate, height uint64) int {
		return cmp.Compare(c.Approval.RootHeight, height)
	})
}

// RootCertificate returns a certificate that names the recent state root at a height. It prefers a strong one.
func (c *Consensus) RootCertificate(height uint64) (ledger.Certificate, bool) {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	i, found := c.pool.findRoot(height)
	if !found || height == 0 || c.unprovenState() != 0 {
		return ledger.Certificate{}, false
	}
	return c.pool.roots[i], true
}

// Certificate returns the newest certificate, if it is of minHeight or above.
// Its head lies on this node's own chain (spec: consensus R5). There is none while a
// state taken over from another member is unproven, nor before this node's chain has
// what it promised, or a certificate released it.
func (c *Consensus) Certificate(minHeight uint64) (ledger.Certificate, bool) {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	p := c.Promise()
	kept := p.Height < c.chain.kept() || c.keeps(p) // a certificate stands in for a promise below the headers
	if b := c.pool.best; b == nil || b.Approval.Height < minHeight || c.unprovenState() != 0 || !kept {
		return ledger.Certificate{}, false
	}
	return *c.pool.best, true
}

// StrongCertificate returns the newest one with the words of more members than can sign
// together: who steals the coins cannot make such a one.
func (c *Consensus) StrongCertificate() (ledger.Certificate, bool) {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	if c.pool.strong == nil || c.unprovenState() != 0 {
		return ledger.Certificate{}, false
	}
	return *c.pool.strong, true
}

// WaitCertificate waits for a certificate of height or above.
func (c *Consensus) WaitCertificate(ctx context.Context, height uint64) (ledger.Certificate, error) {
	for {
		c.pool.mu.Lock()
		changed := c.pool.changed
		c.pool.mu.Unlock()
		if cert, ok := c.Certificate(height); ok {
			return cert, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ledger.Certificate{}, fmt.Errorf("wait for certificate of height %d: %w", height, ctx.Err())
		case <-c.failed:
			return ledger.Certificate{}, c.failure
		case <-c.ctx.Done():
			return ledger.Certificate{}, ErrClosed
		}
	}
}

// FlipCertificate returns the certificate of exactly the height x that opened
// the next epoch, while that epoch is not in force (spec: consensus R7).
func (c *Consensus) FlipCertificate(x uint64) (ledger.Certificate, bool) {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	if c.pool.flip == nil || c.pool.flip.Approval.Height != x {
		return ledger.Certificate{}, false
	}
	return *c.pool.flip, true
}
