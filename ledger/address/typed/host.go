package typed

import "strings"

// Local replaces the host localhost with 127.0.0.1 in a host:port or an http URL. It leaves other
// URLs unchanged, because a TLS certificate may be issued for the name.
func Local(s string) string {
	scheme, rest, isURL := strings.Cut(s, "://")
	switch {
	case !isURL:
		scheme, rest = "", s
	case strings.EqualFold(scheme, "http"):
		scheme += "://"
	default:
		return s
	}
	end := strings.IndexAny(rest, ":/?#")
	if end < 0 {
		end = len(rest)
	}
	if host := rest[:end]; host == "" || !strings.EqualFold(strings.TrimSuffix(host, "."), "localhost") {
		return s
	}
	return scheme + "127.0.0.1" + rest[end:]
}
