package bitcoin

import (
	"errors"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

func TestStaleTipIsReported(t *testing.T) {
	server := httptest.NewServer(&rented{txs: map[int]*wire.MsgTx{}})
	defer server.Close()
	for _, tc := range []struct {
		network string
		age     time.Duration
		want    error
	}{{address.Regtest, 0, nil}, {address.Mainnet, 0, chains.ErrStale}, {address.Mainnet, 5 * time.Hour, nil}} {
		c, err := New(Config{URL: server.URL, Chain: ledger.ChainParam{Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", Start: 1, Final: 6}})
		if err != nil {
			t.Fatal(err)
		}
		c.network = tc.network
		if _, err := c.Best(t.Context()); err == nil && tc.age > 0 { // Otherwise the tip is from 1970.
			c.best.Load().unixSeconds = time.Now().Add(-tc.age).Unix()
		}
		o, _, err := c.Watch(t.Context(), chains.View{Watched: chains.Watch(nil)}, nil)
		if err != nil || !errors.Is(o.Stuck, tc.want) || (o.Fee == nil) != (tc.want != nil) {
			t.Errorf("%+v: %v, fees %v, stuck: %v", tc, err, o.Fee, o.Stuck)
		}
	}
}
