package client

import "time"

// Offer is a borrower's open offer to sell collateral for the repayment of debt.
type Offer struct {
	ID             uint64     `json:"id" doc:"number of the offer: the LogIndex of the request that placed it"`
	Account        string     `json:"account" doc:"id of the borrower's account"`
	Pool           string     `json:"pool" doc:"id of the pool whose debt is repaid"`
	CollateralPool string     `json:"collateralPool" doc:"id of the pool whose supply is sold"`
	Amount         string     `json:"amount,omitempty" doc:"debt that fills may still repay, base units; absent: no limit"`
	DiscountBps    uint64     `json:"discountBps" doc:"off the oracle price of the collateral: 100 is 1 %"`
	MinPrice       string     `json:"minPrice" doc:"lowest salePrice at which the offer sells; 0: no limit"`
	Trigger        string     `json:"triggerHealthFactor,omitempty" doc:"a standing offer sells only below this health factor; two decimals" example:"1.15"`
	Target         string     `json:"targetHealthFactor,omitempty" doc:"a standing offer sells only enough to restore this health factor; two decimals" example:"1.40"`
	Expires        time.Time  `json:"expires" doc:"ledger time at which the offer ends"`
	Opens          *time.Time `json:"opens,omitempty" doc:"ledger time until which the account's payout list delays the offer; absent: no delay"`

	Code         string `json:"code" doc:"OK if the offer can be filled now, and otherwise the rejection that a fill would get"`
	Detail       string `json:"detail,omitempty" doc:"why the offer cannot be filled now, in words"`
	SalePrice    string `json:"salePrice,omitempty" doc:"debt that one whole coin of the collateral repays now, after the discount, base units; absent while prices are unreliable"`
	HealthFactor string `json:"healthFactor,omitempty" doc:"of the borrower now, WAD; absent while prices are unreliable"`

	Repaid            string `json:"repaid,omitempty" doc:"debt that the largest possible fill would repay, base units; only with code OK"`
	Sold              string `json:"sold,omitempty" doc:"collateral that this fill would sell, base units"`
	RepaidValue       string `json:"repaidValue,omitempty" doc:"value of repaid, USD with 8 decimals"`
	SoldValue         string `json:"soldValue,omitempty" doc:"value of sold, USD with 8 decimals"`
	HealthFactorAfter string `json:"healthFactorAfter,omitempty" doc:"of the borrower after this fill, WAD; absent if no debt would be left"`
}

// Offers is a page of the offers that can be filled now.
type Offers struct {
	Meta
	Offers []Offer `json:"offers" doc:"ordered by account; a page may be empty although next is set"`
	Next   string  `json:"next,omitempty" doc:"cursor of the following page; absent on the last"`
}
