package solana

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Config holds a member's endpoint, and the chain and assets that the ledger lists.
type Config struct {
	Chain  ledger.ChainParam // CAIP-2 names the genesis block
	Assets []ledger.AssetParam
	URL    string // HTTP

	User, Password string // may be given in URL instead
}

// Chain is the adapter for Solana. It implements chains.Chain.
type Chain struct {
	name     string
	param    ledger.ChainParam
	native   string // asset ID of SOL, or empty if it is not listed
	tokens   map[solana.PublicKey]listed
	node     client
	known    atomic.Bool                                // the node's network has been verified
	last     atomic.Pointer[spot]                       // newest block of the last step of Watch
	sure     atomic.Pointer[map[ledger.InflowFact]bool] // deposits that the last call of Confirms confirmed
	prices   atomic.Pointer[prices]
	agreed   atomic.Uint64 // View.Rate in the last step of Watch
	attempts knownAttempts
	accounts sync.Map // token accounts of the cluster's addresses, by owner and mint

	freshness follow.Freshness
}

// listed is a token of the classic Token program.
type listed struct {
	id       string
	decimals uint8
}

// New returns the adapter for an HTTP endpoint, without contacting it.
func New(cfg Config) (*Chain, error) {
	if !strings.HasPrefix(cfg.Chain.CAIP2, address.NamespaceSolana+":") {
		return nil, fmt.Errorf("solana: chain %.40q is not of namespace %s", cfg.Chain.CAIP2, address.NamespaceSolana)
	}
	at, err := endpoint.New(endpoint.Address{URL: cfg.URL, User: cfg.User, Password: cfg.Password}, callTimeout)
	if err != nil {
		return nil, fmt.Errorf("solana: %w", err)
	}
	c := &Chain{node: client{Endpoint: at}, name: cfg.Chain.Name, param: cfg.Chain, tokens: map[solana.PublicKey]listed{}}
	for _, a := range cfg.Assets {
		if a.Chain != cfg.Chain.Name {
			continue
		}
		if a.Token == "" {
			c.native = a.ID
			continue
		}
		mint, err := parseKey(a.Token)
		if err != nil {
			return nil, fmt.Errorf("solana: token of %s: %w", a.ID, err)
		}
		if other, ok := c.tokens[mint]; ok {
			return nil, fmt.Errorf("solana: %s and %s are the same token", other.id, a.ID)
		}
		c.tokens[mint] = listed{a.ID, a.Decimals}
	}
	return c, nil
}

// seen returns the slot of the newest block that Watch has read.
func (c *Chain) seen() uint64 {
	if last := c.last.Load(); last != nil {
		return last.Slot
	}
	return 0
}

func parseKey(s string) (solana.PublicKey, error) {
	key, err := address.ParseSolana(s)
	return solana.PublicKey(key), err
}
