package typed

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func TestFileAsEditorsSaveIt(t *testing.T) {
	const text = "api = \"127.0.0.1:7001\" # Zürich\n"
	encode := func(e encoding.Encoding) []byte {
		b, err := e.NewEncoder().Bytes([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for name, b := range map[string][]byte{
		"plain":             []byte(text),
		"byte-order mark":   []byte("\ufeff" + text),
		"UTF-16 LE":         encode(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)),
		"UTF-16 BE":         encode(unicode.UTF16(unicode.BigEndian, unicode.UseBOM)),
		"UTF-16 LE unnamed": encode(unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)),
		"UTF-16 BE unnamed": encode(unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)),
		"other blanks":      []byte(strings.Replace(text, " = ", "\u00a0=\u202f", 1)),
	} {
		if got, err := File(b); err != nil || string(got) != text {
			t.Errorf("%s: %q %v", name, got, err)
		}
		if want := name != "plain" && name != "other blanks"; Marked(b) != want {
			t.Errorf("%s: marked %v", name, !want)
		}
	}
	_, err := File([]byte("a = 1\nname = \"Z\xfcrich\"\n"))
	if err == nil || !strings.Contains(err.Error(), "line 2") || !strings.Contains(err.Error(), "0xfc") {
		t.Errorf("another code page: %v", err)
	}
}

// Text in quotes or comments is left unchanged.
func TestBlanksInQuotesStay(t *testing.T) {
	for in, want := range map[string]string{
		"a\u00a0= \"b\u00a0c\" # d\u00a0e\nf\u00a0= 1": "a = \"b\u00a0c\" # d\u00a0e\nf = 1",
		"a = '\u00a0\"'\u00a0# \"\nb\u00a0= 2":         "a = '\u00a0\"' # \"\nb = 2",
		"a = \"\\\"\u00a0\"\u00a0":                     "a = \"\\\"\u00a0\" ",
		"a = \"\"\"x\n\"\u00a0\"\"\"\u00a0":            "a = \"\"\"x\n\"\u00a0\"\"\" ",
		"a = \"\"\u00a0":                               "a = \"\" ",
		"a = \"open\u00a0\nb\u00a0= 1":                 "a = \"open\u00a0\nb = 1",
	} {
		if got, err := File([]byte(in)); err != nil || string(got) != want {
			t.Errorf("%q: %q (%v), want %q", in, got, err, want)
		}
	}
}

func TestOdd(t *testing.T) {
	b := []byte("a = 1\nb = “x”\nc = 'ü'\n")
	if got := Odd(b, 2); !strings.Contains(got, "U+201C") {
		t.Errorf("a typographic quotation mark: %q", got)
	}
	for _, line := range []int{0, 1, 3, 9} {
		if got := Odd(b, line); got != "" {
			t.Errorf("line %d: %q", line, got)
		}
	}
}
