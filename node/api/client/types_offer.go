package client

import "time"

// Offer is a borrower's open offer to sell collateral for the repayment of debt.
type Offer struct {
	ID             uint64     `json:"id" doc:"The offer's number, which is the log index of the request that placed it."`
	Account        string     `json:"account" doc:"The ID of the borrower's account."`
	Pool           string     `json:"pool" doc:"The ID of the pool whose debt is repaid."`
	CollateralPool string     `json:"collateralPool" doc:"The ID of the pool whose collateral is sold."`
	Amount         string     `json:"amount,omitempty" doc:"The debt that fills can still repay, in base units. Absent if there is no limit."`
	DiscountBps    uint64     `json:"discountBps" doc:"The discount on the collateral's oracle price, in basis points: 100 is 1%."`
	MinPrice       string     `json:"minPrice" doc:"The lowest salePrice at which the offer can be filled. 0 means no limit."`
	Trigger        string     `json:"triggerHealthFactor,omitempty" doc:"A standing offer can be filled only below this health factor. It has two decimals." example:"1.15"`
	Target         string     `json:"targetHealthFactor,omitempty" doc:"A standing offer sells only enough to restore this health factor. It has two decimals." example:"1.40"`
	Expires        time.Time  `json:"expires" doc:"The ledger time at which the offer expires."`
	Opens          *time.Time `json:"opens,omitempty" doc:"The ledger time until which the account's payout list delays the offer. Absent if there is no delay."`

	Code         string `json:"code" doc:"OK if the offer can be filled now. Otherwise, the code with which a fill would be rejected."`
	Detail       string `json:"detail,omitempty" doc:"Why the offer cannot be filled now."`
	SalePrice    string `json:"salePrice,omitempty" doc:"The debt that one whole coin of collateral repays now, after the discount, in base units. Absent while prices are unreliable."`
	HealthFactor string `json:"healthFactor,omitempty" doc:"The borrower's current health factor, as a WAD (18 decimals). Absent while prices are unreliable."`

	Repaid            string `json:"repaid,omitempty" doc:"The debt that the largest possible fill would repay, in base units. Present only if code is OK."`
	Sold              string `json:"sold,omitempty" doc:"The collateral that the largest possible fill would sell, in base units."`
	RepaidValue       string `json:"repaidValue,omitempty" doc:"The value of repaid, in USD with 8 decimals."`
	SoldValue         string `json:"soldValue,omitempty" doc:"The value of sold, in USD with 8 decimals."`
	HealthFactorAfter string `json:"healthFactorAfter,omitempty" doc:"The borrower's health factor after the largest possible fill, as a WAD (18 decimals). Absent if no debt would remain."`
}

// Offers is a page of the offers that can be filled now.
type Offers struct {
	Meta
	Offers []Offer `json:"offers" doc:"The offers, ordered by account. A page can be empty even though next is set."`
	Next   string  `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
}
