package icpnode

import (
	"math/big"

	"github.com/coffer-network/coffer/ledger/address"
)

// StrangerAct is something that anybody can do to another's account for the price of one fee.
type StrangerAct int

// The acts of [Node.AsStranger].
const (
	// Transfer pays the account. The stranger names no fee, so a token's block has it outside the transaction.
	Transfer StrangerAct = iota
	// TransferFrom pays the account under an ICRC-2 allowance, so the block also has a spender.
	TransferFrom
	// Approve makes the account the spender of an ICRC-2 allowance, and pays it nothing.
	Approve
)

var (
	stranger = address.ICPAccountOf([]byte("a stranger"), [32]byte{})
	spender  = address.ICPAccountOf([]byte{}, [32]byte{1}) // The empty principal is valid.
)

// AsStranger adds the block of an act on an account, after one that mints its cost. The amount may be zero.
func (n *Node) AsStranger(ledger string, act StrangerAct, account string, units uint64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	b, err := n.ledger(ledger)
	if err != nil {
		return err
	}
	e := entry{Op: opMove, From: stranger, Amount: new(big.Int).SetUint64(units), Fee: b.fee, UnnamedFee: true}
	if e.To, err = address.ParseICPAccount(account); err != nil {
		return err
	}
	switch act {
	case TransferFrom:
		e.Spender = &spender
	case Approve:
		to := e.To
		e.Op, e.Spender, e.To, e.Allowance, e.Amount = opApprove, &to, address.ICPAccount{}, e.Amount, new(big.Int)
	}
	if _, err = b.add(entry{Op: opMint, To: stranger, Amount: new(big.Int).Add(e.Amount, e.Fee)}, n.now().Add(b.on.ahead)); err == nil {
		_, err = b.add(e, n.now().Add(b.on.ahead))
	}
	return err
}

// Form is a format that blocks could have after an upgrade of their ledger canister.
type Form int

// The forms of [Node.SetForm].
const (
	Plain        Form = iota
	NewFields         // The transaction has further fields, and on the ICP ledger a repeated one.
	NewOperation      // The transaction is nested in an operation of an unknown type.
	LargeValues       // A token's block has an amount of 256 bits, a time of 65 bits and a text as its memo.
)

// SetForm sets the form of the blocks that a ledger adds from now on.
func (n *Node) SetForm(ledger string, form Form) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	b, err := n.ledger(ledger)
	if err == nil {
		b.form = form
	}
	return err
}
