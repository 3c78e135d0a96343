package solana

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// limitLasts is how long the client keeps to a limit that it has learned. An endpoint does not say
// in a standard way why it refuses a call, so a passing fault can look like a limit.
const limitLasts = 10 * time.Minute

// errTooLarge means that a response exceeded maxAnswer.
var errTooLarge = fmt.Errorf("more than %d bytes", maxAnswer)

// pageLimit is how many entries an endpoint accepts in one call of a method. Providers set lower
// limits than Agave does. The zero value knows of no limit.
type pageLimit struct{ learned atomic.Pointer[learnedLimit] }

type learnedLimit struct {
	entries int
	until   time.Time
}

// fetch calls ask for up to want entries, and halves their number for as long as the endpoint
// refuses the call or its response is too large. It returns the number with which ask succeeded.
// The first refusal may be a passing fault, so that call is repeated unchanged.
func (l *pageLimit) fetch(want int, ask func(entries int) error) (int, error) {
	if known := l.learned.Load(); known != nil && time.Now().Before(known.until) {
		want = min(want, known.entries)
	}
	for refused := false; ; want /= 2 {
		err := ask(want)
		if !refused && want > 1 && mayBeLimit(err) {
			err = ask(want)
		}
		switch {
		case err == nil:
			if refused {
				l.learned.Store(&learnedLimit{want, time.Now().Add(limitLasts)})
			}
			return want, nil
		case want == 1:
			return 0, err
		case errors.Is(err, errTooLarge):
			// The size depends on the memos at one address, so it says nothing about other calls.
		case mayBeLimit(err):
			refused = true
		default:
			return 0, err
		}
	}
}

// mayBeLimit reports whether the endpoint may have refused a call because of its size.
func mayBeLimit(err error) bool {
	return asRPC(err) && !refusedWith(err, codeNoMethod, codeInternal, codeNoHistory, codeNoStorage)
}
