package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/policy"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/secret"
)

// What a member checks beside the ledger's rules before it signs (spec: committee
// §5): the outflow caps from the payouts themselves, its operator's own limits,
// and its operator's screening. It refuses in the open, with the reason in the
// log for everybody. None of it can make a payment; all of it can hold one up.

// validatePolicy checks that limits are of assets and numbers, and that screening
// is asked over loopback or TLS.
func (c Config) validatePolicy(in ledger.Listing) error {
	for _, l := range c.Limits {
		if _, ok := in.Asset(l.Asset); !ok {
			return fmt.Errorf("limit: asset %q is not listed", l.Asset)
		}
		if l.Single == "" && l.Hour == "" && l.Day == "" {
			return fmt.Errorf("limit for %s: set at least one of single, hour and day", l.Asset)
		}
		for _, text := range []string{l.Single, l.Hour, l.Day} {
			if _, err := fixed.Parse(text); text != "" && err != nil {
				return fmt.Errorf("limit for %s: invalid amount %q: %w", l.Asset, text, err)
			}
		}
	}
	if c.Screen == "" {
		return nil
	}
	u, err := url.Parse(c.Screen)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return errors.New("screen must be an http or https URL")
	}
	if u.Scheme == "http" && !loopback.Is(u.Hostname()) {
		return fmt.Errorf("screen %s must use https or a loopback address", secret.Host(c.Screen))
	}
	return nil
}

// refuses says why this node does not sign an attempt that pays, and has it
// attested; empty: it signs. A cancel pays nobody and is always signed.
func (n *approver) refuses(ctx context.Context, v *ledger.State, j plan.Job) string {
	if j.Attempt.Cancels() {
		return ""
	}
	check, why := "", ""
	if err := v.CapsKept(j.Batch.ID); err != nil {
		check, why = "caps", err.Error()
	} else if why = policy.OverLimit(v, j.Batch, n.config().Limits); why != "" {
		check = "limit"
	} else if why = n.screener().AskPayouts(ctx, v, j.Batch); why != "" {
		check = "screening"
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if why == "" {
		delete(n.refusals, j.Key())
		return ""
	}
	why = worker.Printable(why)
	if n.refusals[j.Key()].Reason != why {
		n.log.Error("refusing to sign: an outflow cap, operator limit or screening check failed", slog.Uint64("batch", j.Batch.ID), slog.Uint64("attempt", j.Attempt.K), slog.String("why", why))
		n.metrics.SigningRefused(check)
	}
	n.refusals[j.Key()] = ledger.Refusal{Batch: j.Batch.ID, Attempt: j.Attempt.K, Reason: why}
	return why
}
