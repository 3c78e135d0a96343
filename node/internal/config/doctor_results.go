package config

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"strings"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/redact"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// CheckResult is the outcome of one check of a Diagnosis. Its texts hold no secrets and no control characters.
type CheckResult struct {
	Name    string         `json:"name"`
	Status  chains.Verdict `json:"status"`
	Summary string         `json:"summary"`
	Error   string         `json:"error,omitempty"` // May quote the server.
	Advice  string         `json:"advice,omitempty"`
}

// Failed reports whether the node cannot do part of its work.
func (r CheckResult) Failed() bool { return r.Status == chains.Failed }

// Warns reports whether the node works around a problem.
func (r CheckResult) Warns() bool { return r.Status == chains.Warning }

// maxErrorBytes bounds how much of the report a server can write in one check.
const maxErrorBytes = 400

func checkResults(findings []chains.Finding, secrets redact.Secrets) []CheckResult {
	out := make([]CheckResult, len(findings))
	for i, f := range findings {
		r := CheckResult{Name: f.Check, Status: f.Verdict, Summary: f.Summary, Advice: f.Advice}
		if f.Err != nil {
			text := f.Err.Error()
			text = secrets.Redact(text[:min(len(text), maxErrorBytes)])
			r.Error = typed.Printable(strings.Join(strings.Fields(text), " "))
			if summary, advice := connectionProblem(f.Err); summary != "" {
				r.Summary, r.Advice = summary, advice
			}
		}
		out[i] = r
	}
	return out
}

// connectionProblem explains the errors that can end any call, whatever the check was about. The
// summary is empty for all others.
func connectionProblem(err error) (summary, advice string) {
	var (
		network     *chains.NetworkError
		certificate *tls.CertificateVerificationError
		record      tls.RecordHeaderError
		file        *fs.PathError
		socket      *net.OpError
		timeout     net.Error
	)
	switch {
	case errors.As(err, &network):
		return "the endpoint is on the wrong network", "Set url to an endpoint of the network that the genesis names."
	case errors.Is(err, chains.ErrRateLimited):
		return "the endpoint's rate limit is too low", "Raise the limit, or use another endpoint."
	case errors.Is(err, chains.ErrCredentials):
		return "the endpoint rejected the credentials", "Check user and password, cookie_file, or the key in url."
	case errors.As(err, &certificate):
		return "the TLS certificate is not valid",
			"Check the host name, this machine's clock, and that this machine trusts the certificate's issuer."
	case errors.As(err, &record), errors.Is(err, http.ErrSchemeMismatch):
		return "the server does not use TLS on this port", "Check the port, and whether the URL should start with http://."
	case errors.As(err, &file):
		return "the cookie file cannot be read", "Check cookie_file, and run this command as the node's user."
	case errors.Is(err, context.Canceled):
		return "the check was interrupted", ""
	case errors.As(err, &timeout) && timeout.Timeout():
		return "the server did not respond in time", "Check the server's load and the network path to it."
	case errors.As(err, &socket) && socket.Op == "remote error":
		return "the server ended the TLS handshake", "Check that the server supports TLS 1.2 or later and needs no client certificate."
	case errors.As(err, &socket):
		return "the server is unreachable", "Check the host and port, that the server is running, and any firewall."
	}
	return "", ""
}
