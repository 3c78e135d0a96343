// Package loopback reports whether a host name or address refers to this machine. It accepts only
// "localhost" and loopback addresses, and never resolves a name. [Only] applies the same check to
// the Host header of HTTP requests, which protects a local server against DNS rebinding.
package loopback

import (
	"net"
	"net/http"
	"strings"
)

// Is reports whether a host from a configuration or a request is localhost or a loopback address. It rejects
// other names, because they may resolve to any address.
func Is(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	if inner, ok := strings.CutPrefix(host, "["); ok {
		host = strings.TrimSuffix(inner, "]")
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// Named reports whether a request's Host header is a loopback name. This excludes a web page that reaches the
// server through its own domain by DNS rebinding.
func Named(r *http.Request) bool {
	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return Is(host)
}

// Only passes on the requests for which Named is true, and rejects all others with status 403.
func Only(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !Named(r) {
			http.Error(w, "only loopback names are served", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
