package sim

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// A reorganization beyond finality removes a payout that the ledger has settled. Bitcoin's payouts continue.
func TestDeepForkHaltsOnlyLitecoin(t *testing.T) {
	scenes(t, []string{ledger.Litecoin}, func(sc *scene) {
		ltc, c := sc.utxo(ledger.Litecoin), sc.clients[slices.Index(everywhere, ledger.Litecoin)]
		before := ltc.Height()
		sc.deposit(sc.reference, c, "btc", ledger.PurposeSupply, 50_000_000)
		sc.until("payment", 2000, func() bool { return sc.state() == ledger.Paid })
		sc.until("supply", 2000, func() bool { n, _ := balances(sc.reference, c.account, "btc"); return n > 0 })
		sc.cfg.robbed = true
		ltc.Reorg(int(ltc.Height() - before))
		sc.until("halt", 400, func() bool { return sc.reference.HaltOf(ledger.Litecoin) != "" })

		acc, _ := sc.reference.Accounts.Get(c.account)
		sc.outflow = sc.reference.NextOutflow
		c.payout(sc.sim, sc.reference, acc, address.ActionWithdraw, "btc", 40_000_000, false)
		sc.until("payment of BTC", 600, func() bool { return sc.state() == ledger.Paid })
		if o, _ := sc.reference.Outflows.Get(sc.outflow); o.Asset != "btc" || sc.reference.HaltOf(ledger.Litecoin) == "" {
			sc.t.Errorf("%s was paid, and LTC is halted by %q", o.Asset, sc.reference.HaltOf(ledger.Litecoin))
		}
	})
}

// Members who skip VerifySpend sign a wrong transaction on Litecoin, and the auditor must find it on the chain.
func TestAuditorReadsLitecoin(t *testing.T) {
	for want, build := range map[string]func(*member, ledger.Batch, ledger.Attempt) (ledger.Attempt, bool){
		"is dust on ltc": dustChange, "an address of another chain": otherPayee, "paid twice": otherInputs,
	} {
		scenes(t, []string{ledger.Litecoin}, func(sc *scene) {
			sc.cfg.mistakes = mistakes{build: build, blind: true, fenceless: true}
			ltc := sc.utxo(ledger.Litecoin)
			ltc.blocks = 0 // A second transaction is signed only while the first is not mined.
			sc.turns(3 * attemptMillis / stepMillis)
			ltc.blocks = litecoin.blocks
			for end := sc.step + 400; sc.step < end && sc.err == nil; sc.step++ {
				sc.turn()
			}
			if sc.err == nil || !strings.Contains(sc.err.Error(), want) {
				sc.t.Errorf("got %v, want an error with %q", sc.err, want)
			}
		})
	}
}
