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

// AccountsOf returns the accounts that any node proves for any of the wallet addresses, so
// that one node cannot hide an account. It waits until a node answers, and meanwhile warns the
// destinations as Run would. It fails only when the context ends.
func (c Config) AccountsOf(ctx context.Context, wallets ...string) ([]string, error) {
	start := time.Now()
	warned := map[string]bool{}
	for round := 0; ; round++ {
		if ids, answered := c.search(ctx, wallets); answered {
			for _, d := range c.Destinations {
				if warned[d.name] {
					c.sendNow(ctx, d, coverageMessage(covered, time.Now(), ""))
				}
			}
			return ids, nil
		}
		if round == 0 {
			c.Failed(errors.New("no node is responding with a verified answer, so the wallet's accounts cannot be looked up; retrying"))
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

// search asks all nodes. Without a pin, it believes the cluster identity that most of them report.
func (c Config) search(ctx context.Context, wallets []string) (ids []string, answered bool) {
	var mu sync.Mutex
	var searches sync.WaitGroup
	accounts, nodes, most := map[string][]string{}, map[string]int{}, 0 // by genesis hash
	for _, node := range c.Nodes {
		searches.Go(func() {
			genesis, own, err := c.searchNode(ctx, node, wallets)
			mu.Lock()
			defer mu.Unlock()
			if _, foreign := errors.AsType[*client.PinError](err); foreign || errors.Is(err, client.ErrLinkUnverified) {
				c.Failed(err)
			}
			if genesis != "" {
				accounts[genesis] = append(accounts[genesis], own...)
				nodes[genesis]++
			}
			most, answered = max(most, nodes[genesis]), answered || err == nil
		})
	}
	searches.Wait()
	for genesis, own := range accounts {
		if nodes[genesis] == most {
			ids = append(ids, own...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), answered
}

// searchNode returns the accounts that one node proves, even with an error, and the genesis hash of the proofs.
func (c Config) searchNode(ctx context.Context, node *client.Client, wallets []string) (genesis string, ids []string, err error) {
	cluster, err := within(ctx, node.Cluster)
	if err != nil {
		return "", nil, err
	}
	pin := c.Pin
	if pin == nil {
		pin, err = client.NewPin(cluster)
	} else {
		err = pin.Check("in --api", cluster)
	}
	if err == nil {
		node, err = client.New(node.URL(), pin)
	}
	if err != nil {
		return "", nil, err
	}
	for _, wallet := range wallets {
		own, failed := within(ctx, func(ctx context.Context) ([]string, error) { return node.AccountsOfAddress(ctx, wallet) })
		if ids = append(ids, own...); failed != nil && !client.IsCode(failed, "MALFORMED") {
			err = failed
		}
	}
	return pin.Genesis, ids, err
}
