package api

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/display"
)

// The functions in this file format the numbers inside sentences. JSON fields that hold a
// number never pass through them.

// plainAmount formats an amount that the reader may have to type or send: "20000.5 USDT".
func plainAmount(units string, decimals uint8, symbol string) string {
	number := strings.ReplaceAll(readableAmount(units, decimals, ""), ",", "")
	if decimals > 0 {
		number = strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
	}
	return number + " " + symbol
}

// readableAmount formats an amount that is only read: "20,000.50 USDT". It does not round.
func readableAmount(units string, decimals uint8, symbol string) string {
	text, _ := display.Amount(units, decimals, symbol, display.Unrounded)
	return text
}

// coins is the readableAmount of an asset's base units.
func (v view) coins(asset string, units fixed.Int) string {
	a, ok := v.Asset(asset)
	if !ok {
		return readableAmount(units.String(), 0, "base units")
	}
	return readableAmount(units.String(), a.Decimals, a.Symbol)
}

// plainCoins is the plainAmount of an asset's base units.
func (v view) plainCoins(asset string, units fixed.Int) string {
	a, _ := v.Asset(asset)
	return plainAmount(units.String(), a.Decimals, a.Symbol)
}

// dollars formats USD · 10⁸ without rounding, as prices need: "$60,000.00", "$0.9998".
func dollars(n fixed.Int) string { return roundedDollars(n, display.Unrounded) }

// dollarsDown rounds a value such as collateral down to cents.
func dollarsDown(n fixed.Int) string { return roundedDollars(n, display.Down) }

// dollarsUp rounds a value such as debt up to cents.
func dollarsUp(n fixed.Int) string { return roundedDollars(n, display.Up) }

func roundedDollars(n fixed.Int, r display.Rounding) string {
	text, _ := display.USD(n.String(), r)
	return text
}

// percent formats basis points: "75%", "82.5%".
func percent(bps uint64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%02d", bps/100, bps%100), "0"), ".") + "%"
}

// causes has a sentence for each of the ledger's causes. Each takes the cause's arguments in their order.
var causes = map[string]string{
	ledger.CauseForeignSpend:   "%s was spent by a transaction that the cluster never planned",
	ledger.CauseNoPayment:      "transaction %s succeeded but does not contain the expected transfer",
	ledger.CauseAnchorUndone:   "the payout's anchor coin %s was removed by a chain reorganization",
	ledger.CauseAnchorConsumed: "the payout's anchor was spent by transaction %s",
	ledger.CauseDepositUndone:  "deposit %s was removed by a chain reorganization, but the transaction that spent it is recorded as final",
	ledger.CauseForked:         "a reorganization of %s replaced blocks that were considered final",
	ledger.CauseUnplanned:      "transaction %s, which the cluster never planned, spent %s",
	ledger.CauseQuenched:       "the cluster went through disaster recovery, and the discarded history may have made payouts on %s: look up each of the vault's recent transactions on that chain with coffer show TXID",
	ledger.CauseStruck:         "the operators skipped a log entry",
	ledger.CauseShort: "at block %s, custody holds %s (including %s not yet recorded) and %s was being paid out; the ledger records %s, plus %s unattributed: " +
		"%s missing, of which %s may still be in transit (all in base units)",
}

// worded turns a reason from the state or an event into a sentence. Reasons from protocol version 1 and those that
// operators wrote are already text, and are returned unchanged.
func worded(reason string) string {
	for at := 0; !strings.HasPrefix(reason[at:], "vote: "); {
		word, about, _ := strings.Cut(reason[at:], " ")
		if format, ok := causes[word]; ok {
			args := []any{}
			for _, a := range strings.Fields(about) {
				args = append(args, a)
			}
			if len(args) == strings.Count(format, "%s") {
				return reason[:at] + fmt.Sprintf(format, args...)
			}
		}
		next := strings.Index(reason[at:], ": ")
		if next < 0 {
			break
		}
		at += next + 2
	}
	return reason
}
