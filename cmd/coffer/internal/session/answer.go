package session

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// maxAnswerBytes leaves room for the message and a large multisig's signature in hex, which take about 6 KiB.
const maxAnswerBytes = 32 << 10

var errLongAnswer = errors.New("the text is too long to be a signature")

// usualSchemes has, for each namespace, the scheme that is assumed until one is detected.
var usualSchemes = map[string]string{
	address.NamespaceBitcoin:  address.SchemeBIP322,
	address.NamespaceEthereum: address.SchemeEIP191,
	address.NamespaceSolana:   address.SchemeSolana,
	address.NamespaceICP:      address.SchemeICEd25519,
}

var (
	// signatureLabel matches everything up to "Signature:", or up to the signature part of an armored message.
	signatureLabel = regexp.MustCompile(`(?is)^.*signature(:|-----)`)
	// encodedWord matches at least 64 bytes in hex, base58 or base64.
	encodedWord = regexp.MustCompile(`[\w+/-]{86,}=*`)
	// compactSignature matches the base64 of a BIP-137 signature, whose first byte is from 27 to 42.
	compactSignature = regexp.MustCompile(`^[G-K]`)
	// recoverableSignature matches an Ethereum signature of 65 bytes in hex.
	recoverableSignature = regexp.MustCompile(`^(0x)?[0-9a-fA-F]{130}$`)
)

// answer is the text that a wallet or a key service returns: a signature that is bare, wrapped, labeled, armored or in a JSON object.
type answer struct {
	text    string
	tooLong bool
}

func (a *answer) Write(p []byte) (int, error) {
	if len(a.text)+len(p) > maxAnswerBytes {
		a.tooLong = true
		return 0, errLongAnswer
	}
	a.text += string(p)
	return len(p), nil
}

func (a *answer) empty() bool { return strings.TrimSpace(a.text) == "" }

// unfinished reports whether an armored message or a JSON object lacks its end, which would otherwise be left for
// the shell to read. Both may contain an empty line, so it takes two to end them early.
func (a *answer) unfinished() bool {
	opened := func(begin, end string) bool { return strings.LastIndex(a.text, begin) > strings.LastIndex(a.text, end) }
	return (opened("-----BEGIN", "-----END") || opened("{", "}")) && !strings.HasSuffix(a.text, "\n\n\n")
}

// signature finds the signer's signature of the message, or explains why there is none.
func (a *answer) signature(signer address.CAIP10, message string) (typed.Signed, error) {
	if what := typed.Secret(a.text); what != "" {
		return typed.Signed{}, fmt.Errorf("this looks like %s, which Coffer never needs: use your wallet's function for signing a message", what)
	}
	var fields struct {
		client.Signed
		Sig string `json:"sig"`
	}
	_ = json.Unmarshal([]byte(a.text), &fields) // The fields stay empty for any other form.
	key, err := typed.PublicKey(address.SchemeICEd25519, fields.PublicKey)
	if signer.Namespace != address.NamespaceICP {
		key = nil
	} else if err != nil || key == nil {
		return typed.Signed{}, errors.New(`an Internet Computer identity must also give its DER public key, as in {"signature": "HEX", "publicKey": "HEX"}`)
	}
	s := typed.Signed{
		Scheme: usualSchemes[signer.Namespace], Signer: signer, Text: message, Message: []byte(message),
		Extras: address.Extras{PublicKeyDER: key, ApplicationDomain: fields.ApplicationDomain, Format: fields.Format},
	}
	bare, _, _ := strings.Cut(a.text, "-----END")
	bare = strings.ReplaceAll(signatureLabel.ReplaceAllString(bare, ""), signer.Address, "")
	// The likeliest candidate comes last, because it is the one that is explained.
	for _, s.Signature = range slices.Concat(encodedWord.FindAllString(a.text, -1), []string{cmp.Or(fields.Signature, fields.Sig, bare)}) {
		if found, ok := s.Detect(); ok {
			return found, nil
		}
	}
	converted := s
	forms := canonicalSignatures(signer.Namespace, a.text, bare)
	for _, converted.Signature = range forms {
		if found, ok := converted.Detect(); ok {
			return found, nil
		}
	}
	if len(forms) > 0 && !hasWalletForm(s) {
		return typed.Signed{}, explainPlainSignature(converted, forms)
	}
	if s.Scheme == address.SchemeBIP322 && compactSignature.MatchString(typed.Signature(address.SchemeBIP137, s.Signature)) {
		s.Scheme = address.SchemeBIP137
	}
	return typed.Signed{}, errors.New(s.Cause())
}

// hasWalletForm reports whether a signature is in a form that names its key, so that Cause can say whose it is.
func hasWalletForm(s typed.Signed) bool {
	switch s.Signer.Namespace {
	case address.NamespaceEthereum:
		return recoverableSignature.MatchString(strings.Join(strings.Fields(typed.Clean(s.Signature)), ""))
	case address.NamespaceBitcoin:
		b := anyBase64(typed.Signature(address.SchemeBIP137, s.Signature))
		return len(b) == 2*scalarBytes+1
	}
	return true
}

// explainPlainSignature says why none of the forms of a key service's signature verifies. It names no other
// address, because each recovery ID gives a different one.
func explainPlainSignature(s typed.Signed, forms []string) error {
	digest := "personal_sign (EIP-191)"
	if s.Signer.Namespace == address.NamespaceBitcoin {
		s.Scheme, digest = address.SchemeBIP137, "signmessage (BIP-137), which Taproot addresses cannot use"
	}
	for _, s.Signature = range forms {
		if cause := s.Cause(); strings.HasPrefix(cause, "the wallet signed the message") { // It has verified an altered text.
			return errors.New(cause)
		}
	}
	return fmt.Errorf("the signature does not match this message and the key of %s: check the key, and sign the digest of %s", s.Signer.Address, digest)
}
