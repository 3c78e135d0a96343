package operation

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A passphrase file with a byte-order mark cannot create a keystore, because nobody could type that
// passphrase. It still opens an existing one.
func TestPassphraseFileWithAMark(t *testing.T) {
	for text, want := range map[string]string{
		"correct horse battery\r\n": "correct horse battery", "correct horse battery": "correct horse battery", "\ufeffcorrect horse battery\n": "",
	} {
		file := filepath.Join(t.TempDir(), "pass")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readPassphraseFile(file, true)
		if want == "" && (err == nil || !strings.Contains(err.Error(), "byte-order mark")) || want != "" && (err != nil || string(got) != want) {
			t.Errorf("%q makes %q, %v", text, got, err)
		}
		if old, err := readPassphraseFile(file, false); err != nil || string(old) != strings.TrimRight(text, "\r\n") {
			t.Errorf("%q opens with %q, %v", text, old, err)
		}
	}
}
