package admission

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Proxies are the reverse proxies that are trusted to report the caller's address.
type Proxies []netip.Prefix

func (p Proxies) has(a netip.Addr) bool {
	return slices.ContainsFunc(p, func(n netip.Prefix) bool { return n.Contains(a) })
}

// callerOf returns the address that limits apply to, or "" for a local user. Each proxy appends its peer to
// X-Forwarded-For, so the header is read from the right. The first address that is not a trusted proxy is the caller,
// who may have forged everything to its left.
func (p Proxies) callerOf(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return "" // a unix socket
	}
	peer, err := netip.ParseAddr(host)
	if err != nil {
		return ""
	}
	peer = peer.Unmap()
	at := peer
	heard := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	for i := len(heard) - 1; i >= 0 && p.has(at); i-- {
		a, err := parseHop(strings.TrimSpace(heard[i]))
		if err != nil {
			break // A proxy that names no valid caller counts as the caller.
		}
		at = a
	}
	if at.IsLoopback() && peer.IsLoopback() {
		return "" // A user of this machine already controls the node.
	}
	return customer(at)
}

// customer returns the unit that limits count: an IPv4 address, or the IPv6 /64 that one customer gets.
func customer(a netip.Addr) string {
	if a.Is4() {
		return a.String()
	}
	n, err := a.WithZone("").Prefix(64)
	if err != nil {
		return a.String()
	}
	return n.String()
}

// parseHop reads an address, with a port as some proxies write it.
func parseHop(text string) (netip.Addr, error) {
	if a, err := netip.ParseAddrPort(text); err == nil {
		return a.Addr().Unmap(), nil
	}
	a, err := netip.ParseAddr(strings.Trim(text, "[]"))
	return a.Unmap(), err
}
