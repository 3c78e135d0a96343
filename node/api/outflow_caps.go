package api

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// Names of waits, which are part of the API.
const (
	waitOutflowCap   = "outflow cap"
	waitBoostedRound = "round of boosted payouts"
)

// capWaiting says which outflow cap a queued payout waits for, and until when.
func (v view) capWaiting(o ledger.Outflow) (client.Waiting, bool) {
	w, capped := v.WaitsForCap(o)
	expected := v.ExpectedAfterCaps(o)
	if !capped && expected == 0 {
		return client.Waiting{}, false
	}
	expected = cmp.Or(expected, w.Until)
	out := client.Waiting{What: waitOutflowCap, Need: "more capacity, expected by " + at(expected).Format(time.RFC3339)}
	drawn, most := v.coins(o.Asset, w.Drawn), v.coins(o.Asset, w.Capacity)
	window := map[string]string{"hour": "hourly", "day": "daily"}[w.Window]
	switch {
	case !capped:
		out.Have = "earlier payouts need the remaining capacity"
	case w.Share:
		out.Have = fmt.Sprintf("the account has used %s of the %s cap of %s", drawn, window, most)
		out.Need = "a share of at most 25% while other accounts are waiting"
	default:
		out.Have = fmt.Sprintf("%s of the %s cap of %s is in use", drawn, window, most)
	}
	return out, true
}

// keptForCap reports whether a queued payout with these waits is safe from the refund, because it
// waits only for an outflow cap. That rule came with the floors of the caps.
func (v view) keptForCap(waits []client.Waiting) bool {
	isCap := func(w client.Waiting) bool { return w.What == waitOutflowCap }
	isOther := func(w client.Waiting) bool { return !isCap(w) && w.What != waitBoostedRound }
	return v.Has(ledger.CapFloors) && slices.ContainsFunc(waits, isCap) && !slices.ContainsFunc(waits, isOther)
}

// exceedsHourlyCap reports whether the numbers of an OUTFLOW_CAP rejection are about the amount. The
// other causes are too many pending payouts of the account, and a full queue.
func exceedsHourlyCap(limit, found string) bool {
	hourly, err := fixed.Parse(limit)
	if err != nil || hourly.IsZero() || limit == strconv.Itoa(ledger.MaxAccountOpen) {
		return false
	}
	asked, err := fixed.Parse(found)
	return err != nil || hourly.Less(asked) // A liquidation's amount is not recorded.
}

// floorEffects describes the floors of a pool that a proposal lists.
func floorEffects(t ledger.AssetParam, p ledger.PoolParam) []string {
	if !p.HasFloors() {
		return nil
	}
	amount := func(units fixed.Int) string { return readableAmount(units.String(), t.Decimals, t.Symbol) }
	return []string{fmt.Sprintf("pool %s: the outflow caps have floors of %s per hour and %s per day", t.ID, amount(p.CapHourFloor), amount(p.CapDayFloor))}
}
