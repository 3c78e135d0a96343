package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// AloneFigures describes one chain without the others. It is measured for Solana and the Internet Computer, whose
// signatures cost so little that waiting sets their speed.
type AloneFigures struct {
	// CreditSeconds counts from sending a deposit until it is credited. It is the median of timedDeposits deposits.
	CreditSeconds float64           `json:"credit_seconds"`
	Burst         WithdrawalFigures `json:"burst"`
}

const timedDeposits = 3

// measureAlone returns the measurement of one coin.
func (r *scaleRun) measureAlone(c coin) func(ctx context.Context, dir string, count int) (AloneFigures, error) {
	return func(ctx context.Context, dir string, count int) (f AloneFigures, err error) {
		f.Burst, err = r.measureBurst(ctx, dir, count, []coin{c}, func(n *scaleNet) error {
			return r.step("Timing deposits", func() (err error) {
				f.CreditSeconds, err = n.timeCredits(ctx, c)
				return err
			})
		})
		return f, err
	}
}

// timeCredits has the depositor make one deposit after another, and returns the median time until their credit.
func (n *scaleNet) timeCredits(ctx context.Context, c coin) (float64, error) {
	u := n.user(depositor, 0)
	to, err := n.supplyAddress(ctx, u, c)
	if err != nil {
		return 0, err
	}
	// Nobody borrows, so only a credit changes the supply.
	supplied := func() (string, error) {
		a, err := u.api.Account(ctx, accountHex(u.account))
		if err != nil {
			return "", err
		}
		i := slices.IndexFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == c.pool })
		if i < 0 {
			return "", fmt.Errorf("the depositor supplies no %s", c.symbol)
		}
		return a.Health.Positions[i].Supplied, nil
	}
	var seconds []float64
	for range timedDeposits {
		before, err := supplied()
		if err != nil {
			return 0, err
		}
		began := time.Now()
		if err := faucet(ctx, n.Dir, c.symbol, to, "1"); err != nil {
			return 0, err
		}
		err = n.await(ctx, func() bool {
			now, err := supplied()
			return err == nil && now != before
		})
		if err != nil {
			return 0, err
		}
		seconds = append(seconds, time.Since(began).Seconds())
	}
	return median(seconds), nil
}
