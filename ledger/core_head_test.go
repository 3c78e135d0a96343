package ledger_test

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// headOf is the formula of spec consensus R2, written down once more:
// "H_i = SHA256("coffer/head/1" || H_{i-1} || i || SHA256(command) || SHA256(code, effects) || S_i)".
func headOf(prev Hash, height uint64, command []byte, code Code, events []Event, root Hash) Hash {
	var b []byte
	b = append(b, "coffer/head/1"...)
	b = append(b, prev[:]...)
	b = binary.BigEndian.AppendUint64(b, height)
	cmd := sha256.Sum256(command)
	b = append(b, cmd[:]...)
	effects := sha256.Sum256(Marshal([]any{code, events}))
	b = append(b, effects[:]...)
	b = append(b, root[:]...)
	return sha256.Sum256(b)
}

// "H_0 = genesis hash."
func TestHeadBeginsAtGenesis(t *testing.T) {
	c := NewCluster(t)
	if want := Hash(sha256.Sum256(Marshal(c.State.Genesis))); c.State.Head != want || c.State.Cluster != want {
		t.Errorf("H_0 = %s, cluster %s, want %s", c.State.Head, c.State.Cluster, want)
	}
	other := c.State.Genesis
	other.Millis++
	if other.Hash() == c.State.Genesis.Hash() {
		t.Error("two genesis files with one hash")
	}
}

// Every command folds, refused ones too, and with another code or effect the
// head is another.
func TestHeadChain(t *testing.T) {
	c, borrower := atMinuteRoot(t) // No root follows within two seconds.
	clock := Marshal(Command{Attestation: NewAttestation(c.Keys[0], c.State.Cluster, c.Seq+1, KindClock, Clock{Millis: c.State.Millis + 100})})
	events := 0
	for i, cmd := range [][]byte{
		clock,
		clock, // BAD_NONCE now
		[]byte("noise"),
		Marshal(Command{Intent: borrower.Sign(c.Text(borrower, c.BorrowUSDT("20000000000")))}),
		Marshal(Command{Intent: borrower.Sign(c.Text(borrower, c.BorrowUSDT("25000000000"), func(a *address.Command) { a.Nonce++ }))}),
	} {
		prev, height := c.State.Head, c.State.Height
		code := c.Raw(cmd)
		if want := []Code{OK, BadNonce, Malformed, OK, HealthFactor}[i]; code != want {
			t.Fatalf("command %d: %s, want %s", i, code, want)
		}
		if c.State.Height != height+1 || c.Last.Header.Prev != prev || c.Last.Header.Height != c.State.Height {
			t.Errorf("command %d: header %+v", i, c.Last.Header)
		}
		want := headOf(prev, height+1, cmd, code, c.Last.Events, Hash{})
		if c.State.Head != want || c.Last.Header.Head() != want {
			t.Errorf("command %d: head %s, formula says %s", i, c.State.Head, want)
		}
		if headOf(prev, height+1, cmd, "OTHER", c.Last.Events, Hash{}) == want || headOf(prev, height+1, cmd, code, append(c.Last.Events, Event{}), Hash{}) == want {
			t.Error("code or effects are not under the head")
		}
		events += len(c.Last.Events)
	}
	if events == 0 {
		t.Error("no command had an effect: the test proves nothing about them")
	}
}

// "S_i = 32 zero bytes unless i is a multiple of 4096 or the command opened an
// epoch; there it is the root over all state sections."
func TestRoots(t *testing.T) {
	c := NewCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	var opened uint64
	for _, key := range []string{KeyECDSA1, KeyEd255191} {
		c.All(KindShareReady, c.ShareReady(key))
	}
	for _, key := range []string{KeyECDSA1, KeyEd255191} {
		for _, id := range c.NextKey(key).Tests {
			sig := TestSig{Batch: id, Signature: c.Sign(key, At(&c.State.Batches, id).Digest)}
			for i := range c.Keys {
				c.Say(i, KindTestSig, sig)
				switch o := c.State.Opening; {
				case o == nil && c.Last.Header.Root != Hash{}:
					t.Fatalf("height %d folds a root", c.State.Height)
				case o != nil && opened == 0:
					opened = c.State.Height
					if o.Height != opened || o.Root != c.Last.Header.Root || o.Head != c.State.Head {
						t.Fatalf("opening %+v at height %d with root %s", o, opened, c.Last.Header.Root)
					}
				}
			}
		}
	}
	if opened == 0 || c.State.RootHeight != opened || c.State.Root == (Hash{}) {
		t.Fatalf("opened at %d, root of %d", opened, c.State.RootHeight)
	}
	c.Flip()
	for c.State.Height < RootInterval-1 {
		if c.Raw([]byte("noise")); c.Last.Header.Root != (Hash{}) {
			t.Fatalf("height %d folds a root", c.State.Height)
		}
	}
	// What the root hashes: the state after the command, with the head of the
	// height before, since the head covers the root.
	v := c.State.View()
	v.Height++
	v.Rooting.Millis = v.Millis
	want := rootOf(t, v)
	prev := c.State.Head
	if code := c.Raw([]byte("noise")); code != Malformed {
		t.Fatal(code)
	}
	if c.State.Root != want || c.State.RootHeight != RootInterval || c.Last.Header.Root != want {
		t.Errorf("root %s of height %d, want %s", c.State.Root, c.State.RootHeight, want)
	}
	if c.State.Head != headOf(prev, RootInterval, []byte("noise"), Malformed, c.Last.Events, want) {
		t.Error("the head does not cover the root")
	}
	if c.Raw([]byte("noise")); c.Last.Header.Root != (Hash{}) || c.State.RootHeight != RootInterval {
		t.Error("the height after folds a root too")
	}
}

// Who asks whether he is counted waits a minute, not for 4,096 commands.
func TestRootEachMinute(t *testing.T) {
	for _, x := range []struct {
		rules func(*Genesis)
		roots int
	}{{oldRules, 0}, {func(*Genesis) {}, 5}} {
		c, roots, last := NewCluster(t, x.rules), 0, uint64(0)
		for range 30 {
			if c.Tick(10_000); c.State.RootHeight != last {
				roots, last = roots+1, c.State.RootHeight
			}
		}
		if roots != x.roots {
			t.Errorf("rules version %d: %d roots in five minutes, want %d", c.State.Version, roots, x.roots)
		}
	}
}

// A reader's view stays as it is while the ledger goes on.
func TestViewsStay(t *testing.T) {
	c, _, borrower := Lent(t)
	v := c.State.Frozen()
	before := Marshal(v)
	c.Accepts(borrower, c.BorrowUSDT("20000000000"))
	c.Tick(30_000)
	if string(Marshal(v)) != string(before) {
		t.Error("a frozen view changed")
	}
	if string(Marshal(c.State)) == string(before) {
		t.Error("nothing happened: the test proves nothing")
	}
}

// DecodeState is ReadState for the whole in one piece.
func DecodeState(b []byte) (*State, error) {
	s := new(State)
	err := Unmarshal(b, s)
	if err == nil {
		err = s.Admit()
	}
	if err != nil {
		return nil, fmt.Errorf("decode state: %w", err)
	}
	return s, nil
}

// A snapshot that does not hang together is refused.
func TestDecodeStateRefuses(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Ask(borrower, c.BorrowUSDT("20000000000"))
	for name, spoil := range map[string]func(*State){
		"another genesis": func(s *State) { s.Genesis.Name = "other" },
		"another cluster": func(s *State) { s.Cluster[0]++ },
		"no epoch":        func(s *State) { s.Epochs = nil },
		"shares from nowhere": func(s *State) {
			p := At(&s.Pools, "btc")
			p.SupplyShares = Num("1")
			LendingOf(s).Pools.Put("btc", p)
		},
		"an outflow not queued": func(s *State) { s.Queue = State{}.Queue },
	} {
		v := c.State.View()
		spoil(v)
		_, err := DecodeState(Marshal(v))
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if _, err := DecodeState(append(Marshal(c.State), 0)); err == nil {
		t.Error("a trailing byte: accepted")
	}
	if _, err := DecodeState(Marshal(c.State)); err != nil {
		t.Errorf("the state itself: %v", err)
	}
}
