package chains

import "slices"

// Waits reports whether the balance of an address belongs to Held.Waiting. That is the case for deposit
// addresses, and for the vaults under retired keys, which are both in View.Vaults and in Ask.At.
func (a Ask) Waits(v View, owner string) bool {
	return !slices.Contains(v.Vaults, owner) || owner != a.Apart && slices.Contains(a.At, owner)
}
