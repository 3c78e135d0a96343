package ledger

import (
	"strconv"
	"strings"
)

// DepositTransaction returns the transaction of a deposit as wallets and explorers show it.
// A deposit's id is TRANSACTION:POSITION, SIGNATURE/ACCOUNT or LEDGER/BLOCK. The id of an ether
// deposit, ADDRESS@HEIGHT, names no transaction and is returned unchanged.
func DepositTransaction(id string) string {
	before, after, _ := strings.Cut(id, "/")
	if _, err := strconv.ParseUint(after, 10, 64); err == nil {
		return after
	}
	transaction, _, _ := strings.Cut(before, ":")
	return transaction
}
