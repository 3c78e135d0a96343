package client

import "time"

// Submission is the body of POST /v1/requests.
type Submission struct {
	Text string `json:"text" doc:"The request message, exactly as the wallet signed it."`
	Signed
	CoSignature *Signed `json:"coSignature,omitempty" doc:"For Link wallet, the new wallet's signature of the same message. It can use a different scheme."`

	AllowDoubtfulPayee bool `json:"allowDoubtfulPayee,omitempty" doc:"Set this once the user has read the preview's payeeDoubt and confirmed the destination."`

	origin *origin // set by Sign
}

// Signed is one wallet's signature.
type Signed struct {
	Scheme            string `json:"scheme" required:"false" doc:"The signature scheme that the wallet used. If it is absent or does not fit the signature, the node detects the scheme." example:"bip322"`
	Signature         string `json:"signature" required:"false" doc:"The signature. Only the terms of an unsigned loan have none."`
	PublicKey         string `json:"publicKey,omitempty" doc:"For the ic- schemes, the DER-encoded public key, in hex."`
	ApplicationDomain string `json:"applicationDomain,omitempty" doc:"For solana-offchain-v0, the application domain: 32 bytes in base58."`
	Format            *uint8 `json:"format,omitempty" doc:"For the solana-offchain schemes, the message format of the envelope. By default, it is inferred from the message."`
}

// Request is the status of a request.
type Request struct {
	Meta
	ID       string `json:"id" doc:"The request ID: the SHA-256 hash of the signed message."`
	Account  string `json:"account,omitempty"`
	Nonce    uint64 `json:"nonce"`
	Phase    string `json:"phase" enum:"pending,applied" doc:"pending until this node has applied the request, and applied afterward."`
	Code     string `json:"code,omitempty" doc:"OK, or the rejection code."`
	LogIndex uint64 `json:"logIndex,omitempty" doc:"The log index at which the request was applied."`
	Outflow  uint64 `json:"outflow,omitempty" doc:"The number of the payout that the request created."`
	Status   string `json:"status,omitempty" doc:"The status of the request's payout."`
	Paid     bool   `json:"paid" doc:"True once the request's payout has reached its destination and is final."`
}

func (r *Request) succeeded() bool { return r.Phase == "applied" && r.Code == "OK" }

// RenderRequest asks a node to render a request's message. Check the message before you sign it.
type RenderRequest struct {
	Action         string    `json:"action" example:"Borrow"`
	Amount         string    `json:"amount,omitempty" doc:"The amount in base units, or max."`
	Pool           string    `json:"pool,omitempty"`
	To             string    `json:"to,omitempty" doc:"The destination, as a CAIP-10 address."`
	MaxFee         string    `json:"maxFee,omitempty" doc:"The maximum fee, in base units. For Liquidate, it is in the collateral asset. The default is the node's suggestion."`
	Collateral     string    `json:"collateral,omitempty" doc:"For Open loan and Open escrow, the collateral, in base units."`
	CollateralPool string    `json:"collateralPool,omitempty" doc:"For Open loan, Liquidate, Repay with collateral and Fill offer, the ID of the collateral's pool."`
	RefundTo       string    `json:"refundTo,omitempty" doc:"For Open loan, the collateral return address, in CAIP-10 form. For Open escrow, the Bitcoin address for the surplus of a liquidation."`
	AutoReturn     bool      `json:"autoReturn,omitempty" doc:"For Open loan, return the collateral to refundTo once the debt is repaid."`
	OverpaymentTo  string    `json:"overpaymentTo,omitempty" doc:"With autoReturn, the CAIP-10 address to which an overpayment is returned. By default, an overpayment stays in the account."`
	Borrower       string    `json:"borrower,omitempty" doc:"For Liquidate and Fill offer, the ID of the borrower's account."`
	AutoWithdrawTo string    `json:"autoWithdrawTo,omitempty" doc:"For Liquidate, the CAIP-10 address to which the seized collateral is paid out. By default, it stays in the account."`
	Outflow        uint64    `json:"outflow,omitempty" doc:"For Cancel outflow, the number of the payout."`
	NewWallet      string    `json:"newWallet,omitempty" doc:"For Link wallet, the wallet to link, as a CAIP-10 address."`
	Wallet         string    `json:"wallet,omitempty" doc:"For Unlink wallet, the wallet to unlink, as a CAIP-10 address."`
	On             bool      `json:"on,omitempty" doc:"For Require payout list, whether the list is required."`
	Signer         string    `json:"signer" required:"false" doc:"The wallet that will sign, as a CAIP-10 address. It is required unless salt is set."`
	Account        string    `json:"account,omitempty" doc:"The account ID. The default is the account that the signer opens. For Open loan and Open escrow, the ID is always derived from the signer and the nonce."`
	Nonce          *uint64   `json:"nonce,omitempty" doc:"The nonce. The default is the account's next nonce. For Open loan and Open escrow, it is the signer's first nonce that has no account yet."`
	Expires        time.Time `json:"expires,omitzero" doc:"The request's expiry. The default is 5 minutes after the current ledger time."`
	Scheme         string    `json:"scheme,omitempty" doc:"The signature scheme that the signer will use. With eip712, the response includes typedData." example:"eip712"`

	FeeOnTop bool `json:"feeOnTop,omitempty" doc:"For Borrow, Withdraw, Open loan and Open escrow, add the maximum fee to the amount, so that the destination receives at least amount. It also receives the unused part of the maximum fee. A payment link with an amount implies this."`

	Salt string `json:"salt,omitempty" doc:"For Open loan, 16 random bytes in hex. With a salt and no signer, the loan is unsigned and has an automatic return."`

	Key    string `json:"key,omitempty" doc:"For Open escrow, the borrower's untweaked public key in hex, x-only or compressed."`
	Blocks uint64 `json:"blocks,omitempty" doc:"For Open escrow, the number of Bitcoin blocks until the loan is due, from 4320 to 48240."`

	From  string `json:"from,omitempty" doc:"For Return token, the account's deposit or repayment address that holds the token. It is on the network of pool, which pays the fee."`
	Token string `json:"token,omitempty" doc:"For Return token, the token's contract."`
	Units string `json:"units,omitempty" doc:"For Return token, the amount in base units of the token."`

	Offer        uint64    `json:"offer,omitempty" doc:"For Cancel offer and Fill offer, the offer's number."`
	DiscountBps  uint64    `json:"discountBps,omitempty" doc:"For Repay with collateral, the discount on the oracle price, in basis points: 100 is 1%."`
	MinPrice     string    `json:"minPrice,omitempty" doc:"For Repay with collateral, the least debt that one whole coin of collateral must repay, in base units. By default, there is no limit."`
	Trigger      string    `json:"triggerHealthFactor,omitempty" doc:"For Repay with collateral, the health factor below which a standing offer can be filled. It has two decimals." example:"1.15"`
	Target       string    `json:"targetHealthFactor,omitempty" doc:"For Repay with collateral, the health factor that a standing offer restores. It has two decimals." example:"1.40"`
	OfferExpires time.Time `json:"offerExpires,omitzero" doc:"For Repay with collateral, the offer's expiry. The default is one day from now, or 365 days for a standing offer."`
}

// Text is a rendered request.
type Text struct {
	Meta
	PayeeWarnings
	Text      string `json:"text"`
	ID        string `json:"id"`
	TypedData string `json:"typedData,omitempty" doc:"The same request as a JSON string for eth_signTypedData_v4."`
	Notice    string `json:"notice,omitempty" doc:"A notice to show before the user deposits. It says what their wallet must be able to sign later."`
}

// PreviewRequest asks what a message would do now.
type PreviewRequest struct {
	Text string `json:"text"`
}

// Preview is the result that a message would have now, regardless of its signature, nonce and expiry.
type Preview struct {
	Meta
	PayeeWarnings
	Code  string `json:"code"`
	Limit string `json:"limit,omitempty"`
	Found string `json:"found,omitempty"`

	Detail   string `json:"detail,omitempty" doc:"If the request would be rejected, the reason."`
	Accepted string `json:"accepted,omitempty" doc:"A sentence that says what would be accepted instead, with amounts in whole coins."`

	Gross  string  `json:"gross,omitempty" doc:"The amount that would be debited from the account, in base units."`
	Fee    string  `json:"fee,omitempty" doc:"The current fee quote, in base units."`
	Net    string  `json:"net,omitempty" doc:"The amount that the destination would receive, in base units: gross minus fee."`
	Before *Health `json:"before,omitempty"`
	After  *Health `json:"after,omitempty" doc:"The account's health after the request. For Open loan, it assumes that the collateral has arrived and the loan has been granted."`

	MinNet string `json:"minNet,omitempty" doc:"The least that the destination would receive if the fee rises before the payout is sent, in base units: gross minus the maximum fee."`

	ExpectedAfterCaps *time.Time `json:"expectedAfterCaps,omitempty" doc:"The time at which the outflow caps are expected to let the payout pass. It is an estimate, and is absent if the payout does not have to wait for a cap."`
	RepaidFromSupply  string     `json:"repaidFromSupply,omitempty" doc:"For Borrow, the account's own supply of the asset that would repay debt immediately, in base units."`

	BadDebtShare string `json:"badDebtShare,omitempty" doc:"For Liquidate, the account's own share, as a lender, of the bad debt that the request would book in the pool that it repays, in base units. The balance in after is net of it."`

	LiquidationPenalty *uint64 `json:"liquidationPenaltyBps,omitempty" doc:"The collateral that a liquidation takes beyond the debt that it repays, in basis points of that debt: 500 is 5%. This is the largest value among the account's collateral assets. Absent if there is no debt."`

	Loan *Loan `json:"loan,omitempty" doc:"The terms that Open loan would set."`

	Escrow     *EscrowPreview `json:"escrow,omitempty" doc:"The loan that Open escrow would give. It takes the place of after."`
	Collection *Collection    `json:"collection,omitempty" doc:"The collection that the liquidation of an escrow loan would record."`

	Offer *Offer `json:"offer,omitempty" doc:"The offer that Repay with collateral would place, with the result of filling it now."`

	Pool       string       `json:"pool,omitempty" doc:"The ID of the pool that the request affects."`
	PoolBefore *PoolFigures `json:"poolBefore,omitempty"`
	PoolAfter  *PoolFigures `json:"poolAfter,omitempty" doc:"The pool's liquidity, utilization and rates after the request."`
}
