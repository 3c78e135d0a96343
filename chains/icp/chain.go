package icp

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Native is the canister ID of the ICP ledger, which is the same on every Internet Computer network.
const Native = "ryjl3-tyaaa-aaaaa-aaaba-cai"

// Config holds a member's endpoint, and the chain and assets that the ledger lists.
type Config struct {
	Chain  ledger.ChainParam
	Assets []ledger.AssetParam
	URL    string

	User, Password string           // may be given in URL instead
	RootKey        []byte           // DER; nil means the main network's key
	Now            func() time.Time // nil means time.Now
}

// Chain is the adapter for the Internet Computer. It implements chains.Chain.
type Chain struct {
	name   string
	param  ledger.ChainParam
	assets map[string]string // asset id by the canister of its ledger
	root   []byte
	now    func() time.Time
	at     *endpoint.Endpoint

	verifier  *wire.Verifier
	sequences map[string]uint64 // each asset's own sequence of payment numbers, by canister

	mu     sync.Mutex
	dead   map[string]uint64 // anchors proven unpaid, with the expiry of their newest envelope
	recent map[string]recent // by canister

	certifiedAt map[string]uint64       // time of the newest verified certificate in ns, by canister
	searches    map[string]*search      // unfinished searches for expired payouts, by canister
	placed      map[uint64]follow.Block // results of source.before since the last successful step
	earlyTips   map[string]tip          // of tokens at their last errEarly, by canister
	pausedUntil map[string]time.Time    // of isolated tokens that failed slowly, by canister

	progress follow.Progress
}

// New returns the adapter for a replica or a gateway, without contacting it.
func New(cfg Config) (*Chain, error) {
	if !strings.HasPrefix(cfg.Chain.CAIP2, address.NamespaceICP+":") {
		return nil, fmt.Errorf("icp: chain %.40q is not of namespace %s", cfg.Chain.CAIP2, address.NamespaceICP)
	}
	at, err := endpoint.New(endpoint.Address{URL: cfg.URL, User: cfg.User, Password: cfg.Password}, callTimeout)
	if err != nil {
		return nil, fmt.Errorf("icp: %w", err)
	}
	c := &Chain{name: cfg.Chain.Name, param: cfg.Chain, assets: map[string]string{}, root: cfg.RootKey, now: cfg.Now, at: at, dead: map[string]uint64{}, recent: map[string]recent{}}
	c.certifiedAt, c.searches, c.placed = map[string]uint64{}, map[string]*search{}, map[uint64]follow.Block{}
	c.sequences, c.pausedUntil, c.earlyTips = map[string]uint64{}, map[string]time.Time{}, map[string]tip{}
	if c.now == nil {
		c.now = time.Now
	}
	if c.root == nil {
		if c.root, err = hex.DecodeString(address.ICPMainnetRootKey); err != nil {
			return nil, fmt.Errorf("icp: root key: %w", err)
		}
	}
	c.verifier = wire.NewVerifier(c.root)
	for _, a := range cfg.Assets {
		if a.Chain != cfg.Chain.Name {
			continue
		}
		canister := c.canister(a.Token)
		if canister == nil {
			return nil, fmt.Errorf("icp: the ledger of %s is not a canister: %.63q", a.ID, a.Token)
		}
		if other, ok := c.assets[string(canister)]; ok {
			return nil, fmt.Errorf("icp: %s and %s are the same token", other, a.ID)
		}
		c.assets[string(canister)], c.sequences[string(canister)] = a.ID, ledger.TokenSequence(a.Token)
	}
	return c, nil
}

// canister returns the ledger canister of a token, or nil if the token is not a valid principal. The empty
// token means ICP.
func (c *Chain) canister(token string) []byte {
	if token == "" {
		token = Native
	}
	b, err := address.ParsePrincipal(token)
	if err != nil {
		return nil
	}
	return b
}

func (c *Chain) book(canister []byte) *book {
	return &book{c: c, id: canister, native: c.isNative(canister)}
}

func (c *Chain) isNative(canister []byte) bool { return bytes.Equal(canister, c.canister("")) }
