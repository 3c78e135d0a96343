package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestRekeyNumberedMovesEverything(t *testing.T) {
	for name, stop := range map[string]func(*numberedChains){
		"running": func(*numberedChains) {},
		"halted":  func(c *numberedChains) { c.State.OutflowsHalt = "HALT: a backup has leaked" },
		"paused":  func(c *numberedChains) { c.Some(1, KindPause, Pause{Seconds: 3600}) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newNumberedChains(t)
			stop(c)
			supply, float := At(&c.State.Pools, "sol").Cash, unitsOf(CustodyOf(c.State).Senders.At(c.vault("sol").at).Float)
			c.Rekey()
			if c.moved() {
				t.Fatal("the rotation is complete before anything has moved")
			}
			c.rest()
			c.Restart()
			c.wantBooks(nil)
			for _, asset := range []string{"icp", "usdc.icp", "usdc.sol"} {
				if left := c.balances[c.firstVault(asset)]; left != 0 {
					t.Errorf("%d %s stay behind", left, asset)
				}
			}
			reserve := c.balances[c.firstVault("sol")]
			if booked := CustodyOf(c.State).Senders.At(c.firstVault("sol").at).Gas; reserve > 20_000_000 || booked != fixed.New(reserve) {
				t.Errorf("%d lamports stay behind, and the fee reserve is %s", reserve, booked)
			}
			if got := unitsOf(CustodyOf(c.State).Senders.At(c.vault("sol").at).Float); got != float-reserve-2*solanaFee-tokenAccountFee || At(&c.State.Pools, "sol").Cash != supply {
				t.Errorf("a float of %d has become %d, and a pool of %s has become %s", float, got, supply, At(&c.State.Pools, "sol").Cash)
			}
			if got := At(&c.State.Pools, "icp").FeeLosses; got != fixed.New(ICPFee) {
				t.Errorf("the move has cost the pool of ICP %s", got)
			}
		})
	}
}

func TestRekeyNumberedOpenBatchesExpireOrPay(t *testing.T) {
	c := newNumberedChains(t)
	c.withhold()
	var payouts []uint64
	var deposits []InflowFact
	for _, asset := range numberedAssets {
		payouts = append(payouts, c.withdraw(asset), c.withdraw(asset))
		deposits = append(deposits, c.depositUnder(1, asset, 3_000_000_000))
	}
	c.Time(1000)
	old := map[uint64]Batch{}
	for _, b := range c.openBatches() {
		old[b.ID] = b
	}
	if len(old) != 12 {
		t.Fatalf("%d batches are open, want 12", len(old))
	}
	c.Rekey()
	c.withheld = func(b Batch) bool { // the first payout of each asset, and every other sweep
		_, was := old[b.ID]
		if i := slices.Index(payouts, b.Outflows[0]); i >= 0 {
			return was && i%2 == 0
		}
		return was && b.Outflows[0]%2 == 0
	}
	c.rest()
	for id, b := range old {
		if now := At(&c.State.Batches, id).Newest(); now.K != b.Newest().K {
			t.Errorf("batch %d was attempted again under its retired key", id)
		}
	}
	requeued := 0
	for _, id := range payouts {
		if c.StateOf(id) != Paid || c.executed[id] != 1 {
			t.Errorf("payout %d is %s after %d transactions", id, c.StateOf(id), c.executed[id])
		}
		if !c.State.Retired(c.BatchOf(id).Key) {
			requeued++
		}
	}
	if requeued != len(payouts)/2 {
		t.Errorf("the new keys have paid %d of %d payouts, want half", requeued, len(payouts))
	}
	for _, f := range deposits {
		if !c.credited(f) {
			t.Errorf("the deposit of %s is not credited", f.Asset)
		}
	}
	c.wantBooks(nil)
}

func TestRekeyNumberedPayoutWaitsForTheMove(t *testing.T) {
	c := newNumberedChains(t)
	c.withhold()
	c.Rekey()
	sol, icp := c.withdraw("sol"), c.withdraw("usdc.icp")
	c.step()
	if c.StateOf(sol) != Queued || c.StateOf(icp) != Queued {
		t.Fatalf("before the moves, the payouts are %s and %s", c.StateOf(sol), c.StateOf(icp))
	}
	c.until("the moves have expired", func() bool {
		var used uint64
		for _, sequence := range []uint64{0, TokenSequence(""), TokenSequence(CKUSDC)} {
			used += c.State.NextNumber(Watch{Address: c.firstVault("icp").at}, sequence) - sequence
		}
		return used > 4
	})
	c.deliver()
	c.rest()
	if c.StateOf(sol) != Paid || c.StateOf(icp) != Paid {
		t.Errorf("after the moves, the payouts are %s and %s", c.StateOf(sol), c.StateOf(icp))
	}
	c.wantBooks(nil)
}

func TestRekeyNumberedFrozenTokenStopsNoOtherMove(t *testing.T) {
	c := newNumberedChains(t)
	c.frozen[c.vault("usdc.sol")] = true
	c.Rekey()
	paid := c.withdraw("sol")
	c.until("SOL is paid out", func() bool { return c.StateOf(paid) == Paid })
	if c.moved() || c.balances[c.firstVault("icp")] != 0 {
		t.Fatalf("unmoved: %v, with %d ICP", c.State.Unmoved(), c.balances[c.firstVault("icp")])
	}
	clear(c.frozen)
	c.rest()
	c.wantBooks(nil)
}

// A ledger canister that is stopped gives no outcome and no balance, so its move stays open.
func TestRekeyNumberedStoppedTokenDelaysNoRecount(t *testing.T) {
	c := newNumberedChains(t)
	c.withhold()
	c.Rekey()
	c.step()
	c.stopped = "usdc.icp"
	c.balances[c.firstVault("icp")] -= 15_000_000_000
	c.deliver()
	c.until("the remaining ICP has moved", func() bool { return c.balances[c.firstVault("icp")] == 0 })
	c.stopped = ""
	c.rest()
	c.wantBooks(map[string]uint64{"icp": 15_000_000_000})
}

// The retired vault numbers the sweeps of later deposits, so some batch is always open under its key.
func TestRekeyNumberedLaterDepositsDelayNoRecount(t *testing.T) {
	for token, coin := range map[string]string{"usdc.sol": "sol", "usdc.icp": "icp"} {
		t.Run(token, func(t *testing.T) {
			c := newNumberedChains(t)
			c.frozen[c.vault(token)] = true
			c.Rekey()
			for range 30 {
				c.depositUnder(1, coin, 100_000_000)
				c.step()
			}
			clear(c.frozen)
			c.until("the token has moved", func() bool {
				c.depositUnder(1, coin, 100_000_000)
				return c.moved()
			})
			c.rest()
			c.wantBooks(nil)
		})
	}
}

func TestRekeyNumberedSurvivesACrashAtEveryStep(t *testing.T) {
	c := newNumberedChains(t)
	c.withhold()
	sol, icp := c.withdraw("sol"), c.withdraw("usdc.icp")
	c.frozen[c.vault("usdc.sol")] = true
	c.Rekey()
	c.withheld = func(b Batch) bool { return c.State.Retired(b.Key) && !c.State.Evacuates(b) }
	f := c.depositUnder(1, "usdc.sol", 1_000_000_000)
	c.until("everything is settled", func() bool {
		if c.Restart(); c.StateOf(sol) == Paid {
			clear(c.frozen)
		}
		return c.moved() && c.credited(f) && c.StateOf(sol) == Paid && c.StateOf(icp) == Paid
	})
	c.rest()
	c.wantBooks(nil)
}

// A reserve that is lower than the ledger records is never refilled, and then no sweep succeeds.
func TestRekeyNumberedFeeReserveFollowsARisingFee(t *testing.T) {
	c := newNumberedChains(t)
	c.Rekey()
	c.rest()
	usual := c.Gas
	c.Gas = func(ask GasAsk) uint64 { return usual(ask) - 80 } // estimated before the priority fee of 80 lamports
	c.depositUnder(1, "sol", 1_000_000_000)
	c.rest()
	if booked, has := CustodyOf(c.State).Senders.At(c.firstVault("sol").at).Gas, c.balances[c.firstVault("sol")]; booked != fixed.New(has) {
		t.Errorf("the retired vault holds %d lamports, and its fee reserve is %s", has, booked)
	}
}

func TestRekeyNumberedRaceIsLost(t *testing.T) {
	t.Parallel()
	for _, asset := range numberedAssets {
		for _, planned := range []bool{false, true} {
			t.Run(fmt.Sprint(asset, " planned ", planned), func(t *testing.T) {
				c := newNumberedChains(t)
				from := c.vault(asset)
				if planned {
					c.Rekey()
					c.Time(2000)
				}
				lost := map[string]uint64{asset: 15_000_000_000}
				c.balances[from] -= lost[asset]
				if !planned {
					c.Rekey()
				}
				c.rest()
				if asset == "sol" { // The float of 10 SOL bears the loss first.
					lost[asset] = unitsOf(c.State.Books(asset)) - c.balances[c.vault(asset)]
					if lost[asset] < 5_000_000_000 || lost[asset] > 5_010_000_000 {
						t.Errorf("the pool has lost %d lamports", lost[asset])
					}
				}
				c.wantBooks(lost)
			})
		}
	}
}

// No float is left to pay for the move of the tokens, so the operators send SOL to the retired vault.
func TestRekeyNumberedTokensMoveAfterAllSOLIsStolen(t *testing.T) {
	c := newNumberedChains(t)
	c.balances[c.vault("sol")] = 0
	c.Rekey()
	c.until("the loss is recorded", func() bool { return CustodyOf(c.State).Senders.At(c.firstVault("sol").at).Float.IsZero() })
	for range 10 {
		c.step()
	}
	c.balances[c.firstVault("sol")] = 10_000_000
	c.until("the tokens have moved", c.moved)
	if has := c.balances[c.vault("usdc.sol")]; fixed.New(has) != c.State.Books("usdc.sol") {
		t.Errorf("the new vault holds %d of %s", has, c.State.Books("usdc.sol"))
	}
}

func TestRekeyNumberedLaterDeposits(t *testing.T) {
	c := newNumberedChains(t)
	c.Rekey()
	c.rest()
	c.State.OutflowsHalt = "HALT: a backup has leaked"
	dust := c.depositUnder(1, "usdc.sol", 10)
	for range 14 { // These use up the fee reserve.
		var deposits []InflowFact
		for _, asset := range numberedAssets {
			deposits = append(deposits, c.depositUnder(1, asset, 1_000_000_000))
		}
		if c.step(); !c.moved() {
			t.Fatal("a later deposit has reopened the rotation")
		}
		c.rest()
		for _, f := range deposits {
			if !c.credited(f) {
				t.Fatalf("the deposit of %s is not credited", f.Asset)
			}
		}
	}
	if c.refills() == 0 || !c.credited(dust) {
		t.Errorf("%d refills; the dust was credited with a later deposit: %v", c.refills(), c.credited(dust))
	}
	c.wantBooks(nil)
}

func (c *numberedChains) refills() (count int) {
	for _, o := range c.State.Outflows.All() {
		if o.Kind == OutflowGas && o.Asset == "sol" {
			count++
		}
	}
	return count
}

func TestRekeyNumberedStolenDepositIsLostWithoutAHalt(t *testing.T) {
	c := newNumberedChains(t)
	c.Rekey()
	c.rest()
	c.withhold()
	var stolen, later []InflowFact
	for _, asset := range numberedAssets {
		stolen = append(stolen, c.depositUnder(1, asset, 2_000_000_000))
	}
	c.step()
	for _, f := range stolen {
		c.balances[purse{f.Address, f.Asset}] -= 2_000_000_000
	}
	c.deliver()
	c.rest()
	for _, asset := range numberedAssets {
		later = append(later, c.depositUnder(1, asset, 1_000_000_000))
	}
	for i := range later {
		c.until("the later deposit is credited", func() bool { return c.credited(later[i]) })
		if c.credited(stolen[i]) {
			t.Errorf("the stolen deposit of %s is credited", stolen[i].Asset)
		}
	}
	c.wantBooks(nil)
}

func TestRekeyNumberedStolenFeeReserveIsNotRefilled(t *testing.T) {
	c := newNumberedChains(t)
	c.Rekey()
	c.rest()
	c.balances[c.firstVault("sol")] = 0
	f := c.depositUnder(1, "usdc.sol", 2_000_000)
	first := c.State.NextOutflow
	for end := c.State.Millis + 20*60_000; c.State.Millis < end; {
		c.step()
	}
	if sweeps := c.State.NextOutflow - first; c.refills() != 0 || c.credited(f) || sweeps != 1 {
		t.Errorf("%d refills and %d sweeps; credited: %v", c.refills(), sweeps, c.credited(f))
	}
	c.balances[c.firstVault("sol")] = 10_000_000 // The operators replace the reserve.
	c.untilCredited(f)
	c.rest()
	c.wantBooks(nil)
}

func TestRekeyNumberedTwice(t *testing.T) {
	c := newNumberedChains(t)
	c.withhold()
	c.Rekey()
	c.step()
	if open := len(c.openBatches()); open != len(numberedAssets) {
		t.Fatalf("%d moves are open", open)
	}
	c.Rekey()
	c.withheld = func(b Batch) bool { return !c.State.Evacuates(b) && b.Newest().Numbered.Token == CKUSDC }
	c.rest()
	for generation := range uint64(3) {
		f := c.depositUnder(generation+1, "usdc.sol", 1_000_000_000)
		if c.rest(); !c.credited(f) {
			t.Errorf("the deposit under generation %d is not credited", generation+1)
		}
	}
	c.wantBooks(nil)
}

func TestRekeyNumberedRefusesARetiredPrincipalAsPayee(t *testing.T) {
	c := newNumberedChains(t)
	hot, _ := c.State.Vault(ICP, address.RoleHot)
	c.Rekey()
	to := address.ICPAccountOf(Must(address.ICPPrincipalOf(hot.Pub)), [32]byte{31: 99})
	if !PayoutsOf(c.State).RefusedDestination(c.account, Must(address.SplitCAIP10(ICPCAIP2+":"+to.String()))) {
		t.Error("a payout to an account of the retired principal is accepted")
	}
}

// Keys are rotated at random moments among payouts, deposits, halts, lost transactions and a theft.
func TestRekeyNumberedAtRandom(t *testing.T) {
	t.Parallel()
	for seed := range series.Of[uint64](2, 6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c, rng := newNumberedChains(t), rand.New(rand.NewPCG(seed, 38))
			c.withheld = func(Batch) bool { return rng.IntN(3) > 0 }
			first, second := rng.IntN(20), 20+rng.IntN(40)
			lost := map[string]uint64{}
			var payouts []uint64
			var deposits []InflowFact
			for round := range 40 {
				if round == first || round == second {
					c.Rekey()
				}
				asset := numberedAssets[rng.IntN(len(numberedAssets))]
				switch draw := rng.IntN(10); {
				case round == first+1 && seed%2 == 1 && asset != "sol":
					lost[asset] = c.balances[c.firstVault(asset)] / 2
					c.balances[c.firstVault(asset)] -= lost[asset]
				case draw < 4 && c.State.OutflowsHalt == "" && len(lost) == 0 && At(&c.State.Accounts, c.account).Outflows < 8:
					payouts = append(payouts, c.withdraw(asset))
				case draw < 8 && round != first && round != second:
					deposits = append(deposits, c.depositUnder(1+rng.Uint64N(c.State.KeyGeneration()), asset, 100_000_000+rng.Uint64N(1_000_000_000)))
				case draw == 8:
					c.State.OutflowsHalt = "HALT: by the test"
				default:
					c.State.OutflowsHalt = ""
				}
				c.step()
			}
			c.State.OutflowsHalt = ""
			c.deliver()
			c.until("everything is settled", func() bool {
				settled := c.moved() && len(c.openBatches()) == 0
				for _, id := range payouts { // One that has expired too often is refunded.
					settled = settled && (c.StateOf(id) == Paid || c.StateOf(id) == Refunded || lost[At(&c.State.Outflows, id).Asset] > 0)
				}
				for _, f := range deposits {
					settled = settled && (c.credited(f) || lost[f.Asset] > 0)
				}
				return settled
			})
			for _, id := range payouts {
				if (c.StateOf(id) == Paid) != (c.executed[id] == 1) {
					t.Errorf("payout %d is %s after %d transactions", id, c.StateOf(id), c.executed[id])
				}
			}
			c.wantBooks(lost)
		})
	}
}
