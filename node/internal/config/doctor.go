package config

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/redact"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/coffer-network/coffer/node/venues"
)

// Diagnosis is what Diagnose found out about one endpoint of a chain, or about the price venues.
type Diagnosis struct {
	Subject string        `json:"subject"`       // The name of a chain, or "prices".
	URL     string        `json:"url,omitempty"` // Only the scheme, host and port.
	Checks  []CheckResult `json:"checks"`
}

// Diagnose tests every configured chain endpoint and price venue without changing anything, and
// returns the results in the order of node.toml. It opens neither the keystore nor the database, so
// it works beside a running node. A check that ctx interrupts has failed.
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
		symbols = append(symbols, a.Symbol)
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
