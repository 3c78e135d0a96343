package client

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"mime/quotedprintable"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/receipttext"
	"github.com/coffer-network/coffer/ledger/address"
)

// grammarOfReceipt returns the grammar and the cluster for which a receipt was written.
func grammarOfReceipt(text string) (*address.Grammar, string) {
	line := func(label string) string {
		return regexp.MustCompile("\n" + label + ": (.*)").FindStringSubmatch(text)[1]
	}
	g := &address.Grammar{Brand: "Coffer", Pools: map[string]address.Asset{}}
	for _, labels := range [][3]string{{"Pool", "Amount", "To"}, {"Collateral pool", "Collateral", "Refund to"}} {
		number, symbol, _ := strings.Cut(line(labels[1]), " ")
		to := line(labels[2])
		chain := to[:strings.LastIndex(to, ":")]
		g.Pools[line(labels[0])] = address.Asset{Symbol: symbol, Decimals: uint8(len(number) - strings.Index(number, ".") - 1), Chain: chain}
		g.Chains = append(g.Chains, chain)
	}
	return g, line("Cluster")
}

func TestReceiptSurvivesMailEditorsAndRetyping(t *testing.T) {
	var vectors []struct{ Text string }
	if b, err := os.ReadFile("../../../ledger/address/testdata/unsigned.json"); err != nil || json.Unmarshal(b, &vectors) != nil || len(vectors) == 0 {
		t.Fatalf("read the vectors: %v", err)
	}
	wrap := func(text, width, lineBreak string) string {
		return regexp.MustCompile(".{"+width+"}").ReplaceAllString(text, "${0}"+lineBreak)
	}
	quotedPrintable := func(text string) string {
		var out bytes.Buffer
		w := quotedprintable.NewWriter(&out)
		_, _ = w.Write([]byte(text)) // A buffer does not fail.
		_ = w.Close()
		return out.String()
	}
	for _, v := range vectors {
		text := v.Text
		link := "https://node.example/#/receipt/" + base64.RawURLEncoding.EncodeToString([]byte(text))
		forms := map[string]string{
			"a quoted link":           "> > " + wrap(link, "61", "\n> > ") + "\nRegards",
			"quoted and wrapped text": strings.ReplaceAll("\n"+wrap(text, "30", "\n"), "\n", "\r\n> "),
			"a quoted-printable link": quotedPrintable("Hello,\n" + link),
			"quoted-printable text":   quotedPrintable(strings.NewReplacer(" ", "\u00a0", "\n", " \n").Replace(text)),
			"an encoded link":         strings.Replace(link, "#", "%23", 1),
			"a link in two redirects": "https://a.example/?url=" + url.QueryEscape("https://b.example/?u="+url.QueryEscape(link)+"&v=1") + "&data=05",
			"an email in base64":      "Content-Transfer-Encoding: base64\n\n" + wrap(base64.StdEncoding.EncodeToString([]byte("Hello\n"+link+"\n")), "76", "\r\n"),
			"text in HTML":            `<div dir="ltr">` + strings.NewReplacer(" ", "&nbsp;", "\n", "<br>&gt; ").Replace(text) + "</div>",
			"a link in HTML":          `<a href="` + link + `">My loan</a>`,
			"text in capitals":        strings.ToUpper(text),
			"escaped HTML":            strings.NewReplacer("/", "&#x2F;", ":", "&#58;").Replace(text),
			"indented text":           strings.NewReplacer("\n\n", "\n", "\n", "  \n\t").Replace(text),
			"a word processor's text": strings.NewReplacer(" ", "\u00a0", "-", "\u2011", "\n", "\n\n").Replace(text),
			"retyped text":            regexp.MustCompile(`0+ [A-Z]+\n|\n[\w -]+: |0x\w{40}`).ReplaceAllStringFunc(text, func(s string) string { return strings.ToLower(strings.Replace(s, "0 ", " ", 1)) }),
		}
		g, cluster := grammarOfReceipt(text)
		for name, document := range forms {
			copies := receipttext.Find(document)
			if len(copies) != 1 {
				t.Errorf("%s: found %d receipts in\n%s", name, len(copies), document)
			} else if a, err := parseReceipt(g, cluster, receiptText(g, copies[0])); err != nil || a.Text != text {
				t.Errorf("%s: read %q, %v", name, a.Text, err)
			}
		}
		for i := strings.Index(text, "Action:"); i < len(text); i++ {
			for _, terms := range receipttext.Find(text[:i] + "7" + text[i+1:]) {
				if a, err := parseReceipt(g, cluster, receiptText(g, terms)); err == nil && a.Text != text {
					t.Errorf("a change at byte %d gives other terms:\n%s", i, a.Text)
				}
			}
		}
	}
}
