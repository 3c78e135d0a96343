package demo

import (
	"context"
	"fmt"
	"math/big"
)

// demoPayouts is the most that the demo pays out of each pool, in base units.
var demoPayouts = map[string]int64{
	usdtPool: (20_000 + 15_000 + killTries*1_000) * usdt,
	btcPool:  oneBTC + lentBTC,
	icpPool:  depositedICP,
	solPool:  oneSOL,
	usdcPool: lentUSDC,
}

// checkCaps fails if earlier payouts of a resumed network have used so much of an outflow cap that
// the demo would wait for it to refill, which can take a day.
func (d *demo) checkCaps(ctx context.Context) error {
	st, err := d.Nodes[0].Client.Status(ctx)
	if err != nil {
		return err
	}
	for _, c := range st.Caps {
		left, ok := new(big.Int).SetString(c.Left, 10)
		if ok && c.Left != c.Capacity && left.Cmp(big.NewInt(demoPayouts[c.Asset])) < 0 {
			return fmt.Errorf("earlier payouts have used too much of the outflow cap of %s for this %s: run the demo with a new --dir", c.Asset, c.Window)
		}
	}
	return nil
}
