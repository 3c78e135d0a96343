package stress

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// cluster writes the log of one ledger on behalf of its members and users.
type cluster struct {
	state    *ledger.State
	keys     []ed25519.PrivateKey
	quorum   int // members whose attestations suffice for every kind of fact
	sequence uint64
	users    int
	onEvent  func(ledger.Event)

	// hashing computes heads and state roots, as a node does. Only the key generation needs them.
	hashing bool

	// err is the first failure. Later entries are dropped, so callers need to check it only once a round.
	err error
}

// newCluster returns a cluster whose members have generated their keys.
func newCluster(g ledger.Genesis, keys []ed25519.PrivateKey) (*cluster, error) {
	state, err := ledger.NewState(g)
	if err != nil {
		return nil, err
	}
	c := &cluster{state: state, keys: keys, quorum: max(g.Epoch.Q(), 2*g.Epoch.F+1), onEvent: func(ledger.Event) {}}
	c.hashing = true
	c.generateKeys()
	c.hashing = false
	return c, c.err
}

func (c *cluster) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

// execute applies one log entry. A day has about 100,000 entries, and signing and verifying them
// would take longer than applying them.
func (c *cluster) execute(command ledger.Command) ledger.Code {
	if c.err != nil {
		return ledger.Broken
	}
	var result ledger.Result
	if c.hashing {
		result = c.state.ExecuteWith(ledger.Marshal(command), ledgerdriver.SkipSignatures{})
	} else {
		result = c.state.Simulate(command, ledgerdriver.SkipSignatures{})
	}
	if len(result.Panics) > 0 {
		c.fail("a log entry triggered a bug in Coffer: %s", result.Panics[0])
	}
	for _, event := range result.Events {
		c.onEvent(event)
	}
	return result.Code
}

// tryAttest has the first members attest the body, and stops at the first rejection.
func (c *cluster) tryAttest(members int, kind ledger.Kind, body any) ledger.Code {
	raw := ledger.Marshal(body)
	for _, member := range c.state.Genesis.Epoch.Members[:members] {
		c.sequence++
		attestation := &ledger.Attestation{Cluster: c.state.Cluster, Member: member.ID, Seq: c.sequence, Kind: kind, Body: raw}
		if code := c.execute(ledger.Command{Attestation: attestation}); code != ledger.OK {
			return code
		}
	}
	return ledger.OK
}

func (c *cluster) attestBy(members int, kind ledger.Kind, body any) {
	if code := c.tryAttest(members, kind, body); code != ledger.OK {
		c.fail("the ledger rejected the simulated members' attestation %T with %s", body, code)
	}
}

func (c *cluster) attest(kind ledger.Kind, body any) { c.attestBy(c.quorum, kind, body) }

// generateKeys attests a key generation and its test signatures, and activates the first epoch.
func (c *cluster) generateKeys() {
	s := c.state
	all := func(kind ledger.Kind, body any) { c.attestBy(len(c.keys), kind, body) }
	for range 2 {
		all(ledger.KindClock, ledger.Clock{Millis: s.Millis + 1_000})
	}
	if s.Next == nil {
		c.fail("the ledger did not start a key generation")
		return
	}
	master := ledgerdriver.MasterKeys{ECDSA: seeds.Secp256k1("secp256k1", 0), Ed25519: seeds.Ed25519("ed25519", 0)}
	master.OpenEpoch(func() *ledger.State { return s }, all)
	if s.Opening == nil {
		c.fail("the ledger did not open the first epoch")
		return
	}
	c.attestBy(1, ledger.KindFlip, ledgerdriver.CertifyOpening(s, c.keys))
	master.ProveEpoch(s, all)
}

// user is an account and the Ethereum wallet that signs for it.
type user struct {
	wallet address.CAIP10
	rawID  [16]byte
	id     ledger.AccountID
}

func (c *cluster) openAccount() user {
	c.users++
	network := walletChain
	if chain, ok := c.state.Chain(ledger.Ethereum); ok {
		network = chain.CAIP2
	}
	wallet, err := address.ParseCAIP10(network + ":" + address.EthereumAddress([20]byte(seeds.Seed("wallet", c.users))))
	if err != nil {
		c.fail("create a wallet on %s: %w", network, err)
	}
	u := user{wallet: wallet, rawID: address.AccountID(c.state.ClusterName(), wallet)}
	u.id = hex.EncodeToString(u.rawID[:])
	if code := c.request(u, address.Command{Action: address.ActionOpenAccount}); code != ledger.OK {
		c.fail("the ledger rejected a new account with %s", code)
	}
	return u
}

// request completes a user's request and applies it.
func (c *cluster) request(u user, command address.Command) ledger.Code {
	s := c.state
	command.Account = u.rawID
	ledgerdriver.CompleteRequest(s, &command, u.wallet, s.Params.ExpirySeconds)
	return c.execute(ledger.Command{Intent: &ledger.Intent{Scheme: address.SchemeEIP191, Text: s.Grammar().Render(&command)}})
}

func (c *cluster) amount(a *asset, units fixed.Int) address.Amount {
	return c.state.Grammar().Amount(a.ID, units.String())
}

func (c *cluster) pool(a *asset) ledger.Pool {
	pool, _ := c.state.Pools.Get(a.ID)
	return pool
}

func (c *cluster) position(u user, a *asset) ledger.Position {
	account, _ := c.state.Accounts.Get(u.id)
	return account.Position(a.ID)
}

// supplied returns a user's supply in whole coins.
func (c *cluster) supplied(u user, a *asset) float64 {
	return a.coins(c.position(u, a).Supply) * fromRay(c.pool(a).SupplyIndex)
}

func fromRay(index fixed.Int) float64 { return toFloat(index) / 1e27 }
