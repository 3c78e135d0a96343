// Package adapters opens the chain adapter for an endpoint. Nodes and guardians share it, so that
// both read a chain with the same code.
package adapters

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/chains/ethereum"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/chains/solana"
	"github.com/coffer-network/coffer/ledger"
)

// Endpoint is the address of a chain node, with its credentials.
type Endpoint struct {
	Name     string // of the chain, as in the genesis
	URL      string
	User     string
	Password string
	Cookie   string // path of the cookie file of Bitcoin Core or Litecoin Core
}

// Open returns the adapter for an endpoint without contacting it. To support another chain, add a case here.
func Open(e Endpoint, p ledger.ChainParam, assets []ledger.AssetParam) (chains.Chain, error) {
	at, err := e.resolve()
	if err != nil {
		return nil, fmt.Errorf("chain %s: %w", e.Name, err)
	}
	family := e.Name
	if p.Kind != "" { // a further EVM network
		family = ledger.Ethereum
	} else if ledger.IsUTXO(e.Name) {
		family = ledger.Bitcoin
	}
	switch family {
	case ledger.Bitcoin:
		return bitcoin.New(bitcoin.Config{Chain: p, URL: at.URL, User: at.User, Password: at.Password, Cookie: at.Cookie})
	case ledger.Ethereum:
		return ethereum.New(ethereum.Config{Chain: p, Assets: assets, URL: at.URL, User: at.User, Password: at.Password})
	case ledger.Solana:
		return solana.New(solana.Config{Chain: p, Assets: assets, URL: at.URL, User: at.User, Password: at.Password})
	case ledger.ICP:
		root, err := hex.DecodeString(p.RootKey)
		if err != nil {
			return nil, fmt.Errorf("chain %s: root key: %w", e.Name, err)
		}
		if len(root) == 0 {
			root = nil // The adapter then uses the main network's key.
		}
		return icp.New(icp.Config{Chain: p, Assets: assets, URL: at.URL, User: at.User, Password: at.Password, RootKey: root})
	}
	return nil, fmt.Errorf("chain %q is not known to this release", e.Name)
}

// errNoURL does not quote the URL, which may hold a password.
var errNoURL = errors.New("url must have the form http://host:port or https://host:port")

// Check reports whether the URL is well formed and the credentials fit together.
func (e Endpoint) Check() error {
	_, err := e.resolve()
	return err
}

// resolve moves credentials from the URL into the fields. If both hold credentials, each chain
// keeps the choice that it made in the first release.
func (e Endpoint) resolve() (Endpoint, error) {
	u, err := url.Parse(e.URL)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return Endpoint{}, errNoURL
	}
	fields := e.User != "" || e.Password != ""
	if e.Cookie != "" && (!ledger.IsUTXO(e.Name) || fields || u.User != nil) {
		return Endpoint{}, errors.New("cookie_file works only with Bitcoin Core and Litecoin Core, and cannot be combined with a user or password")
	}
	if u.User != nil && (!fields || !ledger.IsUTXO(e.Name)) {
		e.User = u.User.Username()
		e.Password, _ = u.User.Password()
	}
	u.User = nil
	e.URL = u.String()
	return e, nil
}
