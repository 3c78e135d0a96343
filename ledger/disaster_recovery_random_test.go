package ledger_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// lostPayout is an Ethereum payout that a lost history has signed and that has not confirmed.
type lostPayout struct {
	vault, asset string
	nonce        uint64
	amount       fixed.Int
}

// funded reports whether a lost payout's nonce is unused and its vault holds the amount.
func (w *evmWorld) funded(p lostPayout) bool {
	return p.nonce >= w.nonces[p.vault] && !w.holds(p.vault, p.asset).Less(p.amount)
}

// finishKeyShares completes the key generation or resharing that is due, if there is one.
func finishKeyShares(c *Cluster) {
	if c.Tick(6_000); c.State.Next != nil {
		c.ActivateNext()
		c.ProveKeys()
	}
}

// resumePayouts makes the votes of docs/operate/disaster-recovery.md, "Resume payouts", that are due.
func (w *evmWorld) resumePayouts() {
	for _, id := range Keys(&w.State.OnHold) {
		w.Agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost", Fee: fixed.New(1_000_000 * Gwei)})
	}
	if w.State.OutflowsHalt != "" {
		w.Carried(Proposal{Kind: ProposeLift, Text: fmt.Sprint("checked at ", w.State.Height), Flag: FlagHalt, Halt: w.State.OutflowsHalt})
		w.Tick(6_000)
	}
	for _, asset := range []string{"eth", evmToken} {
		switch row := At(&w.State.Solvency, asset); {
		case row.Halt == "":
		case !row.Newest.Missing().IsZero():
			w.add(w.vault(address.RoleHot), asset, row.Newest.Missing())
			w.steps(2)
		default:
			w.Carried(Proposal{Kind: ProposeLift, Text: fmt.Sprint("replaced at ", w.State.Height), Pool: asset, Flag: FlagHalt, Halt: row.Halt})
			w.Tick(6_000)
		}
	}
}

// Disasters, rotations, halts, frozen tokens, fee changes and lost payouts come in any order. The
// recovery ends once they stop, and then no lost payout can confirm.
func TestRandomRecoveriesOnEthereum(t *testing.T) {
	t.Parallel()
	base := newEVMWorld(t)
	for seed := range series.Of[uint64](3, 14) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, r := base.copy(t), rand.New(rand.NewPCG(seed, 1))
			var lost []lostPayout
			disaster := func() {
				hot := w.vault(address.RoleHot)
				for i := range uint64(MaxHidden) {
					p := lostPayout{hot, evmToken, w.nonces[hot] + i, Num(thousandUSDT)}
					if r.IntN(3) == 0 {
						p.asset, p.amount = "eth", Num("10000000000000000")
					}
					lost = append(lost, p)
				}
				(&seats{Cluster: w.Cluster}).quenched()
			}
			step := func() {
				w.Mine(Bitcoin, 3)
				w.step()
				valid := func(p lostPayout) bool { return p.nonce >= w.nonces[p.vault] }
				if i := slices.IndexFunc(lost, valid); i >= 0 && !w.State.Quenching() {
					t.Fatalf("the recovery is over, and %+v can still confirm", lost[i])
				}
			}
			if r.IntN(4) == 0 {
				w.Rekey()
				w.steps(r.IntN(4))
			}
			w.frozen[w.vault(address.RoleHot)] = r.IntN(2) == 0
			disaster()
			for i := 0; i < 14 && w.State.Quenching(); i++ {
				action := r.IntN(12)
				t.Log("action", action)
				switch action {
				case 0:
					disaster()
				case 1, 2:
					if finishKeyShares(w.Cluster); w.State.KeyGeneration() < 3 && w.State.Quenching() {
						w.Rekey()
					}
				case 3:
					w.State.OutflowsHalt = "a precaution"
				case 4:
					w.frozen[w.vault(address.RoleHot)] = r.IntN(2) == 0
				case 5, 6:
					for range 1 + r.IntN(MaxHidden) {
						next := func(p lostPayout) bool {
							return p.nonce == w.nonces[p.vault] && w.funded(p) && !w.frozen[p.vault] && evmDust.Less(w.holds(p.vault, "eth"))
						}
						if i := slices.IndexFunc(lost, next); i >= 0 {
							w.steal(lost[i].vault, lost[i].asset, lost[i].amount)
						}
					}
				case 7:
					w.resumePayouts()
				case 8:
					rate := (1 + r.Uint64N(6)) * Gwei
					w.afterMining = func() { w.FeeRate(Ethereum, rate, Gwei) }
				case 9:
					finishKeyShares(w.Cluster)
				default:
					step()
					step()
				}
			}
			for left := 80; w.State.Quenching(); left-- {
				if left == 0 {
					t.Fatalf("the recovery does not end: %+v, halts %q and %q", w.State.Quenched, w.State.OutflowsHalt, CustodyOf(w.State).HaltOf("eth"))
				}
				finishKeyShares(w.Cluster)
				w.resumePayouts()
				for _, end := range w.State.AwaitedVaults() { // Its ether may have moved before the disaster, or never have arrived.
					if w.holds(end.Address, "eth").Less(evmDust) {
						w.add(end.Address, "eth", Num("10000000000000000"))
					}
				}
				step()
			}
			step()
		})
	}
}

// On Bitcoin, a lost payout can spend any coin that existed at the time of a disaster. The recovery
// ends, and by then all of them are spent.
func TestRandomRecoveriesOnBitcoin(t *testing.T) {
	NeedsRules(t, Rekey.Since())
	for seed := range series.Of[uint64](4, 12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, r := newBitcoinWorld(t), rand.New(rand.NewPCG(seed, 2))
			w.random = r
			w.dropGasFloats()
			var exposed []string
			disaster := func() {
				w.receive(w.supplyAddresses()[0], 5_000_000)
				exposed = slices.Sorted(maps.Keys(w.unspent))
				if w.State.KeyGeneration() > 1 { // The lost history only moves a deposit at a retired address.
					exposed = slices.DeleteFunc(exposed, func(p string) bool { return At(&w.State.Inflows, p).Incoming() })
				}
				(&seats{Cluster: w.Cluster}).quenched()
			}
			block := func() {
				w.skipEthereum()
				w.block()
				if i := slices.IndexFunc(exposed, func(p string) bool { return w.unspent[p] > 0 }); i >= 0 && !w.State.Quenching() {
					t.Fatalf("the recovery is over, and %s is unspent", exposed[i])
				}
			}
			w.Small(w.client, "1000000", 1, "10000")
			w.plan(1000)
			if r.IntN(3) == 0 {
				w.rotate()
				w.blocks(r.IntN(8))
			}
			disaster()
			for i := 0; i < 14 && w.State.Quenching(); i++ {
				action := r.IntN(10)
				t.Log("action", action)
				switch action {
				case 0:
					disaster()
				case 1, 2:
					if finishKeyShares(w.Cluster); w.State.KeyGeneration() < 3 && w.State.Quenching() {
						w.rotate()
					}
				case 3:
					w.State.OutflowsHalt = "a precaution"
				case 4:
					w.State.OutflowsHalt = ""
				case 5:
					w.rate = 1_000 * (1 + r.Uint64N(20))
				case 6:
					finishKeyShares(w.Cluster)
				default:
					for range 1 + r.IntN(6) {
						block()
					}
				}
			}
			w.State.OutflowsHalt, w.random = "", nil
			finishKeyShares(w.Cluster)
			for left := 60; w.State.Quenching(); left-- {
				if left == 0 {
					t.Fatalf("the recovery does not end: %+v, halt %q", w.State.Quenched, w.State.OutflowsHalt)
				}
				block()
			}
			block()
		})
	}
}

// skipEthereum leaves a recovery no nonce to use up.
func (w *bitcoinWorld) skipEthereum() {
	if !w.State.Quenching() {
		return
	}
	q := *w.State.Quenched
	q.Senders = nil
	for _, role := range address.ChainOf(Ethereum).Vaults {
		for _, vault := range append(w.State.RetiredVaults(Ethereum, role), CustodyOf(w.State).VaultsOf(Ethereum, role)...) {
			q.Senders = append(q.Senders, SequenceEnd{Address: vault.Address})
		}
	}
	w.State.Quenched = &q
}

// dropGasFloats leaves a rotation nothing to move on Ethereum.
func (w *bitcoinWorld) dropGasFloats() {
	for _, role := range address.ChainOf(Ethereum).Vaults {
		vault, _ := w.State.Vault(Ethereum, role)
		from := CustodyOf(w.State).Senders.At(vault.Address)
		CustodyOf(w.State).Senders.Put(vault.Address, from.Spend(from.Float))
	}
}
