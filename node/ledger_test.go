package node

import (
	"crypto/ed25519"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

const (
	testStart  = plantest.Start
	testPayee  = plantest.Payee
	btcCAIP2   = plantest.BitcoinCAIP2
	ethCAIP2   = plantest.EVMCAIP2
	gwei       = plantest.Gwei
	lenderSeed = plantest.LenderSeed
	holderSeed = plantest.HolderSeed
)

func seedOf(what string, i int) []byte                                { return plantest.SeedOf(what, i) }
func idOf(k ed25519.PrivateKey) ledger.MemberID                       { return plantest.IDOf(k) }
func walletOf(t testing.TB, i int) plantest.Wallet                    { return plantest.WalletOf(t, i) }
func testGenesis(start uint64) (ledger.Genesis, []ed25519.PrivateKey) { return plantest.Genesis(start) }

// cluster is a real ledger of four members whose keys are here.
type cluster struct {
	*plantest.Cluster
	t    testing.TB
	s    *ledger.State
	keys []ed25519.PrivateKey
}

func clusterOf(c *plantest.Cluster) *cluster { return &cluster{c, c.T, c.State, c.Keys} }

func newCluster(t testing.TB, change ...func(*ledger.Genesis)) *cluster {
	t.Helper()
	return clusterOf(plantest.New(t, change...))
}

func opened(t testing.TB, change ...func(*ledger.Genesis)) *cluster {
	t.Helper()
	return clusterOf(plantest.Opened(t, change...))
}

func running(t testing.TB, change ...func(*ledger.Genesis)) *cluster {
	t.Helper()
	return clusterOf(plantest.Running(t, change...))
}

func paying(t testing.TB, change ...func(*ledger.Genesis)) (*cluster, ledger.Batch) {
	t.Helper()
	c, b := plantest.Paying(t, change...)
	return clusterOf(c), b
}
