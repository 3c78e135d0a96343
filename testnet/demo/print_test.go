package demo

import (
	"context"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/host"
)

func TestDemoPrintsEachStepOnceWithinItsColumns(t *testing.T) {
	var out strings.Builder
	r := Result{OK: true, FinalSeconds: map[string]float64{ledger.Bitcoin: 15, ledger.Ethereum: 8, ledger.Solana: 1.3, ledger.ICP: 1.4}}
	d := &demo{say: &out, result: &r}
	signature := strings.Repeat("5", 88) // as long as Solana's
	err := d.carryOut(t.Context(), []demoStep{{"borrow", ledger.Solana, func(_ context.Context, s *Step) error {
		s.what, s.TxID = "A marker begins "+strings.Repeat("a very long sentence ", 12), &signature
		for i := range 10 {
			s.Signers = append(s.Signers, host.NodeName(i))
		}
		return nil
	}}})
	if err != nil {
		t.Fatal(err)
	}
	r.Print(&out)
	Insured{Result: r, Bore: []Bore{{"Lender", oneBTC, oneBTC}}}.Print(&out)

	for line := range strings.Lines(out.String()) {
		if width := len([]rune(strings.TrimSuffix(line, "\n"))); width > 100 {
			t.Errorf("a line has %d columns: %s", width, line)
		}
	}
	for text, want := range map[string]int{"marker": 1, "sentence": 12, "node-10": 1, "Try next:": 1} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q appears %d times, want %d:\n%s", text, got, want, &out)
		}
	}
}

func TestFailedDemoClaimsNothing(t *testing.T) {
	var out strings.Builder
	Result{Steps: make([]Step, 2)}.Print(&out)
	if got := out.String(); !strings.Contains(got, "failed before the end of step 3") || strings.Contains(got, "showed") {
		t.Errorf("a failed demo prints:\n%s", got)
	}
}
