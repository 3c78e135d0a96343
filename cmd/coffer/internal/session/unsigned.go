package session

import (
	"cmp"
	"context"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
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

// UnsignedLoanWarning verifies the terms of an unsigned loan. It returns a function that names the loan's payees, which
// must accompany each of its addresses. For other accounts, that function does nothing.
func (s *Session) UnsignedLoanWarning(ctx context.Context, c *client.Client, a *client.Account) (warn func(), err error) {
	if !a.IsUnsignedLoan() && s.Receipt == nil { // A node cannot avoid the check by denying a receipt that the user has.
		return func() {}, nil
	}
	terms, err := c.TermsOf(ctx, a)
	if err != nil {
		return nil, err
	}
	t := terms.Command
	return func() {
		s.Warn("%s\n  The loan is paid to %s.\n  The collateral returns to %s.\n  An overpayment returns to %s.\nNo asset other than %s and %s is returned automatically.",
			AnybodysLoan, t.To.Address, t.RefundTo.Address, cmp.Or(t.OverpaymentTo.Address, "nobody"), t.CollateralPool, t.Pool)
	}, nil
}

// explainUnsignedLoan follows a failed payout. If --account names an unsigned loan, its owner may be unable to sign, and
// is told what the loan returns without a signature.
func (w *Who) explainUnsignedLoan(s *Session) {
	id, err := client.AccountID(w.Account)
	c, noClient := s.Client(nil)
	if err != nil || noClient != nil {
		return
	}
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), min(s.Timeout, LoanHintTimeout))
	defer cancel()
	a, err := c.Account(ctx, id)
	if err != nil || !a.IsUnsignedLoan() {
		return
	}
	p := cli.NewPrinter(s.Cmd.ErrOrStderr())
	p.Row("coffer: this is an unsigned loan, which returns its collateral without a signature once it has ended.")
	for _, x := range a.Health.Positions {
		view.SuspendedRows(p, a, x, view.Reader{Command: s.Reader(a).Command})
	}
	_ = p.Flush() // The command has failed already.
}

// AnybodysLoan introduces the payees of an unsigned loan that the user may not have opened.
const AnybodysLoan = "This is an unsigned loan, which anybody can open. Send coins only if you chose its addresses."
