package redact

import "testing"

func TestRedact(t *testing.T) {
	var s Secrets
	s.AddURL("https://alice:p%22ss%20word@rpc.example/v2/K3yInThePath?token=qu%2Bery-key")
	s.AddLogin("u", "pw")
	s.AddURL("https://rpc.example/ethereum-mainnet/prices")
	s.AddLogin("__cookie__", "7f3ac09be1")
	for text, want := range map[string]string{
		"key K3yInThePath is over its quota": "key xxxxx is over its quota",
		"key k3yint… is over its quota":      "key xxxxx… is over its quota",
		"qu+ery-key or qu%2Bery-key":         "xxxxx or xxxxx",
		`alice sent "p\"ss word"`:            `xxxxx sent "xxxxx"`,
		"Basic dTpwdw==":                     "Basic xxxxx",
		"u:pw is unknown upward":             "xxxxx:xxxxx is unknown upward",
		"no ether price in cookie_file":      "no ether price in cookie_file",
		"/ethereum-mainnet is unknown":       "/xxxxx is unknown",
		"no asset at /v2, ü":                 "no asset at /v2, ü",
	} {
		if got := s.Redact(text); got != want {
			t.Errorf("Redact(%q) = %q, want %q", text, got, want)
		}
	}
}
