package node

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/chains/ethereum"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/chains/solana"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/secret"
)

// newChain connects one chain. A further chain is one line here.
func newChain(c ChainConfig, p ledger.ChainParam, assets []ledger.AssetParam) (adapter, error) {
	at, err := c.endpoint()
	if err != nil {
		return nil, fmt.Errorf("chain %s: %w", c.Name, err)
	}
	switch c.Name {
	case ledger.Bitcoin:
		return bitcoin.New(bitcoin.Config{Chain: p, URL: at.url, User: at.user, Password: at.password, Cookie: c.Cookie})
	case ledger.Ethereum:
		return ethereum.New(ethereum.Config{Chain: p, Assets: assets, URL: at.url, User: at.user, Password: at.password})
	case ledger.Solana:
		return solana.New(solana.Config{Chain: p, Assets: assets, URL: at.url, User: at.user, Password: at.password})
	case ledger.ICP:
		root, err := hex.DecodeString(p.RootKey)
		if err != nil {
			return nil, fmt.Errorf("chain %s: root key: %w", c.Name, err)
		}
		if len(root) == 0 {
			root = nil // the main network's
		}
		return icp.New(icp.Config{Chain: p, Assets: assets, URL: at.url, User: at.user, Password: at.password, RootKey: root})
	}
	return nil, fmt.Errorf("chain %q is not known to this release", c.Name)
}

// openChains connects those chains of a configuration that are listed; it talks to nobody yet.
func (c Config) openChains(g ledger.Genesis) (map[string]chains.Chain, error) {
	by, l := map[string][]adapter{}, c.listing(g)
	for _, x := range c.Chains {
		if unlisted(l, x.Name) {
			continue
		}
		p, _ := l.Chain(x.Name)
		chain, err := newChain(x, p, l.Assets)
		if err != nil {
			return nil, err
		}
		by[x.Name] = append(by[x.Name], chain)
	}
	all := map[string]chains.Chain{}
	for name, list := range by {
		if all[name] = list[0]; len(list) > 1 {
			all[name] = newEndpoints(list)
		}
	}
	return all, nil
}

// endpoint is where a chain's node answers, and as whom this one asks.
type endpoint struct{ url, user, password string }

// errNoURL does not quote what it is about: that may hold a password.
var errNoURL = errors.New("url must have the form http://host:port or https://host:port")

// endpoint takes the credentials from where they are given: the fields, or the URL. Where
// both name some, each chain keeps to what it used in the first release.
func (c ChainConfig) endpoint() (endpoint, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return endpoint{}, errNoURL
	}
	at := endpoint{user: c.User, password: c.Password}
	fields := at.user != "" || at.password != ""
	if c.Cookie != "" && (c.Name != ledger.Bitcoin || fields || u.User != nil) {
		return endpoint{}, errors.New("cookie_file works only with Bitcoin Core and cannot be combined with a user or password")
	}
	if u.User != nil && (!fields || c.Name != ledger.Bitcoin) {
		at.user = u.User.Username()
		at.password, _ = u.User.Password()
	}
	u.User = nil
	at.url = u.String()
	return at, nil
}

// Reached is what became of one question to a chain's node.
type Reached struct {
	Chain string `json:"chain"`
	URL   string `json:"url"`             // scheme, host and port
	Error string `json:"error,omitempty"` // in words, without the endpoint; empty: it answers, and is of the right network
	Early bool   `json:"early,omitempty"` // no vote has listed the chain yet: it was not asked
}

// String says it to an operator.
func (r Reached) String() string {
	switch {
	case r.Early:
		return "waiting for the vote that lists the chain"
	case r.Error != "":
		return "NOT USABLE NOW: " + r.Error
	}
	return "reachable and on the correct network"
}

// reachWithin: a node that takes longer to say which network it is of is of no use.
const reachWithin = 3 * time.Second

// Reach asks each endpoint which network it is of, all at once; in the order of node.toml.
func (c Config) Reach(ctx context.Context, g ledger.Genesis) ([]Reached, error) {
	if _, err := c.openChains(g); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, reachWithin)
	defer cancel()
	out, l := make([]Reached, len(c.Chains)), c.listing(g)
	var wg sync.WaitGroup
	for i, x := range c.Chains {
		wg.Go(func() {
			out[i] = Reached{Chain: x.Name, URL: secret.Host(x.URL)}
			if out[i].Early = unlisted(l, x.Name); out[i].Early {
				return
			}
			p, _ := l.Chain(x.Name)
			chain, err := newChain(x, p, l.Assets)
			if err == nil {
				err = chain.Reach(ctx)
			}
			if err != nil {
				out[i].Error = failing(err)
			}
		})
	}
	wg.Wait()
	return out, nil
}

// verifiesTokens reports whether the chain's adapter checks its tokens when it reaches an endpoint.
func verifiesTokens(chain string) bool { return chain == ledger.Solana }
