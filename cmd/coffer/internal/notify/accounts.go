package notify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// accountsPerWallet is the number of accounts that a wallet can control: the one it opened and one it was linked to.
const accountsPerWallet = 2

// AccountsOf returns the accounts that any node attributes to any of the wallet addresses, so
// that one node cannot hide an account. It waits until a node answers, and meanwhile warns the
// destinations as Run would. It fails only when the context ends.
func (c Config) AccountsOf(ctx context.Context, wallets ...string) ([]string, error) {
	start := time.Now()
	warned := map[string]bool{}
	for round := 0; ; round++ {
		if ids, answered := search(ctx, c.Nodes, wallets); answered {
			for _, d := range c.Destinations {
				if warned[d.name] {
					c.sendNow(ctx, d, coverageMessage(covered, time.Now(), ""))
				}
			}
			return ids, nil
		}
		if round == 0 {
			c.Failed(errors.New("no node is responding, so the wallet's accounts cannot be looked up; retrying"))
		}
		for _, d := range c.Destinations {
			if round >= int(patience/pollEvery) && !warned[d.name] {
				warned[d.name] = c.sendNow(ctx, d, coverageMessage(unreachable, start, ""))
			}
		}
		if !wait(ctx, cmp.Or(c.interval, pollEvery), nil) {
			return nil, ctx.Err()
		}
	}
}

func (c Config) sendNow(ctx context.Context, d Destination, m Message) (sent bool) {
	err := d.Send(ctx, m)
	if err != nil {
		c.Failed(err)
	}
	return err == nil
}

func search(ctx context.Context, nodes []*client.Client, wallets []string) (ids []string, answered bool) {
	var mu sync.Mutex
	var searches sync.WaitGroup
	for _, node := range nodes {
		for _, wallet := range wallets {
			searches.Go(func() {
				found, err := within(ctx, func(ctx context.Context) (*client.Finds, error) { return node.Search(ctx, wallet) })
				if err != nil && !client.IsCode(err, "MALFORMED") {
					return
				}
				var own []string
				for _, f := range found.Finds {
					if id, err := client.AccountID(f.Account); err == nil && f.Kind == "wallet" && !slices.Contains(own, id) && len(own) < accountsPerWallet {
						own = append(own, id)
					}
				}
				mu.Lock()
				defer mu.Unlock()
				ids, answered = append(ids, own...), true
			})
		}
	}
	searches.Wait()
	slices.Sort(ids)
	return slices.Compact(ids), answered
}
