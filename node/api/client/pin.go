package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// Purposes of an account's addresses.
const (
	Supply = "supply"
	Repay  = "repay"
)

// Pin is what a client remembers of the cluster it first met. A node that later
// names others is refused, not followed (spec: requests §6). Keys are those of the
// first generation and never change. A key rotation sets Rotated.
type Pin struct {
	Cluster string            `json:"cluster"`
	Genesis string            `json:"genesis"`
	Keys    []PinnedKey       `json:"keys"`
	Chains  map[string]string `json:"chains"` // path word to CAIP-2
	// Taproot: accounts had P2TR addresses on Bitcoin besides when the cluster was first met.
	Taproot bool `json:"taproot,omitempty"`
	// Rotated replaces Keys in the derivation of addresses. It is nil until the pin has advanced.
	Rotated *RotatedKeys `json:"rotated,omitempty"`
	// Guardians are the escrow guardians that the user has pinned. They are never taken from a node.
	Guardians []PinnedGuardian `json:"guardians,omitempty"`
	// Protocol has no effect. Pins that release 0.6.0 stored have it.
	Protocol uint64 `json:"protocol,omitempty"`
}

// PinnedKey is one master public key.
type PinnedKey struct {
	Key       string `json:"key"`
	Scheme    string `json:"scheme"`
	MasterPub string `json:"masterPub"`
}

// NewPin is what to remember of a cluster met for the first time.
func NewPin(cl *Cluster) (*Pin, error) {
	if len(cl.Keys) == 0 {
		return nil, errors.New("the cluster has no keys yet: try again when coffer status shows that key generation has finished")
	}
	p := &Pin{Cluster: cl.Cluster, Genesis: cl.Genesis, Chains: map[string]string{}}
	for _, k := range cl.Keys {
		p.Keys = append(p.Keys, PinnedKey{Key: k.Key, Scheme: k.Scheme, MasterPub: k.MasterPub})
	}
	for _, c := range cl.Chains {
		p.Chains[c.Name] = c.CAIP2
		p.Taproot = p.Taproot || c.Taproot
	}
	if err := p.validate(); err != nil {
		return nil, fmt.Errorf("the node's description of its cluster is invalid: %w", err)
	}
	return p, nil
}

// validate: the Cluster string carries half of the genesis hash, and the two must agree.
func (p *Pin) validate() error {
	if len(p.Genesis) != 64 || len(p.Cluster) < 32 || p.Cluster[len(p.Cluster)-32:] != p.Genesis[:32] || !address.IsCluster(p.Cluster) {
		return errors.New("the cluster name does not match the genesis hash")
	}
	if len(p.Keys) == 0 {
		return errors.New("it contains no master keys")
	}
	return validateGuardians(p.Guardians)
}

// PinError says that a node names another cluster than the pinned one.
type PinError struct{ Node, What, Pinned, Named string }

func (e *PinError) Error() string {
	return fmt.Sprintf("node %s does not belong to the pinned cluster: its %s is %s, but the pinned value is %s", e.Node, e.What, AbbreviateAddresses(e.Named), e.Pinned)
}

// Check compares what a node says with the pin.
func (p *Pin) Check(node string, cl *Cluster) error {
	if cl.Cluster != p.Cluster {
		return &PinError{node, "cluster", p.Cluster, cl.Cluster}
	}
	if cl.Genesis != p.Genesis {
		return &PinError{node, "genesis hash", p.Genesis, cl.Genesis}
	}
	if len(cl.Keys) == 0 && len(p.Keys) > 0 { // it started a moment ago and reads its log from the beginning
		return fmt.Errorf("node %s is still catching up and does not know the cluster's keys yet: try again in a moment, or use another node", node)
	}
	for _, k := range p.Keys {
		i := slices.IndexFunc(cl.Keys, func(n Key) bool { return n.Key == k.Key })
		if i < 0 {
			return &PinError{node, "master key " + k.Key, k.MasterPub, "absent"}
		}
		if n := cl.Keys[i]; n.MasterPub != k.MasterPub || n.Scheme != k.Scheme {
			return &PinError{node, "master key " + k.Key, k.MasterPub, n.MasterPub}
		}
	}
	for name, caip2 := range p.Chains {
		if i := slices.IndexFunc(cl.Chains, func(c Chain) bool { return c.Name == name }); i < 0 || cl.Chains[i].CAIP2 != caip2 {
			return &PinError{node, "chain " + name, caip2, "missing or different"}
		}
		for _, c := range cl.Chains {
			if (c.Name == name) != (c.CAIP2 == caip2) {
				return &PinError{node, "chain " + name, caip2, fmt.Sprintf("also listed as %q with the ID %q", c.Name, c.CAIP2)}
			}
		}
	}
	return nil
}

// MismatchError says that a node names a deposit address which the pinned keys
// do not give. It does not contain the address: what is not shown is not paid.
type MismatchError struct{ Node, Account, Chain, Purpose string }

func (e *MismatchError) Error() string {
	return fmt.Sprintf("node %s returned a %s address on %s for account %s that does not match the pinned keys: do not use this node",
		e.Node, e.Purpose, e.Chain, e.Account)
}

var errNoPin = errors.New("addresses can be verified only against pinned keys: load or create a wallet first")

// ErrNoAddress: the account has no such address yet.
var ErrNoAddress = errors.New("the address does not exist yet")

// DepositAddress derives an account's address for an asset from the pinned keys, and returns it only if this node
// names the same. With other nodes, it must be Confirmed. It follows a key rotation as FollowKeys does.
//
// A supply address from a single node also needs the account's proof, for which a new account waits about two
// seconds. A repayment never waits.
func (c *Client) DepositAddress(ctx context.Context, account string, asset Asset, purpose string, others ...*Client) (Address, error) {
	if c.Pin() == nil {
		return Address{}, errNoPin
	}
	for taproot := true; ; taproot = false { // After a vote for Taproot, one node may have that address before another.
		at, _, err := Confirmed(ctx, append([]*Client{c}, others...), account, func(ctx context.Context, node *Client) (Address, error) {
			at, err := c.addressAt(ctx, node, account, asset, purpose)
			if !taproot {
				at.Taproot = ""
			}
			return at, err
		})
		if err == nil && len(others) == 0 && purpose == Supply {
			err = c.ProveExistence(ctx, account)
		}
		if err == nil {
			return at, nil
		}
		if !taproot || !errors.Is(err, ErrNodesDisagree) {
			return Address{}, err
		}
	}
}

// ProveExistence keeps a node from pretending to have opened an account, whose addresses nobody would watch.
// It waits briefly for the proof of a new account.
func (c *Client) ProveExistence(ctx context.Context, account string) error {
	if c.Pin() == nil {
		return errNoPin
	}
	err := untilCertified(ctx, readWait, func() error {
		if newestProof(ctx, c.nodes(), account) == nil {
			return ErrUncertified
		}
		return nil
	})
	if err != nil {
		return errors.Join(fmt.Errorf("node %s has not proven that account %s exists, so its address is not shown: try again in a minute, or use another node", c.name, account), ctx.Err())
	}
	return nil
}

// addressAt is DepositAddress for one node.
func (c *Client) addressAt(ctx context.Context, node *Client, account string, asset Asset, purpose string) (Address, error) {
	cl, err := node.Cluster(ctx)
	if err != nil {
		return Address{}, err
	}
	a, err := node.Account(ctx, account)
	if err != nil {
		return Address{}, err
	}
	if err := c.followAddresses(ctx, node, a.Addresses); err != nil {
		return Address{}, err
	}
	own, err := c.Pin().with(cl).derive(account, asset.Chain, purpose, true)
	if err != nil {
		return Address{}, err
	}
	if asset.CAIP2 != "" && asset.CAIP2 != own.CAIP2 {
		return Address{}, &PinError{c.name, "network of " + asset.ID, own.CAIP2, asset.CAIP2}
	}
	i := slices.IndexFunc(a.Addresses, func(x Address) bool { return x.Chain == asset.Chain && x.Purpose == purpose })
	if i < 0 {
		return Address{}, fmt.Errorf("%s address on %s for account %s at node %s: %w", purpose, asset.Chain, account, node.base, ErrNoAddress)
	}
	if a.ID != account || !own.namedAs(a.Addresses[i]) {
		return Address{}, &MismatchError{node.base, account, asset.Chain, purpose}
	}
	if own.Taproot = a.Addresses[i].Taproot; asset.Token != "" && own.ICRC1 != "" {
		own.Address, own.ICRC1 = own.ICRC1, "" // Tokens accept only this form.
	}
	return own, nil
}

// namedAs reports whether a node names what was derived: all of it, or no Taproot address, which
// an account has only after a while where a vote brought them.
func (a Address) namedAs(named Address) bool {
	if named.Taproot == "" {
		a.Taproot = ""
	}
	return a == named
}

// with is p and what votes listed since the cluster was first met, to compare with what its nodes
// name. All addresses come from the pinned keys too.
func (p *Pin) with(cl *Cluster) *Pin {
	all := *p
	all.Chains = maps.Clone(p.Chains)
	for _, c := range cl.Chains {
		if _, known := all.Chains[c.Name]; !known {
			all.Chains[c.Name] = c.CAIP2
		}
	}
	return &all
}

// Derive computes an account's address from the pinned keys alone. It has a Taproot address only on Bitcoin, because
// the pin does not record whether the cluster watches those on other chains. DepositAddress asks the nodes.
func (p *Pin) Derive(account, chain, purpose string) (Address, error) {
	return p.derive(account, chain, purpose, p.Taproot && p.Chains[chain] == p.bitcoinChain())
}

// bitcoinChain returns the CAIP-2 ID of the cluster's Bitcoin network, or "".
func (p *Pin) bitcoinChain() string {
	for name, caip2 := range p.Chains {
		if id, _ := address.SplitCAIP10(caip2 + ":x"); id.IsBitcoin() && id.Family().Name == name {
			return caip2
		}
	}
	return ""
}

func (p *Pin) derive(account, chain, purpose string, taproot bool) (Address, error) {
	id, err := ParseAccount(account)
	if err != nil {
		return Address{}, err
	}
	c := address.ChainOf(chain)
	caip2, known := p.Chains[chain]
	if address.CheckNetworkName(chain) == nil && strings.HasPrefix(caip2, address.NamespaceEthereum+":") {
		c = address.FamilyOf(chain) // Accounts have their Ethereum addresses on every EVM network.
	}
	if c.Name == "" || !known {
		return Address{}, fmt.Errorf("no deposit addresses on chain %q", chain)
	}
	path := address.Path{Chain: c.Name, Role: c.Deposit}
	switch purpose {
	case Supply:
		path.Subaccount = address.DepositSubaccount(id)
	case Repay:
		path.Subaccount = address.RepaySubaccount(id)
	default:
		return Address{}, fmt.Errorf("purpose %q: expected %s or %s", purpose, Supply, Repay)
	}
	keys := p.NewestKeys()
	i := slices.IndexFunc(keys, func(k PinnedKey) bool { return k.Scheme == c.Key })
	if i < 0 {
		return Address{}, fmt.Errorf("no %s master key is pinned", c.Key)
	}
	pub, err := hex.DecodeString(keys[i].MasterPub)
	if err != nil {
		return Address{}, fmt.Errorf("pinned key %s: %w", keys[i].Key, err)
	}
	child, at, err := c.Derive(caip2, keys[i].Key, pub, path)
	if err != nil {
		return Address{}, err
	}
	a := Address{
		Chain: chain, CAIP2: caip2, Purpose: purpose, Role: path.Role, Address: at,
		Key: keys[i].Key, Path: hex.EncodeToString(child.Path.Bytes()),
	}
	if paid := c.PaidAt(at, child.Pub, path.Subaccount); paid != at {
		a.ICRC1 = paid
	}
	if taproot && c.UTXO != nil {
		_, a.Taproot, err = c.Taproot().Derive(caip2, keys[i].Key, pub, path)
	}
	return a, err
}

// AccountOf is the account that a signer opens in the pinned cluster.
func (p *Pin) AccountOf(signer address.CAIP10) string {
	id := address.AccountID(p.Cluster, signer)
	return hex.EncodeToString(id[:])
}

// CheckAddresses compares every address that a node names for an account with
// the one derived from the pinned keys.
func (c *Client) CheckAddresses(ctx context.Context, a *Account) error {
	cl, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	if c.Pin() == nil {
		return errNoPin
	}
	if err := c.followAddresses(ctx, c, a.Addresses); err != nil {
		return err
	}
	pin := c.Pin().with(cl)
	for _, named := range a.Addresses {
		own, err := pin.derive(a.ID, named.Chain, named.Purpose, true)
		if err != nil {
			return quotingError{err}
		}
		if !own.namedAs(named) {
			return &MismatchError{c.name, a.ID, named.Chain, named.Purpose}
		}
	}
	return nil
}
