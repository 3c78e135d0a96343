package notify

import (
	"net/http"
	"slices"
	"time"
)

// hostHealth is the answer of GET /healthz.
type hostHealth struct {
	Problems      []string `json:"problems,omitempty"`
	Accounts      int      `json:"accounts"`
	Capacity      int      `json:"capacity"`
	Subscriptions int      `json:"subscriptions"`
	Failing       int      `json:"failing"` // subscriptions whose last delivery failed
	Queued        int      `json:"queued"`  // messages
}

func (h *host) health(now time.Time) hostHealth {
	out := hostHealth{Capacity: h.Capacity}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.eachGroup(func(g *group) {
		if c, _ := g.tracker.coverage(now); c != covered {
			out.Problems = append(out.Problems, "nodes: "+string(c))
		}
		if g.unsaved {
			out.Problems = append(out.Problems, "the state cannot be saved")
		}
		out.Accounts += len(g.usage)
		for name, s := range g.tracker.Subscriptions {
			out.Subscriptions++
			out.Queued += len(g.tracker.Outbox[name])
			if !s.FailingSince.IsZero() {
				out.Failing++
			}
			if h.channels[s.Channel] == nil {
				out.Problems = append(out.Problems, s.Channel+": there are subscribers, but no sender")
			}
		}
	})
	for name, c := range h.channels {
		if _, failing := c.status(); failing {
			out.Problems = append(out.Problems, name+": the last delivery failed")
		}
	}
	if _, failing := h.bot.get(); failing {
		out.Problems = append(out.Problems, "telegram: the bot cannot receive commands")
	}
	slices.Sort(out.Problems)
	out.Problems = slices.Compact(out.Problems)
	return out
}

func (h *host) serveHealth(w http.ResponseWriter, _ *http.Request) {
	status, answer := http.StatusOK, h.health(time.Now())
	if len(answer.Problems) > 0 {
		status = http.StatusServiceUnavailable
	}
	writeJSON(w, status, answer)
}
