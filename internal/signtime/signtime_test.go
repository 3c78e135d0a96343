package signtime

import "testing"

func TestBackoff(t *testing.T) {
	var b Backoff
	step := func(what string, times int, event func(), want float64) {
		t.Helper()
		for range times {
			event()
		}
		if got := b.Factor(); got != want {
			t.Errorf("%s: the factor is %v, want %v", what, got, want)
		}
	}
	quick := func() { b.Succeeded(0.1) }
	step("a crash interrupts four sessions", 4, func() { b.TimedOut(1) }, 2)
	step("the other members sign", 1, quick, 1)
	step("an outage", 100, func() { b.TimedOut(b.Factor()) }, maxBackoff)
	step("a busy machine signs", 20, func() { b.Succeeded(3) }, 6)
	step("one session is lucky", 1, quick, 4.5)
	step("the machine was suspended", 1, func() { b.Succeeded(1000) }, maxBackoff)
	step("the load is gone", 10, quick, 1)
}
