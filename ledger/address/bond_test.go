package address

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
)

// bondOf is a bond of three guardians, two of whom can slash it, and the keys: the operator's, then theirs.
func bondOf(t *testing.T) (BondTerms, []*btcec.PrivateKey) {
	t.Helper()
	keys := make([]*btcec.PrivateKey, 4)
	for i := range keys {
		keys[i], _ = btcec.PrivKeyFromBytes([]byte{byte(i + 1)})
	}
	name := func(k *btcec.PrivateKey) string { return hex.EncodeToString(schnorr.SerializePubKey(k.PubKey())) }
	slices.SortFunc(keys[1:], func(a, b *btcec.PrivateKey) int { return slices.Compare([]byte(name(a)), []byte(name(b))) })
	b := BondTerms{Operator: name(keys[0]), Quorum: 2}
	for _, k := range keys[1:] {
		b.Guardians = append(b.Guardians, name(k))
	}
	if err := b.Check(); err != nil {
		t.Fatal(err)
	}
	return b, keys
}

// The operator alone can spend the bond after 90 days, not a block earlier. Two guardians always can; one never can.
func TestBondScripts(t *testing.T) {
	b, keys := bondOf(t)
	at, err := b.Address(Regtest)
	if err != nil {
		t.Fatal(err)
	}
	out, err := ScriptOf(Regtest, at)
	if err != nil {
		t.Fatal(err)
	}
	spend := func(script []byte, blocks uint32, by ...int) error {
		tx := wire.NewMsgTx(2)
		tx.AddTxIn(&wire.TxIn{Sequence: blocks})
		tx.AddTxOut(wire.NewTxOut(900, out))
		prev := txscript.NewCannedPrevOutputFetcher(out, 1000)
		hashes := txscript.NewTxSigHashes(tx, prev)
		control, leaf, err := b.Control(script)
		if err != nil {
			t.Fatal(err)
		}
		var witness wire.TxWitness
		for _, i := range by {
			if i < 0 {
				witness = append(witness, nil)
				continue
			}
			sig, err := txscript.RawTxInTapscriptSignature(tx, hashes, 0, 1000, out, leaf, txscript.SigHashDefault, keys[i])
			if err != nil {
				t.Fatal(err)
			}
			witness = append(witness, sig)
		}
		tx.TxIn[0].Witness = append(witness, script, control)
		vm, err := txscript.NewEngine(out, tx, 0, txscript.StandardVerifyFlags, nil, hashes, 1000, prev)
		if err != nil {
			return err
		}
		return vm.Execute()
	}
	for _, c := range []struct {
		name   string
		script []byte
		blocks uint32
		by     []int // the last guardian first; -1 for no signature
		ok     bool
	}{
		{"the operator after 90 days", b.Exit(), BondBlocks, []int{0}, true},
		{"the operator a block early", b.Exit(), BondBlocks - 1, []int{0}, false},
		{"a guardian by the operator's script", b.Exit(), BondBlocks, []int{1}, false},
		{"two guardians", b.Slash(), 0, []int{3, -1, 1}, true},
		{"two others", b.Slash(), 0, []int{-1, 2, 1}, true},
		{"one guardian", b.Slash(), 0, []int{-1, 2, -1}, false},
		{"one guardian and the operator", b.Slash(), 0, []int{-1, 2, 0}, false},
	} {
		if err := spend(c.script, c.blocks, c.by...); (err == nil) != c.ok {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestBondKeysAreChecked(t *testing.T) {
	good, _ := bondOf(t)
	for name, change := range map[string]func(*BondTerms){
		"capital letters":           func(b *BondTerms) { b.Operator = "AB" + b.Operator[2:] },
		"no point of the curve":     func(b *BondTerms) { b.Operator = "eefdea4cdb677750a420fee807eacf21eb9898ae79b9768766e4faa04a2d4a34" },
		"half of the guardians":     func(b *BondTerms) { b.Guardians, b.Quorum = b.Guardians[:2], 1 },
		"more than there are":       func(b *BondTerms) { b.Quorum = 4 },
		"one twice":                 func(b *BondTerms) { b.Guardians = []string{b.Guardians[0], b.Guardians[0], b.Guardians[1]} },
		"in another order":          func(b *BondTerms) { b.Guardians = []string{b.Guardians[1], b.Guardians[0], b.Guardians[2]} },
		"an operator who is one":    func(b *BondTerms) { b.Operator = b.Guardians[0] },
		"nobody":                    func(b *BondTerms) { b.Guardians, b.Quorum = nil, 0 },
		"a key with its first byte": func(b *BondTerms) { b.Operator = "02" + b.Operator },
	} {
		b := good
		if change(&b); b.Check() == nil {
			t.Errorf("%s is taken", name)
		}
	}
}
