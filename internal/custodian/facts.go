package custodian

import (
	"context"
	"fmt"
	"net/url"
	"sync"

	"github.com/coffer-network/coffer/node/api/client"
)

// facts decide whether the wallet pays, and how much. No proof covers them, so the nodes must confirm them.
type facts struct {
	outflow uint64
	phase   string
	sats    int64 // of the coin

	halted, unhealthy bool
	arriving          bool // a repayment that ends the placement is in a block
}

func factsOf(a *client.Account) facts {
	p := a.Placement
	if p == nil {
		return facts{}
	}
	f := facts{outflow: p.Outflow, phase: p.Phase, sats: number(p.Amount), halted: p.ReturnsHalted}
	f.unhealthy = p.HealthFactor != nil && below(*p.HealthFactor, returnHealthBps)
	if quote := bitcoinOf(a).Repayment; quote != nil {
		f.arriving = number(quote.Incoming) > 0 && ends(p, number(quote.Incoming))
	}
	return f
}

// ends reports whether a payment ends a placement, which the ledger allows with a rest of the debt. It stays somewhat below
// the ledger's 5%, because interest continues.
func ends(p *client.Placement, sats int64) bool {
	return number(p.Owed)-sats < max(FeeReserveSats, number(p.Owed)/25)
}

// confirmedAccount returns the answer of a node whose facts the others confirm, so that no single node is needed.
func (k *Keeper) confirmedAccount(ctx context.Context) (*client.Account, error) {
	var mu sync.Mutex
	answers := map[facts]*client.Account{}
	nodes := append([]*client.Client{k.Client}, k.Others...)
	agreed, _, err := client.Confirmed(ctx, nodes, k.Account, func(ctx context.Context, node *client.Client) (facts, error) {
		var a client.Account
		current := url.Values{"consistency": {"linearizable"}} // A node that has lost its peers would otherwise hide a recall.
		if err := node.Get(ctx, "/v1/accounts/"+url.PathEscape(k.Account), current, &a); err != nil {
			return facts{}, err
		}
		mu.Lock()
		defer mu.Unlock()
		answers[factsOf(&a)] = &a
		return factsOf(&a), nil
	})
	if err != nil {
		return nil, fmt.Errorf("the state of the coin is unknown, so check it at another node if this lasts: %w", err)
	}
	mu.Lock()
	defer mu.Unlock()
	return answers[agreed], nil
}
