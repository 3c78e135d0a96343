//go:build unix

package chaos

import (
	"encoding/base64"
	"math/big"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// A payment on Solana is what an outside account gains from a transaction of the vault, apart from the marker. Two
// payments to one recipient are a breach.
func TestSolanaMoved(t *testing.T) {
	key := func(b byte) string { return address.SolanaAddress(slices.Repeat([]byte{b}, 32)) }
	raw := append([]byte{1}, make([]byte, 64+3)...)
	raw = append(raw, 4)
	for b := range byte(4) { // vault, marker, payee, deposit address
		raw = append(raw, slices.Repeat([]byte{b + 1}, 32)...)
	}
	raw = append(raw, "instructions"...)
	var tx solanaTx
	tx.Transaction = []string{base64.StdEncoding.EncodeToString(raw), "base64"}
	tx.Meta.PreBalances = []int64{9_000_000_000, 0, 0, 0}
	tx.Meta.PostBalances = []int64{6_999_000_000, 655_320, 1_000_000_000, 1_000_000_000}
	out, err := solanaMoved("tx", tx, []string{key(1), key(4)})
	if err != nil || len(out) != 1 || out[0].To != key(3) || out[0].Amount.Cmp(big.NewInt(1_000_000_000)) != 0 {
		t.Fatalf("%+v, %v", out, err)
	}
	asked := []posted{{To: key(3), Gross: big.NewInt(1_001_000_000), Asset: ledger.Solana}}
	if wrong := judgePayments(out, asked); len(wrong) != 0 {
		t.Errorf("%v", wrong)
	}
	if wrong := judgePayments(append(out, out...), asked); len(wrong) != 1 {
		t.Errorf("paid twice: %v", wrong)
	}
	tx.Transaction[0] = base64.StdEncoding.EncodeToString(raw[:100])
	if _, err := solanaMoved("tx", tx, nil); err == nil {
		t.Error("read half a transaction")
	}
}
