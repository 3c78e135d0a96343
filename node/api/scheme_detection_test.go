package api_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

type countingPool struct {
	*apitest.Cluster
	verified atomic.Int64
}

func (p *countingPool) Verdict(ctx context.Context, c ledger.SignatureCheck) (bool, error) {
	p.verified.Add(1)
	return p.Cluster.Verdict(ctx, c)
}

func TestSchemesAreDetected(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, apitest.WithSolanaAndICP))
	w.borrower()
	pool := &countingPool{Cluster: w.Cluster}
	node := httptest.NewServer(api.New(pool, api.Config{History: w.History()}))
	defer node.Close()
	w.url = node.URL
	link := func(with string) client.Submission {
		by, co := w.wallet.SignerBTC(), check(check(client.NewWallet(w.wallet.Pin()))(t).Signer(with))(t)
		a := check(w.client.Prepare(w.ctx, address.Command{Action: address.ActionLinkWallet, Signer: by.ID(), NewWallet: co.ID()}))(t)
		return check(w.client.Sign(by, co, a))(t)
	}
	for _, tc := range []struct {
		with, scheme, coScheme, code string
		typedData                    bool
		verified                     int64
	}{
		{"sol", "bip322", "solana", "OK", false, 2},
		{"sol", "bip137", "solana-offchain-v1", "OK", false, 4},
		{"sol", "solana", "eip191", "OK", false, 2},
		{"icp", "", "", "OK", false, 2},
		{"p2tr", "", "", "OK", false, 2},
		{"eip712", "", "", "BAD_SIGNATURE", false, 2},
		{"eip712", "", "eip712", "SCHEME_UNSUPPORTED", false, 4},
		{"eip712", "", "eip191", "OK", true, 3},
	} {
		if tc.typedData {
			w.EIP712(true)
		}
		s, before := link(tc.with), w.View().Height
		s.Scheme, s.CoSignature.Scheme = tc.scheme, tc.coScheme
		_, _, answer := w.post("/v1/requests", s)
		if n := pool.verified.Swap(0); answer["code"] != tc.code || n != tc.verified || (w.View().Height > before) != (tc.code == "OK") {
			t.Errorf("%+v: %d verifications, %v", tc, n, answer)
		}
	}
	s := link("sol")
	s.Scheme, s.CoSignature.Signature = "bip137", strings.Repeat("ab", 64)
	if _, _, p := w.post("/v1/requests", s); !strings.Contains(fmt.Sprint(p["detail"]), "wallet to be linked") || pool.verified.Load() != 8 {
		t.Errorf("a bad second signature: %d verifications, %v", pool.verified.Load(), p)
	}
	if _, _, p := w.post("/v1/requests", map[string]string{"text": s.Text}); !strings.Contains(fmt.Sprint(p["detail"]), "signature is missing") {
		t.Errorf("no signature: %v", p)
	}
}

// Ledger's Solana library returns the number of signatures, the signature and the signed bytes in one base58 text.
func TestLedgerEnvelopesAreUnwrapped(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, apitest.WithSolanaAndICP))
	signer := check(w.wallet.Signer("sol"))(t)
	a := check(w.client.Prepare(w.ctx, address.Command{Action: address.ActionOpenAccount, Signer: signer.ID()}))(t)
	text := check(w.client.Sign(signer, nil, a))(t).Text
	key, length := string(base58.Decode(signer.ID().Address)), string([]byte{byte(len(text)), byte(len(text) >> 8)})
	submit := func(header string) map[string]any {
		signed := "\xffsolana offchain" + header + text
		envelope := "\x01" + string(base58.Decode(check(signer.Sign(signed))(t))) + signed
		_, _, answer := w.post("/v1/requests", map[string]string{"text": text, "signature": base58.Encode([]byte(envelope))})
		return answer
	}
	if answer := submit("\x01\x01" + key + length); !strings.Contains(fmt.Sprint(answer["detail"]), "update the Solana app") {
		t.Errorf("version 1 with a length prefix: %v", answer)
	}
	if answer := submit("\x00" + strings.Repeat("d", 32) + "\x00\x01" + key + length); answer["code"] != "OK" {
		t.Errorf("version 0 with an application domain: %v", answer)
	}
}

func TestPublishedExpiryLimitsAreTheLedgers(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	cluster, v := check(w.client.Cluster(w.ctx))(t), w.View()
	multisig := check(address.ParseCAIP10(apitest.BitcoinCAIP2 + ":bcrt1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qzf4jry"))(t)
	for signer, seconds := range map[address.CAIP10]uint64{w.wallet.SignerBTC().ID(): cluster.MaxExpirySeconds, multisig: cluster.MaxMultisigExpirySeconds} {
		limit := v.Refusal(ledger.Request{Command: &address.Command{Signer: signer}}, ledger.ExpiryTooFar).Limit
		if published := address.FormatTime(int64(v.Time() + seconds)); published != limit {
			t.Errorf("%s: the published limit is %s, and the ledger's is %s", signer, published, limit)
		}
	}
}
