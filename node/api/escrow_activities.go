package api

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

const kindEscrow = "escrow"

// escrowActivity is the activity of the loan itself.
func (r records) escrowActivity(a ledger.Account, e *client.Escrow) (client.Activity, error) {
	o, ok, err := r.payout(e.Outflow)
	return r.named(client.Activity{
		ID: kindEscrow + ":" + a.ID, Kind: kindEscrow, Status: e.Status, State: e.Phase, Time: at(a.Opened), Pool: e.Terms.Asset,
		Amount: e.Terms.Amount.String(), Detail: e.Detail, Outflow: e.Outflow, Paid: ok && r.final(o),
	}), err
}

// escrowActivities describes the events that are activities of a borrower or a liquidator.
var escrowActivities = map[string]string{
	ledger.EventEscrowCoin:      "a coin at the escrow's address became final",
	ledger.EventEscrowCoinGone:  "a coin left the escrow: its spend is final, or a chain reorganization removed it",
	ledger.EventEscrowSeized:    "a liquidator repaid this debt in return for the escrow's bitcoin",
	ledger.EventEscrowUndone:    "the liquidation was undone, and this debt has returned",
	ledger.EventEscrowSeizes:    "this account repaid the debt of an escrow loan in return for its bitcoin",
	ledger.EventEscrowCollected: "the collection has paid this account's Bitcoin address",
	ledger.EventEscrowRefunded:  "the escrow's bitcoin was not collected, so this payment has returned to the balance that it came from",
}

// toldEscrowActivity completes the activity of an entry, if it is one of escrowActivities.
func (v view) toldEscrowActivity(x client.Activity, r history.Record, e history.Entry) (client.Activity, bool) {
	detail, ok := escrowActivities[e.Event.Name]
	if !ok {
		return x, false
	}
	x.ID, x.Kind, x.Detail, x.TxID = e.Event.Name+":"+strconv.FormatUint(r.Height, 10), e.Event.Name, detail, e.TxID
	for open := range v.OpenCollections() { // A liquidation that is undone and repeated can have the same transaction.
		if c := open.Collection; c.TxID == e.TxID && c.Deadline == r.Millis+ledger.CosignMillis && (x.Kind == ledger.EventEscrowSeized || x.Kind == ledger.EventEscrowSeizes) {
			x.Status, x.State = confirming, open.Phase.String()
		}
	}
	return v.named(x), true
}

// whySuspended completes the sentence "It was not credited because".
func (v view) whySuspended(account ledger.AccountID, reason string) string {
	if _, escrowed := v.Escrows.Get(account); escrowed && ledger.Code(reason) == ledger.NotAllowed {
		return "the account of an escrow loan holds no supply, and only coins at the escrow's own address are collateral"
	}
	return advice[ledger.Code(reason)]
}

const (
	dueSoonBlocks = 2_016  // as far ahead as the first escrow-due event
	lowHealthBps  = 12_000 // the second default level of the health frames
)

// escrowWarnings lists what the borrower should attend to, the most urgent first.
func (v view) escrowWarnings(e ledger.Escrow, shown client.Escrow) (all []client.EscrowWarning) {
	warn := func(kind, format string, args ...any) {
		all = append(all, client.EscrowWarning{Kind: kind, Message: fmt.Sprintf(format, args...)})
	}
	if e.Phase == ledger.EscrowActive {
		left := shown.DueHeight - min(shown.DueHeight, shown.Height)
		if left == 0 {
			warn(client.EscrowWarningDue, "The loan is due, so it can be liquidated even if it is healthy. Repay it now.")
		}
		if shown.HealthFactor != nil && shown.LiquidationPrice != "" && fixed.MustParse(*shown.HealthFactor).Less(fixed.New(lowHealthBps*1e14)) {
			warn(client.EscrowWarningHealth, "The health factor is %s, and the whole loan can be liquidated if bitcoin is below %s. Repay a part, or send more bitcoin to the escrow, which counts only once it is final.",
				*shown.HealthShown, usdOf(shown.LiquidationPrice, dollarsUp))
		}
		if left > 0 && left <= dueSoonBlocks {
			warn(client.EscrowWarningDueSoon, "The loan is due at Bitcoin block %d, around %s. From then on, it can be liquidated even if it is healthy.",
				shown.DueHeight, shown.DueAt.Format("2006-01-02 15:04 UTC"))
		}
	}
	if shown.Releasable != "0" {
		warn(client.EscrowWarningRelease, "%s can be released. Move the coins to your own wallet promptly.", v.plainCoins(client.EscrowPool, fixed.MustParse(shown.Releasable)))
	}
	for key, held := range v.Suspense.From(e.ID() + "/") {
		asset, own := strings.CutPrefix(key, e.ID()+"/")
		if !own {
			break
		}
		// A repayment that arrives during a liquidation repays the debt if the liquidation is undone.
		awaitsUndo := e.Liquidating() && asset == shown.Terms.Asset
		if !held.Amount.IsZero() && !awaitsUndo && !v.TooSmallToClaim(e.ID(), asset) && !v.Pledged(e.ID(), asset) {
			warn(client.EscrowWarningClaim, "%s (%s) is neither a repayment nor collateral. You can claim it back.", v.plainCoins(asset, held.Amount), asset)
		}
	}
	return all
}

// findEscrows finds an escrow by one of its recorded coins, by such a coin's transaction, or by its open collection.
func (v view) findEscrows(q string, add func(client.Find)) {
	n := 0
	for outpoint, k := range v.EscrowCoins.From(q) {
		if n++; n > maxFinds || outpoint != q && !strings.HasPrefix(outpoint, q+":") {
			break
		}
		add(foundEscrow(k.Account))
	}
	for e := range v.OpenCollections() {
		if e.Collection.TxID == q {
			add(foundEscrow(e.ID()))
		}
	}
}

func foundEscrow(id ledger.AccountID) client.Find {
	return client.Find{Kind: kindEscrow, ID: id, Account: id, Chain: ledger.Bitcoin}
}
