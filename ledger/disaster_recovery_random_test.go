package ledger

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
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
func (c *cluster) finishKeyShares() {
	if c.tick(6_000); c.s.Next != nil {
		c.activateNext()
		c.proveKeys()
	}
}

// resumePayouts makes the votes of docs/recovery.md, "Resume payouts", that are due.
func (w *evmWorld) resumePayouts() {
	for _, id := range w.s.OnHold.keys() {
		w.agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost", Fee: fixed.New(1_000_000 * gweiCore)})
	}
	if w.s.OutflowsHalt != "" {
		w.carried(Proposal{Kind: ProposeLift, Text: fmt.Sprint("checked at ", w.s.Height), Flag: FlagHalt, Halt: w.s.OutflowsHalt})
		w.tick(6_000)
	}
	for _, asset := range []string{"eth", evmToken} {
		switch row := w.s.Solvency.at(asset); {
		case row.Halt == "":
		case !row.Newest.Missing().IsZero():
			w.add(w.vault(address.RoleHot), asset, row.Newest.Missing())
			w.steps(2)
		default:
			w.carried(Proposal{Kind: ProposeLift, Text: fmt.Sprint("replaced at ", w.s.Height), Pool: asset, Flag: FlagHalt, Halt: row.Halt})
			w.tick(6_000)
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
				for i := range uint64(maxHidden) {
					p := lostPayout{hot, evmToken, w.nonces[hot] + i, n(thousandUSDT)}
					if r.IntN(3) == 0 {
						p.asset, p.amount = "eth", n("10000000000000000")
					}
					lost = append(lost, p)
				}
				(&seats{cluster: w.cluster}).quenched()
			}
			step := func() {
				w.mine(Bitcoin, 3)
				w.step()
				valid := func(p lostPayout) bool { return p.nonce >= w.nonces[p.vault] }
				if i := slices.IndexFunc(lost, valid); i >= 0 && !w.s.quenching() {
					t.Fatalf("the recovery is over, and %+v can still confirm", lost[i])
				}
			}
			if r.IntN(4) == 0 {
				w.rekey()
				w.steps(r.IntN(4))
			}
			w.frozen[w.vault(address.RoleHot)] = r.IntN(2) == 0
			disaster()
			for i := 0; i < 14 && w.s.quenching(); i++ {
				action := r.IntN(12)
				t.Log("action", action)
				switch action {
				case 0:
					disaster()
				case 1, 2:
					if w.finishKeyShares(); w.s.KeyGeneration() < 3 && w.s.quenching() {
						w.rekey()
					}
				case 3:
					w.s.OutflowsHalt = "a precaution"
				case 4:
					w.frozen[w.vault(address.RoleHot)] = r.IntN(2) == 0
				case 5, 6:
					for range 1 + r.IntN(maxHidden) {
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
					rate := (1 + r.Uint64N(6)) * gweiCore
					w.afterMining = func() { w.feeRate(Ethereum, rate, gweiCore) }
				case 9:
					w.finishKeyShares()
				default:
					step()
					step()
				}
			}
			for left := 80; w.s.quenching(); left-- {
				if left == 0 {
					t.Fatalf("the recovery does not end: %+v, halts %q and %q", w.s.Quenched, w.s.OutflowsHalt, custodyOf(w.s).HaltOf("eth"))
				}
				w.finishKeyShares()
				w.resumePayouts()
				for _, end := range w.s.AwaitedVaults() { // Its ether may have moved before the disaster, or never have arrived.
					if w.holds(end.Address, "eth").Less(evmDust) {
						w.add(end.Address, "eth", n("10000000000000000"))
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
	needsRules(t, Rekey.Since())
	for seed := range series.Of[uint64](4, 12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, r := newBitcoinWorld(t), rand.New(rand.NewPCG(seed, 2))
			w.random = r
			w.dropGasFloats()
			var exposed []string
			disaster := func() {
				w.receive(w.supplyAddresses()[0], 5_000_000)
				exposed = slices.Sorted(maps.Keys(w.unspent))
				if w.s.KeyGeneration() > 1 { // The lost history only moves a deposit at a retired address.
					exposed = slices.DeleteFunc(exposed, func(p string) bool { return w.s.Inflows.at(p).Incoming() })
				}
				(&seats{cluster: w.cluster}).quenched()
			}
			block := func() {
				w.skipEthereum()
				w.block()
				if i := slices.IndexFunc(exposed, func(p string) bool { return w.unspent[p] > 0 }); i >= 0 && !w.s.quenching() {
					t.Fatalf("the recovery is over, and %s is unspent", exposed[i])
				}
			}
			w.small(w.client, "1000000", 1, "10000")
			w.plan(1000)
			if r.IntN(3) == 0 {
				w.rotate()
				w.blocks(r.IntN(8))
			}
			disaster()
			for i := 0; i < 14 && w.s.quenching(); i++ {
				action := r.IntN(10)
				t.Log("action", action)
				switch action {
				case 0:
					disaster()
				case 1, 2:
					if w.finishKeyShares(); w.s.KeyGeneration() < 3 && w.s.quenching() {
						w.rotate()
					}
				case 3:
					w.s.OutflowsHalt = "a precaution"
				case 4:
					w.s.OutflowsHalt = ""
				case 5:
					w.rate = 1_000 * (1 + r.Uint64N(20))
				case 6:
					w.finishKeyShares()
				default:
					for range 1 + r.IntN(6) {
						block()
					}
				}
			}
			w.s.OutflowsHalt, w.random = "", nil
			w.finishKeyShares()
			for left := 60; w.s.quenching(); left-- {
				if left == 0 {
					t.Fatalf("the recovery does not end: %+v, halt %q", w.s.Quenched, w.s.OutflowsHalt)
				}
				block()
			}
			block()
		})
	}
}

// skipEthereum leaves a recovery no nonce to use up.
func (w *bitcoinWorld) skipEthereum() {
	if !w.s.quenching() {
		return
	}
	q := *w.s.Quenched
	q.Senders = nil
	for _, role := range address.ChainOf(Ethereum).Vaults {
		for _, vault := range append(w.s.RetiredVaults(Ethereum, role), custodyOf(w.s).VaultsOf(Ethereum, role)...) {
			q.Senders = append(q.Senders, SequenceEnd{Address: vault.Address})
		}
	}
	w.s.Quenched = &q
}

// dropGasFloats leaves a rotation nothing to move on Ethereum.
func (w *bitcoinWorld) dropGasFloats() {
	for _, role := range address.ChainOf(Ethereum).Vaults {
		vault, _ := w.s.Vault(Ethereum, role)
		from := w.s.Senders.at(vault.Address)
		w.s.Senders.put(vault.Address, from.Spend(from.Float))
	}
}
