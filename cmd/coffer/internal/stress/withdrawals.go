package stress

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// smallestWithdrawalUSD keeps users from paying network fees for trivial amounts.
const smallestWithdrawalUSD = 55

// withdrawer is a user who wants to move an asset to an exchange.
type withdrawer struct {
	user
	asset  *asset
	wanted float64 // coins that have not been requested yet
	since  int     // round from which they have been wanted
	newest uint64  // the last payout that was requested
}

// payout is an accepted withdrawal that has not reached the exchange.
type payout struct {
	id    uint64
	by    *withdrawer
	coins float64
	since int
}

// withdrawals sends the withdrawals of a group of users, and measures their waits. A wait begins
// when the user wants the coins, so it includes the time in which the ledger rejected the request.
type withdrawals struct {
	*world
	members []*withdrawer
	open    []payout
	waits   []int // rounds, of the payouts that have arrived
}

func (g *withdrawals) smallest(a *asset) float64 {
	return max(smallestWithdrawalUSD/a.startPrice, 1.001*a.coins(a.pool.MinWithdraw))
}

// want sets how much a user wants to withdraw.
func (g *withdrawals) want(m *withdrawer, coins float64) {
	if m.wanted < g.smallest(m.asset) {
		m.since = g.round
	}
	m.wanted = coins
}

// send requests as much as the pool's cash and hourly cap allow, for every user who has no queued payout.
func (g *withdrawals) send() {
	g.open = slices.DeleteFunc(g.open, func(p payout) bool {
		if outflow, kept := g.state.Outflows.Get(p.id); kept && outflow.State != ledger.Refunded {
			return false
		}
		g.want(p.by, p.by.wanted+p.coins)
		p.by.since = min(p.by.since, p.since)
		return true
	})
	for _, m := range g.members {
		a := m.asset
		if _, queued := g.state.Queue.Get(m.newest); queued || m.wanted < g.smallest(a) {
			continue
		}
		m.wanted = min(m.wanted, g.supplied(m.user, a))
		coins := min(m.wanted, a.coins(g.pool(a).Cash))
		if hourly, _ := g.state.Capacities(a.ID); !hourly.IsZero() {
			coins = min(coins, a.coins(hourly))
		}
		if coins < g.smallest(a) {
			continue
		}
		// The factor keeps floating-point rounding from exceeding a limit.
		if id := g.state.NextOutflow; g.payOut(m.user, address.ActionWithdraw, a, coins*0.999999) == ledger.OK {
			g.open = append(g.open, payout{id: id, by: m, coins: coins, since: m.since})
			m.wanted, m.newest = m.wanted-coins, id
		}
	}
}

// arrive records that a payout has reached the exchange. It returns nil if the payout is not one of this group.
func (g *withdrawals) arrive(outflow ledger.Outflow) *withdrawer {
	i := slices.IndexFunc(g.open, func(p payout) bool { return p.id == outflow.ID })
	if i < 0 {
		return nil
	}
	p := g.open[i]
	g.open, g.waits = slices.Delete(g.open, i, i+1), append(g.waits, g.round-p.since)
	return p.by
}

// unpaid returns the rounds for which each unpaid withdrawal has waited, and their value in USD.
func (g *withdrawals) unpaid() (waits []int, usd float64) {
	for _, p := range g.open {
		waits, usd = append(waits, g.round-p.since), usd+p.coins*g.prices[p.by.asset.ID]
	}
	for _, m := range g.members {
		if m.wanted >= g.smallest(m.asset) {
			waits, usd = append(waits, g.round-m.since), usd+m.wanted*g.prices[m.asset.ID]
		}
	}
	return waits, usd
}

func (g *withdrawals) summary() Waits {
	unpaid, usd := g.unpaid()
	w := Waits{Paid: len(g.waits), Unpaid: len(unpaid), UnpaidUSD: cents(usd)}
	if paid := slices.Sorted(slices.Values(g.waits)); len(paid) > 0 {
		w.MedianMinutes, w.LongestMinutes = minutes(paid[len(paid)/2]), minutes(paid[len(paid)-1])
	}
	if len(unpaid) > 0 {
		w.LongestUnpaidMinutes = minutes(slices.Max(unpaid))
	}
	return w
}
