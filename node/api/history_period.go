package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// periodLines returns the source of a statement for a period, or the reason why this node cannot give one.
func (s *server) periodLines(ctx context.Context, v view, account string, p client.Period) (lineSource, error) {
	if p.From.After(v.now()) {
		return nil, s.problem(ledger.Malformed, "from: the period has not begun, because the ledger time is "+v.now().Format(time.RFC3339))
	}
	period, err := s.history.Period(ctx, v.State, account, p.From, p.To)
	if incomplete := new(history.IncompleteError); errors.As(err, &incomplete) {
		problem := s.problem(unavailable, "") // Clients then try another node.
		problem.Detail = incomplete.Error() + ": choose a later period, ask a node with a longer history, or export the statement without a period"
		return nil, problem
	}
	if err != nil {
		return nil, s.noHistory(err)
	}
	return func(ctx context.Context, write func([][]string) bool) error {
		return period.Steps(ctx, func(step history.Step) bool {
			var lines [][]string
			for _, x := range v.rows(step, account) {
				for _, line := range x.Statement() {
					if step.Boundary {
						line[len(line)-1] = boundaryNote(x.Kind, step.IndexDistance)
					}
					lines = append(lines, line)
				}
			}
			return write(lines)
		})
	}, nil
}

// boundaryNote describes a row at the start or end of a period, and says if its interest is an estimate.
func boundaryNote(kind string, distance time.Duration) string {
	note := "Interest up to the end of the period"
	if kind == history.KindOpeningBalance {
		note = "Balance at the start of the period"
	}
	if distance == 0 {
		return note
	}
	return fmt.Sprintf("%s. The interest is interpolated: the nearest recorded index is %s away", note, distance)
}
