package operation

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// outflowCap is the hourly or the daily cap of a pool. Amounts are in base units.
type outflowCap struct {
	bps, windowSeconds uint64
	floor, most        fixed.Int
}

func outflowCaps(p ledger.PoolParam) []outflowCap {
	return []outflowCap{{p.CapHourBps, 3_600, p.CapHourFloor, p.CapHour}, {p.CapDayBps, 86_400, p.CapDayFloor, p.CapDay}}
}

// describeCaps prints a pool's outflow caps, and the most that they let leave in 24 hours.
func describeCaps(out io.Writer, g ledger.Genesis, p ledger.PoolParam) {
	asset := g.Assets[slices.IndexFunc(g.Assets, func(a ledger.AssetParam) bool { return a.ID == p.Asset })] // Validate has checked that it exists.
	amount := func(units fixed.Int) string { return cli.Unrounded(units.String(), asset.Decimals, asset.Symbol) }
	caps := outflowCaps(p)
	fmt.Fprintf(out, "caps     %s: payouts may take %s per hour and %s per day\n", p.Asset, caps[0].describe(amount), caps[1].describe(amount))
	var floors []string
	for i, window := range []string{"hour", "day"} {
		if c := caps[i]; c.bps > 0 && !c.floor.IsZero() {
			floors = append(floors, amount(c.capacity(p, fixed.Int{}))+" per "+window)
		}
	}
	if floors != nil {
		fmt.Fprintf(out, "         floors: %s, even if that share is less\n", strings.Join(floors, " and "))
	}
	if small, capped := mostInADay(p, fixed.Int{}); capped && floors != nil {
		fmt.Fprintf(out, "         in 24 hours, up to %s can leave a small pool, which may be all of it\n", amount(small))
	}
	if full, capped := mostInADay(p, p.SupplyCap); capped && !p.SupplyCap.IsZero() {
		fmt.Fprintf(out, "         in 24 hours, at most %s can leave a pool that holds its supply cap of %s\n", amount(full.Min(p.SupplyCap)), amount(p.SupplyCap))
	}
	if seconds := halfCustodySeconds(caps); seconds > 0 {
		when := ""
		if floors != nil {
			when = " once the shares exceed the floors"
		}
		fmt.Fprintf(out, "         paying out half of custody takes at least %s%s\n", span(seconds), when)
	}
}

func (c outflowCap) describe(amount func(fixed.Int) string) string {
	share := cli.Bps(c.bps) + " of custody"
	switch {
	case c.bps == 0 && c.most.IsZero():
		return "any amount"
	case c.bps == 0:
		return amount(c.most)
	case c.most.IsZero():
		return share
	}
	return share + " (at most " + amount(c.most) + ")"
}

// capacity applies the ledger's rule to a pool that holds custody. Zero means that there is no cap.
func (c outflowCap) capacity(p ledger.PoolParam, custody fixed.Int) fixed.Int {
	return ledger.Pool{Param: p, Cash: custody}.FlooredCapacity(c.bps, c.floor, c.most, 1)
}

// mostInADay returns the most that can leave in 24 hours while a pool holds custody. A bucket is
// full at first, and then refills once in each window. Only the hourly cap limits a single payout,
// so the last one can overdraw the daily bucket. It returns false if there is no limit.
func mostInADay(p ledger.PoolParam, custody fixed.Int) (most fixed.Int, capped bool) {
	caps := outflowCaps(p)
	hour, day := caps[0].capacity(p, custody), caps[1].capacity(p, custody)
	var c fixed.Calc
	most = c.Mul(hour, fixed.New(1+24))
	if !day.IsZero() {
		most = most.Min(c.Add(day, day.Max(hour)))
	}
	return most, !hour.IsZero() && c.Err() == nil
}

// halfCustodySeconds is the least time in which the shares let half of custody leave.
func halfCustodySeconds(caps []outflowCap) (seconds uint64) {
	const half = 5_000
	for _, c := range caps {
		if c.bps > 0 && c.bps < half {
			seconds = max(seconds, (half-c.bps)*c.windowSeconds/c.bps)
		}
	}
	return seconds
}
