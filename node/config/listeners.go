package config

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/node/p2p"
)

// listenAddress is where one of the node's listeners binds.
type listenAddress struct {
	key, host string
	port      int
}

// validateListeners checks the addresses of the peer port, the API and the operator listener. It
// does not pass on the parsers' errors, because they quote parts of the value.
func (c Config) validateListeners() error {
	if p2p.CheckAddr(c.Listen) != nil {
		return errors.New("listen must be an address such as /ip4/203.0.113.1/tcp/7101")
	}
	settings := [][2]string{{"api", c.API}}
	if c.Operator != "" {
		settings = append(settings, [2]string{"operator", c.Operator})
	}
	if parts := strings.Split(c.Listen, "/"); len(parts) >= 5 { // "", "ip4", host, "tcp", port
		settings = append(settings, [2]string{"listen", net.JoinHostPort(parts[2], parts[4])})
	}
	var bound []listenAddress
	for _, setting := range settings {
		next, err := parseListenAddress(setting[0], setting[1])
		if err != nil {
			return err
		}
		for _, other := range bound {
			if next.collides(other) {
				return fmt.Errorf("%s and %s both use port %d: give each its own port", other.key, next.key, next.port)
			}
		}
		bound = append(bound, next)
	}
	return nil
}

func parseListenAddress(key, value string) (listenAddress, error) {
	host, service, err := net.SplitHostPort(value)
	if err != nil || strings.ContainsAny(host, "/@") {
		return listenAddress{}, fmt.Errorf("%s must be a host and a port without http://, such as 127.0.0.1:7001", key)
	}
	port, err := net.LookupPort("tcp", service)
	if err != nil {
		return listenAddress{}, fmt.Errorf("%s has an invalid port", key)
	}
	if key == "operator" && !loopback.Is(host) {
		return listenAddress{}, errors.New("operator must be a loopback address, such as 127.0.0.1:7201")
	}
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	return listenAddress{key, host, port}, nil
}

func (a listenAddress) collides(b listenAddress) bool {
	wildcard := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	return a.port != 0 && a.port == b.port && (a.host == b.host || wildcard(a.host) || wildcard(b.host))
}
