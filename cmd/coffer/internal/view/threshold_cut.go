package view

import (
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// CutSchedule describes when a cut of a liquidation threshold takes effect.
func CutSchedule(c client.ThresholdCut) string {
	next, last := c.NextStep.UTC().Format(time.RFC3339), c.LastStep.UTC().Format(time.RFC3339)
	if next == last {
		return "at " + last
	}
	return "in steps from " + next + " to " + last
}

// CutLines warns of the pending cuts that affect a loan, in lines that fit a terminal. It returns none if h is nil.
func CutLines(h *client.HealthAfterCuts) (lines []string) {
	if h == nil {
		return nil
	}
	for _, c := range h.Cuts {
		lines = append(lines, fmt.Sprintf("A passed vote lowers the liquidation threshold of %s to %s", cli.Name(c.Pool), cli.Bps(c.Target)), CutSchedule(c)+".")
	}
	if h.HealthFactor == nil || h.HealthFactorShown == nil {
		return lines
	}
	lines = append(lines, "At current prices, the health factor would then be "+cli.Name(*h.HealthFactorShown)+".")
	if cli.IsLess(*h.HealthFactor, "1000000000000000000") {
		lines = append(lines, "The loan can be liquidated as soon as a step takes it below 1.")
	}
	return lines
}
