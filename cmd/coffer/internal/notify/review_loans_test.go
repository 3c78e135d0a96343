package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// The notifier starts for a wallet that has only a simple loan.
func TestAnAccountThatIsOpenedLaterIsWatched(t *testing.T) {
	b := newBorrower(t)
	b.open(1_000)
	messages, _ := b.watch(100*time.Millisecond, nil, b.serve(nil))
	id := must(b.node.Open(t.Context(), b.signer)).ID
	b.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
	must(b.node.Borrow(t.Context(), b.signer, id, client.Payout{Pool: "usdt.eth", Amount: "35000000000", To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"}))
	b.Settle()
	select {
	case m := <-messages:
		contains(t, m, "below 1.2\n", id)
		if strings.Contains(m, "simple loan") {
			t.Errorf("the account is called a simple loan:\n%s", m)
		}
	case <-time.After(10 * time.Second):
		t.Error("no warning")
	}
}

func TestEveryLoanIsReportedWhileTheOtherNodesAreDown(t *testing.T) {
	s := newScene(t)
	loans := strings.Split("a b c d e f g h", " ")
	s.listed("a", loans, 1)
	s.now = s.now.Add(silentAfter)
	if got := s.report("a", health("110")); len(got) != len(loans) {
		t.Errorf("%d warnings for %d loans", len(got), len(loans))
	}
}
