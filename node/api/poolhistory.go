package api

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// Limits of a response, which fit a day of minutes or two months of hours.
const (
	maxPoints = 1500
	maxStep   = 720 * time.Hour
)

type poolHistoryInput struct {
	ReadInput
	ID   string    `path:"id"`
	From time.Time `query:"from" doc:"The start of the first interval. The default is 720 intervals before to, which is 30 days with a step of 1h." example:"2026-01-01T00:00:00Z"`
	To   time.Time `query:"to" doc:"The time before which the points end. The default is now." example:"2026-02-01T00:00:00Z"`
	Step string    `query:"step" doc:"The interval between points, from 1m to 720h. The node keeps one point per minute for the last day, and one per hour before that." default:"1h" example:"24h"`
}

func (s *server) poolHistory(_ context.Context, v view, in *poolHistoryInput) (*client.PoolHistory, error) {
	id, _ := v.poolNamed(in.ID)
	if _, ok := v.Pools.Get(id); !ok {
		return nil, s.problem(ledger.UnknownPool, typed.Shown(in.ID))
	}
	step, err := time.ParseDuration(in.Step)
	if err != nil || step < time.Minute || step > maxStep {
		return nil, s.problem(ledger.Malformed, "step "+typed.Shown(in.Step)+": expected a duration from 1m to 720h, such as 1h")
	}
	from, end := in.From, v.now()
	if !in.To.IsZero() && in.To.Before(end) {
		end = in.To
	}
	if from.IsZero() {
		from = end.Add(-720 * step)
	}
	if first := at(v.Genesis.Millis); from.Before(first) {
		from = first
	}
	if end.Sub(from)/step > maxPoints {
		return nil, s.problem(ledger.Malformed, fmt.Sprintf("from and step select more than %d points: use a longer step or a later start", maxPoints))
	}
	rs, err := s.history.Markets(uint64(from.UnixMilli()), uint64(step.Milliseconds()))
	if err != nil {
		return nil, s.noHistory(err)
	}
	out := &client.PoolHistory{Since: s.history.Since(), Points: []client.PoolPoint{}}
	for _, r := range rs {
		if !in.To.IsZero() && !at(r.Millis).Before(in.To) {
			break
		}
		if i := slices.IndexFunc(r.Markets, func(m history.Market) bool { return m.Pool == id }); i >= 0 {
			m := r.Markets[i]
			out.Points = append(out.Points, client.PoolPoint{
				Time: at(r.Millis), LogIndex: r.Height, SupplyAPY: m.SupplyAPY, BorrowAPY: m.BorrowAPY, SupplyIndex: m.SupplyIndex, BorrowIndex: m.BorrowIndex,
				Utilisation: m.Utilisation, Price: m.Low, PriceHigh: m.High,
			})
		}
	}
	return out, nil
}
