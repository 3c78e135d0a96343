package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// SolanaFigures describes Solana alone, whose signatures cost so little that waiting sets its speed.
type SolanaFigures struct {
	// CreditSeconds counts from sending a deposit until it is credited. It is the median of solanaDeposits deposits.
	CreditSeconds float64           `json:"credit_seconds"`
	Burst         WithdrawalFigures `json:"burst"`
}

const solanaDeposits = 3

func (r *scaleRun) measureSolana(ctx context.Context, dir string, count int) (f SolanaFigures, err error) {
	f.Burst, err = r.measureBurst(ctx, dir, count, []coin{solanaCoin}, func(n *scaleNet) error {
		return r.step("Timing deposits", func() (err error) {
			f.CreditSeconds, err = n.timeCredits(ctx, solanaCoin)
			return err
		})
	})
	return f, err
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
	for range solanaDeposits {
		before, err := supplied()
		if err != nil {
			return 0, err
		}
		began := time.Now()
		if err := n.Faucet(ctx, c.symbol, to, "1"); err != nil {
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
