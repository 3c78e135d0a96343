package queries

import (
	"bytes"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// coffer status shows what needs the operator's attention, and how long the disk space will last.
func TestStatusSaysWhatToSeeTo(t *testing.T) {
	days := 34
	var out bytes.Buffer
	p := cli.NewPrinter(&out)
	statusRows(p, &client.Status{Local: client.LocalStatus{Care: []string{"backup: none"}, DiskDays: &days}}, nil)
	if err := p.Flush(); err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"disk enough space for 34 days", "needs attention backup: none"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, out.String())
		}
	}
}
