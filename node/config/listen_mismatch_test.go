package config

import "testing"

func TestListenerMustHaveTheAddressFamily(t *testing.T) {
	c := Config{Listen: "/ip4/0.0.0.0/tcp/7101"}
	for addr, fits := range map[string]bool{
		"/ip4/203.0.113.1/tcp/7101": true, "/dns/node.example/tcp/7101": true, "/ip6/2001:db8::1/tcp/7101": false,
	} {
		if why := c.ListenMismatch(addr); (why == "") != fits {
			t.Errorf("%s: %q", addr, why)
		}
	}
}
