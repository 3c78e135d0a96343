package insurance

import (
	"os"
	"path/filepath"
	"testing"
)

// Mail and chat programs replace indentation with no-break spaces. A guardian who can read such an order must be able
// to save a signature in it.
func TestOrderThatCanBeReadCanBeWrittenBack(t *testing.T) {
	file := filepath.Join(t.TempDir(), "order.json")
	text := "{\n\u00a0 \"why\": \"slash\",\n\u00a0 \"psbt\": \"cHNidP8BAAoCAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA==\"\n}\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	o, err := ReadOrder(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := WriteOrder(file, o); err != nil {
		t.Error(err)
	}
}
