package api

import (
	"reflect"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// judgeDetecting judges a request under its declared schemes and, only if they fail, under the others that its
// wallets may have used. It returns the intent to which the result applies, which is the declared one if all fail.
func (v view) judgeDetecting(q ledger.Request, in ledger.Intent, by ledger.Verdicts) (ledger.Intent, ledger.RefusalRecord, *ledger.Stored) {
	by = &verdictCache{source: by}
	intents := v.candidateIntents(q, in)
	for _, candidate := range intents {
		if refused, stored := v.Judge(q, &candidate, by); refused.Code != ledger.BadSignature && refused.Code != ledger.SchemeUnsupported {
			return candidate, refused, stored
		}
	}
	refused, stored := v.Judge(q, &intents[0], by)
	return intents[0], refused, stored
}

// candidateIntents combines the interpretations of a request's signatures, beginning with the declared ones.
func (v view) candidateIntents(q ledger.Request, in ledger.Intent) (intents []ledger.Intent) {
	cosignatures := []*ledger.CoSignature{nil}
	if in.Co != nil {
		cosignatures = nil
		for _, c := range candidates(v.signatureOf(q, in.Text, q.NewWallet, in.Co.Scheme, in.Co.Signature, in.Co.Extras)) {
			cosignatures = append(cosignatures, &ledger.CoSignature{Scheme: c.Scheme, Signature: c.Signature, Extras: c.Extras})
		}
	}
	for _, c := range candidates(v.signatureOf(q, in.Text, q.Signer, in.Scheme, in.Signature, in.Extras)) {
		for _, co := range cosignatures {
			intents = append(intents, ledger.Intent{Text: in.Text, Scheme: c.Scheme, Signature: c.Signature, Extras: c.Extras, Co: co})
		}
	}
	return intents
}

// candidates is never empty. It keeps a declared scheme first even if it cannot apply, so that a rejection names it.
func candidates(s typed.Signed) []typed.Signed {
	list := s.Candidates()
	if len(list) == 0 || s.Scheme != "" && list[0].Scheme != s.Scheme {
		return append([]typed.Signed{s}, list...)
	}
	return list
}

// signatureOf returns a wallet's signature with the messages that it may have signed for a request.
func (v view) signatureOf(q ledger.Request, text string, by address.CAIP10, scheme, signature string, x address.Extras) typed.Signed {
	s := typed.Signed{Scheme: scheme, Signer: by, Text: text, Signature: signature, Extras: x}
	s.Message, _ = q.Message(scheme, by)
	if v.TakesScheme(address.SchemeEIP712, by.Namespace) {
		s.Typed, _ = q.Message(address.SchemeEIP712, by)
	}
	return s
}

// verdictCache verifies each interpretation of one request's signatures only once.
type verdictCache struct {
	source ledger.Verdicts
	checks []ledger.SignatureCheck
	valid  []bool
}

func (c *verdictCache) Verdict(check ledger.SignatureCheck) bool {
	for i, earlier := range c.checks {
		if reflect.DeepEqual(earlier, check) {
			return c.valid[i]
		}
	}
	valid := c.source.Verdict(check)
	c.checks, c.valid = append(c.checks, check), append(c.valid, valid)
	return valid
}
