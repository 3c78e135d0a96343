package secret

import (
	"errors"
	"net/url"
	"strings"
)

// Hide leaves of the address in a request's error scheme, host and port alone: rented ones have
// what opens them in the rest. It changes err, which must be as the request returned it: what
// wraps an error has its text already.
func Hide(err error) error {
	var u *url.Error
	if errors.As(err, &u) {
		u.URL = Host(u.URL)
	}
	return err
}

// Host is what may be shown of an address.
func Host(address string) string {
	u, err := url.Parse(address)
	// If a password contains / ? or #, the parser takes the credentials for the host.
	if err != nil || u.Host == "" || strings.Contains(u.EscapedPath()+u.RawQuery+u.EscapedFragment(), "@") {
		return "(no URL)"
	}
	return u.Scheme + "://" + u.Host
}
