package typed

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

const (
	eth     = "eip155:1337"
	btc     = "bip122:0f9188f13cb7b2c71f2a335e3a4fc328" // regtest
	mainBTC = "bip122:000000000019d6689c085ae165831e93"

	alice = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	segw  = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	base  = "mipcBbFg9gMiCh81Kj8tqqdgoZub1ZJRfn" // regtest, base58
)

func TestAddressIsTakenInEverySpellingOfItsChain(t *testing.T) {
	digits := alice[2:]
	for _, tc := range []struct{ typed, want string }{
		{alice, eth + ":" + alice},
		{strings.ToLower(alice), eth + ":" + alice},
		{"0x" + strings.ToUpper(digits), eth + ":" + alice},
		{"0X" + strings.ToUpper(digits), eth + ":" + alice},
		{"0X" + digits, eth + ":" + alice},
		{digits, eth + ":" + alice},
		{strings.ToLower(digits), eth + ":" + alice},
		{" " + alice + "\r\n", eth + ":" + alice},
		{"\ufeff" + alice + "\u200b", eth + ":" + alice},
		{"\u00a0“" + alice + "”,", eth + ":" + alice},
		{"`" + alice + "`", eth + ":" + alice},
		{alice[:20] + "\n" + alice[20:], eth + ":" + alice},
		{eth + ":" + alice, eth + ":" + alice},
		{"EIP155:1337:" + strings.ToLower(alice), eth + ":" + alice},
		{"eip155:0x539:" + strings.ToLower(alice), eth + ":" + alice},
		{"ethereum:" + alice, eth + ":" + alice},
		{"ethereum:pay-" + strings.ToLower(alice) + "@1337", eth + ":" + alice},
		{"ETHEREUM:" + alice + "?gas=21000&value=1e18", eth + ":" + alice},

		{segw, btc + ":" + segw},
		{strings.ToUpper(segw), btc + ":" + segw},
		{"bcrt1 qw50 8d6q ejxt dg4y 5r3z arva ry0c 5xw7 kygt 080", btc + ":" + segw},
		{btc + ":" + strings.ToUpper(segw), btc + ":" + segw},
		{strings.ToUpper(btc) + ":" + segw, btc + ":" + segw},
		{base, btc + ":" + base},
		{"bitcoin:" + segw, btc + ":" + segw},
		{"bitcoin://" + segw, btc + ":" + segw},
		{"BITCOIN:" + strings.ToUpper(segw) + "?AMOUNT=0.1&LABEL=a%20b", btc + ":" + segw},
		{"bitcoin:" + segw + "?label=for the rent&lightning=LNBC1", btc + ":" + segw},
		{"bitcoin:" + segw + "?bcrt=" + strings.ToUpper(segw), btc + ":" + segw},
	} {
		a, err := Address(tc.typed, btc, eth)
		if err != nil || a.String() != tc.want {
			t.Errorf("%q is read as %s (%v), want %s", tc.typed, a, err, tc.want)
		}
		if _, err := address.ParseCAIP10(a.String()); err != nil {
			t.Errorf("%q: what is given is not canonical: %v", tc.typed, err)
		}
	}
}

func TestAddressOfOtherWallets(t *testing.T) {
	for _, tc := range []struct{ typed, want string }{
		{"solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp:7S3P4HxJpyyigGzodYwHtCxZyUQe9JiBMHyRWXArAaKv", ""},
		{"icp:mainnet:2VXSXFAE", "icp:mainnet:2vxsx-fae"},
		{"ICP:mainnet:2vxsx-fae", "icp:mainnet:2vxsx-fae"},
	} {
		want := tc.want
		if want == "" {
			want = tc.typed
		}
		if a, err := Address(tc.typed); err != nil || a.String() != want {
			t.Errorf("%q is read as %s (%v), want %s", tc.typed, a, err, want)
		}
	}
}

// An address that could lose coins or pay the wrong recipient is rejected, and the error names the cause.
func TestAddressIsRefusedWithItsCause(t *testing.T) {
	wrong := strings.Replace(alice, "C7656E", "c7656E", 1)
	key := "0x" + strings.Repeat("ab12", 16)
	for _, tc := range []struct {
		typed, cause string
		chains       []string
	}{
		{"", "address is empty", nil},
		{"  \r\n", "address is empty", nil},
		{wrong, "invalid EIP-55 checksum", nil},
		{eth + ":" + wrong, "invalid EIP-55 checksum", nil},
		{"ethereum:" + wrong, "invalid EIP-55 checksum", nil},
		{alice[:41], "39 hex digits", nil},
		{alice + "0", "41 hex digits", nil},
		{alice[:41] + "G", "expected 0x and 40 hex digits", nil},
		{strings.Replace(alice, "C", "\u0421", 1), "U+0421", nil},
		{key, "private key", nil},
		{key[2:], "copy the address again", []string{"icp:mainnet"}},
		{"vitalik.eth", "names are not resolved", nil},
		{"eip155:1:" + alice, "the address must be on", nil},
		{"eip155:x:" + alice, "expected a number", nil},
		{"doge:1:D7Y55", "not a known chain", nil},
		{"lightning:lnbc1", "expected an address", nil},
		{strings.ToUpper(segw[:10]) + segw[10:], "mixes uppercase and lowercase", nil},
		{segw[:len(segw)-1] + "q", "copy it again", nil},
		{"bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4", "mainnet", []string{btc}},
		{"1BvBMSEYstWetqTFn5Au4m4GFg7xJaNVN2", "mainnet", []string{btc}},
		{"lnbcrt10u1pabc", "Lightning", []string{btc}},
		{alice, "is an Ethereum address", []string{btc}},
		{segw, "is a Bitcoin address", []string{eth}},
		{alice, "eip155:1:" + alice, []string{"eip155:1", eth}}, // several chains match, so the user must choose
		{alice, "specify the chain", []string{}},

		{"ethereum:" + alice + "/transfer?address=" + alice + "&uint256=1", "calls the token contract", nil},
		{"ethereum:" + alice + "@1337/approve?address=" + alice, "calls", nil},
		{"ethereum:" + alice + "@1", "for chain eip155:1", nil},
		{"ethereum:" + alice + "?data=0x00", "data", nil},
		{"ethereum:" + alice + "?req-x=1", "req-x", nil},
		{"ethereum:" + alice + "?value=1&value=2", "two amounts", nil},
		{"ethereum:" + alice + "?value=-1", "invalid amount", nil},
		{"ethereum:vitalik.eth", "names are not resolved", nil},
		{"bitcoin:" + segw + "?req-somethingyoudontunderstand=50", "req-somethingyoudontunderstand", nil},
		{"bitcoin:" + segw + "?amount=50,3", "invalid amount", nil},
		{"bitcoin:" + segw + "?amount=1&amount=2", "two amounts", nil},
		{"bitcoin:?lightning=lnbc1", "no on-chain address", nil},
		{"bitcoin:" + segw + "?bcrt=bcrt1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qzf4jry", "two addresses", nil},
		{"bitcoin:" + segw, "the address must be on", []string{eth}},
	} {
		chains := tc.chains
		if chains == nil {
			chains = []string{btc, eth}
		}
		a, err := Address(tc.typed, chains...)
		if err == nil || !strings.Contains(err.Error(), tc.cause) {
			t.Errorf("%q: %s, %v; want a refusal with %q", tc.typed, a, err, tc.cause)
			continue
		}
		if strings.ContainsAny(err.Error(), "\r\n\u0421") && tc.cause != "U+0421" || strings.Contains(err.Error(), key[2:]) {
			t.Errorf("%q: the refusal shows what it must not: %q", tc.typed, err)
		}
	}
}

func TestAmountOfAPaymentLink(t *testing.T) {
	for _, tc := range []struct {
		link, typed string
		native      bool
		cause       string
	}{
		{"bitcoin:" + segw + "?amount=0.1", "10000000", true, ""},
		{"bitcoin:" + segw + "?amount=0.10000000", "10000000", true, ""},
		{"bitcoin:" + segw, "10000000", true, ""},
		{"bitcoin:" + segw + "?amount=0.1", "", true, ""},
		{"bitcoin:" + segw + "?amount=0.2", "10000000", true, "asks for 0.20000000"},
		{"bitcoin:" + segw + "?amount=0.2", "max", true, "asks for 0.20000000"},
		{"ethereum:" + alice + "?value=2.014e18", "2014000000000000000", true, ""},
		{"ethereum:" + alice + "?value=1", "2014000000000000000", true, "asks for"},
		{"ethereum:" + alice + "?value=1e18", "1000000", false, "native coin"},
	} {
		p, err := ReadPayee(tc.link, btc, eth)
		if err != nil {
			t.Errorf("%s: %v", tc.link, err)
			continue
		}
		switch err := p.Fits(tc.typed, tc.native, 8, "BTC"); {
		case tc.cause == "" && err != nil:
			t.Errorf("%s with %s typed: %v", tc.link, tc.typed, err)
		case tc.cause != "" && (err == nil || !strings.Contains(err.Error(), tc.cause)):
			t.Errorf("%s with %s typed: %v, want %q", tc.link, tc.typed, err, tc.cause)
		}
	}
}

// Whatever is typed, what comes back is canonical or a refusal without controls.
func FuzzAddress(f *testing.F) {
	for _, s := range []string{alice, strings.ToLower(alice), segw, "bitcoin:" + segw + "?amount=1", eth + ":" + alice, "ethereum:" + alice + "@1337?value=1e3", "\x1b[2J"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		a, err := Address(s, btc, eth, mainBTC)
		if err != nil {
			if Printable(err.Error()) != err.Error() {
				t.Errorf("%q: refusal %q", s, err)
			}
			return
		}
		if again, err := address.ParseCAIP10(a.String()); err != nil || again != a {
			t.Errorf("%q: %s is not canonical: %v", s, a, err)
		}
	})
}
