package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// The API's codes, states and event names never change, because scripts rely on them. This file
// translates them for people. A value that only a newer node knows is shown unchanged.

// Reason explains a code in a clause, followed by the code itself for searching the manual.
func Reason(code string) string {
	if _, known := CodeTexts[ledger.Code(code)]; !known {
		return cli.Name(code)
	}
	return ReasonOrText(code)
}

// ReasonOrText is Reason for a field that holds either a code or a node's own words.
func ReasonOrText(code string) string {
	if text, ok := CodeTexts[ledger.Code(code)]; ok {
		return text + " (" + code + ")"
	}
	return code
}

// CodeTexts explains each code of the ledger and the liquidator in a clause.
var CodeTexts = map[ledger.Code]string{
	ledger.OK:                  "the request was accepted",
	ledger.AccountExists:       "the account is already open",
	ledger.AccountLinked:       "the wallet is already linked to an account",
	ledger.Arith:               "an amount is out of range",
	ledger.BadNonce:            "the nonce is not the account's next one",
	ledger.BadParam:            "a parameter is invalid",
	ledger.BadSignature:        "the signature is invalid",
	ledger.BelowMin:            "the amount is below the minimum",
	ledger.BorrowCap:           "the pool's borrow cap would be exceeded",
	ledger.BorrowDisabled:      "borrowing is disabled",
	ledger.Broken:              "the request triggered a bug in Coffer",
	ledger.CatchingUp:          "the ledger's clock is catching up",
	ledger.DeficitLimit:        "the pool's deficit limits withdrawals",
	ledger.DestinationNotList:  "the address is not on the payout list",
	ledger.DestinationRefused:  "coins cannot be sent to this address",
	ledger.DiscountTooHigh:     "the discount exceeds the liquidation bonus",
	ledger.DuplicateInflow:     "the deposit was already counted",
	ledger.Dust:                "the remainder would be too small",
	ledger.Expired:             "the request has expired",
	ledger.ExpiryTooFar:        "the request expires too far in the future",
	ledger.FeeTooHigh:          "the fee is above the maximum fee",
	ledger.Frozen:              "the pool is frozen",
	ledger.GasUnknown:          "the gas that the payout needs is not known",
	ledger.Grace:               "a grace period delays the liquidation",
	ledger.Halted:              "payouts or a chain are halted, or the network fee is unknown",
	ledger.HasDebt:             "the account still has debt",
	ledger.HealthFactor:        "the health factor would be too low",
	ledger.Healthy:             "the borrower's health factor is not below 1",
	ledger.Insolvent:           "the pool would be insolvent",
	ledger.InsufficientBalance: "the account's balance is too low",
	ledger.Limit:               "a limit of the ledger has been reached",
	ledger.Lost:                "the request predates a disaster recovery",
	ledger.NotFinal:            "a deposit of bitcoin is not final yet",
	ledger.LowersHealth:        "the sale would lower the health factor",
	ledger.Malformed:           "the request is malformed",
	ledger.BelowMinCollateral:  "collateral worth the minimum loan must remain until the debt is repaid in full",
	ledger.MaxLTV:              "the loan-to-value limit would be exceeded",
	ledger.NoCollateral:        "the account has no collateral",
	ledger.NoDebt:              "the account has no debt in this pool, or only a queued loan",
	ledger.NoDeficit:           "the pool has no deficit",
	ledger.NoLiquidity:         "the pool has too little liquidity",
	ledger.NotAllowed:          "the action is not allowed",
	ledger.NotArrived:          "the coins have not arrived at the vault",
	ledger.NotClosing:          "the liquidation must close the position",
	ledger.NotTriggered:        "the health factor is not below the offer's trigger",
	ledger.OfferExpiry:         "the offer's expiry time is out of range",
	ledger.OfferLimit:          "too many offers are open",
	ledger.OutflowCap:          "the outflow cap or the limit on open payouts is reached",
	ledger.Paused:              "the pool is paused",
	ledger.PriceLimit:          "the sale price is below the offer's minimum",
	ledger.PriceStale:          "a price is out of date",
	ledger.PriceSuspect:        "a price jumped and is not confirmed yet",
	ledger.SameAsset:           "the account's supply of an asset cannot back a debt in the same asset",
	ledger.SchemeUnsupported:   "the signature scheme is not supported",
	ledger.SelfLiquidation:     "an account cannot liquidate itself",
	ledger.SignerNotLinked:     "the signer does not control the account",
	ledger.SoleAccount:         "the account's last controller cannot be removed",
	ledger.SupplyCap:           "the pool's supply cap would be exceeded",
	ledger.Timelock:            "a required delay has not passed yet",
	ledger.Uncovered:           "the operators' bonds provide too little cover",
	ledger.UnknownAccount:      "the account does not exist",
	ledger.UnknownOffer:        "the offer does not exist",
	ledger.UnknownOutflow:      "the payout does not exist",
	ledger.UnknownPool:         "the pool does not exist",
	ledger.WrongCluster:        "the request is for another cluster",

	client.SkipNoSupply:     "your account does not supply the borrowed asset",
	client.SkipUnprofitable: "the profit would be too small",
}

// Verdict describes how the ledger decided a request.
func Verdict(code string) string {
	if code == string(ledger.OK) {
		return "accepted"
	}
	return "rejected: " + Reason(code)
}

// ResultRows shows how the ledger decided a request, and at which log entry.
func ResultRows(p *cli.Printer, code string, logIndex uint64) {
	if code == string(ledger.OK) {
		p.Row("result", fmt.Sprint("accepted at log entry ", logIndex))
		return
	}
	p.Row("result", fmt.Sprint("rejected at log entry ", logIndex))
	p.Row("reason", Reason(code))
}

// Labels translates one of the API's enumerations.
type Labels map[string]string

// Of returns the label of a value, or the value itself if it has none.
func (l Labels) Of(value string) string { return cmp.Or(l[value], cli.Name(value)) }

// PayoutStates labels the states of a payout.
var PayoutStates = Labels{
	"QUEUED": "queued", "PLANNED": "being sent", "MINED": "confirming", "CANCELLING": "being canceled", "PAID": "paid",
	"UNPAID_PROVEN": "not paid", "REFUNDED": "refunded", "HOLD": "on hold",
}

// PayoutKinds labels the kinds of payouts.
var PayoutKinds = Labels{
	"borrow": "loan", "withdraw": "withdrawal", "refund": "claim of a suspended deposit", "sweep": "sweep to a vault",
	"gas": "gas for a sweep or a return", "recoup": "refill of the Bitcoin float", "merge": "consolidation of a vault's coins",
	"move": "move to new keys", "return": "return of an unlisted token",
}

// OutflowName is what an outflow of a kind is called. One between the cluster's own addresses is not a payout.
func OutflowName(kind string) string {
	switch kind {
	case "sweep", "gas", "recoup", "merge", "move":
		return "internal transfer"
	}
	return "payout"
}

// ReturnResults labels the results of returning a token.
var ReturnResults = Labels{
	"sent": "sent", "unconfirmed": "not confirmed by the token", "reverted": "rejected by the token", "cancelled": "canceled",
}

// AttemptKinds labels the kinds of a batch's attempts.
var AttemptKinds = Labels{
	"first": "first attempt", "retry": "retry with other signers", "bump": "fee increase",
	"reprice": "repriced at the current fee", "cancel": "cancellation",
}

// DepositStates labels the states of a deposit.
var DepositStates = Labels{
	"SEEN": "seen by this node, not attested yet", "WAITING": "waiting for its sweep to a vault", "SWEEPING": "being swept to a vault",
	"CREDITED": "credited", "SUSPENSE": "suspended", "SMALL": "too small to credit", "HELD": "on hold until the operators vote",
	"UNDONE": "reversed by a chain reorganization", "LOST": "stolen from an address of a retired key",
}

// LoanPhases labels the phases of a simple loan.
var LoanPhases = Labels{
	"WAITING": "not granted yet", "GRANTED": "granted", "OVER": "not granted, collateral to be refunded", "RETURNED": "not granted, closed",
}

// Statuses labels the statuses that are not plain words already.
var Statuses = Labels{"action_required": "action required"}

// WithStatus adds the status to a state's label, unless the label already says as much.
func WithStatus(label, status string) string {
	if status == "" || status == label {
		return label
	}
	return label + " (" + Statuses.Of(status) + ")"
}

// Operations labels the operations that a pool can block.
var Operations = Labels{"supply": "supplying", "withdraw": "withdrawing", "borrow": "borrowing"}

// Waits completes the phrase "waiting for".
var Waits = Labels{
	"flip certificate": "the certificate that activates the new epoch", "tick": "the next round of transaction planning",
	"prior outflow": "an earlier transfer", "no leader": "the election of a leader", "catching up": "the ledger's clock to catch up",
	"halt": "the end of a halt", "pause": "the end of a pause", "refusal": "a member that refuses to sign",
	"pool float": "the Bitcoin float", "session": "a signing session", "claim": "your claim", "network outage": "the end of an outage",
	"final deposit": "a deposit or repayment to become final", "signers": "enough signers", "signer": "a member that cannot sign",
	"clock of a signer": "a member that is offline",
}

// EventLabel names a ledger event, or the kind of a history row or an activity. Most names need
// only spaces in place of their hyphens.
func EventLabel(name string) string {
	return cmp.Or(eventLabels[name], strings.ReplaceAll(name, "-", " "))
}

var eventLabels = Labels{
	"account": "account opened", "opened": "account opened", "suspense": "deposit suspended", "suspended": "deposit suspended",
	"suspense-applied": "deposit applied", "inflow-waiting": "deposit seen", "inflow-held": "deposit on hold",
	"inflow-lost": "deposit stolen", "repay-seen": "repayment seen", "reversed": "deposit reversed",
	"liquidates": "liquidation gain", "fill-offer": "offer filled", "treasury-paid": "treasury payment",
	"float-refilled": "paid to a float", "tokens-bought": "bought from a float",
	"remainder-settled": "remainder settled",
	"loan-repaid":       "loan closed", "loan-over": "loan expired", "payee-added": "address listed", "payee-removed": "address unlisted",
	"payout-list": "payout list set", "objection": "veto vote", "covered": "deficit covered", "insured": "insurance share",
	"socialised": "loss socialized", "socialised-loss": "socialized loss", "bond-owes": "bond charged",
	"bad-debt-shared": "bad debt charged to lenders", "loss-recovered": "taken for written-off debt",
	"escrow-coin": "escrow funded", "escrow-coin-gone": "escrow coin spent", "escrow-seized": "escrow liquidated",
	"escrow-seizes": "paid for an escrow", "escrow-collecting": "guardians signed", "escrow-undone": "liquidation undone",
	"escrow-refunded": "liquidation refunded", "escrow-permitted": "release permitted",
	"payout-loss": "loss during a payout", "payout-covered-by-supply": "loss taken from supply", "payout-covered-by-debt": "loss added to debt",

	"attempt": "transfer attempt planned", "batch": "transfer batch", "hold": "transfer batch on hold", "halt": "payouts halted",
	"paused": "payouts paused", "resumed": "payouts resumed", "signer-refuses": "member refused to sign",
	"blame": "signing fault proven", "fault": "fault recorded", "broken": "bug triggered", "evidence-e1": "price report kept as evidence",
	"boost-burnt": "float reimbursement written off", "coin-booked": "coin credited", "coin-wanted": "coin crediting approved",
	"float": "float funded", "top-up": "float top-up", "short": "custody shortfall", "insolvent": "custody insolvent",
	"unattributed": "unattributed balance", "drilled": "recovery drill recorded", "quenched": "disaster recovery started",
	"quench-over": "disaster recovery ended", "rules": "protocol version", "wiped": "key shares wiped",
	"max-rate-lowered": "maximum borrow rate lowered",
	"epoch":            "epoch activated", "epoch-dropped": "epoch abandoned", "keygen-disagreement": "key generation results differ",
	"change-void": "committee change voided", "chain-addressed": "chain addresses derived", "quarantine-over": "quarantine ended",
	"proposal-first": "proposal passed its first vote", "proposal-step": "proposal applied in part", "proposal-refused": "proposal rejected",
}

var limitReasons = map[string]string{
	"MAX_LTV":       "the collateral must keep the debt within the loan-to-value limit",
	"HEALTH_FACTOR": "the collateral must keep the health factor at or above 1",
	"NO_LIQUIDITY":  "the pool has no more liquidity",
	"OUTFLOW_CAP":   "the hourly outflow cap limits each request",
	"BORROW_CAP":    "the pool's borrow cap leaves no more room",
	"DEFICIT_LIMIT": "the pool's deficit limits each lender to their share of what is left",
}

// Because is the clause that gives the reason for a limit, or "" if the reason is not known.
func Because(code string) string {
	if code == "" {
		return ""
	}
	return ", because " + cmp.Or(limitReasons[code], Reason(code))
}
