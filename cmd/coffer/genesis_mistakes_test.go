package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/node/datadir"
)

// Each mistake is one that releases accepted. It must be rejected for a new cluster, while a cluster
// that already has it keeps its genesis and its hash.
func TestPermanentMistakes(t *testing.T) {
	model := genesisOutput(t, "--networks", "bitcoin,ethereum,solana,icp")
	good := filled(model)
	const usdt = "0xdAC17F958D2ee523a2206206994597C13D831ec7"
	for name, tc := range map[string]struct{ pattern, replacement, cause string }{
		"signet beside main networks":  {"bip122:\\w+", "bip122:00000008819873e925422c1ff0f99f7c", "worthless test coins"},
		"a local Ethereum network":     {"'eip155:1'", "'eip155:1337'", "worthless test coins"},
		"Solana's devnet":              {"'solana:\\w+'", "'solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1'", "worthless test coins"},
		"a private Internet Computer":  {"'icp:mainnet'", "'icp:test'\nRootKey = '" + strings.Repeat("ab", 133) + "'", "worthless test coins"},
		"the main network's key":       {"'icp:mainnet'", "'icp:test'", "needs its own CAIP2 and RootKey"},
		"a truncated root key":         {"'icp:mainnet'", "'icp:test'\nRootKey = 'abcd'", "266 hex digits"},
		"a network's name as its ID":   {"bip122:\\w+", "signet", "not a valid CAIP-2 id"},
		"a Solana name as its ID":      {"'solana:\\w+'", "'solana:mainnet'", "genesis hash"},
		"a token without a contract":   {"Token = '" + usdt + "'", "", "without a Token is the chain's native coin"},
		"another contract for USDT":    {usdt, "0x71C7656EC7ab88b098defB751B7401B5f6d8976F", "not the contract of USDT"},
		"USDC's contract for USDT":     {usdt, "0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48", "is the contract of USDC"},
		"devnet's mint":                {"EPjFWdd5\\w+", "4zMMC9srt5Ri5X14GAgXhaHii3GnPAEERYPJgZJDncDU", "not the contract of USDC"},
		"six decimals for BTC":         {"('BTC'\nDecimals = )8", "${1}6", "Decimals = 8"},
		"18 decimals for USDT":         {"('USDT'\nDecimals = )6", "${1}18", "USDT has 6"},
		"a token without decimals":     {"('USDT'\n)Decimals = 6", "$1", "Decimals are missing"},
		"an ID in uppercase":           {"'usdt.eth'", "'USDT.eth'", "ID in lowercase"},
		"another ID for ether":         {"(ID|Asset) = 'eth'", "$1 = 'ether'", "ID = 'eth'"},
		"another asset's symbol":       {"'USDT'", "'BTC'", "asset usdt.eth"},
		"a stable BTC":                 {"Symbol = 'BTC'", "$0\nStable = true", "at most 1 USD"},
		"another ID for ICP":           {"(ID|Asset) = 'icp'(\nSymbol = 'ICP')?", "$1 = 'icp.icp'$2", "native coin"},
		"too low a fee for ICP":        {"Gas = 10_000", "Gas = 1", "transfer fee is 10000"},
		"too little gas":               {"Gas = 100_000", "Gas = 21_000", "a token uses more"},
		"tokens without a native coin": {"\\[\\[\\w+\\]\\]\n(ID|Asset) = 'sol'\n(.+\n)+", "", "native coin must be listed"},
		"a tip above the highest rate": {"MinTip = 1_000_000", "MinTip = 3_000_000_000_000", "must not exceed MaxRate"},
		"rates without room":           {"MinRate = 1_000_000", "MinRate = 1_250_000_000_000", "no payout could ever be planned"},
		"rates per vbyte":              {"MinRate = 1_500.*\nMaxRate = 200_000", "MinRate = 2\nMaxRate = 200", "MaxRate is 0.20 sat/vB"},
		"no first block":               {"Start = 1000", "", "entire history"},
		"a host and port as Addr":      {"/ip4/10.0.0.3/tcp/7101", "127.0.0.1:17102", "member node-1: Addr"},
		"a word as Addr":               {"/ip4/10.0.0.3/tcp/7101", "hello", "member node-1: Addr"},
		"a wildcard as Addr":           {"10.0.0.3/", "0.0.0.0/", "member node-1: Addr"},
		"one Addr twice":               {"10.0.0.3/", "10.0.0.6/", "same Addr"},
		"one operator twice":           {"'operator 2'", "'OPERATOR\u00a05 '", "same Operator"},
		"a member without a name":      {"'node-1'", "''", "needs an ID, a Name"},
		"a start in 500 years":         {"\nMillis = \\d+", "\nMillis = 17000000000000", "in the future"},
		"a brand that is not ASCII":    {"'Coffer'", "'Café'", "printable ASCII"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			file := filepath.Join(dir, "genesis.toml")
			writeFile(t, file, regexp.MustCompile(tc.pattern).ReplaceAllString(good, tc.replacement))
			for _, flags := range [][]string{{"--check"}, {"--dir", dir}} {
				if _, err := genesisCmd(t, append(flags, "--from", file)...); err == nil || !strings.Contains(err.Error(), tc.cause) {
					t.Fatalf("%v: got %v, want %q", flags, err, tc.cause)
				}
			}
			if _, err := genesisCmd(t, "--from", file, "--dir", dir, "--cluster", "another/0123"); err == nil {
				t.Fatal("the identifier of another cluster was accepted")
			}
			if _, err := datadir.LoadGenesis(dir); err == nil {
				t.Fatal("the rejected genesis was written")
			}
			existing, err := operation.ReadGenesis(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, flags := range [][]string{{"--cluster", existing.ClusterName()}, nil} {
				if _, err := genesisCmd(t, append(flags, "--from", file, "--dir", dir)...); err != nil {
					t.Fatalf("an existing cluster with %v: %v", flags, err)
				}
			}
			if loaded, err := datadir.LoadGenesis(dir); err != nil || loaded.Hash() != existing.Hash() {
				t.Errorf("an existing cluster's genesis changed or does not load: %v", err)
			}
		})
	}
}
