package ledgertest

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// XOnly returns the x-only public key in hex.
func XOnly(k *secp256k1.PrivateKey) string {
	return hex.EncodeToString(schnorr.SerializePubKey(k.PubKey()))
}

// EscrowGuardians are the three guardians of WithEscrows, ascending, and EscrowGuardianKeys their private keys.
var EscrowGuardians, EscrowGuardianKeys = func() (names []string, keys map[string]*secp256k1.PrivateKey) {
	keys = map[string]*secp256k1.PrivateKey{}
	for i := range 3 {
		k := secp256k1.PrivKeyFromBytes(SeedOf("escrow guardian", i))
		names, keys[XOnly(k)] = append(names, XOnly(k)), k
	}
	slices.Sort(names)
	return names, keys
}()

// WithEscrows enables escrow loans with two of three guardians and the manual's starting ratios, if the protocol
// version has them.
func WithEscrows(g *ledger.Genesis) {
	if p := &g.Params; InitialRules(g.Version) >= core.Escrows.Since() {
		p.EscrowGuardians, p.EscrowQuorum, p.EscrowDebtCap, p.EscrowMaxLoan = EscrowGuardians, 2, 90_000, 50_000
		p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps = 6_000, 7_000, 10_800, 3_000
	}
}

// SignEach returns the BIP-340 signatures of digests.
func SignEach(k *secp256k1.PrivateKey, digests ...[32]byte) (sigs []escrow.Signature) {
	for _, d := range digests {
		sigs = append(sigs, escrow.Signature(Must(schnorr.Sign(k, d[:], schnorr.FastSign())).Serialize()))
	}
	return sigs
}

// EscrowText asks for 25,000 USDT against 1 BTC for the shortest time. The escrow's key is the wallet's.
func (c *Cluster) EscrowText(w Wallet, nonce uint64, change ...func(*address.Command)) string {
	g := c.State.Grammar()
	cmd := address.Command{
		Action: address.ActionOpenEscrow, Collateral: g.Amount("btc", "100000000"),
		Amount: g.Amount(USDTPool, "25000000000"), Pool: USDTPool, To: EthereumPayee(PayeeETH), MaxFee: g.Amount(USDTPool, "10000000"),
		RefundTo: BitcoinPayee(7), Key: [32]byte(schnorr.SerializePubKey(w.Key.PubKey())), Blocks: escrow.MinBlocks,
	}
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
	return ledger.Cosign{Account: id, Guardian: t.Guardians[i], Signatures: SignEach(EscrowGuardianKeys[t.Guardians[i]], t.AckDigest())}
}

// Cosignature returns the signatures of an escrow's collection by its i-th guardian.
func (c *Cluster) Cosignature(id ledger.AccountID, i int) ledger.Cosign {
	e := c.Escrow(id)
	g := e.Contract.Terms.Guardians[i]
	return ledger.Cosign{Account: id, Guardian: g, TxID: e.Collection.TxID, Signatures: SignEach(EscrowGuardianKeys[g], Must(e.Spend()).Digests()...)}
}

// EscrowKey returns the cluster's private key for an escrow.
func (c *Cluster) EscrowKey(contract escrow.Contract) *secp256k1.PrivateKey {
	master, _ := c.secrets(contract.Terms.KeyID())
	delta := Must(address.DeriveTaproot(contract.Terms.KeyID(), master.PubKey().SerializeCompressed(), contract.Path)).Delta
	var scalar secp256k1.ModNScalar
	scalar.SetBytes(&delta)
	return secp256k1.NewPrivateKey(scalar.Add(&master.Key))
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
	return ledger.EscrowSigned{Batch: batch, Signatures: SignEach(c.EscrowKey(signing.Contract), signing.Digests...)}, nil
}

// LiquidateEscrow returns the request that liquidates an escrow loan.
func (c *Cluster) LiquidateEscrow(id ledger.AccountID) address.Command {
	g, pool := c.State.Grammar(), c.Escrow(id).Contract.Terms.Asset
	return address.Command{
		Action: address.ActionLiquidate, Amount: g.MaxAmount(pool), Pool: pool, CollateralPool: "btc", Borrower: Must(core.HexBytes16(id)),
		AutoWithdrawTo: BitcoinPayee(9), MaxFee: g.Amount("btc", "0"),
	}
}
