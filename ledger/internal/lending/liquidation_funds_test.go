package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The fixture has neither escrows nor deposit records. Package ledger tests payments from suspended balances.

func (s *fixture) HeldForCollections(string) fixed.Int        { return fixed.Int{} }
func (s *fixture) UnfinalCredit(core.AccountID) UnfinalCredit { return UnfinalCredit{} }

func (s *fixture) LegacyUnfinalDeposits(core.AccountID, string) fixed.Int { return fixed.Int{} }
