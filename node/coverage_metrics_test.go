package node

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/prometheus/client_golang/prometheus"
)

func coverageGauge(v *ledger.State, of *prometheus.Desc, labels ...string) float64 {
	value := float64(absentGauge)
	collector{}.coverage(v, func(d *prometheus.Desc, is float64, with ...string) {
		if d == of && slices.Equal(with, labels) {
			value = is
		}
	})
	return value
}

func withBondGuardians(g *ledger.Genesis) {
	g.Params.Guardians, g.Params.GuardianQuorum = apitest.EscrowGuardians(), 2
}

func TestTopUpDoesNotHideAnExpiringBond(t *testing.T) {
	c := plantest.Running(t, withBondGuardians)
	(&plantest.Escrow{Cluster: c}).Price(50_000)
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, 9)), "btc", "100000000", "b"))
	for i := range c.Keys {
		c.Say(i, ledger.KindBondKey, ledger.BondKey{Key: hex.EncodeToString(schnorr.SerializePubKey(plantest.WalletOf(t, i+1).Key.PubKey()))})
	}
	for _, step := range []struct{ day, sats, aheadBps uint64 }{{10, 1e8, 30_000}, {57, 1e6, 300}} {
		height, sats := step.day*144, fixed.New(step.sats)
		c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: height, Hash: "b"}})
		for at := range c.State.Vouchers.All() {
			c.Some(3, ledger.KindInflow, ledger.InflowFact{Chain: "btc", ID: at + ":" + sats.String(), Address: at, Asset: "btc", Amount: sats, Height: height, Block: "b"})
		}
		if now, ahead := coverageGauge(c.State, descCover, "theft"), coverageGauge(c.State, descAhead); now < 30_000 || ahead != float64(step.aheadBps) {
			t.Errorf("day %d: the cover is %v, and %v in 14 days", step.day, now, ahead)
		}
	}
}

func TestGuardianAgeIsThatOfAQuorum(t *testing.T) {
	wantGuardianAge(t, "bond", withBondGuardians, 1)
	wantGuardianAge(t, "escrow", apitest.WithEscrows, 0)
}

// wantGuardianAge has two guardians send heartbeats, the second with a snapshot that is a second old.
func wantGuardianAge(t *testing.T, role string, guardians func(*ledger.Genesis), seconds float64) {
	t.Helper()
	c := apitest.NewWithKeys(t, guardians)
	v := c.View()
	never := float64(v.Millis-v.Genesis.Millis) / 1000
	for i, want := range []float64{never, seconds} {
		key, secret := apitest.EscrowGuardians()[i], apitest.EscrowGuardianKey(i)
		h := ledger.Heartbeat{Guardian: key, Watcher: key, Millis: v.Millis, Root: ledger.Hash{1}, SnapshotMillis: v.Millis - 1000*uint64(i)}
		h.Delegation = c.SignSchnorr(secret, ledger.WatcherDigest(key))[0][:]
		h.Signature = c.SignSchnorr(secret, h.Digest(v.Cluster))[0][:]
		if o, err := c.RelayHeartbeat(t.Context(), h); err != nil || o.Code != ledger.OK {
			t.Fatal(o.Code, err)
		}
		if got := coverageGauge(c.View(), descWatched, role); got != want {
			t.Errorf("%s guardians: after %d heartbeats, the age is %v, want %v", role, i+1, got, want)
		}
	}
}
