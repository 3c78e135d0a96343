package batches

import "testing"

// TestLedgerTxID in package chains/bitcoin compares TxID with the transactions that are really built.
func TestTxID(t *testing.T) {
	const funding = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
	plan := func() BitcoinTx {
		return BitcoinTx{
			Inputs:   []BitcoinIn{{Outpoint: funding + ":1", Sats: 51_000}},
			Outputs:  []BitcoinOut{{Address: "bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4", Sats: 50_000}},
			LockTime: 100,
		}
	}
	if got, want := plan().TxID(), "117a3ef3301a4b6aee1cd7db2060b2e9c9fd338d1a1dfe4265e710e51c280adc"; got != want {
		t.Errorf("ID %s, want %s", got, want)
	}
	for name, spoil := range map[string]func(*BitcoinTx){
		"a short transaction ID":        func(tx *BitcoinTx) { tx.Inputs[0].Outpoint = funding[2:] + ":1" },
		"no output index":               func(tx *BitcoinTx) { tx.Inputs[0].Outpoint = funding },
		"an output index above 32 bits": func(tx *BitcoinTx) { tx.Inputs[0].Outpoint = funding + ":4294967296" },
		"an invalid address":            func(tx *BitcoinTx) { tx.Outputs[0].Address += "q" },
	} {
		tx := plan()
		if spoil(&tx); tx.TxID() != "" {
			t.Errorf("%s: the transaction has an ID", name)
		}
	}
}
