package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestOpenLoanNeverShowsAStrangersAddresses(t *testing.T) {
	b := newBorrower(t)
	strangers := b.borrow("btc")
	t.Setenv("COFFER_WALLET", filepath.Join(t.TempDir(), "wallet.json"))
	b.run("wallet", "new")
	b.rewrite("/v1/requests", `"phase":`, `"account":"`+strangers+`","phase":`) // The last of two equal keys counts.
	out, _ := runCoffer(t.Context(), "open-loan", "10000", "usdt.eth", "--collateral", "0.5", "--to", "0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
		"--return-to", "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080", "--yes", "--json")
	if strings.Contains(out, strangers) || !regexp.MustCompile(`"supply":`).MatchString(out) {
		t.Errorf("want the addresses of the signed loan, not of %s:\n%s", strangers, out)
	}
}
