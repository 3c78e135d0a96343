package p2p

import (
	"bytes"
	"context"
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

const addressesKind = 7

func addressEntry(id ID, a netip.AddrPort) []byte {
	ip := a.Addr().As16()
	return binary.BigEndian.AppendUint16(slices.Concat(id[:], ip[:]), a.Port())
}

func listenAddress(h *Host) netip.AddrPort { return addrPortOf(ma.StringCast(h.Addr())) }

// Three members have moved. Of those that stayed, one lies, one does not know the request, and one helps.
func TestMovedPeersFindEachOther(t *testing.T) {
	host := func(name string) *Host { return newTestHost(t, name, silenceReset) }
	moved := []*Host{host("a"), host("b"), host("c")}
	honest, liar, old, outsider := host("honest"), host("liar"), host("old release"), host("outsider")
	all := append([]*Host{honest, liar, old}, moved...)
	peers := peersOf(all...)
	peers[3].Addr, peers[4].Addr, peers[5].Addr = outsider.Addr(), "", ""

	var lies []byte
	for _, h := range moved {
		lies = slices.Concat(lies, bytes.Repeat(addressEntry(h.ID(), listenAddress(liar)), 30))
		h.FindMovedPeers(addressesKind)
	}
	lies = append(lies, addressEntry(outsider.ID(), listenAddress(outsider))...)
	liar.HandleRequest(addressesKind, func(context.Context, ID, []byte) ([]byte, error) { return lies, nil })
	for _, h := range all {
		if err := h.SetPeers(peers); err != nil {
			t.Fatal(err)
		}
	}
	await(t, "the false report arrives first", func() bool { return moved[0].reportedAddress(moved[0].link(moved[1].pid)) != nil })
	if moved[0].Connected(moved[1].ID()) || moved[0].allowed(outsider.pid) {
		t.Fatal("the false report was believed")
	}
	honest.FindMovedPeers(addressesKind)
	for _, a := range all {
		for _, b := range all {
			await(t, "all members connect", func() bool { return a == b || a.Connected(b.ID()) })
		}
	}
}

func TestMovedPeerWithWildcardAddressIsReportedAsObserved(t *testing.T) {
	member, moved := newTestHost(t, "member", silenceReset), newTestHost(t, "moved", silenceReset)
	member.FindMovedPeers(addressesKind)
	for _, h := range []*Host{member, moved} {
		if err := h.SetPeers(append(peersOf(member), Peer{ID: moved.ID(), Role: Member})); err != nil {
			t.Fatal(err)
		}
	}
	await(t, "the moved peer connects", func() bool { return moved.Connected(member.ID()) })
	report, err := moved.Request(t.Context(), member.ID(), addressesKind, []byte("0.0.0.0:7101"))
	if want := addressEntry(moved.ID(), netip.MustParseAddrPort("127.0.0.1:7101")); err != nil || !bytes.Equal(report, want) {
		t.Fatalf("report %x, %v, want %x", report, err, want)
	}
	if _, err := moved.Request(t.Context(), member.ID(), addressesKind, []byte("localhost:7101")); err == nil {
		t.Fatal("a host name was accepted")
	}
}

// The reports are only parsed, so no address is dialed.
func TestAddressReportLimits(t *testing.T) {
	entry := func(a string) []byte { return addressEntry(ID{1}, netip.MustParseAddrPort(a)) }
	const public, private = "203.0.113.1", "10.0.0.1"
	valid := entry("203.0.113.2:7101")
	for name, c := range map[string]struct {
		report []byte
		source string
		want   int
	}{
		"IPv4 and IPv6":         {append(entry("[2001:db8::1]:7101"), valid...), public, 2},
		"many for one peer":     {bytes.Repeat(valid, 10), public, addressesPerPeer},
		"too long":              {bytes.Repeat(valid, MaxPeers*addressesPerPeer+1), public, 0},
		"truncated":             {valid[:addressEntrySize-1], public, 0},
		"private from private":  {entry("10.0.0.2:7101"), private, 1},
		"private from public":   {entry("10.0.0.2:7101"), public, 0},
		"shared from public":    {entry("100.64.0.2:7101"), public, 0},
		"loopback from private": {entry("127.0.0.1:7101"), private, 0},
		"link-local":            {entry("[fe80::1]:7101"), private, 0},
		"wildcard":              {entry("0.0.0.0:7101"), private, 0},
		"no port":               {entry("203.0.113.2:0"), public, 0},
	} {
		if got := parseAddressReport(c.report, netip.MustParseAddr(c.source))[ID{1}]; len(got) != c.want {
			t.Errorf("%s: got %v, want %d addresses", name, got, c.want)
		}
	}
}
