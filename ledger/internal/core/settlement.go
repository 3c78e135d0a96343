package core

import (
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// MaxCompensations is the most payments in one order of the guardians. They take 25 kB of a log entry.
	MaxCompensations = 500
	// maxSettlementPrices is far above the number of assets that a cluster can list.
	maxSettlementPrices = 256
	allSats             = 21_000_000 * 100_000_000
)

// Settlement records the payments that guardians made to depositors with one order.
type Settlement struct {
	TxID     string         `cbor:"1,keyasint"` // of the order's Bitcoin transaction, in lowercase hex
	Payments []Compensation `cbor:"2,keyasint"` // ascending by account
	// Prices are those at which the guardians valued the claims, ascending by asset. An asset that
	// is not among them counts at the ledger's last price.
	Prices []ClosingPrice `cbor:"3,keyasint,omitempty"`
}

// Compensation is a payment of the guardians for one account's claim.
type Compensation struct {
	Account AccountID `cbor:"1,keyasint"`
	Sats    uint64    `cbor:"2,keyasint"`
}

// ClosingPrice is an asset's price in the guardians' last copy of the ledger.
type ClosingPrice struct {
	Asset string    `cbor:"1,keyasint"`
	Price fixed.Int `cbor:"2,keyasint"` // USD · 10⁸ per whole token
}

// Check returns an error unless the settlement is complete and in its only encoding.
func (o Settlement) Check() error {
	switch {
	case !isLowerHex(o.TxID, 32):
		return errors.New("the transaction ID must be 64 lowercase hex digits")
	case len(o.Payments) == 0 || len(o.Payments) > MaxCompensations:
		return fmt.Errorf("the order has %d payments to accounts, but must have 1 to %d", len(o.Payments), MaxCompensations)
	case len(o.Prices) > maxSettlementPrices:
		return fmt.Errorf("the order has %d prices, but the limit is %d", len(o.Prices), maxSettlementPrices)
	}
	for i, p := range o.Payments {
		if !isLowerHex(p.Account, 16) || i > 0 && o.Payments[i-1].Account >= p.Account || p.Sats == 0 || p.Sats > allSats {
			return fmt.Errorf("payment %d has an invalid amount, or its account is invalid, repeated or out of order", i+1)
		}
	}
	for i, p := range o.Prices {
		if len(p.Asset) > MaxTextInFacts || i > 0 && o.Prices[i-1].Asset >= p.Asset || p.Price.IsZero() {
			return fmt.Errorf("price %d is zero, or its asset is invalid, repeated or out of order", i+1)
		}
	}
	return nil
}

func isLowerHex(text string, size int) bool {
	b, err := hex.DecodeString(text)
	return err == nil && len(b) == size && hex.EncodeToString(b) == text
}
