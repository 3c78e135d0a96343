package api

import (
	"net/http"

	"github.com/coffer-network/coffer/ledger"
)

// statuses is the one table from refusal codes to HTTP (spec: requests §6). A
// body over the limit is MALFORMED too, and 413.
var statuses = map[ledger.Code]int{
	ledger.OK: http.StatusOK,

	ledger.Malformed:         http.StatusBadRequest,
	ledger.WrongCluster:      http.StatusBadRequest,
	ledger.SchemeUnsupported: http.StatusBadRequest,

	ledger.BadSignature: http.StatusUnauthorized,

	ledger.SignerNotLinked: http.StatusForbidden,
	ledger.NotAllowed:      http.StatusForbidden,

	ledger.UnknownAccount: http.StatusNotFound,
	ledger.UnknownPool:    http.StatusNotFound,
	ledger.UnknownOutflow: http.StatusNotFound,

	ledger.BadNonce:        http.StatusConflict,
	ledger.AccountExists:   http.StatusConflict,
	ledger.AccountLinked:   http.StatusConflict,
	ledger.SoleAccount:     http.StatusConflict,
	ledger.Lost:            http.StatusConflict,
	ledger.DuplicateInflow: http.StatusConflict,

	ledger.Paused:       http.StatusServiceUnavailable,
	ledger.Frozen:       http.StatusServiceUnavailable,
	ledger.Halted:       http.StatusServiceUnavailable,
	ledger.GasUnknown:   http.StatusServiceUnavailable,
	ledger.CatchingUp:   http.StatusServiceUnavailable,
	ledger.PriceStale:   http.StatusServiceUnavailable,
	ledger.PriceSuspect: http.StatusServiceUnavailable,

	ledger.Broken: http.StatusInternalServerError,

	ledger.Expired:             http.StatusUnprocessableEntity,
	ledger.ExpiryTooFar:        http.StatusUnprocessableEntity,
	ledger.BorrowDisabled:      http.StatusUnprocessableEntity,
	ledger.BelowMin:            http.StatusUnprocessableEntity,
	ledger.SameAsset:           http.StatusUnprocessableEntity,
	ledger.NoLiquidity:         http.StatusUnprocessableEntity,
	ledger.BorrowCap:           http.StatusUnprocessableEntity,
	ledger.SupplyCap:           http.StatusUnprocessableEntity,
	ledger.NoCollateral:        http.StatusUnprocessableEntity,
	ledger.HealthFactor:        http.StatusUnprocessableEntity,
	ledger.MaxLTV:              http.StatusUnprocessableEntity,
	ledger.InsufficientBalance: http.StatusUnprocessableEntity,
	ledger.SelfLiquidation:     http.StatusUnprocessableEntity,
	ledger.Healthy:             http.StatusUnprocessableEntity,
	ledger.NoDebt:              http.StatusUnprocessableEntity,
	ledger.Dust:                http.StatusUnprocessableEntity,
	ledger.NoDeficit:           http.StatusUnprocessableEntity,
	ledger.HasDebt:             http.StatusUnprocessableEntity,
	ledger.Insolvent:           http.StatusUnprocessableEntity,
	ledger.Arith:               http.StatusUnprocessableEntity,
	ledger.Grace:               http.StatusUnprocessableEntity,
	ledger.NotClosing:          http.StatusUnprocessableEntity,
	ledger.DeficitLimit:        http.StatusUnprocessableEntity,
	ledger.FeeTooHigh:          http.StatusUnprocessableEntity,
	ledger.OutflowCap:          http.StatusUnprocessableEntity,
	ledger.Limit:               http.StatusUnprocessableEntity,
	ledger.DestinationRefused:  http.StatusUnprocessableEntity,
	ledger.DestinationNotList:  http.StatusUnprocessableEntity,
	ledger.BadParam:            http.StatusUnprocessableEntity,
	ledger.Timelock:            http.StatusUnprocessableEntity,
	ledger.NotArrived:          http.StatusUnprocessableEntity,
	ledger.Uncovered:           http.StatusUnprocessableEntity,

	ledger.BelowMinCollateral: http.StatusUnprocessableEntity,

	ledger.UnknownOffer:    http.StatusNotFound,
	ledger.OfferLimit:      http.StatusUnprocessableEntity,
	ledger.OfferExpiry:     http.StatusUnprocessableEntity,
	ledger.DiscountTooHigh: http.StatusUnprocessableEntity,
	ledger.NotTriggered:    http.StatusUnprocessableEntity,
	ledger.PriceLimit:      http.StatusUnprocessableEntity,
	ledger.LowersHealth:    http.StatusUnprocessableEntity,
	ledger.NotFinal:        http.StatusUnprocessableEntity,
}

// The API's own words. UNKNOWN_REQUEST, UNKNOWN_INFLOW, UNKNOWN_LIQUIDATION,
// UNKNOWN_CERTIFICATE, UNKNOWN_PROOF and UNKNOWN_PATH are further members of UNKNOWN_*; INTERNAL is what nobody foresaw. UNAVAILABLE is
// neither load nor time: this node's own history cannot be read.
const (
	noLeader           ledger.Code = "NO_LEADER"
	timeout            ledger.Code = "TIMEOUT"
	overloaded         ledger.Code = "OVERLOADED"
	unavailable        ledger.Code = "UNAVAILABLE"
	internal           ledger.Code = "INTERNAL"
	unknownRequest     ledger.Code = "UNKNOWN_REQUEST"
	unknownInflow      ledger.Code = "UNKNOWN_INFLOW"
	unknownLiquidation ledger.Code = "UNKNOWN_LIQUIDATION"
	unknownCertificate ledger.Code = "UNKNOWN_CERTIFICATE"
	unknownProof       ledger.Code = "UNKNOWN_PROOF"
	unknownLogEntry    ledger.Code = "UNKNOWN_LOG_ENTRY"
	unknownPath        ledger.Code = "UNKNOWN_PATH"
)

// advice says what happened and what to do. No refusal is shown as an
// unexpected error (spec: lending §15).
var advice = map[ledger.Code]string{
	ledger.OK: "the request was accepted",

	ledger.Malformed:           "the input is invalid",
	ledger.WrongCluster:        "the signed message names a different cluster: check which cluster you pinned",
	ledger.SchemeUnsupported:   "the signature scheme does not match the signing wallet, or is not enabled",
	ledger.BadSignature:        "the signature does not match the message and its signer: sign the message exactly as shown",
	ledger.SignerNotLinked:     "the signing wallet is not a controller of this account",
	ledger.NotAllowed:          "the operation is not allowed",
	ledger.UnknownAccount:      "the account does not exist: open it first",
	ledger.UnknownPool:         "the pool does not exist: /v1/pools lists all pools",
	ledger.UnknownOutflow:      "the payout does not exist, or belongs to another account",
	ledger.BadNonce:            "the request does not carry the account's next nonce: read the next nonce and sign again",
	ledger.AccountExists:       "the account already exists",
	ledger.AccountLinked:       "this wallet is already linked to an account",
	ledger.SoleAccount:         "the last wallet of an account cannot be removed",
	ledger.DuplicateInflow:     "this deposit has already been recorded",
	ledger.Paused:              "the pool is paused: try again after the operators have resumed it",
	ledger.Frozen:              "the pool is frozen and accepts no new supply or loans; the freeze does not stop repayments or withdrawals",
	ledger.GasUnknown:          "the members are estimating the gas for the transfer. If this takes more than a minute, the transfer would currently cost too much or fail, for example because the token is paused. It is retried for a day and then refunded",
	ledger.Halted:              "the operation is halted. Either payouts or withdrawals are stopped, the debt would depend on collateral from a halted chain, the network fee is unknown, or the cluster has no keys yet. See /v1/status for the cause",
	ledger.CatchingUp:          "the cluster's clock is catching up after an outage: submit the same signed message again in a moment",
	ledger.PriceStale:          "the price is out of date: try again after the next price update",
	ledger.PriceSuspect:        "the price moved sharply and is not confirmed yet: try again after it is confirmed",
	ledger.Broken:              "the request triggered a bug in Coffer and was rolled back; the operators have been alerted",
	ledger.Expired:             "the request has expired: create and sign a new one",
	ledger.ExpiryTooFar:        "the request expires too far in the future: create it again with an earlier expiry",
	ledger.BorrowDisabled:      "borrowing is currently disabled",
	ledger.BelowMin:            "the amount is below the minimum, or does not cover the fee",
	ledger.SameAsset:           "the account's supply of an asset cannot back a loan of the same asset: withdraw it instead, or borrow against other collateral",
	ledger.NoLiquidity:         "the pool does not have enough liquidity: request less, or wait for deposits or repayments",
	ledger.BorrowCap:           "the pool's borrow cap would be exceeded: request less",
	ledger.SupplyCap:           "the pool's supply cap would be exceeded",
	ledger.NoCollateral:        "the account has no collateral: supply an asset first",
	ledger.HealthFactor:        "the health factor would fall below 1: request less, or add collateral",
	ledger.MaxLTV:              "the debt would exceed the loan-to-value (LTV) limit: request less, or add collateral",
	ledger.InsufficientBalance: "the account's balance is too low",
	ledger.SelfLiquidation:     "an account cannot liquidate itself",
	ledger.Healthy:             "the account is healthy and cannot be liquidated",
	ledger.NoDebt:              "the account has no debt in this pool, or only a queued loan, which its owner can cancel instead",
	ledger.Dust:                "the remainder would be too small: use the full amount",
	ledger.NoDeficit:           "the pool has no deficit to cover",
	ledger.HasDebt:             "the account still has debt, or funds that have to pay for its written-off debt: repay any debt first",
	ledger.Insolvent:           "the operation would leave the pool unable to pay its depositors",
	ledger.Arith:               "the calculation is out of range: try a different amount",
	ledger.Grace:               "the borrower cannot be liquidated yet, because the loan has only just become unhealthy, a deposit is on its way, or the grace period after an outage has not ended: try again later",
	ledger.NotClosing:          "a partial liquidation would lower the health factor: repay all of the debt or take all of the collateral",
	ledger.DeficitLimit:        "the pool has a deficit, and the amount exceeds the account's share of the remaining funds: request less, or wait until the deficit is covered",
	ledger.FeeTooHigh:          "the network fee is higher than the request's maximum fee: sign again with the pool's suggested maximum fee",
	ledger.OutflowCap:          "a limit on payouts has been reached: request less, or wait for pending payouts to complete. If the asset's queue is full, it accepts only a payout that is larger than the smallest one queued",
	ledger.Limit:               "the ledger has reached a capacity limit: submit the same signed message again later",
	ledger.DestinationRefused:  "coins cannot be sent to this address. It is on the wrong network, is not in canonical form, is controlled by nobody, belongs to this cluster, or recently rejected a payout",
	ledger.DestinationNotList:  "the address is not on the account's payout list, or its waiting period has not ended",
	ledger.BadParam:            "the parameters contradict each other, are out of bounds, or change nothing",
	ledger.Timelock:            "the waiting period has not ended: a change takes effect after its delay, and a bond can be released 90 days after its member has left the committee",
	ledger.Uncovered:           "the operators' bonds cover less than the required minimum (see coffer bond): new loans or new supply must wait, but you can still repay and withdraw",
	ledger.Lost:                "the cluster was restored from an earlier state, and this request may already have been executed: check your balance before you create and sign a new one",
	ledger.NotArrived:          "the members have not attested that much unattributed balance in the vault (for a pool, the hot vault). Send the coins, wait until their block is final, run coffer reconcile ASSET, and then vote",

	ledger.UnknownOffer:    "the account has no such offer for these pools: it was filled or canceled, it has expired, or its debt was repaid",
	ledger.OfferLimit:      "the account already has 8 open offers, or the cluster has too many: cancel an offer, or try again later. Above 50,000 open offers, the cluster accepts none for a debt below $100",
	ledger.OfferExpiry:     "an offer must expire in the future, and within 366 days",
	ledger.DiscountTooHigh: "the discount exceeds the liquidation bonus of the collateral's pool",
	ledger.NotTriggered:    "the borrower's health factor is not below the trigger of the standing offer",
	ledger.PriceLimit:      "the discounted oracle price is below the offer's minimum price",
	ledger.NotFinal:        "this depends on a deposit or repayment of bitcoin that is not final yet: try again when it has its confirmations",
	ledger.LowersHealth:    "selling this collateral at the discount would lower the borrower's health factor",

	ledger.BelowMinCollateral: "an account with debt must keep collateral worth at least the minimum loan: withdraw less, or first clear the debt by sending the full repayment amount to the account's repay address",

	doubtfulPayee: "this address may not be controlled by anyone: check it, and confirm it explicitly if you are sure",

	noLeader:           "the cluster has no leader at the moment: try again at this node or another one, with the same signed message if you submitted one",
	timeout:            "the call timed out: try again at this node or another one",
	overloaded:         "there are too many requests: try again later",
	unavailable:        "this node cannot answer that at the moment: try another node. The ledger is not affected",
	internal:           "this node had an internal error: its operator can find the cause in the log under the request ID",
	unknownRequest:     "this node does not know the request: specify its account, or submit it again",
	unknownInflow:      "this node has no record of an attested deposit with this ID: specify the account to include deposits that are not attested yet",
	unknownLiquidation: "this node has no record of a liquidation at this log index: another node may have a longer history",
	unknownCertificate: "there is no certificate at or above this log index yet",
	unknownProof:       "no proof is available yet: try again in a few seconds. A proof needs a certified state root that contains the account. That can take a minute after the node has restarted",
	unknownLogEntry:    "this node has not archived the log entry: another node or a guardian may have it",
	unknownPath:        "the path does not exist: /openapi.json lists all paths",
}

func statusOf(c ledger.Code) int {
	if s, ok := statuses[c]; ok {
		return s
	}
	switch c {
	case noLeader, timeout, overloaded, unavailable:
		return http.StatusServiceUnavailable
	case unknownRequest, unknownInflow, unknownLiquidation, unknownCertificate, unknownProof, unknownLogEntry, unknownPath:
		return http.StatusNotFound
	case doubtfulPayee:
		return http.StatusUnprocessableEntity
	}
	return http.StatusInternalServerError
}
