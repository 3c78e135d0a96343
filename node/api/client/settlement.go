package client

// Settlement is what guardians paid to depositors with one order.
type Settlement struct {
	TxID     string         `json:"txid" doc:"The ID of the order's Bitcoin transaction." maxLength:"64"`
	Payments []Compensation `json:"payments" doc:"The payments, in ascending order of accounts." maxItems:"500"`
	Prices   []ClosingPrice `json:"prices,omitempty" doc:"The prices at which the guardians valued the claims, in ascending order of assets. Other assets count at their last oracle price." maxItems:"256"`
}

// Compensation is a payment of the guardians for one account's claim.
type Compensation struct {
	Account string `json:"account" doc:"The account's ID."`
	Sats    uint64 `json:"sats" doc:"The payment, in satoshis."`
}

// ClosingPrice is an asset's price in the guardians' last copy of the ledger.
type ClosingPrice struct {
	Asset string `json:"asset" doc:"The asset's ID."`
	Price string `json:"price" doc:"The price of one whole token, in USD with 8 decimals."`
}
