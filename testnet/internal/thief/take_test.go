package thief

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/testnet/icpnode"
	"github.com/coffer-network/coffer/tss/keystore"
)

// sharesOfCluster splits the keys of an apitest cluster so that two shares reconstruct them.
func sharesOfCluster(s *ledger.State) (secp, edwards []keystore.KeyShare) {
	split := func(id string, secret, order *big.Int) (shares []keystore.KeyShare) {
		key, _ := s.Keys.Get(id)
		for _, at := range []int64{3, 8} {
			y := new(big.Int).Add(secret, big.NewInt(12345*at))
			shares = append(shares, keystore.KeyShare{Pub: key.Pub, Secret: fmt.Appendf(nil, `{"Xi":%s,"ShareID":%d}`, y.Mod(y, order), at)})
		}
		return shares
	}
	scalar, seed := sha256.Sum256([]byte("apitest/ecdsa/0")), sha256.Sum256([]byte("apitest/ed25519/0"))
	expanded := sha512.Sum512(seed[:])
	expanded[0], expanded[31] = expanded[0]&248, expanded[31]&63|64
	slices.Reverse(expanded[:32])
	return split(ledger.KeyECDSA1, new(big.Int).SetBytes(scalar[:]), btcec.S256().N), split(ledger.KeyEd255191, new(big.Int).SetBytes(expanded[:32]), edwardsOrder())
}

func TestTooFewSharesOpenNothing(t *testing.T) {
	secp, edwards := sharesOfCluster(apitest.NewWithKeys(t).View())
	if _, err := combine(1, secp[:1], edwards); err == nil {
		t.Error("one secp256k1 share reconstructed the key")
	}
	if _, err := combine(1, secp, edwards[:1]); err == nil {
		t.Error("one Ed25519 share reconstructed the key")
	}
}

func TestTakeOnICP(t *testing.T) {
	const hideout = "k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae"
	node, err := icpnode.New(icpnode.Config{Seed: []byte("thief")})
	if err != nil {
		t.Fatal(err)
	}
	fund := func(canister, to string, units uint64) {
		if _, err := node.Fund(canister, to, units); err != nil {
			t.Error(err)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node.ServeHTTP(w, r)
		fund(icpnode.ICP, "2vxsx-fae", 1) // Others use the network too.
	}))
	defer server.Close()
	s := apitest.NewWithKeys(t, apitest.WithSolanaAndICP, func(g *ledger.Genesis) { g.Chains[2].RootKey = hex.EncodeToString(node.RootKey()) }).View()
	secp, edwards := sharesOfCluster(s)
	thieves, err := combine(1, secp, edwards)
	if err != nil {
		t.Fatal(err)
	}
	vault, _ := s.Vault(ledger.ICP, address.RoleHot)
	fund(icpnode.ICP, vault.PaidAt(), 5_000_000)
	fund(icpnode.USDC, vault.PaidAt(), 5_000_000)
	other := *thieves
	other.generation = 2
	if _, err := other.Take(t.Context(), s, server.URL, "icp", hideout); !errors.Is(err, ErrNothing) {
		t.Errorf("keys of another generation: %v", err)
	}
	for _, asset := range []string{"usdc.icp", "icp"} {
		loot, err := thieves.Take(t.Context(), s, server.URL, asset, hideout)
		if err != nil || loot.Amount != fixed.New(4_990_000) {
			t.Fatalf("took %s of %s: %v", loot.Amount, asset, err)
		}
		if left, err := thieves.Holds(t.Context(), s, server.URL, asset); err != nil || !left.IsZero() {
			t.Errorf("%s of %s is left: %v", left, asset, err)
		}
		if _, err := thieves.Take(t.Context(), s, server.URL, asset, hideout); !errors.Is(err, ErrNothing) {
			t.Errorf("empty vault of %s: %v", asset, err)
		}
	}
}

// The adapters verify a transaction and its signature as their chains do.
func TestSignedTransactionsVerify(t *testing.T) {
	s := apitest.NewWithKeys(t, apitest.WithSolanaAndICP).View()
	secp, edwards := sharesOfCluster(s)
	thieves, err := combine(1, secp, edwards)
	if err != nil {
		t.Fatal(err)
	}
	const onEthereum, onSolana = "0xe7f1725E7734CE288F8367e1Bb143E90bb3F0512", "9WzDXwBbmkg8ZTbNMqUxvQRAyrZzDsGYdLVL9zYtAWWM"
	seen := chains.Observations{Fee: &ledger.FeeReport{Rate: 1_000, Tip: 900_000}, Head: ledger.HeightReport{Hash: apitest.USDCMint}}
	for asset, to := range map[string]string{"eth": onEthereum, "usdt.eth": onEthereum, "sol": onSolana, "usdc.sol": onSolana} {
		on, err := aim(s, "http://127.0.0.1:1", asset)
		if err != nil {
			t.Fatal(err)
		}
		on.Chain = unusedNumbers{on.Chain}
		vault := thieves.vaults(s, on.param.Name, address.RoleHot)[0]
		anchor, attempt, amount, err := on.plan(t.Context(), s, vault, to, fixed.New(1e12), seen)
		if err != nil {
			t.Fatal(asset, err)
		}
		unsigned, err := on.Build(attempt)
		if err != nil {
			t.Fatal(asset, err)
		}
		spends, pays, err := on.Reads(unsigned)
		if err != nil || !slices.Equal(spends, []string{anchor}) || !slices.Equal(pays, []ledger.Payment{{Asset: asset, To: to, Amount: amount}}) {
			t.Errorf("%s: the transaction uses %v and pays %v: %v", asset, spends, pays, err)
		}
		signature, err := thieves.sign(s, vault, unsigned.Inputs[0])
		if err == nil {
			_, err = on.Finish(unsigned, []chains.Signature{signature})
		}
		if err != nil {
			t.Error(asset, err)
		}
	}
}

// unusedNumbers is a chain on which no nonce or number has been used.
type unusedNumbers struct{ chains.Chain }

func (unusedNumbers) Consumed(context.Context, []string) ([]string, error) { return nil, nil }
