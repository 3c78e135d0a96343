package core

import "testing"

func TestDepositTransaction(t *testing.T) {
	for id, want := range map[string]string{
		"9f0c:1": "9f0c", "0x9f0c:0": "0x9f0c", "5Sig/EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v": "5Sig", "xevnm-gaaaa-aaaar-qafnq-cai/4711": "4711", "0xAb@17": "0xAb@17",
		"base:0x9f0c:0": "0x9f0c", "base:0xAb@17": "base:0xAb@17",
	} {
		if got := DepositTransaction(id); got != want {
			t.Errorf("DepositTransaction(%q) = %q, want %q", id, got, want)
		}
	}
}
