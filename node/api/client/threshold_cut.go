package client

import (
	"fmt"
	"strings"
	"time"
)

// ThresholdCut is a reduction of a pool's liquidation threshold that has passed its vote and is not complete.
type ThresholdCut struct {
	Pool     string    `json:"pool"`
	Target   uint64    `json:"targetBps" doc:"The liquidation threshold after the last step, in basis points. If several proposals have passed, it is the lowest that they lead to."`
	NextStep time.Time `json:"nextStep" doc:"The earliest time of the next step. A step lowers the threshold by at most 100 basis points."`
	LastStep time.Time `json:"lastStep" doc:"The earliest time at which the threshold reaches targetBps."`
}

// HealthAfterCuts is the health that pending cuts of liquidation thresholds imply for a loan.
type HealthAfterCuts struct {
	Cuts              []ThresholdCut `json:"cuts" doc:"The cuts that affect the loan's collateral, ascending by pool."`
	HealthFactor      *string        `json:"healthFactor" doc:"The health factor after the last step at the current prices and balances, as a WAD (18 decimals). A simple loan that is not granted yet is valued by its terms. Null if a price is missing."`
	HealthFactorShown *string        `json:"healthFactorShown" example:"0.75"`

	Level Level `json:"levelBps,omitempty" doc:"In a health frame, the lowest warning level that this health factor is below, in basis points."`
}

// warning identifies what a frame says about the cuts: their targets, and the warning level after them.
func (h *HealthAfterCuts) warning() string {
	if h == nil || h.Level == 0 {
		return h.Targets()
	}
	return h.Targets() + " below " + h.Level.String()
}

// Targets identifies the cuts by a text that does not change with steps or prices. It is empty if h is nil.
func (h *HealthAfterCuts) Targets() string {
	if h == nil {
		return ""
	}
	targets := make([]string, len(h.Cuts))
	for i, c := range h.Cuts {
		targets[i] = fmt.Sprintf("%s=%d", c.Pool, c.Target)
	}
	return strings.Join(targets, ",")
}
