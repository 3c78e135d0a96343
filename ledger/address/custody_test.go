package address

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// The text of Take custody names no pool, so its amounts and its destination must be checked against Bitcoin's.
func TestTakeCustodyIsOnlyForBitcoin(t *testing.T) {
	all := texts(t)
	text := all[slices.IndexFunc(all, func(text string) bool { return strings.Contains(text, ActionTakeCustody) })]
	g := testGrammar()
	if c, err := g.Parse(text); err != nil || c.Pool != ChainBTC || c.Amount.Units != "10000000" || c.To != c.Signer {
		t.Fatalf("parsed %+v: %v", c, err)
	}
	const to = "To: " + mainnetBTC + ":bc1q9vza2e8x573nczrlzms0wvx3gsqjx7vavgkx0l"
	for _, tc := range []struct {
		old, new string
		want     error
	}{
		{"0.10000000 BTC", "10.000000 USDT", ErrMalformed},
		{"0.10000000 BTC", "max BTC", ErrMalformed},
		{"0.00010000 BTC", "0.010000 USDT", ErrMalformed},
		{to, "Pool: btc\n" + to, ErrMalformed},
		{to, "To: eip155:1:0x71C7656EC7ab88b098defB751B7401B5f6d8976F", ErrDestination},
	} {
		if _, err := g.Parse(strings.Replace(text, tc.old, tc.new, 1)); !errors.Is(err, tc.want) {
			t.Errorf("with %q: %v, want %v", tc.new, err, tc.want)
		}
	}

	g.Rules = 5
	if _, err := g.Parse(text); !errors.Is(err, ErrMalformed) {
		t.Errorf("under protocol version 5: %v", err)
	}
}
