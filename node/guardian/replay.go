package guardian

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/venues"
)

// maxCandidates bounds the states that wait in memory for their checks.
const maxCandidates = 16

// extraRootAfter is how old the newest usable root must be before the guardian takes an extra one. Regular
// roots are a minute apart, so at least one is then missing.
const extraRootAfter = 2 * time.Minute

// replica is the guardian's own copy of the ledger, which it computes from the cluster's log.
type replica struct {
	// replayed is the frozen state after the newest certified log entry. It keeps advancing when the guardian's
	// snapshot does not, for example after a theft. It is nil if nothing is newer than that snapshot.
	replayed *ledger.State
	// replayedRoot is not zero while replayed is a snapshot under this root, which has yet to be resumed.
	replayedRoot ledger.Hash
	// candidates are certified roots above the guardian's snapshot, in ascending order.
	candidates []snapshot
	stored     ledger.Hash   // the root in replayedFile
	first      *ledger.State // see checked

	log        atomic.Pointer[logarchive.Store] // also read by the HTTP server
	audit      audit
	auditBytes []byte // the content of auditFile when this process last read or wrote it

	sources []*venues.Venue
	every   time.Duration    // between looks; zero unless Watch runs
	clock   func() time.Time // nil except in tests
}

// snapshot is the state under a root, with the certificate that names the root.
type snapshot struct {
	state *ledger.State
	cert  ledger.Certificate
}

func (s snapshot) root() ledger.Hash { return s.cert.Approval.Root }

func (r *replica) now() time.Time {
	if r.clock != nil {
		return r.clock()
	}
	return time.Now()
}

func ledgerTime(s *ledger.State) time.Time { return time.UnixMilli(int64(s.Millis)).UTC() }

// latest returns the newest state that the guardian has, or nil if it has none.
func (g *Guardian) latest() *ledger.State {
	if g.replayed != nil {
		return g.replayed
	}
	return g.books
}

// LogEnd returns the ledger time of the newest log entry of a guardian that has a snapshot.
func (g *Guardian) LogEnd() time.Time { return ledgerTime(g.latest()) }

// checked returns the newest state whose facts need no more checks. Until the guardian has a snapshot, that
// is the state at which the replay began. The chains must keep showing everything that came later.
func (g *Guardian) checked(v *ledger.State) (_ *ledger.State, err error) {
	if g.books != nil {
		return g.books, nil
	}
	if g.first == nil {
		g.first, err = ledger.NewState(v.Genesis)
	}
	return g.first, err
}

// openReplica restores the guardian's snapshot and the replayed state from its directory, without changing it.
func (g *Guardian) openReplica() error {
	if err := g.openLog(); err != nil {
		return err
	}
	g.replayed, g.replayedRoot, g.candidates, g.stored = nil, ledger.Hash{}, nil, ledger.Hash{}
	if err := g.readAudit(); err != nil {
		return err
	}
	books, err := g.readSnapshot(booksFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if g.books, g.cert = books.state, books.cert; g.books != nil { // A crash can leave the audit behind the snapshot.
		g.audit.Facts = slices.DeleteFunc(g.audit.Facts, func(f fact) bool { return f.Height <= g.books.Height })
	} else {
		first, _ := g.readSnapshot(hourFile) // Without one, the replay began at the genesis.
		g.first = first.state
	}
	// This file only saves time, so the guardian does without it if it is missing or damaged.
	if newer, err := g.readSnapshot(replayedFile); err == nil && (g.books == nil || newer.state.Height > g.books.Height) {
		g.restartFrom(newer)
		g.stored = newer.root()
	}
	for g.latest() != nil {
		p, err := g.log.Load().Read(g.latest().Height + 1)
		if err != nil {
			break // The next look downloads whatever is missing.
		}
		step, err := g.replay(p)
		if err != nil {
			break
		}
		g.commit(step)
	}
	return nil
}

// restartFrom continues the replay at a snapshot.
func (g *Guardian) restartFrom(s snapshot) {
	g.replayed, g.replayedRoot = s.state.Frozen(), s.root()
	g.addCandidate(s)
}

// step is a verified page with the results of its replay.
type step struct {
	page     logarchive.Page
	state    *ledger.State
	notes    notes
	archived []link
}

// before returns a private copy of the newest state, ready for the page that follows it.
//
// A snapshot does not contain its own head, so the page supplies it. Nothing rests on that value:
// every result and every root is still computed from the snapshot.
func (g *Guardian) before(p logarchive.Page) *ledger.State {
	switch head := p.Entries[0].Header.Prev; {
	case g.replayed == nil:
		return g.books.Resume(g.cert.Approval.Root, head)
	case g.replayedRoot != ledger.Hash{}:
		return g.replayed.Resume(g.replayedRoot, head)
	}
	return g.replayed.View()
}

// replay verifies and executes the page that follows the newest state. It changes nothing.
func (g *Guardian) replay(p logarchive.Page) (step, error) {
	s := g.before(p)
	if err := p.Verify(s); err != nil {
		return step{}, err
	}
	var found notes
	var archived []link
	for _, e := range p.Entries {
		counted, previous := watchFact(s, e.Command), s.Archive
		r, err := e.Replay(s)
		if err != nil {
			return step{}, err
		}
		if r.Archived != nil {
			archived = append(archived, link{previous, r.Archived})
		}
		if s.Height > g.audit.Height {
			found.add(s, r.Events, counted())
		}
	}
	return step{page: p, state: s.Frozen(), notes: found, archived: archived}, nil
}

// commit makes a step's state the newest one. It uses the certificates of all servers' pages, oldest root first,
// because the longest page may lack that of the regular root, or name a root beyond its own end.
func (g *Guardian) commit(s step, others ...pageAnswer) {
	g.replayed, g.replayedRoot = s.state, ledger.Hash{}
	g.record(s.state, s.notes)
	certs := []ledger.Certificate{s.page.Certificate}
	for _, a := range others {
		if a.err == nil {
			certs = append(certs, a.page.Certificate)
		}
	}
	slices.SortStableFunc(certs, func(a, b ledger.Certificate) int { return cmp.Compare(a.Approval.RootHeight, b.Approval.RootHeight) })
	for _, c := range certs {
		g.useCertificate(c)
	}
}

// useCertificate makes a recent root of the replayed state a candidate, if the certificate names it.
func (g *Guardian) useCertificate(cert ledger.Certificate) {
	// After an activation, the certificate is from an epoch that the state under the root lacks.
	if under, err := g.replayed.BooksUnder(cert); err == nil && under.Height == cert.Approval.RootHeight &&
		cert.Verify(g.Genesis, under.Epoch()) == nil && g.wantsRoot(snapshot{under, cert}) {
		g.addCandidate(snapshot{under, cert})
		if under.Rooting.Regular == under.Height { // Guardians who read this one's log need the certificate too.
			g.log.Load().EndPagesAtRoot(under.Height)
		}
	}
}

// wantsRoot reports whether a certified root should become a candidate. Regular roots do, because every guardian
// gets them. An extra root depends on when the guardian reads the log, so it is used only if regular ones are missing.
func (g *Guardian) wantsRoot(s snapshot) bool {
	if newest := g.newestRoot().state; newest != nil && s.state.Height < newest.Height {
		return false
	}
	if regular := s.state.Rooting.Regular; regular == 0 || regular == s.state.Height {
		return true
	}
	signedEnough := func(s snapshot) bool { return !g.skipsChecks(s.state) || s.cert.Strong(s.state.Epoch()) }
	recent := func(old snapshot) bool {
		return old.state != nil && signedEnough(old) && ledgerTime(s.state).Sub(ledgerTime(old.state)) < extraRootAfter
	}
	return signedEnough(s) && !recent(snapshot{g.books, g.cert}) && !slices.ContainsFunc(g.candidates, recent)
}

// addCandidate remembers a root, or a certificate with more signatures for the newest one.
func (g *Guardian) addCandidate(s snapshot) {
	if g.books != nil && s.state.Height <= g.books.Height {
		return
	}
	if n := len(g.candidates); n > 0 && g.candidates[n-1].root() == s.root() {
		if len(s.cert.Signatures) <= len(g.candidates[n-1].cert.Signatures) {
			return
		}
		g.candidates = g.candidates[:n-1]
	} else if s.state.View().Check() != nil {
		// False facts can lead to a state that could be stored but never read again.
		g.audit.dispute(dispute{Height: s.state.Height, Reason: "the ledger's state has become inconsistent"})
		return
	}
	if len(g.candidates) == maxCandidates { // The oldest stay, because their checks end first.
		g.candidates = slices.Delete(g.candidates, maxCandidates/2, maxCandidates/2+1)
	}
	g.candidates = append(g.candidates, s)
	g.audit.rememberRoot(s.cert)
}

// newestRoot returns the newest certified root that the guardian has. Its state is nil if there is none.
func (g *Guardian) newestRoot() snapshot {
	if n := len(g.candidates); n > 0 {
		return g.candidates[n-1]
	}
	return snapshot{g.books, g.cert}
}

// booksAt returns the state under a root, which must be that of the guardian's snapshot or of a recent
// ancestor. It needs no network.
func (g *Guardian) booksAt(root ledger.Hash) (*ledger.State, error) {
	if g.books != nil {
		if s := g.recompute(root, 0, g.books.Height); s != nil {
			return s, nil
		}
	}
	return nil, fmt.Errorf("state root %s is neither this guardian's snapshot nor a recent ancestor of it", root)
}

// recompute returns the state under a root that lies between two heights, or nil if the stored
// snapshots and the stored log do not lead to it.
func (g *Guardian) recompute(root ledger.Hash, lowest, highest uint64) *ledger.State {
	for _, file := range []string{booksFile, hourFile, previousHourFile} {
		base := snapshot{g.books, g.cert}
		if file != booksFile {
			base, _ = g.readSnapshot(file) // An unreadable base is like a missing one.
		}
		switch {
		case base.state == nil || base.state.Height > highest:
			continue
		case base.root() == root:
			return base.state
		}
		if s := g.replayTo(base, root, highest); s != nil {
			return s
		}
		if highest = base.state.Height; highest <= lowest {
			break
		}
	}
	return nil
}

func (g *Guardian) replayTo(base snapshot, root ledger.Hash, highest uint64) *ledger.State {
	var s *ledger.State
	for height := base.state.Height; height < highest; height = s.Height {
		p, err := g.storedPage(height + 1)
		if err != nil {
			return nil
		}
		if s == nil {
			s = base.state.Resume(base.root(), p.Entries[0].Header.Prev)
		}
		for _, e := range p.Entries[:min(uint64(len(p.Entries)), highest-height)] {
			if _, err := e.Replay(s); err != nil {
				return nil
			}
			if s.RootHeight == s.Height && s.Root == root {
				under, _ := s.BooksUnder(ledger.Certificate{Approval: ledger.Approval{Root: root}}) // It is the newest root.
				return under
			}
		}
	}
	return nil
}
