package reach

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestMixedAddresses(t *testing.T) {
	for hosts, want := range map[string]string{
		"ip4/127.0.0.1 ip6/::1 dns/LocalHost.":                   "",
		"ip4/10.0.0.1 ip4/100.64.0.1 ip6/fd00::1 dns/node-2":     "",
		"ip4/203.0.113.1 ip6/2001:db8::1 dns/node.example.org":   "",
		"ip4/127.0.0.1 dns/node.example.org":                     "loopback (n at 127.0.0.1) and public (n at node.example.org)",
		"ip4/203.0.113.1 ip4/192.168.1.5 dns/node.internal":      "private (n at 192.168.1.5, n at node.internal) and public",
		"ip6/::ffff:127.0.0.1 ip4/172.16.0.1 ip6/fe80::1 dns/db": "loopback (n at ::ffff:127.0.0.1) and private",
	} {
		members := []ledger.Member{{Name: "without an address"}}
		for _, host := range strings.Fields(hosts) {
			members = append(members, ledger.Member{Name: "n", Addr: "/" + host + "/tcp/7101"})
		}
		if got := Warning(members); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", hosts, got, want)
		}
	}
}
