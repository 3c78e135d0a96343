package api_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// heartbeat returns a heartbeat of the guardian of serveGuarded, whose clock is ahead by skew.
func (w *world) heartbeat(skew time.Duration) client.Heartbeat {
	guardian, watcher, v := secp256k1.PrivKeyFromBytes([]byte{5}), secp256k1.PrivKeyFromBytes([]byte{1}), w.View()
	delegation := w.SignSchnorr(guardian, ledger.WatcherDigest(insuranceKeys[1]))[0]
	h := ledger.Heartbeat{
		Guardian: insuranceKeys[0], Watcher: insuranceKeys[1], Delegation: delegation[:],
		Millis: v.Millis + uint64(skew.Milliseconds()), Root: ledger.Hash{1}, SnapshotMillis: v.Millis,
	}
	return client.Heartbeat{
		Guardian: h.Guardian, Watcher: h.Watcher, Delegation: delegation, Millis: h.Millis, Root: h.Root.String(),
		SnapshotMillis: h.SnapshotMillis, Signature: w.SignSchnorr(watcher, h.Digest(v.Cluster))[0],
	}
}

func (w *world) postHeartbeat(h client.Heartbeat, status int, entries uint64) {
	w.t.Helper()
	before := w.View().Height
	if got, _, body := w.post("/v1/guardians/heartbeats", h); got != status || w.View().Height != before+entries {
		w.t.Fatalf("got status %d and %d log entries, want %d and %d: %v", got, w.View().Height-before, status, entries, body)
	}
}

func (w *world) listedBonds() *client.Bonds {
	w.t.Helper()
	b, err := w.client.Bonds(w.ctx)
	if err != nil {
		w.t.Fatal(err)
	}
	return b
}

func TestOnlyNewValidHeartbeatsEnterTheLog(t *testing.T) {
	w := serveGuarded(t)
	w.lockExternalBonds()
	if b := w.listedBonds(); b.Insured || b.BondWatch.Watching || b.BondWatch.Guardians[0].Seen != nil || b.EscrowWatch != nil {
		t.Errorf("without a heartbeat: %+v", b)
	}
	good := w.heartbeat(0)
	altered, stranger, malformed := good, good, good
	altered.SnapshotMillis--
	stranger.Guardian, malformed.Root = insuranceKeys[2], "ab"
	w.postHeartbeat(altered, http.StatusUnauthorized, 0)
	w.postHeartbeat(stranger, http.StatusForbidden, 0)
	w.postHeartbeat(malformed, http.StatusBadRequest, 0)
	w.postHeartbeat(w.heartbeat(48*time.Hour), http.StatusForbidden, 0)
	w.postHeartbeat(good, http.StatusOK, 1)
	w.postHeartbeat(good, http.StatusOK, 0)
	if b := w.listedBonds(); !b.Insured || !b.BondWatch.Watching || b.BondWatch.Guardians[0].Snapshot.UnixMilli() != int64(good.SnapshotMillis) {
		t.Errorf("after a heartbeat: %+v", b)
	}
}

func TestVotesShowTheCoverThatWouldFollow(t *testing.T) {
	w := serveGuarded(t)
	w.lockExternalBonds()
	account, err := w.client.Open(w.ctx, w.wallet.SignerBTC())
	if err != nil {
		t.Fatal(err)
	}
	w.Deposit(account.ID, "btc", ledger.PurposeSupply, 2e8)
	set := func(changes ...client.Setting) client.Proposal { return client.Proposal{Kind: "set", Changes: changes} }
	others := apitest.EscrowGuardians()[:1]
	replace, noLimit := client.Setting{Name: "guardians", Value: others[0]}, client.Setting{Name: "theft_cover_bps", Value: "0"}
	id := ledger.MemberID(ed25519.NewKeyFromSeed(make([]byte, 32)).Public().(ed25519.PublicKey))
	admit := client.Proposal{Kind: "admit", Seats: &client.Seats{In: &client.Newcomer{ID: id.String(), Name: "node-5", Operator: "five"}}}
	for _, tc := range []struct {
		proposal client.Proposal
		want     string
	}{
		{set(noLimit), `null`},
		{set(replace), `{"nowBps":15000,"afterBps":0,"suspendsDeposits":true}`},
		{set(replace, noLimit), `{"nowBps":15000,"afterBps":0,"suspendsDeposits":false}`},
		{admit, `{"nowBps":15000,"afterBps":10000,"suspendsDeposits":true}`},
	} {
		tc.proposal.Text = "reason"
		body, _ := json.Marshal(client.Vote{Yes: true, Proposal: &tc.proposal})
		r, answer := httptest.NewRequestWithContext(w.ctx, http.MethodPost, "http://localhost/vote", bytes.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		api.NewControl(w.Member(0), api.Config{}).ServeHTTP(answer, r)
		var said client.Said
		if err := json.Unmarshal(answer.Body.Bytes(), &said); err != nil || said.Outcome == nil {
			t.Fatal(answer.Body, err)
		}
		shown := []*client.CoverChange{said.Outcome.Ballot.TheftCover}
		if tc.proposal.Kind == "set" {
			shown = append(shown, said.Outcome.Preview.TheftCover)
		}
		for _, cover := range shown {
			if got, _ := json.Marshal(cover); string(got) != tc.want {
				t.Errorf("%s: got %s, want %s", body, got, tc.want)
			}
		}
	}

	before := w.listedBonds().External[0]
	w.Params(func(p *ledger.Params) { p.Guardians = others })
	if after := w.listedBonds().External[0]; before.FormerGuardians || !after.FormerGuardians {
		t.Errorf("a bond before and after a change of guardians: %+v, %+v", before, after)
	}
}
