package tss

import "testing"

func TestOnlyRoundNineEndsECDSASigning(t *testing.T) {
	found := false
	for code := range 256 {
		r := rulesByCode[byte(code)]
		last := r != nil && r.name == "S9"
		if found = found || last; EndsECDSASigning([]byte{byte(code)}) != last {
			t.Errorf("code %d: want %v", code, last)
		}
	}
	if !found || EndsECDSASigning(nil) {
		t.Error("there is no round nine, or an empty frame counts as it")
	}
}
