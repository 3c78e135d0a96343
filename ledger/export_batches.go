package ledger

import "github.com/coffer-network/coffer/ledger/internal/batches"

// This file keeps the exported names of package batches available here. They are documented there.

type (
	BatchKind      = batches.BatchKind
	Batch          = batches.Batch
	Spend          = batches.Spend
	AttemptKind    = batches.AttemptKind
	Attempt        = batches.Attempt
	HoldCause      = batches.HoldCause
	Refuser        = batches.Refuser
	DescendantWord = batches.DescendantWord
	BitcoinTx      = batches.BitcoinTx
	BitcoinIn      = batches.BitcoinIn
	BitcoinOut     = batches.BitcoinOut
	EthereumTx     = batches.EthereumTx
	NumberedTx     = batches.NumberedTx
	Signer         = batches.Signer
	Payment        = batches.Payment
)

const (
	BatchPay       = batches.BatchPay
	BatchKeygen    = batches.BatchKeygen
	BatchTest      = batches.BatchTest
	BatchReshare   = batches.BatchReshare
	AttemptFirst   = batches.AttemptFirst
	AttemptRetry   = batches.AttemptRetry
	AttemptBump    = batches.AttemptBump
	AttemptReprice = batches.AttemptReprice
	AttemptCancel  = batches.AttemptCancel
	HeldForeign    = batches.HeldForeign
	HeldUnclear    = batches.HeldUnclear
	HeldUndone     = batches.HeldUndone
	HeldFork       = batches.HeldFork
	TurnLimit      = batches.TurnLimit
)

func EthereumAnchor(sender string, sequence uint64) string {
	return batches.EthereumAnchor(sender, sequence)
}

func NumberedAnchor(sender string, number uint64) string {
	return batches.NumberedAnchor(sender, number)
}
