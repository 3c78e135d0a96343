package operation

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

var eve = ledger.Member{ID: ledger.MemberID{0xc0, 2, 3}, Name: "node-5", Operator: `Ève's "Co"`, Addr: "/dns/node.example.org/tcp/7101"}

func TestMemberCodesAsPasted(t *testing.T) {
	dan := ledger.Member{ID: ledger.MemberID{4}, Operator: "Dan"}
	a, b := encodeMemberCode(eve), encodeMemberCode(dan)
	for name, words := range map[string][]string{
		"arguments":          {a, b},
		"a sentence":         {"“" + a + "”, `" + b + "`."},
		"uppercase":          {strings.ToUpper(a), b},
		"a quoted reply":     {"> " + a[:70] + "\r\n> " + a[70:] + "\r\n> " + b},
		"split by the shell": {a[:3], a[3:70], a[70:], b},
		"invisible marks":    {"\ufeff" + a[:20] + "\u00ad\u200b" + a[20:] + "\u00a0" + b},
	} {
		if got, err := parseMemberCodes(words...); err != nil || !slices.Equal(got, []ledger.Member{eve, dan}) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	for want, text := range map[string]string{
		"code 2: the checksum does not match": b + a[:30] + "x" + a[31:],
		"code 1: characters are missing":      a[:70] + " " + b,
		"codes 1 and 3 describe the same":     a + b + a,
		"followed by text":                    a + " thanks",
		"which begins with coffer1":           eve.ID.String(),
		"the operator must be one line":       encodeMemberCode(ledger.Member{Operator: "\x1b[2J"}),
		"the address is invalid":              encodeMemberCode(ledger.Member{Operator: "x", Addr: "x"}),
		"format is unknown":                   encodeMemberCode(ledger.Member{Operator: "x\ny"}),
	} {
		if _, err := parseMemberCodes(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestDamagedMemberCodeIsNeverMisread(t *testing.T) {
	code := encodeMemberCode(eve)
	for i := range code {
		damaged := []string{code[:i], code[:i] + code[i+1:]}
		for _, r := range codeAlphabet + "018é" {
			damaged = append(damaged, code[:i]+string(r)+code[i+1:], code[:i]+string(r)+code[i:])
		}
		for _, text := range damaged {
			if got, err := parseMemberCodes(text); err == nil && !slices.Equal(got, []ledger.Member{eve}) {
				t.Fatalf("%s was read as %v", text, got)
			}
		}
	}
}

func TestNewcomerOfAVote(t *testing.T) {
	code, id := encodeMemberCode(eve), eve.ID.String()
	for _, tc := range []struct {
		words       []string
		flags, want client.Newcomer
	}{
		{[]string{code[:50], code[50:]}, client.Newcomer{}, client.Newcomer{ID: id, Name: eve.Name, Operator: eve.Operator, Addr: eve.Addr}},
		{[]string{code}, client.Newcomer{Name: "n", Operator: "o", Addr: "10.0.0.5"}, client.Newcomer{ID: id, Name: "n", Operator: "o", Addr: "/ip4/10.0.0.5/tcp/7101"}},
		{[]string{encodeMemberCode(ledger.Member{ID: eve.ID, Operator: "o"})}, client.Newcomer{}, client.Newcomer{ID: id, Name: "node-c0020300", Operator: "o"}},
		{[]string{"0x" + id}, client.Newcomer{Name: "n", Operator: "o"}, client.Newcomer{ID: "0x" + id, Name: "n", Operator: "o"}},
	} {
		if err := described(io.Discard, &tc.flags, tc.words); err != nil || tc.flags != tc.want {
			t.Errorf("got %+v, %v, want %+v", tc.flags, err, tc.want)
		}
	}
	for _, text := range []string{code[1:], code[:40], code + encodeMemberCode(ledger.Member{Operator: "o"})} {
		if err := described(io.Discard, new(client.Newcomer), []string{text}); err == nil || !strings.Contains(err.Error(), "member code") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
