// Package logarchive stores, serves and downloads the certified log, which guardians replay to
// compute their own copy of the ledger. Nodes and guardians use the same store and the same route.
//
// The unit of storage and of transfer is the Page. A reader calls Fetch, Page.Verify and then
// Entry.Replay for each entry. Only a page that has passed all three may be stored.
package logarchive

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
)

// The limits of a page. Together they bound the memory that a hostile server can claim.
const (
	// MaxEntries is about eleven minutes of an idle cluster's log, so a day takes about 130 pages.
	MaxEntries = 1 << 14
	// MaxEntryBytes bounds the commands and strike signatures of a page. A faulty leader can make a
	// whole Raft entry of 1 MiB into one command.
	MaxEntryBytes = 4 << 20
	// MaxLinks is about 90 minutes of an idle cluster's log.
	MaxLinks = 1 << 17

	maxActivations      = 64
	maxStrikeSignatures = 64 // as many as a node's configuration may list
)

// Entry is one applied command.
type Entry struct {
	Header  ledger.Header
	Command []byte
	// Strike holds the members' signatures if they agreed to skip the command (ledger.Strike).
	Strike []ledger.MemberSig
}

// Activation is an epoch, with the certificate by which the previous epoch put it in force.
type Activation struct {
	Epoch       ledger.Epoch       `cbor:"1,keyasint"`
	Certificate ledger.Certificate `cbor:"2,keyasint"`
}

// Page is a run of consecutive entries, with everything that proves them to a reader who knows the
// head and the epoch before the first one.
type Page struct {
	Entries []Entry // at least one
	// Links are the headers after the last entry, up to the certificate. They are usually absent. A
	// node has no certificates for the entries that it applies while it catches up, and these may
	// not fit into one page. The commands of the links follow in later pages.
	Links []ledger.Header
	// Activations lead from the epoch before the first entry to the certificate's epoch. Nobody
	// certifies the entries between an epoch's opening and its activation under the old epoch, so
	// ending pages at activations would not make them verifiable.
	Activations []Activation
	// Certificate names the head of the last link or, without links, of the last entry.
	Certificate ledger.Certificate
}

// First returns the height of the first entry.
func (p Page) First() uint64 { return p.Entries[0].Header.Height }

// Last returns the height of the last entry.
func (p Page) Last() uint64 { return p.Entries[len(p.Entries)-1].Header.Height }

func (p Page) head() ledger.Hash { return p.Entries[len(p.Entries)-1].Header.Head() }

// ErrOtherHistory means that a page is properly certified but does not continue the reader's head.
var ErrOtherHistory = errors.New("the certified log continues a different history")

// Verify checks that the page is certified and continues s, without executing anything. It removes
// the activations that s already knows, because it does not check them.
func (p *Page) Verify(s *ledger.State) (failure error) {
	defer bounded.Contain(&failure)
	if err := p.check(); err != nil {
		return err
	}
	if p.First() != s.Height+1 {
		return fmt.Errorf("the page begins at height %d, expected %d", p.First(), s.Height+1)
	}
	epoch := s.Epoch()
	p.Activations = activationsBetween(p.Activations, epoch.Number, p.Certificate.Approval.Epoch)
	for _, a := range p.Activations {
		if err := a.Certificate.Verify(s.Cluster, epoch); err != nil {
			return fmt.Errorf("activation of epoch %d: %w", a.Epoch.Number, err)
		}
		if a.Certificate.Approval.Members != a.Epoch.MembersHash() || a.Epoch.Number <= epoch.Number {
			return fmt.Errorf("epoch %d is not the one that epoch %d certified", a.Epoch.Number, epoch.Number)
		}
		epoch = a.Epoch
	}
	if err := p.Certificate.Verify(s.Cluster, epoch); err != nil {
		return err
	}
	if p.Entries[0].Header.Prev != s.Head {
		return fmt.Errorf("height %d: %w", s.Height, ErrOtherHistory)
	}
	return nil
}

// check verifies the limits, and that the hashes lead from the commands to the certificate.
func (p Page) check() error {
	if len(p.Entries) == 0 || p.First() == 0 {
		return errors.New("the page has no first entry")
	}
	if fitting(p.Entries) < len(p.Entries) || len(p.Links) > MaxLinks || len(p.Activations) > maxActivations {
		return errTooLarge
	}
	height, head := p.First()-1, p.Entries[0].Header.Prev
	follows := func(h ledger.Header) bool {
		ok := h.Height > height && h.Height == height+1 && h.Prev == head
		height, head = h.Height, h.Head()
		return ok
	}
	for _, e := range p.Entries {
		if !follows(e.Header) || e.Header.Command != sha256.Sum256(e.Command) || len(e.Strike) > maxStrikeSignatures {
			return fmt.Errorf("log entry %d does not match its header or the previous entry", height)
		}
	}
	for _, h := range p.Links {
		if !follows(h) {
			return fmt.Errorf("header %d does not follow the previous header", height)
		}
	}
	if a := p.Certificate.Approval; a.Height != height || a.Head != head {
		return fmt.Errorf("the certificate does not name the page's head at height %d", height)
	}
	return nil
}

var errTooLarge = errors.New("the page exceeds its size limits")

func (e Entry) size() int { return len(e.Command) + len(e.Strike)*signatureBytes }

// fitting returns how many of the first entries fit into one page.
func fitting(entries []Entry) int {
	size := 0
	for i, e := range entries {
		if size += e.size(); i == MaxEntries || size > MaxEntryBytes {
			return i
		}
	}
	return len(entries)
}

// activationsBetween returns the activations of the epochs above after, up to and including last.
func activationsBetween(all []Activation, after, last uint64) (between []Activation) {
	for _, a := range all {
		if a.Epoch.Number > after && a.Epoch.Number <= last {
			between, after = append(between, a), a.Epoch.Number
		}
	}
	return between
}

// extend appends the next page and reports whether it continues p and fits.
func (p *Page) extend(next Page) bool {
	if len(p.Entries) > 0 && next.Entries[0].Header.Prev != p.head() {
		return false
	}
	next.Entries = append(p.Entries, next.Entries...)
	next.Activations = activationsBetween(slices.Concat(p.Activations, next.Activations), 0, next.Certificate.Approval.Epoch)
	if fitting(next.Entries) < len(next.Entries) || len(next.Activations) > maxActivations {
		return false
	}
	*p = next
	return true
}

// ErrDiverged means that replaying an entry gave another header than the certified one.
var ErrDiverged = errors.New("the replayed result differs from the certified header")

// Replay applies an entry of a verified page to s. After an error, s must be discarded.
//
// No certificate covers Strike, so a server can remove it. ErrDiverged from one server's page
// therefore proves nothing about the members.
func (e Entry) Replay(s *ledger.State) (ledger.Result, error) {
	if err := s.Beyond(e.Command); err != nil {
		return ledger.Result{}, err
	}
	// A faulty leader can put a proof into the Raft log, where it is rejected. The header shows which has happened.
	if proof, ok := ledger.ParseRecoveryProof(e.Command); ok {
		if r, err := s.View().Recover(proof); err == nil && r.Header == e.Header {
			return s.Recover(proof)
		}
	}
	apply := s.Execute
	if len(e.Strike) > 0 {
		strike := ledger.Strike{Cluster: s.Cluster, Height: e.Header.Height, Command: e.Header.Command}
		if err := strike.Verify(s.Epoch(), e.Strike); err != nil {
			return ledger.Result{}, err
		}
		apply = s.Strike
	}
	r := apply(e.Command)
	if r.Header != e.Header {
		return r, fmt.Errorf("log entry %d: %w", e.Header.Height, ErrDiverged)
	}
	return r, nil
}
