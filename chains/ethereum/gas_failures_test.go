package ethereum

import (
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Members report that a payment would fail, in whatever way the recipient's code fails.
func TestEveryFailureOfAPayeeIsReported(t *testing.T) {
	w := newWorld(t)
	_, from := w.party(t)
	w.give(t, "", from, ether)
	w.Mine(t, 1)
	c := w.chain(t)
	for name, code := range map[string][3]byte{
		"POP of an empty stack": {0x50, 0x00, 0x00},
		"JUMP to nowhere":       {0x60, 0x00, 0x56}, // how old Solidity versions throw
	} {
		init := []byte{0x62, code[0], code[1], code[2], 0x60, 0x00, 0x52, 0x60, 0x03, 0x60, 0x1d, 0xf3} // returns these three bytes
		w.send(t, w.faucet, w.sequence, nil, new(big.Int), init)
		payee := address.EthereumAddress(crypto.CreateAddress(common.HexToAddress(w.address(t, w.faucet)), w.sequence))
		w.sequence++
		w.Mine(t, 1)
		ask := ledger.GasAsk{From: from, To: payee, Value: fixed.New(gwei)}
		reports, err := c.estimates(t.Context(), map[string]ledger.GasAsk{"1": ask})
		if err != nil || len(reports) != 1 || reports[0].Gas != 0 {
			_, why := c.Estimate(t.Context(), ask)
			t.Errorf("%s: the member reports %+v, %v; its node said: %v", name, reports, err, why)
		}
	}

	// A precompile words its errors in its own way.
	blake2f := address.EthereumAddress(common.BytesToAddress([]byte{9}))
	if gas, err := c.Estimate(t.Context(), ledger.GasAsk{From: from, To: blake2f, Value: fixed.New(gwei)}); gas != 0 || err != nil {
		t.Errorf("a payment to a precompile: %d gas, %v", gas, err)
	}
	// A sender that is short of funds says nothing about the payee.
	_, payee := w.party(t)
	tooMuch := ledger.GasAsk{From: from, To: payee, Value: fixed.MustParse("1000000000000000000000")}
	if reports, err := c.estimates(t.Context(), map[string]ledger.GasAsk{"1": tooMuch}); len(reports) != 0 || err != nil {
		t.Errorf("beyond the sender's balance the member reports %+v, %v", reports, err)
	}
}
