package notify

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestLiquidationPricesRoundToTheSafeSide(t *testing.T) {
	m := market{
		"icp":      {Symbol: "ICP", Price: &client.Price{Low: "70129999", High: "70130000"}},
		"usdc.icp": {Symbol: "USDC", Price: &client.Price{Low: "100000000", High: "100000001"}},
	}
	text := m.figures(client.Health{Positions: []client.Position{
		{Pool: "icp", Collateral: "1", Owed: "0", LiquidationPrice: "62500065"},
		{Pool: "usdc.icp", Collateral: "0", Owed: "1", LiquidationPrice: "112199999"},
	}})
	for _, want := range []string{"ICP is below $0.6251 (now $0.7012)", "USDC is above $1.121 (now $1.001)"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in %q", want, text)
		}
	}
}
