// Package thief simulates a theft by m colluding operators, for tests on test networks. [Conspire]
// reconstructs the cluster's keys from their key shares, and [Thieves] spend the funds in custody
// with them, except on Litecoin.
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

// Thieves hold both private keys of one key generation.
type Thieves struct {
	generation uint64
	key        *big.Int // secp256k1
	edwards    *big.Int // Ed25519
}

// ErrNothing means that the thieves' keys control nothing that is worth its fee.
var ErrNothing = errors.New("these keys control nothing that can be taken")

// Operator names a member and the data directory of its node.
type Operator struct {
	Member ledger.MemberID
	Dir    string
}

// Conspire combines the active key shares of some operators. Their nodes must have stopped.
func Conspire(operators []Operator, passphrase []byte) (*Thieves, error) {
	return ConspireGeneration(operators, passphrase, 1)
}

// ConspireGeneration is Conspire for the keys of any generation. The first one is 1.
func ConspireGeneration(operators []Operator, passphrase []byte, generation uint64) (*Thieves, error) {
	byCurve := map[string][]keystore.KeyShare{}
	for _, o := range operators {
		shares, err := sharesOf(o, passphrase, generation)
		if err != nil {
			return nil, fmt.Errorf("key share in %s: %w", o.Dir, err)
		}
		for _, s := range shares {
			byCurve[s.Curve] = append(byCurve[s.Curve], s)
		}
	}
	return combine(generation, byCurve["secp256k1"], byCurve["ed25519"])
}

// combine reconstructs the keys of both curves.
func combine(generation uint64, secp, edwards []keystore.KeyShare) (*Thieves, error) {
	if len(secp) == 0 || len(edwards) == 0 {
		return nil, fmt.Errorf("there are no active key shares of generation %d", generation)
	}
	t := &Thieves{generation: generation}
	var err error
	if t.key, err = interpolate(secp, btcec.S256().N); err != nil {
		return nil, err
	}
	if t.edwards, err = interpolate(edwards, edwardsOrder()); err != nil {
		return nil, err
	}
	if !bytes.Equal(t.child([32]byte{}).PubKey().SerializeCompressed(), secp[0].Pub) || !bytes.Equal(t.edwardsChild([32]byte{}).public(), edwards[0].Pub) {
		return nil, errors.New("these key shares do not reconstruct the key: they are too few, or from different epochs")
	}
	return t, nil
}

// interpolate returns the secret of key shares in a group of order n.
func interpolate(keyShares []keystore.KeyShare, n *big.Int) (*big.Int, error) {
	type share struct{ Xi, ShareID *big.Int }
	var shares []share
	for _, s := range keyShares {
		var x share
		if err := json.Unmarshal(s.Secret, &x); err != nil || x.Xi == nil || x.ShareID == nil {
			return nil, errors.New("the key share has an unknown format")
		}
		shares = append(shares, x)
	}
	key := new(big.Int)
	for i, s := range shares { // Lagrange interpolation at 0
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
	return key, nil
}

// sharesOf returns an operator's active key shares of a generation.
func sharesOf(o Operator, passphrase []byte, generation uint64) ([]keystore.KeyShare, error) {
	ks, err := keystore.Open(filepath.Join(o.Dir, "keystore"), passphrase, keystore.Options{Node: o.Member})
	if err != nil {
		return nil, err
	}
	defer ks.Close()
	all, err := ks.Shares()
	if err != nil {
		return nil, err
	}
	var shares []keystore.KeyShare
	for _, x := range all {
		if ledger.KeyGenerationOf(x.ID.Key) != generation || x.State != keystore.Active {
			continue
		}
		s, _, err := ks.KeyShare(x.ID)
		if err != nil {
			return nil, err
		}
		shares = append(shares, s)
	}
	return shares, nil
}

func (t *Thieves) child(delta [32]byte) *btcec.PrivateKey {
	d := new(big.Int).Add(t.key, new(big.Int).SetBytes(delta[:]))
	var b [32]byte
	d.Mod(d, btcec.S256().N).FillBytes(b[:])
	k, _ := btcec.PrivKeyFromBytes(b[:])
	return k
}

// Key returns the private key of one of the cluster's addresses.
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

// controls reports whether an address is under the thieves' keys.
func (t *Thieves) controls(w ledger.Watch) bool { return ledger.KeyGenerationOf(w.Key) == t.generation }

// TakeBitcoin spends every Bitcoin coin of the ledger that is under the thieves' key to an address of theirs.
// It returns ErrNothing if there is none.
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
		w, _ := s.Watched.Get(ledger.Bitcoin + "/" + c.Address)
		if address.ChainOfOutpoint(id) != ledger.Bitcoin || !s.Unspent(id) || c.Height == 0 || !t.controls(w) {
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
		key, err := t.Key(s, w)
		if err != nil {
			return nil, err
		}
		tx.AddTxIn(wire.NewTxIn(op, nil, nil))
		prev.AddPrevOut(*op, wire.NewTxOut(int64(c.Sats), script))
		keys, total = append(keys, key), total+int64(c.Sats)
	}
	if len(keys) == 0 {
		return nil, ErrNothing
	}
	script, err := address.ScriptOf(network, to)
	if err != nil {
		return nil, err
	}
	tx.AddTxOut(wire.NewTxOut(total-int64(len(keys))*2000, script))
	hashes := txscript.NewTxSigHashes(tx, prev)
	for i, in := range tx.TxIn {
		out := prev.FetchPrevOutput(in.PreviousOutPoint)
		if txscript.IsPayToTaproot(out.PkScript) { // The key already includes the tweak.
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

const passFeeSats = 1000

// Pass spends the first output of a transaction, which pays one of the cluster's P2WPKH addresses on
// regtest, to another address. Thieves who pass stolen coins through their own deposit address make
// them look like new deposits.
func (t *Thieves) Pass(s *ledger.State, from *wire.MsgTx, at ledger.Watch, to string) (*wire.MsgTx, error) {
	key, err := t.Key(s, at)
	if err != nil {
		return nil, err
	}
	script, err := address.ScriptOf(address.Regtest, to)
	if err != nil {
		return nil, err
	}
	coin, tx := from.TxOut[0], wire.NewMsgTx(2)
	tx.AddTxIn(wire.NewTxIn(&wire.OutPoint{Hash: from.TxHash()}, nil, nil))
	tx.AddTxOut(wire.NewTxOut(coin.Value-passFeeSats, script))
	hashes := txscript.NewTxSigHashes(tx, txscript.NewCannedPrevOutputFetcher(coin.PkScript, coin.Value))
	tx.TxIn[0].Witness, err = txscript.WitnessSignature(tx, hashes, 0, coin.Value, coin.PkScript, txscript.SigHashAll, key, true)
	return tx, err
}
