package escrow

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"pgregory.net/rapid"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

const testAddress = "bc1q9vza2e8x573nczrlzms0wvx3gsqjx7vavgkx0l"

func testKey(i byte) (*btcec.PrivateKey, string) {
	k, pub := btcec.PrivKeyFromBytes([]byte{i})
	return k, fmt.Sprintf("%x", schnorr.SerializePubKey(pub))
}

func testContract() Contract {
	master, _ := testKey(1)
	t := Terms{
		Cluster: "test/" + strings.Repeat("0", 32), Generation: 1, Account: strings.Repeat("a", 32), Quorum: 2, Opened: 900_000,
		Exit: 900_000 + MinBlocks + ExitDelay, Asset: "usdt.eth", Amount: fixed.New(25_000e6), Decimals: 6,
		RefundTo: "bip122:000000000019d6689c085ae165831e93:" + testAddress, Threshold: 7000, Bonus: 10800, RateLimit: 3000, FeeRate: 200_000,
	}
	_, t.Key = testKey(2)
	for i := range byte(3) {
		_, g := testKey(3 + i)
		t.Guardians = append(t.Guardians, g)
	}
	slices.Sort(t.Guardians)
	return storage.Must(New(t, master.PubKey().SerializeCompressed()))
}

func testCoin(i int, sats uint64) Coin { return Coin{fmt.Sprintf("%064x:0", i+1), sats} }

func TestHashCoversEveryTerm(t *testing.T) {
	terms := testContract().Terms
	for i := range reflect.TypeFor[Terms]().NumField() {
		changed := terms
		reflect.ValueOf(&changed).Elem().Field(i).SetZero()
		if changed.Hash() == terms.Hash() {
			t.Errorf("the hash ignores %s", reflect.TypeFor[Terms]().Field(i).Name)
		}
	}
}

func TestCeiling(t *testing.T) {
	terms := testContract().Terms
	for height, want := range map[uint64]uint64{0: 25_000e6, terms.Opened + 1: 25_000_142_695, terms.Opened + 5_256: 25_750e6, 1 << 60: 26_232_876_713} {
		if got := terms.Ceiling(height); got != fixed.New(want) {
			t.Errorf("at height %d: got %s, want %d", height, got, want)
		}
	}
}

func TestSeizureStartsAtTheThresholdOrWhenDue(t *testing.T) {
	terms := testContract().Terms
	coins := []Coin{testCoin(0, 1e8+49_200)}
	at := func(height, debt uint64) (Seizure, error) {
		return terms.Seize(coins, fixed.New(debt), height, Prices{fixed.New(30_000e8), fixed.New(1e8), 6})
	}
	if _, err := at(terms.Due()-1, 21_000e6); !errors.Is(err, ErrHealthy) {
		t.Errorf("at the threshold: %v", err)
	}
	for _, c := range [][3]uint64{{terms.Due() - 1, 21_000e6 + 1, 75_600_000}, {terms.Due(), 3_000e6, 10_800_000}, {terms.Due(), 1, MinSeized}} {
		if z, err := at(c[0], c[1]); err != nil || z != (Seizure{fixed.New(c[1]), c[2]}) {
			t.Errorf("%v: got %+v, %v", c, z, err)
		}
	}
}

// A further coin never lowers the collateral, and the counted coins do not depend on the order of arrival.
func TestCountedCoins(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms := testContract().Terms
		terms.FeeRate = rapid.Uint64Range(1, 2_000_000).Draw(t, "rate")
		all := []Coin{testCoin(100, 1e7)}
		counted := all
		for i, sats := range rapid.SliceOfN(rapid.Uint64Range(MinCoin-1, 4*MinCoin), 1, 20).Draw(t, "coins") {
			all = append(all, testCoin(i, sats))
			next := terms.Counted(all[0], append(slices.Clone(counted), all[i+1]))
			if terms.Collateral(next) < terms.Collateral(counted) || len(next) > MaxCoins || !slices.Equal(next, terms.Counted(all[0], all)) {
				t.Fatalf("%v follows %v", next, counted)
			}
			counted = next
		}
	})
}

// Every seizure has a collection, in which the liquidator gets at most the bonus and the borrower the rest.
func TestSeizureIsBoundedAndCollectable(t *testing.T) {
	c := testContract()
	rapid.Check(t, func(t *rapid.T) {
		coins := []Coin{testCoin(0, rapid.Uint64Range(MinCoin, 1e10).Draw(t, "sats"))}
		debt, usd := rapid.Uint64Range(1, 1e12).Draw(t, "debt"), rapid.Uint64Range(100, 1e6).Draw(t, "price")
		z, err := c.Terms.Seize(coins, fixed.New(debt), c.Terms.Due(), Prices{fixed.New(usd * 1e8), fixed.New(1e8), 6})
		repaid, _ := z.Repaid.Uint64()
		if err != nil || repaid == 0 || repaid > debt || c.Terms.Ceiling(c.Terms.Due()).Less(z.Repaid) || z.Sats > max(MinSeized, (repaid+2)*108/usd) {
			t.Fatalf("%+v, %v", z, err)
		}
		s, err := c.Collection(coins, testAddress, z.Sats)
		if err != nil || s.Fee() < 49_200 || s.Fee() >= 49_200+546 || s.Tx().TxOut[0].Value != int64(z.Sats) {
			t.Fatalf("%+v: %v", z, err)
		}
	})
}

func TestFinishRejectsWrongSignatures(t *testing.T) {
	c := testContract()
	sign := func(i byte, s Spend) []Signature {
		k, _ := testKey(i)
		return []Signature{Signature(storage.Must(schnorr.Sign(k, s.Digests()[0][:])).Serialize())}
	}
	exit := storage.Must(c.Sweep(Exit, []Coin{testCoin(0, MinCoin)}, testAddress, 1000))
	if _, err := exit.Finish(Signatures{Borrower: sign(2, exit)}); err != nil {
		t.Fatal(err)
	}
	for name, finish := range map[string]func() ([]byte, error){
		"another key":         func() ([]byte, error) { return exit.Finish(Signatures{Borrower: sign(3, exit)}) },
		"another transaction": func() ([]byte, error) { return exit.Finish(Signatures{Borrower: sign(2, c.Probe())}) },
		"no permit":           func() ([]byte, error) { return c.Probe().Finish(Signatures{Borrower: sign(2, c.Probe())}) },
	} {
		if _, err := finish(); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

func TestSweepRejectsBadInput(t *testing.T) {
	c, coin := testContract(), testCoin(0, MinCoin)
	for name, coins := range map[string][]Coin{
		"no coin": nil, "a coin twice": {coin, coin}, "dust": {testCoin(0, 600)}, "a short ID": {{"1:0", MinCoin}}, "too much": {testCoin(0, maxSats+1)},
	} {
		if _, err := c.Sweep(Release, coins, testAddress, 1000); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	if _, err := c.Sweep(Release, []Coin{coin}, "tb1qw508d6qejxtdg4y5r3zarvary0c5xw7kxpjzsx", 1000); err == nil {
		t.Error("an address of another network was accepted")
	}
}
