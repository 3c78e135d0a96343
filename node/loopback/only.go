package loopback

import (
	"net"
	"net/http"
)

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
