package client

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

func TestPairsIncludeAllSupplyOfAnInsolventBorrower(t *testing.T) {
	own := []Position{{Pool: "usdt", Supplied: "1000000"}}
	borrower := []Position{
		{Pool: "usdt", Owed: "1000000", OwedValue: "1000000"},
		{Pool: "worthless", Supplied: "1", Collateral: "1", SuppliedValue: "0"},
		{Pool: "no collateral", Supplied: "500", Collateral: "0", SuppliedValue: "500"},
	}
	for i := range maxPairs {
		borrower = append(borrower, Position{Pool: fmt.Sprint(i), Supplied: "1000", Collateral: "1000", SuppliedValue: "1000"})
	}
	if pairs, _ := pairsOf(own, borrower); len(pairs) != maxPairs+2 {
		t.Errorf("%d pairs, want one for each of the %d supplies", len(pairs), maxPairs+2)
	}
}

// The ledger drops a position that is empty, and the preview then no longer lists it.
func TestGainCountsAPositionThatIsSpentEntirely(t *testing.T) {
	o := gainOf(Preview{
		Before: &Health{Positions: []Position{{Pool: "usdt", Supplied: "100", SuppliedValue: "100"}}},
		After:  &Health{Positions: []Position{{Pool: "btc", Supplied: "1", SuppliedValue: "105"}}},
	}, Liquidation{Debt: "usdt", Collateral: "btc"})
	if o.repaid.Int64() != 100 || o.profit.Int64() != 5 {
		t.Errorf("repaid %s for a profit of %s", o.repaid, o.profit)
	}
}

func TestFloatOfferOfAPoolWithADeficitIsSkipped(t *testing.T) {
	r := round{
		grammar: &address.Grammar{Pools: map[string]address.Asset{"eth": {}, "usdt.eth": {}}},
		pools:   []Pool{{ID: "usdt.eth", Deficit: "1"}},
	}
	why, err := r.ruleOut(t.Context(), FloatOffer{Pool: "usdt.eth", CoinPool: "eth", Code: "OK"})
	if err != nil || why.Code != SkipDeficit {
		t.Errorf("skipped with %+v, %v", why, err)
	}
}
