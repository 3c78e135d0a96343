package escrowwallet

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

var update = flag.Bool("update", false, "rewrite testdata/vectors.json")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func testKey(n byte) *btcec.PrivateKey {
	key, _ := btcec.PrivKeyFromBytes(bytes.Repeat([]byte{n}, 32))
	return key
}

var borrower, master = testKey(1), testKey(2)

func addressOf(network string, key *btcec.PrivateKey) string {
	return must(address.P2WPKH(network, key.PubKey().SerializeCompressed()))
}

func testKit(network string, guardians int, opened uint64) Kit {
	t := escrow.Terms{
		Cluster: "test/" + strings.Repeat("0", 32), Generation: 1, Account: strings.Repeat("a", 32), Key: PublicKey(borrower),
		Quorum: uint64(guardians/2 + 1), Opened: opened, Exit: opened + escrow.MinBlocks + escrow.ExitDelay,
		Asset: "usdt.eth", Amount: fixed.New(20_000_000_000), Decimals: 6, RefundTo: must(address.BitcoinChain(network)) + ":" + addressOf(network, borrower),
		Threshold: 7000, Bonus: 10800, RateLimit: 3000, FeeRate: 200_000,
	}
	for i := range guardians {
		t.Guardians = append(t.Guardians, PublicKey(testKey(byte(10+i))))
	}
	slices.Sort(t.Guardians)
	return must(NewKit(t, master.PubKey().SerializeCompressed()))
}

var testCoins = []escrow.Coin{{Outpoint: strings.Repeat("01", 31) + "ff:1", Sats: 50_000_000}, {Outpoint: strings.Repeat("02", 31) + "ee:0", Sats: 123_456}}

// permits signs as the cluster does.
func permits(c escrow.Contract, coins []escrow.Coin) (sigs []escrow.Signature) {
	delta := must(address.DeriveTaproot(c.Terms.KeyID(), master.PubKey().SerializeCompressed(), c.Path)).Delta
	var scalar btcec.ModNScalar
	scalar.SetBytes(&delta)
	key := btcec.PrivKeyFromScalar(scalar.Add(&master.Key))
	for _, digest := range must(c.PermitDigests(coins)) {
		sigs = append(sigs, signDigest(key, digest))
	}
	return sigs
}

func signDigest(key *btcec.PrivateKey, digest [32]byte) escrow.Signature {
	return escrow.Signature(must(schnorr.Sign(key, digest[:])).Serialize())
}

func inHex(digests ...[32]byte) (texts []string) {
	for _, d := range digests {
		texts = append(texts, hex.EncodeToString(d[:]))
	}
	return texts
}

func spendVector(s escrow.Spend, to string, feeRate uint64) map[string]any {
	c := s.Contract
	sigs := escrow.Signatures{Borrower: must(Sign(s, borrower))}
	v := map[string]any{
		"coins": s.Coins, "to": to, "feeRate": feeRate, "fee": s.Fee(), "txid": s.TxID(), "digests": inHex(s.Digests()...),
		"script": hex.EncodeToString(c.Script(s.Leaf)), "controlBlock": hex.EncodeToString(c.ControlBlock(s.Leaf)), "leafHash": inHex(c.LeafHash(s.Leaf))[0],
		"psbt": base64.StdEncoding.EncodeToString(must(PSBT(s))), "signatures": sigs.Borrower,
	}
	if s.Leaf == escrow.Release {
		sigs.Cluster = permits(c, s.Coins)
		v["permitDigests"], v["permits"] = inHex(must(c.PermitDigests(s.Coins))...), sigs.Cluster
	}
	v["transaction"] = hex.EncodeToString(must(s.Finish(sigs)))
	return v
}

// The SDK's tests read the same file. A change to an address or to the kit's data would strand existing escrows.
func TestVectors(t *testing.T) {
	var vectors []map[string]any
	for _, k := range []Kit{testKit(address.Regtest, 3, 500), testKit(address.Mainnet, escrow.MaxGuardians, 950_000), testKit(address.Signet, 1, 30_000)} {
		c, terms := k.Contract, k.Contract.Terms
		to := addressOf(terms.Network(), testKey(3))
		vectors = append(vectors, map[string]any{
			"name": fmt.Sprintf("%s, %d of %d guardians", terms.Network(), terms.Quorum, len(terms.Guardians)), "terms": terms,
			"borrowerPrivateKey": hex.EncodeToString(borrower.Serialize()), "masterKey": hex.EncodeToString(k.MasterKey),
			"hash": inHex(terms.Hash())[0], "ackDigest": inHex(terms.AckDigest())[0], "clusterKey": c.ClusterKey(), "root": inHex(c.Root())[0],
			"address": c.Address(), "outputScript": hex.EncodeToString(c.OutputScript()), "descriptor": c.Descriptor(), "kit": k.Text(),
			"collectionFee": terms.CollectionFee(1), "ceilingAtDue": terms.Ceiling(terms.Due()),
			"probe":   spendVector(c.Probe(), terms.RefundAddress(), 1000),
			"release": spendVector(must(c.Sweep(escrow.Release, testCoins, to, 2500)), to, 2500),
			"exit":    spendVector(must(c.Sweep(escrow.Exit, testCoins, to, 2500)), to, 2500),
		})
	}
	const file = "testdata/vectors.json"
	got := append(must(json.MarshalIndent(vectors, "", "  ")), '\n')
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got, must(os.ReadFile(file))) {
		t.Errorf("%s differs from what the package computes: if that is intended, run this test with -update", file)
	}
}
