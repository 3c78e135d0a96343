package node

import (
	"context"
	"log/slog"
	"sync"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/internal/policy"
)

// member is what all workers of a node know: who it is, the ledger that it has applied, and
// the settings as its operator has them now.
type member struct {
	self    ledger.MemberID
	log     *slog.Logger
	app     *app
	metrics *metrics.Counters
	proof   proof

	setMu     sync.RWMutex // over what a reload replaces: the live keys of cfg, chains, screening
	cfg       Config       // read what may change by config
	chains    map[string]chains.Chain
	screening *policy.Screening // nil: none
}

// View is the applied ledger as of now.
func (n *member) View() *ledger.State { v, _ := n.app.now(); return v }

// proof is what consensus says of the history that this node holds.
type proof interface {
	WaitCertificate(ctx context.Context, minHeight uint64) (ledger.Certificate, error)
	Vouched() bool
	Certificate(minHeight uint64) (ledger.Certificate, bool)
	Head(height uint64) (ledger.Hash, error)
}

// config are the settings as they are now.
func (n *member) config() Config {
	n.setMu.RLock()
	defer n.setMu.RUnlock()
	return n.cfg
}

func (n *member) chain(name string) (chains.Chain, bool) {
	n.setMu.RLock()
	defer n.setMu.RUnlock()
	c, ok := n.chains[name]
	return c, ok
}

func (n *member) screener() *policy.Screening {
	n.setMu.RLock()
	defer n.setMu.RUnlock()
	return n.screening
}

// name is a member's name, for people.
func (n *member) name(m ledger.MemberID) string {
	v, _ := n.app.now()
	for _, e := range []ledger.Epoch{v.Epoch(), v.Genesis.Epoch} {
		if i := e.Seat(m); i >= 0 {
			return e.Members[i].Name
		}
	}
	for _, s := range v.Seating() {
		if s.Member.ID == m {
			return s.Member.Name
		}
	}
	return m.String()[:8]
}

func (n *member) names(ms []ledger.MemberID) []string {
	out := make([]string, len(ms))
	for i, m := range ms {
		out[i] = n.name(m)
	}
	return out
}

// believed is the present view; false: it is of a state taken over that nobody has
// proved. What lasts, a share used up or destroyed or dealt from, is done by a believed
// one alone.
//
// Why not by any view under a certificate: the headers of a lying leader's state may be
// true, and its body not. A true state may follow and be proved; the certificate is then
// one of the history that the lie was told of, too.
func (n *member) believed() (v *ledger.State, changed <-chan struct{}, ok bool) {
	for {
		v, changed = n.app.now()
		ok = n.proof.Vouched() // consensus doubts a state before it shows it
		if now, _ := n.app.now(); now == v || !ok {
			return v, changed, ok
		}
	}
}
