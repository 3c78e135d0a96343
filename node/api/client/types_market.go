package client

import "time"

// Price is what an asset is worth, USD · 10⁸ per whole token.
type Price struct {
	Low     string    `json:"low" doc:"what collateral is worth"`
	High    string    `json:"high" doc:"what debt weighs"`
	Closed  time.Time `json:"closed"`
	Age     uint64    `json:"ageSeconds"`
	Stale   bool      `json:"stale" doc:"too old to borrow on, or to withdraw with debt"`
	Suspect bool      `json:"suspect" doc:"jumped in one round and is not confirmed: gates take the worse of old and new, nothing is liquidated on it"`

	Round        uint64     `json:"round"`
	Reporters    []string   `json:"reporters" doc:"members whose reports the round closed on"`
	SuspectSince *time.Time `json:"suspectSince,omitempty"`
	TWAP         string     `json:"twap,omitempty" doc:"time-weighted average of the 30 minutes before the round closed; absent in the first"`
	FromTWAP     *uint64    `json:"fromTwapBps,omitempty" doc:"distance of low or high, whichever is farther, from the average"`
	AlertSince   *time.Time `json:"alertSince,omitempty" doc:"since when that is above the parameter; a warning, nothing is refused for it"`
}

// FeeQuote is what a payout costs now, taken from the amount.
type FeeQuote struct {
	Fee       string `json:"fee"`
	Suggested string `json:"suggestedMaxFee" doc:"room for the rate to rise"`
	Age       uint64 `json:"ageSeconds" doc:"of the fee rate"`
	Unknown   string `json:"unknown,omitempty" doc:"why there is no quote"`
}

// Pool is the lending book of one asset.
type Pool struct {
	ID            string `json:"id"`
	Symbol        string `json:"symbol"`
	Decimals      uint8  `json:"decimals"`
	Chain         string `json:"chain"`
	Cash          string `json:"cash"`
	Reserved      string `json:"reserved"`
	Supplied      string `json:"supplied"`
	Borrowed      string `json:"borrowed"`
	Deficit       string `json:"deficit"`
	Utilisation   string `json:"utilisation" doc:"RAY"`
	SupplyRate    string `json:"supplyRate" doc:"per year, RAY"`
	BorrowRate    string `json:"borrowRate" doc:"per year, RAY"`
	SupplyAPY     string `json:"supplyApy" doc:"with interest on interest, RAY"`
	BorrowAPY     string `json:"borrowApy" doc:"with interest on interest, RAY"`
	LTV           uint64 `json:"ltvBps"`
	LT            uint64 `json:"liquidationThresholdBps"`
	Bonus         uint64 `json:"liquidationBonusBps"`
	OwnBonus      uint64 `json:"bonusBps" doc:"what a liquidator gets beyond the debt he repays: 500 is 5 % of its value"`
	ReserveFactor uint64 `json:"reserveFactorBps"`
	SupplyCap     string `json:"supplyCap" doc:"0: none"`
	BorrowCap     string `json:"borrowCap" doc:"0: none"`
	MinSupply     string `json:"minSupply"`
	MinDeposit    string `json:"minDeposit" doc:"smallest first deposit that is credited even if network fees double: it covers minSupply and depositFee, and is large enough to be moved into the vault"`
	DepositFee    string `json:"depositFee,omitempty" doc:"what is expected to be deducted from a deposit to a new address, for moving it into the vault; absent without a current fee rate and prices"`

	MinDepositUntil *time.Time `json:"minDepositValidUntil,omitempty" doc:"minDeposit holds for a transfer that is sent by then; absent: the network fee is unknown now, and minDeposit leaves it out"`

	MinBorrow     string   `json:"minBorrow"`
	MinWithdraw   string   `json:"minWithdraw"`
	Active        bool     `json:"active"`
	Paused        bool     `json:"paused"`
	Frozen        bool     `json:"frozen"`
	BorrowEnabled bool     `json:"borrowEnabled"`
	Price         *Price   `json:"price" doc:"null before the first round"`
	PayoutFee     FeeQuote `json:"payoutFee"`
	SupplyRoom    *string  `json:"supplyHeadroom,omitempty" doc:"what the supply cap leaves; absent: no cap"`
	BorrowRoom    *string  `json:"borrowHeadroom,omitempty" doc:"what the borrow cap leaves; absent: no cap"`
	Blocks        []Block  `json:"blocks" doc:"what nobody can do now, and why"`
	Queued        uint64   `json:"queuedPayouts" doc:"payouts of this asset not planned yet"`
	QueuedAmount  string   `json:"queuedAmount"`
	Covers        string   `json:"covers" doc:"what treasury, insurance accounts and bonds pay of a loss before any depositor does"`
	CoverBps      uint64   `json:"coverBps" doc:"that as a part of what depositors have"`
	ClearingRate  string   `json:"clearingRate" doc:"borrow rate at 100 % utilisation, per year, RAY: what repayments are drawn by when nothing is left"`
}

// Block is an operation that the pool refuses to everybody now.
type Block struct {
	Operation string `json:"operation" enum:"supply,withdraw,borrow"`
	Code      string `json:"code" doc:"that it would be refused with; for supply, the reason of suspense"`
	Limit     string `json:"limit,omitempty"`
	Found     string `json:"found,omitempty"`
}

// PoolFigures are a pool before or after an action. RAY.
type PoolFigures struct {
	Pool        string `json:"pool"`
	Cash        string `json:"cash"`
	Utilisation string `json:"utilisation"`
	SupplyRate  string `json:"supplyRate"`
	BorrowRate  string `json:"borrowRate"`
	SupplyAPY   string `json:"supplyApy"`
	BorrowAPY   string `json:"borrowApy"`
}

// PoolHistory is how a pool's figures moved, oldest first.
type PoolHistory struct {
	Meta
	Since  uint64      `json:"since" doc:"LogIndex from which on this node remembers: what is older has no rows"`
	Points []PoolPoint `json:"points" doc:"the first of each step"`
}

// PoolPoint is a pool at one moment.
type PoolPoint struct {
	Time        time.Time `json:"time"`
	LogIndex    uint64    `json:"logIndex"`
	SupplyAPY   string    `json:"supplyApy" doc:"with interest on interest, RAY"`
	BorrowAPY   string    `json:"borrowApy" doc:"with interest on interest, RAY"`
	SupplyIndex string    `json:"supplyIndex" doc:"what a deposit of 1 at the beginning has grown to, RAY"`
	BorrowIndex string    `json:"borrowIndex" doc:"what a debt of 1 at the beginning has grown to, RAY"`
	Utilisation string    `json:"utilisation" doc:"RAY"`
	Price       string    `json:"price,omitempty" doc:"lower price, USD · 10⁸ per whole token; absent before the first round"`
	PriceHigh   string    `json:"priceHigh,omitempty"`
}

// Pools are all of them.
type Pools struct {
	Meta
	Pools []Pool `json:"pools"`
}

// PoolDetail is one of them.
type PoolDetail struct {
	Meta
	Pool
}

// Asset is what is listed.
type Asset struct {
	ID       string `json:"id"`
	Symbol   string `json:"symbol"`
	Decimals uint8  `json:"decimals"`
	Chain    string `json:"chain"`
	CAIP2    string `json:"caip2"`
	Token    string `json:"token,omitempty"`
	Pool     bool   `json:"pool" doc:"whether it can be supplied and borrowed"`
	Stable   bool   `json:"stable" doc:"a dollar coin: as collateral worth 1 USD at most"`
	Price    *Price `json:"price"`
}

// Assets are all of them.
type Assets struct {
	Meta
	Assets []Asset `json:"assets"`
}
