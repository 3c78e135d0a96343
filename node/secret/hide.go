package secret

import (
	"errors"
	"net/url"
	"strings"
)

// Hide reduces the URL in a request's error to its scheme, host and port, because providers put API keys in the rest.
// It modifies err, which must not be wrapped yet, since a wrapping error has already copied its text.
func Hide(err error) error {
	var u *url.Error
	if errors.As(err, &u) {
		u.URL = Host(u.URL)
	}
	return err
}

// Host returns the scheme, host and port of a URL, which are safe to show.
func Host(address string) string {
	u, err := url.Parse(address)
	// If a password contains / ? or #, the parser takes the credentials for the host.
	if err != nil || u.Host == "" || strings.Contains(u.EscapedPath()+u.RawQuery+u.EscapedFragment(), "@") {
		return "(no URL)"
	}
	return u.Scheme + "://" + u.Host
}
