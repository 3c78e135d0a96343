package chains

import "math/big"

// TokenBalance is what the contract of an unlisted token reports about one holder. Anybody can deploy such a
// contract, so none of it can be trusted.
type TokenBalance struct {
	Units    *big.Int // nil if the contract reports no balance
	Symbol   string   // any bytes; empty if the contract reports none
	Decimals *uint8   // nil if the contract reports none
}
