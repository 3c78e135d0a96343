package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// weighEther attests the network's true balances for the next solvency check of its ether.
func (r *rollup) weighEther() Solvency {
	check := r.Asked(networkEther)
	var waiting fixed.Int
	for _, at := range check.At {
		waiting = Must(fixed.Add(waiting, r.wei[at]))
	}
	gas := r.wei[r.vault(address.RoleGas).Address]
	all := Must(fixed.Add(Must(fixed.Add(r.wei[r.vault(address.RoleHot).Address], gas)), waiting))
	r.Some(3, KindBalance, BalanceFact{Asset: networkEther, Asked: check.Asked, Height: check.Height, Block: "final", Amount: all, Waiting: waiting, AtGas: gas})
	return At(&r.State.Solvency, networkEther)
}

// Credited ether waits at an address, and a token's sweep pays a data fee beyond its reserve out of it.
func TestDataFeeOfATokenSweepHaltsNothing(t *testing.T) {
	r := newRollup(t, address.KindOP)
	w := r.user(1)
	if row := r.weighEther(); row.Halt != "" || row.Good == 0 {
		t.Fatalf("before: %+v", row)
	}
	r.run(1)
	r.Say(0, KindPause, Pause{Seconds: 20})
	r.sendEther(w, "100000000000000")
	r.data *= 20 // The ether is no longer worth its sweep.
	r.run(3)
	r.sendTokens(w, "1000000000")
	r.reports, r.data = r.data, r.data*5/2
	r.run(8)
	from := r.State.SenderOn(network, r.addressOf(w))
	if from.Due.IsZero() || from.Unswept.IsZero() || len(r.Payments()) > 0 {
		t.Fatalf("setup: %+v, %d batches", from, len(r.Payments()))
	}
	if row := r.weighEther(); row.Halt != "" {
		t.Errorf("a fee of the cluster's own sweep halts ether (%s) and the token (%s)", row.Halt, r.State.HaltOf(networkToken))
	}
}

func TestReturnEndsAfterTheDataFeeHasRisen(t *testing.T) {
	for kind, factor := range map[string]uint64{address.KindOP: 7, address.KindNitro: 8} {
		t.Run(kind, func(t *testing.T) {
			r := newRollup(t, kind)
			w := r.user(1)
			id := r.startReturn(w, networkEther)
			r.returnsEnd(0)
			r.run(3)
			if r.StateOf(id) != Planned {
				t.Fatalf("setup: %s", r.StateOf(id))
			}
			r.outcome, r.data = nil, factor*r.data
			deposit := r.sendTokens(w, "5000000000")
			r.run(240)
			if o, in := At(&r.State.Outflows, id), At(&r.State.Inflows, deposit); o.Return.Result == "" {
				t.Errorf("after an hour the return is %s; a deposit of 5,000 tokens is in state %v, doubtful: %v", o.State, in.State, in.Doubtful)
			}
		})
	}
}

// A held-up sweep earns the account a delay, because ether at its address cannot be counted.
func TestPausedReturnDelaysLiquidationLikeAPausedSweep(t *testing.T) {
	for _, held := range []string{"sweep", "return"} {
		t.Run(held, func(t *testing.T) {
			r := newRollup(t, address.KindOP)
			r.user(1)
			w := ETHWallet(2)
			id := r.Open(w)
			r.sendEther(w, "4000000000000000000")
			r.Deposit(id, "btc", PurposeSupply, "200000000")
			lender := ETHWallet(1)
			r.sendTokens(lender, "100000000000")
			r.run(9)
			r.take(w, address.ActionBorrow, networkToken, "82000000000")
			r.run(3)
			if held == "return" {
				r.startReturn(w, networkEther)
			} else {
				r.sendTokens(w, "20000000")
				r.run(1)
			}
			if code := r.Say(0, KindPause, Pause{Seconds: 1800}); code != OK {
				t.Fatal(code)
			}
			for _, r.btcUSD = range []uint64{48_000, 46_000, 46_000, 46_000} {
				r.outcome = func(o Outflow) Outcome {
					if o.Kind == OutflowGas {
						return OutcomePaid
					}
					return 0 // Nobody signs during a pause.
				}
				r.run(1)
			}
			_, word := r.State.NativeReceivedOn(network, r.addressOf(w), At(&r.State.Tips, network).Height, Num("9000000000000000000"))
			if held == "sweep" && r.State.Has(EtherDuringSweeps) || r.State.Has(core.EtherDuringReturns) {
				if why, _ := r.State.LiquidationDelay(id); word != NativeMore || why != "" {
					t.Errorf("behind a paused %s: word %v, delay %q", held, word, why)
				}
				return
			}
			if word != NativeLater || !Has(&r.State.Dips, id) {
				t.Fatalf("setup: word %v, unhealthy %v", word, Has(&r.State.Dips, id))
			}
			if why, _ := r.State.LiquidationDelay(id); why == "" {
				t.Error("a top-up cannot be counted because of one member's pause, and nothing delays the liquidation")
			}
		})
	}
}

func TestQueuedReturnDoesNotHoldUpAnEvacuation(t *testing.T) {
	for _, with := range []bool{false, true} {
		r := newRollup(t, address.KindOP)
		w := r.user(1)
		var id uint64
		if with {
			id = r.startReturn(w, networkEther)
		}
		r.Carried(StopProposal("", FlagHalt))
		r.run(3)
		deposit := r.sendTokens(w, "5000000000")
		r.Rekey()
		r.run(60)
		if in := At(&r.State.Inflows, deposit); in.State != InflowCredited {
			t.Errorf("with a return (%v, %s): the deposit is still at the retired address after 15 minutes", with, r.StateOf(id))
		}
	}
}

func TestRetiredKeysSignNoReturn(t *testing.T) {
	r := newRollup(t, address.KindOP)
	w := r.user(1)
	id := r.startReturn(w, networkEther)
	r.Rekey()
	r.run(6)
	if o := At(&r.State.Outflows, id); o.Batch != 0 {
		if b := At(&r.State.Batches, o.Batch); r.State.Retired(b.Key) && !b.Attempts[0].Cancels() {
			t.Errorf("the return was planned under the retired key %s, and ended as %q", b.Key, o.Return.Result)
		}
	}
}

// Gas transfers of returns are mined, but not final yet.
func TestReturnsLeaveOpenTransactionsForSweeps(t *testing.T) {
	r := newRollup(t, address.KindOP)
	r.user(0)
	var users []Wallet
	for i := range 80 {
		w := ETHWallet(100 + i)
		r.Open(w)
		users = append(users, w)
	}
	r.Say(0, KindPause, Pause{Seconds: 10})
	for _, w := range users {
		r.sendEther(w, "10000000000000000")
	}
	r.Tick(11_000)
	for _, w := range users {
		cmd := r.returnRequest(w, networkEther)
		repay, _ := r.State.AddressOf(AccountOf(r.Cluster, w), network, PurposeRepay)
		cmd.From.Address, cmd.MaxFee.Units = repay.Address, "1000000000000000"
		if code := r.Ask(w, cmd); code != OK {
			break
		}
		open := r.Payments()
		r.execute(open[len(open)-1])
	}
	if open := r.vault(address.RoleGas).Open; open != 64 {
		t.Errorf("returns have %d of the gas vault's 256 open transactions, want 64", open)
	}
}
