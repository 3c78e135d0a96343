package escrowwallet

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
)

const (
	psbtMagic = "psbt\xff"
	// MaxSignedBytes is well above the size of a signed PSBT with the most inputs, in any encoding.
	MaxSignedBytes = 8 << 20
	// maxFeeRate is the highest rate that Sweep accepts, in sat/kvB.
	maxFeeRate = 10_000_000
)

var errDamagedPSBT = errors.New("the PSBT is damaged or incomplete: save it from the wallet again")

// Signed is a transaction as an outside wallet has returned it. Nothing in it is verified yet.
type Signed struct {
	tx     *wire.MsgTx
	inputs []signedInput
}

type signedInput struct {
	candidates [][]byte // everything that may be a signature for a script
	keyPath    bool     // whether the wallet has signed for the key path
}

// ReadSigned reads a wallet's answer: a PSBT, finalized or not, or a complete transaction. It may be binary, base64,
// hex, or the JSON that bitcoin-cli prints. Errors do not quote the file.
func ReadSigned(file []byte) (*Signed, error) {
	for _, raw := range decodings(file) {
		if body, found := bytes.CutPrefix(raw, []byte(psbtMagic)); found {
			return readPSBT(bytes.NewReader(body))
		}
		tx := new(wire.MsgTx)
		if bounded.IsBitcoinTx(raw, true) && tx.Deserialize(bytes.NewReader(raw)) == nil && len(tx.TxIn) > 0 {
			s := &Signed{tx: tx}
			for _, in := range tx.TxIn {
				s.inputs = append(s.inputs, signedInput{candidates: in.Witness})
			}
			return s, nil
		}
	}
	return nil, errors.New("the file is not a PSBT or a transaction in binary, base64 or hex")
}

// jsonField finds the result in the output of bitcoin-cli, also if it was pasted with other text.
var jsonField = regexp.MustCompile(`"(?:psbt|hex)":"([^"]+)"`)

// decodings returns the bytes that a file may stand for.
func decodings(file []byte) [][]byte {
	all := [][]byte{file}
	utf8, err := typed.UTF8(file)
	if err != nil {
		return all
	}
	text := strings.Trim(squeeze(string(utf8)), `"'`)
	if field := jsonField.FindStringSubmatch(text); field != nil {
		text = strings.ReplaceAll(field[1], `\/`, "/")
	}
	if raw, err := hex.DecodeString(strings.TrimPrefix(text, "0x")); err == nil {
		return append(all, raw)
	}
	text = strings.NewReplacer("-", "+", "_", "/", "=", "").Replace(text)
	raw, _ := base64.RawStdEncoding.DecodeString(text) // The start of a damaged PSBT leads to a better message.
	return append(all, raw)
}

// readPSBT reads only the transaction and the signatures. Package psbt also parses the fields that do not matter
// here, and panics on some damaged ones.
func readPSBT(r *bytes.Reader) (*Signed, error) {
	s := &Signed{}
	err := readMap(r, func(kind byte, value []byte) error {
		if psbt.GlobalType(kind) != psbt.UnsignedTxType {
			return nil
		}
		if !bounded.IsBitcoinTx(value, false) {
			return errDamagedPSBT
		}
		s.tx = new(wire.MsgTx)
		return s.tx.DeserializeNoWitness(bytes.NewReader(value))
	})
	switch {
	case err != nil:
		return nil, errDamagedPSBT
	case s.tx == nil:
		return nil, errors.New("the PSBT does not have version 0: export it from the wallet in that version")
	}
	s.inputs = make([]signedInput, len(s.tx.TxIn))
	for i := range s.inputs {
		if readMap(r, s.inputs[i].read) != nil {
			return nil, errDamagedPSBT
		}
	}
	return s, nil
}

// readMap calls field for each entry of one of a PSBT's key-value maps.
func readMap(r *bytes.Reader, field func(kind byte, value []byte) error) error {
	for {
		key, err := readItem(r)
		if err != nil || len(key) == 0 {
			return err
		}
		value, err := readItem(r)
		if err != nil {
			return err
		}
		if err := field(key[0], value); err != nil {
			return err
		}
	}
}

func readItem(r *bytes.Reader) ([]byte, error) {
	return wire.ReadVarBytes(r, 0, uint32(r.Len()), "item")
}

func (in *signedInput) read(kind byte, value []byte) error {
	switch psbt.InputType(kind) {
	case psbt.TaprootKeySpendSignatureType:
		in.keyPath = true
	case psbt.TaprootScriptSpendSignatureType:
		in.candidates = append(in.candidates, value)
	case psbt.FinalScriptWitnessType:
		r := bytes.NewReader(value)
		_, err := wire.ReadVarInt(r, 0) // the number of items
		for err == nil && r.Len() > 0 {
			var item []byte
			if item, err = readItem(r); len(item) >= len(escrow.Signature{}) {
				in.candidates = append(in.candidates, item)
			}
		}
		return err
	}
	return nil
}

// Signatures returns the borrower's verified signature for each input of a spend.
func (s *Signed) Signatures(spend escrow.Spend) ([]escrow.Signature, error) {
	if s.tx.TxHash().String() != spend.TxID() {
		return nil, errors.New("the file holds another transaction than the one to be signed: sign the newest PSBT, without changing it")
	}
	var sigs []escrow.Signature
	for i, digest := range spend.Digests() {
		sig, err := s.inputs[i].signature(spend.Contract.Terms.Key, digest)
		if err != nil {
			return nil, fmt.Errorf("input %d: %w", i, err)
		}
		sigs = append(sigs, sig)
	}
	return sigs, nil
}

func (in signedInput) signature(key string, digest [32]byte) (sig escrow.Signature, err error) {
	err = errors.New("the wallet has not signed: it must hold the escrow's key and support Taproot script paths")
	if in.keyPath {
		err = errors.New("the wallet has signed for the key path: it must sign for the script, with its untweaked key")
	}
	for _, item := range in.candidates {
		switch {
		case len(item) == len(sig) && escrow.Signature(item).Verify(key, digest):
			return escrow.Signature(item), nil
		case len(item) == len(sig):
			err = ErrWrongKey
		case len(item) == len(sig)+1 && item[0] != 0xc0 && item[0] != 0xc1: // A control block can have this length too.
			err = errors.New("the wallet has signed with another hash type than SIGHASH_DEFAULT")
		}
	}
	return sig, err
}

// Sweep returns the release or the exit that the wallet was given, with its destination. The coins are those that
// it may spend. The caller must show the destination and the fee, because they come from the file.
func (s *Signed) Sweep(c escrow.Contract, l escrow.Leaf, coins []escrow.Coin) (spend escrow.Spend, to string, err error) {
	var spent []escrow.Coin
	for _, in := range s.tx.TxIn {
		i := slices.IndexFunc(coins, func(k escrow.Coin) bool { return k.Outpoint == in.PreviousOutPoint.String() })
		if i < 0 {
			return spend, "", fmt.Errorf("the transaction spends %s, which is not among the escrow's spendable coins", in.PreviousOutPoint)
		}
		spent = append(spent, coins[i])
	}
	changed := errors.New("the transaction is not one that Coffer has prepared for this step: sign the newest PSBT, without changing it")
	if len(s.tx.TxOut) != 1 {
		return spend, "", changed
	}
	if to, err = address.AddressOf(c.Terms.Network(), s.tx.TxOut[0].PkScript); err != nil {
		return spend, "", changed
	}
	// The transaction does not state its fee rate, so find the lowest one that leaves no more than its output.
	rate := 1 + sort.Search(maxFeeRate, func(i int) bool {
		try, err := c.Sweep(l, spent, to, uint64(i+1))
		return err != nil || try.Tx().TxOut[0].Value <= s.tx.TxOut[0].Value
	})
	if spend, err = c.Sweep(l, spent, to, uint64(rate)); err != nil || spend.TxID() != s.tx.TxHash().String() {
		return escrow.Spend{}, "", changed
	}
	return spend, to, nil
}
