package history

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestTheFeeOfAReturnIsAMovementOfItsAccount(t *testing.T) {
	c, wallet := plantest.RunningRollup(t), plantest.WalletOf(t, 1)
	at := c.SupplyOnRollup(wallet)
	request, recorder := c.Intent(wallet, c.ReturnRequest(at)), NewRecorder(c.State.Frozen())
	r := recorder.Record(c.State, c.State.Execute(ledger.Marshal(request)))
	fee, moved := c.State.OpenReturns()[0].Return.Fee, r.movements(r.Account)
	if len(moved) != 1 || moved[0].Kind != "" || r.Entries[moved[0].Entry].Event.Name != ledger.EventReturnRequested || moved[0].Amount.String() != "-"+fee.String() {
		t.Errorf("the fee is %s, and the movements are %+v", fee, moved)
	}
}
