package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
)

// This file has what members do for escrow loans, and the way of an escrow's transaction onto the simulated chain.

// forEscrow completes the request for one signature of a BatchEscrow. Like a node, an honest member signs a
// collection only while its coins are unspent.
func (m *member) forEscrow(r *tss.Request, b ledger.Batch, in chains.ToSign, spends []string) error {
	if gone := must(m.s.btc.Consumed(ctx, spends)); len(gone) > 0 && !m.liar {
		return fmt.Errorf("%w: %v are spent", node.ErrFence, gone)
	}
	k, _ := m.state.Keys.Get(b.Key)
	child, err := address.DeriveTaproot(k.ID, k.Pub, in.Path)
	r.Kind, r.Tweak = tss.Frost, child.Delta
	return err
}

func signSchnorr(key *secp256k1.ModNScalar, digest []byte) tss.Signature {
	sig := signEach(secp256k1.NewPrivateKey(key), [32]byte(digest))[0]
	return tss.Signature{R: [32]byte(sig[:32]), S: [32]byte(sig[32:])}
}

func asSchnorr(sig tss.Signature) escrow.Signature {
	return escrow.Signature(slices.Concat(sig.R[:], sig.S[:]))
}

// takeEscrowSignature is takeSignature for a BatchEscrow.
func (m *member) takeEscrowSignature(b ledger.Batch, a ledger.Attempt, sig signature) {
	in, err := signrules.Planned(m.state, nil, b, a)
	if err != nil || !asSchnorr(sig.sig).Verify(fmt.Sprintf("%x", in[sig.input].Pub[1:]), in[sig.input].Digest) {
		m.s.fail("member %d: signature of batch %d input %d does not verify: %v", m.i, sig.batch, sig.input, err)
	}
	m.disk.store(sig)
}

// escrowSignatures returns the signatures of every open BatchEscrow for which the member holds all of them.
// A traitor sometimes damages one.
func (m *member) escrowSignatures() (all []ledger.EscrowSigned) {
	for id := range m.state.Live.All() {
		b, _ := m.state.Batches.Get(id)
		if b.Kind != ledger.BatchEscrow {
			continue
		}
		a, signed := b.Newest(), ledger.EscrowSigned{Batch: id}
		for i := range a.Signatures() {
			if s, ok := m.disk.sigs[inputKey{batch: id, body: a.Body, input: i}]; ok {
				signed.Signatures = append(signed.Signatures, asSchnorr(s.sig))
			}
		}
		if len(signed.Signatures) == a.Signatures() {
			m.tamper(signed.Signatures)
			all = append(all, signed)
		}
	}
	return all
}

func (m *member) tamper(sigs []escrow.Signature) {
	if m.liar && m.s.trouble(80) {
		m.s.rep.Lies++
		sigs[m.s.rng.IntN(len(sigs))][m.s.rng.IntN(64)] ^= 1
	}
}

// relay attests the signatures that guardians have handed to this member.
func (m *member) relay() (said []plan.Statement) {
	for _, c := range m.relaying {
		if wanted, _ := m.state.WantsCosign(c); wanted {
			c.Signatures = slices.Clone(c.Signatures)
			m.tamper(c.Signatures)
			said = append(said, plan.Statement{Kind: ledger.KindCosign, Body: c})
		}
	}
	m.relaying = nil
	return said
}

func (m *member) broadcastCollections() {
	for _, e := range plan.Collections(m.state, m.seen[ledger.Bitcoin]) {
		raw, err := e.SignedCollection()
		if err != nil {
			m.s.fail("member %d finishes the collection of %s: %w", m.i, e.ID(), err)
		} else if !m.s.trouble(25) { // Otherwise the endpoint could not be reached.
			m.s.rep.Broadcasts++
			m.s.broadcastEscrowSpend(raw)
		}
	}
}

func (s *sim) unspent(k escrow.Coin) bool {
	return len(must(s.btc.Consumed(ctx, []string{k.Outpoint}))) == 0
}

// broadcastEscrowSpend sends a real Bitcoin transaction to the simulated chain.
func (s *sim) broadcastEscrowSpend(raw []byte) {
	converted, known := s.escrows.converted[hashOf(raw)]
	if !known {
		var err error
		if converted, err = s.convert(raw); err != nil {
			s.fail("Bitcoin rejects the spend of an escrow: %w", err)
			return
		}
		s.escrows.converted[hashOf(raw)] = converted
		s.world.hoard(ledger.Bitcoin, converted)
	}
	if err := s.btc.Broadcast(ctx, converted); errors.Is(err, chains.ErrRefused) {
		s.fail("the spend of an escrow is refused: %w", err)
	}
}

// convert runs a transaction's scripts against the coins on the chain. The simulated chain has no scripts and an
// encoding of its own, so convert returns a transaction with the same inputs, outputs and ID, signed by a stand-in key.
func (s *sim) convert(raw []byte) ([]byte, error) {
	var tx wire.MsgTx
	if err := tx.Deserialize(bytes.NewReader(raw)); err != nil {
		return nil, err
	}
	standIn, spent := s.clients[0].key, txscript.NewMultiPrevOutFetcher(nil)
	var planned ledger.BitcoinTx
	for _, in := range tx.TxIn {
		coin, ok := s.auditor.deposits[ledger.Bitcoin][in.PreviousOutPoint.String()]
		if !ok {
			return nil, fmt.Errorf("there is no coin %s", in.PreviousOutPoint)
		}
		sats, _ := coin.Amount.Uint64()
		spent.AddPrevOut(in.PreviousOutPoint, wire.NewTxOut(int64(sats), must(address.ScriptOf(network, coin.To))))
		planned.Inputs = append(planned.Inputs, ledger.BitcoinIn{Outpoint: in.PreviousOutPoint.String(), Sats: sats, Pub: standIn.PubKey().SerializeCompressed()})
		planned.Fee += sats
	}
	hashes := txscript.NewTxSigHashes(&tx, spent)
	for i, in := range tx.TxIn {
		coin := spent.FetchPrevOutput(in.PreviousOutPoint)
		if err := must(txscript.NewEngine(coin.PkScript, &tx, i, txscript.StandardVerifyFlags, nil, hashes, coin.Value, spent)).Execute(); err != nil {
			return nil, fmt.Errorf("input %d: %w", i, err)
		}
	}
	for _, out := range tx.TxOut {
		planned.Outputs = append(planned.Outputs, ledger.BitcoinOut{Address: must(address.AddressOf(network, out.PkScript)), Sats: uint64(out.Value)})
		planned.Fee -= uint64(out.Value)
	}
	u := must(s.btc.Build(ledger.Attempt{Bitcoin: &planned}))
	if u.TxID != tx.TxHash().String() {
		return nil, fmt.Errorf("transaction %s would become %s", tx.TxHash(), u.TxID)
	}
	var sigs []chains.Signature
	for _, in := range u.Inputs {
		var digest secp256k1.ModNScalar
		digest.SetBytes(&in.Digest)
		sig, _ := signWith(&standIn.Key, &digest, hashOf(in.Digest[:]))
		sigs = append(sigs, chains.Signature{R: sig.R, S: sig.S})
	}
	finished, err := s.btc.Finish(u, sigs)
	return finished.Bytes, err
}
