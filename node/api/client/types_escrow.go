package client

import (
	"time"

	"github.com/coffer-network/coffer/ledger/escrow"
)

// The phases of an escrow loan.
const (
	EscrowWaiting    = "WAITING"
	EscrowActive     = "ACTIVE"
	EscrowSeized     = "SEIZED"
	EscrowCollecting = "COLLECTING"
	EscrowClosed     = "CLOSED"
	EscrowExpired    = "EXPIRED"
)

// EscrowSettings are the conditions of new escrow loans, and the total of the open ones.
type EscrowSettings struct {
	Offered    bool     `json:"offered" doc:"True if the cluster offers escrow loans. The caps may still leave no room."`
	Guardians  []string `json:"guardians" doc:"The escrow guardians' x-only keys in hex, ascending. Confirm them with a source other than the operators."`
	Quorum     uint64   `json:"quorum" doc:"The number of guardians that must acknowledge a loan, and sign its liquidation."`
	DebtCap    uint64   `json:"debtCapUsd" doc:"The limit on the sum of the open loans' amounts, in whole US dollars."`
	MaxLoan    uint64   `json:"maxLoanUsd" doc:"The limit on one loan, in whole US dollars."`
	Lent       uint64   `json:"lentUsd" doc:"The sum of the open loans' amounts, in whole US dollars."`
	Room       uint64   `json:"roomUsd" doc:"The amount that can still be lent under debtCapUsd, in whole US dollars."`
	Loans      uint64   `json:"openLoans" doc:"The number of loans that have been granted and have not ended."`
	LTV        uint64   `json:"ltvBps"`
	Threshold  uint64   `json:"liquidationThresholdBps"`
	Bonus      uint64   `json:"liquidationBonusBps" doc:"The collateral that a liquidator receives, in basis points of the repaid debt's value. 10800 includes a bonus of 8%."`
	RateLimit  uint64   `json:"rateLimitBps" doc:"The yearly rate at which a loan's ceiling grows, in basis points. No liquidation collects more debt than the ceiling."`
	FeeRate    uint64   `json:"feeRate" doc:"The fixed fee rate of a new loan's collection, in sat/kvB."`
	FeeReserve string   `json:"feeReserve" doc:"The fee of collecting one coin, in satoshi. It does not count as collateral, and is paid only in a liquidation."`
	MinCoin    string   `json:"minCoin" doc:"The smallest coin that the ledger records, in satoshi. A smaller one can be recovered only after the exit height."`
	MinBlocks  uint64   `json:"minBlocks" doc:"The shortest term of a loan, in Bitcoin blocks."`
	MaxBlocks  uint64   `json:"maxBlocks" doc:"The longest term of a loan, in Bitcoin blocks."`
	Pools      []string `json:"pools" doc:"The IDs of the stablecoin pools from which an escrow loan can borrow."`

	ByPool []EscrowPoolOffer `json:"byPool,omitempty" doc:"The rate and the liquidity of each of those pools."`
}

// EscrowPoolOffer is what one pool offers to a new escrow loan.
type EscrowPoolOffer struct {
	Pool      string `json:"pool"`
	FixedRate uint64 `json:"fixedRateBps,omitempty" doc:"The yearly simple interest of a loan that opens now, in basis points."`
	Liquidity string `json:"liquidity" doc:"The largest loan that the pool can pay now, in base units. It keeps the pool within its optimal utilization. Caps may allow less."`
}

// FixedRate returns the yearly rate of a new loan from a pool in basis points, or 0 if it has no fixed rate.
func (s EscrowSettings) FixedRate(pool string) uint64 {
	for _, o := range s.ByPool {
		if o.Pool == pool {
			return o.FixedRate
		}
	}
	return 0
}

// Escrows has the conditions of escrow loans, and one page of the loans.
type Escrows struct {
	Meta
	EscrowSettings
	Height  uint64   `json:"height" doc:"The attested Bitcoin height, at which a new escrow would open."`
	Escrows []Escrow `json:"escrows" doc:"The escrow loans on this page, ordered by account ID."`
	Next    string   `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
}

// Escrow is a loan whose collateral stays at a Bitcoin address of its own.
type Escrow struct {
	Account string       `json:"account"`
	Signer  string       `json:"signer" doc:"The wallet that signed Open escrow, in CAIP-10 form."`
	Terms   escrow.Terms `json:"terms"`
	Address string       `json:"address" doc:"The escrow's Bitcoin address. Never show it on a node's word: verify the terms, derive the address from them, and compare."`
	Phase   string       `json:"phase" enum:"WAITING,ACTIVE,SEIZED,COLLECTING,CLOSED,EXPIRED" doc:"WAITING: the loan is not granted yet. ACTIVE: it is granted. SEIZED: a liquidator has paid, and the guardians are asked to sign. COLLECTING: they have signed, and the collection is not final. CLOSED: every remaining coin gets a permit. EXPIRED: nothing was collected, and the debt was written off."`
	Ending  string       `json:"ending,omitempty" enum:"repaid,collected,lapsed,cancelled,exit,spent" doc:"Why the escrow is CLOSED or EXPIRED. lapsed: it was not granted in time. cancelled: a key rotation or a disaster recovery came first. exit: the exit height was reached. spent: a transaction that the ledger did not plan spent a coin."`
	Unpaid  bool         `json:"unpaid,omitempty" doc:"True if the loan's payout was refunded, and the loan is therefore charged neither interest nor a fee. The ending repaid then means that nothing is owed."`
	Status  string       `json:"status" doc:"The status from the point of view of the borrower."`
	Waits   string       `json:"waits,omitempty" doc:"While WAITING, why the loan is not granted: INSUFFICIENT_BALANCE for missing coins, NOT_ARRIVED for missing acknowledgments, or the code that would reject a borrow."`
	Detail  string       `json:"detail" doc:"The state in a sentence or two, with the borrower's next step."`
	Watched bool         `json:"watched" doc:"True while the ledger records the escrow's coins. Afterwards, only the recovery kit moves them."`

	Warnings []EscrowWarning `json:"warnings,omitempty" doc:"What the borrower should attend to, the most urgent first."`

	SignedCollateral string    `json:"signedCollateral" doc:"The least that the counted coins must add up to before the loan is granted, in satoshi."`
	Missing          string    `json:"missing,omitempty" doc:"While WAITING, the amount of the coin that is still needed, in satoshi. It allows for incoming, but not for transfers that are in no block yet."`
	Incoming         string    `json:"incoming,omitempty" doc:"The value of the coins that this node has seen in a block and that are not final yet, in satoshi. The list of all escrows leaves it out."`
	To               string    `json:"to" doc:"The recipient of the loan, in CAIP-10 form."`
	MaxFee           string    `json:"maxFee" doc:"The maximum fee of the loan's payout, in base units of the borrowed asset."`
	Until            time.Time `json:"until" doc:"The ledger time until which the loan can be granted."`
	Acknowledged     []string  `json:"acknowledged" doc:"The keys of the guardians that have acknowledged the terms."`
	Outflow          uint64    `json:"outflow,omitempty" doc:"The number of the payout that pays the loan."`

	Height    uint64    `json:"height" doc:"The attested Bitcoin height."`
	DueHeight uint64    `json:"dueHeight" doc:"The Bitcoin height from which the loan can be liquidated even if it is healthy."`
	DueAt     time.Time `json:"dueAt" doc:"An estimate of the time of dueHeight, at ten minutes per block. Blocks can come faster."`

	Balance          string  `json:"balance" doc:"The value of all recorded coins, in satoshi."`
	Releasable       string  `json:"releasable" doc:"The value of the recorded coins that have a permit, in satoshi."`
	Collateral       string  `json:"collateral" doc:"The value of the counted coins less feeReserve, in satoshi."`
	FeeReserve       string  `json:"feeReserve" doc:"The fee of collecting the counted coins, in satoshi. It is paid only in a liquidation."`
	Debt             string  `json:"debt"`
	Ceiling          string  `json:"ceiling" doc:"The most debt that a liquidation can collect at height, in base units."`
	HealthFactor     *string `json:"healthFactor" doc:"The health factor as a WAD (18 decimals). Null unless the loan is ACTIVE and can be valued."`
	HealthShown      *string `json:"healthFactorShown" example:"1.40"`
	LiquidationPrice string  `json:"liquidationPrice,omitempty" doc:"The price of bitcoin at which the loan can be liquidated, in USD with 8 decimals."`

	FixedRate uint64 `json:"fixedRateBps,omitempty" doc:"The yearly simple interest in basis points, where a year is 52,560 Bitcoin blocks. Absent if the loan pays the pool's variable rate, which only loans from before a protocol upgrade can."`
	TotalDue  string `json:"totalDue,omitempty" doc:"The debt at dueHeight without further repayments, or the current debt if that has passed, in base units. While WAITING, it assumes that the loan is granted now. Absent in later phases than ACTIVE, and for a variable rate. To repay, send the amount of the repayment quote instead."`

	Collection *Collection `json:"collection,omitempty" doc:"The liquidation, while the escrow is SEIZED or COLLECTING and after it is final."`
}

// EscrowWarning is something about an escrow loan that needs the borrower's attention.
type EscrowWarning struct {
	Kind    string `json:"kind" enum:"due,health,due-soon,release,claim" doc:"due: the loan has reached its due height. health: its health factor is below 1.2. due-soon: at most 2,016 blocks are left. release: coins have a permit and should be moved. claim: an overpayment or another deposit can be claimed."`
	Message string `json:"message" doc:"The warning for people, with the next step."`
}

// The kinds of an EscrowWarning.
const (
	EscrowWarningDue     = "due"
	EscrowWarningHealth  = "health"
	EscrowWarningDueSoon = "due-soon"
	EscrowWarningRelease = "release"
	EscrowWarningClaim   = "claim"
)

// Open reports whether the loan waits to be granted, or has been granted and has not ended.
func (e Escrow) Open() bool { return e.Phase != EscrowClosed && e.Phase != EscrowExpired }

// EscrowDetail is the response for one escrow loan.
type EscrowDetail struct {
	Meta
	Escrow
	Coins     []EscrowCoin  `json:"coins" doc:"Up to 500 recorded coins: the counted ones in the order of a collection, then those with a permit, then the others, largest first. A coin is recorded once it is final, and until its spend is final."`
	MoreCoins uint64        `json:"moreCoins,omitempty" doc:"The number of recorded coins that are not listed."`
	Repayment *DepositQuote `json:"repayment,omitempty" doc:"While ACTIVE, what to send to the account's repay address. It includes at least an extra day's interest, and any excess can be claimed."`
	Local     []Sighting    `json:"local,omitempty" doc:"Transfers to the escrow's address that this node has seen in a block, and that the ledger has not recorded."`
}

// EscrowCoin is a final coin at an escrow's address.
type EscrowCoin struct {
	escrow.Coin
	Height  uint64            `json:"height"`
	Counted bool              `json:"counted" doc:"True if the coin is collateral."`
	Permit  *escrow.Signature `json:"permit,omitempty" doc:"The cluster's signature for the coin's release: 128 hex digits, without the hash type."`
}

// Collection is the liquidation of an escrow loan, and the transaction that pays for it.
type Collection struct {
	TxID       string        `json:"txid"`
	Liquidator string        `json:"liquidator"`
	Payee      string        `json:"payee" doc:"The liquidator's Bitcoin address."`
	Coins      []escrow.Coin `json:"coins" doc:"The inputs, in order."`
	CollectionAmounts
	Height   uint64    `json:"height" doc:"The attested Bitcoin height at the liquidation."`
	Price    string    `json:"price" doc:"The price of bitcoin at the liquidation, in USD with 8 decimals."`
	Deadline time.Time `json:"deadline" doc:"The ledger time at which the liquidation is undone unless enough guardians have signed."`
	Signers  []string  `json:"signers" doc:"The keys of the guardians that have signed. Empty once the collection is final."`
	Signed   bool      `json:"signed" doc:"True once the cluster has signed too."`
	Final    bool      `json:"final" doc:"True once the transaction is final."`
}

// CollectionAmounts are what the parties to the liquidation of an escrow loan pay and receive.
type CollectionAmounts struct {
	Repaid  string `json:"repaid" doc:"The debt that the liquidator repays, in base units."`
	Seized  string `json:"seized" doc:"The amount that the liquidator receives, in satoshi."`
	Surplus string `json:"surplus" doc:"The amount that returns to the borrower's refund address, in satoshi."`
	Fee     string `json:"fee" doc:"The network fee, which the borrower bears, in satoshi."`
}

// AtRiskEscrow is an escrow loan that is due, or was unhealthy at the ledger's last check.
type AtRiskEscrow struct {
	ID           string             `json:"id" doc:"The ID of the loan's account."`
	Pool         string             `json:"pool" doc:"The ID of the pool whose debt a liquidator repays."`
	Debt         string             `json:"debt"`
	HealthFactor *string            `json:"healthFactor" doc:"The health factor as a WAD (18 decimals). Null if the loan cannot be valued."`
	HealthShown  *string            `json:"healthFactorShown" example:"0.97"`
	Due          bool               `json:"due" doc:"True if the loan has reached its due height."`
	Code         string             `json:"code" doc:"OK if the loan can be liquidated now. Otherwise, the code that says why not, such as GRACE."`
	Quote        *CollectionAmounts `json:"quote,omitempty" doc:"The amounts of a liquidation now. Present if code is OK."`
}

// EscrowPreview is the loan that Open escrow would give at current prices, for one coin of the signed collateral.
type EscrowPreview struct {
	Terms            escrow.Terms `json:"terms"`
	DueHeight        uint64       `json:"dueHeight" doc:"The Bitcoin height from which the loan could be liquidated even if it is healthy."`
	DueAt            time.Time    `json:"dueAt" doc:"An estimate of the time of dueHeight, at ten minutes per block."`
	Until            time.Time    `json:"until" doc:"The ledger time until which the loan could be granted."`
	Collateral       string       `json:"collateral" doc:"The signed collateral less feeReserve, in satoshi."`
	FeeReserve       string       `json:"feeReserve" doc:"The fee of a collection, in satoshi. It is paid only in a liquidation."`
	Ceiling          string       `json:"ceilingAtDue" doc:"The most debt that a liquidation could collect at dueHeight, in base units."`
	LTV              uint64       `json:"ltvBps" doc:"The ratio of debt to collateral value, in basis points."`
	HealthFactor     string       `json:"healthFactor" doc:"The health factor as a WAD (18 decimals)."`
	HealthShown      string       `json:"healthFactorShown" example:"1.40"`
	LiquidationPrice string       `json:"liquidationPrice" doc:"The price of bitcoin at which the loan could be liquidated, in USD with 8 decimals."`

	FixedRate uint64 `json:"fixedRateBps,omitempty" doc:"The yearly simple interest, in basis points."`
	TotalDue  string `json:"totalDue,omitempty" doc:"The debt at dueHeight if the loan were granted now, in base units. Absent for a variable rate."`
}

// EscrowSignatures is the body of POST /v1/escrows/signatures.
type EscrowSignatures struct {
	Account    string             `json:"account"`
	Guardian   string             `json:"guardian" doc:"The guardian's x-only key, in hex."`
	TxID       string             `json:"txid,omitempty" doc:"The ID of the collection. Leave it out to acknowledge the terms."`
	Signatures []escrow.Signature `json:"signatures" doc:"BIP-340 signatures in hex: one for each input of the collection, or one of the terms."`
}

// EscrowSignaturesReceipt confirms that a guardian's signatures are valid, and that the ledger needs them no more.
type EscrowSignaturesReceipt struct {
	Meta
	Phase string `json:"phase" enum:"WAITING,ACTIVE,SEIZED,COLLECTING,CLOSED,EXPIRED" doc:"The escrow's phase afterwards."`
}

// EscrowRelease is the body of POST /v1/escrows/releases.
type EscrowRelease struct {
	Transaction string `json:"transaction" doc:"The signed Bitcoin transaction, in hex."`
}

// EscrowReleaseReceipt confirms that the node's Bitcoin node has accepted a release.
type EscrowReleaseReceipt struct {
	Meta
	TxID string `json:"txid"`
}
