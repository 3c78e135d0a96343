package ledgertest

import (
	"fmt"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// XOnly returns the x-only public key in hex.
func XOnly(k *secp256k1.PrivateKey) string { return ledgerdriver.XOnly(k) }

// EscrowGuardians are the three guardians of WithEscrows, ascending, and EscrowGuardianKeys their private keys.
var EscrowGuardians, EscrowGuardianKeys = seeds.EscrowGuardians(3)

// WithEscrows enables escrow loans with two of three guardians and the manual's starting ratios, if the protocol
// version has them.
func WithEscrows(g *ledger.Genesis) {
	if InitialRules(g.Version) >= core.Escrows.Since() {
		ledgerdriver.EnableEscrows(&g.Params, EscrowGuardians, 2)
	}
}

// SignEach returns the BIP-340 signatures of digests.
func SignEach(k *secp256k1.PrivateKey, digests ...[32]byte) (sigs []escrow.Signature) {
	return ledgerdriver.SignSchnorr(k, digests...)
}

// EscrowText asks for 25,000 USDT against 1 BTC for the shortest time. The escrow's key is the wallet's.
func (c *Cluster) EscrowText(w Wallet, nonce uint64, change ...func(*address.Command)) string {
	cmd := ledgerdriver.OpenEscrow(c.State.Grammar(), w.Key, EthereumPayee(PayeeETH), BitcoinPayee(7))
	return c.Text(w, cmd, append([]func(*address.Command){func(a *address.Command) {
		a.Nonce, a.Account = nonce, address.EscrowID(c.State.Genesis.ClusterName(), w.ID, nonce)
	}}, change...)...)
}

// BitcoinPayee is PayeeBTC in CAIP-10 form.
func BitcoinPayee(i int) address.CAIP10 {
	return Must(address.SplitCAIP10(BitcoinCAIP2 + ":" + PayeeBTC(i)))
}

// EscrowOf returns the account of a wallet's escrow loan.
func EscrowOf(c *Cluster, w Wallet, nonce uint64) ledger.AccountID {
	return core.Hex16(address.EscrowID(c.State.Genesis.ClusterName(), w.ID, nonce))
}

// Escrow returns the record of an escrow loan.
func (c *Cluster) Escrow(id ledger.AccountID) ledger.Escrow { return At(&c.State.Escrows, id) }

// EscrowCoin returns the fact of a new coin at an escrow's address, in the next block.
func (c *Cluster) EscrowCoin(id ledger.AccountID, sats uint64) ledger.InflowFact {
	return ledger.InflowFact{
		Chain: ledger.Bitcoin, ID: fmt.Sprintf("%x:0", SeedOf(id, int(c.State.Height))), Address: c.Escrow(id).Address, Asset: "btc",
		Amount: fixed.New(sats), Height: At(&c.State.Tips, ledger.Bitcoin).Height + 1, Block: "block-e",
	}
}

// Acknowledgment returns the acknowledgment of an escrow's terms by its i-th guardian.
func (c *Cluster) Acknowledgment(id ledger.AccountID, i int) ledger.Cosign {
	t := c.Escrow(id).Contract.Terms
	return ledgerdriver.Acknowledgment(id, t, EscrowGuardianKeys[t.Guardians[i]])
}

// Cosignature returns the signatures of an escrow's collection by its i-th guardian.
func (c *Cluster) Cosignature(id ledger.AccountID, i int) ledger.Cosign {
	e := c.Escrow(id)
	return ledgerdriver.Cosignature(id, Must(e.Spend()), EscrowGuardianKeys[e.Contract.Terms.Guardians[i]])
}

// EscrowSignatures returns the cluster's signatures for the open batch of an escrow, or why members refuse them.
func (c *Cluster) EscrowSignatures(id ledger.AccountID) (ledger.EscrowSigned, error) {
	batch := c.Escrow(id).Batch
	if batch == 0 {
		return ledger.EscrowSigned{}, fmt.Errorf("the escrow is %s and has no open batch", c.Escrow(id).Phase)
	}
	signing, err := c.State.VerifyEscrow(batch, At(&c.State.Batches, batch).Newest().K)
	if err != nil {
		return ledger.EscrowSigned{}, err
	}
	return c.master().SignEscrow(batch, signing), nil
}

// LiquidateEscrow returns the request that liquidates an escrow loan.
func (c *Cluster) LiquidateEscrow(id ledger.AccountID) address.Command {
	return ledgerdriver.LiquidateEscrow(c.State, id, BitcoinPayee(9))
}
