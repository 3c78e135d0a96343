package guardian

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Sign checks an order against the guardian's directory, and adds this guardian's
// signatures. It needs no chain node.
func (g *Guardian) Sign(ctx context.Context, o *Order) ([]Payment, error) {
	switch {
	case o.Why == Excess:
		return nil, errors.New("the order returns bonds to all operators: if deposits have stopped, name the value of all coins that were in custody with --custody")
	case o.Why == Return:
		return nil, errors.New("the order returns an operator's bond: if you have cleared that member of the theft, name it with --clear")
	case len(o.Guardians) > 0:
		return nil, errors.New("the order hands the bonds over to other guardians: if you trust them, get their keys from them, and name them with --guardians")
	}
	return g.sign(ctx, o)
}

// SignReturn is Sign for an order that returns a bond. Clearing an operator is a human judgement,
// so each signer names the member.
func (g *Guardian) SignReturn(ctx context.Context, o *Order, cleared ledger.MemberID) ([]Payment, error) {
	if o.Why != Return || o.Member != cleared {
		return nil, errors.New("the order does not return the bond of the member that you named")
	}
	return g.sign(ctx, o)
}

// SignExcessReturn is Sign for a return of the excess. The signer names the least value of custody that they accept.
func (g *Guardian) SignExcessReturn(ctx context.Context, o *Order, custodySats uint64) ([]Payment, error) {
	if o.Why != Excess || o.Custody < custodySats {
		return nil, errors.New("the order is not a return of the excess that assumes at least the custody that you named")
	}
	return g.sign(ctx, o)
}

// SignHandover is Sign for a renewal that pays a changed set of guardians. Members can appoint puppets in a log that
// passes every check, so each signer names the set, and must have made a look without an alarm in the last day.
func (g *Guardian) SignHandover(ctx context.Context, o *Order, to address.BondTerms) ([]Payment, error) {
	if o.Why != Roll || !sameGuardians(o.successors(), to) {
		return nil, errors.New("the order does not hand bonds over to the guardians and the quorum that you named")
	}
	if _, err := g.Theft(); !errors.Is(err, fs.ErrNotExist) || g.now().Sub(g.audit.AllClear) > 24*time.Hour {
		return nil, errors.New("bonds are handed over only within a day of a check without an alarm: run coffer guardian watch --once and resolve what it reports, " +
			"or renew them at their own address, without --guardians")
	}
	return g.sign(ctx, o)
}

func (g *Guardian) sign(ctx context.Context, o *Order) ([]Payment, error) {
	c, err := g.check(o)
	if err != nil {
		return nil, err
	}
	if o.committed() && less(c.look, o.Height) > dayBlocks {
		return nil, fmt.Errorf("the order was created at Bitcoin block %d, more than %d blocks before this guardian's last look: create a new one", o.Height, dayBlocks)
	}
	// Once the bonds are taken, the remaining claims are paid even if the loss has been made good.
	if o.Why != Roll && !c.continues {
		if err := g.maySlash(); err != nil {
			return nil, err
		}
	}
	key, err := g.secret()
	if err != nil {
		return nil, err
	}
	own := schnorr.SerializePubKey(key.PubKey())
	if !slices.Contains(c.coins[0].Terms.Guardians, hex.EncodeToString(own)) {
		return nil, errors.New("this guardian's key is not one of the keys that control these bonds")
	}
	digests, err := c.digests()
	if err != nil {
		return nil, err
	}
	for i, digest := range digests {
		if c.signature(i, hex.EncodeToString(own)) != nil {
			continue
		}
		sig, err := schnorr.Sign(key, digest)
		if err != nil {
			return nil, err
		}
		c.addSignature(i, own, sig.Serialize())
	}
	signed, err := c.packet.B64Encode()
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	if err := g.commitTo(*o, c); err != nil {
		return nil, err
	}
	o.PSBT = signed
	return c.pays, nil
}

// Send completes an order that a quorum has signed, and broadcasts it.
func (g *Guardian) Send(ctx context.Context, o *Order) (txid string, err error) {
	c, err := g.check(o)
	if errors.Is(err, errOrderConfirmed) {
		k, err := decodeOrder(o)
		return k.txid, err
	}
	if err != nil {
		return "", err
	}
	tx := c.packet.UnsignedTx.Copy()
	for i := range tx.TxIn {
		if tx.TxIn[i].Witness, err = c.witness(i); err != nil {
			return "", err
		}
	}
	var raw bytes.Buffer
	if err := tx.Serialize(&raw); err != nil {
		return "", err
	}
	chain, err := g.adapter(g.books, ledger.Bitcoin)
	if err != nil {
		return "", err
	}
	if err := g.commitTo(*o, c); err != nil {
		return "", err
	}
	return tx.TxHash().String(), chain.Broadcast(ctx, raw.Bytes())
}

// commitTo records an order before its signatures leave this guardian, because they cannot be taken
// back. No later order can then overlook it, and the snapshot on which it rests stays closed.
func (g *Guardian) commitTo(o Order, c *checkedOrder) (err error) {
	if o.PSBT, err = c.packet.B64Encode(); err != nil {
		return err
	}
	if o.Why != Roll {
		if err := g.sealEvidence(); err != nil {
			return err
		}
	}
	return g.remember(orderDir, &o)
}

// digests returns what guardians sign for each input.
func (c *checkedOrder) digests() ([][]byte, error) {
	tx, spent := c.packet.UnsignedTx, txscript.NewMultiPrevOutFetcher(nil)
	for i, in := range tx.TxIn {
		spent.AddPrevOut(in.PreviousOutPoint, c.packet.Inputs[i].WitnessUtxo)
	}
	hashes := txscript.NewTxSigHashes(tx, spent)
	digests := make([][]byte, len(c.coins))
	for i := range digests {
		var err error
		if digests[i], err = txscript.CalcTapscriptSignaturehash(hashes, txscript.SigHashDefault, tx, i, spent, c.leaf(i)); err != nil {
			return nil, err
		}
	}
	return digests, nil
}

func (c *checkedOrder) leaf(input int) txscript.TapLeaf {
	return txscript.NewBaseTapLeaf(c.coins[input].Terms.Slash())
}

// copySignatures takes the valid signatures from an order file. An invalid one is dropped, because
// one guardian could otherwise occupy the place of another and spoil the transaction.
func (c *checkedOrder) copySignatures(o *Order) error {
	given, err := o.packet()
	if err != nil {
		return err
	}
	digests, err := c.digests()
	if err != nil {
		return err
	}
	for i, in := range given.Inputs {
		for _, s := range in.TaprootScriptSpendSig {
			guardian := hex.EncodeToString(s.XOnlyPubKey)
			if !slices.Contains(c.coins[i].Terms.Guardians, guardian) || c.signature(i, guardian) != nil {
				continue
			}
			key, keyErr := schnorr.ParsePubKey(s.XOnlyPubKey)
			sig, sigErr := schnorr.ParseSignature(s.Signature)
			if keyErr == nil && sigErr == nil && sig.Verify(digests[i], key) {
				c.addSignature(i, s.XOnlyPubKey, s.Signature)
			}
		}
	}
	return nil
}

func (c *checkedOrder) addSignature(input int, key, signature []byte) {
	in, hash := &c.packet.Inputs[input], c.leaf(input).TapHash()
	in.TaprootScriptSpendSig = append(in.TaprootScriptSpendSig, &psbt.TaprootScriptSpendSig{XOnlyPubKey: key, LeafHash: hash[:], Signature: signature})
}

// hasQuorum reports whether the order file has a quorum's valid signatures for the coins that it spends.
func (k knownOrder) hasQuorum(books *ledger.State, coins []coin) bool {
	packet, err := psbt.NewFromUnsignedTx(k.tx)
	if err != nil {
		return false
	}
	for i, c := range coins {
		script, err := termsScript(books, c.Terms)
		if err != nil {
			return false
		}
		packet.Inputs[i].WitnessUtxo = wire.NewTxOut(int64(c.Sats), script)
	}
	c := &checkedOrder{packet: packet, coins: coins}
	return c.copySignatures(k.Order) == nil && len(packet.Inputs[0].TaprootScriptSpendSig) >= coins[0].Terms.Quorum
}

// signature returns a guardian's signature for an input, or nil.
func (c *checkedOrder) signature(input int, guardian string) []byte {
	for _, s := range c.packet.Inputs[input].TaprootScriptSpendSig {
		if hex.EncodeToString(s.XOnlyPubKey) == guardian {
			return s.Signature
		}
	}
	return nil
}

// witness has exactly a quorum of signatures, as the script demands, with the last guardian's first.
func (c *checkedOrder) witness(input int) (wire.TxWitness, error) {
	terms, signed := c.coins[input].Terms, 0
	var witness wire.TxWitness
	for _, guardian := range slices.Backward(terms.Guardians) {
		sig := c.signature(input, guardian)
		if sig == nil || signed == terms.Quorum {
			witness = append(witness, nil)
			continue
		}
		witness, signed = append(witness, sig), signed+1
	}
	if signed < terms.Quorum {
		return nil, fmt.Errorf("only %d of the %d required guardians have signed", signed, terms.Quorum)
	}
	leaf := c.packet.Inputs[input].TaprootLeafScript[0]
	return append(witness, leaf.Script, leaf.ControlBlock), nil
}
