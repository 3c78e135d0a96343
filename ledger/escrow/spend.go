package escrow

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Every spend of an escrow has this version and sequence. A permit is valid only with them.
const (
	txVersion = 2
	sequence  = wire.MaxTxInSequenceNum - 2
	// permitHashType leaves all outputs and all other inputs to the borrower.
	permitHashType = txscript.SigHashNone | txscript.SigHashAnyOneCanPay
	// MaxInputs keeps a release or an exit well within the size of a standard transaction.
	MaxInputs = 500
)

// Coin is an output at an escrow's address.
type Coin struct {
	Outpoint string `cbor:"1,keyasint" json:"outpoint"` // "txid:vout"
	Sats     uint64 `cbor:"2,keyasint" json:"sats"`
}

// Sum returns the value of coins.
func Sum(coins []Coin) (sats uint64) {
	for _, k := range coins {
		sats += k.Sats
	}
	return sats
}

// Check returns an error unless the coin has a possible value and the one canonical spelling of an outpoint.
func (k Coin) Check() error {
	_, err := k.outpoint()
	return err
}

func (k Coin) outpoint() (wire.OutPoint, error) {
	txid, vout, _ := strings.Cut(k.Outpoint, ":")
	hash, hashErr := chainhash.NewHashFromStr(txid)
	n, err := strconv.ParseUint(vout, 10, 32)
	if hashErr != nil || err != nil || hash.String()+":"+strconv.FormatUint(n, 10) != k.Outpoint {
		return wire.OutPoint{}, fmt.Errorf("the coin %.80q must be written as TXID:VOUT, in lowercase", k.Outpoint)
	}
	if k.Sats == 0 || k.Sats > maxSats {
		return wire.OutPoint{}, fmt.Errorf("the coin %s cannot be worth %d sat", k.Outpoint, k.Sats)
	}
	return wire.OutPoint{Hash: *hash, Index: uint32(n)}, nil
}

// Signature is a BIP-340 signature, without a hash type.
type Signature [64]byte

// MarshalText writes the signature in hex.
func (s Signature) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, s[:]), nil }

// UnmarshalText reads a signature in hex.
func (s *Signature) UnmarshalText(text []byte) error {
	b, err := hex.AppendDecode(nil, text)
	if err != nil || len(b) != len(s) {
		return fmt.Errorf("a signature must be %d hex digits", 2*len(s))
	}
	*s = Signature(b)
	return nil
}

// Verify reports whether the signature is that of an x-only key, given in hex, over a digest.
func (s Signature) Verify(key string, digest [32]byte) bool {
	raw, hexErr := hex.DecodeString(key)
	pub, keyErr := schnorr.ParsePubKey(raw)
	sig, err := schnorr.ParseSignature(s[:])
	// The library would reduce a scalar that is too large, which Bitcoin rejects.
	return errors.Join(hexErr, keyErr, err) == nil && bytes.Equal(sig.Serialize(), s[:]) && sig.Verify(digest[:], pub)
}

// Spend is an unsigned transaction that spends coins of one escrow by one of its scripts.
type Spend struct {
	Contract Contract
	Leaf     Leaf
	Coins    []Coin // its inputs, in order
	tx       *wire.MsgTx
}

func (c Contract) spend(l Leaf, coins []Coin) (Spend, error) {
	s := Spend{Contract: c, Leaf: l, Coins: slices.Clone(coins), tx: wire.NewMsgTx(txVersion)}
	if len(coins) == 0 || len(coins) > MaxInputs {
		return s, fmt.Errorf("the transaction would spend %d coins, but must spend between 1 and %d", len(coins), MaxInputs)
	}
	if l == Exit {
		s.tx.LockTime = uint32(c.Terms.Exit)
	}
	for i, k := range coins {
		op, err := k.outpoint()
		if err != nil {
			return s, err
		}
		if slices.ContainsFunc(coins[:i], func(o Coin) bool { return o.Outpoint == k.Outpoint }) {
			return s, fmt.Errorf("the coin %s is listed twice", k.Outpoint)
		}
		s.tx.AddTxIn(&wire.TxIn{PreviousOutPoint: op, Sequence: sequence})
	}
	return s, nil
}

func (s Spend) pay(to string, sats uint64) error {
	script, err := address.ScriptOf(s.Contract.Terms.Network(), to)
	if err == nil {
		s.tx.AddTxOut(wire.NewTxOut(int64(sats), script))
	}
	return err
}

// Sweep returns the borrower's transaction that sends coins to one address by the script Release or Exit. Its fee
// is deducted at a rate in sat/kvB.
func (c Contract) Sweep(l Leaf, coins []Coin, to string, feeRate uint64) (Spend, error) {
	if l == Collect {
		return Spend{}, errors.New("the borrower cannot use the script of a collection")
	}
	if feeRate == 0 || feeRate > maxFeeRate {
		return Spend{}, fmt.Errorf("the fee rate is %d sat/kvB, but must be between 1 and %d", feeRate, maxFeeRate)
	}
	s, err := c.spend(l, coins)
	if err == nil {
		err = s.pay(to, 0)
	}
	if err != nil {
		return Spend{}, err
	}
	items := []int{64, len(c.Script(l)), len(c.ControlBlock(l))}
	if l == Release {
		items = append(items, 65)
	}
	fee := feeOf(4*s.tx.SerializeSizeStripped()+2+len(coins)*witnessBytes(items), feeRate)
	if Sum(coins) < fee+address.BitcoinDust {
		return Spend{}, fmt.Errorf("the coins are worth %d sat, which is too little for a fee of %d sat", Sum(coins), fee)
	}
	s.tx.TxOut[0].Value = int64(Sum(coins) - fee)
	return s, nil
}

func witnessBytes(items []int) int {
	size := 1
	for _, n := range items {
		size += wire.VarIntSerializeSize(uint64(n)) + n
	}
	return size
}

func feeOf(weight int, rate uint64) uint64 { return (uint64(weight+3)/4*rate + 999) / 1000 }

// Probe returns a release of a coin that cannot exist. A wallet that signs it has shown that it can sign for the
// escrow, and has authorized nothing.
func (c Contract) Probe() Spend {
	txid := chainhash.Hash(c.Terms.tagged("coffer/escrow-probe/1"))
	return storage.Must(c.Sweep(Release, []Coin{{Outpoint: txid.String() + ":0", Sats: MinCoin}}, c.Terms.RefundAddress(), 1000))
}

// Tx returns a copy of the unsigned transaction.
func (s Spend) Tx() *wire.MsgTx { return s.tx.Copy() }

// TxID returns the transaction's ID, which no signature changes.
func (s Spend) TxID() string { return s.tx.TxHash().String() }

// Fee returns the transaction's fee, in satoshi.
func (s Spend) Fee() uint64 {
	fee := Sum(s.Coins)
	for _, o := range s.tx.TxOut {
		fee -= uint64(o.Value)
	}
	return fee
}

// Digests returns what is signed for each input with SIGHASH_DEFAULT.
func (s Spend) Digests() [][32]byte { return s.digests(txscript.SigHashDefault) }

func (s Spend) digests(hashType txscript.SigHashType) [][32]byte {
	prev, script, leaf := txscript.NewMultiPrevOutFetcher(nil), s.Contract.OutputScript(), s.Contract.leaf(s.Leaf)
	for i, in := range s.tx.TxIn {
		prev.AddPrevOut(in.PreviousOutPoint, wire.NewTxOut(int64(s.Coins[i].Sats), script))
	}
	hashes, all := txscript.NewTxSigHashes(s.tx, prev), make([][32]byte, len(s.Coins))
	for i := range all {
		all[i] = [32]byte(storage.Must(txscript.CalcTapscriptSignaturehash(hashes, hashType, s.tx, i, prev, leaf)))
	}
	return all
}

// PermitDigests returns what the cluster signs to permit the release of each coin. A permit is valid in any
// release of its coin, and needs the borrower's signature beside it.
func (c Contract) PermitDigests(coins []Coin) ([][32]byte, error) {
	s, err := c.spend(Release, coins)
	if err != nil {
		return nil, err
	}
	return s.digests(permitHashType), nil
}

// VerifyAll reports whether there is one valid signature of an x-only key for each digest.
func VerifyAll(key string, digests [][32]byte, sigs []Signature) bool {
	return slices.EqualFunc(digests, sigs, func(d [32]byte, s Signature) bool { return s.Verify(key, d) })
}

// Signatures are what a Spend needs, with one signature for each input in each list.
type Signatures struct {
	Borrower  []Signature            // for Release and Exit
	Cluster   []Signature            // for Collect, and the permits for Release
	Guardians map[string][]Signature // for Collect, by key
}

// Finish verifies the signatures, and returns the transaction as it is broadcast.
func (s Spend) Finish(sigs Signatures) ([]byte, error) {
	c, digests := s.Contract, s.Digests()
	switch {
	case s.Leaf != Collect && !VerifyAll(c.Terms.Key, digests, sigs.Borrower):
		return nil, errors.New("the wallet's signatures do not match the escrow's key: the wallet must sign every input with its untweaked key")
	case s.Leaf == Release && !VerifyAll(c.ClusterKey(), s.digests(permitHashType), sigs.Cluster):
		return nil, errors.New("a coin has no valid permit of the cluster")
	case s.Leaf == Collect && !VerifyAll(c.ClusterKey(), digests, sigs.Cluster):
		return nil, errors.New("the cluster's signatures do not match the collection")
	}
	var signers []string // The script accepts exactly the quorum.
	for _, g := range c.Terms.Guardians {
		if s.Leaf == Collect && uint64(len(signers)) < c.Terms.Quorum && VerifyAll(g, digests, sigs.Guardians[g]) {
			signers = append(signers, g)
		}
	}
	if s.Leaf == Collect && uint64(len(signers)) < c.Terms.Quorum {
		return nil, fmt.Errorf("%d guardians have signed the collection, but %d must", len(signers), c.Terms.Quorum)
	}
	tx, script, control := s.Tx(), c.Script(s.Leaf), c.ControlBlock(s.Leaf)
	for i, in := range tx.TxIn {
		in.Witness = append(s.stack(i, sigs, signers), script, control)
	}
	var raw bytes.Buffer
	err := tx.Serialize(&raw)
	return raw.Bytes(), err
}

// stack returns the signatures of one input, in the reverse order of their keys in the script.
func (s Spend) stack(i int, sigs Signatures, signers []string) (stack wire.TxWitness) {
	switch s.Leaf {
	case Release:
		return wire.TxWitness{append(sigs.Cluster[i][:], byte(permitHashType)), sigs.Borrower[i][:]}
	case Exit:
		return wire.TxWitness{sigs.Borrower[i][:]}
	}
	for _, g := range slices.Backward(s.Contract.Terms.Guardians) {
		var item []byte
		if slices.Contains(signers, g) {
			item = sigs.Guardians[g][i][:]
		}
		stack = append(stack, item)
	}
	return append(stack, sigs.Cluster[i][:])
}
