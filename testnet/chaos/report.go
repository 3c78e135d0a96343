package chaos

import (
	"fmt"
	"time"
)

// Report is the verdict (spec: consensus §13).
type Report struct {
	OK                   bool           `json:"ok"`
	Faults               map[string]int `json:"faults"`
	Acknowledged         int            `json:"acknowledged"`
	AcknowledgedLost     int            `json:"acknowledged_lost"`
	DoublePayments       int            `json:"double_payments"` // unowed ones too
	HeadDivergence       int            `json:"head_divergence"`
	Solvent              bool           `json:"solvent"`
	LeaderKillMS         Spread         `json:"leader_kill_ms"` // to the next acknowledged request; 0 if no kill
	SignCompletedPercent float64        `json:"sign_completed_percent"`
	Linearizable         bool           `json:"linearizable"`
	Leaks                int            `json:"leaks"`
	SignP99Seconds       float64        `json:"sign_p99_seconds"`
	Detail               Detail         `json:"detail"`
}

// Spread is of milliseconds.
type Spread struct {
	P50 float64 `json:"p50"`
	Max float64 `json:"max"`
}

// Detail holds the data on which the verdict is based.
type Detail struct {
	Seed         uint64                 `json:"seed"`
	Version      string                 `json:"version"`
	N            int                    `json:"n"`
	F            int                    `json:"f"`
	M            int                    `json:"m"`
	Q            int                    `json:"q"`
	Seconds      float64                `json:"seconds"`
	RaftMillis   int                    `json:"raft_millis"`
	Judged       bool                   `json:"times_judged"`
	Faults       []FaultDone            `json:"faults"`
	HandoverMS   Spread                 `json:"handover_ms"` // from a leader's SIGTERM to the next acknowledgment, or 0
	LongestQuiet float64                `json:"longest_without_fault_seconds"`
	Skipped      map[string]string      `json:"skipped"`
	Sent         int                    `json:"sent"`
	PerSecond    float64                `json:"sent_per_second"`
	ByAction     map[string]int         `json:"by_action"`
	Refused      map[string]int         `json:"refused"`
	Ambiguous    int                    `json:"ambiguous"`
	Retried      int                    `json:"retried"`
	Reads        int                    `json:"linearizable_reads"`
	History      string                 `json:"history"`      // Ok, Illegal, Unknown
	Unremembered int                    `json:"unremembered"` // texts older than sixteen that a node's own history lacks
	Outflows     map[string]int         `json:"outflows"`     // by state
	Compared     int                    `json:"heads_compared"`
	Custody      map[string]string      `json:"custody"`     // by pool, read from the chains
	Liabilities  map[string]string      `json:"liabilities"` // likewise, of the ledger
	Processes    map[string]ProcessSize `json:"processes"`
	Breaches     []string               `json:"breaches"`
	Unjudged     []string               `json:"unjudged,omitempty"` // the medians that had too few samples, as sentences
}

// ProcessSize of a node at the begin and at the end.
type ProcessSize struct {
	FDs    [2]int     `json:"fds"`
	RSSMiB [2]float64 `json:"rss_mib"`
}

// FaultDone is the outcome of a fault in the report.
type FaultDone struct {
	Kind      string  `json:"kind"`
	Target    string  `json:"target"`
	WasLeader bool    `json:"was_leader"`
	Start     float64 `json:"start"` // seconds since the start of the load
	End       float64 `json:"end"`   // when the node answered again
	// Gap is the time in milliseconds from the fault until a request that was posted after it was acknowledged, or -1
	// if none was.
	Gap int64 `json:"first_ok_ms"`

	Begun time.Time `json:"-"`
}

func (f FaultDone) String() string {
	who := f.Target
	if f.WasLeader {
		who += " (leader)"
	}
	return fmt.Sprintf("%6.1fs %-9s %s", f.Start, f.Kind, who)
}
