package ethereum

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

var budgetHours = flag.Int("rollup-hours", 2, "hours that TestRollupBudget simulates")

// A member stays within its daily budget with 1,000 accounts on a chain like Base, although it steps every second.
// Each day brings 100 new accounts, 100 deposits with their gas transfers and sweeps, and 100 payouts.
func TestRollupBudget(t *testing.T) {
	series.LongTest(t, "follows hours of blocks")
	const accounts, every, gasVault = 1000, 864, 1
	f := newFollower(t, address.KindOP, 2*accounts-2*100) // They grow to 1,000 accounts in a day.
	f.view.Vaults = append(f.view.Vaults, keyAddress(gasVault))
	f.filler = append(f.filler, foreignTxs(address.KindOP, common.Address{0xdf})[0])
	for n := range 30 { // Strangers fill every block.
		tx, _ := signedTransfer(t, 1<<21+n, 0, testToken, common.Address{0xbb}, 1)
		tx.logs = slices.Repeat(tx.logs, 3)
		f.filler = append(f.filler, tx)
	}
	o := f.after(0)
	f.takeCalls()
	f.transfer = 0

	counted, settled, planned := map[string]bool{}, 0, 0
	f.view.Counted = func(id string) bool { return counted[id] }
	due := map[int]func(){} // by second
	send := func(second, key int, to common.Address, amount uint64) {
		from := keyAddress(key)
		tx, attempt := signedTransfer(t, key, f.next[from], testToken, to, amount)
		if planned++; key == gasVault {
			tx.logs = nil
		}
		f.plan(chains.Anchor{Name: ledger.NonceAnchor(network, from, f.next[from]), Batch: uint64(planned), Attempts: []ledger.Attempt{attempt}})
		f.view.Gas = map[string]ledger.GasAsk{"next": {Millis: uint64(second), From: from, To: testToken, Data: attempt.Ethereum.Data}}
		due[second+3] = func() { // A signer checks the transaction's nonce and those of both vaults.
			f.view.Gas = nil
			for _, sender := range append(f.view.Vaults, from) {
				if _, err := f.chain.Consumed(t.Context(), []string{ledger.NonceAnchor(network, sender, 0)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		broadcast := func() {
			if err := f.chain.Broadcast(t.Context(), tx.raw); err != nil {
				t.Fatal(err)
			}
		}
		due[second+9], due[second+20] = broadcast, broadcast
		due[second+10] = func() { f.include(tx, common.HexToAddress(from)) }
	}
	seconds, deposits := *budgetHours*3600, 0
	for second := range seconds {
		depositor := 2 + second/every
		switch second % every {
		case 0:
			deposits++
			f.deposit(t, testToken, keyAddress(depositor), 100)
		case 100:
			for range 2 {
				f.list.Add(keyAddress(int(f.list.Registered())), o.Tip.Height)
			}
		case 400:
			send(second, gasVault, common.HexToAddress(keyAddress(depositor)), 1)
		case 500:
			send(second, depositor, common.HexToAddress(keyAddress(0)), 100)
		case 700:
			send(second, 0, common.Address{0xaa}, 50)
		}
		if do := due[second]; do != nil {
			do()
		}
		o = f.after(time.Second)
		for _, in := range o.Inflows {
			counted[in.Fact.ID] = true
		}
		f.view.Anchors = slices.DeleteFunc(f.view.Anchors, func(a chains.Anchor) bool {
			if spendOf(o, a.Name).Outcome != 0 {
				settled++
			}
			return spendOf(o, a.Name).Final
		})
		for _, asset := range []string{"eth.base", "usdc.base"} {
			if second%60 == 0 {
				if _, err := f.chain.Custody(t.Context(), f.view, f.cursor, chains.Ask{Asset: asset, Height: o.Tip.Height}); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if len(counted) < 2*deposits-3 || settled < planned-7 { // A sweep arrives at the vault, and the newest are not final.
		t.Errorf("saw %d arrivals for %d deposits, and %d of %d transactions", len(counted), deposits, settled, planned)
	}
	t.Log(f.calls)
	calls, megabytes := f.takeCalls()*24 / *budgetHours, f.transfer*24 / *budgetHours / 1_000_000
	t.Logf("%d calls and %d MB a day, with a cursor of %d bytes", calls, megabytes, len(f.cursor))
	if calls > 30_000 || megabytes > 200 {
		t.Error("the budget is 30,000 calls and 200 MB a day")
	}
}
