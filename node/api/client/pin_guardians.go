package client

import (
	"fmt"
	"slices"
)

// PinnedGuardian is an escrow guardian whose key the user has obtained from that guardian.
type PinnedGuardian struct {
	Name string `json:"name"`
	Key  string `json:"key"` // x-only, in hex
}

func validateGuardians(guardians []PinnedGuardian) error {
	for i, g := range guardians {
		if err := (Contact{Guardian: g.Key, Name: g.Name}).Validate(); err != nil {
			return fmt.Errorf("guardian %d: %w", i+1, err)
		}
		if slices.ContainsFunc(guardians[:i], func(other PinnedGuardian) bool { return other.Key == g.Key }) {
			return fmt.Errorf("guardian %d has the same key as an earlier one", i+1)
		}
	}
	return nil
}

// PinGuardians replaces the escrow guardians in an existing pin file. The keys must not come from a node, because
// guardians protect borrowers from the nodes' operators.
func PinGuardians(file string, guardians []PinnedGuardian) error {
	if err := validateGuardians(guardians); err != nil {
		return err
	}
	stored, err := LoadPin(file)
	if err != nil {
		return err
	}
	stored.Guardians = guardians
	return replaceJSON(file, stored)
}
