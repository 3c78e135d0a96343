package config

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/node/api/client"
)

// maxContacts bounds the size of the API's list of members.
const maxContacts = 64

// validateContacts does not consult the ledger, so that a vote that replaces a member or a guardian cannot keep a
// node from starting.
func validateContacts(contacts []client.Contact) error {
	if len(contacts) > maxContacts {
		return fmt.Errorf("%d contacts are configured, but the limit is %d", len(contacts), maxContacts)
	}
	for i, c := range contacts {
		if err := c.Validate(); err != nil {
			return fmt.Errorf("contact %d: %w", i+1, err)
		}
		if slices.ContainsFunc(contacts[:i], func(o client.Contact) bool { return o.Member == c.Member && o.Guardian == c.Guardian }) {
			return fmt.Errorf("contact %d describes the same member or guardian as an earlier one", i+1)
		}
	}
	return nil
}
