package operation

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/p2p"
)

const defaultPeerPort = "7101"

// peerAddress is the address of a peer port. The zero value means that there is none.
type peerAddress struct {
	protocol string // ip4, ip6, dns, dns4 or dns6
	host     string
	port     uint64
}

// dnsName requires a letter at the start of the last label, so that a mistyped IP address is not taken for a name.
var dnsName = regexp.MustCompile(`^([a-z0-9_][a-z0-9_-]*\.)*[a-z][a-z0-9_-]*\.?$`)

var errPeerAddress = errors.New("expected an IP address or a DNS name with an optional port, such as 203.0.113.1, [2001:db8::1]:7101 or node.example.org:7101, or a multiaddr such as /ip4/203.0.113.1/tcp/7101")

// parsePeerAddress reads a host with an optional port, or a multiaddr. The text may be empty.
func parsePeerAddress(text string) (a peerAddress, err error) {
	text = strings.TrimPrefix(strings.ToLower(typed.Clean(text)), "tcp://")
	if text == "" {
		return a, nil
	}
	var port string
	if parts := strings.Split(text, "/"); len(parts) > 1 {
		if p2p.CheckAddr(text) != nil || len(parts) < 5 {
			return a, errPeerAddress
		}
		a.protocol, a.host, port = parts[1], parts[2], parts[4]
	} else {
		if a.host, port, err = net.SplitHostPort(text); err != nil {
			a.host, port = strings.Trim(text, "[]"), defaultPeerPort
		}
		switch ip, err := netip.ParseAddr(a.host); {
		case dnsName.MatchString(a.host):
			a.protocol = "dns"
		case err != nil || ip.Zone() != "":
			return a, errPeerAddress
		case ip.Unmap().Is4():
			a.protocol, a.host = "ip4", ip.Unmap().String()
		case a.host == text && portSuffix.MatchString(text):
			return a, errors.New("the end of this IPv6 address could be a port: put the address in brackets, as in [2001:db8::1]:7101")
		default:
			a.protocol, a.host = "ip6", ip.String()
		}
	}
	if a.port, err = strconv.ParseUint(port, 10, 16); err != nil {
		return a, errors.New("the port must be a number up to 65535")
	}
	return a, nil
}

var portSuffix = regexp.MustCompile(`::.+:[0-9]{3,4}$`)

// parsePublicAddress is parsePeerAddress for an address that other nodes dial.
func parsePublicAddress(text string) (peerAddress, error) {
	a, err := parsePeerAddress(text)
	if err == nil && a.host != "" && !a.dialable() {
		err = errors.New("other nodes cannot connect to a wildcard address or to port 0: pass the machine's public address")
	}
	return a, err
}

// parseListenAddress is parsePeerAddress for an address that the node binds.
func parseListenAddress(text string) (peerAddress, error) {
	a, err := parsePeerAddress(text)
	switch {
	case err != nil || !strings.HasPrefix(a.protocol, "dns"):
		return a, err
	case a.host == "localhost":
		return a.listener(), nil
	}
	return a, errors.New("a node cannot listen on a DNS name: pass an IP address of this machine, or 0.0.0.0 for all of them")
}

// String returns the multiaddr.
func (a peerAddress) String() string {
	if a.host == "" {
		return ""
	}
	return fmt.Sprintf("/%s/%s/tcp/%d", a.protocol, a.host, a.port)
}

func (a peerAddress) dialable() bool { return a.port != 0 && !net.ParseIP(a.host).IsUnspecified() }

// listener returns where a node listens in order to be reached at a. That is the address itself if this machine has
// it, and otherwise every interface, as for a DNS name or behind NAT.
func (a peerAddress) listener() peerAddress {
	ip := net.ParseIP(a.host)
	own, _ := net.InterfaceAddrs() // Without this list, listening on every interface still works.
	if a.host == "" || ip.IsLoopback() || slices.ContainsFunc(own, func(assigned net.Addr) bool {
		network, ok := assigned.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	}) {
		return a
	}
	protocol, host, loopback := "ip4", "0.0.0.0", "127.0.0.1"
	if strings.HasSuffix(a.protocol, "6") {
		protocol, host, loopback = "ip6", "::", "::1"
	}
	if strings.TrimSuffix(a.host, ".") == "localhost" {
		host = loopback
	}
	return peerAddress{protocol, host, a.port}
}
