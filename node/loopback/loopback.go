// Package loopback reports whether a host name or address refers to this machine. It accepts only
// "localhost" and loopback addresses, and never resolves a name. [Only] applies the same check to
// the Host header of HTTP requests, which protects a local server against DNS rebinding.
package loopback

import (
	"net"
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
