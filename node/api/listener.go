package api

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/coffer-network/coffer/node/internal/admission"
)

// Proxies are the reverse proxies that are trusted to report the caller's address.
type Proxies []netip.Prefix

// ParseProxies reads addresses and networks, such as 127.0.0.1 and 10.0.0.0/8.
func ParseProxies(list []string) (Proxies, error) {
	var out Proxies
	for _, text := range list {
		p, err := netip.ParsePrefix(text)
		if a, err2 := netip.ParseAddr(text); err2 == nil {
			a = a.Unmap()
			p, err = netip.PrefixFrom(a, a.BitLen()), nil
		}
		if err != nil {
			return nil, fmt.Errorf("proxy %q: expected an address such as 127.0.0.1, or a network such as 10.0.0.0/8", text)
		}
		out = append(out, p)
	}
	return out, nil
}

// public is the handler that New returns, with the settings that its listener needs.
type public struct {
	http.Handler
	proxies Proxies
	routes  *routeTable
}

// HTTPServer returns a server for a handler of this package, with limits on time, size and the connections of one
// address. The write timeout allows for the longest wait and a slow connection.
func HTTPServer(h http.Handler, log *slog.Logger) *http.Server {
	p, _ := h.(public) // The other handlers have no proxies.
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      maxWait + 15*time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		ConnState:         admission.ShareConnections(admission.Proxies(p.proxies)),
	}
}

// Bound limits the open connections of a listener. Further ones wait in the kernel's queue and use no memory here.
func Bound(l net.Listener) net.Listener { return admission.Bound(l) }
