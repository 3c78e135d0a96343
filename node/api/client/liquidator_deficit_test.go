package client

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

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
