package escrow

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/txscript"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Role is the role in the derivation path of the cluster's key for an escrow.
const Role = "escrow"

// Leaf names one of an escrow's three scripts.
type Leaf uint8

// The scripts, in the order of the descriptor.
const (
	Release Leaf = iota
	Collect
	Exit
)

// Contract is an escrow's terms together with the cluster's key for them. Its methods need a value from New.
type Contract struct {
	Terms Terms        `cbor:"1,keyasint"`
	Pub   []byte       `cbor:"2,keyasint"` // the cluster's derived key, compressed
	Path  address.Path `cbor:"3,keyasint"`
}

// KeyID returns the name of the cluster's secp256k1 master key that the terms select.
func (t Terms) KeyID() string { return "ecdsa-" + strconv.FormatUint(t.Generation, 10) }

// New checks the terms and derives the cluster's key for them from its compressed master key.
func New(t Terms, masterPub []byte) (Contract, error) {
	if err := t.Check(); err != nil {
		return Contract{}, err
	}
	child, err := address.DeriveTaproot(t.KeyID(), masterPub, address.Path{Chain: address.ChainBTC, Role: Role, Subaccount: t.Hash()})
	if err != nil {
		return Contract{}, err
	}
	return Contract{Terms: t, Pub: child.Pub, Path: child.Path}, nil
}

// ClusterKey returns the cluster's x-only key, in hex.
func (c Contract) ClusterKey() string { return hex.EncodeToString(c.Pub[1:]) }

// Script returns one of the escrow's scripts.
func (c Contract) Script(l Leaf) []byte {
	b, borrower := txscript.NewScriptBuilder(), storage.Must(hex.DecodeString(c.Terms.Key))
	switch l {
	case Release:
		b.AddData(borrower).AddOp(txscript.OP_CHECKSIGVERIFY).AddData(c.Pub[1:]).AddOp(txscript.OP_CHECKSIG)
	case Collect:
		b.AddData(c.Pub[1:]).AddOp(txscript.OP_CHECKSIGVERIFY).AddOps(c.Terms.guardianScript())
	default:
		b.AddData(borrower).AddOp(txscript.OP_CHECKSIGVERIFY).AddInt64(int64(c.Terms.Exit)).AddOp(txscript.OP_CHECKLOCKTIMEVERIFY)
	}
	return storage.Must(b.Script())
}

// guardianScript is multi_a of the guardians, which external bonds use too.
func (t Terms) guardianScript() []byte {
	return address.BondTerms{Guardians: t.Guardians, Quorum: int(t.Quorum)}.Slash()
}

func (c Contract) leaf(l Leaf) txscript.TapLeaf { return txscript.NewBaseTapLeaf(c.Script(l)) }

// LeafHash returns the BIP-341 hash of a script, by which a PSBT names it.
func (c Contract) LeafHash(l Leaf) [32]byte { return c.leaf(l).TapHash() }

func (c Contract) branch() txscript.TapBranch {
	return txscript.NewTapBranch(c.leaf(Collect), c.leaf(Exit))
}

// Root returns the Merkle root of the scripts.
func (c Contract) Root() [32]byte {
	return txscript.NewTapBranch(c.leaf(Release), c.branch()).TapHash()
}

var internalKey = storage.Must(schnorr.ParsePubKey(storage.Must(hex.DecodeString(address.NoKey))))

func (c Contract) outputKey() *btcec.PublicKey {
	root := c.Root()
	return txscript.ComputeTaprootOutputKey(internalKey, root[:])
}

// ControlBlock returns the proof that a script belongs to the escrow's address.
func (c Contract) ControlBlock(l Leaf) []byte {
	path := []txscript.TapNode{c.branch()}
	switch l {
	case Collect:
		path = []txscript.TapNode{c.leaf(Exit), c.leaf(Release)}
	case Exit:
		path = []txscript.TapNode{c.leaf(Collect), c.leaf(Release)}
	}
	parity := c.outputKey().SerializeCompressed()[0] & 1
	block := append([]byte{byte(txscript.BaseLeafVersion) | parity}, schnorr.SerializePubKey(internalKey)...)
	for _, node := range path {
		h := node.TapHash()
		block = append(block, h[:]...)
	}
	return block
}

// OutputScript returns the script of the escrow's coins.
func (c Contract) OutputScript() []byte {
	return storage.Must(address.TaprootScript(c.outputKey().SerializeCompressed()))
}

// Address returns the escrow's Bitcoin address.
func (c Contract) Address() string {
	return storage.Must(address.AddressOf(c.Terms.Network(), c.OutputScript()))
}

// Descriptor returns the escrow's output descriptor, without a checksum.
func (c Contract) Descriptor() string {
	t := c.Terms
	return fmt.Sprintf("tr(%[1]s,{and_v(v:pk(%[2]s),pk(%[3]s)),{and_v(v:pk(%[3]s),multi_a(%[4]d,%[5]s)),and_v(v:pk(%[2]s),after(%[6]d))}})",
		address.NoKey, t.Key, c.ClusterKey(), t.Quorum, strings.Join(t.Guardians, ","), t.Exit)
}
