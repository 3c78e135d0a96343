// Package policy contains the rules that an operator adds to those of the ledger: limits on what their
// node signs, and a screening service. These rules can delay a deposit or a payout, but never cause one.
package policy

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Limit is the most that a node signs of an asset, in base units. An empty field sets no limit.
// Unlike the ledger's outflow caps, it counts gross payouts, so it holds even if attested deposits are false.
type Limit struct {
	Asset  string `toml:"asset"`
	Single string `toml:"single,omitempty"` // one payout
	Hour   string `toml:"hour,omitempty"`   // all payouts planned within an hour
	Day    string `toml:"day,omitempty"`
}

const (
	hourMillis = 3_600_000
	dayMillis  = 86_400_000
)

// OverLimit returns which limit a batch's payouts exceed, or an empty string. The sums cover the hour or
// day before each payout was planned, so the answer does not change with time.
func OverLimit(v *ledger.State, b ledger.Batch, limits []Limit) string {
	var summed ledger.Outflow // The payouts of a batch are usually drawn together, and then have the same sums.
	var hour, day fixed.Int
	for _, id := range b.Outflows {
		o, _ := v.Outflows.Get(id)
		if o.Account == "" {
			continue
		}
		for _, l := range limits {
			if l.Asset != o.Asset {
				continue
			}
			since := func(span uint64) fixed.Int { return v.DrawnBetween(o.Asset, o.Drew+1-min(span, o.Drew), o.Drew, "") }
			if o.Asset != summed.Asset || o.Drew != summed.Drew {
				summed, hour, day = o, since(hourMillis), since(dayMillis)
			}
			for _, x := range []struct {
				name, most string
				sum        fixed.Int
			}{{"one payout", l.Single, o.Gross}, {"an hour", l.Hour, hour}, {"a day", l.Day, day}} {
				if most, err := fixed.Parse(x.most); x.most != "" && (err != nil || most.Less(x.sum.Max(o.Gross))) {
					return fmt.Sprintf("local limit: %s %s in %s, this node signs %s", x.sum.Max(o.Gross), o.Asset, x.name, x.most)
				}
			}
		}
	}
	return ""
}
