package config

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/genesischeck"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/secret"
)

// Votes can list chains and assets after the genesis. A node follows them as soon as the vote takes effect. It also
// records them in a file, because at startup it validates the limits and alerts of node.toml before it has a
// ledger.

// listed is the content of that file.
type listed struct {
	Cluster ledger.Hash         `cbor:"1,keyasint"`
	Chains  []ledger.ChainParam `cbor:"2,keyasint"`
	Assets  []ledger.AssetParam `cbor:"3,keyasint"`
}

func (c Config) listedFile() string { return filepath.Join(c.Dir, datadir.ListedFile) }

// listingUnknown reports whether the node was restored from a backup, and has not learned yet what votes have listed.
func (c Config) listingUnknown() bool {
	st, err := os.Stat(c.listedFile())
	return err == nil && st.Size() == 0
}

// listingForRules returns the listing against which limits and alerts are checked. While it is unknown, every asset
// that they name counts as listed. Otherwise a restored node could start only after its operator had deleted them.
func (c Config) listingForRules(g ledger.Genesis) ledger.Listing {
	l := c.listing(g)
	if c.listingUnknown() {
		l.Assets = slices.Clone(l.Assets)
		for _, x := range c.Limits {
			l.Assets = append(l.Assets, ledger.AssetParam{ID: x.Asset})
		}
		for _, x := range c.Alerts {
			l.Assets = append(l.Assets, ledger.AssetParam{ID: x.Asset})
		}
	}
	return l
}

// listing returns the chains and assets that this node last knew to be listed. If the file is missing, unreadable
// or from another cluster, it returns those of the genesis, and the log supplies the rest.
func (c Config) listing(g ledger.Genesis) ledger.Listing {
	l := g.Listing()
	b, err := os.ReadFile(c.listedFile())
	var f listed
	if err != nil || ledger.Unmarshal(b, &f) != nil || f.Cluster != g.Hash() {
		return l
	}
	l.Chains, l.Assets = f.Chains, f.Assets
	return l
}

// unlisted reports whether this release supports a chain that neither the genesis nor a vote has listed. Operators
// configure its endpoint in advance, so that every member is ready for the vote. A vote can give a further EVM network
// any name that is not reserved.
func unlisted(l ledger.Listing, chain string) bool {
	_, ok := l.Chain(chain)
	return !ok && (address.ChainOf(chain).Name != "" || address.CheckNetworkName(chain) == nil)
}

// FollowListed calls follow once for each chain that is listed and has an endpoint, until ctx ends. This includes
// chains that a vote lists later, and chains for which a reload adds an endpoint.
func (n *Live) FollowListed(ctx context.Context, follow func(chain string)) {
	followed := map[string]bool{}
	for {
		if err := n.list(n.users.Member.View()); err != nil {
			n.users.Member.Log().Error("cannot follow a newly listed chain or asset, will retry", slog.Any("err", err))
		}
		n.mu.RLock()
		names := slices.Sorted(maps.Keys(n.chains))
		n.mu.RUnlock()
		for _, name := range names {
			if !followed[name] {
				followed[name] = true
				n.users.Member.Metrics().Begin([]string{name}, nil)
				follow(name)
			}
		}
		if !worker.Sleep(ctx, time.Second) {
			return
		}
	}
}

// list applies what votes have listed since its last call. A chain that gained an asset is restarted, as after a
// reload.
func (n *Live) list(v *ledger.State) error {
	unknown := n.Config().listingUnknown()
	if unknown && !isCurrent(v) {
		return nil // Later entries may list more.
	}
	if !unknown && (v.Added == nil || len(v.Chains) == len(n.listing.Chains) && len(v.Assets) == len(n.listing.Assets)) {
		return nil // nothing is ever delisted
	}
	n.reloading.Lock()
	defer n.reloading.Unlock()
	if err := atomicfile.Write(n.cfg.listedFile(), ledger.Marshal(listed{v.Cluster, v.Chains, v.Assets})); err != nil {
		return err
	}
	all, err := OpenChains(n.cfg, v.Genesis)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	next := maps.Clone(n.chains)
	for name, chain := range all {
		if next[name] == nil || !slices.Equal(assetsOn(n.listing, name), assetsOn(v.Listing, name)) {
			next[name] = chain
			n.begin("chain " + name)
		}
	}
	n.chains, n.listing = next, v.Listing
	n.begin("venues") // so that the venues learn the new symbols
	return nil
}

// isCurrent reports whether the node has caught up with the log.
func isCurrent(v *ledger.State) bool {
	return time.Since(time.UnixMilli(int64(v.Millis))) < time.Minute
}

func assetsOn(l ledger.Listing, chain string) []ledger.AssetParam {
	return slices.DeleteFunc(slices.Clone(l.Assets), func(a ledger.AssetParam) bool { return a.Chain != chain })
}

// Ready returns an error if this node could not serve a proposed chain or asset. The operator's vote in favor
// requires it to succeed, so Q members can read every chain that is listed.
func Ready(ctx context.Context, c Config, v *ledger.State, a ledger.Addition) error {
	if err := genesischeck.CheckAddition(v, a); err != nil {
		return err
	}
	if a.Asset != nil {
		if err := c.priced(*a.Asset); err != nil || !verifiesTokens(a.Asset.Chain) {
			return err
		}
		// The ledger rejects an asset of an unlisted chain.
		if p, ok := v.Listing.Chain(a.Asset.Chain); ok {
			return c.usable(ctx, p, *a.Asset)
		}
		return nil
	}
	switch err := c.usable(ctx, *a.Chain); {
	case err != nil:
		return err
	case ledger.IsUTXO(a.Chain.Name):
		return c.servesBlocks(ctx, *a.Chain)
	case a.Chain.Kind != "":
		return c.hasKind(ctx, *a.Chain)
	}
	return nil
}

// servesBlocks verifies that each endpoint of a UTXO chain has a safe version and serves readable blocks. A Litecoin
// node with default settings is reachable but does not, and the doctor checks only chains that are listed.
func (c Config) servesBlocks(ctx context.Context, p ledger.ChainParam) error {
	ctx, cancel := context.WithTimeout(ctx, diagnoseWithin)
	defer cancel()
	for _, x := range c.endpointsOf(p.Name) {
		for _, f := range c.diagnoseChain(ctx, x, ledger.Listing{Chains: []ledger.ChainParam{p}}) {
			if f.Verdict == chains.Failed && slices.Contains([]string{"network", "version", "blocks"}, f.Check) {
				return fmt.Errorf("endpoint %s of chain %s is not usable: %s. %s", secret.Host(x.URL), p.Name, f.Summary, f.Advice)
			}
		}
	}
	return nil
}

// diagnoseWithin leaves time to answer a client of the control socket, which waits for a minute.
const diagnoseWithin = 40 * time.Second

// hasKind verifies that a further EVM network has the blocks and fees of its kind, which no vote can correct later.
// The kind is a property of the network, so one endpoint decides.
func (c Config) hasKind(ctx context.Context, p ledger.ChainParam) error {
	ctx, cancel := context.WithTimeout(ctx, diagnoseWithin)
	defer cancel()
	x := c.endpointsOf(p.Name)[0]
	passed := 0
	for _, f := range c.diagnoseChain(ctx, x, ledger.Listing{Chains: []ledger.ChainParam{p}}) {
		if (f.Check == "blocks" || f.Check == "fees") && f.Verdict != chains.Failed {
			passed++
		}
	}
	if passed < 2 {
		return fmt.Errorf("endpoint %s of chain %s does not serve the blocks and fees of the kind %s: check the endpoint, and the kind in the proposal", secret.Host(x.URL), p.Name, p.Kind)
	}
	return nil
}

// usable verifies that this node has endpoints for a chain, and that each can serve the assets.
func (c Config) usable(ctx context.Context, p ledger.ChainParam, assets ...ledger.AssetParam) error {
	ends := c.endpointsOf(p.Name)
	if len(ends) == 0 {
		return fmt.Errorf("this node has no endpoint for chain %s: add a [[chain]] section with its name and url to node.toml, then run `coffer node reload`", p.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, reachWithin)
	defer cancel()
	for _, x := range ends {
		chain, err := newChain(x, p, assets)
		if err == nil {
			err = chain.Reach(ctx)
		}
		if v, ok := chain.(tokenVerifier); ok && err == nil {
			err = v.VerifyTokens(ctx)
		}
		if err != nil {
			return fmt.Errorf("endpoint %s of chain %s is not usable: %s", secret.Host(x.URL), x.Name, adapters.Describe(err))
		}
	}
	return nil
}
