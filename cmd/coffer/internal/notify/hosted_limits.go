package notify

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	subscriptionsPerRecipient = 10
	// subscriptionsPerAccount is guaranteed to every account on each channel. An account can have more until the
	// channel has that many for the whole capacity. A fixed maximum would let strangers take a borrower's places.
	subscriptionsPerAccount = 5
	// maxAllowanceKeys exceeds the number of recipients that the total of confirmations admits in a day.
	maxAllowanceKeys = 16_384
)

// refusal is an answer to a subscriber. The app has its own words for each code.
type refusal struct {
	status int
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

var (
	refuseMalformed    = &refusal{http.StatusBadRequest, "MALFORMED", "The email address or the loan ID is not valid."}
	refuseLink         = &refusal{http.StatusNotFound, "BAD_LINK", "This link is incomplete or has expired."}
	refuseNotOpen      = &refusal{http.StatusNotFound, "NOT_OPEN", "This loan does not exist or has ended."}
	refuseTooOften     = &refusal{http.StatusTooManyRequests, "TOO_OFTEN", "There were too many requests. Try again in an hour."}
	refuseAlreadySent  = &refusal{http.StatusTooManyRequests, "ALREADY_SENT", "Open the link in the latest confirmation email, and enter this loan's ID there."}
	refuseTooManyLoans = &refusal{http.StatusConflict, "TOO_MANY_LOANS", fmt.Sprintf("You already follow %d loans. Unsubscribe first.", subscriptionsPerRecipient)}
	refuseFull         = &refusal{http.StatusServiceUnavailable, "FULL", "This notifier is full, so it cannot warn you about this loan."}
	refuseNoDebt       = &refusal{http.StatusServiceUnavailable, "NO_DEBT", "This notifier has room only for loans with debt. Subscribe once your loan is paid out."}
	refuseUnavailable  = &refusal{http.StatusServiceUnavailable, "UNAVAILABLE", "The notifier cannot do this now. Try again later."}
)

// limits bound what strangers can make the service do. None of them applies to warnings or to unsubscribing.
type limits struct {
	callers, mailboxes *allowance    // confirmation emails
	confirmations      *rate.Limiter // the same in total
	attempts           *allowance    // to subscribe, by mailbox or chat
	chats              *allowance    // replies of the bot
	replies            *rate.Limiter // the same in total
	lookups            *rate.Limiter // Each costs a node two requests, and possibly a new stream.
}

func newLimits() limits {
	return limits{
		callers:       &allowance{burst: 10, every: time.Hour},
		mailboxes:     &allowance{burst: 3, every: confirmWithin / 3}, // A refused recipient thus has a valid link.
		confirmations: rate.NewLimiter(rate.Every(time.Hour/300), 300),
		attempts:      &allowance{burst: 2 * subscriptionsPerRecipient, every: time.Hour},
		chats:         &allowance{burst: 5, every: time.Minute},
		replies:       rate.NewLimiter(3, 10),
		lookups:       rate.NewLimiter(2, 20),
	}
}

// allowance gives each key a burst of uses, and then one in each period.
type allowance struct {
	burst int
	every time.Duration

	mu       sync.Mutex
	restored map[string]time.Time // when the key has its whole burst again
}

func (a *allowance) take(key string, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	used := max(0, a.restored[key].Sub(now)) + a.every
	if used > time.Duration(a.burst)*a.every {
		return false
	}
	if len(a.restored) >= maxAllowanceKeys {
		maps.DeleteFunc(a.restored, func(_ string, at time.Time) bool { return at.Before(now) })
		// Refusing new keys would lock everybody out, so arbitrary ones are forgotten instead.
		maps.DeleteFunc(a.restored, func(string, time.Time) bool { return len(a.restored) > maxAllowanceKeys*3/4 })
	}
	if a.restored == nil {
		a.restored = map[string]time.Time{}
	}
	a.restored[key] = now.Add(used)
	return true
}

// refund undoes a successful take.
func (a *allowance) refund(key string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.restored[key] = a.restored[key].Add(-a.every)
}

// mailbox is the same for the spellings of a lowercase address that usually reach one person.
func (r recipient) mailbox() string {
	local, domain, _ := strings.Cut(r.Address, "@")
	local, _, _ = strings.Cut(local, "+")
	if domain == "gmail.com" || domain == "googlemail.com" {
		local, domain = strings.ReplaceAll(local, ".", ""), "gmail.com"
	}
	return local + "@" + domain
}

// callerOf returns the IPv4 address or the IPv6 /48 that a request counts against. X-Forwarded-For is believed
// only from a local peer, and only for the entries that the operator's own proxies have appended.
func callerOf(r *http.Request, proxyHops int) string {
	caller := parseIP(r.RemoteAddr)
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	if (caller.IsLoopback() || caller.IsPrivate()) && proxyHops > 0 && proxyHops <= len(hops) {
		if forwarded := parseIP(strings.TrimSpace(hops[len(hops)-proxyHops])); forwarded.IsValid() {
			caller = forwarded
		}
	}
	return netip.PrefixFrom(caller, min(48, caller.BitLen())).Masked().String()
}

// parseIP reads an address with or without a port. It returns the zero address for anything else.
func parseIP(text string) netip.Addr {
	if a, err := netip.ParseAddrPort(text); err == nil {
		return a.Addr().Unmap()
	}
	a, _ := netip.ParseAddr(strings.Trim(text, "[]"))
	return a.Unmap()
}
