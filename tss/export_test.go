package tss

import (
	"crypto/ed25519"
	"maps"
	"math/big"
	"os"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/coffer-network/coffer/tss/child"
)

// WithoutGuard makes the children of a Signer check nothing.
func WithoutGuard(c *Config) { c.InProcess, c.childArgs = false, []string{"without-guard"} }

// A child of this test binary may be started without its guard: its rules are
// emptied before it serves. No other program has this file.
var _ = func() bool {
	if len(os.Args) != 3 || os.Args[1] != child.Argument || os.Args[2] != "without-guard" {
		return false
	}
	for _, p := range protocols {
		for _, r := range p.rules {
			r.check = func(*guard, int, proto.Message) error { return nil }
		}
	}
	return true
}()

// Tamper lets a test replace what a Signer is about to sign and send: message
// name, recipient (-1: broadcast) and payload.
func (s *Signer) Tamper(f func(name string, to int, payload []byte) []byte) {
	g := func(o outgoing) []byte { return f(o.rule.name, o.to, o.payload) }
	s.tamper.Store(&g)
}

// OccupyProcessors takes away the processors for ECDSA, as endless older sessions would.
func (s *Signer) OccupyProcessors() {
	s.ecdsaCPU.mu.Lock()
	defer s.ecdsaCPU.mu.Unlock()
	s.ecdsaCPU.free -= s.cfg.Processors
}

// EvidenceOf checks evidence as anyone could: it returns who signed it.
func EvidenceOf(cluster [32]byte, evidence []byte) (PartyID, error) {
	f, err := openFrame(cluster, nil, evidence)
	if err != nil {
		return PartyID{}, err
	}
	return f.env.From, nil
}

// Forge lets a test sign another version of a frame: change edits the envelope.
func Forge(key ed25519.PrivateKey, cluster [32]byte, raw []byte, change func(*Forged)) []byte {
	f, err := openFrame(cluster, nil, raw)
	if err != nil {
		panic(err)
	}
	e := Forged{Name: f.rule.name, Epoch: f.env.Epoch, Turn: f.env.Turn, Round: f.env.Round, Seen: f.env.Seen, Payload: f.env.Payload, Session: f.env.Session}
	change(&e)
	f.env.Epoch, f.env.Turn, f.env.Round, f.env.Seen, f.env.Payload, f.env.Session = e.Epoch, e.Turn, e.Round, e.Seen, e.Payload, e.Session
	return sealFrame(key, cluster, rulesByName[e.Name], f.env)
}

// Forged is what Forge may change.
type Forged struct {
	Name    string
	Session SessionID
	Epoch   uint64
	Turn    uint16
	Round   uint8
	Seen    []byte
	Payload []byte
}

// NameOf tells which message a frame carries.
func NameOf(raw []byte) string { return rulesByCode[raw[0]].name }

// SessionOf tells of which session a frame is.
func SessionOf(cluster [32]byte, raw []byte) SessionID {
	f := must(openFrame(cluster, nil, raw))
	return f.env.Session
}

// PartyKeys returns the party keys of a request's parties, in order.
func PartyKeys(r Request) []*big.Int { return partyIDs(r, sortParties(r)).Keys() }

// Long leaves a test out of the race detector's run, where its arithmetic takes minutes and
// shorter tests take the same ways from goroutine to goroutine. A profile shows those:
// go test -short -coverpkg ./tss,./tss/child -coverprofile FILE ./tss
func Long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("long, and shorter tests are concurrent in the same way")
	}
}

// MessageNames lists every message type of every protocol.
func MessageNames() []string { return slices.Sorted(maps.Keys(rulesByName)) }

// SealAs signs any message for the session of r. It fills in role and recipient as the type needs them,
// and for a message of a protocol also its round and the presence of an echo hash.
func SealAs(key ed25519.PrivateKey, r Request, name string, to PartyID, round uint8, payload []byte) []byte {
	kind := rulesByName[name]
	env := envelope{
		Session: r.Session, Epoch: r.Epoch, Batch: r.Batch, Attempt: r.Attempt, Input: r.Input, Turn: r.Turn,
		Round: round, Role: uint8(kind.role), From: PartyID(key.Public().(ed25519.PublicKey)), Payload: payload,
	}
	if !kind.broadcast {
		env.To = to[:]
	}
	if kind.code >= firstCode {
		if env.Round = uint8(kind.round); kind.round > 1 {
			env.Seen = make([]byte, 32)
		}
	}
	return sealFrame(key, r.Cluster, kind, env)
}
