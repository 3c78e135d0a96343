// Package probe runs the checks with which an adapter implements chains.Diagnoser.
package probe

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/bounded"
)

// Run collects the findings about one endpoint. Its checks run one after the other, as the calls
// of a follower do.
type Run struct {
	ctx      context.Context
	meter    *meter
	findings []chains.Finding
	stopped  bool
}

// Start begins a run by checking that the endpoint is reachable and on the right network. If it is
// not, all further checks are skipped. The run counts the requests of client from then on.
func Start(ctx context.Context, client *http.Client, reach func(context.Context) error) *Run {
	r := &Run{ctx: ctx, meter: &meter{next: client.Transport}}
	client.Transport = r.meter
	r.stopped = !r.Check("network", func() chains.Finding {
		if err := reach(ctx); err != nil {
			return Fail(err, "Check the url of this chain in node.toml, and that the chain node is running.", "the endpoint cannot be used")
		}
		return Pass("reachable and on the correct network")
	})
	return r
}

// Check runs one check unless the run has stopped, and reports whether it ran and did not fail.
func (r *Run) Check(name string, check func() chains.Finding) bool {
	if r.stopped {
		return false
	}
	var f chains.Finding
	if err := bounded.Run(func() error { f = check(); return nil }); err != nil {
		f = Result(err, "")
	}
	f.Check = name
	if len(r.findings) > 0 && errors.Is(f.Err, chains.ErrCredentials) {
		// The first check passed with the same credentials, so it is this request that is forbidden.
		f.Err = errors.New(f.Err.Error())
	}
	switch {
	case f.Verdict == chains.Passed:
	case r.ctx.Err() != nil:
		r.stopped = true
		f.Verdict, f.Err = chains.Failed, r.ctx.Err()
	case f.Err != nil && throttled.MatchString(f.Err.Error()):
		r.meter.limited.CompareAndSwap(0, 1) // The meter cannot see a rejection that has status 200.
		f.Err = fmt.Errorf("%w: %w", chains.ErrRateLimited, f.Err)
	case f.Err != nil && missing.MatchString(f.Err.Error()):
		f.Summary, f.Advice = missingSummary, missingAdvice
	}
	r.findings = append(r.findings, f)
	return f.Verdict != chains.Failed
}

// Findings ends the run with a check of how often the endpoint applied its rate limit.
func (r *Run) Findings() []chains.Finding {
	r.Check("rate limit", func() chains.Finding {
		requests, limited := r.meter.requests.Load(), r.meter.limited.Load()
		if limited > 0 {
			return Warn(nil, "The node waits and retries, which delays deposits and payouts. Raise the limit.",
				"the endpoint delayed or rejected %d of %d requests", limited, requests)
		}
		return Pass("not reached by %d requests in a row", requests)
	})
	return r.findings
}

// Pass returns the finding of a check that passed.
func Pass(format string, args ...any) chains.Finding {
	return chains.Finding{Verdict: chains.Passed, Summary: fmt.Sprintf(format, args...)}
}

// Warn returns the finding of a problem that the adapter works around. The error may be nil.
func Warn(err error, advice, format string, args ...any) chains.Finding {
	return chains.Finding{Verdict: chains.Warning, Summary: fmt.Sprintf(format, args...), Advice: advice, Err: err}
}

// Fail returns the finding of a problem that stops part of the adapter's work. The error may be nil.
func Fail(err error, advice, format string, args ...any) chains.Finding {
	return chains.Finding{Verdict: chains.Failed, Summary: fmt.Sprintf(format, args...), Advice: advice, Err: err}
}

// Advice that several adapters give.
const (
	Replace = "Update the chain node, or use another endpoint."
	Sync    = "Wait until the chain node has caught up. Check its peers and this machine's clock."
)

const (
	missingSummary = "a method that Coffer needs is missing or not permitted"
	missingAdvice  = "Enable the method on the chain node and in any proxy, or use a provider that offers it."
)

// Result is the finding of a check that only needs its calls to succeed.
func Result(err error, format string, args ...any) chains.Finding {
	if Missing(err) {
		return Fail(err, missingAdvice, missingSummary)
	}
	if errors.Is(err, chains.ErrBlockFormat) {
		return Fail(err, "If the network has had a hard fork, upgrade Coffer. Otherwise use another endpoint.", "a block cannot be verified")
	}
	if err != nil {
		return Fail(err, Replace, "a call failed, or its response cannot be decoded")
	}
	return Pass(format, args...)
}

// Named puts the method into the error of a client that leaves it out.
func Named(method string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", method, err)
}

// Broadcast judges the response to bytes that are not a transaction. rejected indicates whether the chain
// node itself refused to decode them, which shows that real transactions would reach it.
func Broadcast(err error, rejected bool) chains.Finding {
	switch {
	case err == nil:
		return Fail(nil, Replace, "the endpoint accepted bytes that are not a transaction")
	case Missing(err):
		return Result(err, "")
	case !rejected:
		return Fail(err, "Allow the endpoint to broadcast transactions.", "transactions may not reach the chain node")
	}
	return Pass("available: it rejected an invalid transaction")
}

// Limit checks that the endpoint accepts want items in one request. A lower limit is a warning,
// because the adapters then ask for less at a time.
func Limit(want int, items string, try func(n int) error) chains.Finding {
	var refusal error
	for n := want; n > 0; n /= 2 {
		err := try(n)
		switch {
		case err == nil && n == want:
			return Pass("accepts %d %s", n, items)
		case err == nil:
			return Warn(refusal, fmt.Sprintf("The node needs more requests as a result. Raise the limit to %d.", want),
				"accepts %d %s, but not %d", n, items, want)
		}
		refusal = err
	}
	return Result(refusal, "")
}

// Age judges how old the endpoint's newest block or certificate is. One from the future passes,
// because development chains run ahead of the clock.
func Age(what string, made, now time.Time, warn, fail time.Duration) chains.Finding {
	age := max(now.Sub(made), 0).Round(time.Second)
	switch {
	case age > fail:
		return Fail(nil, Sync, "the chain node lags: its newest %s is %s old", what, age)
	case age > warn:
		return Warn(nil, Sync, "the chain node may lag: its newest %s is %s old", what, age)
	}
	return Pass("the newest %s is %s old", what, age)
}

// throttled matches how the adapters' clients and providers describe a rate limit.
var throttled = regexp.MustCompile(`(?i)rate.?limit|too many requests|(status|error) (429|-32429)\b`)

// missing matches the JSON-RPC code for an unknown method, and the words in which chain nodes,
// proxies and canisters refuse one.
var missing = regexp.MustCompile(`(?i)-32601|unsupported method|no (query|update) method|` +
	`method.{0,60}(not (found|exist|available|allowed|supported|permitted|whitelisted)|unsupported|disabled)`)

// Missing reports whether the endpoint refuses the method, whatever its arguments are. Bitcoin Core
// and many proxies do so with HTTP status 403.
func Missing(err error) bool {
	return err != nil && (errors.Is(err, chains.ErrCredentials) || missing.MatchString(err.Error()))
}
