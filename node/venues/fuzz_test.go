package venues

import (
	"math/big"
	"os"
	"testing"

	"github.com/coffer-network/coffer/internal/fuzztest"
)

// Every venue's parser reads every input. A price is positive, and is the last trade, the bid or the ask as math/big reads it.
func FuzzTicker(f *testing.F) {
	var all []*Venue
	var seeds [][]byte
	for _, name := range append(Names(), "server") {
		b, err := os.ReadFile("testdata/" + name + ".json")
		if err != nil {
			f.Fatal(err)
		}
		all, seeds = append(all, open(f, name, "https://127.0.0.1", nil)), append(seeds, b)
	}
	fuzztest.Add(f, 1400, seeds...)
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, v := range all {
			if v.throttled != nil {
				v.throttled(body)
			}
			tick, err := v.parse("BTC", body)
			if !fuzztest.Accepted(t, err) {
				continue
			}
			price, err := tick.price()
			is := func(text string) bool {
				r, ok := new(big.Rat).SetString(text)
				return ok && new(big.Int).Quo(new(big.Int).Mul(r.Num(), big.NewInt(1e8)), r.Denom()).String() == price.String()
			}
			if fuzztest.Accepted(t, err) && (price.IsZero() || !is(tick.Last) && !is(tick.Bid) && !is(tick.Ask)) {
				t.Errorf("%s: the price of %+v is %s", v.name, tick, price)
			}
		}
	})
}
