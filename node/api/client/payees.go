package client

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// ErrDoubtfulPayee is returned instead of a signature if a request pays an address that perhaps
// nobody controls, and AllowDoubtfulPayee was not called for it.
var ErrDoubtfulPayee = errors.New("the destination address needs your explicit confirmation")

// PayeeWarnings holds warnings about a request's payees that the user should read before signing.
type PayeeWarnings struct {
	PayeeDoubt  string `json:"payeeDoubt,omitempty" doc:"A warning that coins sent to a destination address may be lost. If it is present, the request is accepted only with allowDoubtfulPayee."`
	PayeeNotice string `json:"payeeNotice,omitempty" doc:"A notice that a payout cannot carry a memo. Present if a destination is on a chain where exchanges may require one. A rendered message also has it if a payment link without a chain ID is paid outside Ethereum."`
}

// WarningsOf returns the warnings about a command's payees. It asks no node.
func WarningsOf(cmd *address.Command) PayeeWarnings {
	var w PayeeWarnings
	var doubts []string
	for _, to := range cmd.Payees() {
		if doubt := doubtOf(to); doubt != "" {
			doubts = append(doubts, doubt)
		}
		if to.MayNeedMemo() {
			w.PayeeNotice = typed.NoMemo
		}
	}
	w.PayeeDoubt = strings.Join(doubts, ". ")
	return w
}

// LinkWarning returns a warning if a command pays an ethereum: link without a chain ID on another network than
// Ethereum. destinations are the texts from which the command was prepared.
func (c *Client) LinkWarning(cmd *address.Command, destinations ...string) string {
	ethereum := "eip155:1"
	if pin := c.Pin(); pin != nil {
		ethereum = cmp.Or(pin.Chains[address.ChainETH], ethereum)
	}
	return typed.LinkWarning(ethereum, cmd.Payees(), destinations...)
}

func doubtOf(to address.CAIP10) string {
	if doubt := to.Control().Doubt; doubt != "" {
		return "The address " + to.Address + " is " + doubt
	}
	return ""
}

// AllowDoubtfulPayee records the user's consent to paying an address that only a program can
// control, such as a multisig vault on Solana or a canister. It applies to every request that
// this client signs afterwards. An address that is known to lose coins is refused regardless.
func (c *Client) AllowDoubtfulPayee(to address.CAIP10) { c.allowedPayees.Store(to, true) }

// consent reports whether a command has doubtful payees, and fails unless all are allowed.
func (c *Client) consent(cmd *address.Command) (given bool, err error) {
	for _, to := range cmd.Payees() {
		doubt := doubtOf(to)
		if _, allowed := c.allowedPayees.Load(to); doubt != "" && !allowed {
			return false, fmt.Errorf("%w. %s", ErrDoubtfulPayee, doubt)
		}
		given = given || doubt != ""
	}
	return given, nil
}
