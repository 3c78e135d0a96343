package payouts_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// recoverFromDisaster adopts the state as it is, and refreshes the key shares.
func recoverFromDisaster(c *Cluster) {
	cert := Certificate{Approval: c.State.QuenchApproval(Must(c.State.AfterQuench(nil)))}
	for _, k := range c.Keys[:c.State.Epoch().Q()] {
		cert.Signatures = append(cert.Signatures, SignApproval(k, cert.Approval))
	}
	Must(c.State.Quench(cert, nil))
	for i := 0; i < 20 && c.State.Next == nil; i++ {
		c.Tick(1000)
	}
	c.ActivateNext()
	c.ProveKeys()
}

// finishElsewhere makes the batches of all chains but the network final.
func (r *rollup) finishElsewhere() {
	for _, b := range r.Payments() {
		if b.Chain != network {
			r.All(KindFinal, r.FinalFact(b, OutcomeSelf))
		}
	}
}

func TestDisasterRecoveryEndsDespiteAnOpenReturn(t *testing.T) {
	for _, with := range []bool{false, true} {
		r := newRollup(t, address.KindOP)
		w := r.user(1)
		if with {
			r.startReturn(w, networkEther)
			r.returnsEnd(0)
			r.run(3)
		}
		r.outcome, r.data = nil, 7*r.data
		recoverFromDisaster(r.Cluster)
		for i := 0; i < 120 && r.State.Quenched.Over == 0; i++ {
			r.run(1)
			r.Mine(Bitcoin, 1)
			r.finishElsewhere()
		}
		if r.State.Quenched.Over == 0 {
			t.Errorf("with a return (%v): payouts on all chains still wait after 30 minutes, with %d open batches", with, len(r.Payments()))
		}
	}
}

// abandonVaults votes to end the disaster recovery without the vaults that the status names in turn.
func (r *rollup) abandonVaults() {
	for _, role := range address.FamilyOf(network).Vaults {
		if !strings.Contains(r.State.QuenchWaits(), r.vault(role).Address) {
			r.T.Fatalf("the status does not name the %s vault: %q", role, r.State.QuenchWaits())
		}
		r.Carried(ActProposal(ProposeAbandon, OutflowAct{Address: r.vault(role).Address}))
	}
}

// awaitRecovery reports whether a disaster recovery ends within some rounds.
func (r *rollup) awaitRecovery(rounds int) bool {
	for i := 0; i < rounds && r.State.Quenched.Over == 0; i++ {
		r.run(1)
		r.Mine(Bitcoin, 1)
		r.finishElsewhere()
	}
	return r.State.Quenched.Over != 0
}

// Payouts of ether pay their own gas, so a hot vault can sign without ever having had its float.
func TestDisasterRecoveryUsesUpNoncesOfAVaultWithoutAFloat(t *testing.T) {
	NeedsRules(t, EVMNetworks.Since())
	r := &rollup{
		Cluster: Running(t, Soon, withNetwork(address.KindOP)), kind: address.KindOP, btcUSD: 50_000, data: 3_000 * Gwei,
		wei: map[string]fixed.Int{}, nonces: map[string]uint64{},
	}
	r.run(1)
	w := ETHWallet(1)
	r.Open(w)
	r.sendEther(w, "4000000000000000000")
	r.run(9)
	id := r.take(w, address.ActionWithdraw, networkEther, "100000000000000000")
	r.run(6)
	hot := r.vault(address.RoleHot)
	if r.StateOf(id) != Paid || hot.Booked {
		t.Fatalf("setup: the payout is %s, and the vault %+v", r.StateOf(id), hot)
	}
	recoverFromDisaster(r.Cluster)
	if r.awaitRecovery(60) && r.nonces[hot.Address] == hot.Next {
		t.Errorf("payouts have resumed, but a lost payout with the nonce %d is still valid; the vault holds %s wei", hot.Next, r.wei[hot.Address])
	}
}

// A vote to end one disaster recovery without a stalled network must not apply after that network has resumed.
func TestAbandoningAStalledNetworkEndsWithItsRecovery(t *testing.T) {
	for _, next := range []string{"outage", "rotation"} {
		for _, abandoned := range []bool{false, true} {
			r := newRollup(t, address.KindOP, func(g *Genesis) { g.Chains[0].OutageSeconds = 120 })
			r.user(1)
			hot := r.vault(address.RoleHot).Address
			recoverFromDisaster(r.Cluster)
			if r.run(1); r.Propose(0, ActProposal(ProposeAbandon, OutflowAct{Address: hot})) != BadParam {
				t.Error("a vault that can use up its nonces can be abandoned")
			}
			if abandoned {
				r.down = true
				r.awaitRecovery(20)
				r.abandonVaults()
			}
			if !r.awaitRecovery(60) {
				t.Fatalf("setup: %s", r.State.QuenchWaits())
			}
			r.down = false
			r.run(20)
			if r.State.Stalled(network) || len(r.Payments()) > 0 {
				t.Fatalf("setup: %d batches are open", len(r.Payments()))
			}
			if next == "outage" {
				r.down = true
				recoverFromDisaster(r.Cluster)
				if r.awaitRecovery(40) {
					t.Errorf("abandoned earlier (%v): a second recovery ends without a vote, and has used no nonce of the hot vault", abandoned)
				}
				continue
			}
			r.Rekey()
			if r.State.SenderOn(network, hot).Abandoned {
				t.Errorf("a later rotation retires the vault as abandoned, so a theft from it halts nothing")
			}
		}
	}
}

func TestMembersCanEndADisasterRecoveryWithoutAnUnusedNetwork(t *testing.T) {
	NeedsRules(t, EVMNetworks.Since())
	r := &rollup{Cluster: Running(t, Soon, withNetwork(address.KindOP)), kind: address.KindOP, btcUSD: 50_000}
	r.run(1)
	recoverFromDisaster(r.Cluster)
	if r.awaitRecovery(30) {
		t.Fatal("the recovery has ended without the vaults' nonces and without a vote")
	}
	if r.abandonVaults(); !r.awaitRecovery(5) {
		t.Errorf("after the votes: %s", r.State.QuenchWaits())
	}
}
