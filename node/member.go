package node

import (
	"log/slog"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/internal/worker"
)

// member holds what all workers of a node share: its identity, the applied ledger and the current settings.
type member struct {
	self    ledger.MemberID
	log     *slog.Logger
	app     *app
	metrics *metrics.Counters
	proof   worker.Proof

	cfg      config.Config // as at the start, with the name from the genesis; a reload does not change it
	settings *config.Live
}

// View returns the applied ledger.
func (n *member) View() *ledger.State { v, _ := n.app.now(); return v }

// name returns a member's name for messages.
func (n *member) name(m ledger.MemberID) string { return worker.Name(n.View(), m) }

// workerView implements worker.Member. It is a separate type because Node embeds member, and would
// export these methods.
type workerView struct{ *member }

func (w workerView) Self() ledger.MemberID                   { return w.self }
func (w workerView) Log() *slog.Logger                       { return w.log }
func (w workerView) Metrics() *metrics.Counters              { return w.metrics }
func (w workerView) Watch() (*ledger.State, <-chan struct{}) { return w.app.now() }
func (w workerView) Chain(name string) (chains.Chain, bool)  { return w.chain(name) }
func (w workerView) Proof() worker.Proof                     { return w.proof }

func (n *member) chain(name string) (chains.Chain, bool) {
	c, ok := n.settings.Chains()[name]
	return c, ok
}
