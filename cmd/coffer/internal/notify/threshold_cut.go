package notify

import (
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

const (
	// maxCutsShown bounds a message, and what it adds to the state. Further cuts follow in the next message.
	maxCutsShown = 8
	// sameCutWithin is how far apart two reports of one cut's step may be, since each step is slightly late.
	sameCutWithin = time.Hour
)

// toldCut is a cut of a liquidation threshold as it was reported to the user.
type toldCut struct {
	Pool         string `json:"pool"`
	TargetBps    uint64 `json:"targetBps"`
	NextStepUnix int64  `json:"nextStepUnix"`
	LastStepUnix int64  `json:"lastStepUnix"`
	Urgent       bool   `json:"urgent,omitempty"` // The health factor after the cut was below 1.
}

func (told toldCut) hasTargetOf(c client.ThresholdCut) bool {
	return told.Pool == c.Pool && told.TargetBps == c.Target
}

// covers reports whether a report adds nothing to what the user knows. One that is earlier or more serious does, so
// that a node cannot suppress a warning by understating the cut first.
func (told toldCut) covers(c client.ThresholdCut, urgent bool) bool {
	return told.hasTargetOf(c) && (told.Urgent || !urgent) &&
		time.Unix(told.NextStepUnix, 0).Sub(c.NextStep) < sameCutWithin && time.Unix(told.LastStepUnix, 0).Sub(c.LastStep) < sameCutWithin
}

// polledCuts returns one message for the pending cuts of an account that the user does not know of.
func (t *tracker) polledCuts(node, id string, h *client.HealthAfterCuts, now time.Time) []Message {
	var after *big.Int
	if h.HealthFactor != nil {
		after = number(*h.HealthFactor)
	}
	m := Message{Kind: "threshold-cut", Account: id, Title: "Coffer: your liquidation threshold will fall"}
	m.Urgent = after != nil && after.Cmp(big.NewInt(1e18)) < 0
	account := t.Accounts[id]
	var fresh []toldCut
	for _, c := range h.Cuts {
		known := slices.ContainsFunc(account.Cuts, func(told toldCut) bool { return told.covers(c, m.Urgent) })
		if !known && len(fresh) < maxCutsShown && poolPattern.MatchString(c.Pool) {
			fresh = append(fresh, toldCut{c.Pool, c.Target, c.NextStep.Unix(), c.LastStep.Unix(), m.Urgent})
			m.Text += t.Nodes[node].market.describeCut(c)
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	if after != nil {
		m.Text += "At current prices, your health factor would then be " + factor(after.String()) + ". "
	}
	m.Text += "The loan can be liquidated as soon as its health factor is below 1."
	if m.Urgent {
		m.Text += "\n" + whatToDo
	}
	m, ok := t.limited(node, m, "", now)
	if !ok {
		return nil
	}
	for _, c := range fresh {
		replaced := func(old toldCut) bool {
			return old.Pool == c.Pool && old.TargetBps == c.TargetBps && old.Urgent == c.Urgent
		}
		account.Cuts = append(slices.DeleteFunc(account.Cuts, replaced), c)
	}
	return []Message{m}
}

func (m market) describeCut(c client.ThresholdCut) string {
	when := "at " + c.LastStep.UTC().Format(timeLayout)
	if c.NextStep.Before(c.LastStep) {
		when = "in steps from " + c.NextStep.UTC().Format(timeLayout) + " to " + c.LastStep.UTC().Format(timeLayout)
	}
	return fmt.Sprintf("A passed vote lowers the liquidation threshold of %s to %g%% %s.\n", m.symbol(c.Pool), float64(c.Target)/100, when)
}

// forgetEndedCuts keeps only the cuts that are still pending, so that one that passes again is reported again.
func (a *accountState) forgetEndedCuts(pending []client.ThresholdCut) {
	a.Cuts = slices.DeleteFunc(a.Cuts, func(told toldCut) bool { return !slices.ContainsFunc(pending, told.hasTargetOf) })
}
