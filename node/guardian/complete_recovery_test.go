package guardian

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

func (c *servedCluster) recoveryProof() ledger.RecoveryProof {
	next, err := c.State.AfterQuench(nil)
	c.ok(err)
	p := ledger.RecoveryProof{Certificate: signedBy(c.Keys, c.State.QuenchApproval(next))}
	for _, k := range c.Keys {
		p.Witnesses = append(p.Witnesses, ledger.SignCompleteness(k, p.Certificate.Approval, false))
	}
	return p
}

// recoverCompletely applies a complete recovery, and adds it to the log that is served.
func (c *servedCluster) recoverCompletely() {
	c.collect()
	p := c.recoveryProof()
	r, err := c.State.Recover(p)
	c.ok(err)
	c.archive, c.pending = c.State.View(), append(c.pending, logarchive.Entry{Header: r.Header, Command: p.Command()})
	for _, seat := range c.State.Seats.All() {
		c.Seq = max(c.Seq, seat.Seq)
	}
}

func TestAGuardianReplaysACompleteRecovery(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	c.withdraw(w)
	c.Tick(1000)
	c.recoverCompletely()
	c.minute()
	c.minute()
	if r := c.advances(g); r.Claims != 90_000_000 {
		t.Errorf("the claims are %d sats after a payout that was open during the recovery", r.Claims)
	}
	c.minute()
	c.advances(c.reopen(g))

	one, other := approvalOf(c.State), approvalOf(c.State)
	other.Head[0]++
	file := filepath.Join(t.TempDir(), "evidence")
	c.ok(os.WriteFile(file, ledger.Marshal(ledger.Contradiction{Told: [2]ledger.Certificate{signedBy(c.Keys, one), signedBy(c.Keys, other)}}), 0o600))
	if names, err := g.CheckContradiction(file); err == nil || !strings.Contains(err.Error(), "complete recovery") {
		t.Errorf("approvals in the recovery's epoch accuse %v: %v", names, err)
	}
}

func TestARecoveryProofInTheRaftLogIsOnlyMalformed(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	command := c.recoveryProof().Command()
	if c.Log = append(c.Log, command); c.State.Execute(command).Code != ledger.Malformed {
		t.Fatal("the ledger has not rejected the entry")
	}
	c.minute()
	c.advances(g)
}

func TestAGuardianBeyondACompleteRecoveryAcceptsARoot(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	kept := c.State.View()
	c.Tick(3000)
	c.publish()
	c.advances(g)

	c.State = kept
	c.dropLog()
	c.recoverCompletely()
	c.minute()
	c.stops(g, "conflicting histories")
	for g.upToDate() {
		c.minute()
	}
	c.ok(g.Accept(t.Context(), c.stops(g, "conflicting histories").NewestRoot))
	c.minute()
	c.advances(c.reopen(g))
}
