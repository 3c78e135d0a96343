package logarchive

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// chain returns n linked entries from height 1, each with size random bytes. The same seed gives the same entries.
func chain(seed byte, n, size int) []Entry {
	random := rand.NewChaCha8([32]byte{seed})
	entries := make([]Entry, n)
	var head ledger.Hash
	for i := range entries {
		command := make([]byte, size)
		_, _ = random.Read(command) // It never fails.
		entries[i] = Entry{Command: command, Header: ledger.Header{Height: uint64(i + 1), Prev: head, Command: sha256.Sum256(command)}}
		head = entries[i].Header.Head()
	}
	return entries
}

// unsigned returns a page whose certificate has no signatures, which the store does not check.
func unsigned(entries []Entry) Page {
	p := Page{Entries: entries}
	p.Certificate.Approval = ledger.Approval{Height: p.Last(), Head: p.head()}
	return p
}

func emptyStore(t *testing.T) *Store { return must(Open(t.TempDir())) }

func wantPage(t *testing.T, s *Store, want []Entry) {
	t.Helper()
	p, err := s.Read(want[0].Header.Height)
	noError(t, err)
	if p.First() != want[0].Header.Height || p.head() != unsigned(want).head() {
		t.Fatalf("read heights %d to %d, want %d entries of the given history", p.First(), p.Last(), len(want))
	}
	noError(t, p.check())
}

func wantGap(t *testing.T, s *Store, from, next uint64) {
	t.Helper()
	var pruned *PrunedError
	if _, err := s.Read(from); !errors.As(err, &pruned) || pruned.Next != next {
		t.Fatalf("height %d: %v, want a gap up to %d", from, err, next)
	}
}

// member applies commands to a real ledger and archives them as a node does.
type member struct {
	*Recorder
	state *ledger.State
	keys  []ed25519.PrivateKey
	store *Store
}

func newMember(t *testing.T, c *plantest.Cluster) *member {
	return &member{&Recorder{}, must(ledger.NewState(c.State.Genesis)), c.Keys, emptyStore(t)}
}

func (m *member) apply(commands ...[]byte) {
	for _, command := range commands {
		epoch := m.state.Epoch().Number
		m.Applied(Entry{Header: m.state.Execute(command).Header, Command: command}, epoch)
	}
}

func (m *member) certificate() ledger.Certificate {
	s := m.state
	return certify(ledger.Approval{Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head}, m.keys)
}

func certify(a ledger.Approval, keys []ed25519.PrivateKey) ledger.Certificate {
	c := ledger.Certificate{Approval: a}
	for _, k := range keys {
		c.Signatures = append(c.Signatures, ledger.SignApproval(k, a))
	}
	return c
}

func (m *member) flush(t *testing.T) {
	t.Helper()
	noError(t, m.Flush(m.store, m.certificate(), m.state))
}

// replay verifies and applies a page as a guardian does.
func replay(s *ledger.State, p *Page) error {
	if err := p.Verify(s); err != nil {
		return err
	}
	for _, e := range p.Entries {
		if _, err := e.Replay(s); err != nil {
			return err
		}
	}
	return nil
}
