package admission

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Proxies are reverse proxies whose word about who calls is taken.
type Proxies []netip.Prefix

func (p Proxies) has(a netip.Addr) bool {
	return slices.ContainsFunc(p, func(n netip.Prefix) bool { return n.Contains(a) })
}

// callerOf is who calls, for limits; "" for this machine's own users. Each proxy adds
// whom it heard to the right end of X-Forwarded-For, so that is read from there: the
// first that is no proxy of ours is the caller, and what stands left of him he may have
// made up.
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
			break // a proxy that tells nothing counts as the caller
		}
		at = a
	}
	if at.IsLoopback() && peer.IsLoopback() {
		return "" // whoever has the machine has the node
	}
	return customer(at)
}

// customer is an address as limits count it: IPv6 by /64, which is what one customer gets.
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
