package api_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const needsVersion4 = "requires protocol version 4, and this cluster runs version 3"

// serveMainnetWallets serves a cluster of a protocol version that knows the Internet Computer's root key.
func serveMainnetWallets(t *testing.T, version uint64) *world {
	t.Helper()
	return serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Version, g.Wallets = version, append(slices.Clone(g.Wallets), address.ICPMainnet)
		slices.Sort(g.Wallets)
	}))
}

func TestProposalsOfVersion4NameTheirVersion(t *testing.T) {
	w := serveMainnetWallets(t, 3)
	order := client.Settlement{TxID: strings.Repeat("ab", 32), Payments: []client.Compensation{{Account: strings.Repeat("cd", 16), Sats: 1}}}
	for _, p := range []client.Proposal{
		{Kind: "rekey", Text: "leak", Seats: &client.Seats{}}, {Kind: "settle", Text: "paid", Settle: &order}, {Kind: "abandon", Text: "theft", Address: "0x01"},
	} {
		height := w.View().Height
		answer := w.propose(t, p)
		if !strings.Contains(answer.Body.String(), needsVersion4) || w.View().Height != height {
			t.Errorf("%s: %d %s, with %d new log entries", p.Kind, answer.Code, answer.Body, w.View().Height-height)
		}
	}
}

func TestInternetIdentityIsOfferedFromVersion4(t *testing.T) {
	const principal = address.ICPMainnet + ":dmbtv-5adx2-dl3vf-2vil6-2vefs-dtm4j-emd7b-hc7da-52ydy-qs6kw-yae"
	for version, offered := range map[uint64]bool{3: false, 4: true} {
		w := serveMainnetWallets(t, version)
		cluster, err := w.client.Cluster(w.ctx)
		if err != nil || slices.Contains(cluster.Schemes, address.SchemeICDelegation) != offered {
			t.Fatalf("version %d: %+v, %v", version, cluster, err)
		}
		request := client.RenderRequest{Action: address.ActionOpenAccount, Signer: principal}
		_, _, rendered := w.post("/v1/requests/render", request)
		if notice, _ := rendered["notice"].(string); notice == "" || strings.Contains(notice, "identities cannot sign") == offered {
			t.Fatalf("version %d: %v", version, rendered)
		}
		request.Scheme = address.SchemeICDelegation
		text, _ := rendered["text"].(string)
		for path, body := range map[string]any{
			"/v1/requests/render": request,
			"/v1/requests":        client.Submission{Text: text, Signed: client.Signed{Scheme: request.Scheme, Signature: "AAAA", PublicKey: "00"}},
		} {
			_, _, answer := w.post(path, body)
			if detail, _ := answer["detail"].(string); strings.Contains(detail, needsVersion4) == offered {
				t.Errorf("version %d, %s: %v", version, path, answer)
			}
		}
	}
}
