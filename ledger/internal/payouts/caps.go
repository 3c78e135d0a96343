package payouts

import (
	"fmt"
	"iter"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// DefaultCapHourBps and DefaultCapDayBps are the default shares of custody that may leave per hour and per day.
const (
	DefaultCapHourBps = 500
	DefaultCapDayBps  = 2_000
)

// Drawn is the part of a token bucket that has not refilled yet. Amount is in base units, and Rest
// is the fraction of a base unit that has already refilled, in units of 1/window.
type Drawn struct {
	Amount fixed.Int `cbor:"1,keyasint"`
	Rest   uint64    `cbor:"2,keyasint"`
}

// Buckets holds the hourly and daily token buckets of an asset's outflow cap.
type Buckets struct {
	Hour   Drawn  `cbor:"1,keyasint"`
	Day    Drawn  `cbor:"2,keyasint"`
	Millis uint64 `cbor:"3,keyasint"` // ledger time up to which they have refilled

	HourPeak fixed.Int `cbor:"4,keyasint"` // largest capacities at which they refilled since the last draw
	DayPeak  fixed.Int `cbor:"5,keyasint"`

	Surplus Surplus `cbor:"6,keyasint,omitzero"` // from protocol version 6 on
}

// Draw records a planned payout. Draws are kept for a day, or while their batch is open. Signers
// check plans and the operator's own limit against them.
type Draw struct {
	Outflow uint64         `cbor:"1,keyasint"`
	Account core.AccountID `cbor:"2,keyasint"`
	Gross   fixed.Int      `cbor:"3,keyasint"`
	Hour    Cap            `cbor:"4,keyasint"` // the bucket before this draw
	Day     Cap            `cbor:"5,keyasint"`

	// Inflow is the asset's total reconciled inflow at the time of this draw. As a running total, it stays
	// valid when other draws are deleted.
	Inflow fixed.Int `cbor:"6,keyasint,omitzero"`
}

// Cap is the state of a bucket at one moment, in base units.
type Cap struct {
	Capacity fixed.Int `cbor:"1,keyasint"` // 0 means no cap
	Drawn    fixed.Int `cbor:"2,keyasint"`
	Peak     fixed.Int `cbor:"3,keyasint"` // largest capacity since the previous draw; at least Capacity

	Surplus fixed.Int `cbor:"4,keyasint,omitzero"` // recent inflow, which a payout spends before it draws on the bucket
}

// covers reports whether the surplus alone pays an amount.
func (c Cap) covers(gross fixed.Int) bool { return !c.Surplus.IsZero() && !c.Surplus.Less(gross) }

// needs returns the level that the bucket must have for a payout.
func (c Cap) needs(gross fixed.Int) fixed.Int { return minus(gross, c.Surplus).Min(c.Capacity) }

// lets reports whether a payout may be planned: level ≥ min(gross − surplus, capacity).
func (c Cap) lets(gross fixed.Int) bool {
	if c.Capacity.IsZero() || c.covers(gross) {
		return true
	}
	need, err := fixed.Add(c.Drawn, c.needs(gross))
	return err == nil && !c.Capacity.Less(need)
}

func DrawKey(asset string, millis, outflow uint64) string {
	return fmt.Sprintf("%s/%016x/%016x", asset, millis, outflow)
}

// drawsIn iterates over an asset's draws from ledger time from up to, but not including, ledger time to.
func (s *State) drawsIn(asset string, from, to uint64) iter.Seq2[string, Draw] {
	return func(yield func(string, Draw) bool) {
		end := DrawKey(asset, to, 0)
		for key, d := range s.Draws.From(DrawKey(asset, from, 0)) {
			if key >= end || !yield(key, d) {
				return
			}
		}
	}
}

// drawsUpTo iterates over an asset's draws in the span that ends with ledger time at.
func (s *State) drawsUpTo(asset string, at, span uint64) iter.Seq2[string, Draw] {
	return s.drawsIn(asset, at+1-min(span, at), at+1)
}

// CapDivisor returns the divisor of every capacity: 4 while a member of the current epoch is in
// quarantine, and otherwise 1 (spec: committee §3.4).
func (s *State) CapDivisor() uint64 {
	if s.Committee.QuarantineUntil() > 0 {
		return 4
	}
	return 1
}

// Capacities returns how many base units of an asset may leave per hour and per day. Zero means no cap.
func (s *State) Capacities(asset string) (hour, day fixed.Int) {
	p, ok := s.Pools.Get(asset)
	if !ok {
		return hour, day
	}
	d := s.CapDivisor()
	daily := func(divisor uint64) fixed.Int {
		return p.FlooredCapacity(p.Param.CapDayBps, p.Param.CapDayFloor, p.Param.CapDay, divisor)
	}
	day, floor := daily(d), p.Param.CapHourFloor
	if !floor.IsZero() && !day.IsZero() { // A full daily bucket lets one payout of any size pass.
		floor = floor.Min(daily(1))
	}
	return p.FlooredCapacity(p.Param.CapHourBps, floor, p.Param.CapHour, d), day
}

// refill returns d after dt ms of refilling. It carries fractions of a base unit over, so nothing is lost to rounding.
func (d Drawn) refill(capacity fixed.Int, dt, window uint64) Drawn {
	if d.Amount.IsZero() || capacity.IsZero() {
		return Drawn{}
	}
	total := storage.Must(fixed.Product(capacity, fixed.New(dt)).Add(fixed.New(d.Rest).Wide()))
	whole := storage.Must(fixed.WideFloor(total, fixed.New(1).Wide(), fixed.New(window).Wide()))
	if !whole.Less(d.Amount.Wide()) {
		return Drawn{}
	}
	back := storage.Must(whole.Int())
	rest := storage.Must(storage.Must(total.Sub(fixed.Product(back, fixed.New(window)))).Int())
	left, _ := rest.Uint64() // below window
	return Drawn{Amount: storage.Must(fixed.Sub(d.Amount, back)), Rest: left}
}

// buckets returns an asset's buckets, refilled up to ledger time.
func (s *State) buckets(asset string) Buckets {
	b := s.Buckets.At(asset)
	hour, day := s.Capacities(asset)
	dt := s.Millis - min(b.Millis, s.Millis)
	return Buckets{
		Hour: b.Hour.refill(hour, dt, core.HourMillis), Day: b.Day.refill(day, dt, core.DayMillis), Millis: s.Millis,
		HourPeak: b.HourPeak.Max(hour), DayPeak: b.DayPeak.Max(day), Surplus: s.surplusOf(asset, b),
	}
}

// RefillCaps refills every bucket at its current capacity and stores the result, so that a later
// change of custody does not affect past refills. It also deletes draws that are no longer needed.
func (x *Execution) RefillCaps() {
	s := x.State
	for _, asset := range s.Buckets.Keys() {
		s.putBuckets(asset, s.buckets(asset))
	}
	for asset := range s.Pools.All() {
		for _, key := range s.oldDraws(asset) {
			d := s.Draws.At(key)
			o := s.Outflows.At(d.Outflow)
			if DrawKey(o.Asset, o.Drew, o.ID) != key || o.State == core.Queued || o.State == core.Paid || o.State == core.Refunded {
				s.Draws.Delete(key)
			}
		}
	}
}

// oldDraws returns the keys of an asset's draws that are more than a day old.
func (s *State) oldDraws(asset string) (keys []string) {
	for key := range s.drawsIn(asset, 0, s.Millis-min(core.DayMillis, s.Millis)) {
		keys = append(keys, key)
	}
	return keys
}

func (s *State) putBuckets(asset string, b Buckets) {
	if s.idle(asset, b) {
		s.Buckets.Delete(asset)
		return
	}
	s.Buckets.Put(asset, b)
}

// idle reports whether an asset's buckets can be deleted: nothing is drawn or in surplus, and there is no draw within the
// last day, after which signers would need the peaks. Protocol version 1 ignores the second condition.
func (s *State) idle(asset string, b Buckets) bool {
	if !b.Hour.Amount.IsZero() || !b.Day.Amount.IsZero() || b.Surplus != (Surplus{}) {
		return false
	}
	if s.Version >= 2 {
		for key := range s.Draws.From(DrawKey(asset, b.Millis+1-min(core.DayMillis, b.Millis), 0)) {
			return key >= DrawKey(asset, b.Millis+1, 0)
		}
	}
	return true
}

// Caps returns the current state of an asset's two buckets.
func (s *State) Caps(asset string) (hour, day Cap) {
	b := s.buckets(asset)
	hour.Capacity, day.Capacity = s.Capacities(asset)
	hour.Drawn, day.Drawn = b.Hour.Amount, b.Day.Amount
	hour.Peak, day.Peak = b.HourPeak, b.DayPeak
	hour.Surplus, day.Surplus = b.Surplus.Total(), b.Surplus.Total()
	return hour, day
}

// CapsLet reports whether both buckets let a payout be planned now.
func (s *State) CapsLet(o core.Outflow) bool {
	hour, day := s.Caps(o.Asset)
	return o.Account == "" || hour.lets(o.Gross) && day.lets(o.Gross)
}

// DrawnBetween sums the gross amounts of an asset's payouts that were planned between two ledger times,
// inclusive, in ms. An empty account selects all accounts. Only the last day's draws are complete.
func (s *State) DrawnBetween(asset string, from, to uint64, account core.AccountID) (sum fixed.Int) {
	var c fixed.Calc
	for _, d := range s.drawsIn(asset, from, to+1) {
		if account == "" || d.Account == account {
			sum = c.Add(sum, d.Gross)
		}
	}
	if c.Err() != nil {
		return fixed.Max
	}
	return sum
}

// Draw charges a user's planned payout to the surplus and then to the buckets, and returns it with the time of the draw.
func (s *State) Draw(o core.Outflow) core.Outflow {
	if o.Account == "" {
		return o
	}
	hour, day := s.Caps(o.Asset)
	b := s.buckets(o.Asset)
	charged := b.Surplus.spend(o.Gross)
	for _, w := range []struct {
		d *Drawn
		c Cap
	}{{&b.Hour, hour}, {&b.Day, day}} {
		if w.c.Capacity.IsZero() {
			*w.d = Drawn{}
			continue
		}
		sum, err := fixed.Add(w.d.Amount, charged)
		if err != nil {
			sum = fixed.Max
		}
		w.d.Amount = sum
	}
	b.HourPeak, b.DayPeak = fixed.Int{}, fixed.Int{}
	if s.Has(core.CapSurplus) { // Signers need the peaks even if nothing was charged.
		s.Buckets.Put(o.Asset, b)
	} else {
		s.putBuckets(o.Asset, b)
	}
	o.Drew = s.Millis
	s.Draws.Put(DrawKey(o.Asset, o.Drew, o.ID), Draw{
		Outflow: o.ID, Account: o.Account, Gross: o.Gross, Hour: hour, Day: day, Inflow: s.Solvency.At(o.Asset).Inflow.Reconciled,
	})
	return o
}

// OverHour reports whether an amount exceeds the hourly capacity. Such a request is rejected (spec: outflows R-11).
func (s *State) OverHour(asset string, gross fixed.Int) bool {
	hour, _ := s.Capacities(asset)
	return !hour.IsZero() && hour.Less(gross)
}

// CheckCaps verifies that stored buckets belong to pools and are not idle, and that every planned
// payout of a user has its draw.
func (s *State) CheckCaps() error {
	for asset, b := range s.Buckets.All() {
		if !s.Pools.Has(asset) || s.idle(asset, b) || b.Millis > s.Millis || b.Hour.Rest >= core.HourMillis || b.Day.Rest >= core.DayMillis {
			return fmt.Errorf("buckets of %s: %+v", asset, b)
		}
	}
	for key, d := range s.Draws.All() {
		if o, ok := s.Outflows.Get(d.Outflow); !ok || o.Account != d.Account || o.Gross != d.Gross || o.Drew == 0 {
			return fmt.Errorf("draw %s is of payout %d, %+v", key, d.Outflow, o)
		}
	}
	for id := range s.Live.All() {
		b := s.Batches.At(id)
		for _, id := range b.Outflows {
			if o := s.Outflows.At(id); o.Account != "" && !s.Draws.Has(DrawKey(o.Asset, o.Drew, id)) {
				return fmt.Errorf("payout %d: %s, planned and not drawn", id, o.State)
			}
		}
	}
	return nil
}

// CapNumbers returns the hourly capacity and the requested amount, for the details of a rejection.
func (s *State) CapNumbers(c *address.Command, amount fixed.Int) (limit, found string) {
	asset := c.Pool
	switch {
	case c.Action == address.ActionLiquidate:
		asset, amount = c.CollateralPool, fixed.Int{}
	case c.Amount.Max:
		amount = s.Lending.SuppliedIn(core.Hex16(c.Account), c.Pool)
	}
	hour, _ := s.Capacities(asset)
	if amount.IsZero() {
		return hour.String(), ""
	}
	return hour.String(), amount.String()
}
