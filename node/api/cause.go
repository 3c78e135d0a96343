package api

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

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
