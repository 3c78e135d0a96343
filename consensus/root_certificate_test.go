package consensus

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestCertificateOfAnEarlierRootIsKept(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		m := c.leader()
		for _, root := range []uint64{toyRoots, 2 * toyRoots} {
			for i := 0; m.now().Height < root; i++ {
				c.submit(m, fmt.Sprint("text-", root, "-", i))
			}
			c.certificate(m, root)
		}
		if cert, ok := m.RootCertificate(toyRoots); !ok || cert.Approval.RootHeight != toyRoots || cert.Verify(c.id, m.now().Epoch) != nil {
			t.Errorf("the first root has the certificate %+v", cert.Approval)
		}
		if _, ok := m.RootCertificate(toyRoots + 1); ok {
			t.Error("a height without a root has a certificate")
		}
	})
}

func TestRootCertificatesPreferSignaturesAndAreBounded(t *testing.T) {
	p := newPool()
	note := func(epoch, root, height uint64, signatures int) {
		p.noteRoot(ledger.Certificate{Approval: ledger.Approval{Epoch: epoch, RootHeight: root, Height: height}, Signatures: make([]ledger.MemberSig, signatures)})
	}
	note(1, 10, 10, 3)
	note(1, 10, 11, 4)
	note(1, 10, 12, 3)
	note(2, 10, 13, 4)
	if got := p.roots[0].Approval.Height; got != 11 {
		t.Errorf("kept the certificate of height %d, want the strong one of the root's epoch", got)
	}
	for root := range uint64(maxCertifiedRoots) {
		note(2, 20+root, 20+root, 3)
	}
	if len(p.roots) != maxCertifiedRoots || p.roots[0].Approval.RootHeight != 20 {
		t.Errorf("%d roots are kept, from height %d on", len(p.roots), p.roots[0].Approval.RootHeight)
	}
}
