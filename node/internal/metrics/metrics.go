// Package metrics contains the Prometheus counters that a node's workers increment, and the gauges of
// consensus and of the signing processes. Package node computes the gauges of the ledger at each scrape.
package metrics

import (
	"errors"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/tss"
	"github.com/prometheus/client_golang/prometheus"
)

// Counters are the counters of one node. Each method records one event, and is safe for concurrent use.
type Counters struct {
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

// New registers the counters. signerChecks are the names under which the signer counts its refusals.
func New(r prometheus.Registerer, signerChecks ...string) *Counters {
	m := &Counters{
		refusals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_attestation_refusals_total", Help: "Attestations of this node that the ledger rejected, by code.",
		}, []string{"code"}),
		unsigned: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "coffer_signer_refusals_total", Help: "Attempts that this node refused to sign, by failed check: transaction, timely, chain, fence, collection, solvency, caps, limit or screening.",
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
			Name: "coffer_history_failures_total", Help: "Failed reads and writes of this node's account history and archive.",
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

// Begin creates the counters of chains and loops at zero. Prometheus does not see an increase in a
// counter that first appears at 1, so the first event of each kind would otherwise raise no alert.
func (m *Counters) Begin(chains, loops []string) {
	for _, c := range chains {
		for _, a := range broadcastAnswers {
			m.broadcasts.WithLabelValues(c, a)
		}
	}
	for _, l := range loops {
		m.loops.WithLabelValues(l)
	}
}

// BeginVenue creates the counters of a price venue, as Begin does.
func (m *Counters) BeginVenue(venue string) { m.venueFails.WithLabelValues(venue) }

// BeginPeer creates the counters of another member, as Begin does.
func (m *Counters) BeginPeer(peer string) {
	for _, strength := range []string{"proven", "suspected"} {
		for _, r := range tss.Reasons {
			m.blames.WithLabelValues(peer, strength, string(r))
		}
	}
}

// WatchConsensus registers the gauges of consensus. Each is zero while the cluster is healthy.
func WatchConsensus(r prometheus.Registerer, status func() consensus.Status) {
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

// WatchChildren registers the metrics of the child processes that run the signing sessions.
func WatchChildren(r prometheus.Registerer, stats func() tss.Stats) {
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

// LoopRestarted counts the restart of a stalled worker loop.
func (m *Counters) LoopRestarted(loop string) { m.loops.WithLabelValues(loop).Inc() }

// AttestationRejected counts an attestation of this node that the ledger rejected with code.
func (m *Counters) AttestationRejected(code string) { m.refusals.WithLabelValues(code).Inc() }

// SigningRefused counts an attempt that failed the named check of the signer.
func (m *Counters) SigningRefused(check string) { m.unsigned.WithLabelValues(check).Inc() }

// HistoryFailed counts a failed read or write of the account history.
func (m *Counters) HistoryFailed() { m.history.Inc() }

// Alert counts a webhook alert, whose outcome is sent, failed or dropped.
func (m *Counters) Alert(kind, outcome string) { m.alerts.WithLabelValues(kind, outcome).Inc() }

// Ignored counts a transfer that is not credited as a deposit. Its argument is the chain's name.
func (m *Counters) Ignored(chain string) { m.notCounted.WithLabelValues(chain).Inc() }

// LeaderChanged counts a change of the Raft leader.
func (m *Counters) LeaderChanged() { m.leaders.Inc() }

// Broadcast counts a broadcast by the chain node's response, which is err.
func (m *Counters) Broadcast(chain string, err error) {
	m.broadcasts.WithLabelValues(chain, answerOf(err)).Inc()
}

// VenueFailed counts a request to a price venue that returned no usable price.
func (m *Counters) VenueFailed(venue string) { m.venueFails.WithLabelValues(venue).Inc() }

// VenueAnswered records the time of a venue's latest usable price for a symbol.
func (m *Counters) VenueAnswered(venue, symbol string, at time.Time) {
	m.venueTimes.WithLabelValues(venue, symbol).Set(float64(at.UnixMilli()) / 1000)
}

// Priced records the time of an asset's latest median price.
func (m *Counters) Priced(asset string, at time.Time) {
	m.priceTimes.WithLabelValues(asset).Set(float64(at.UnixMilli()) / 1000)
}

// Blame counts a failed session against a member. strength is "proven" or "suspected".
func (m *Counters) Blame(member, strength, reason string) {
	m.blames.WithLabelValues(member, strength, reason).Inc()
}

// Session counts a signing session by its outcome, and records its duration if it succeeded.
func (m *Counters) Session(curve string, err error, took time.Duration) {
	outcome := "signed"
	if err != nil {
		outcome = "failed"
	} else {
		m.seconds.WithLabelValues(curve).Observe(took.Seconds())
	}
	m.sessions.WithLabelValues(curve, outcome).Inc()
}

// broadcastAnswers are the results of answerOf.
var broadcastAnswers = []string{"known", "anchor spent", "too cheap", "not reached", "refused"}

func answerOf(err error) string {
	switch {
	case err == nil:
		return "known"
	case errors.Is(err, chains.ErrAnchorSpent):
		return "anchor spent"
	case errors.Is(err, chains.ErrTooCheap):
		return "too cheap"
	case errors.Is(err, chains.ErrTransport):
		return "not reached"
	}
	return "refused"
}
