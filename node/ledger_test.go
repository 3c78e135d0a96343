package node

import (
	"crypto/ed25519"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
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

// child signs a digest with the key that a path derives.
func (c *cluster) child(in chains.ToSign) (sig [64]byte, recID byte) {
	c.t.Helper()
	delta, err := address.Delta(address.KeyECDSA, ledger.KeyECDSA1, c.ECDSA.PubKey().SerializeCompressed(), in.Path)
	if err != nil {
		c.t.Fatal(err)
	}
	var d secp256k1.ModNScalar
	d.SetBytes(&delta)
	key := secp256k1.NewPrivateKey(d.Add(&c.ECDSA.Key))
	compact := ecdsa.SignCompact(key, in.Digest[:], true)
	return [64]byte(compact[1:]), (compact[0] - 31) & 1
}

// testChains are the real adapters, of which only the pure half is used here.
func testChains(t testing.TB, g ledger.Genesis) map[string]chains.Chain {
	t.Helper()
	out := map[string]chains.Chain{}
	for _, p := range g.Chains {
		ch, err := adapters.Open(adapters.Endpoint{Name: p.Name, URL: "http://127.0.0.1:1"}, p, g.Assets)
		if err != nil {
			t.Fatal(err)
		}
		out[p.Name] = ch
	}
	return out
}
