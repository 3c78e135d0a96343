package p2p

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Two peers that have both moved dial each other's old address, so they learn the new ones from a
// member that both can reach. The reported addresses are not signed, because a node behind NAT does
// not know its own, and the handshake authenticates the peer anyway. Each member's report is kept
// separately and only adds to the listed address, so a false one costs a failed dial.
//
// A request is the sender's listen address as text. A response is a sequence of entries, each of
// which is a peer's ID, an IP address in 16 bytes, and a big-endian port.

const (
	askAddressesEvery = 2 * time.Second
	addressesPerPeer  = 2 // One is observed on the connection, and one is announced by the peer.
	addressEntrySize  = len(ID{}) + 16 + 2
)

// FindMovedPeers makes the host exchange addresses with its peers, using the given kind of request.
// While a peer is not connected, the host also dials the addresses that members report for it. Peers
// that do not know the request reject it and are unaffected. Call it at most once.
func (h *Host) FindMovedPeers(kind byte) {
	h.HandleRequest(kind, h.reportAddresses)
	h.run(func() {
		for sleep(h.ctx, askAddressesEvery) == nil {
			links := h.all()
			if !slices.ContainsFunc(links, func(l *link) bool { return !l.isUp() }) {
				continue
			}
			for _, l := range links {
				if l.role() == Member && l.isUp() {
					h.run(func() { h.askAddresses(l, kind) })
				}
			}
		}
	})
}

// reportAddresses records the sender's listen address, and returns the addresses of all connected peers.
func (h *Host) reportAddresses(_ context.Context, from ID, body []byte) (report []byte, err error) {
	listen, err := netip.ParseAddrPort(string(body))
	if err != nil || listen.Addr().Zone() != "" {
		return nil, errors.New("invalid listen address")
	}
	for _, l := range h.all() {
		l.mu.Lock()
		if l.id == from {
			l.announced = listen
		}
		announced := l.announced
		l.mu.Unlock()
		observed, dialed := h.remoteAddress(l)
		if !dialed { // The source port of an incoming connection is not the peer's port.
			observed = netip.AddrPortFrom(observed.Addr(), announced.Port())
		}
		for _, a := range slices.Compact([]netip.AddrPort{observed, announced}) {
			if mayDial(a, observed.Addr()) {
				ip := a.Addr().As16()
				report = slices.Concat(report, l.id[:], ip[:], []byte{byte(a.Port() >> 8), byte(a.Port())})
			}
		}
	}
	return report, nil
}

// askAddresses replaces a member's report. If the request fails, the report becomes empty.
func (h *Host) askAddresses(member *link, kind byte) {
	ctx, cancel := context.WithTimeout(member.ctx, askAddressesEvery)
	defer cancel()
	listen, _ := tcpAddr(h.Addr()) // It fails only if the host is closed.
	report, _ := h.Request(ctx, member.id, kind, []byte(addrPortOf(listen).String()))
	source, _ := h.remoteAddress(member)
	addresses := parseAddressReport(report, source.Addr())
	for _, l := range h.all() {
		l.mu.Lock()
		delete(l.reported, member.id)
		if list := addresses[l.id]; len(list) > 0 {
			l.reported[member.id] = list
			l.wakeLocked()
		}
		l.mu.Unlock()
	}
}

// parseAddressReport returns the usable addresses in a report, or none if it is malformed.
func parseAddressReport(report []byte, source netip.Addr) map[ID][]netip.AddrPort {
	if len(report)%addressEntrySize != 0 || len(report) > MaxPeers*addressesPerPeer*addressEntrySize {
		return nil
	}
	addresses := map[ID][]netip.AddrPort{}
	for entry := range slices.Chunk(report, addressEntrySize) {
		id, rest := ID(entry), entry[len(ID{}):]
		a := netip.AddrPortFrom(netip.AddrFrom16([16]byte(rest)).Unmap(), uint16(rest[16])<<8|uint16(rest[17]))
		if len(addresses[id]) < addressesPerPeer && mayDial(a, source) {
			addresses[id] = append(addresses[id], a)
		}
	}
	return addresses
}

// sharedAddresses (RFC 6598) are internal to providers and VPNs, but netip does not count them as private.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

// mayDial reports whether to accept an address from a peer that is connected from source. A peer
// cannot direct this host to a network that is more local than its own.
func mayDial(a netip.AddrPort, source netip.Addr) bool {
	private := func(ip netip.Addr) bool { return ip.IsPrivate() || sharedAddresses.Contains(ip) }
	switch ip := a.Addr().Unmap(); {
	case a.Port() == 0 || !source.IsValid():
		return false
	case ip.IsLoopback():
		return source.IsLoopback()
	case private(ip):
		return source.IsLoopback() || private(source)
	default:
		return ip.IsGlobalUnicast()
	}
}

// reportedAddress returns one of the addresses that connected members report for a peer, or nil. The
// choice is random, so that no member can keep another's report from being tried.
func (h *Host) reportedAddress(l *link) ma.Multiaddr {
	members := slices.DeleteFunc(h.all(), func(member *link) bool { return !member.isUp() })
	l.mu.Lock()
	defer l.mu.Unlock()
	var candidates []netip.AddrPort
	for id, list := range l.reported {
		if slices.ContainsFunc(members, func(member *link) bool { return member.id == id }) {
			candidates = append(candidates, list...)
		} else {
			delete(l.reported, id)
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	a, err := manet.FromNetAddr(net.TCPAddrFromAddrPort(candidates[rand.IntN(len(candidates))]))
	if err != nil || a.Equal(l.addr) {
		return nil
	}
	return a
}

// remoteAddress returns the other end of a connection to the peer, and whether this host dialed it.
// The address is invalid if the peer is not connected.
func (h *Host) remoteAddress(l *link) (a netip.AddrPort, dialed bool) {
	conns := h.host.Network().ConnsToPeer(l.pid)
	if len(conns) == 0 {
		return a, false
	}
	newest := conns[len(conns)-1]
	return addrPortOf(newest.RemoteMultiaddr()), newest.Stat().Direction == network.DirOutbound
}

// addrPortOf converts the address of a TCP socket. For anything else the result is invalid.
func addrPortOf(m ma.Multiaddr) netip.AddrPort {
	_, text, _ := manet.DialArgs(m)
	a, _ := netip.ParseAddrPort(text)
	return a
}
