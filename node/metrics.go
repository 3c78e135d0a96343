package node

import (
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/tss"
	"github.com/prometheus/client_golang/prometheus"
)

// metrics are this node's own; the registerer is the caller's.
type metrics struct {
	refusals   *prometheus.CounterVec
	unsigned   *prometheus.CounterVec
	sessions   *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
	notCounted *prometheus.CounterVec
	broadcasts *prometheus.CounterVec
	history    prometheus.Counter
	venueFails *prometheus.CounterVec
	venueTimes *prometheus.GaugeVec
	priceTimes *prometheus.GaugeVec
	alerts     *prometheus.CounterVec
	loops      *prometheus.CounterVec
	leaders    prometheus.Counter
	blames     *prometheus.CounterVec
}

func newMetrics(r prometheus.Registerer) *metrics {
	m := &metrics{
		refusals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_attestation_refusals_total", Help: "Attestations of this node that the ledger rejected, by code.",
		}, []string{"code"}),
		unsigned: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_signer_refusals_total", Help: "Attempts that this node refused to sign, by failed check: transaction, timely, chain, fence, solvency, caps, limit or screening.",
		}, []string{"check"}),
		sessions: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_session_total", Help: "Signing sessions joined, by curve and outcome.",
		}, []string{"curve", "outcome"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "coffer_sign_seconds", Help: "Duration of signing sessions, in seconds.", Buckets: prometheus.ExponentialBuckets(0.05, 2, 12),
		}, []string{"curve"}),
		notCounted: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_inflow_ignored_total", Help: "Transfers to the cluster's addresses that do not count as deposits, by chain.",
		}, []string{"chain"}),
		broadcasts: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_broadcast_total", Help: "Broadcasts of signed transactions, by chain and by the chain node's response.",
		}, []string{"chain", "answer"}),
		history: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "coffer_history_failures_total", Help: "Failed reads and writes of this node's account history.",
		}),
		venueFails: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_venue_failures_total", Help: "Requests to a price venue that returned no usable price, by venue.",
		}, []string{"venue"}),
		venueTimes: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "coffer_venue_quote_timestamp_seconds", Help: "Unix time of a venue's latest usable price. Subtract it from time() to get the age.",
		}, []string{"venue", "symbol"}),
		priceTimes: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "coffer_price_timestamp_seconds", Help: "Unix time of this node's latest median price. Subtract it from time() to get the age.",
		}, []string{"asset"}),
		alerts: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_alert_total", Help: "Webhook alerts raised by this node's alert rules, by kind and outcome (sent, failed or dropped).",
		}, []string{"kind", "outcome"}),
		blames: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_session_culprits_total", Help: "Sessions that failed on this node, by the member at fault, strength of the evidence (proven or suspected) and reason.",
		}, []string{"peer", "strength", "reason"}),
		loops: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_loop_restarts_total", Help: "Worker loops that were restarted because they made no progress for a minute.",
		}, []string{"loop"}),
		leaders: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "coffer_leader_changes_total", Help: "Leader changes that this node has observed, sampled once a second.",
		}),
	}
	for _, c := range signerChecks {
		m.unsigned.WithLabelValues(c)
	}
	r.MustRegister(m.refusals, m.unsigned, m.sessions, m.seconds, m.notCounted, m.broadcasts, m.history,
		m.venueFails, m.venueTimes, m.priceTimes, m.alerts, m.blames, m.loops, m.leaders)
	return m
}

// begin has counters be there, at 0, before they count anything: to Prometheus a counter that
// appears at 1 has not increased, and the first event of each kind would wake nobody.
func (m *metrics) begin(chains, loops []string) {
	for _, c := range chains {
		for _, a := range broadcastAnswers {
			m.broadcasts.WithLabelValues(c, a)
		}
	}
	for _, l := range loops {
		m.loops.WithLabelValues(l)
	}
}

// asks is begin for what is counted of a price venue.
func (m *metrics) asks(venue string) { m.venueFails.WithLabelValues(venue) }

// meet is begin for what is counted of each other member.
func (m *metrics) meet(peer string) {
	for _, strength := range []string{"proven", "suspected"} {
		for _, r := range tss.Reasons {
			m.blames.WithLabelValues(peer, strength, string(r))
		}
	}
}

// watchConsensus shows what an operator must be woken for: each of these is 0
// while all is well.
func watchConsensus(r prometheus.Registerer, status func() consensus.Status) {
	gauge := func(name, help string, value func(consensus.Status) float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value(status()) }))
	}
	gauge("coffer_complaints", "Members that currently have a complaint against the leader.", func(s consensus.Status) float64 { return float64(len(s.Complaints)) })
	gauge("coffer_shunned_members", "Members that this node currently rejects as leader. It refuses their Raft streams and votes.", func(s consensus.Status) float64 { return float64(len(s.Shunned)) })
	gauge("coffer_leaders_proved", "Members for which this node holds proof that, as leader, they signed two different entries for one position in the Raft log.",
		func(s consensus.Status) float64 { return float64(len(s.Proofs)) })
	gauge("coffer_forked_height", "Latest height at which more than f members have a different history or ledger state than this node.",
		func(s consensus.Status) float64 { return float64(s.Forked) })
	gauge("coffer_unproven_height", "Height of a snapshot received from another member that is not verified yet. Until it is, this node does not approve or sign.",
		func(s consensus.Status) float64 { return float64(s.Unproven) })
	gauge("coffer_contradicted_height", "Height of a persisted approval that contradicts this node's history. The node does not approve or sign until other members certify its history above that height.",
		func(s consensus.Status) float64 { return float64(s.Contradicted) })
	gauge("coffer_snapshots_failed", "Snapshots that this node failed to write or read back since its last successful one. The log is not compacted until one succeeds.",
		func(s consensus.Status) float64 { return float64(s.SnapshotFailures) })
}

// watchChildren exports the child processes that sessions run in.
func watchChildren(r prometheus.Registerer, stats func() tss.Stats) {
	r.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coffer_session_children", Help: "Child processes of signing sessions, idle ones included.",
		}, func() float64 { return float64(stats().Children.Alive) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coffer_session_children_started_total", Help: "Child processes started for signing sessions.",
		}, func() float64 { return float64(stats().Children.Started) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coffer_session_children_died_total", Help: "Child processes that exited unexpectedly, because a malformed message passed validation or memory ran out.",
		}, func() float64 { return float64(stats().Children.Died) }),
	)
}

func (m *metrics) loopRestarted(loop string)      { m.loops.WithLabelValues(loop).Inc() }
func (m *metrics) refused(code string)            { m.refusals.WithLabelValues(code).Inc() }
func (m *metrics) unsignedFor(check string)       { m.unsigned.WithLabelValues(check).Inc() }
func (m *metrics) historyFailed()                 { m.history.Inc() }
func (m *metrics) alert(kind, outcome string)     { m.alerts.WithLabelValues(kind, outcome).Inc() }
func (m *metrics) ignored(reason string)          { m.notCounted.WithLabelValues(reason).Inc() }
func (m *metrics) broadcast(chain, answer string) { m.broadcasts.WithLabelValues(chain, answer).Inc() }

func (m *metrics) venueFailed(venue string) { m.venueFails.WithLabelValues(venue).Inc() }
func (m *metrics) venueAnswered(venue, symbol string, at time.Time) {
	m.venueTimes.WithLabelValues(venue, symbol).Set(float64(at.UnixMilli()) / 1000)
}
func (m *metrics) priced(asset string, at time.Time) {
	m.priceTimes.WithLabelValues(asset).Set(float64(at.UnixMilli()) / 1000)
}

func (m *metrics) blame(member, strength, reason string) {
	m.blames.WithLabelValues(member, strength, reason).Inc()
}

func (m *metrics) session(curve string, err error, took time.Duration) {
	outcome := "signed"
	if err != nil {
		outcome = "failed"
	} else {
		m.seconds.WithLabelValues(curve).Observe(took.Seconds())
	}
	m.sessions.WithLabelValues(curve, outcome).Inc()
}
