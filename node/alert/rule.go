package alert

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/webhook"
	"github.com/coffer-network/coffer/node/loopback"
	secrets "github.com/coffer-network/coffer/node/secret"
)

// MaxRules bounds what one operator watches: each has a goroutine and a queue.
const MaxRules = 64

// Kinds of rules.
const (
	HealthBelow     = "health-below"     // account; threshold: health factor, "1.20". With "*", each account: at most "1"
	PriceBelow      = "price-below"      // asset; threshold: USD, "50000"
	PriceAbove      = "price-above"      // asset
	RateAbove       = "rate-above"       // pool; threshold: borrow rate a year in percent, "12.5"
	DepositCredited = "deposit-credited" // account or "*"
	OutflowSent     = "outflow-sent"     // account or "*"
)

// Rule is one line of an operator's node.toml:
//
//	[[alerts]]
//	account = "5f0c9a1e7b3d2c445f0c9a1e7b3d2c44"
//	kind = "health-below"
//	threshold = "1.20"
//	url = "https://example.org/hook"
//	secret_file = "/etc/coffer/hook.secret"
type Rule struct {
	Account   string `toml:"account,omitempty"`   // id, or "*" for all
	Asset     string `toml:"asset,omitempty"`     // id of an asset or pool
	Kind      string `toml:"kind"`                //
	Threshold string `toml:"threshold,omitempty"` // decimal
	URL       string `toml:"url"`                 // https, or http on loopback
	Secret    string `toml:"secret_file"`         // readable by its owner alone; at least 16 bytes
}

// hysteresis: a rule that fired fires again only after the value was 2 % on the
// good side of its threshold.
const hysteresisPercent = 2

// Validate checks rules against the assets in force.
func Validate(rules []Rule, l ledger.Listing) error {
	if len(rules) > MaxRules {
		return fmt.Errorf("%d alert rules are configured, but the limit is %d", len(rules), MaxRules)
	}
	for i, r := range rules {
		if _, err := compile(r, l); err != nil {
			return fmt.Errorf("alert rule %d (%s): %w", i+1, r.Kind, err)
		}
	}
	return nil
}

// compiled is a rule with its threshold in the ledger's units.
type compiled struct {
	Rule
	limit  fixed.Int // WAD, USD · 10⁸, or RAY
	rearm  fixed.Int
	above  bool
	secret []byte // for Coffer-Signature
	key    []byte // for Standard Webhooks
}

func compile(r Rule, l ledger.Listing) (compiled, error) {
	c := compiled{Rule: r}
	digits := 0
	switch r.Kind {
	case HealthBelow:
		if r.Account != "*" && len(r.Account) != 32 {
			return c, errors.New(`account must be an account id or "*"`)
		}
		digits = 18
	case PriceBelow, PriceAbove:
		if _, ok := l.Asset(r.Asset); !ok {
			return c, fmt.Errorf("unknown asset %q", r.Asset)
		}
		digits, c.above = 8, r.Kind == PriceAbove
	case RateAbove:
		if _, ok := l.Asset(r.Asset); !ok {
			return c, fmt.Errorf("unknown pool %q", r.Asset)
		}
		digits, c.above = 25, true // percent of RAY
	case DepositCredited, OutflowSent:
		if r.Account != "*" && len(r.Account) != 32 {
			return c, errors.New(`account must be an account id or "*"`)
		}
		if r.Threshold != "" {
			return c, errors.New("this kind of rule takes no threshold")
		}
	default:
		return c, fmt.Errorf("unknown kind: expected one of %s", strings.Join([]string{HealthBelow, PriceBelow, PriceAbove, RateAbove, DepositCredited, OutflowSent}, ", "))
	}
	if digits > 0 {
		var err error
		if c.limit, err = scaled(r.Threshold, digits); err != nil || c.limit.IsZero() {
			return c, fmt.Errorf("threshold %q must be a number above 0, such as 1.2", r.Threshold)
		}
		if r.Kind == HealthBelow && r.Account == "*" && fixed.Wad.Less(c.limit) {
			// All accounts are a million: the ledger finds those below 1, and nobody weighs the rest.
			return c, fmt.Errorf("threshold %s is too high: a rule for all accounts needs a threshold of at most 1", r.Threshold)
		}
		toward := uint64(100 + hysteresisPercent)
		if c.above {
			toward = 100 - hysteresisPercent
		}
		if c.rearm, err = fixed.MulDivFloor(c.limit, fixed.New(toward), fixed.New(100)); err != nil {
			return c, fmt.Errorf("threshold %q: too large", r.Threshold)
		}
	}
	if err := checkURL(r.URL); err != nil {
		return c, err
	}
	var err error
	if c.secret, err = readSecret(r.Secret); err != nil {
		return c, err
	}
	if c.key, err = webhook.Key(string(c.secret)); err != nil {
		c.key = c.secret // Any text is a valid secret here, even one that only begins like an encoded key.
	}
	return c, nil
}

// scaled reads a decimal with so many digits behind the point.
func scaled(text string, digits int) (fixed.Int, error) {
	whole, fraction, _ := strings.Cut(text, ".")
	if whole == "" || len(fraction) > digits || len(whole) > 20 {
		return fixed.Int{}, errors.New("not a decimal")
	}
	n := strings.TrimLeft(whole+fraction+strings.Repeat("0", digits-len(fraction)), "0")
	return fixed.Parse(cmp.Or(n, "0"))
}

// checkURL: figures travel encrypted, or not beyond this machine.
func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil {
		return errors.New("url must have the form https://host/path")
	}
	switch {
	case u.Scheme == "https":
	case u.Scheme == "http" && loopback.Is(u.Hostname()):
	default:
		return fmt.Errorf("url %s must use https, or http on a loopback address", secrets.Host(text))
	}
	return nil
}

func readSecret(name string) ([]byte, error) {
	b, err := secrets.Read(name)
	if err != nil {
		return nil, fmt.Errorf("secret_file: %w", err)
	}
	if b, err = typed.UTF8(b); err != nil {
		return nil, fmt.Errorf("secret_file %s: %w", name, err)
	}
	b = []byte(strings.TrimSpace(string(b)))
	if len(b) < 16 || len(b) > 1024 {
		return nil, fmt.Errorf("secret_file %s must contain 16 to 1024 bytes", name)
	}
	return b, nil
}
