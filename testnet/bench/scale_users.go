package bench

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// coin is the native asset of a chain, with the amounts that the benchmark moves.
type coin struct {
	chain, pool, symbol string

	deposit    string // of the depositor, in whole coins
	withdrawal string // in base units
}

var (
	// A withdrawal of this size is boosted, so the pool vault pays many in one transaction.
	bitcoinCoin = coin{ledger.Bitcoin, "btc", "BTC", "10", "10000"}
	etherCoin   = coin{ledger.Ethereum, "eth", "ETH", "1000", "20000000000000000"}
	solanaCoin  = coin{ledger.Solana, "sol", "SOL", "1000", "10000000"}
	icpCoin     = coin{ledger.ICP, "icp", "ICP", "10000", "10000000"}
)

// depositor is the number of the user who makes the real deposits. The generated users follow.
const depositor = 0

// solanaDevnet is a chain whose wallets every testnet accepts.
const solanaDevnet = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"

// scaleSigner returns the wallet of a user. Its key is public, and controls only test coins on loopback.
func scaleSigner(user int) solanaSigner {
	seed := sha256.Sum256(fmt.Appendf(nil, "coffer bench scale user %d", user))
	key := ed25519.NewKeyFromSeed(seed[:])
	id, _ := address.SplitCAIP10(solanaDevnet + ":" + address.SolanaAddress(key.Public().(ed25519.PublicKey))) // It is well formed.
	return solanaSigner{key, id}
}

// user returns a user who calls one member. Its nonce is that of a generated account.
func (n *scaleNet) user(number, member int) *benchUser {
	signer := scaleSigner(number)
	return &benchUser{
		api: n.Nodes[member%len(n.Nodes)].Client, signer: signer, account: address.AccountID(n.Genesis.ClusterName(), signer.ID()), nonce: 1,
	}
}

// newPayee returns an address that has never received anything, so that its balance shows what a payout paid.
func newPayee(chain string) (string, error) {
	pub, _, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return "", err
	}
	switch chain {
	case ledger.Bitcoin:
		return address.AddressOf(address.Regtest, append([]byte{0, 20}, pub[:20]...))
	case ledger.Ethereum:
		return address.EthereumAddress([20]byte(pub[:20])), nil
	case ledger.Solana:
		return address.SolanaAddress(pub), nil
	}
	principal, err := address.ICPPrincipalOf(pub)
	return address.ICPAccountOf(principal, [32]byte{}).String(), err
}

// signWithdrawal prepares and signs the user's next request, a withdrawal to a new address.
func (u *benchUser) signWithdrawal(ctx context.Context, c coin, units string) (client.Submission, error) {
	to, err := newPayee(c.chain)
	if err != nil {
		return client.Submission{}, err
	}
	a, err := u.api.PreparePayout(ctx, address.ActionWithdraw, u.signer.ID(), accountHex(u.account), client.Payout{Pool: c.pool, Amount: units, To: to})
	if err != nil {
		return client.Submission{}, fmt.Errorf("prepare a withdrawal of %s: %w", c.symbol, err)
	}
	return u.api.Sign(u.signer, nil, a)
}

// withdraw requests a withdrawal to a new address, and returns the ID of its payout.
func (u *benchUser) withdraw(ctx context.Context, c coin, units string) (uint64, error) {
	s, err := u.signWithdrawal(ctx, c, units)
	if err != nil {
		return 0, err
	}
	r, err := u.api.SubmitText(ctx, s, accountHex(u.account))
	if err != nil {
		return 0, fmt.Errorf("withdraw %s: %w", c.symbol, err)
	}
	return r.Outflow, nil
}

// awaitPayout polls a member until done holds for a payout. It fails if the payout is refunded or on hold.
func (n *scaleNet) awaitPayout(ctx context.Context, api *client.Client, id uint64, done func(*client.OutflowDetail) bool) (*client.OutflowDetail, error) {
	var d *client.OutflowDetail
	failed := func() bool { return d.State == ledger.Refunded.String() || d.State == ledger.Hold.String() }
	err := n.await(ctx, func() bool {
		var err error
		d, err = api.Outflow(ctx, id)
		return err == nil && (done(d) || failed())
	})
	if err != nil {
		return nil, fmt.Errorf("wait for payout %d: %w", id, err)
	}
	if failed() {
		return nil, fmt.Errorf("payout %d of %s is in the state %s", id, d.Symbol, d.State)
	}
	return d, nil
}

func isPaid(d *client.OutflowDetail) bool { return d.Paid }
func isSent(d *client.OutflowDetail) bool { return d.Paid || len(d.Local.Sent) > 0 }
