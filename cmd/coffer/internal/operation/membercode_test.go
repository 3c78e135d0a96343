package operation

import (
	"fmt"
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
		"the output of init": {"member " + eve.ID.String() + "\ncode   " + a + "\n" + describeMember(eve), "code", b},
		"JSON":               {`{"code":"` + a + `","genesis":"` + strings.Repeat("ab", 32) + `"}`, b},
		"emails":             {"Hi,\n\nfor Coffer 1.0:\n" + a[:60] + "=\n" + a[60:] + "\n\nRegards, Ève", "Ours is " + b + ". Dan"},
		"similar names":      {"on coffer1.example.org in /srv/coffer1 or coffer-1:", a, b, "coffer1@example.org"},
		"a signed email":     {a, b, "iQIzBAEBCAAdFiEEabcdefGHIJKLmnop234567qrstUVWXYZabcdEFGH"},
		"invisible marks":    {"\ufeff" + a[:20] + "\u00ad\u200b" + a[20:] + "\u00a0" + b},
	} {
		if got, err := parseMemberCodes(words...); err != nil || !slices.Equal(got, []ledger.Member{eve, dan}) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	for want, text := range map[string]string{
		"code 2: the checksum does not match": b + a[:30] + "x" + a[31:],
		"code 1: characters are missing":      a[:70] + " " + b,
		"code 2: characters are missing":      "Dan: " + b + "\nEve: coffer1ab",
		"code 3: the checksum":                "Hello " + a + " and " + b + " and " + a[:70] + strings.Repeat(" regards", 20),
		"member code 2: ":                     b + " or " + a[:20] + "..." + a[len(a)-10:],
		"code 2: it is damaged":               b + " then " + a[1:],
		"code 1: it is damaged":               a[70:] + "\n" + b,
		"a member ID without its member code": b + " " + eve.ID.String(),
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

// However a code is damaged and wrapped, the reader returns all members or blames that code.
func TestDamagedMemberCodeIsNeverSkipped(t *testing.T) {
	dan, fay := ledger.Member{ID: ledger.MemberID{4}, Operator: "Dan"}, ledger.Member{ID: ledger.MemberID{5}, Operator: "Fay"}
	code := encodeMemberCode(eve)
	check := func(damaged string, width int) {
		var lines []string
		for line := range slices.Chunk([]byte(damaged), width) {
			lines = append(lines, "> "+string(line))
		}
		got, err := parseMemberCodes("Dan sent", encodeMemberCode(dan), "and Eve:", strings.Join(lines, "\n"), "Thanks!", encodeMemberCode(fay))
		if err == nil && !slices.Equal(got, []ledger.Member{dan, eve, fay}) || err != nil && !strings.HasPrefix(err.Error(), "member code 2:") {
			t.Errorf("%s in lines of %d: %d members, %v", damaged, width, len(got), err)
		}
	}
	for i := range code {
		for _, width := range []int{20, 72, 1000} {
			check(code[:i]+code[i+1:], width)
			check(code[:i]+"x"+code[i+1:], width)
			check(code[:i]+"0"+code[i:], width)
			check(code[:max(i, len(codePrefix))], width)
		}
		check(code[min(i, len(code)-30):], 1000)
	}
}

func TestEachArgumentNeedsACode(t *testing.T) {
	a, b := encodeMemberCode(eve), encodeMemberCode(ledger.Member{ID: ledger.MemberID{4}, Operator: "Dan"})
	if got, err := parseCodeArguments([]string{a[:3], a[3:70], ">", a[70:], "Ours is " + b + ". Dan"}); err != nil || len(got) != 2 {
		t.Errorf("got %v, %v", got, err)
	}
	for _, arg := range []string{"Our code is attached.", "fay.txt", "CODE5", "", "\n"} {
		for i := range 3 {
			_, err := parseCodeArguments(slices.Insert([]string{a, b}, i, arg))
			if err == nil || !strings.Contains(err.Error(), fmt.Sprint("argument ", i+1, " contains no member code")) {
				t.Errorf("%q at %d: %v", arg, i, err)
			}
		}
	}
}

func TestFounderIsListedOnce(t *testing.T) {
	a, b := encodeMemberCode(eve), encodeMemberCode(ledger.Member{ID: ledger.MemberID{4}, Operator: "Dan"})
	if _, err := readFounders([]string{a, b, "again: " + a}); err == nil || !strings.Contains(err.Error(), "codes 1 and 3 describe the same") {
		t.Errorf("got %v", err)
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
		{[]string{"code    " + code + "\nvote    coffer vote admit " + code}, client.Newcomer{}, client.Newcomer{ID: id, Name: eve.Name, Operator: eve.Operator, Addr: eve.Addr}},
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
