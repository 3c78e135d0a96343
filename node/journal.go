package node

import (
	"context"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/journal"
	"github.com/coffer-network/coffer/node/internal/worker"
)

// journaledProof makes every signing session and key generation wait for the journal.
type journaledProof struct {
	worker.Proof
	journal *journal.Writer
}

func (p journaledProof) WaitCertificate(ctx context.Context, height uint64) (ledger.Certificate, error) {
	c, err := p.Proof.WaitCertificate(ctx, height)
	if err != nil {
		return c, err
	}
	return c, p.journal.Wait(ctx, height)
}

// journalView implements journal.Node.
type journalView struct{ *backend }

func (n journalView) Certified() (ledger.Certificate, *ledger.State, bool) {
	c, certified := n.cons.Certificate(0)
	v, _, proven := worker.Proven(workerView{&n.member})
	return c, v, certified && proven
}

func (n journalView) Header(height uint64) (ledger.Header, error) { return n.cons.Header(height) }

func (n journalView) RaftPosition() (term, index uint64) {
	s := n.cons.Status()
	return s.Term, s.AppliedIndex
}

func (n journalView) CanBackUp() bool { return n.backups.Possible() }

// runJournal keeps the journal that the current settings name, until ctx ends.
func (n *Node) runJournal(ctx context.Context) {
	n.settings.Restarting(ctx, "backup_to", func(ctx context.Context) {
		to := n.settings.Config().BackupTo
		n.app.journal.Run(ctx, to.Journal, to.JournalCredentials)
	})
}
