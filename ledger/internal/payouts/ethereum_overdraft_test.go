package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// overdraw has the next sweep of a token pay a data fee of so many wei. It returns when that sweep is mined.
// The given ether arrives at its address just before.
func (r *rollup) overdraw(w Wallet, fee, arriving uint64) {
	r.T.Helper()
	usual, at, mined := r.data, r.addressOf(w), false
	r.outcome = func(o Outflow) Outcome {
		if o.Kind == OutflowSweep {
			r.data, r.wei[at], mined = fee, Must(fixed.Add(r.wei[at], fixed.New(arriving))), true
		}
		return OutcomePaid
	}
	r.sendTokens(w, "10000000000")
	for round := 0; !mined; round++ {
		if r.run(1); round == 10 {
			r.T.Fatal("the token is not swept")
		}
	}
	r.data, r.outcome = usual, nil
}

// attestEther answers the open solvency check with the network's balances, and returns the cause of a halt.
func (r *rollup) attestEther() string {
	r.T.Helper()
	check := At(&r.State.Solvency, networkEther).Open
	if check == nil || len(check.At) != 1 {
		r.T.Fatalf("the check %+v does not include the deposit address", check)
	}
	f := BalanceFact{
		Asset: networkEther, Asked: check.Asked, Height: check.Height, Block: "final",
		Waiting: r.wei[check.At[0]], AtGas: r.wei[r.vault(address.RoleGas).Address],
	}
	f.Amount = Must(fixed.Add(Must(fixed.Add(f.Waiting, f.AtGas)), r.wei[r.vault(address.RoleHot).Address]))
	r.Some(3, KindBalance, f)
	return r.State.HaltOf(networkEther)
}

func TestDataFeeThatTakesCreditedEtherHaltsNothing(t *testing.T) {
	r := newRollup(t, address.KindOP)
	w := ETHWallet(1)
	r.Open(w)
	least, _ := r.State.SweepLeast(r.addressOf(w), networkEther)
	r.data *= 4 // The ether is credited at the old fee, and is not worth a sweep at the new one.
	r.sendEther(w, least.String())
	r.Some(3, KindFee, []FeeReport{{Chain: network, Rate: networkRate, Tip: networkRate / 10, Data: r.data}})
	r.overdraw(w, 3*r.data, 0)
	r.Mine(network, 75)
	r.Tick(60_000)
	r.Some(3, KindFinal, r.finals[0])
	if r.finals = nil; r.State.SenderOn(network, r.addressOf(w)).Due.IsZero() {
		t.Fatal("the data fee has not exceeded the address's gas")
	}
	if halt := r.attestEther(); halt != "" {
		t.Fatalf("a check that began before the sweep was final halts the pool: %s", halt)
	}
	r.Tick(60_000)
	if halt, row := r.attestEther(), At(&r.State.Solvency, networkEther); halt != "" || row.Short != 0 {
		t.Errorf("a later check finds a shortage: %+v", row)
	}
}

func TestOverdrawnAddressGetsItsGasAtOnce(t *testing.T) {
	const fee = 1_000_000 * Gwei
	r := newRollup(t, address.KindOP)
	w := ETHWallet(1)
	r.Open(w)
	r.overdraw(w, fee, fee)
	r.run(1)
	at := r.addressOf(w)
	if _, word := r.State.NativeReceivedOn(network, at, At(&r.State.Tips, network).Height, r.wei[at]); word != NativeSmall {
		t.Errorf("the ether that the data fee has taken gets the verdict %d, although no sweep could move it", word)
	}
	first := r.State.NextOutflow
	id := r.sendTokens(w, "10000000000")
	r.run(6)
	if in, made := At(&r.State.Inflows, id), r.State.NextOutflow-first; in.State != InflowCredited || made != 2 {
		t.Errorf("the next deposit has the state %v after %d outflows, want one gas transfer and one sweep", in.State, made)
	}
}
