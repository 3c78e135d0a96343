package userfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestReadLimitsStreams(t *testing.T) {
	if _, err := Read("/dev/zero", MaxSettings); err == nil || !strings.Contains(err.Error(), "256 KiB") {
		t.Errorf("got %v", err)
	}
}

func TestReadJSON(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff{\"n\": 1}":                      "",
		"{\n\"n\": hunter2}":                    "line 2 is not valid JSON",
		`{"n": 4242424242}`:                     "n: expected uint8",
		`{"at": "hunter2"}`:                     "wrong format",
		strings.Repeat("[", 100_000):            "line 1 is not valid JSON",
		strings.Repeat(" ", MaxSettings) + "{}": "256 KiB",
	} {
		file := filepath.Join(t.TempDir(), "file.json")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var into struct {
			N  uint8     `json:"n"`
			At time.Time `json:"at"`
		}
		err := ReadJSON(file, MaxSettings, &into)
		if want == "" {
			if err != nil || into.N != 1 {
				t.Errorf("%q: got %v, %v", text, into, err)
			}
		} else if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "4242424242") {
			t.Errorf("%.30q: got %v, want %q and no value", text, err, want)
		}
	}
}
