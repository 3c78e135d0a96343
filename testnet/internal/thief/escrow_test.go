package thief

import (
	"encoding/hex"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/txscript"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The attempts prove something only if they are well formed, so the same transactions must pass with the borrower's key.
func TestEscrow01_AttemptsLackOnlyTheKeys(t *testing.T) {
	const hideout = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	thieves := &Thieves{generation: 1, key: big.NewInt(7)}
	borrower, _ := btcec.PrivKeyFromBytes([]byte{1})
	guardian, _ := btcec.PrivKeyFromBytes([]byte{2})
	name := func(k *btcec.PrivateKey) string { return hex.EncodeToString(schnorr.SerializePubKey(k.PubKey())) }
	c, err := escrow.New(escrow.Terms{
		Cluster: "test/" + strings.Repeat("c", 32), Generation: 1, Account: strings.Repeat("a", 32), Key: name(borrower),
		Guardians: []string{name(guardian)}, Quorum: 1, Opened: 100, Exit: 10_000, Asset: "usdt.eth", Amount: fixed.New(1),
		RefundTo: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328:" + hideout, Threshold: 7_000, Bonus: 10_800, FeeRate: 1_000,
	}, thieves.child([32]byte{}).PubKey().SerializeCompressed())
	check(err)
	cluster, err := thieves.EscrowKey(c)
	check(err)
	coin := escrow.Coin{Outpoint: strings.Repeat("b", 64) + ":0", Sats: 1_000_000}
	digests, err := c.PermitDigests([]escrow.Coin{coin})
	check(err)
	permit, err := schnorr.Sign(cluster, digests[0][:])
	check(err)

	passing := func(key *btcec.PrivateKey) (names []string) {
		attempts, err := EscrowAttempts(key, c, coin, new(escrow.Signature(permit.Serialize())), hideout)
		check(err)
		previous := txscript.NewCannedPrevOutputFetcher(c.OutputScript(), int64(coin.Sats))
		for _, a := range attempts {
			vm, err := txscript.NewEngine(c.OutputScript(), a.Tx, 0, txscript.StandardVerifyFlags, nil, txscript.NewTxSigHashes(a.Tx, previous), int64(coin.Sats), previous)
			if err == nil && vm.Execute() == nil {
				names = append(names, a.Name)
			}
		}
		return names
	}
	if got := passing(cluster); len(got) > 0 {
		t.Errorf("the cluster's key passes %q", got)
	}
	want := []string{"the exit in the borrower's place", "the release with the permit, in the borrower's place"}
	if got := passing(borrower); !slices.Equal(got, want) {
		t.Errorf("the borrower's key passes %q, want %q", got, want)
	}
	if _, err := (&Thieves{generation: 1, key: big.NewInt(8)}).EscrowKey(c); err == nil {
		t.Error("another master key gave the escrow's key")
	}
}
