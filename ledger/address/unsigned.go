package address

import (
	"crypto/sha256"
	"slices"
	"strings"
)

// From protocol version 5 on, Open loan has an unsigned form. It always has the automatic return, and
// its tail has a Salt instead of a Signer and a Nonce.
const (
	saltKey       = "Salt"
	unsignedSince = 5
)

// unsignedFields are the lines of an unsigned loan. The slice is never modified.
var unsignedFields = func() []field {
	a, _ := row(ActionOpenLoan)
	salt := hexField(saltKey, func(c *Command) []byte { return c.Salt[:] })
	rest := slices.DeleteFunc(tail(), func(f field) bool { return f.key == "Signer" || f.key == "Nonce" })
	return slices.Concat(a.fields[:autoReturnAt], autoReturnFields, []field{salt}, rest)
}()

// UnsignedLoanID returns the account ID of an unsigned loan. It hashes every line of the text after
// the action, except the ID itself, so that a deposit address commits to exactly one text.
func UnsignedLoanID(c *Command) [16]byte {
	b := []byte("coffer/unsigned-loan\x00")
	for _, f := range unsignedFields {
		if f.key != "Account" {
			b = append(b, "\n"+f.key+separator+f.render(c)...)
		}
	}
	h := sha256.Sum256(b)
	return [16]byte(h[:16])
}

func checkUnsignedLoan(c *Command) error {
	if c.Account != UnsignedLoanID(c) {
		return malformed("the Account field does not match the loan's terms")
	}
	return nil
}

// OffersUnsignedLoans reports whether the protocol version accepts an Open loan without a signature.
func (g *Grammar) OffersUnsignedLoans() bool { return g.Rules == 0 || g.Rules >= unsignedSince }

// isUnsigned reports whether the lines of a text, from its action on, are those of an unsigned loan
// that the protocol version knows.
func (g *Grammar) isUnsigned(lines []string) bool {
	return lines[0] == ActionOpenLoan && g.OffersUnsignedLoans() &&
		slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, saltKey+separator) })
}
