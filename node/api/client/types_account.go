package client

import (
	"cmp"
	"time"
)

// Health sums up an account. Values are USD with 8 decimals as integers.
type Health struct {
	HealthFactor      *string    `json:"healthFactor" doc:"The health factor as a WAD (18 decimals), or null if there is no debt."`
	HealthFactorShown *string    `json:"healthFactorShown" doc:"The health factor with two decimals, for display. It is rounded half up, or down if it is below 1." example:"1.14"`
	LTV               *uint64    `json:"ltvBps" doc:"The ratio of debt to collateral value, in basis points. Null if there is debt without collateral, or if a price is missing."`
	MaxLTV            uint64     `json:"maxLtvBps" doc:"The loan-to-value limit for borrowing, weighted by collateral value, in basis points."`
	LiquidationLTV    uint64     `json:"liquidationLtvBps" doc:"The liquidation threshold, weighted by collateral value, in basis points."`
	Collateral        string     `json:"collateralValue"`
	Debt              string     `json:"debtValue"`
	Borrowable        string     `json:"borrowableValue"`
	Warning           bool       `json:"warning" doc:"True if the LTV has reached 80% of the loan-to-value limit."`
	Unknown           string     `json:"unknown,omitempty" doc:"The code that says why health could not be computed, such as PRICE_STALE."`
	Positions         []Position `json:"positions" doc:"The account's position in each pool."`

	Delay *LiquidationDelay `json:"liquidationDelay,omitempty" doc:"Present while the health factor is below 1 but liquidation is delayed."`

	AfterCuts *HealthAfterCuts `json:"afterCuts,omitempty" doc:"Present while a passed vote is due to lower the liquidation threshold of the loan's collateral."`
}

// LiquidationDelay explains why an unhealthy account cannot be liquidated yet.
type LiquidationDelay struct {
	Reason string    `json:"reason" enum:"deposit,outage,payout" doc:"deposit: coins that Coffer already holds would make the loan healthy. payout: so would those coins and the refund of a payout that is not mined yet. outage: the grace period after an outage, a halt or a pause has not ended."`
	Until  time.Time `json:"until" doc:"The latest time at which the delay ends. It ends earlier if prices fall too far, or if the payout is mined."`

	Pending *PendingHealth `json:"pending,omitempty" doc:"The account as it would be if Coffer had already done its part. Absent for an outage."`
}

// PendingHealth is an account with its deposits credited and final, and its unpaid payouts canceled.
type PendingHealth struct {
	HealthFactor      *string       `json:"healthFactor" doc:"The health factor as a WAD (18 decimals), or null if no debt would be left."`
	HealthFactorShown *string       `json:"healthFactorShown" doc:"The same with two decimals, for display." example:"1.14"`
	Funds             []PendingFund `json:"funds" doc:"What counts beside the account's positions. It is empty if supply that is not final yet is enough."`
}

// PendingFund is an amount that Coffer holds for an account outside its positions.
type PendingFund struct {
	Kind    string `json:"kind" enum:"deposit,suspended,queued-payout,planned-payout" doc:"deposit: attested and not credited yet. planned-payout: it may be signed, and is not mined."`
	Pool    string `json:"pool"`
	Amount  string `json:"amount" doc:"The amount that counts, in base units. For a deposit, the fee of its sweep is deducted."`
	Outflow uint64 `json:"outflow,omitempty" doc:"The number of the payout."`
}

// Position is an account's supply and debt in one pool.
type Position struct {
	Pool             string  `json:"pool"`
	Symbol           string  `json:"symbol"`
	Decimals         uint8   `json:"decimals"`
	Supplied         string  `json:"supplied" doc:"The supplied balance including interest, in base units."`
	Collateral       string  `json:"collateral" doc:"The part of supplied that counts as collateral, in base units. Only finalized deposits count."`
	Owed             string  `json:"owed" doc:"The debt including interest, in base units."`
	SuppliedValue    string  `json:"suppliedValue"`
	OwedValue        string  `json:"owedValue"`
	LiquidationPrice string  `json:"liquidationPrice,omitempty" doc:"The price at which the account can be liquidated if other prices stay the same, in USD with 8 decimals."`
	MaxBorrow        string  `json:"maxBorrow" doc:"The largest amount that Borrow would accept now, in base units. The fee is deducted from this amount."`
	MaxWithdraw      string  `json:"maxWithdraw" doc:"The largest amount that Withdraw would accept now, in base units."`
	FullRepay        string  `json:"fullRepay,omitempty" doc:"The amount to send to repay the debt in full, equal to repayment.amount. Any excess becomes supply, or can be claimed if the account is an escrow loan."`
	SupplyAPY        string  `json:"supplyApy" doc:"The supply APY, as a RAY (27 decimals)."`
	BorrowAPY        string  `json:"borrowApy" doc:"The borrow APY, as a RAY (27 decimals). For an escrow loan at a fixed rate, it is that rate, which does not compound. It is 0 for a custodian's kept coin."`
	Suspense         *Claims `json:"suspense,omitempty"`

	Unfinal string `json:"unfinal,omitempty" doc:"The part of supplied that a reorganization can still take back, in base units. It pays for no liquidation, and a payout that depends on it waits."`

	MaxBorrowLimit     string        `json:"maxBorrowLimit,omitempty" doc:"The code with which an amount above maxBorrow is rejected."`
	MaxWithdrawLimit   string        `json:"maxWithdrawLimit,omitempty" doc:"The code with which an amount above maxWithdraw is rejected."`
	MaxRepayFromSupply string        `json:"maxRepayFromSupply,omitempty" doc:"The largest amount that Repay from supply would repay now, in base units."`
	Repayment          *DepositQuote `json:"repayment,omitempty" doc:"What to send to the repay address to repay the debt in full."`
	TopUp              *TopUp        `json:"topUp,omitempty" doc:"What to send to the supply address to restore the health factor. Present if the health factor is below the target and the account has supplied this asset."`
}

// LiquidationSide reports whether the account can be liquidated "below" or "above" LiquidationPrice. It is
// empty if the asset is both collateral and debt.
func (p Position) LiquidationSide() string {
	switch {
	case p.Owed == "0":
		return "below"
	case p.Collateral == "0":
		return "above"
	}
	return ""
}

// Claims is the suspended amount of one asset that an account may claim.
type Claims struct {
	Amount string `json:"amount" doc:"The suspended amount that the account can claim, in base units."`
	Reason string `json:"reason" doc:"The code that says why the amount was not credited."`

	TooSmall bool `json:"tooSmall,omitempty" doc:"True if a claim would be rejected because too little would remain after the current network fee."`

	Pledged bool `json:"pledged,omitempty" doc:"True if the amount protects the account's loan, and so cannot be claimed. It becomes collateral once its pool is not paused and has a reliable price."`

	ForLiquidations string `json:"forLiquidations,omitempty" doc:"The part of amount that can pay for a liquidation now, in base units. That is the final part, unless the asset is halted or the balance is pledged to a loan."`
}

// Address is an address of the cluster, with what a client needs to derive it.
type Address struct {
	Chain   string `json:"chain" doc:"The chain's name, as used in the derivation path." example:"btc"`
	CAIP2   string `json:"caip2"`
	Purpose string `json:"purpose" enum:"supply,repay,vault"`
	Role    string `json:"role" doc:"The role in the derivation path." example:"minter"`
	Address string `json:"address"`
	ICRC1   string `json:"icrc1,omitempty" doc:"On the Internet Computer, the same account as a principal and subaccount. Tokens accept only this form."`
	Taproot string `json:"taproot,omitempty" doc:"On Bitcoin and Litecoin, a Taproot (P2TR) address for the same purpose, from which the cluster can spend more cheaply. Both addresses remain valid permanently."`
	Key     string `json:"key" doc:"The ID of the master key."`
	Path    string `json:"path" doc:"The derivation path as CBOR, in hex."`
}

// Pay returns the address to show to a user who pays manually.
func (a Address) Pay() string { return cmp.Or(a.Taproot, a.Address) }

// Account is a user's account.
type Account struct {
	Meta
	ID          string      `json:"id"`
	Controllers []string    `json:"controllers" doc:"The wallets that can sign for the account, as CAIP-10 addresses."`
	NextNonce   uint64      `json:"nextNonce"`
	Opened      time.Time   `json:"opened"`
	LastActive  time.Time   `json:"lastActive"`
	Outflows    uint64      `json:"openOutflows"`
	PayoutList  *PayoutList `json:"payoutList,omitempty" doc:"The account's list of allowed payout addresses. If it is absent, payouts can go to any address."`
	Loan        *Loan       `json:"loan,omitempty" doc:"The terms and progress of the account's simple loan."`
	Escrow      *Escrow     `json:"escrow,omitempty" doc:"Present if the account is an escrow loan. Such an account cannot borrow again and has no supply address: its collateral goes to the escrow's address."`
	Placement   *Placement  `json:"placement,omitempty" doc:"Present while the account holds a coin as a custodian. It cannot borrow until it has returned that coin."`
	Offers      []Offer     `json:"offers,omitempty" doc:"The account's open offers to repay with collateral, oldest first."`
	Health      Health      `json:"health"`
	Addresses   []Address   `json:"addresses,omitempty" doc:"The account's deposit addresses. Absent until the cluster has generated its keys."`
	Results     []Result    `json:"results" doc:"The results of the account's most recent requests."`

	NetworkAddresses []Address `json:"networkAddresses,omitempty" doc:"The account's deposit addresses on the EVM networks other than Ethereum."`
	ChainAddresses   []Address `json:"chainAddresses,omitempty" doc:"The account's deposit addresses on Litecoin, and on any chain that a later release adds. Ignore those on chains that you do not know."`
}

// PayoutList lists the addresses to which an account's payouts may go, including pending changes.
type PayoutList struct {
	Required  bool       `json:"required" doc:"True if payouts can go only to listed addresses."`
	Ends      *time.Time `json:"ends,omitempty" doc:"The time at which the requirement ends."`
	Addresses []Payee    `json:"addresses"`
}

// Payee is a listed address.
type Payee struct {
	To      string    `json:"to" doc:"The listed address, in CAIP-10 form."`
	From    time.Time `json:"from" doc:"The time from which the address can receive payouts."`
	Pending bool      `json:"pending" doc:"True until that time."`
}

// Loan is a simple loan, whose terms a single request has fixed. Amounts are base units.
type Loan struct {
	Phase          string    `json:"phase" enum:"WAITING,GRANTED,OVER,RETURNED" doc:"WAITING: the loan is waiting for collateral. GRANTED: the loan was granted. OVER: the deposit window ended first, and any collateral is to be returned. RETURNED: the collateral was returned, or there was too little to return."`
	Status         string    `json:"status" doc:"The status from the point of view of the account owner."`
	Collateral     string    `json:"collateral" doc:"The minimum collateral to supply, in base units."`
	CollateralPool string    `json:"collateralPool"`
	Missing        string    `json:"missing,omitempty" doc:"The collateral that you still have to send, equal to deposit.amount. Absent if it is 0."`
	Amount         string    `json:"amount"`
	Pool           string    `json:"pool"`
	To             string    `json:"to"`
	MaxFee         string    `json:"maxFee"`
	RefundTo       string    `json:"refundTo"`
	RefundMaxFee   string    `json:"refundMaxFee" doc:"The maximum fee for returning the collateral, in base units of the collateral asset."`
	SignedLTV      uint64    `json:"signedLtvBps"`
	Until          time.Time `json:"until" doc:"The end of the deposit window."`
	Outflow        uint64    `json:"outflow,omitempty" doc:"The number of the payout that pays the loan."`
	Waits          string    `json:"waits,omitempty" doc:"The code that blocked the last attempt to grant the loan or to return the collateral."`

	AutoReturn *AutoReturn   `json:"autoReturn,omitempty" doc:"What is returned automatically once the debt is repaid, or because the loan was not granted. If a granted loan lacks it, the owner withdraws the collateral."`
	Deposit    *DepositQuote `json:"deposit,omitempty" doc:"What to send to the supply address so that the loan is granted."`

	Receipt string `json:"receipt,omitempty" doc:"Only for an unsigned loan, the text of its terms, from which the account ID is derived. Anybody can name any address in it, so it does not show who opened the loan."`

	RefundFeeGrows bool `json:"refundFeeGrows,omitempty" doc:"True if the fee limit of each of the loan's returns doubles with each day of waiting, up to half of the amount. Only loans that were opened before the cluster adopted this rule lack it."`
}

// Result is the stored result of a request.
type Result struct {
	Nonce    uint64 `json:"nonce"`
	Request  string `json:"request"`
	Code     string `json:"code"`
	LogIndex uint64 `json:"logIndex"`
	Outflow  uint64 `json:"outflow,omitempty"`
}

// Inflow is a deposit that a quorum attested.
type Inflow struct {
	ID            string    `json:"id"`
	Chain         string    `json:"chain"`
	Asset         string    `json:"asset"`
	Purpose       string    `json:"purpose"`
	Address       string    `json:"address"`
	Amount        string    `json:"amount"`
	Height        uint64    `json:"height"`
	State         string    `json:"state"`
	Status        string    `json:"status" doc:"The status from the point of view of the account owner."`
	Confirmations uint64    `json:"confirmations"`
	Required      uint64    `json:"requiredConfirmations"`
	Reason        string    `json:"reason,omitempty" doc:"The code that says why the deposit is suspended."`
	Shortfall     *Short    `json:"shortfall,omitempty" doc:"The missing amount, if the deposit is too small to be credited."`
	Sweep         uint64    `json:"sweep,omitempty" doc:"The number of the payout that sweeps the deposit to the hot vault."`
	Fee           string    `json:"fee,omitempty" doc:"The fee deducted for moving the deposit to the vault, in base units. The field amount is what remained."`
	MergedInto    string    `json:"mergedInto,omitempty" doc:"For a deposit in the state SMALL, the ID of the deposit at the same address to which its amount was added."`
	Counted       time.Time `json:"counted"`

	CollateralDepth uint64 `json:"collateralConfirmations,omitempty"`
}

// History is a page of an account's events, newest first.
type History struct {
	Meta
	Since uint64       `json:"since" doc:"The log index from which this node's history is complete."`
	Rows  []HistoryRow `json:"rows"`
	Next  string       `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
}

// HistoryRow is one event or movement in an account's history.
type HistoryRow struct {
	LogIndex  uint64    `json:"logIndex"`
	Time      time.Time `json:"time"`
	Kind      string    `json:"kind" doc:"The type of the row: opened, supply, repay, suspense, deposit-seen, borrow, withdraw, claim, request, interest, accrued-interest, pending-payout, collateral-seized, opening-balance, missing-history, or the name of another event."`
	Pool      string    `json:"pool,omitempty"`
	Symbol    string    `json:"symbol,omitempty"`
	Decimals  uint8     `json:"decimals,omitempty"`
	Amount    string    `json:"amount,omitempty"`
	Price     string    `json:"price,omitempty" doc:"The lower price of one whole coin at this log index, in USD with 8 decimals."`
	PriceHigh string    `json:"priceHigh,omitempty"`
	Fee       string    `json:"fee,omitempty" doc:"The fee, in base units. A payout's fee is known once the payout is planned, and is included in amount. A deposit's fee has already been deducted from amount."`
	Net       string    `json:"net,omitempty"`
	State     string    `json:"state,omitempty" doc:"The state that the payout entered."`
	Final     bool      `json:"final" doc:"True for the one row that accounts for a balance change. To compute totals, sum amount, fee and net over these rows only."`
	Outflow   uint64    `json:"outflow,omitempty"`
	Inflow    string    `json:"inflow,omitempty"`
	TxID      string    `json:"txid,omitempty"`
	Request   string    `json:"request,omitempty"`
	Code      string    `json:"code,omitempty" doc:"The request's result: OK or a rejection code."`
	Limit     string    `json:"limit,omitempty" doc:"The limit that caused the rejection."`
	Found     string    `json:"found,omitempty" doc:"The value that was compared with limit, in the same unit."`
	Note      string    `json:"note,omitempty"`

	SuppliedChange string `json:"suppliedChange,omitempty" doc:"The signed change of the supplied balance, in base units. The sum over all rows equals the position's supplied."`
	OwedChange     string `json:"owedChange,omitempty" doc:"The signed change of the debt, in base units. The sum over all rows equals the position's owed."`
	SuspenseChange string `json:"suspenseChange,omitempty" doc:"The signed change of the suspended balance, in base units. The sum over all rows equals the suspended amount."`

	Return *TokenReturn `json:"tokenReturn,omitempty" doc:"For the kinds token-return, whose amount is the fee, and token-return-ended: the return as it stands now."`
}

// Sighting is a transfer that the responding node has seen, and that the ledger has not counted yet.
type Sighting struct {
	Chain         string `json:"chain"`
	Address       string `json:"address"`
	Asset         string `json:"asset,omitempty"`                                                         // "" for an unlisted token
	Token         string `json:"token,omitempty" doc:"The token's contract, if the token is not listed."` // contract of an unlisted one
	TxID          string `json:"txid"`
	Amount        string `json:"amount"`
	Height        uint64 `json:"height,omitempty"` // 0 if unconfirmed
	Status        string `json:"status"`
	Confirmations uint64 `json:"confirmations"`
	Required      uint64 `json:"requiredConfirmations"`
	Ignored       string `json:"ignored,omitempty" doc:"Why the transfer will not be credited."`
	Shortfall     *Short `json:"shortfall,omitempty" doc:"The amount that you must still send to the same address before the deposit is credited."`

	FirstSeen time.Time `json:"firstSeen,omitzero" doc:"The time at which this node recorded the transfer of an unlisted token."`

	CollateralDepth uint64 `json:"collateralConfirmations,omitempty"`
}

// Inflows is a page of deposits, newest first.
type Inflows struct {
	Meta
	Inflows []Inflow   `json:"inflows"`
	Next    string     `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
	Local   []Sighting `json:"local,omitempty"`
}

// AtRisk is one page of the accounts below health factor 1.
type AtRisk struct {
	Meta
	Accounts []AtRiskAccount `json:"accounts"`
	Escrows  []AtRiskEscrow  `json:"escrows,omitempty" doc:"The escrow loans on this page that are unhealthy or due. They are liquidated whole, and are never among accounts."`
	Order    string          `json:"order,omitempty" doc:"The value debt if the list is ordered by debt. Absent if it is ordered by account ID."`
	Next     string          `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
}

// AtRiskAccount has the current figures of an account whose health factor was below 1 at the ledger's last check. Its
// positions are at /v1/accounts/{id}.
type AtRiskAccount struct {
	ID                string    `json:"id"`
	HealthFactor      *string   `json:"healthFactor" doc:"The health factor as a WAD (18 decimals). Null if the account no longer has debt or cannot be valued."`
	HealthFactorShown *string   `json:"healthFactorShown" example:"0.97"`
	Collateral        string    `json:"collateralValue"`
	Debt              string    `json:"debtValue"`
	Since             time.Time `json:"since" doc:"The time at which the ledger first found the health factor below 1."`
	Code              string    `json:"code" doc:"OK if the account can be liquidated now. Otherwise, the code that says why not, such as GRACE or PRICE_SUSPECT."`
	BadDebt           string    `json:"badDebtValue,omitempty" deprecated:"true" doc:"Always absent, because the ledger books bad debt by itself."`
}

// Proof shows that an account is included in a certified state root, for coffer verify-proof.
type Proof struct {
	Meta
	Account    string `json:"account"`
	RootHeight uint64 `json:"rootHeight" doc:"The log index of the state that is proven."`
	Height     uint64 `json:"height" doc:"The log index of the certified head that commits to the Merkle root."`
	Head       string `json:"head"`
	Proof      string `json:"proof" doc:"The proof as canonical CBOR, in hex. It contains the membership history since genesis, the certificate, the account, the Merkle path and the sums."`
}

// Activities is a page of an account's activities, newest first.
type Activities struct {
	Meta
	Since      uint64     `json:"since" doc:"The log index from which the list is complete. Older deposits and payouts appear as long as the ledger keeps them, and the rest is in the account's history. 0 means that this node cannot read its history at the moment."`
	Activities []Activity `json:"activities"`
	Next       string     `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
	Local      []Activity `json:"local,omitempty" doc:"Deposits that this node has seen but that are not attested yet. Present only on the first page."`
}

// Activity is one operation of an account, with its status.
type Activity struct {
	ID            string    `json:"id" doc:"A stable ID that consists of the type and the ID of the underlying object." example:"outflow:17"`
	Kind          string    `json:"kind" enum:"supply,repay,borrow,withdraw,claim,repay-from-supply,liquidated,liquidates,loan,other,repay-with-collateral,fill-offer,suspense-applied,treasury-paid,float-refilled,tokens-bought,token-return,escrow,escrow-coin,escrow-coin-gone,escrow-seized,escrow-undone,escrow-seizes,escrow-collected,escrow-refunded,payout-loss,custodian-fee" doc:"The type of the operation. liquidated means that this account was liquidated, and liquidates that it was the liquidator. A Refill float request has two entries: float-refilled for the coins paid, and tokens-bought for the tokens received. escrow is an escrow loan, and the kinds that begin with escrow- are the events of the same name. payout-loss is an open payout's share of a loss of its pool."`
	Status        string    `json:"status" enum:"action_required,processing,confirming,active,completed,failed,expired" doc:"The status from the point of view of the account owner."`
	State         string    `json:"state,omitempty" doc:"The state of the underlying deposit, payout or loan, if there is one."`
	Paid          bool      `json:"paid" doc:"True once the operation's payout has reached its destination and is final."`
	Time          time.Time `json:"time" doc:"The time at which the operation began."`
	LogIndex      uint64    `json:"logIndex,omitempty" doc:"The log index of the operation, if it completed in a single step."`
	Pool          string    `json:"pool,omitempty"`
	Symbol        string    `json:"symbol,omitempty"`
	Decimals      uint8     `json:"decimals,omitempty"`
	Amount        string    `json:"amount" doc:"The amount, in base units."`
	Confirmations uint64    `json:"confirmations"`
	Required      uint64    `json:"requiredConfirmations" doc:"The number of confirmations required. 0 if the operation has no transaction on a chain."`
	Shortfall     *Short    `json:"shortfall,omitempty" doc:"The missing amount, if the deposit is too small."`
	Reason        string    `json:"reason,omitempty" doc:"The code that says why the operation cannot continue."`
	Detail        string    `json:"detail,omitempty" doc:"An explanation, including the next step if you need to act."`
	Inflow        string    `json:"inflow,omitempty"`
	Outflow       uint64    `json:"outflow,omitempty"`
	Liquidation   uint64    `json:"liquidation,omitempty"`
	TxID          string    `json:"txid,omitempty"`

	Return *TokenReturn `json:"tokenReturn,omitempty" doc:"For the kind token-return, the return. The activity's pool and amount are those of its fee."`
	Chain  string       `json:"chain,omitempty" doc:"For the arrival of an unlisted token, the name of its chain."`

	CollateralDepth uint64 `json:"collateralConfirmations,omitempty"`
}

// AutoReturn describes the funds that a simple loan returns automatically once its debt is repaid.
type AutoReturn struct {
	Collateral  Return  `json:"collateral" doc:"The return of the collateral, including later top-ups."`
	Overpayment *Return `json:"overpayment,omitempty" doc:"The return of any amount repaid beyond the debt. If it is absent, an overpayment stays in the account."`

	Remainder *Remainder `json:"remainder,omitempty" doc:"Present while the loan owes only a remainder, which is settled from its collateral before the return. The borrower need not send anything."`
}

// Remainder is a debt of at most 1% of a loan, or what is left of a loan that was never paid out.
type Remainder struct {
	Waits string `json:"waits,omitempty" doc:"The code that blocked the last attempt to settle it. NOT_ARRIVED means that a repayment on its way will cover it."`
}

// Return is the automatic return of one asset.
type Return struct {
	Pool    string `json:"pool"`
	To      string `json:"to" doc:"The return address, in CAIP-10 form."`
	MaxFee  string `json:"maxFee" doc:"The maximum fee for one payout, in base units of the pool's asset."`
	State   string `json:"state" enum:"PENDING,CONFIRMING,WAITING,SENDING,COMPLETE,FAILED" doc:"PENDING: the loan is not repaid yet. CONFIRMING: a Bitcoin deposit is not final yet. WAITING: an attempt is scheduled. SENDING: a payout is in progress. COMPLETE: nothing remains that is worth its fee. FAILED: a payout was refunded and will not be repeated, so the owner must withdraw the funds. Only loans from before a protocol upgrade can have this state."`
	Waits   string `json:"waits,omitempty" doc:"The code that blocked the last attempt, such as NO_LIQUIDITY."`
	Outflow uint64 `json:"outflow,omitempty" doc:"The number of the latest payout of this return."`

	RetryAt *time.Time `json:"retryAt,omitempty" doc:"If the last payout was refunded, the time of the next attempt. The state is then WAITING."`
}

// The states of a Return.
const (
	ReturnPending    = "PENDING"
	ReturnConfirming = "CONFIRMING"
	ReturnWaiting    = "WAITING"
	ReturnSending    = "SENDING"
	ReturnComplete   = "COMPLETE"
	ReturnFailed     = "FAILED"
)

// WalletAccounts lists the accounts that belong to one wallet.
type WalletAccounts struct {
	Meta
	Wallet   string   `json:"wallet" doc:"The wallet's address, in CAIP-10 form."`
	Accounts []string `json:"accounts" doc:"The IDs of the accounts that the wallet controls: the one that it is linked to, and the one that it opened."`
	Loans    []string `json:"loans" doc:"The account IDs of the simple loans that the wallet signed, in the order of their nonces. The search ends after 1,024 consecutive unused nonces, or at nonce 8,192."`
	Escrows  []string `json:"escrows,omitempty" doc:"The account IDs of the escrow loans that the wallet signed, found in the same way."`
}

// SolanaBlockhash holds the blockhash that a wallet needs in order to build a Solana transaction.
type SolanaBlockhash struct {
	Meta
	Blockhash string `json:"blockhash" doc:"The newest confirmed blockhash of this node's Solana endpoint, in Base58."`
}

// SolanaBalances are the balances of a Solana address on the chain.
type SolanaBalances struct {
	Meta
	Balances []SolanaBalance `json:"balances" doc:"One entry for each listed Solana asset, ordered by asset ID."`
}

// SolanaBalance is the balance of one asset.
type SolanaBalance struct {
	Asset  string `json:"asset" doc:"The asset's ID."`
	Amount string `json:"amount" doc:"The finalized balance, in base units. Tokens are counted only in the associated token account."`
}
