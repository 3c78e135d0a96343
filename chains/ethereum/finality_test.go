package ethereum

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/ledger/address"
)

// expectBlind lets time pass, and checks that the view has a cause in place of its fees once it has caught up.
func (f *follower) expectBlind(d time.Duration, cause error) {
	f.t.Helper()
	f.clock = f.clock.Add(d)
	o, err := f.try()
	for o.Behind > 0 {
		o, err = f.try()
	}
	if err != nil || !errors.Is(o.Stuck, cause) || o.Fee != nil {
		f.t.Errorf("%s: %v, fees %v, stuck: %v, want %v", f.kind, err, o.Fee, o.Stuck, cause)
	}
}

// freezeFinality imitates a rollup node that has lost Ethereum, but still receives the sequencer's blocks.
func (f *follower) freezeFinality() (resume func()) {
	f.stateBlocks = modelStart
	tags := strings.NewReplacer(`"safe"`, fmt.Sprintf(`"%#x"`, f.safe()), `"finalized"`, fmt.Sprintf(`"%#x"`, f.final()))
	behindGateway(f, func(_ http.ResponseWriter, body string) string { return tags.Replace(body) })
	return func() { tags = strings.NewReplacer() }
}

func TestFrozenFinalityIsReported(t *testing.T) {
	for _, kind := range rollupKinds {
		f := newFollower(t, kind, 4)
		resume := f.freezeFinality()
		if f.after(0); f.after(time.Hour).Fee == nil {
			t.Error("no fees before the outage limit")
		}
		f.expectBlind(time.Minute, chains.ErrStale)
		probetest.Expect(t, complaints(f), "finality", chains.Failed, "stalled")
		f.chain = f.adapter(t) // A restart does not hide a long stall.
		f.expectBlind(time.Hour, chains.ErrStale)
		f.chain.param.OutageSeconds = 4 * 3600
		f.after(time.Minute)
		f.chain.param.OutageSeconds = 0
		if resume(); f.after(time.Minute).Fee == nil {
			t.Error("no fees after the stall")
		}
	}
}

func TestIdleNitroChainIsNotStale(t *testing.T) {
	f := newFollower(t, address.KindNitro, 1)
	f.halted, f.allFinal = f.latest(), true
	f.freezeFinality()
	if f.after(0); f.after(5*time.Hour).Fee == nil {
		t.Error("no fees on an idle chain")
	}
	probetest.Expect(t, complaints(f), "sync", chains.Warning, "idle")
	probetest.Expect(t, f.adapter(t).Diagnose(t.Context(), nil, f.clock), "finality", chains.Passed, "")

	// Traffic resumes, so the block after the old finalized one is new.
	r := f.chain.rollup
	s := survey{at: modelGenesis.Add(modelStart * modelBlock), latest: r.survey.latest, final: header{Height: f.halted - 1, Time: uint64(modelGenesis.Unix())}}
	if stale, err := r.staleness(t.Context(), s); stale != nil || err != nil {
		t.Errorf("after traffic has resumed: %v, %v", stale, err)
	}
}

func TestMissingFinalStateIsReported(t *testing.T) {
	for _, onlyTokens := range []bool{false, true} {
		f := newFollower(t, address.KindNitro, 4)
		wait := 10 * time.Minute
		if onlyTokens {
			f.view.Native, wait = nil, wait+auditEvery
		}
		f.after(0)
		f.stateBlocks = 15 * minute
		f.expectBlind(wait, chains.ErrNoState)
		f.expectBlind(time.Minute, chains.ErrNoState)
		if f.stateBlocks = 60 * minute; f.after(time.Minute).Fee == nil {
			t.Error("no fees although the state is available again")
		}
	}
}

func TestBlindEthereumViewIsReported(t *testing.T) {
	for _, cause := range []error{nil, chains.ErrStale, chains.ErrNoState} {
		p, c, v := newProvider(t, 100, 1)
		v.Floats = v.Vaults
		if errors.Is(cause, chains.ErrStale) {
			p.genesis = p.genesis.Add(-3 * time.Hour)
		}
		p.replace = func(method string) string {
			if errors.Is(cause, chains.ErrNoState) && (method == "eth_call" || method == "eth_getBalance") {
				return `"error":{"code":-32000,"message":"missing trie node"}`
			}
			return ""
		}
		if o, _ := catchUp(t, c, v, nil); !errors.Is(o.Stuck, cause) || (o.Fee == nil) != (cause != nil) {
			t.Errorf("fees %v, stuck: %v, want %v", o.Fee, o.Stuck, cause)
		}
		if f := c.probeFinality(t.Context(), &block{header: mustParse(t, p.header(before))}, time.Now()); (f.Verdict == chains.Failed) != (cause != nil) {
			t.Errorf("with the cause %v, the doctor finds %+v", cause, f)
		}
	}
}

func TestFinalityOfOtherNetworks(t *testing.T) {
	for id, want := range map[uint64]error{gethDevChainID: nil, anvilChainID: nil, 12345: chains.ErrStale} {
		c, old := &Chain{chainID: id}, header{Height: 1, Time: 1}
		c.param.CAIP2 = fmt.Sprint("eip155:", id)
		if err := c.checkFinality(modelGenesis, old); err != nil {
			t.Errorf("chain %d is judged by its timestamps: %v", id, err)
		}
		if err := c.checkFinality(modelGenesis.Add(24*time.Hour), old); !errors.Is(err, want) {
			t.Errorf("chain %d after an idle day: %v", id, err)
		}
	}
}

func mustParse(t *testing.T, h any) header {
	t.Helper()
	parsed, err := parseHeader(marshal(t, h))
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}
