package chains

import (
	"context"
	"errors"
	"time"
)

// Diagnoser is a Chain that can test whether its endpoint serves everything that it needs.
type Diagnoser interface {
	// Diagnose makes every kind of call that the adapter uses, and changes nothing on the chain.
	// The cursor is the follower's saved position, or empty before its first step. The age of the
	// newest block is measured from now. Call it on a new adapter that is used for nothing else.
	Diagnose(ctx context.Context, c Cursor, now time.Time) []Finding
}

// Verdict is the result of one check of an endpoint.
type Verdict string

const (
	Passed  Verdict = "ok"
	Warning Verdict = "warning" // The adapter works, but more slowly or with less margin.
	Failed  Verdict = "failed"  // The adapter cannot do part of its work.
)

// Finding is the outcome of one check of an endpoint.
type Finding struct {
	Check   string
	Verdict Verdict
	Summary string // What was found. It contains no text from the endpoint.
	Advice  string // What the operator can do about it. It contains no text from the endpoint.
	Err     error  // The failed call, if any. Its text is untrusted and may repeat credentials.
}

// ErrRateLimited marks the error of a Finding whose call the endpoint rejected as too frequent.
var ErrRateLimited = errors.New("the rate limit was exceeded")
