package client

import (
	"math/big"
	"strings"
	"testing"
)

func TestParseLevels(t *testing.T) {
	for text, want := range map[string]string{
		"1.5,1.2,1.05,1": "1.5,1.2,1.05,1", "1.1, 2 1.10": "2,1.1", "None": "none", "100": "100", "10.,1.0001": "10,1.0001",
	} {
		if got, err := ParseLevels(text); err != nil || got.String() != want {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", ",", "0.9", "-1", "+2", "1.00001", "101", "1e1", "NaN", "1.2.3", "120%", strings.Repeat("9", 30), "1,2,3,4,5,6,7,8,9"} {
		if got, err := ParseLevels(text); err == nil {
			t.Errorf("%q was accepted as %v", text, got)
		}
	}
}

func TestLevelsDoNotFlap(t *testing.T) {
	var level Level
	for _, step := range []struct {
		thousandths int64
		want        Level
	}{
		{2000, 0}, {1500, 0}, {1499, 15_000}, {1501, 15_000}, {1544, 15_000}, {1545, 0}, {1510, 0},
		{970, 10_000}, {1020, 10_000}, {1060, 10_500}, {1210, 12_000}, {1520, 15_000}, {1210, 15_000}, {0, 10_000},
	} {
		if level = DefaultLevels().Next(level, big.NewInt(step.thousandths*1e15)); level != step.want {
			t.Fatalf("at %d: level %d, want %d", step.thousandths, level, step.want)
		}
	}
	if level = DefaultLevels().Next(level, nil); level != 0 {
		t.Errorf("without debt: level %d", level)
	}
}
