package client

import "time"

// Submission is the body of POST /v1/requests.
type Submission struct {
	Text string `json:"text" doc:"the request, exactly as the wallet showed it"`
	Signed
	CoSignature *Signed `json:"coSignature,omitempty" doc:"the new wallet's signature over the same text, by a scheme of its own (Link wallet)"`

	AllowDoubtfulPayee bool `json:"allowDoubtfulPayee,omitempty" doc:"the user has read the payeeDoubt of the preview and consents to this payee"`
}

// Signed is one wallet's signature.
type Signed struct {
	Scheme            string `json:"scheme" doc:"how the wallet signed; never guessed" example:"bip322"`
	Signature         string `json:"signature"`
	PublicKey         string `json:"publicKey,omitempty" doc:"DER public key in hex (ic- schemes)"`
	ApplicationDomain string `json:"applicationDomain,omitempty" doc:"base58 of 32 bytes (solana-offchain-v0)"`
	Format            *uint8 `json:"format,omitempty" doc:"envelope format (solana-offchain); absent: by the text"`
}

// Request is what is known of one request.
type Request struct {
	Meta
	ID       string `json:"id" doc:"SHA-256 of the text"`
	Account  string `json:"account,omitempty"`
	Nonce    uint64 `json:"nonce"`
	Phase    string `json:"phase" enum:"pending,applied" doc:"pending: this replica has not applied it yet"`
	Code     string `json:"code,omitempty" doc:"OK or the refusal"`
	LogIndex uint64 `json:"logIndex,omitempty" doc:"that applied it"`
	Outflow  uint64 `json:"outflow,omitempty" doc:"that it created"`
	Status   string `json:"status,omitempty" doc:"status word of the outflow"`
	Paid     bool   `json:"paid" doc:"its outflow is paid: the coins are with the payee, finally"`
}

// RenderRequest asks for the text of a command. A convenience: never sign a
// node's text unseen.
type RenderRequest struct {
	Action         string    `json:"action" example:"Borrow"`
	Amount         string    `json:"amount,omitempty" doc:"base units, or max"`
	Pool           string    `json:"pool,omitempty"`
	To             string    `json:"to,omitempty" doc:"CAIP-10"`
	MaxFee         string    `json:"maxFee,omitempty" doc:"base units, what the node suggests where absent; of a Liquidate in the collateral's asset"`
	Collateral     string    `json:"collateral,omitempty" doc:"base units (Open loan)"`
	CollateralPool string    `json:"collateralPool,omitempty" doc:"(Open loan, Liquidate, Repay with collateral, Fill offer)"`
	RefundTo       string    `json:"refundTo,omitempty" doc:"CAIP-10 (Open loan)"`
	AutoReturn     bool      `json:"autoReturn,omitempty" doc:"return the collateral to refundTo once the debt is repaid (Open loan, from rules version 3 on)"`
	OverpaymentTo  string    `json:"overpaymentTo,omitempty" doc:"CAIP-10 that an overpayment is returned to (with autoReturn); absent: it stays in the account"`
	Borrower       string    `json:"borrower,omitempty" doc:"account id (Liquidate, Fill offer)"`
	AutoWithdrawTo string    `json:"autoWithdrawTo,omitempty" doc:"CAIP-10 (Liquidate); absent: none"`
	Outflow        uint64    `json:"outflow,omitempty" doc:"number (Cancel outflow)"`
	NewWallet      string    `json:"newWallet,omitempty" doc:"CAIP-10 (Link wallet)"`
	Wallet         string    `json:"wallet,omitempty" doc:"CAIP-10 (Unlink wallet)"`
	On             bool      `json:"on,omitempty" doc:"Require payout list"`
	Signer         string    `json:"signer" doc:"CAIP-10"`
	Account        string    `json:"account,omitempty" doc:"default: the one this signer opens; Open loan: always the one of signer and nonce"`
	Nonce          *uint64   `json:"nonce,omitempty" doc:"default: the account's next; Open loan: the signer's first that has no account"`
	Expires        time.Time `json:"expires,omitzero" doc:"default: 5 minutes of ledger time ahead"`
	Scheme         string    `json:"scheme,omitempty" doc:"how the signer will sign; with eip712 the answer has typedData" example:"eip712"`

	Offer        uint64    `json:"offer,omitempty" doc:"number of the offer (Cancel offer, Fill offer)"`
	DiscountBps  uint64    `json:"discountBps,omitempty" doc:"off the oracle price: 100 is 1 % (Repay with collateral)"`
	MinPrice     string    `json:"minPrice,omitempty" doc:"least debt that one whole coin of the collateral must repay, base units; absent: no limit (Repay with collateral)"`
	Trigger      string    `json:"triggerHealthFactor,omitempty" doc:"below which a standing offer sells; two decimals (Repay with collateral)" example:"1.15"`
	Target       string    `json:"targetHealthFactor,omitempty" doc:"that a standing offer restores; two decimals (Repay with collateral)" example:"1.40"`
	OfferExpires time.Time `json:"offerExpires,omitzero" doc:"default: in a day, and for a standing offer in 365 days (Repay with collateral)"`
}

// Text is a rendered request.
type Text struct {
	Meta
	PayeeWarnings
	Text      string `json:"text"`
	ID        string `json:"id"`
	TypedData string `json:"typedData,omitempty" doc:"the same command for eth_signTypedData_v4, as JSON text"`
	Notice    string `json:"notice,omitempty" doc:"for people, before they deposit: what their wallet has to be able to do later"`
}

// PreviewRequest asks what a text would do now.
type PreviewRequest struct {
	Text string `json:"text"`
}

// Preview is what a text would do now, signature, nonce and expiry aside.
type Preview struct {
	Meta
	PayeeWarnings
	Code  string `json:"code"`
	Limit string `json:"limit,omitempty"`
	Found string `json:"found,omitempty"`

	Detail   string `json:"detail,omitempty" doc:"of a refusal: its cause, in words"`
	Accepted string `json:"accepted,omitempty" doc:"of a refusal: what would be accepted, in words and whole coins"`

	Gross  string  `json:"gross,omitempty" doc:"what the account would be debited"`
	Fee    string  `json:"fee,omitempty" doc:"fee quote now, in the asset"`
	Net    string  `json:"net,omitempty" doc:"gross less that fee"`
	Before *Health `json:"before,omitempty"`
	After  *Health `json:"after,omitempty" doc:"as the action would leave it; Open loan: as if the collateral were there and the loan granted"`

	LiquidationPenalty *uint64 `json:"liquidationPenaltyBps,omitempty" doc:"collateral that a liquidation takes beyond the debt it repays: 500 is 5 % of that debt. The largest among the account's collateral; absent without debt"`

	Loan *Loan `json:"loan,omitempty" doc:"terms that an Open loan would fix"`

	Offer *Offer `json:"offer,omitempty" doc:"that Repay with collateral would place, with what a fill would do now"`

	Pool       string       `json:"pool,omitempty" doc:"that the action is about"`
	PoolBefore *PoolFigures `json:"poolBefore,omitempty"`
	PoolAfter  *PoolFigures `json:"poolAfter,omitempty" doc:"with the APYs that the action would leave"`
}
