package ledger

import "github.com/coffer-network/coffer/ledger/internal/accounts"

// This file keeps the exported names of package accounts available here. They are documented there.

type (
	Account  = accounts.Account
	Stored   = accounts.Stored
	Position = accounts.Position
	Refused  = accounts.Refused
	Unfinal  = accounts.Unfinal
	Held     = accounts.Held
)

type (
	Payouts = accounts.Payouts
	Payee   = accounts.Payee
)
