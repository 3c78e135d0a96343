package session

import (
	"cmp"
	"context"

	"github.com/coffer-network/coffer/node/api/client"
)

// SendUnsigned is Send for an unsigned loan. It neither asks for confirmation nor saves the request,
// because the loan has no effect until the user sends its collateral.
func (s *Session) SendUnsigned(ctx context.Context, c *client.Client, a client.Action, quote func() error) (*client.Account, error) {
	if err := s.checkPayees(c, &a.Command); err != nil {
		return nil, err
	}
	if err := quote(); err != nil {
		return nil, err
	}
	return c.SubmitUnsigned(ctx, a)
}

// WarnOfUnsignedLoan verifies the terms of an unsigned loan, and names its payees before the user sees one of
// its addresses. It does nothing for other accounts.
func (s *Session) WarnOfUnsignedLoan(ctx context.Context, c *client.Client, a *client.Account) error {
	if !a.IsUnsignedLoan() {
		return nil
	}
	terms, err := c.TermsOf(ctx, a)
	if err != nil {
		return err
	}
	t := terms.Command
	s.Warn("%s\n  The loan is paid to %s.\n  The collateral returns to %s.\n  An overpayment returns to %s.\nNo asset other than %s and %s is returned automatically.",
		AnybodysLoan, t.To.Address, t.RefundTo.Address, cmp.Or(t.OverpaymentTo.Address, "nobody"), t.CollateralPool, t.Pool)
	return nil
}

// AnybodysLoan precedes the payees of an unsigned loan that the user may not have opened.
const AnybodysLoan = "This is an unsigned loan, which anybody can open. Send coins only if you chose its addresses."
