// Package reach compares the addresses of members, to find those that the others may be unable to connect to.
package reach

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Warning returns a warning if members have a mix of loopback, private and public addresses, and otherwise "".
// It resolves no names, so that every operator gets the same answer.
func Warning(members []ledger.Member) string {
	byScope := map[string][]string{}
	for _, m := range members {
		if parts := strings.Split(m.Addr, "/"); len(parts) > 2 { // "", "ip4", host, "tcp", port
			scope := scopeOf(parts[2])
			byScope[scope] = append(byScope[scope], typed.Printable(m.Name+" at "+parts[2]))
		}
	}
	if len(byScope) < 2 {
		return ""
	}
	var groups []string
	for _, scope := range []string{"loopback", "private", "public"} {
		if names := byScope[scope]; names != nil {
			groups = append(groups, fmt.Sprintf("%s (%s)", scope, strings.Join(names, ", ")))
		}
	}
	return "the members mix " + strings.Join(groups, " and ") + " addresses, so some may be unable to reach others. No vote can change a member's address"
}

var (
	// sharedSpace is used by carrier-grade NAT and by VPNs (RFC 6598).
	sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

	privateName = regexp.MustCompile(`^[^.]*$|\.(local|internal|lan|home\.arpa)$`)
)

func scopeOf(host string) string {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	ip, err := netip.ParseAddr(host)
	switch ip = ip.Unmap(); {
	case ip.IsLoopback() || strings.HasSuffix("."+host, ".localhost"):
		return "loopback"
	case ip.IsPrivate() || ip.IsLinkLocalUnicast() || sharedSpace.Contains(ip) || err != nil && privateName.MatchString(host):
		return "private"
	}
	return "public"
}
