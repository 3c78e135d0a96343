package client

import "time"

// Price is an asset's oracle price, in USD · 10⁸ per whole token.
type Price struct {
	Low     string    `json:"low" doc:"The price at which collateral is valued, in USD with 8 decimals."`
	High    string    `json:"high" doc:"The price at which debt is valued, in USD with 8 decimals."`
	Closed  time.Time `json:"closed" doc:"The time at which the price round closed."`
	Age     uint64    `json:"ageSeconds"`
	Stale   bool      `json:"stale" doc:"True if the price is too old for borrowing, or for withdrawing from an account that has debt."`
	Suspect bool      `json:"suspect" doc:"True if the price moved sharply in one round and is not confirmed yet. Borrowing and withdrawing then use the less favorable of the old and new prices, and the price cannot trigger a liquidation."`

	Round        uint64     `json:"round"`
	Reporters    []string   `json:"reporters" doc:"The members whose reports determined the price."`
	SuspectSince *time.Time `json:"suspectSince,omitempty"`
	TWAP         string     `json:"twap,omitempty" doc:"The time-weighted average price over the 30 minutes before the round closed, in USD with 8 decimals. Absent in the first round."`
	FromTWAP     *uint64    `json:"fromTwapBps,omitempty" doc:"The distance of low or high from twap, whichever is greater, in basis points."`
	AlertSince   *time.Time `json:"alertSince,omitempty" doc:"The time since which fromTwapBps has exceeded the alert threshold. This is only a warning, and causes no rejections."`
}

// FeeQuote is the current fee of a payout, which is deducted from its amount.
type FeeQuote struct {
	Fee       string `json:"fee"`
	Suggested string `json:"suggestedMaxFee" doc:"The suggested maximum fee, in base units. It allows for the fee rate to rise."`
	Age       uint64 `json:"ageSeconds" doc:"The age of the fee rate, in seconds."`
	Unknown   string `json:"unknown,omitempty" doc:"The code that says why no quote is available."`
}

// Pool is the supply and debt of one asset, with its rates and limits.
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
	Utilisation   string `json:"utilisation" doc:"The pool's utilization, as a RAY (27 decimals)."`
	SupplyRate    string `json:"supplyRate" doc:"The supply APR, as a RAY (27 decimals)."`
	BorrowRate    string `json:"borrowRate" doc:"The borrow APR, as a RAY (27 decimals)."`
	SupplyAPY     string `json:"supplyApy" doc:"The supply APY, as a RAY (27 decimals)."`
	BorrowAPY     string `json:"borrowApy" doc:"The borrow APY, as a RAY (27 decimals)."`
	LTV           uint64 `json:"ltvBps"`
	LT            uint64 `json:"liquidationThresholdBps"`
	Bonus         uint64 `json:"liquidationBonusBps"`
	OwnBonus      uint64 `json:"bonusBps" doc:"The liquidation bonus, in basis points of the repaid debt's value: 500 is 5%."`
	ReserveFactor uint64 `json:"reserveFactorBps"`
	SupplyCap     string `json:"supplyCap" doc:"The maximum total supply, in base units. 0 means no cap."`
	BorrowCap     string `json:"borrowCap" doc:"The maximum total debt, in base units. 0 means no cap."`
	MinSupply     string `json:"minSupply"`
	MinDeposit    string `json:"minDeposit" doc:"The smallest first deposit that is credited even if network fees double, in base units. It covers minSupply and depositFee, and is large enough to be moved to the vault."`
	DepositFee    string `json:"depositFee,omitempty" doc:"The expected fee for moving a deposit from a new address to the vault, in base units. It is deducted from the deposit. Absent without a current fee rate and prices."`

	MinDepositUntil *time.Time `json:"minDepositValidUntil,omitempty" doc:"minDeposit is valid for a transfer sent by this time. If it is absent, the network fee is unknown and minDeposit does not include it."`

	MaxDeposit string `json:"maxDeposit,omitempty" doc:"The largest deposit that fits under the supply cap and the cover limit, in base units. It allows for a day of interest, but not for other deposits or a change in prices. A larger deposit may be suspended in full. Absent if neither limit applies."`

	MinBorrow     string   `json:"minBorrow"`
	MinWithdraw   string   `json:"minWithdraw"`
	Active        bool     `json:"active"`
	Paused        bool     `json:"paused"`
	Frozen        bool     `json:"frozen"`
	BorrowEnabled bool     `json:"borrowEnabled"`
	Price         *Price   `json:"price" doc:"The current price, or null before the first price round."`
	PayoutFee     FeeQuote `json:"payoutFee"`
	SupplyRoom    *string  `json:"supplyHeadroom,omitempty" doc:"The amount that can still be supplied under the supply cap, in base units. Absent if there is no cap."`
	BorrowRoom    *string  `json:"borrowHeadroom,omitempty" doc:"The amount that can still be borrowed under the borrow cap, in base units. Absent if there is no cap."`
	Blocks        []Block  `json:"blocks" doc:"The operations that are currently blocked for all accounts, with the reasons."`
	Queued        uint64   `json:"queuedPayouts" doc:"The number of payouts of this asset that have no planned transaction yet."`
	QueuedAmount  string   `json:"queuedAmount"`
	Covers        string   `json:"covers" doc:"The first-loss cover: the loss that the treasury, insurance accounts and bonds absorb ahead of depositors, in base units."`
	CoverBps      uint64   `json:"coverBps" doc:"The first-loss cover, in basis points of deposits."`
	ClearingRate  string   `json:"clearingRate" doc:"The borrow APR at 100% utilization, as a RAY (27 decimals). This rate encourages repayment when the pool has no liquidity left."`

	RateModel *RateModel `json:"rateModel,omitempty" doc:"The parameters that determine the borrow APR from the utilization."`

	PricedAs string `json:"pricedAs,omitempty" doc:"The symbol whose price the asset has, if it is not its own."`

	ThresholdCut *ThresholdCut `json:"thresholdCut,omitempty" doc:"Present while a passed vote is due to lower the liquidation threshold."`
}

// RateModel describes a pool's borrow APR as two straight lines that meet at the optimal utilization.
type RateModel struct {
	Base    uint64 `json:"baseRateBps" doc:"The borrow APR at 0% utilization, in basis points."`
	Optimal uint64 `json:"optimalUtilisationBps" doc:"The utilization at which the second slope begins, in basis points."`
	Slope1  uint64 `json:"slope1Bps" doc:"The increase of the borrow APR from 0% to the optimal utilization, in basis points."`
	Slope2  uint64 `json:"slope2Bps" doc:"The increase of the borrow APR from the optimal utilization to 100%, in basis points."`
}

// Block is an operation that the pool currently rejects for all accounts.
type Block struct {
	Operation string `json:"operation" enum:"supply,withdraw,borrow"`
	Code      string `json:"code" doc:"The code with which the operation would be rejected. For supply, it is the reason for which a deposit would be suspended."`
	Limit     string `json:"limit,omitempty"`
	Found     string `json:"found,omitempty"`
}

// PoolFigures are a pool's figures before or after an action, as RAYs (27 decimals).
type PoolFigures struct {
	Pool        string `json:"pool"`
	Cash        string `json:"cash"`
	Utilisation string `json:"utilisation"`
	SupplyRate  string `json:"supplyRate"`
	BorrowRate  string `json:"borrowRate"`
	SupplyAPY   string `json:"supplyApy"`
	BorrowAPY   string `json:"borrowApy"`
}

// PoolHistory is a time series of a pool's figures, oldest first.
type PoolHistory struct {
	Meta
	Since  uint64      `json:"since" doc:"The log index at which this node's history begins. There are no points before it."`
	Points []PoolPoint `json:"points" doc:"The first recorded point of each interval, oldest first."`
}

// PoolPoint is a pool at one moment.
type PoolPoint struct {
	Time        time.Time `json:"time"`
	LogIndex    uint64    `json:"logIndex"`
	SupplyAPY   string    `json:"supplyApy" doc:"The supply APY, as a RAY (27 decimals)."`
	BorrowAPY   string    `json:"borrowApy" doc:"The borrow APY, as a RAY (27 decimals)."`
	SupplyIndex string    `json:"supplyIndex" doc:"The value to which a deposit of 1 has grown since the pool was created, as a RAY (27 decimals)."`
	BorrowIndex string    `json:"borrowIndex" doc:"The value to which a debt of 1 has grown since the pool was created, as a RAY (27 decimals)."`
	Utilisation string    `json:"utilisation" doc:"The pool's utilization, as a RAY (27 decimals)."`
	Price       string    `json:"price,omitempty" doc:"The lower price of one whole coin, in USD with 8 decimals. Absent before the first price round."`
	PriceHigh   string    `json:"priceHigh,omitempty"`
}

// Pools lists all pools.
type Pools struct {
	Meta
	Pools []Pool `json:"pools"`
}

// PoolDetail is the response for one pool.
type PoolDetail struct {
	Meta
	Pool
}

// Asset is a listed asset.
type Asset struct {
	ID       string `json:"id"`
	Symbol   string `json:"symbol"`
	Decimals uint8  `json:"decimals"`
	Chain    string `json:"chain"`
	CAIP2    string `json:"caip2"`
	Token    string `json:"token,omitempty"`
	Pool     bool   `json:"pool" doc:"True if the asset has a pool, so that it can be supplied and borrowed."`
	Stable   bool   `json:"stable" doc:"True for a US dollar stablecoin. As collateral, it is valued at no more than $1."`
	Price    *Price `json:"price"`

	PricedAs string `json:"pricedAs,omitempty" doc:"The symbol whose price the asset has, if it is not its own. A bridged token keeps that price even if its bridge fails."`
}

// Assets lists all assets.
type Assets struct {
	Meta
	Assets []Asset `json:"assets"`
}
