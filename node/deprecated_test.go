//nolint:staticcheck // These tests call deprecated names on purpose.
package node

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/alert"
	oldhistory "github.com/coffer-network/coffer/node/api/history"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestDeprecatedGenesisMethods(t *testing.T) {
	s := plantest.Running(t).State
	g := s.Genesis
	asset, _ := g.Asset("btc")
	native, _ := g.Native(ledger.Bitcoin)
	chain, _ := g.Chain(ledger.Bitcoin)
	if asset.ID != "btc" || native.ID != "btc" || chain.Name != ledger.Bitcoin {
		t.Errorf("asset %q, native asset %q, chain %q", asset.ID, native.ID, chain.Name)
	}
	for _, a := range g.Assets {
		if token, ok := g.TokenAsset(a.Chain, a.Token); ok != (a.Token != "") || ok && token.ID != a.ID {
			t.Errorf("the token of %s is %q, %v", a.ID, token.ID, ok)
		}
	}
	if small, large := g.InflowDepth(ledger.Bitcoin, 1000), g.InflowDepth(ledger.Bitcoin, 1e15); small != 1 || large != 12 {
		t.Errorf("confirmations: %d and %d, want 1 and 12", small, large)
	}
	if got, want := g.Grammar(), s.Grammar(); !reflect.DeepEqual(got, want) {
		t.Errorf("grammar %+v, want %+v", got, want)
	}
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(strings.Repeat("s", 64)), 0o600); err != nil {
		t.Fatal(err)
	}
	rules := []alert.Rule{{Kind: alert.PriceBelow, Asset: "btc", Threshold: "1", URL: "http://127.0.0.1:1/", Secret: secret}}
	if _, err := alert.New(alert.Config{Rules: rules, Genesis: g}); err != nil {
		t.Errorf("an alert for an asset of the genesis: %v", err)
	}
}

func TestDeprecatedStateMethods(t *testing.T) {
	c, batch := plantest.Paying(t)
	s, wallet := c.State, plantest.WalletOf(t, plantest.HolderSeed)
	if coin := batch.Newest().Bitcoin.Inputs[0].Outpoint; !s.Custody(coin) || s.Custody("unknown:0") {
		t.Errorf("custody of %s: %v; of an unknown output: %v", coin, s.Custody(coin), s.Custody("unknown:0"))
	}
	g := s.Grammar()
	cmd := c.Intent(wallet, address.Command{
		Action: address.ActionWithdraw, Amount: g.Amount("btc", "70000000"), Pool: "btc", To: wallet.ID, MaxFee: g.Amount("btc", "10000"),
	})
	if valid, malformed := s.IntentChecks(cmd.Intent), s.IntentChecks(&ledger.Intent{Text: "no request"}); len(valid) != 1 || malformed != nil {
		t.Errorf("%d and %d signature checks, want 1 and 0", len(valid), len(malformed))
	}
	request, err := s.Read(cmd.Intent.Text)
	if err != nil {
		t.Fatal(err)
	}
	if limit, found := s.RefusalNumbers(request.Command, ledger.InsufficientBalance); limit != "60000000" || found != "70000000" {
		t.Errorf("limit %q, found %q", limit, found)
	}
	if record := oldhistory.Of(s, &cmd, ledger.Result{}); record.Request != request.ID || record.Amount != "70000000" {
		t.Errorf("history record %+v", record)
	}
}

func TestDeprecatedPlans(t *testing.T) {
	c, batch := plantest.Paying(t)
	attempt := batch.Newest()
	key := AttemptKey{Batch: batch.ID, Attempt: attempt.K}
	planned := time.UnixMilli(int64(attempt.Millis))
	for now, timely := range map[time.Time]bool{planned: true, planned.Add(time.Hour): false} {
		if got := JudgePlans(c.State, attempt.Height, now, nil); !maps.Equal(got, map[AttemptKey]bool{key: timely}) {
			t.Errorf("%s after the plan: %v", now.Sub(planned), got)
		}
	}
	if jobs := PlanSigning(c.State, attempt.Roster[0]); len(jobs) != 1 || jobs[0].Key() != key {
		t.Errorf("jobs %+v, want attempt %v", jobs, key)
	}
}
