package session

import (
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
