package core

import "github.com/coffer-network/coffer/ledger/fixed"

// TokenReturn is the content of an outflow that sends an unlisted ERC-20 token from an account's address. Such an
// outflow belongs to no pool. It is internal, has the network's native coin as its asset, and has no amount.
type TokenReturn struct {
	Account AccountID    `cbor:"1,keyasint"`
	Token   string       `cbor:"2,keyasint"`
	Units   fixed.Int    `cbor:"3,keyasint"` // base units of the token
	FeePool string       `cbor:"4,keyasint"`
	Fee     fixed.Int    `cbor:"5,keyasint"` // what the account has paid from its supply in FeePool
	Result  ReturnResult `cbor:"6,keyasint"` // empty while it is open
}

// ReturnResult says how a return has ended.
type ReturnResult string

// The results of a return.
const (
	ReturnSent        ReturnResult = "sent"        // the token reported the transfer
	ReturnUnconfirmed ReturnResult = "unconfirmed" // the call succeeded, but the token did not report this transfer
	ReturnReverted    ReturnResult = "reverted"    // the token rejected the call or used up its gas
	ReturnCancelled   ReturnResult = "cancelled"   // it was not mined in time
)
