// Package thief simulates a theft by m colluding operators, for tests on test networks. [Conspire]
// reconstructs the cluster's secp256k1 key from their key shares, and [Thieves] spend the BTC in
// custody with it.
//
// The package needs only the operators' data directories and passphrase. The node therefore needs
// no test mode in which it signs unplanned transactions.
package thief

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Thieves hold the cluster's secp256k1 key whole.
type Thieves struct{ key *big.Int }

// Operator is whose node's folder is used.
type Operator struct {
	Member ledger.MemberID
	Dir    string
}

// Conspire puts the KeyShares in force of some operators together. Their nodes have ended.
func Conspire(operators []Operator, passphrase []byte) (*Thieves, error) {
	type share struct{ Xi, ShareID *big.Int }
	var shares []share
	var pub []byte
	for _, o := range operators {
		s, err := shareOf(o, passphrase)
		if err != nil {
			return nil, fmt.Errorf("key share in %s: %w", o.Dir, err)
		}
		var x share
		if err := json.Unmarshal(s.Secret, &x); err != nil || x.Xi == nil || x.ShareID == nil {
			return nil, errors.New("the key share has an unknown format")
		}
		shares, pub = append(shares, x), s.Pub
	}
	n := btcec.S256().N
	key := new(big.Int)
	for i, s := range shares { // Lagrange at 0
		num, den := big.NewInt(1), big.NewInt(1)
		for j, o := range shares {
			if i != j {
				num.Mod(num.Mul(num, o.ShareID), n)
				den.Mod(den.Mul(den, new(big.Int).Sub(o.ShareID, s.ShareID)), n)
			}
		}
		part := new(big.Int).Mul(s.Xi, num)
		key.Mod(key.Add(key, part.Mul(part, new(big.Int).ModInverse(den, n))), n)
	}
	t := &Thieves{key}
	if !bytes.Equal(t.child([32]byte{}).PubKey().SerializeCompressed(), pub) {
		return nil, errors.New("these key shares do not reconstruct the key: they are too few, or from different epochs")
	}
	return t, nil
}

func shareOf(o Operator, passphrase []byte) (s keystore.KeyShare, err error) {
	ks, err := keystore.Open(filepath.Join(o.Dir, "keystore"), passphrase, keystore.Options{Node: o.Member})
	if err != nil {
		return s, err
	}
	defer ks.Close()
	all, err := ks.Shares()
	if err != nil {
		return s, err
	}
	for _, x := range all {
		if x.ID.Key == ledger.KeyECDSA1 && x.State == keystore.Active {
			s, _, err = ks.KeyShare(x.ID)
			return s, err
		}
	}
	return s, errors.New("there is no active key share")
}

func (t *Thieves) child(delta [32]byte) *btcec.PrivateKey {
	d := new(big.Int).Add(t.key, new(big.Int).SetBytes(delta[:]))
	var b [32]byte
	d.Mod(d, btcec.S256().N).FillBytes(b[:])
	k, _ := btcec.PrivKeyFromBytes(b[:])
	return k
}

// Key is the private key of an address of the cluster.
func (t *Thieves) Key(s *ledger.State, w ledger.Watch) (*btcec.PrivateKey, error) {
	p, _ := s.Chain(w.Chain)
	master, _ := s.Keys.Get(w.Key)
	for _, c := range []address.Chain{address.ChainOf(w.Chain), address.ChainOf(w.Chain).Taproot()} {
		child, at, err := c.Derive(p.CAIP2, w.Key, master.Pub, w.Path)
		if err == nil && at == w.Address {
			return t.child(child.Delta), nil
		}
	}
	return nil, fmt.Errorf("address %s is not derived from the key", w.Address)
}

// TakeBitcoin spends every coin that the books know to an address of the thieves.
func (t *Thieves) TakeBitcoin(s *ledger.State, to string) (*wire.MsgTx, error) {
	p, _ := s.Chain(ledger.Bitcoin)
	network, err := address.BitcoinNetwork(p.CAIP2[len(address.NamespaceBitcoin)+1:])
	if err != nil {
		return nil, err
	}
	tx, prev := wire.NewMsgTx(2), txscript.NewMultiPrevOutFetcher(nil)
	var keys []*btcec.PrivateKey
	total := int64(0)
	for id, c := range s.Coins.All() {
		if !s.Unspent(id) || c.Height == 0 {
			continue
		}
		op, err := wire.NewOutPointFromString(id)
		if err != nil {
			return nil, err
		}
		script, err := address.ScriptOf(network, c.Address)
		if err != nil {
			return nil, err
		}
		w, _ := s.Watched.Get(ledger.Bitcoin + "/" + c.Address)
		key, err := t.Key(s, w)
		if err != nil {
			return nil, err
		}
		tx.AddTxIn(wire.NewTxIn(op, nil, nil))
		prev.AddPrevOut(*op, wire.NewTxOut(int64(c.Sats), script))
		keys, total = append(keys, key), total+int64(c.Sats)
	}
	if len(keys) == 0 {
		return nil, errors.New("the pool has no coins")
	}
	script, err := address.ScriptOf(network, to)
	if err != nil {
		return nil, err
	}
	tx.AddTxOut(wire.NewTxOut(total-int64(len(keys))*2000, script))
	hashes := txscript.NewTxSigHashes(tx, prev)
	for i, in := range tx.TxIn {
		out := prev.FetchPrevOutput(in.PreviousOutPoint)
		if txscript.IsPayToTaproot(out.PkScript) { // the key's tweak is in it already
			sig, err := taproot(tx, hashes, i, prev, keys[i])
			if err != nil {
				return nil, err
			}
			in.Witness = wire.TxWitness{sig}
			continue
		}
		if in.Witness, err = txscript.WitnessSignature(tx, hashes, i, out.Value, out.PkScript, txscript.SigHashAll, keys[i], true); err != nil {
			return nil, err
		}
	}
	return tx, nil
}

func taproot(tx *wire.MsgTx, hashes *txscript.TxSigHashes, i int, prev txscript.PrevOutputFetcher, key *btcec.PrivateKey) ([]byte, error) {
	digest, err := txscript.CalcTaprootSignatureHash(hashes, txscript.SigHashDefault, tx, i, prev)
	if err != nil {
		return nil, err
	}
	sig, err := schnorr.Sign(key, digest)
	if err != nil {
		return nil, err
	}
	return sig.Serialize(), nil
}
