package address

import (
	"bytes"
	"strings"
	"testing"
)

// The first principal's texts are ICRC-1's own examples; the identifiers are those of the public
// libraries' tests.
var icpAccounts = []struct{ owner, subaccount, text, id string }{
	{"k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae", "", "k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae", ""},
	{"k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae", "\x01", "k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae-6cc627i.1", ""},
	{
		"k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae",
		"\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x10\x11\x12\x13\x14\x15\x16\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f\x20",
		"k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae-dfxgiyy.102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f20", "",
	},
	{"g42pg-k3n7u-4sals-ufza4-34yrp-mmvkt-psecp-7do7x-snvq4-llwrj-2ae", "", "g42pg-k3n7u-4sals-ufza4-34yrp-mmvkt-psecp-7do7x-snvq4-llwrj-2ae", "a7218db708c35689495871c3c6860504503ab2a545630809dd8609130331b0c2"},
}

func TestICPAccount(t *testing.T) {
	for _, v := range icpAccounts {
		owner, err := ParsePrincipal(v.owner)
		if err != nil {
			t.Fatal(err)
		}
		var subaccount [32]byte
		copy(subaccount[32-len(v.subaccount):], v.subaccount)
		a := ICPAccountOf(owner, subaccount)
		if a.String() != v.text || v.id != "" && a.ID != v.id {
			t.Errorf("%s with %q is %s, %s", v.owner, v.subaccount, a, a.ID)
		}
		read, err := ParseICPAccount(v.text)
		if err != nil || !bytes.Equal(read.Owner, owner) || read.Subaccount != subaccount || read.ID != a.ID {
			t.Errorf("%s read as %v: %v", v.text, read, err)
		}
		for _, id := range []string{a.ID, strings.ToUpper(a.ID)} {
			if read, err := ParseICPAccount(id); err != nil || read.String() != a.ID || read.Owner != nil {
				t.Errorf("%s read as %v: %v", id, read, err)
			}
		}
		for i := range v.text {
			if b := []byte(v.text); b[i] != '2' {
				b[i] = '2'
				if read, err := ParseICPAccount(string(b)); err == nil {
					t.Errorf("%s with a wrong character at %d is %s", v.text, i, read)
				}
			}
		}
	}
}

func TestICPAccountRefused(t *testing.T) {
	owner := icpAccounts[0].text
	for _, s := range []string{
		"", ".", "-", ".1", owner + ".", owner + ".1", owner + "-6cc627i", owner + "-6cc627i.", owner + "-6cc627i.01", owner + "-6cc627i.0", owner + "-6CC627I.1",
		strings.ToUpper(owner), strings.ReplaceAll(owner, "-", ""), owner + "-6cc627i." + strings.Repeat("0", 64) + "1",
		strings.Repeat("0", 64), "a7218db708c35689495871c3c6860504503ab2a545630809dd8609130331b0c3", "0x" + icpAccounts[3].id[2:],
	} {
		if a, err := ParseICPAccount(s); err == nil {
			t.Errorf("%q read as %s", s, a)
		}
	}
}

// A principal signs; any account may be paid, in its one spelling, unless nobody has its key.
func TestICPPayout(t *testing.T) {
	id := icpAccounts[3].id
	subaccount := [32]byte{31: 1}
	for addr, want := range map[string]struct{ signs, paid bool }{
		icpAccounts[0].text: {true, true},
		icpAccounts[1].text: {false, true},
		id:                  {false, true},
		strings.ToUpper(id): {false, false},
		"aaaaa-aa":          {true, false},
		"2vxsx-fae":         {true, false},
		ICPAccountOf([]byte{4}, subaccount).String(): {false, false},
		ICPAccountOf([]byte{4}, [32]byte{}).ID:       {false, false},
		ICPAccountOf([]byte{}, [32]byte{}).ID:        {false, false},
	} {
		a := CAIP10{NamespaceICP, "mainnet", addr}
		if signs, paid := a.Check() == nil, a.CheckPayout() == nil; signs != want.signs || paid != want.paid {
			t.Errorf("%s signs: %t, is paid: %t", addr, signs, paid)
		}
	}
}

func TestICPPrincipalOfKey(t *testing.T) {
	// RFC 8032, test 1; the principal is the one that @icp-sdk/core shows for it.
	pub := []byte("\xd7\x5a\x98\x01\x82\xb1\x0a\xb7\xd5\x4b\xfe\xd3\xc9\x64\x07\x3a\x0e\xe1\x72\xf3\xda\xa6\x23\x25\xaf\x02\x1a\x68\xf7\x07\x51\x1a")
	p, err := ICPPrincipalOf(pub)
	if err != nil || Principal(p) != "e73il-iz5tp-nkgt7-idxyw-ngkah-47bpv-qdase-pzde6-g6vwc-a3eql-jae" {
		t.Errorf("%s, %v", Principal(p), err)
	}
	if _, err := ICPPrincipalOf(pub[1:]); err == nil {
		t.Error("a short key has a principal")
	}
}
