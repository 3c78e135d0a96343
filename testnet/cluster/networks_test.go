package cluster

import (
	"sync"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/testnet/unit"
)

// TestNetworks runs the tests that change a running network. Each calls rests when the rest of it mostly waits for
// delays, which starts the next test.
//
// It does not use t.Parallel, because many sessions time out when two networks generate keys or sign at once.
func TestNetworks(t *testing.T) {
	series.LongTest(t, "starts networks of processes")
	var all sync.WaitGroup
	for _, network := range []struct {
		name string
		test func(t *testing.T, rests func())
	}{
		{"committee", committeeChanges},
		{"upgrade", rollingUpgrade},
		{"stored", storedByTheFirstRelease},
		{"rekey", rekey},
		{"overlap", rotationDuringRecovery},
		{"recovery", completeRecoveries},
		{"theft", theft},
		{"escrow", escrowDemo},
		{"escrow-faults", escrowsUnderFaults},
		{"custodians", custodiansDemo},
		{"floats", feesRefillTheFloat},
		{"base", networksDemo("base")},
		{"arbitrum", networksDemo("arbitrum")},
		{"rollup", rollupByVote},
		{"fast-finality", fastFinality},
		{"litecoin-loan", litecoinLoan},
		{"litecoin-vote", litecoinByVote},
		{"journal", journalOutages},
		{"signers", membersThatCannotSign},
		{"tutorial", tutorial},
		{"rehearsal", rehearsal},
		{"manual", manualLeadsToTheFirstLoan},
	} {
		next := make(chan struct{})
		rests := sync.OnceFunc(func() { close(next) })
		all.Go(func() {
			defer rests()
			t.Run(network.name, func(t *testing.T) {
				if !unit.Supported && (network.name == "upgrade" || network.name == "stored") {
					t.Skip("the tests of earlier releases' networks need Linux")
				}
				network.test(t, rests)
			})
		})
		<-next
	}
	all.Wait()
}
