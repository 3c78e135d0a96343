package client

import (
	"net/http"
	"strconv"
)

// Amounts are decimal strings in base units, ratios are in bps, times are the
// ledger's unless they stand under "local".

// Meta is in every answer.
type Meta struct {
	AsOf uint64 `json:"asOf" doc:"LogIndex that this answer shows"`
}

// SetAsOf stamps an answer.
func (m *Meta) SetAsOf(height uint64) { m.AsOf = height }

// Problem is a refusal or failure (RFC 9457).
type Problem struct {
	Meta
	Type      string `json:"type,omitempty"`
	Title     string `json:"title"`
	Status    int    `json:"status"`
	Detail    string `json:"detail,omitempty" doc:"what happened and what to do"`
	Code      string `json:"code" doc:"stable name of the refusal"`
	Retryable bool   `json:"retryable" doc:"the same text may be sent again"`
	RequestID string `json:"requestId" doc:"SHA-256 of the request text, or of this call"`
	Limit     string `json:"limit,omitempty" doc:"the bound that was hit"`
	Found     string `json:"found,omitempty" doc:"what was found against it"`
	Accepted  string `json:"accepted,omitempty" doc:"what would be accepted, in words and whole coins"`
	Pool      string `json:"pool,omitempty"`
	LogIndex  uint64 `json:"logIndex,omitempty" doc:"that applied the refused request; absent: nothing was logged"`
	After     int    `json:"retryAfter,omitempty" doc:"seconds to wait, as in Retry-After"`
}

func (p *Problem) Error() string {
	s := p.Code
	if p.Detail != "" {
		s += ": " + p.Detail
	}
	if p.Accepted != "" {
		return s + ". Accepted would be " + p.Accepted
	}
	if p.Limit != "" || p.Found != "" {
		s += " (limit " + orNone(p.Limit) + ", found " + orNone(p.Found) + ")"
	}
	return s
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

// GetStatus is the HTTP status.
func (p *Problem) GetStatus() int { return p.Status }

// GetHeaders are the headers that go with it.
func (p *Problem) GetHeaders() http.Header {
	if p.After == 0 {
		return nil
	}
	return http.Header{"Retry-After": {strconv.Itoa(p.After)}}
}

// ContentType names the media type of problem documents.
func (p *Problem) ContentType(string) string { return "application/problem+json" }

// Finds is what a search came to.
type Finds struct {
	Meta
	Finds []Find `json:"finds"`
}

// Find is one thing that a query stands for.
type Find struct {
	Kind    string `json:"kind" enum:"account,address,wallet,inflow,outflow,request,member,liquidation,ignored" doc:"ignored: a transaction that reached a deposit address and is never credited"`
	ID      string `json:"id"`
	Account string `json:"account,omitempty" doc:"whose it is; absent: the cluster's own"`
	Chain   string `json:"chain,omitempty"`
	Purpose string `json:"purpose,omitempty"`
	Detail  string `json:"detail,omitempty" doc:"why an ignored transaction is not credited"`
}

// Probe answers healthz and readyz.
type Probe struct {
	Meta
	OK     bool     `json:"ok"`
	Reason []string `json:"reason,omitempty"`
}
