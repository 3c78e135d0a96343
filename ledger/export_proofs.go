package ledger

import "github.com/coffer-network/coffer/ledger/internal/proofs"

// This file keeps the exported names of package proofs available here. They are documented there.

type (
	Owed         = proofs.Owed
	SumNode      = proofs.SumNode
	Liability    = proofs.Liability
	Step         = proofs.Step
	AccountProof = proofs.AccountProof
	Proven       = proofs.Proven
	ProvenPool   = proofs.ProvenPool
)

var (
	ErrNotThere = proofs.ErrNotThere
)
