package ledger_test

import (
	"fmt"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// beginRecovery begins a disaster recovery and makes its new key shares.
func (w *evmWorld) beginRecovery() {
	(&seats{Cluster: w.Cluster}).quenched()
	w.Tick(6_000)
	w.ActivateNext()
	w.ProveKeys()
	w.RefreshFees()
	w.Tick(1000)
}

// landLostPayouts has token payouts of the lost history confirm. The operators replace the tokens.
func (w *evmWorld) landLostPayouts(vault string, count int) {
	for range count {
		w.steal(vault, evmToken, Num(thousandUSDT))
		w.add(vault, evmToken, Num(thousandUSDT))
	}
	w.attestThefts()
	for _, id := range Keys(&w.State.OnHold) {
		w.Agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost", Fee: fixed.New(1_000_000 * Gwei)})
	}
}

// endRecovery lifts the halt. It fails if the recovery ends while a payout that the lost history has
// signed is still valid, because that would spend whatever arrives at the vault.
func (w *evmWorld) endRecovery(vault string, signedUpTo uint64) {
	w.T.Helper()
	if w.State.OutflowsHalt != "" {
		w.Unhalt()
	}
	w.until("the recovery is over", func() bool {
		w.Mine(Bitcoin, 6)
		return !w.State.Quenching()
	})
	if w.nonces[vault] < signedUpTo {
		w.T.Errorf("the nonces %d to %d can still pay", w.nonces[vault], signedUpTo-1)
	}
}

// wantRecoveryToWait makes the usual votes for a while, and fails if the recovery ends.
func (w *evmWorld) wantRecoveryToWait() {
	w.T.Helper()
	for range MaxHidden + 8 {
		w.Mine(Bitcoin, 6)
		w.step()
		w.resumePayouts()
	}
	if !w.State.Quenching() {
		w.T.Fatal("the recovery has ended without help")
	}
}

// A payout of the lost history would confirm as soon as a frozen token is released or coins arrive at
// the retired vault, unless its nonce is used up.
func TestRotationLeavesNoLostPayoutValid(t *testing.T) {
	t.Parallel()
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	for _, c := range []struct {
		name   string
		landed uint64
		play   func(w *evmWorld)
	}{
		{"halted from the start", 0, func(w *evmWorld) {
			w.State.OutflowsHalt = "a precaution"
			w.beginRecovery()
			w.Rekey()
			w.steps(8)
		}},
		{"payouts land before the rotation", 6, func(w *evmWorld) {
			w.beginRecovery()
			w.landLostPayouts(hot, 6)
			w.Rekey()
			w.steps(8)
		}},
		{"payouts land after the rotation", 6, func(w *evmWorld) {
			w.beginRecovery()
			w.Mine(Bitcoin, 1) // Bitcoin's part is done first, so that it does not delay the end.
			w.Tick(1000)
			w.Mine(Bitcoin, 30)
			w.Rekey()
			w.landLostPayouts(hot, 6)
		}},
		{"payouts land at nonces without a batch", MaxHidden + 4, func(w *evmWorld) {
			w.beginRecovery()
			w.Rekey()
			w.landLostPayouts(hot, MaxHidden+4)
		}},
	} {
		for _, frozen := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, frozen: %t", c.name, frozen), func(t *testing.T) {
				w := base.copy(t)
				w.frozen[hot] = frozen
				c.play(w)
				w.endRecovery(hot, base.nonces[hot]+c.landed+MaxHidden)
				w.frozen[hot] = false
				w.until("everything has moved", w.moved)
				w.wantRetiredVaultsEmpty()
				w.wantExactBooks()
			})
		}
	}
}

// emptiedVault returns a world whose recovery waits for a retired vault, from which a thief has
// taken all ether, and the first nonce that the lost history cannot have signed.
func emptiedVault(t *testing.T) (w *evmWorld, hot string, signedUpTo uint64) {
	w = newEVMWorld(t)
	hot = w.vault(address.RoleHot)
	payout := w.withdraw("eth", At(&w.State.Pools, "eth").Cash.String())
	w.until("the pool has no ether", func() bool { return w.StateOf(payout) == Paid })
	w.State.OutflowsHalt, w.frozen[hot] = "a precaution", true
	w.beginRecovery()
	w.Rekey()
	w.steal(hot, "eth", w.holds(hot, "eth"))
	signedUpTo = w.nonces[hot] + MaxHidden
	w.wantRecoveryToWait()
	if !w.holds(hot, "eth").IsZero() {
		t.Errorf("the floats have sent %s wei for the thief to take", w.holds(hot, "eth"))
	}
	if !strings.Contains(w.State.QuenchWaits(), hot) {
		t.Errorf("the status does not name the vault: %s", w.State.QuenchWaits())
	}
	return w, hot, signedUpTo
}

func TestRecoveryAtARetiredVaultWithoutGas(t *testing.T) {
	base, hot, signedUpTo := emptiedVault(t)
	t.Run("operators send gas", func(t *testing.T) {
		w := base.copy(t)
		w.add(hot, "eth", evmDust)
		w.endRecovery(hot, signedUpTo)
		w.frozen[hot] = false
		w.until("everything has moved", w.moved)
		w.wantRetiredVaultsEmpty()
		w.steps(2)
		if extra := At(&w.State.Solvency, "eth").AtHot(); !extra.IsZero() { // The operators have replaced a fee that the float bore.
			w.Agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleHot), Amount: extra})
		}
		w.wantExactBooks()
	})
	t.Run("a lost payout spends coins that are not in the books", func(t *testing.T) {
		w := base.copy(t)
		w.frozen[hot] = false
		CustodyOf(w.State).Senders.Put(hot, CustodyOf(w.State).Senders.At(hot).WithHolding(custody.Holding{Asset: evmToken}))
		w.steal(hot, evmToken, Num(thousandUSDT))
		if w.attestThefts(); w.State.OutflowsHalt == "" {
			t.Error("payouts are not halted, so nobody looks whether it has paid a user")
		}
	})
	t.Run("members abandon it", func(t *testing.T) {
		w := base.copy(t)
		for _, other := range []string{w.vault(address.RoleHot), w.depositAddress(), PayeeETH} {
			if code := w.Propose(0, ActProposal(ProposeAbandon, OutflowAct{Address: other})); code != BadParam {
				t.Errorf("abandoning %s: %s", other, code)
			}
		}
		w.Agreed(ProposeAbandon, OutflowAct{Address: hot})
		w.steal(hot, "eth", fixed.Int{}) // The thief cannot make the recovery wait again.
		w.until("the recovery is over", func() bool {
			w.Mine(Bitcoin, 6)
			w.resumePayouts()
			return !w.State.Quenching()
		})
		w.Restart()
	})
}

// Earlier releases reject the kind as unknown.
func TestAbandonNeedsVersion4(t *testing.T) {
	if code := seated(t, UnderRules(3)).Propose(0, ActProposal(ProposeAbandon, OutflowAct{Address: PayeeETH})); code != Malformed {
		t.Error(code)
	}
}

// The payouts that the first lost history has signed are still valid after a second disaster.
func TestSecondDisasterKeepsTheFirstRecoverysVault(t *testing.T) {
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	for _, landed := range []int{0, 6} {
		t.Run(fmt.Sprint("lost payouts: ", landed), func(t *testing.T) {
			w := base.copy(t)
			if landed == 0 { // The first recovery has not even noted its nonces.
				w.State.OutflowsHalt = "a precaution"
			}
			w.beginRecovery()
			w.landLostPayouts(hot, landed)
			w.frozen[hot] = true
			w.Rekey()
			w.steps(8)
			w.beginRecovery()
			w.endRecovery(hot, base.nonces[hot]+uint64(landed)+MaxHidden)
		})
	}
}

// If the lost history has made the moves, the ledger does not know that the new vaults have gas.
func TestRecoveryAfterLostMovesNeedsAVoteOnTheFloats(t *testing.T) {
	w := newEVMWorld(t)
	w.Rekey()
	lost := w.copy(t)
	lost.until("everything has moved", lost.moved)
	for _, v := range CustodyOf(w.State).AllRetiredVaults(Ethereum) {
		for w.nonces[v.Address] < lost.nonces[v.Address] {
			w.steal(v.Address, "eth", fixed.Int{})
		}
	}
	w.balances = lost.balances
	w.beginRecovery()
	for _, v := range CustodyOf(w.State).AllRetiredVaults(Ethereum) {
		w.add(v.Address, "eth", evmDust) // for the empty transfers
	}
	for range 30 {
		w.Mine(Bitcoin, 6)
		w.step()
		w.resumePayouts()
	}
	if !w.State.Quenching() {
		t.Fatal("the recovery has ended without a vote, so docs/operate/disaster-recovery.md is outdated")
	}
	row := At(&w.State.Solvency, "eth")
	w.Agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleHot), Amount: row.AtHot()})
	w.Agreed(ProposeGasFloat, OutflowAct{Address: w.vault(address.RoleGas), Amount: row.AtGas})
	w.until("the recovery is over", func() bool { return !w.State.Quenching() })
	payout := w.withdraw(evmToken, thousandUSDT)
	w.until("a payout is made", func() bool { return w.StateOf(payout) == Paid })
}

// Lost payouts can take the gas of a retired vault after the transfers that use up its nonces have
// been planned. The operators then have to send ether there.
func TestRecoveryResumesWhenARetiredVaultGetsItsGasBack(t *testing.T) {
	w := newEVMWorld(t)
	hot := w.vault(address.RoleHot)
	signedUpTo := w.nonces[hot] + MaxHidden
	w.State.OutflowsHalt = "a precaution"
	w.beginRecovery()
	w.Rekey()
	w.until("half of the nonces are used", func() bool { return w.nonces[hot] >= signedUpTo-MaxHidden/2 })
	w.steal(hot, "eth", w.holds(hot, "eth"))
	w.wantRecoveryToWait()
	w.add(hot, "eth", Num("10000000000000000"))
	w.until("the recovery is over", func() bool {
		w.Mine(Bitcoin, 6)
		w.resumePayouts()
		return !w.State.Quenching()
	})
	if w.nonces[hot] < signedUpTo {
		t.Errorf("the vault has used %d of %d nonces", w.nonces[hot], signedUpTo)
	}
}

// The lost history may have credited a deposit and signed a payout with it. If members attest the deposit
// only after a rotation, it is not in the ledger, and just its move invalidates that payout.
func TestRecoveryWaitsForADepositAtARetiredAddress(t *testing.T) {
	w := newBitcoinWorld(t)
	w.dropGasFloats()
	f := InflowFact{Chain: Bitcoin, ID: fmt.Sprintf("%064x:0", w.State.Height), Address: w.supplyAddresses()[0].Address, Asset: "btc", Amount: fixed.New(50_000_000), Height: w.height(), Block: "block-1"}
	w.unspent[f.ID], w.address[f.ID] = 50_000_000, f.Address
	(&seats{Cluster: w.Cluster}).quenched()
	finishKeyShares(w.Cluster)
	w.skipEthereum()
	w.rotate()
	w.blocks(8)
	if len(w.payments()) > 0 || !w.State.Quenching() {
		t.Fatalf("%d moves are open: %+v", len(w.payments()), w.State.Quenched)
	}
	w.Tick(w.State.Params.FeeMaxAgeMillis + 1000)
	w.All(KindInflow, f)
	w.Mine(Bitcoin, 12)
	if w.Tick(1000); !w.State.Quenching() {
		t.Fatal("without a fee rate, the recovery ends although the deposit is unspent")
	}
	if w.blocks(10); w.State.Quenching() {
		t.Error("the recovery does not end")
	}
	w.evacuated()
}

// A disaster recovery books every coin that arrives at a vault, and a coin at a retired vault is then
// moved. Anybody can keep such moves open, so the recovery must not wait for them.
func TestGiftsToARetiredVaultDoNotDelayARecovery(t *testing.T) {
	w := newBitcoinWorld(t)
	old, _ := w.State.Vault(Bitcoin, address.RoleMinter)
	before := Keys(&w.State.Coins)
	w.dropGasFloats()
	w.Rekey()
	(&seats{Cluster: w.Cluster}).quenched()
	finishKeyShares(w.Cluster)
	w.skipEthereum()
	for block := 0; w.State.Quenching(); block++ {
		if block == 60 {
			t.Fatal("payouts do not resume")
		}
		if w.block(); block%3 == 0 && w.State.Quenching() {
			f := InflowFact{Chain: Bitcoin, ID: fmt.Sprintf("%064x:0", w.State.Height), Address: old.Address, Asset: "btc", Amount: fixed.New(2_000), Height: w.height(), Block: "block-1"}
			w.unspent[f.ID], w.address[f.ID] = 2_000, old.Address
			w.Some(3, KindInflow, f)
		}
	}
	for _, outpoint := range before {
		if Has(&w.State.Coins, outpoint) {
			t.Errorf("coin %s was not spent", outpoint)
		}
	}
	w.blocks(30)
	w.evacuated()
}

// Protocol version 3 decides by the epoch's number whether the key shares are from before a disaster
// recovery, and version 4 by the shares themselves. Without a key rotation both agree, because a
// resharing replaces every key, and no rollback leads back into or past the recovery's epoch.
func TestQuenchedSharesEndWithTheirEpochWithoutARotation(t *testing.T) {
	prepare := func(c *seats) {
		if c.wait(6_000); c.State.Next == nil {
			c.decide(seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()}), c.members())
			c.wait(6_000)
		}
	}
	rollbacks := 0
	steps := []struct {
		name string
		take func(*seats)
	}{
		{"recovery", func(c *seats) { c.quenched() }},
		{"refresh", func(c *seats) { prepare(c); c.ActivateNext() }},
		{"abort", func(c *seats) {
			prepare(c)
			c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.State.Next.Epoch.Number}), c.members())
		}},
		{"rollback", func(c *seats) {
			before := c.State.Epochs[len(c.State.Epochs)-2]
			if c.vote(seatProposal(ProposeRollback, Seats{Row: before.Row(), Epoch: before.Number}), c.members()) == OK {
				c.inForce(c.members())
				rollbacks++
			}
		}},
	}
	var walk func(from *seats, path string, depth int)
	walk = func(from *seats, path string, depth int) {
		want := from.State.Epoch().Number == from.State.Quenched.Epoch
		for _, version := range []uint64{3, NewestRules} {
			s := from.State.View()
			if s.Version = version; s.KeepsQuenchedShares() != want {
				t.Fatalf("after %s, version %d finds the old key shares: %t", path, version, !want)
			}
		}
		if depth == 0 {
			return
		}
		for _, step := range steps {
			c := *from.Cluster
			c.State, c.Log, c.Emitted = from.State.View(), nil, nil
			next := &seats{&c, from.known}
			step.take(next)
			walk(next, path+", "+step.name, depth-1)
		}
	}
	c := seated(t, UnderRules(3))
	c.quenched()
	if walk(c, "recovery", 4); rollbacks == 0 {
		t.Error("no sequence had a rollback")
	}
}
