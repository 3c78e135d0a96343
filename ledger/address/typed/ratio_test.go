package typed

import "testing"

func TestRatios(t *testing.T) {
	for text, want := range map[string]uint64{"1": 100, "1%": 100, " 1.5 %": 150, "0,25%": 25, ".5": 50, "2.": 200, "1.500": 150, "0": 0} {
		if got, err := Percent(text); err != nil || got != want {
			t.Errorf("percentage %q is %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "%", ".", "-1", "+1", "0.005", "100", "1e1", "1.2.3", "one"} {
		if got, err := Percent(text); err == nil {
			t.Errorf("percentage %q is %d", text, got)
		}
	}
	for text, want := range map[string]uint64{"": 0, "1.4": 140, "1,15": 115, "2": 200} {
		if got, err := HealthFactor(text); err != nil || got != want {
			t.Errorf("health factor %q is %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"0", "1", "0.9", "1.155", "115", "1.2%"} {
		if got, err := HealthFactor(text); err == nil {
			t.Errorf("health factor %q is %d", text, got)
		}
	}
}
