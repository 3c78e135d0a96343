package client

import (
	"net/http"
	"strconv"
	"unicode"
	"unicode/utf8"
)

// Amounts are decimal strings in base units, ratios are in bps, times are the
// ledger's unless they stand under "local".

// Meta is in every answer.
type Meta struct {
	AsOf uint64 `json:"asOf" doc:"The log index of the state that this response shows."`
}

// SetAsOf stamps an answer, unless it already shows a later log index.
func (m *Meta) SetAsOf(height uint64) { m.AsOf = max(m.AsOf, height) }

// Problem is a refusal or failure (RFC 9457).
type Problem struct {
	Meta
	Type      string `json:"type,omitempty"`
	Title     string `json:"title"`
	Status    int    `json:"status"`
	Detail    string `json:"detail,omitempty" doc:"What happened and what to do."`
	Code      string `json:"code" doc:"A stable code that identifies the error."`
	Retryable bool   `json:"retryable" doc:"True if you can repeat the call, with the same signed message if it had one."`
	RequestID string `json:"requestId" doc:"The request ID (the SHA-256 hash of the signed message), or a random ID for this call."`
	Limit     string `json:"limit,omitempty" doc:"The limit that caused the rejection."`
	Found     string `json:"found,omitempty" doc:"The value that was compared with limit, in the same unit."`
	Accepted  string `json:"accepted,omitempty" doc:"A sentence that says what would be accepted instead, with amounts in whole coins."`
	Pool      string `json:"pool,omitempty"`
	LogIndex  uint64 `json:"logIndex,omitempty" doc:"The log index at which the ledger rejected the request. Absent if the request did not enter the log."`
	After     int    `json:"retryAfter,omitempty" doc:"The number of seconds to wait, as in the Retry-After header."`
}

func (p *Problem) Error() string {
	s := p.Code
	if p.Detail != "" {
		s += ": " + p.Detail
	}
	switch {
	case p.Accepted != "":
		first, size := utf8.DecodeRuneInString(p.Accepted)
		return s + ". " + string(unicode.ToUpper(first)) + p.Accepted[size:]
	case p.Limit != "" && p.Found != "":
		return s + " (limit " + p.Limit + ", found " + p.Found + ")"
	case p.Limit != "":
		return s + " (limit " + p.Limit + ")"
	case p.Found != "":
		return s + " (found " + p.Found + ")"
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
	Kind    string `json:"kind" enum:"account,address,wallet,inflow,outflow,request,member,liquidation,ignored,loan,escrow" doc:"The type of the result. A loan is a simple loan of a wallet that has no other account. An escrow is an escrow loan, found by such a wallet, or by its address, a coin or its collection. An inflow is a deposit and an outflow is a payout. ignored is a transaction that reached a deposit address but will not be credited."`
	ID      string `json:"id"`
	Account string `json:"account,omitempty" doc:"The account that the result belongs to. Absent if it belongs to the cluster."`
	Chain   string `json:"chain,omitempty"`
	Purpose string `json:"purpose,omitempty"`
	Detail  string `json:"detail,omitempty" doc:"Why an ignored transaction is not credited."`
	Wallet  string `json:"wallet,omitempty" doc:"The wallet that signed a loan, in CAIP-10 form."`
	Retired bool   `json:"retired,omitempty" doc:"True if the address belongs to keys that a key rotation has replaced. Send nothing more to it."`
}

// Probe answers healthz and readyz.
type Probe struct {
	Meta
	OK     bool     `json:"ok"`
	Reason []string `json:"reason,omitempty" doc:"Not used. A failed check returns a problem document with the reason."`
}
