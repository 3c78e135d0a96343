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

	ledger.UnknownOffer:    http.StatusNotFound,
	ledger.OfferLimit:      http.StatusUnprocessableEntity,
	ledger.OfferExpiry:     http.StatusUnprocessableEntity,
	ledger.DiscountTooHigh: http.StatusUnprocessableEntity,
	ledger.NotTriggered:    http.StatusUnprocessableEntity,
	ledger.PriceLimit:      http.StatusUnprocessableEntity,
	ledger.LowersHealth:    http.StatusUnprocessableEntity,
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
	unknownPath        ledger.Code = "UNKNOWN_PATH"
)

// advice says what happened and what to do. No refusal is shown as an
// unexpected error (spec: lending §15).
var advice = map[ledger.Code]string{
	ledger.OK: "done",

	ledger.Malformed:           "what was sent cannot be read",
	ledger.WrongCluster:        "the text names another cluster: check which one you pinned",
	ledger.SchemeUnsupported:   "this way of signing does not fit the Signer, or is not enabled",
	ledger.BadSignature:        "the signature is not the Signer's over this text: sign the text exactly as shown",
	ledger.SignerNotLinked:     "the Signer is no controller of this account",
	ledger.NotAllowed:          "this may not be done here",
	ledger.UnknownAccount:      "no such account: open it first",
	ledger.UnknownPool:         "no such pool: see /v1/pools",
	ledger.UnknownOutflow:      "no such outflow of this account",
	ledger.BadNonce:            "another Intent nonce is due: read the account's next nonce and sign again",
	ledger.AccountExists:       "the account is open already: use it",
	ledger.AccountLinked:       "this wallet is linked to an account already",
	ledger.SoleAccount:         "the last wallet of an account cannot be removed",
	ledger.DuplicateInflow:     "this deposit was counted already",
	ledger.Paused:              "the pool is paused: try again when it is not",
	ledger.Frozen:              "the pool is frozen: repaying and withdrawing go on where they are allowed",
	ledger.GasUnknown:          "members are asked what gas the payment needs; if that takes longer than a minute, it would fail now (a token that is paused, for instance), and it is tried anew for a day, then given back",
	ledger.Halted:              "payouts are halted (all, those of this asset, or withdrawals from this pool), the debt would depend on collateral of a halted chain, the chain's fee rate is not known, or the cluster has no keys yet: see /v1/status",
	ledger.CatchingUp:          "ledger time is catching up: send the same text again in a moment",
	ledger.PriceStale:          "the price is too old: try again after the next round",
	ledger.PriceSuspect:        "the price moved too far in one round: try again when it is confirmed",
	ledger.Broken:              "the command triggered a bug in Coffer and was rolled back; the operators have been paged",
	ledger.Expired:             "the request's time is over: render and sign it again",
	ledger.ExpiryTooFar:        "the request would live too long: render it with an earlier expiry",
	ledger.BorrowDisabled:      "borrowing is switched off here for now",
	ledger.BelowMin:            "the amount is below the minimum, or nothing would be left of it after the fee",
	ledger.SameAsset:           "the account supplies this asset itself: withdraw instead of borrowing",
	ledger.NoLiquidity:         "the pool does not hold this much now: ask for less, or wait for repayments",
	ledger.BorrowCap:           "the pool's borrow cap would be exceeded: ask for less",
	ledger.SupplyCap:           "the pool's supply cap would be exceeded",
	ledger.NoCollateral:        "nothing of the account counts as collateral: supply first",
	ledger.HealthFactor:        "the health factor would be below 1: ask for less, or supply more",
	ledger.MaxLTV:              "the loan would exceed the LTV limit: ask for less, or supply more",
	ledger.InsufficientBalance: "the account does not hold this much",
	ledger.SelfLiquidation:     "an account cannot liquidate itself",
	ledger.Healthy:             "the account is healthy: nothing to liquidate",
	ledger.NoDebt:              "the account owes nothing in this pool",
	ledger.Dust:                "what would remain is too small: take all of it",
	ledger.NoDeficit:           "the pool has no deficit to cover",
	ledger.HasDebt:             "the account still owes: repay first",
	ledger.Insolvent:           "the pool could not pay everyone after this",
	ledger.Arith:               "the numbers do not fit: ask for another amount",
	ledger.Grace:               "the borrower has only just become unhealthy, has coins on their way, or is in the grace period after an outage: try again later",
	ledger.NotClosing:          "the liquidation does not close the position as it must",
	ledger.DeficitLimit:        "the pool has a deficit, and the account has withdrawn or spent its part of what is left: ask for less, or wait",
	ledger.FeeTooHigh:          "the fee quote is above Max fee: see the pool's suggested one and sign again",
	ledger.OutflowCap:          "too much is on its way out: wait for open outflows, or ask for less; if the asset's queue is full, only a payout larger than the smallest in it is accepted",
	ledger.Limit:               "the ledger is at a stated limit: send the same text again later",
	ledger.DestinationRefused:  "coins cannot be sent there: wrong network, not canonical, an address that nobody controls, one of our own, or refused lately",
	ledger.DestinationNotList:  "the account pays listed addresses only",
	ledger.BadParam:            "the parameters contradict each other, are out of bounds, or change nothing",
	ledger.Timelock:            "it is too early: a change waits for its delay, and a bond until 90 days after its member lost the seat",
	ledger.Uncovered:           "less is covered by bonds than the members voted for (coffer bond): repaying and withdrawing go on, new loans or new supply wait",
	ledger.Lost:                "the cluster went on from an earlier state, and this may have been carried out before: look at your balance, then render and sign it anew",
	ledger.NotArrived:          "members have not seen that much at that vault beyond the books (a pool's is the hot address): send it, wait until its block is final and a balance of the asset is attested (coffer weigh ASSET), and vote then",

	ledger.UnknownOffer:    "the account has no such offer for these pools: it was filled or cancelled, has expired, or its debt was repaid",
	ledger.OfferLimit:      "the account has 8 open offers, or the cluster has too many (beyond 50,000 it takes none for a debt below 100 USD): cancel one, or try again later",
	ledger.OfferExpiry:     "an offer must expire in the future, and within 366 days",
	ledger.DiscountTooHigh: "the discount exceeds the liquidation bonus of the collateral's pool",
	ledger.NotTriggered:    "the borrower's health factor is not below the trigger of the standing offer",
	ledger.PriceLimit:      "the oracle price less the discount is below the offer's minimum price",
	ledger.LowersHealth:    "selling this collateral at the discount would lower the borrower's health factor",

	doubtfulPayee: "perhaps nobody controls this address: check it, and give your explicit consent if you are sure",

	noLeader:           "no node orders commands at the moment: send the same text again, here or elsewhere",
	timeout:            "not reached in time: ask again, here or elsewhere",
	overloaded:         "too much at once: come again later",
	unavailable:        "this node's own history cannot be read now: ask another node; the ledger is not affected",
	internal:           "this node failed; its log has the cause under this request id",
	unknownRequest:     "not known here: name its account, or post it again",
	unknownInflow:      "no deposit by this id is attested or remembered here: name its account to see what this node alone saw",
	unknownLiquidation: "no liquidation at this LogIndex is remembered here: ids are LogIndexes, and another node may remember more",
	unknownCertificate: "no certificate at or above this LogIndex yet",
	unknownProof:       "no proof yet: the ledger sums up what is owed once a minute, and a node just restarted has nothing before the next sum; ask again in a minute",
	unknownPath:        "no such path: see /openapi.json",
}

func statusOf(c ledger.Code) int {
	if s, ok := statuses[c]; ok {
		return s
	}
	switch c {
	case noLeader, timeout, overloaded, unavailable:
		return http.StatusServiceUnavailable
	case unknownRequest, unknownInflow, unknownLiquidation, unknownCertificate, unknownProof, unknownPath:
		return http.StatusNotFound
	case doubtfulPayee:
		return http.StatusUnprocessableEntity
	}
	return http.StatusInternalServerError
}
