package guardian

import (
	"net/http/httptest"
	"testing"
)

func TestTheSchemeOfAClaimIsDetected(t *testing.T) {
	c := newCourt(t)
	who := c.depositor("btc", 100_000_000)
	c.convene()
	g := c.guardians[0]
	server := httptest.NewServer(g.handler())
	defer server.Close()
	in, err := Request(g.Books(), who, "", payee)
	if err != nil {
		t.Fatal(err)
	}
	for _, in.Scheme = range []string{"", "bip137", "solana", who.Scheme()} {
		if _, err := Ask(t.Context(), server.URL, in); err != nil {
			t.Fatalf("declared as %q: %v", in.Scheme, err)
		}
		if filed, err := g.filedRequests(g.Books()); err != nil || len(filed) != 1 {
			t.Errorf("declared as %q: %d usable claims, %v", in.Scheme, len(filed), err)
		}
	}
	in.Scheme, in.Signature = "", in.Signature[:40]
	if _, err := Ask(t.Context(), server.URL, in); err == nil {
		t.Error("a truncated signature was accepted")
	}
}
