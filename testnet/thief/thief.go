// Package thief simulates a theft of Bitcoin by m colluding operators, for tests on test networks.
// [Conspire] reconstructs the cluster's first key from their key shares, and [Thieves] spend the
// funds in custody with it.
package thief

import (
	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/internal/thief"
)

// Operator names a member and the data directory of its node.
type Operator = thief.Operator

// Thieves hold the cluster's private key.
type Thieves struct{ thieves thief.Thieves }

// Conspire combines the active key shares of some operators. Their nodes must have stopped.
func Conspire(operators []Operator, passphrase []byte) (*Thieves, error) {
	t, err := thief.Conspire(operators, passphrase)
	if err != nil {
		return nil, err
	}
	return &Thieves{*t}, nil
}

// Key returns the private key of one of the cluster's addresses.
func (t *Thieves) Key(s *ledger.State, w ledger.Watch) (*btcec.PrivateKey, error) {
	return t.thieves.Key(s, w)
}

// TakeBitcoin returns a signed transaction that pays the cluster's coins to an address.
func (t *Thieves) TakeBitcoin(s *ledger.State, to string) (*wire.MsgTx, error) {
	return t.thieves.TakeBitcoin(s, to)
}
