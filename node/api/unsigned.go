package api

import (
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// renderSigner sets the signer of c, or the salt that replaces it in an unsigned loan.
func (v view) renderSigner(c *address.Command, b client.RenderRequest) (err error) {
	switch {
	case b.Salt == "":
		if c.Signer, err = v.walletAddress(b.Signer); err != nil {
			return fmt.Errorf("signer: %w", err)
		}
		return nil
	case c.Action != address.ActionOpenLoan || b.Signer != "" || b.Nonce != nil:
		return errors.New("salt applies only to Open loan, and replaces signer and nonce")
	}
	salt, err := typed.Hex(b.Salt, len(c.Salt))
	if err != nil {
		return fmt.Errorf("salt %w", err)
	}
	c.Unsigned, c.Salt = true, [16]byte(salt)
	return nil
}
