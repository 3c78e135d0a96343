package client

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPeriodsAsPeopleTypeThem(t *testing.T) {
	for want, texts := range map[string][]string{
		"2024-01-01T00:00:00Z/2025-01-01T00:00:00Z": {"2024", " 2024\n"},
		"2024-02-01T00:00:00Z/2024-03-01T00:00:00Z": {"2024-02", "2024-2", "2024/02", "feb 2024", "February 2024"},
		"2024-04-06T00:00:00Z/2024-04-07T00:00:00Z": {"2024-04-06", "2024-4-6", "2024/04/06", "20240406", "06.04.2024", "6 apr 2024", "April 6, 2024"},
	} {
		for _, text := range texts {
			if p, err := ParsePeriod(text, text); err != nil || p.String() != want {
				t.Errorf("%q is %s, want %s: %v", text, p, want, err)
			}
		}
	}
	for _, text := range []string{"2024-04-06T10:00:00Z", "2024-04-06t10:00:00.000z", "2024-04-06T12:00+02:00", "2024-04-06 10:00", "2024-04-06 10:00 UTC"} {
		if p, err := ParsePeriod("", text); err != nil || p.String() != "../2024-04-06T10:00:00Z" {
			t.Errorf("%q is %s: %v", text, p, err)
		}
	}
	for _, c := range [][2]string{
		{"03/04/2024", ""}, {"2023-02-29", ""}, {"24", ""}, {"0001", ""}, {"", "9999"}, {" ", ""}, {"1700000000", ""},
		{"2024-04-06T12:00:00 02:00", ""}, {"2025", "2024"}, {"2024-04-06 10:00", "2024-04-06 10:00"},
	} {
		if p, err := ParsePeriod(c[0], c[1]); err == nil {
			t.Errorf("%q was read as %s", c, p)
		}
	}
}

func TestAStatementEscapesFormulas(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "amount,note\n-1.5,=A1\n")
	}))
	t.Cleanup(node.Close)
	c, err := New(node.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	period, _ := ParsePeriod("2024", "")
	if got, want := fmt.Sprint(c.Statement(t.Context(), "id", period)), "[-1.5 '=A1]"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
