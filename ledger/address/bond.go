package address

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/txscript"
)

// BondTerms define who may spend an external bond. It is a Taproot output without a key path, which
// the operator can spend after BondBlocks and the guardians at any time. Verifiers rebuild its
// script from the keys, which are x-only and in hex.
type BondTerms struct {
	Operator  string
	Guardians []string // ascending
	Quorum    int      // how many guardians must sign
}

// BondBlocks is how long an operator cannot withdraw a bond: 90 days of blocks, which is enough to
// detect and judge a theft. BIP-68 allows 65,535.
const BondBlocks = 12_960

// MaxGuardians keeps a slash within what every wallet can sign.
const MaxGuardians = 15

// NoKey is the point from BIP-341 whose private key nobody knows.
const NoKey = "50929b74c1a04954b78b4b6035e97a5e078a5a0f28ec96d547bfee9ace803ac0"

var errGuardians = errors.New("guardians must be 1 to 15 distinct x-only keys in ascending order, and their quorum must be more than half of them")

// CheckBondKey returns an error unless key is a valid x-only public key in lowercase hex.
func CheckBondKey(key string) error {
	b, err := hex.DecodeString(key)
	if err != nil || len(b) != schnorr.PubKeyBytesLen || hex.EncodeToString(b) != key {
		return fmt.Errorf("key %.80q must be an x-only public key of 64 lowercase hex digits", key)
	}
	if _, err := schnorr.ParsePubKey(b); err != nil {
		return fmt.Errorf("key %s: %w", key, err)
	}
	return nil
}

// CheckGuardians returns an error unless keys are valid, sorted and distinct, and quorum is a majority of them.
func CheckGuardians(keys []string, quorum uint64) error {
	n := len(keys)
	if n == 0 || n > MaxGuardians || quorum > uint64(n) || 2*quorum <= uint64(n) || !slices.IsSorted(keys) || len(slices.Compact(slices.Clone(keys))) != n {
		return errGuardians
	}
	for _, k := range keys {
		if err := CheckBondKey(k); err != nil {
			return err
		}
	}
	return nil
}

// Kept returns the terms for slashed coins that are not paid out yet, which only the guardians can spend.
func (t BondTerms) Kept() BondTerms {
	t.Operator = ""
	return t
}

// Check returns an error if the terms are not those of a valid bond.
func (t BondTerms) Check() error {
	if slices.Contains(t.Guardians, t.Operator) {
		return errors.New("the operator is one of the guardians")
	}
	return errors.Join(CheckBondKey(t.Operator), CheckGuardians(t.Guardians, uint64(t.Quorum)))
}

// Exit returns the script with which the operator withdraws the bond.
func (t BondTerms) Exit() []byte {
	return script(txscript.NewScriptBuilder().AddData(keyBytes(t.Operator)).AddOp(txscript.OP_CHECKSIGVERIFY).
		AddInt64(BondBlocks).AddOp(txscript.OP_CHECKSEQUENCEVERIFY))
}

// Slash returns the guardians' script. Its witness has a signature or an empty item for each
// guardian, in reverse order.
func (t BondTerms) Slash() []byte {
	b := txscript.NewScriptBuilder()
	for i, g := range t.Guardians {
		b.AddData(keyBytes(g))
		if i == 0 {
			b.AddOp(txscript.OP_CHECKSIG)
		} else {
			b.AddOp(txscript.OP_CHECKSIGADD)
		}
	}
	return script(b.AddInt64(int64(t.Quorum)).AddOp(txscript.OP_NUMEQUAL))
}

// Control returns the control block and the leaf for a spend by one of the two scripts.
func (t BondTerms) Control(script []byte) (control []byte, leaf txscript.TapLeaf, err error) {
	tree, inner := t.tree()
	for i, p := range tree.LeafMerkleProofs {
		if slices.Equal(p.Script, script) {
			block := tree.LeafMerkleProofs[i].ToControlBlock(inner)
			control, err = block.ToBytes()
			return control, p.TapLeaf, err
		}
	}
	return nil, leaf, errors.New("the script does not belong to this bond")
}

func (t BondTerms) tree() (*txscript.IndexedTapScriptTree, *btcec.PublicKey) {
	inner, err := schnorr.ParsePubKey(keyBytes(NoKey))
	if err != nil {
		panic(err)
	}
	leaves := []txscript.TapLeaf{txscript.NewBaseTapLeaf(t.Slash())}
	if t.Operator != "" {
		leaves = append(leaves, txscript.NewBaseTapLeaf(t.Exit()))
	}
	return txscript.AssembleTaprootScriptTree(leaves...), inner
}

// Address returns the bond's address on a network. The keys of t must be valid.
func (t BondTerms) Address(network string) (string, error) {
	n, err := bitcoinParams(network)
	if err != nil {
		return "", err
	}
	tree, inner := t.tree()
	root := tree.RootNode.TapHash()
	return n.encode(program{kindP2TR, schnorr.SerializePubKey(txscript.ComputeTaprootOutputKey(inner, root[:]))})
}

// Descriptor returns the bond's output descriptor, without a checksum.
func (t BondTerms) Descriptor() string {
	slash := fmt.Sprintf("multi_a(%d,%s)", t.Quorum, strings.Join(t.Guardians, ","))
	if t.Operator == "" {
		return fmt.Sprintf("tr(%s,%s)", NoKey, slash)
	}
	return fmt.Sprintf("tr(%s,{and_v(v:pk(%s),older(%d)),%s})", NoKey, t.Operator, BondBlocks, slash)
}

func keyBytes(key string) []byte {
	b, err := hex.DecodeString(key)
	if err != nil {
		panic("bond of unchecked keys: " + err.Error())
	}
	return b
}

// script returns the script of a builder whose parts are known to fit.
func script(b *txscript.ScriptBuilder) []byte {
	s, err := b.Script()
	if err != nil {
		panic(err)
	}
	return s
}
