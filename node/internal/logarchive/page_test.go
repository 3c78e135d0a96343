package logarchive

import (
	"crypto/sha256"
	"errors"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestPageIsVerifiableFromEveryHeightAcrossAnActivation(t *testing.T) {
	c := plantest.Running(t)
	m := newMember(t, c)
	for i, command := range c.Log {
		if m.apply(command); i%7 == 0 && m.state.Opening == nil {
			m.flush(t)
		}
	}
	m.flush(t)
	reader := must(ledger.NewState(c.State.Genesis))
	for reader.Height < c.State.Height {
		p := must(Decode(must(m.store.ReadEncoded(reader.Height + 1))))
		noError(t, p.Verify(reader))
		if p.Last() != c.State.Height {
			t.Fatalf("the page ends at %d, want %d", p.Last(), c.State.Height)
		}
		must(p.Entries[0].Replay(reader))
	}
	if reader.Head != c.State.Head || reader.Epoch().Number == 0 {
		t.Fatalf("the reader has head %s in epoch %d", reader.Head, reader.Epoch().Number)
	}
}

func TestVerifyRejectsForgedPages(t *testing.T) {
	c := plantest.Running(t)
	m := newMember(t, c)
	m.apply(c.Log...)
	m.flush(t)
	puppets := plantest.New(t, plantest.SevenOfTen)
	for name, forge := range map[string]func(*Page){
		"no entries":      func(p *Page) { p.Entries = nil },
		"a later start":   func(p *Page) { p.Entries = p.Entries[1:] },
		"an earlier end":  func(p *Page) { p.Entries = p.Entries[:len(p.Entries)-1] },
		"another command": func(p *Page) { p.Entries[3].Command = []byte("forged") },
		"another result":  func(p *Page) { p.Entries[3].Header.Result[0]++ },
		"few signatures":  func(p *Page) { p.Certificate.Signatures = p.Certificate.Signatures[:2] },
		"no activation":   func(p *Page) { p.Activations = nil },
		"an uncertified epoch": func(p *Page) {
			p.Activations[0].Epoch.Members = puppets.State.Epoch().Members
			p.Certificate = certify(p.Certificate.Approval, puppets.Keys)
		},
		"an epoch that certifies itself": func(p *Page) {
			a := &p.Activations[0]
			a.Epoch.Members = puppets.State.Epoch().Members
			a.Certificate.Approval.Members = a.Epoch.MembersHash()
			a.Certificate = certify(a.Certificate.Approval, puppets.Keys)
			p.Certificate = certify(p.Certificate.Approval, puppets.Keys)
		},
	} {
		p := must(m.store.Read(1))
		forge(&p)
		if p.Verify(must(ledger.NewState(c.State.Genesis))) == nil {
			t.Errorf("a page with %s was accepted", name)
		}
	}
	forked := must(ledger.NewState(c.State.Genesis))
	forked.Execute([]byte("another history"))
	if p := must(m.store.Read(2)); !errors.Is(p.Verify(forked), ErrOtherHistory) {
		t.Error("a page of another history was not recognized")
	}
}

func TestVerifyRemovesActivationsThatItDoesNotCheck(t *testing.T) {
	c := plantest.Running(t)
	m := newMember(t, c)
	m.apply(c.Log...)
	m.apply([]byte("next"))
	m.flush(t)
	p := must(m.store.Read(m.state.Height))
	p.Activations[0].Certificate.Signatures = nil
	noError(t, p.Verify(c.State))
	if len(p.Activations) != 0 {
		t.Fatal("an unchecked activation would be stored and served to others")
	}
}

func TestReplayOfAStruckCommand(t *testing.T) {
	c := plantest.Running(t)
	command := []byte("crashes every node")
	strike := ledger.Strike{Cluster: c.State.Cluster, Height: c.State.Height + 1, Command: sha256.Sum256(command)}
	e := Entry{Command: command, Header: c.State.View().Strike(command).Header}
	if _, err := e.Replay(c.State.View()); !errors.Is(err, ErrDiverged) {
		t.Errorf("without signatures: %v", err)
	}
	e.Strike = []ledger.MemberSig{strike.Sign(c.Keys[0]), strike.Sign(c.Keys[1])}
	if _, err := e.Replay(c.State.View()); !errors.Is(err, ledger.ErrStrike) {
		t.Errorf("with too few signatures: %v", err)
	}
	e.Strike = append(e.Strike, strike.Sign(c.Keys[2]))
	decoded := must(Decode(must(unsigned([]Entry{e}).Encode())))
	if r, err := decoded.Entries[0].Replay(c.State); err != nil || r.Code != ledger.Broken {
		t.Errorf("with a quorum: %s, %v", r.Code, err)
	}
}
