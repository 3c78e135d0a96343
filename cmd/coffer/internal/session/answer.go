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
)

// answer is the text that a wallet returns: a signature that is bare, wrapped, labeled, armored or in a JSON object.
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
	if s.Scheme == address.SchemeBIP322 && compactSignature.MatchString(typed.Signature(address.SchemeBIP137, s.Signature)) {
		s.Scheme = address.SchemeBIP137
	}
	return typed.Signed{}, errors.New(s.Cause())
}
