package ledger_test

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The other tests of escrow loans are skipped under released protocol versions. This one gives the differential test
// an entry for each version check: the request, both attestations and the votes.
func TestEscrowsAreUnknownBeforeVersion4(t *testing.T) {
	c := Running(t, UnderRules(3))
	borrower := BTCWallet(2)
	if code := c.Run(ledger.Command{Intent: borrower.Sign(c.EscrowText(borrower, 0))}); code != ledger.Malformed {
		t.Errorf("Open escrow is %s", code)
	}
	for i, code := range []ledger.Code{c.Say(0, ledger.KindCosign, ledger.Cosign{}), c.Say(0, ledger.KindEscrowSigned, ledger.EscrowSigned{})} {
		if code != ledger.Malformed {
			t.Errorf("attestation %d is %s", i, code)
		}
	}
	for _, name := range []string{"bonus", "debt_cap", "lt", "ltv", "max_loan", "rate_bps"} { // Each is valid without guardians.
		if code := c.Propose(0, SetProposal("", "escrow_"+name, "1")); code != ledger.BadParam {
			t.Errorf("a vote on escrow_%s is %s", name, code)
		}
	}
	g := c.State.Genesis
	g.Params.EscrowDebtCap = 1
	if _, err := ledger.NewState(g); err == nil || !strings.Contains(err.Error(), "protocol version 4") {
		t.Errorf("a genesis with a setting of escrow loans: %v", err)
	}
}
