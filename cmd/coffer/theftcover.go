package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

const noGuardiansWarning = `Warning: this genesis names no guardians, so deposits are not insured against theft by the operators.
To insure them, add --guardians KEY,KEY,KEY with the keys that "coffer guardian init" prints.`

// genesisCoverText says whether a genesis insures deposits against theft.
func genesisCoverText(g ledger.Genesis) string {
	p := g.Params
	switch {
	case len(p.Guardians) == 0:
		return "not insured, because there are no guardians"
	case p.TheftCoverBps < ledger.FullCoverBps:
		return fmt.Sprintf("not insured, because external bonds have to cover only %s of deposits", cli.Bps(p.TheftCoverBps))
	case g.Version < ledger.CoverLimit.Since():
		return view.WeakCoverLimit
	}
	return fmt.Sprintf("supply is accepted only while external bonds cover %s of it", cli.Bps(p.TheftCoverBps))
}

// guardianKeys reads the public keys of guardians as people paste them, and sorts them.
func guardianKeys(texts []string) (keys []string, err error) {
	for i, text := range strings.Fields(strings.Join(texts, " ")) {
		key := strings.TrimPrefix(strings.ToLower(typed.Clean(text)), "0x")
		switch { // The key is not shown, because it could be a secret one.
		case address.CheckBondKey(key) != nil:
			return nil, fmt.Errorf(`key %d is invalid: expected the public key of 64 hex digits that "coffer guardian init" prints`, i+1)
		case slices.Contains(keys, key):
			return nil, fmt.Errorf("key %d is listed twice", i+1)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 || len(keys) > address.MaxGuardians {
		return nil, fmt.Errorf("expected 1 to %d keys, but found %d", address.MaxGuardians, len(keys))
	}
	slices.Sort(keys)
	return keys, nil
}
