package custody

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"pgregory.net/rapid"
)

// In whatever order the facts about a sender arrive, its holdings less its debt equal the balance on the
// chain.
func TestSenderBalanceInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s Sender
		var in, out uint64
		for range rapid.IntRange(1, 20).Draw(t, "facts") {
			wei := rapid.Uint64Range(0, 1<<40).Draw(t, "wei")
			if rapid.Bool().Draw(t, "received") {
				s, in = s.Receive(fixed.New(wei)), in+wei
			} else {
				s, out = s.Spend(fixed.New(wei)), out+wei
			}
			float, _ := s.Float.Uint64()
			due, _ := s.Due.Uint64()
			if float+out != due+in || float != 0 && due != 0 {
				t.Fatalf("float %d, due %d after %d in and %d out", float, due, in, out)
			}
		}
	})
}
