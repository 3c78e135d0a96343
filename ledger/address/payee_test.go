package address

import (
	"reflect"
	"testing"
)

func TestControl(t *testing.T) {
	const btc, eth, sol, icp = "bip122:000000000019d6689c085ae165831e93:", "eip155:1:", "solana:test:", "icp:test:"
	nums, err := bitcoinNetworks[0].encode(program{kindP2TR, func() []byte { key := yOf(numsKey); return key[:] }()})
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]string{
		btc + "1CounterpartyXXXXXXXXXXXXXXXUWLpVr": "lost",
		btc + "1BitcoinEaterAddressDontSendf59kuE": "lost",
		btc + nums: "lost",
		btc + "bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4":                       "",
		eth + "0x1111111111111111111111111111111111111111":                       "lost",
		eth + "0x0000000000000068F116a894984e2DB1123eB395":                       "", // a mined vanity address
		sol + SolanaAddress(smallOrderY[3][:]):                                   "lost",
		sol + SolanaAddress(append([]byte{2}, make([]byte, 31)...)):              "lost",
		sol + "5Q544fKrFoe6tsEbD7S8EmxGTJYAKtTVhAW5Q5pge4j1":                     "doubt", // derived from a program
		sol + "not-an-address":                                                   "",
		icp + "rrkah-fqaaa-aaaaa-aaaaq-cai":                                      "lost", // governance
		icp + "883eef7c44be51afe4a4420d4df4beff708f3cf5dc5fa5f4ff7a3b9c0e2b9a1d": "",     // a wrong checksum
		icp + "mxzaz-hqaaa-aaaar-qaada-cai":                                      "doubt",
		icp + Principal([]byte{1, 2, 3}):                                         "doubt",
		icp + Principal(selfPrincipal([]byte("key"))):                            "",
		icp + ICPAccountOf(selfPrincipal([]byte("key")), [32]byte{1}).String():   "",
		icp + ICPAccountOf(selfPrincipal([]byte("key")), [32]byte{1}).ID:         "",
	}
	for _, contract := range ethereumSystemContracts {
		cases[eth+contract] = "lost" // fails if its EIP-55 checksum is wrong
	}
	for _, id := range solanaPrograms {
		cases[sol+id] = "lost"
	}
	for text, want := range cases {
		a, err := SplitCAIP10(text)
		if err != nil {
			t.Fatal(err)
		}
		if c := a.Control(); (c.Lost != "") != (want == "lost") || (c.Doubt != "") != (want == "doubt") {
			t.Errorf("%s: %+v, want %q", text, c, want)
		}
	}
}

// A new address field of a command is either a wallet that signs, or checked as a payee.
func TestPayeesCoversEveryAddressField(t *testing.T) {
	wallets := map[string]bool{"From": true, "Signer": true, "NewWallet": true, "Wallet": true}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Command]()) {
		if f.Type != reflect.TypeFor[CAIP10]() {
			continue
		}
		var c Command
		reflect.ValueOf(&c).Elem().FieldByIndex(f.Index).Set(reflect.ValueOf(CAIP10{Address: "x"}))
		if paid := len(c.Payees()) == 1; paid == wallets[f.Name] {
			t.Errorf("%s is a payee: %v", f.Name, paid)
		}
	}
	if c := (Command{Action: ActionRemovePayoutAddress, To: CAIP10{Address: "x"}}); len(c.Payees()) != 0 {
		t.Error("an address that is removed from the payout list counts as a payee")
	}
}
