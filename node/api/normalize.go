package api

import (
	"bufio"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// This file converts a caller's input to its canonical form before it is rendered, checked or looked up. Unreadable
// input is passed on unchanged, and the handler that uses it reports the error.

// idBytes has the length of the ID in a path, by the segment that precedes it.
var idBytes = map[string]int{"accounts": 16, "requests": 32}

// spelled makes the IDs in the path and the query canonical, and declares every posted body as JSON, whatever content
// type the caller's library has set.
func (s *server) spelled(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		plain := strings.TrimRight(r.URL.Path, "/")
		path := strings.Split(plain, "/") // "", v1, accounts, ID, …
		query := r.URL.Query()
		changed := plain != r.URL.Path && plain != ""
		if len(path) > 3 && path[1] == "v1" {
			if n := idBytes[path[2]]; n > 0 {
				changed = respell(&path[3], n) || path[2] == "accounts" && s.ofWallet(&path[3]) || changed
			}
		}
		if account := query.Get("account"); account != "" && (respell(&account, idBytes["accounts"]) || s.ofWallet(&account)) {
			query.Set("account", account)
			changed = true
		}
		if topics := query["topics"]; len(topics) > 1 { // as generated clients write a list
			query.Set("topics", strings.Join(topics, ","))
			changed = true
		}
		if changed {
			r = r.Clone(r.Context())
			r.URL = &url.URL{Path: strings.Join(path, "/"), RawQuery: query.Encode()}
		}
		if r.Method == http.MethodPost {
			r.Header.Set("Content-Type", "application/json") // No other type is accepted.
			r.Body = unmarked(r.Body)
		}
		next.ServeHTTP(w, r)
	})
}

// unmarked removes the byte-order mark that some editors put before a body.
func unmarked(body io.ReadCloser) io.ReadCloser {
	const mark = "\ufeff"
	b := bufio.NewReaderSize(body, 16)
	if begin, _ := b.Peek(len(mark)); string(begin) == mark { // The next read repeats an error.
		_, _ = b.Discard(len(mark))
	}
	return struct {
		io.Reader
		io.Closer
	}{b, body}
}

// ofWallet replaces a wallet's address by the ID of its account, if it controls exactly one.
func (s *server) ofWallet(id *string) bool {
	if _, err := typed.Hex(*id, idBytes["accounts"]); err == nil {
		return false
	}
	v := s.view()
	signing := v.signingChains()
	for _, a := range typed.Addresses(*id, signing...) {
		if ids := v.accountsOf(a); len(ids) == 1 {
			*id = ids[0]
			return true
		}
	}
	return false
}

func respell(id *string, n int) bool {
	b, err := typed.Hex(*id, n)
	if err != nil || hex.EncodeToString(b) == *id {
		return false
	}
	*id = hex.EncodeToString(b)
	return true
}

// txID returns a transaction ID in its chain's form: with 0x on EVM networks, and without on Bitcoin.
func txID(chain, text string) string {
	for _, name := range typed.Names(text) {
		if strings.HasPrefix(name, "0x") == ledger.IsEVM(chain) {
			return name
		}
	}
	return text
}

// signingChains returns the CAIP-2 IDs of all chains whose wallets may sign.
func (v view) signingChains() (ids []string) {
	for _, c := range v.Chains {
		ids = append(ids, c.CAIP2)
	}
	return append(ids, v.Wallets...)
}

// payee reads a recipient's address, and checks it against the pool's asset if a pool is named. units is the amount to
// send, or "" if it is unknown.
func (v view) payee(text, pool, units string) (address.CAIP10, error) {
	a, known := v.Asset(pool)
	chains := v.listed()
	if c, ok := v.Chain(a.Chain); ok {
		chains = []typed.Listed{{Name: c.Name, CAIP2: c.CAIP2}}
	}
	p, err := typed.ReadListed(text, chains...)
	if err == nil && known {
		err = p.FitsAsset(units, a.Token, a.Decimals, a.Symbol)
	}
	if err == nil && !a.Knows(p.Address) {
		err = unknownTo(a, p.CAIP10)
	}
	return p.CAIP10, err
}

// unknownTo explains why an asset cannot be paid to an address that is valid on its chain.
func unknownTo(a ledger.AssetParam, to address.CAIP10) error {
	return fmt.Errorf("%s: the %s ledger does not accept 64-digit account identifiers, which work only for ICP. Use the principal that your wallet shows, with its subaccount if it has one",
		to.Address, a.Symbol)
}

// baseUnits reads an amount of the API. It accepts only digits or "max", so that nobody sends a million times the
// intended amount.
func baseUnits(text string) (string, bool) {
	s := typed.Clean(text)
	if typed.IsMax(s) {
		return typed.Max, true
	}
	if strings.Trim(s, "0123456789") != "" {
		return "", false
	}
	if s = strings.TrimLeft(s, "0"); s == "" && text != "" {
		s = "0"
	}
	return s, true
}

// requestText removes the Windows line endings and surrounding white space that forms and files add to a message.
func requestText(text string) string {
	return strings.Trim(strings.ReplaceAll(text, "\r\n", "\n"), " \t\n\ufeff")
}

// asSigned parses a request once for all later checks. If the line endings were changed after signing, the returned
// Intent has the text that was signed. A text that was signed with wrong line endings stays as it is, and is malformed.
func (v view) asSigned(in ledger.Intent) (ledger.Intent, ledger.Request, error) {
	text := requestText(in.Text)
	q, err := v.Read(text)
	if q.Command != nil {
		if text == in.Text {
			return in, q, nil
		}
		if _, ok := v.signatureOf(q, text, q.Signer, in.Scheme, in.Signature, in.Extras).Detect(); ok || in.Signature == "" {
			in.Text = text
			return in, q, nil
		}
	}
	if text != in.Text {
		err = errors.New("sign the message exactly as shown, with Unix line endings and no trailing newline")
	} else {
		err = fmt.Errorf("render the message again: %w", err)
	}
	return in, ledger.Request{ID: ledger.RequestID(in.Text)}, err
}

// badSignature describes which of a request's signatures is invalid, and why if that can be determined.
func (v view) badSignature(c ledger.Request, in ledger.Intent) string {
	uncertified := "" // the cause if no other is found, because verifying a certificate again costs too much
	cause := func(by address.CAIP10, scheme, signature string, x address.Extras) string {
		message, ok := c.Message(scheme, by)
		if !ok || address.VerifySigner(scheme, by, message, signature, x) {
			return ""
		}
		if scheme == address.SchemeICDelegation {
			err := address.Delegated{Principal: by.Address, PublicKeyDER: x.PublicKeyDER, Message: message, Expires: c.Expires, Signature: signature}.Precheck()
			if err != nil {
				return err.Error()
			}
			uncertified = "the delegation is not certified by the Internet Computer network that this cluster uses"
			return ""
		}
		s := v.signatureOf(c, in.Text, by, scheme, signature, x)
		if in.Co != nil {
			if _, ok := s.Detect(); ok { // The other wallet's signature is the invalid one.
				return ""
			}
		}
		return s.Cause()
	}
	if why := cause(c.Signer, in.Scheme, in.Signature, in.Extras); why != "" {
		return why
	}
	if c.Action != address.ActionLinkWallet {
		return uncertified
	}
	if in.Co == nil {
		return "the wallet to be linked must sign the same message, and its signature (coSignature) is missing"
	}
	if why := cause(c.NewWallet, in.Co.Scheme, in.Co.Signature, in.Co.Extras); why != "" {
		return "for the wallet to be linked, " + why
	}
	return uncertified
}

// signed reads a submission's scheme and extras. The signature's encoding is left until its scheme is known.
func signed(s client.Signed) (client.Signed, address.Extras, error) {
	s.Scheme = typed.Scheme(s.Scheme)
	der, err := typed.PublicKey(s.Scheme, s.PublicKey)
	return s, address.Extras{ApplicationDomain: typed.Clean(s.ApplicationDomain), Format: s.Format, PublicKeyDER: der}, err
}
