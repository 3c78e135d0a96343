package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The result does not depend on whether a log entry was decoded in advance, even by an older state. Here the text names
// a chain that is listed in between.
func TestDecodedBefore(t *testing.T) {
	c, _, borrower := Lent(t, twoChains, Soon)
	icp := Must(address.ParseCAIP10(ICPCAIP2 + ":" + address.Principal([]byte{1, 2, 3})))
	old := c.State.Frozen()
	cmd := address.Command{Action: address.ActionAddPayoutAddress, To: icp}
	if code := c.Ask(borrower, cmd); code != DestinationRefused {
		t.Fatalf("before the chain is listed: %s", code)
	}
	c.Carried(addChain())
	c.Tick(60_000)
	raw := Marshal(Command{Intent: borrower.Sign(c.Text(borrower, cmd))})
	other := c.State.View()
	got := other.ExecuteDecoded(raw, old.Decode(raw), Computed{})
	if code := c.Raw(raw); code != OK || got.Code != OK || other.Head != c.State.Head {
		t.Errorf("%s; taken apart before the chain was listed %s", code, got.Code)
	}
	again := c.State.Decode(raw)
	other = c.State.View()
	for range 2 { // nobody writes to it
		want := c.State.Execute(raw)
		if got := other.ExecuteDecoded(raw, again, Computed{}); got.Header != want.Header || got.Request == nil {
			t.Errorf("%s, want %s", got.Code, want.Code)
		}
	}
}

// Execute reports a panic during decoding as a result, so the node keeps running.
func TestDecodeThatBreaks(t *testing.T) {
	if d := (*State)(nil).Decode(Marshal(Command{Intent: &Intent{Text: "x"}})); d == nil || d.Intent == nil || d.ParsedRequest() != nil {
		t.Errorf("taken apart: %+v", d)
	}
}
