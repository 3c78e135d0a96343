package api_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
)

// passCut passes a cut of a pool's threshold to 75%. It begins after a minute, and takes a step every 20 seconds.
func (w *world) passCut(pool string) {
	w.Params(func(p *ledger.Params) { p.LowerSeconds, p.StepSeconds = 60, 20 })
	p := ledger.Proposal{Kind: ledger.ProposeSet, Text: "test", Changes: []ledger.Change{
		{Pool: pool, Name: "lt", Value: "7500"}, {Pool: pool, Name: "ltv", Value: "7100"},
	}}
	w.Say(ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
}

func TestThresholdCutPredictsTheHealthFactor(t *testing.T) {
	w, id := debtor(t)
	w.bitcoinAt(48_000)
	health := func() client.Health { return check(w.client.Account(w.ctx, id))(t).Health }
	evaluate := api.HealthChanges("", id)
	if w.passCut("usdt.eth"); health().AfterCuts != nil || len(evaluate(w.View())) > 0 {
		t.Error("a cut of another asset is reported")
	}
	w.passCut("btc")
	predicted := health().AfterCuts
	if predicted.Targets() != "btc=7500" || *predicted.HealthFactorShown != "1.80" || *health().HealthFactorShown != "1.92" {
		t.Fatalf("%+v", predicted)
	}
	for _, p := range check(w.client.Pools(w.ctx))(t).Pools {
		if p.ThresholdCut == nil || p.ThresholdCut.Pool != p.ID || p.ID == "btc" && *p.ThresholdCut != predicted.Cuts[0] {
			t.Errorf("pool %s: %+v", p.ID, p.ThresholdCut)
		}
	}
	if f := api.HealthChanges("", id)(w.View()); len(f) != 1 || f[0].Change != client.HealthInitial || f[0].AfterCuts == nil {
		t.Errorf("a new stream begins with %+v", f)
	}
	var frames []string
	for w.View().Millis < uint64(predicted.Cuts[0].LastStep.UnixMilli()) {
		w.Tick(10 * time.Second)
		for _, f := range evaluate(w.View()) {
			frames = append(frames, f.Change+" "+f.AfterCuts.Targets())
		}
	}
	if !slices.Equal(frames, []string{"cut btc=7500", "cut "}) {
		t.Errorf("frames: %q", frames)
	}
	if h := health(); h.AfterCuts != nil || *h.HealthFactorShown != *predicted.HealthFactorShown {
		t.Errorf("after the last step: %s, %+v", *h.HealthFactorShown, h.AfterCuts)
	}
}

func TestThresholdCutSparesEscrowLoansAndLenders(t *testing.T) {
	w := activeEscrow(t)
	w.Deposit(w.lender, "btc", ledger.PurposeSupply, 100_000_000)
	before := *w.loan().HealthShown
	w.passCut("btc")
	for _, id := range []string{w.id, w.lender} {
		if cuts := check(w.client.Account(w.ctx, id))(t).Health.AfterCuts; cuts != nil {
			t.Errorf("account %s: %+v", id, cuts)
		}
	}
	if w.Wait(3 * time.Minute); *w.loan().HealthShown != before {
		t.Errorf("the health factor changed from %s to %s", before, *w.loan().HealthShown)
	}
}

func TestStreamWarnsWhenPricesMakeACutDangerous(t *testing.T) {
	w, id := debtor(t)
	w.bitcoinAt(27_000)
	w.Tick(10 * time.Minute)
	w.bitcoinAt(27_000)
	w.passCut("btc")
	evaluate := api.HealthChanges("1", id)
	evaluate(w.View())
	for _, step := range []struct {
		usd  uint64
		want []string
	}{{26_900, nil}, {26_500, []string{"cut 0 1"}}, {26_800, nil}} {
		w.bitcoinAt(step.usd)
		var frames []string
		for _, f := range evaluate(w.View()) {
			frames = append(frames, f.Change+" "+f.Level.String()+" "+f.AfterCuts.Level.String())
		}
		if !slices.Equal(frames, step.want) {
			t.Errorf("at %d: %q, want %q", step.usd, frames, step.want)
		}
	}
}

// The hook is restarted between the events.
func TestHookPostsAThresholdCutItsDangerAndItsEnd(t *testing.T) {
	w, id := debtor(t)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	h := client.Hook{
		Nodes: []*client.Client{w.client}, Topics: []string{"account:" + id}, Levels: client.DefaultLevels(), To: receiver.URL,
		Secret: "0123456789abcdef", State: filepath.Join(t.TempDir(), "state"),
	}
	w.bitcoinAt(41_000)
	w.passCut("btc")
	for _, step := range []struct {
		want string
		then func()
	}{
		{"btc=7500", func() { w.bitcoinAt(39_500) }},
		{"btc=7500 below 1.5", func() { w.bitcoinAt(45_000); w.Wait(3 * time.Minute) }},
		{"", func() {}},
	} {
		ctx, cancel := context.WithCancel(w.ctx)
		var got struct{ Data client.HealthFrame }
		h.Told = func(_ string, body []byte, err error) {
			if err == nil && json.Unmarshal(body, &got) == nil {
				cancel()
			}
		}
		err := h.Run(ctx)
		cancel()
		posted := got.Data.AfterCuts.Targets()
		if posted != "" && got.Data.AfterCuts.Level != 0 {
			posted += " below " + got.Data.AfterCuts.Level.String()
		}
		if got.Data.Change != client.HealthCut || posted != step.want {
			t.Fatalf("posted %+v, want %q: %v", got.Data, step.want, err)
		}
		step.then()
	}
}
