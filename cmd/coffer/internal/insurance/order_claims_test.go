package insurance

import (
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// Claimants choose the text of a claim's unused fields, and guardian sign writes the order back to its file.
func TestAnOrderReplacesItsOwnFileWhateverItsClaimsContain(t *testing.T) {
	for _, text := range []string{"secret: none", "PRIVATE KEY", "#/receipt/"} {
		o, err := ReadOrder("../../testdata/slash.json")
		if err != nil {
			t.Fatal(err)
		}
		o.Requests[0].Co = &ledger.CoSignature{Signature: text}
		file, signed := filepath.Join(t.TempDir(), "order.json"), o.PSBT
		o.PSBT = ""
		if err := WriteOrder(file, o); err != nil {
			t.Fatal(err)
		}
		o.PSBT = signed
		if err := WriteOrder(file, o); err != nil {
			t.Errorf("with %q in a claim: %v", text, err)
		}
	}
}
