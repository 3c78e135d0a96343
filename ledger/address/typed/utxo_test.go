package typed_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

var utxoHash = bytes.Repeat([]byte{7}, 20)

func base58Address(version byte) string { return base58.CheckEncode(utxoHash, version) }

// onNetwork returns a network's CAIP-2 ID and a P2WPKH address on it.
func onNetwork(t *testing.T, network string) (chain, segwit string) {
	t.Helper()
	chain, err := address.UTXOCAIP2(network)
	if err == nil {
		segwit, err = address.AddressOf(network, append([]byte{0, 20}, utxoHash...))
	}
	if err != nil {
		t.Fatal(err)
	}
	return chain, segwit
}

func TestLitecoinPayees(t *testing.T) {
	ltc, ltc1 := onNetwork(t, address.Litecoin)
	btc, _ := onNetwork(t, address.Mainnet)
	for text, want := range map[string]string{
		ltc1: ltc1, strings.ToUpper(ltc1): ltc1, ltc + ":" + ltc1: ltc1, "LITECOIN:" + strings.ToUpper(ltc1): ltc1,
		base58Address(48): base58Address(48), "litecoin://" + base58Address(50) + "?label=a b": base58Address(50),
	} {
		if a, err := typed.Address(text, btc, ltc, "eip155:1"); err != nil || a.String() != ltc+":"+want {
			t.Errorf("%s: %s, %v", text, a, err)
		}
	}
	if p, err := typed.ReadPayee("litecoin:"+ltc1+"?amount=1.5", ltc); err != nil || p.Asks != "150000000" {
		t.Errorf("a link with an amount: %+v, %v", p, err)
	}
}

func TestAPayeeOfAnotherUTXOChainIsRejectedWithItsCause(t *testing.T) {
	ltc, ltc1 := onNetwork(t, address.Litecoin)
	btc, bc1 := onNetwork(t, address.Mainnet)
	ltcTest, tltc1 := onNetwork(t, address.LitecoinTestnet)
	btcTest, _ := onNetwork(t, address.Signet)
	shared, mweb := base58Address(111), "ltcmweb1"+strings.Repeat("q", 113)
	for _, c := range []struct{ text, chain, cause string }{
		{bc1, ltc, "on Bitcoin mainnet, but the address must be on Litecoin mainnet"},
		{base58Address(0), ltc, "on Bitcoin mainnet, but"},
		{ltc1, btc, "on Litecoin mainnet, but the address must be on Bitcoin mainnet"},
		{base58Address(50), btc, "on Litecoin mainnet, but"},
		{tltc1, ltc, "on Litecoin testnet, but the address must be on mainnet"},
		{shared, ltc, "on Litecoin testnet, but"},
		{base58Address(48), "eip155:1", "is a Litecoin address"},
		{ltc1, "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp", "is a Litecoin address"},
		{networkPayee, ltc, "is an Ethereum address, but the address must be on Litecoin"},
		{base58Address(5), ltc, "begins with M"},
		{"litecoin:" + base58Address(5), ltc, "is ambiguous"},
		{base58Address(196), ltcTest, "begins with Q"},
		{mweb, ltc, "MWEB"},
		{"TMWEB1" + strings.Repeat("Q", 113), ltcTest, "MWEB"},
		{"bitcoin:" + shared, ltcTest, "a payment on bitcoin"},
		{"litecoin:" + shared, btcTest, "a payment on litecoin"},
		{btcTest + ":" + shared, ltcTest, "(Bitcoin), but"},
		{"litecoin:" + bc1, ltc, "on Bitcoin mainnet, but"},
		{ltc1[:len(ltc1)-1], ltc, "a character is wrong"},
		{base58.CheckEncode(bytes.Repeat([]byte{1}, 33), 0xb0), ltc, "a private key"},
	} {
		a, err := typed.Address(c.text, c.chain)
		if err == nil || !strings.Contains(err.Error(), c.cause) || strings.Contains(err.Error(), base58Address(50)[:8]) && c.text != base58Address(50) {
			t.Errorf("%s on %s: %s, %v", c.text, c.chain, a, err)
		}
	}
	for text, cause := range map[string]string{mweb: "MWEB", bc1[:len(bc1)-1]: "on Bitcoin mainnet", ltc1[:len(ltc1)-1]: "on Litecoin mainnet"} {
		if _, err := typed.Address(text, btc, "eip155:1", ltc); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s on any chain: %v", text, err)
		}
	}
}

func TestALitecoinWalletIsNoSigner(t *testing.T) {
	ltc, rltc1 := onNetwork(t, address.LitecoinRegtest)
	btc, _ := onNetwork(t, address.Regtest)
	shared := base58Address(111)
	both := []typed.Listed{{Name: "btc", CAIP2: btc}, {Name: "ltc", CAIP2: ltc}}
	for _, chains := range [][]typed.Listed{both, both[:1], both[1:]} {
		for _, text := range []string{rltc1, base58Address(58), ltc + ":" + shared, "litecoin:" + shared} {
			if _, err := typed.ReadSigner(text, chains...); err == nil || !strings.Contains(err.Error(), "Litecoin wallets cannot sign") {
				t.Errorf("%s with %v: %v", text, chains, err)
			}
		}
	}
	signer, err := typed.ReadSigner(shared, both...)
	if payee, _ := typed.ReadListed(shared, both...); err != nil || signer.Chain() != btc || payee.CAIP10 != signer {
		t.Errorf("an address of both test networks changed its meaning: %s and %s, %v", signer, payee, err)
	}
}

func TestLitecoinAmountsAndIDs(t *testing.T) {
	for _, text := range []string{"1.5", "1.5 ltc", "Ł1.5", "1,5 Ł", "150,000,000 litoshi"} {
		if units, err := typed.Amount(text, 8, "LTC"); err != nil || units != "150000000" {
			t.Errorf("%s: %s, %v", text, units, err)
		}
	}
	for text, symbol := range map[string]string{"Ł1": "BTC", "5 litoshis": "BTC", "₿1": "LTC", "5 sats": "LTC"} {
		if units, err := typed.Amount(text, 8, symbol); err == nil {
			t.Errorf("%s was read as %s base units of %s", text, units, symbol)
		}
	}
	tx := strings.Repeat("ab", 32)
	for text, want := range map[string]string{"LTC:" + strings.ToUpper(tx) + ":3": "ltc:" + tx + ":3", "ltc:" + tx: tx, "btc:" + tx + ":3": tx + ":3"} {
		if got := typed.Names(text); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: %v", text, got)
		}
	}
	for _, page := range []string{"/tx/", "/litecoin/transaction/", "/ltc/tx/", "/tx/LTC/", "/explorer/transactions/ltc/"} {
		if got := typed.Reference("https://explorer.example" + page + tx); got != tx {
			t.Errorf("%s: %s", page, got)
		}
	}
}

func TestABase58AddressMayBeginWithLTC1(t *testing.T) {
	const chain = "bip122:12a765e31ffd4059bada1e25190f6e98"
	for _, prefix := range []string{"LTC1", "LTc1"} {
		a := base58.CheckEncode(base58.Decode(prefix + strings.Repeat("m", 30))[1:21], 48)
		if _, err := address.ScriptOf(address.Litecoin, a); err != nil || !strings.HasPrefix(a, prefix) {
			t.Fatalf("%s: %v", a, err)
		}
		if _, err := typed.ReadPayee(a, chain); err != nil {
			t.Errorf("the ledger pays %s, but: %v", a, err)
		}
	}
}
