package config

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/redact"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/coffer-network/coffer/node/venues"
)

// Diagnosis holds the findings of Diagnose about one endpoint of a chain, the price venues or the journal.
type Diagnosis struct {
	Subject string        `json:"subject"`       // The name of a chain, "prices" or "journal".
	URL     string        `json:"url,omitempty"` // Only the scheme, host and port.
	Checks  []CheckResult `json:"checks"`
}

// Diagnose tests every configured chain endpoint and price venue without changing anything, and
// returns the results in the order of node.toml. It opens neither the keystore nor the database, so
// it works beside a running node. A check that ctx interrupts has failed. If there is a journal,
// Diagnose also writes and deletes a test object at its location.
func (c Config) Diagnose(ctx context.Context, g ledger.Genesis) ([]Diagnosis, error) {
	l, secrets := c.listing(g), c.secrets()
	client := venues.Client()
	defer client.CloseIdleConnections()
	vs, err := OpenVenues(c, client)
	if err != nil {
		return nil, err
	}
	out := make([]Diagnosis, len(c.Chains))
	var wg sync.WaitGroup
	for i, x := range c.Chains {
		wg.Go(func() {
			out[i] = Diagnosis{Subject: x.Name, URL: secret.Host(x.URL), Checks: checkResults(c.diagnoseChain(ctx, x, l), secrets)}
		})
	}
	prices := diagnosePrices(ctx, vs, l.Assets)
	wg.Wait()
	if len(prices) > 0 {
		out = append(out, Diagnosis{Subject: "prices", Checks: checkResults(prices, secrets)})
	}
	if c.BackupTo.Journal != "" {
		out = append(out, c.diagnoseJournal(ctx, g))
	}
	return out, nil
}

func (c Config) diagnoseChain(ctx context.Context, x ChainConfig, l ledger.Listing) []chains.Finding {
	if unlisted(l, x.Name) {
		return []chains.Finding{{
			Check: "network", Verdict: chains.Warning, Summary: "not checked, because the cluster does not list this chain yet",
			Advice: "Run this command again when the vote that lists the chain has taken effect.",
		}}
	}
	p, _ := l.Chain(x.Name)
	chain, err := newChain(x, p, l.Assets)
	doctor, ok := chain.(chains.Diagnoser)
	if err != nil || !ok {
		return []chains.Finding{{Check: "network", Verdict: chains.Failed, Summary: "this release cannot check the endpoint", Err: err}}
	}
	// A running node replaces this file in one step. Without it, the follower starts from the genesis.
	cursor, _ := os.ReadFile(filepath.Join(c.Dir, "cursor-"+x.Name))
	return doctor.Diagnose(ctx, cursor, time.Now())
}

// diagnosePrices asks for one round of prices as the oracle does. A venue that fails is a warning,
// and an asset with too few prices is a failure.
func diagnosePrices(ctx context.Context, vs []Venue, assets []ledger.AssetParam) []chains.Finding {
	var symbols []string
	for _, a := range assets {
		symbols = append(symbols, a.PriceSymbol())
	}
	symbols = slices.Compact(slices.Sorted(slices.Values(symbols)))
	findings, quoted := make([]chains.Finding, len(vs)), make([][]string, len(vs))
	var wg sync.WaitGroup
	for i, v := range vs {
		wg.Go(func() { quoted[i], findings[i] = diagnoseVenue(ctx, v, symbols) })
	}
	wg.Wait()
	for _, symbol := range symbols {
		n := 0
		for _, list := range quoted {
			if slices.Contains(list, symbol) {
				n++
			}
		}
		f := chains.Finding{Check: symbol, Verdict: chains.Passed, Summary: fmt.Sprintf("quoted by %d of the venues; %d are needed", n, MinVenues)}
		if n < MinVenues {
			f.Verdict, f.Advice = chains.Failed, "Fix the venues above, or add others under venues or prices in node.toml."
		}
		findings = append(findings, f)
	}
	return findings
}

// diagnoseVenue returns the symbols for which the venue has a valid price.
func diagnoseVenue(ctx context.Context, v Venue, symbols []string) (quoted []string, f chains.Finding) {
	f = chains.Finding{Check: v.Name(), Verdict: chains.Passed, Summary: "lists none of the cluster's assets"}
	v.Expect(symbols)
	round := time.Now()
	var failed []string
	for _, symbol := range symbols {
		switch _, err := v.Quote(ctx, symbol, round); {
		case err == nil:
			quoted = append(quoted, symbol)
			f.Summary = "quotes " + strings.Join(quoted, ", ")
		case !errors.Is(err, venues.ErrNotListed):
			failed, f.Err = append(failed, symbol), err
		}
	}
	if len(failed) > 0 {
		f.Verdict, f.Summary = chains.Warning, "no valid price for "+strings.Join(failed, ", ")
		f.Advice = "Check that the venue serves this machine, and that this machine's clock is correct."
	}
	return quoted, f
}

// secrets returns everything that the node sends to chain endpoints and price servers to identify itself.
func (c Config) secrets() (s redact.Secrets) {
	for _, x := range c.Chains {
		s.AddURL(x.URL)
		s.AddLogin(x.User, x.Password)
		if cookie, err := os.ReadFile(x.Cookie); err == nil {
			user, password, _ := strings.Cut(strings.TrimSpace(string(cookie)), ":")
			s.AddLogin(user, password)
		}
	}
	for _, address := range c.Prices {
		s.AddURL(strings.ReplaceAll(address, "{asset}", ""))
	}
	return s
}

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
