package operation

import "testing"

func TestPeerAddressesAsTyped(t *testing.T) {
	for text, want := range map[string][2]string{ // the public and the listen address
		"":                           {"", ""},
		" 203.0.113.1\n":             {"/ip4/203.0.113.1/tcp/7101", "/ip4/0.0.0.0/tcp/7101"},
		"tcp://203.0.113.1:9":        {"/ip4/203.0.113.1/tcp/9", "/ip4/0.0.0.0/tcp/9"},
		"2001:DB8::1":                {"/ip6/2001:db8::1/tcp/7101", "/ip6/::/tcp/7101"},
		"[2001:db8::1:7101]":         {"/ip6/2001:db8::1:7101/tcp/7101", "/ip6/::/tcp/7101"},
		"[2001:db8::1]:9":            {"/ip6/2001:db8::1/tcp/9", "/ip6/::/tcp/9"},
		"Node.Example.org":           {"/dns/node.example.org/tcp/7101", "/ip4/0.0.0.0/tcp/7101"},
		"/dns6/n.example.org/tcp/9/": {"/dns6/n.example.org/tcp/9", "/ip6/::/tcp/9"},
		"localhost:9":                {"/dns/localhost/tcp/9", "/ip4/127.0.0.1/tcp/9"},
		"127.0.0.2:9":                {"/ip4/127.0.0.2/tcp/9", "/ip4/127.0.0.2/tcp/9"},
		"::1":                        {"/ip6/::1/tcp/7101", "/ip6/::1/tcp/7101"},
	} {
		a, err := parsePublicAddress(text)
		if got := [2]string{a.String(), a.listener().String()}; err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
	for _, text := range []string{
		"0.0.0.0", "[::]:9", ":9", "host:0", "host:", "host:70000", "203.0.113", "203.0.113.256", "203.0.113.1/24", "two words",
		"https://example.org", "2001:db8::1:7101", "fe80::1%eth0", "/ip4/203.0.113.1/udp/9", "/",
	} {
		if a, err := parsePublicAddress(text); err == nil {
			t.Errorf("%q was read as %s", text, a)
		}
	}
	if a, err := parseListenAddress("node.example.org"); err == nil {
		t.Errorf("the node would listen on %s", a)
	}
}
