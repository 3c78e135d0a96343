package api

import (
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// gapRows returns a row for each gap in an account's history that overlaps a period, newest first.
func (s *server) gapRows(v view, account string, p client.Period) ([]client.HistoryRow, error) {
	gaps, err := s.history.Gaps(v.State, account)
	if err != nil {
		return nil, s.noHistory(err)
	}
	if len(gaps) > 0 && !v.has(account) {
		if records, err := s.history.Find(history.ByAccount(account), 0, 1); len(records) == 0 {
			return nil, s.noHistory(err) // The account stays unknown.
		}
	}
	row := client.HistoryRow{Kind: client.KindMissingHistory, Amount: "0"}
	for pool := range v.Pools.All() { // A gap concerns all pools, but importers expect a valid one in every row.
		asset, _ := v.Asset(pool)
		row.Pool, row.Symbol, row.Decimals = pool, asset.Symbol, asset.Decimals
		break
	}
	var rows []client.HistoryRow
	for _, gap := range slices.Backward(gaps) {
		if at(gap.To).Before(p.From) || !p.To.IsZero() && !at(gap.From).Before(p.To) {
			continue
		}
		missing := client.Period{From: at(gap.From).Truncate(time.Second), To: at(gap.To).Truncate(time.Second).Add(time.Second)}
		row.LogIndex, row.Time, row.Note = gap.Through, missing.From, missing.String()
		if row.Time.Before(p.From) {
			row.Time = p.From
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// incompletePeriod explains why this node cannot compute the balances of a period. They are derived from the current
// ones, so the gaps after the period are named too.
func (s *server) incompletePeriod(v view, account string, p client.Period, cause error) error {
	gaps, err := s.gapRows(v, account, client.Period{From: p.From})
	if err != nil {
		return err
	}
	var periods []string
	for _, x := range slices.Backward(gaps) {
		periods = append(periods, client.MissingPeriod(x.Note))
	}
	problem := s.problem(unavailable, "") // Clients then try another node.
	if problem.Detail = cause.Error(); len(periods) > 0 {
		problem.Detail += " (it lacks " + strings.Join(periods, ", ") + ")"
	}
	problem.Detail += ": choose a later period, ask a node with a longer history, or export the statement without a period"
	return problem
}
