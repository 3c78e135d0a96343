package escrowwallet

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/txscript"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
)

func utf16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func wrapped(text string) string {
	return regexp.MustCompile(`.{60}`).ReplaceAllString(text, "$0\r\n")
}

func TestKitIsReadBack(t *testing.T) {
	text := testKit(address.Mainnet, 3, 900_000).Text()
	_, data, _ := strings.Cut(strings.TrimSuffix(text, kitEnd+"\n"), kitBegin)
	for name, file := range map[string]string{
		"unchanged": text, "UTF-16": utf16(text), "wrapped": wrapped(text), "with a mark": "\ufeff" + text, "only the data": data,
		"in an email": "From: me\n\n" + text + "\nSent from my phone\n", "non-breaking spaces": strings.ReplaceAll(text, " ", "\u00a0"),
	} {
		if k, err := ReadKit([]byte(file)); err != nil || k.Text() != text {
			t.Errorf("%s: %v", name, err)
		}
	}
	for file, want := range map[string]string{
		"":                             "not a recovery kit",
		text[:1500]:                    "not a recovery kit",
		`{"version":1,"pin":{}}`:       "not a recovery kit",
		text[:len(text)-100]:           "incomplete",
		text + text:                    "more than one",
		WIF(borrower, address.Mainnet): "not a recovery kit",
		strings.Replace(text, `"bonusBps": 10800`, `"bonusBps": 10801`, 1): "changed or damaged",
		strings.Replace(text, `"version": 1`, `"version": 2`, 1):           "newer release",
	} {
		if _, err := ReadKit([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// answer returns the PSBT of a spend after a wallet has changed each input.
func answer(s escrow.Spend, change func(in *psbt.PInput, sig *psbt.TaprootScriptSpendSig, digest [32]byte)) []byte {
	packet := must(psbt.NewFromRawBytes(bytes.NewReader(must(PSBT(s))), false))
	for i, digest := range s.Digests() {
		in, sig := &packet.Inputs[i], signDigest(borrower, digest)
		origin := in.TaprootBip32Derivation[0]
		in.TaprootScriptSpendSig = []*psbt.TaprootScriptSpendSig{{XOnlyPubKey: origin.XOnlyPubKey, LeafHash: origin.LeafHashes[0], Signature: sig[:]}}
		if change != nil {
			change(in, in.TaprootScriptSpendSig[0], digest)
		}
	}
	return must(base64.StdEncoding.DecodeString(must(packet.B64Encode())))
}

func testSweep(l escrow.Leaf, feeRate uint64) escrow.Spend {
	return must(testKit(address.Regtest, 3, 500).Contract.Sweep(l, testCoins, addressOf(address.Regtest, testKey(3)), feeRate))
}

func TestAnswersAsWalletsWriteThem(t *testing.T) {
	s := testSweep(escrow.Exit, 12_345)
	want := must(Sign(s, borrower))
	raw, tx := answer(s, nil), must(s.Finish(escrow.Signatures{Borrower: want}))
	text := base64.StdEncoding.EncodeToString(raw)
	finalized := answer(s, func(in *psbt.PInput, sig *psbt.TaprootScriptSpendSig, _ [32]byte) {
		var witness bytes.Buffer
		if err := psbt.WriteTxWitness(&witness, [][]byte{sig.Signature, s.Contract.Script(s.Leaf), s.Contract.ControlBlock(s.Leaf)}); err != nil {
			t.Fatal(err)
		}
		in.FinalScriptWitness = witness.Bytes()
	})
	for name, file := range map[string]string{
		"binary": string(raw), "base64": text + "\n", "wrapped": wrapped(text), "UTF-16": utf16(text), "quoted": `"` + text + `"`,
		"base64url": base64.RawURLEncoding.EncodeToString(raw), "hex": strings.ToUpper(hex.EncodeToString(raw)), "finalized": string(finalized),
		"pasted": "$ bitcoin-cli walletprocesspsbt\n{\n  \"psbt\": \"" + text + "\",\n",
		"JSON":   `{"psbt": "` + text + `", "complete": false}`, "transaction": string(tx), "JSON with a transaction": `{"hex":"` + hex.EncodeToString(tx) + `"}`,
	} {
		signed, err := ReadSigned([]byte(file))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		found, _, err := signed.Sweep(s.Contract, escrow.Exit, testCoins)
		if got, sigErr := signed.Signatures(s); err != nil || found.TxID() != s.TxID() || !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v", name, err, sigErr)
		}
	}
}

func TestWrongAnswersNameTheirCause(t *testing.T) {
	s := testSweep(escrow.Release, 2000)
	type signature = psbt.TaprootScriptSpendSig
	for want, file := range map[string][]byte{
		"has not signed":      must(PSBT(s)),
		"another transaction": answer(testSweep(escrow.Release, 3000), nil),
		"damaged":             answer(s, nil)[:300],
		"not a PSBT":          []byte("cancelled"),
		"version 0":           []byte(psbtMagic + "\x01\xfb\x04\x02\x00\x00\x00\x00"),
		"SIGHASH_DEFAULT":     answer(s, func(_ *psbt.PInput, sig *signature, _ [32]byte) { sig.SigHash = txscript.SigHashAll }),
		"key path": answer(s, func(in *psbt.PInput, sig *signature, _ [32]byte) {
			in.TaprootKeySpendSig, in.TaprootScriptSpendSig = sig.Signature, nil
		}),
		"does not match the escrow's key": answer(s, func(_ *psbt.PInput, sig *signature, digest [32]byte) {
			tweaked := signDigest(txscript.TweakTaprootPrivKey(*borrower, nil), digest)
			sig.Signature = tweaked[:]
		}),
	} {
		signed, err := ReadSigned(file)
		if err == nil {
			_, err = signed.Signatures(s)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	signed := must(ReadSigned(answer(s, nil)))
	if _, _, err := signed.Sweep(s.Contract, escrow.Exit, testCoins); err == nil {
		t.Error("a release passes for an exit")
	}
	if _, _, err := signed.Sweep(s.Contract, escrow.Release, testCoins[:1]); err == nil {
		t.Error("a transaction may spend an unknown coin")
	}
}

// No file causes a panic, and whatever is accepted is valid.
func FuzzFiles(f *testing.F) {
	s := testSweep(escrow.Exit, 2000)
	f.Add(answer(s, nil))
	f.Add(must(s.Finish(escrow.Signatures{Borrower: must(Sign(s, borrower))})))
	f.Add([]byte(testKit(address.Regtest, 3, 500).Text()))
	const manyInputs = "\x02\x00\x00\x00\xfe\x00\x00\x0c\x00"
	f.Add([]byte(manyInputs))
	f.Add([]byte("psbt\xff\x01\x00\x09" + manyInputs))
	f.Fuzz(func(t *testing.T, file []byte) {
		alloctest.Within(t, 256*len(file), func() {
			_, _ = ReadKit(file)
			_, _ = ReadSigned(file)
		})
		if k, err := ReadKit(file); err == nil && must(ReadKit([]byte(k.Text()))).Text() != k.Text() {
			t.Error("a kit changes when it is read again")
		}
		signed, err := ReadSigned(file)
		if err != nil {
			return
		}
		_, _, _ = signed.Sweep(s.Contract, escrow.Exit, testCoins)
		if sigs, err := signed.Signatures(s); err == nil && !escrow.VerifyAll(s.Contract.Terms.Key, s.Digests(), sigs) {
			t.Error("invalid signatures are accepted")
		}
	})
}
