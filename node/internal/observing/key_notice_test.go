package observing

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/plan"
)

func TestAMemberSignsTheKeyNoticeOnceItsLedgerIsVouchedFor(t *testing.T) {
	c := apitest.NewWithKeys(t)
	w := plan.World{Self: c.View().Epoch().Members[0].ID, Vouched: true}
	if said := planKeyNotice(c.View(), w, c.IdentityKey(0)); said != nil {
		t.Fatalf("before a rotation: %v", said)
	}
	c.RekeyUnannounced()
	if said := planKeyNotice(c.View(), plan.World{Self: w.Self}, c.IdentityKey(0)); said != nil {
		t.Fatalf("from an unverified snapshot: %v", said)
	}
	said := planKeyNotice(c.View(), w, c.IdentityKey(0))
	if len(said) != 1 {
		t.Fatalf("after a rotation: %v", said)
	}
	if out, err := c.Member(0).Say(t.Context(), said[0].Kind, said[0].Body); err != nil || out.Code != ledger.OK {
		t.Fatalf("the ledger answered %v, %v", out.Code, err)
	}
	if said := planKeyNotice(c.View(), w, c.IdentityKey(0)); said != nil {
		t.Errorf("after its signature was recorded: %v", said)
	}
}
