package ledgerdriver

import (
	"encoding/hex"
	"maps"
	"slices"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// XOnly returns the x-only public key in hex.
func XOnly(k *secp256k1.PrivateKey) string {
	return hex.EncodeToString(schnorr.SerializePubKey(k.PubKey()))
}

// SignSchnorr returns a key's BIP-340 signatures of digests.
func SignSchnorr(k *secp256k1.PrivateKey, digests ...[32]byte) (sigs []escrow.Signature) {
	for _, d := range digests {
		sigs = append(sigs, escrow.Signature(must(schnorr.Sign(k, d[:], schnorr.FastSign())).Serialize()))
	}
	return sigs
}

// EscrowGuardians returns the public keys of n guardians in ascending order, and the private key of each.
func (s Seeds) EscrowGuardians(n int) ([]string, map[string]*secp256k1.PrivateKey) {
	keys := map[string]*secp256k1.PrivateKey{}
	for i := range n {
		k := s.Secp256k1("escrow guardian", i)
		keys[XOnly(k)] = k
	}
	return slices.Sorted(maps.Keys(keys)), keys
}

// EnableEscrows allows escrow loans of up to $50,000 each and $90,000 in total, with the manual's starting ratios.
func EnableEscrows(p *ledger.Params, guardians []string, quorum uint64) {
	p.EscrowGuardians, p.EscrowQuorum, p.EscrowDebtCap, p.EscrowMaxLoan = guardians, quorum, 90_000, 50_000
	p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps = 6_000, 7_000, 10_800, 3_000
}

// OpenEscrow returns the request for an escrow loan of 25,000 USDT against 1 BTC, with the shortest term.
func OpenEscrow(g *address.Grammar, borrower *secp256k1.PrivateKey, to, refundTo address.CAIP10) address.Command {
	const pool = "usdt.eth"
	return address.Command{
		Action: address.ActionOpenEscrow, Collateral: g.Amount("btc", "100000000"),
		Amount: g.Amount(pool, "25000000000"), Pool: pool, To: to, MaxFee: g.Amount(pool, "10000000"),
		RefundTo: refundTo, Key: [32]byte(schnorr.SerializePubKey(borrower.PubKey())), Blocks: escrow.MinBlocks,
	}
}

// LiquidateEscrow returns the request that liquidates an escrow loan and pays the collateral to an address.
func LiquidateEscrow(s *ledger.State, id ledger.AccountID, to address.CAIP10) address.Command {
	e, _ := s.Escrows.Get(id)
	g, pool := s.Grammar(), e.Contract.Terms.Asset
	return address.Command{
		Action: address.ActionLiquidate, Amount: g.MaxAmount(pool), Pool: pool, CollateralPool: "btc",
		Borrower: [16]byte(must(hex.DecodeString(id))), AutoWithdrawTo: to, MaxFee: g.Amount("btc", "0"),
	}
}

// Acknowledgment returns a guardian's acknowledgment of an escrow's terms.
func Acknowledgment(id ledger.AccountID, terms escrow.Terms, guardian *secp256k1.PrivateKey) ledger.Cosign {
	return ledger.Cosign{Account: id, Guardian: XOnly(guardian), Signatures: SignSchnorr(guardian, terms.AckDigest())}
}

// Cosignature returns a guardian's signatures of an escrow's collection.
func Cosignature(id ledger.AccountID, spend escrow.Spend, guardian *secp256k1.PrivateKey) ledger.Cosign {
	return ledger.Cosign{Account: id, Guardian: XOnly(guardian), TxID: spend.TxID(), Signatures: SignSchnorr(guardian, spend.Digests()...)}
}

// SignEscrow returns the cluster's signatures of the digests of an escrow's batch.
func (m MasterKeys) SignEscrow(batch uint64, d ledger.EscrowDigests) ledger.EscrowSigned {
	key := d.Contract.Terms.KeyID()
	master, _ := m.Private(key)
	child := must(address.DeriveTaproot(key, master.PubKey().SerializeCompressed(), d.Contract.Path))
	return ledger.EscrowSigned{Batch: batch, Signatures: SignSchnorr(ChildKey(master, child.Delta), d.Digests...)}
}
