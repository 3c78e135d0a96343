package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
)

func runStress(flags ...string) (stdout, stderr string, err error) {
	return capture(context.Background(), append([]string{"stress"}, flags...)...)
}

func TestStressReplaysFiles(t *testing.T) {
	prices := tempFile(t, "btc.csv", "Date;Price\r\n2024-08-05 00:01;50,0\r\n2024-08-05 00:00;100,0\r\n2024-08-05 00:09;50,0\r\n")
	page := filepath.Join(t.TempDir(), "report.html")
	stdout, stderr, err := runStress("--prices", "BTC="+prices, "--loans", "8", "--capital", "100 %", "--html", page, "--json")
	if err != nil {
		t.Fatal(err)
	}
	var report struct {
		BadDebt      int `json:"bad_debt_bps"`
		BorrowerLoss int `json:"borrower_loss_bps"`
	}
	if err := json.Unmarshal([]byte(stdout), &report); err != nil || strings.Count(stdout, "\n") != 1 || report.BadDebt == 0 || report.BorrowerLoss == 0 {
		t.Errorf("expected one line of JSON with both losses (%v): %s", err, stdout)
	}
	if !strings.Contains(stderr, "(100%)") {
		t.Errorf("no progress was shown: %s", stderr)
	}
	if html, err := os.ReadFile(page); err != nil || !bytes.Contains(html, []byte("<svg")) {
		t.Errorf("the page has no charts (%v)", err)
	}
}

func TestStressReadsEveryFormOfGenesis(t *testing.T) {
	printed := func(flags ...string) string {
		text := genesisOutput(t, flags...)
		return text
	}
	template, dir := printed("--networks", "signet,hoodi"), t.TempDir()
	edited := tempFile(t, "edited.toml", filled(template))
	printed("--from", edited, "--dir", dir)
	for _, path := range []string{
		tempFile(t, "template.toml", "\ufeff"+strings.ReplaceAll(template, "\n", "\r\n")),
		edited, dir, filepath.Join(dir, "genesis.cbor"),
		tempFile(t, "shown.toml", printed("--dir", dir)),
		tempFile(t, "shown.json", printed("--dir", dir, "--json")),
	} {
		stdout, _, err := runStress("--genesis", path, "--loans", "2", "--duration", "1m")
		if err != nil || !strings.Contains(stdout, "2 loans of usdt.eth worth 80,000 USD, against btc, eth\n") {
			t.Errorf("%s: %v\n%s", filepath.Base(path), err, stdout)
		}
	}
}

func TestStressRunsOnEveryChain(t *testing.T) {
	for _, networks := range []string{"bitcoin,icp", "solana"} {
		template := genesisOutput(t, "--networks", networks)
		stdout, _, err := runStress("--genesis", tempFile(t, "genesis.toml", template), "--loans", "4", "--duration", "35m")
		if err != nil || !strings.Contains(stdout, "Paid: 1. Unpaid at the end: 0.") {
			t.Errorf("%s: %v\n%s", networks, err, stdout)
		}
	}
}

func TestStressUsageErrors(t *testing.T) {
	prices := tempFile(t, "btc.csv", "1724590800,1\n1724590860,1\n")
	for want, flags := range map[string][]string{
		"such as 5%":               {"--capital", "0.05"},
		"from 0% to 200%":          {"--capital", "4000"},
		"between 1 and 2000":       {"--loans", "1000000"},
		"between 1m and 168h":      {"--duration", "999h"},
		"choose one of crash":      {"--scenario", "moon"},
		"such as btc=prices.csv":   {"--prices", prices},
		"is not a time":            {"--from", "yesterday"},
		"would overwrite an input": {"--prices", "btc=" + prices, "--html", prices},
	} {
		if _, _, err := runStress(flags...); err == nil || !strings.Contains(err.Error(), want) || cli.ExitCode(t.Context(), err) != cli.ExitUsage {
			t.Errorf("%v: got %v, want a usage error with %s", flags, err, want)
		}
	}
}

// BenchmarkStressDay runs a day with the default book, which should take less than a minute.
func BenchmarkStressDay(b *testing.B) {
	for b.Loop() {
		if _, _, err := runStress("--duration", "24h"); err != nil {
			b.Fatal(err)
		}
	}
}
