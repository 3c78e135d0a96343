package solana

import (
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger"
)

// The input serves both as a response of getTransaction, and as the bytes in one.
func FuzzTransaction(f *testing.F) {
	c, err := New(Config{URL: "http://127.0.0.1:0", Chain: ledger.ChainParam{Name: ledger.Solana, CAIP2: "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"}})
	if err != nil {
		f.Fatal(err)
	}
	payer := solana.PublicKey{1}
	message, err := c.encode(order{payer: payer, owner: payer, to: solana.PublicKey{2}, amount: 1, number: 1, marker: 1, units: 1000})
	if err != nil {
		f.Fatal(err)
	}
	response := func(body string) []byte {
		return []byte(`{"slot":1,"transaction":` + body + `,"meta":{"err":null,"preTokenBalances":[{"accountIndex":1,"uiTokenAmount":{"amount":"1"}}]}}`)
	}
	inBytes := func(raw []byte) []byte {
		return response(`["` + base64.StdEncoding.EncodeToString(raw) + `","base64"]`)
	}
	raw := append(append([]byte{1}, make([]byte, 64)...), message...)
	fuzztest.Add(f, 3000, raw, inBytes(raw), response(fmt.Sprintf(`{"signatures":["%s"],"message":{"accountKeys":["%s"]}}`, solana.Signature{}, payer)))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, text := range [][]byte{b, inBytes(b)} {
			var tx transaction
			if !fuzztest.Accepted(t, bounded.JSON(text, &tx)) || tx.Meta == nil || !fuzztest.Accepted(t, tx.decodeBytes()) && !tx.decodeJSON() {
				continue
			}
			if tx.id == "" || len(tx.signers) == 0 || len(tx.signers) > len(tx.keys) {
				t.Errorf("transaction %q has %d signers among %d accounts", tx.id, len(tx.signers), len(tx.keys))
			}
			if o, err := parse(tx.message); err == nil {
				c.encodes(o, tx.message)
			}
		}
	})
}
