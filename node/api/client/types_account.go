package client

import (
	"cmp"
	"time"
)

// Health sums up an account. Values are USD with 8 decimals as integers.
type Health struct {
	HealthFactor      *string    `json:"healthFactor" doc:"WAD; null without debt"`
	HealthFactorShown *string    `json:"healthFactorShown" doc:"two decimals, half up; below 1 rounded down" example:"1.14"`
	LTV               *uint64    `json:"ltvBps" doc:"debt to collateral value; null where there is debt and no collateral, or no price"`
	MaxLTV            uint64     `json:"maxLtvBps" doc:"limit for borrowing, weighted by collateral"`
	LiquidationLTV    uint64     `json:"liquidationLtvBps" doc:"where liquidation begins, weighted likewise"`
	Collateral        string     `json:"collateralValue"`
	Debt              string     `json:"debtValue"`
	Borrowable        string     `json:"borrowableValue"`
	Warning           bool       `json:"warning" doc:"LTV at 80 % of the limit or above"`
	Unknown           string     `json:"unknown,omitempty" doc:"code that kept health from being computed, such as PRICE_STALE"`
	Positions         []Position `json:"positions" doc:"one for each pool"`

	Delay *LiquidationDelay `json:"liquidationDelay,omitempty" doc:"present while the health factor is below 1 and liquidation has to wait"`
}

// LiquidationDelay says why an unhealthy account cannot be liquidated yet.
type LiquidationDelay struct {
	Reason string    `json:"reason" enum:"deposit,outage" doc:"deposit: coins that Coffer holds would make the loan healthy; outage: the grace period after an outage, a halt or a pause"`
	Until  time.Time `json:"until" doc:"the latest end of the delay; it ends earlier if prices fall too far"`
}

// Position is an account's claims in one pool.
type Position struct {
	Pool             string  `json:"pool"`
	Symbol           string  `json:"symbol"`
	Decimals         uint8   `json:"decimals"`
	Supplied         string  `json:"supplied" doc:"balance with interest"`
	Collateral       string  `json:"collateral" doc:"the part that counts: final deposits"`
	Owed             string  `json:"owed" doc:"with interest"`
	SuppliedValue    string  `json:"suppliedValue"`
	OwedValue        string  `json:"owedValue"`
	LiquidationPrice string  `json:"liquidationPrice,omitempty" doc:"USD · 10⁸ at which liquidation begins, the others unmoved"`
	MaxBorrow        string  `json:"maxBorrow" doc:"most that Borrow would accept now; the fee comes out of it"`
	MaxWithdraw      string  `json:"maxWithdraw" doc:"most that Withdraw would accept now"`
	FullRepay        string  `json:"fullRepay,omitempty" doc:"repayment.amount: send this to owe nothing; the excess becomes supply"`
	SupplyAPY        string  `json:"supplyApy" doc:"RAY"`
	BorrowAPY        string  `json:"borrowApy" doc:"RAY"`
	Suspense         *Claims `json:"suspense,omitempty"`

	MaxBorrowLimit     string        `json:"maxBorrowLimit,omitempty" doc:"code with which more than maxBorrow is rejected"`
	MaxWithdrawLimit   string        `json:"maxWithdrawLimit,omitempty" doc:"code with which more than maxWithdraw is rejected"`
	MaxRepayFromSupply string        `json:"maxRepayFromSupply,omitempty" doc:"most that Repay from supply would repay now"`
	Repayment          *DepositQuote `json:"repayment,omitempty" doc:"what to send to the repay address to end the debt"`
	TopUp              *TopUp        `json:"topUp,omitempty" doc:"what to send to the supply address to restore the health factor; present below the target, for assets that the account supplies"`
}

// Claims is what an account may claim of one asset.
type Claims struct {
	Amount string `json:"amount"`
	Reason string `json:"reason" doc:"why it could not be credited"`

	TooSmall bool `json:"tooSmall,omitempty" doc:"a claim would be refused: too little would be left after the current network fee"`
}

// Address is one of ours with what a client needs to derive it itself.
type Address struct {
	Chain   string `json:"chain" doc:"word of the derivation path" example:"btc"`
	CAIP2   string `json:"caip2"`
	Purpose string `json:"purpose" enum:"supply,repay,vault"`
	Role    string `json:"role" doc:"role of the derivation path" example:"minter"`
	Address string `json:"address"`
	ICRC1   string `json:"icrc1,omitempty" doc:"on the Internet Computer the same account as principal and subaccount: the only form that its tokens know"`
	Taproot string `json:"taproot,omitempty" doc:"on Bitcoin another one for the same, P2TR: cheaper for the cluster to spend from. Both are credited for ever"`
	Key     string `json:"key" doc:"id of the master key"`
	Path    string `json:"path" doc:"CBOR in hex"`
}

// Pay is the address to show to whoever pays by hand.
func (a Address) Pay() string { return cmp.Or(a.Taproot, a.Address) }

// Account is one client.
type Account struct {
	Meta
	ID          string      `json:"id"`
	Controllers []string    `json:"controllers" doc:"CAIP-10"`
	NextNonce   uint64      `json:"nextNonce"`
	Opened      time.Time   `json:"opened"`
	LastActive  time.Time   `json:"lastActive"`
	Outflows    uint64      `json:"openOutflows"`
	PayoutList  *PayoutList `json:"payoutList,omitempty" doc:"absent: coins may go anywhere, and nothing is listed"`
	Loan        *Loan       `json:"loan,omitempty" doc:"terms of a simple loan, and how far it came"`
	Offers      []Offer     `json:"offers,omitempty" doc:"its open offers to repay with collateral, oldest first"`
	Health      Health      `json:"health"`
	Addresses   []Address   `json:"addresses,omitempty" doc:"absent until the first epoch with keys is in force"`
	Results     []Result    `json:"results" doc:"of its last requests"`
}

// PayoutList says where an account's coins may go, with what is pending.
type PayoutList struct {
	Required  bool       `json:"required" doc:"only listed addresses are paid"`
	Ends      *time.Time `json:"ends,omitempty" doc:"when that will no longer be required"`
	Addresses []Payee    `json:"addresses"`
}

// Payee is a listed address.
type Payee struct {
	To      string    `json:"to" doc:"CAIP-10"`
	From    time.Time `json:"from" doc:"from when it may be paid"`
	Pending bool      `json:"pending" doc:"that time is yet to come"`
}

// Loan is a simple loan: terms that one request fixed. Amounts are base units.
type Loan struct {
	Phase          string    `json:"phase" enum:"WAITING,GRANTED,OVER,RETURNED"`
	Status         string    `json:"status" doc:"status word"`
	Collateral     string    `json:"collateral" doc:"the least to be supplied"`
	CollateralPool string    `json:"collateralPool"`
	Missing        string    `json:"missing,omitempty" doc:"deposit.amount, unless it is 0"`
	Amount         string    `json:"amount"`
	Pool           string    `json:"pool"`
	To             string    `json:"to"`
	MaxFee         string    `json:"maxFee"`
	RefundTo       string    `json:"refundTo"`
	RefundMaxFee   string    `json:"refundMaxFee" doc:"most that giving back may cost, in the collateral's asset"`
	SignedLTV      uint64    `json:"signedLtvBps"`
	Until          time.Time `json:"until" doc:"end of the deposit window"`
	Outflow        uint64    `json:"outflow,omitempty" doc:"that pays the loan"`
	Waits          string    `json:"waits,omitempty" doc:"code that kept it from being granted or given back when last tried"`

	AutoReturn *AutoReturn   `json:"autoReturn,omitempty" doc:"what goes back once the debt is repaid; absent: the owner withdraws it"`
	Deposit    *DepositQuote `json:"deposit,omitempty" doc:"what to send to the supply address to have the loan granted"`
}

// Result is the remembered answer to a request.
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
	Status        string    `json:"status" doc:"status word"`
	Confirmations uint64    `json:"confirmations"`
	Required      uint64    `json:"requiredConfirmations"`
	Reason        string    `json:"reason,omitempty" doc:"why it is in suspense"`
	Shortfall     *Short    `json:"shortfall,omitempty" doc:"where it is too small to count"`
	Sweep         uint64    `json:"sweep,omitempty" doc:"outflow that carries it to the hot address"`
	Fee           string    `json:"fee,omitempty" doc:"what was deducted for moving it into the vault; amount is what was left"`
	MergedInto    string    `json:"mergedInto,omitempty" doc:"of a SMALL deposit: the deposit to the same address that its amount was added to"`
	Counted       time.Time `json:"counted"`
}

// History is a page of what happened to an account, newest first.
type History struct {
	Meta
	Since uint64       `json:"since" doc:"from this LogIndex on nothing is missing"`
	Rows  []HistoryRow `json:"rows"`
	Next  string       `json:"next,omitempty" doc:"cursor of the next page"`
}

// HistoryRow is one thing that happened.
type HistoryRow struct {
	LogIndex  uint64    `json:"logIndex"`
	Time      time.Time `json:"time"`
	Kind      string    `json:"kind" doc:"opened, supply, repay, suspense, deposit-seen, borrow, withdraw, claim, request, interest, accrued-interest, pending-payout, collateral-seized, opening-balance, or the name of another effect"`
	Pool      string    `json:"pool,omitempty"`
	Symbol    string    `json:"symbol,omitempty"`
	Decimals  uint8     `json:"decimals,omitempty"`
	Amount    string    `json:"amount,omitempty"`
	Price     string    `json:"price,omitempty" doc:"lower price at this LogIndex, USD · 10⁸ per whole token"`
	PriceHigh string    `json:"priceHigh,omitempty"`
	Fee       string    `json:"fee,omitempty" doc:"of a payout, once planned, and part of its amount; of a deposit, deducted before its amount"`
	Net       string    `json:"net,omitempty"`
	State     string    `json:"state,omitempty" doc:"that the payout came to"`
	Final     bool      `json:"final" doc:"coins or claims moved, and this row alone counts it: sum amount, fee and net over these rows"`
	Outflow   uint64    `json:"outflow,omitempty"`
	Inflow    string    `json:"inflow,omitempty"`
	TxID      string    `json:"txid,omitempty"`
	Request   string    `json:"request,omitempty"`
	Code      string    `json:"code,omitempty" doc:"what the request came to"`
	Limit     string    `json:"limit,omitempty" doc:"bound that refused it"`
	Found     string    `json:"found,omitempty" doc:"what was found against it"`
	Note      string    `json:"note,omitempty"`

	SuppliedChange string `json:"suppliedChange,omitempty" doc:"signed base units; over all rows they add up to the position's supplied"`
	OwedChange     string `json:"owedChange,omitempty" doc:"signed base units; over all rows they add up to the position's owed"`
	SuspenseChange string `json:"suspenseChange,omitempty" doc:"signed base units; over all rows they add up to the amount that is set aside"`
}

// Sighting is what this node alone saw.
type Sighting struct {
	Chain         string `json:"chain"`
	Address       string `json:"address"`
	Asset         string `json:"asset,omitempty"` // "" for an unlisted token
	Token         string `json:"token,omitempty"` // contract of an unlisted one
	TxID          string `json:"txid"`
	Amount        string `json:"amount"`
	Height        uint64 `json:"height,omitempty"` // 0: unconfirmed
	Status        string `json:"status"`
	Confirmations uint64 `json:"confirmations"`
	Required      uint64 `json:"requiredConfirmations"`
	Ignored       string `json:"ignored,omitempty" doc:"why it will never count"`
	Shortfall     *Short `json:"shortfall,omitempty" doc:"what is missing before it counts: send that to the same address"`

	FirstSeen time.Time `json:"firstSeen,omitzero" doc:"when this node recorded the transfer of an unlisted token"`
}

// Inflows is a page of them, newest first.
type Inflows struct {
	Meta
	Inflows []Inflow   `json:"inflows"`
	Next    string     `json:"next,omitempty" doc:"cursor of the next page"`
	Local   []Sighting `json:"local,omitempty"`
}

// AtRisk is one page of the accounts below health factor 1.
type AtRisk struct {
	Meta
	Accounts []AtRiskAccount `json:"accounts"`
	Next     string          `json:"next,omitempty" doc:"cursor of the next page"`
}

// AtRiskAccount is an account that was below health factor 1 when the ledger
// last looked, as it stands now. What it holds and owes: /v1/accounts/{id}.
type AtRiskAccount struct {
	ID                string    `json:"id"`
	HealthFactor      *string   `json:"healthFactor" doc:"WAD; null where it owes nothing any more or cannot be weighed"`
	HealthFactorShown *string   `json:"healthFactorShown" example:"0.97"`
	Collateral        string    `json:"collateralValue"`
	Debt              string    `json:"debtValue"`
	Since             time.Time `json:"since" doc:"when the ledger first found it there"`
	Code              string    `json:"code" doc:"OK, or why nobody may liquidate it now, such as GRACE or PRICE_SUSPECT"`
	BadDebt           string    `json:"badDebtValue,omitempty" doc:"USD · 10⁸ of debt that anybody may have written off now, by a Liquidate request that names a collateral pool in which the account has nothing to seize"`
}

// Proof is an account's place under a certified root, for coffer verify-proof.
type Proof struct {
	Meta
	Account    string `json:"account"`
	RootHeight uint64 `json:"rootHeight" doc:"LogIndex whose state is proven"`
	Height     uint64 `json:"height" doc:"LogIndex of the certified head that names the root"`
	Head       string `json:"head"`
	Proof      string `json:"proof" doc:"canonical CBOR in hex: members since genesis, certificate, account, path, sums"`
}

// Activities is a page of what an account did and what was done to it, newest
// first.
type Activities struct {
	Meta
	Since      uint64     `json:"since" doc:"from this LogIndex on nothing is missing; of what is older, deposits and payouts are shown as far as the ledger keeps them, and the rest is in the history. 0: this node's memory cannot be read now"`
	Activities []Activity `json:"activities"`
	Next       string     `json:"next,omitempty" doc:"cursor of the next page"`
	Local      []Activity `json:"local,omitempty" doc:"deposits that this node alone saw; first page"`
}

// Activity is one operation with the word for how far it came.
type Activity struct {
	ID            string    `json:"id" doc:"stable name: its kind of thing and that one's id" example:"outflow:17"`
	Kind          string    `json:"kind" enum:"supply,repay,borrow,withdraw,claim,repay-from-supply,liquidated,liquidates,loan,other,repay-with-collateral,fill-offer,suspense-applied"`
	Status        string    `json:"status" enum:"action_required,processing,confirming,active,completed,failed,expired" doc:"status word"`
	State         string    `json:"state,omitempty" doc:"of the ledger's state machine, where it has one"`
	Paid          bool      `json:"paid" doc:"the payout that belongs to it is with its payee, finally"`
	Time          time.Time `json:"time" doc:"when it began"`
	LogIndex      uint64    `json:"logIndex,omitempty" doc:"that did it, where it was done at once"`
	Pool          string    `json:"pool,omitempty"`
	Symbol        string    `json:"symbol,omitempty"`
	Decimals      uint8     `json:"decimals,omitempty"`
	Amount        string    `json:"amount" doc:"base units"`
	Confirmations uint64    `json:"confirmations"`
	Required      uint64    `json:"requiredConfirmations" doc:"0: nothing on a chain"`
	Shortfall     *Short    `json:"shortfall,omitempty" doc:"what is missing where it is too small"`
	Reason        string    `json:"reason,omitempty" doc:"code that keeps it from going on"`
	Detail        string    `json:"detail,omitempty" doc:"what to do, where something is to be done"`
	Inflow        string    `json:"inflow,omitempty"`
	Outflow       uint64    `json:"outflow,omitempty"`
	Liquidation   uint64    `json:"liquidation,omitempty"`
	TxID          string    `json:"txid,omitempty"`
}
