package core

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// Nothing but bounds that an argument was given for may be voted.
func TestBlameSecondsBounds(t *testing.T) {
	for sec, ok := range map[uint64]bool{0: false, MinBlameSeconds - 1: false, MinBlameSeconds: true, MaxBlameSeconds: true, MaxBlameSeconds + 1: false} {
		p := DefaultParams()
		p.BlameSeconds = sec
		if err := p.Validate(); err == nil != ok {
			t.Errorf("%d s: %v", sec, err)
		}
	}
}

// A round of boosted payouts must take some time: nothing else may be voted.
func TestBoostSecondsBounds(t *testing.T) {
	for sec, ok := range map[uint64]bool{0: false, 1: true, maxPeriod: true, maxPeriod + 1: false} {
		p := DefaultParams()
		p.BoostSeconds = sec
		if err := p.Validate(); (err == nil) != ok {
			t.Errorf("%d s: %v", sec, err)
		}
	}
}

func TestPolicyBounds(t *testing.T) {
	for name, spoil := range map[string]func(*Params){
		"grace too short":   func(p *Params) { p.FirstDipSeconds = 14 },
		"grace too long":    func(p *Params) { p.FirstDipSeconds = 61 },
		"repay grace":       func(p *Params) { p.RepayGraceSec = 3601 },
		"liquidators":       func(p *Params) { p.LiquidatorSec = 7*86_400 + 1 },
		"freeze":            func(p *Params) { p.FreezeDeficitBps = 10_001 },
		"target below 1":    func(p *Params) { p.TargetHF = fixed.MustParse("999999999999999999") },
		"target above 2":    func(p *Params) { p.TargetHF = fixed.MustParse("2000000000000000001") },
		"insurance share":   func(p *Params) { p.InsuranceBps = 10_001 },
		"insurance account": func(p *Params) { p.Insurance = []AccountID{"AB"} },
		"insurance doubled": func(p *Params) { p.Insurance = []AccountID{insured(1), insured(1)} },
		"too many insurance": func(p *Params) {
			p.Insurance = []AccountID{insured(1), insured(2), insured(3), insured(4), insured(5), insured(6), insured(7), insured(8), insured(9)}
		},
	} {
		g, _ := coreGenesis()
		if err := g.Validate(); err != nil {
			t.Fatal(err)
		}
		spoil(&g.Params)
		if g.Validate() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func insured(i int) AccountID { return Hash(seedOf("insurance", i)).String()[:32] }

// Chains for wallets alone are known, sorted and none that has coins.
func TestGenesisWallets(t *testing.T) {
	for name, tc := range map[string]struct {
		wallets []string
		ok      bool
	}{
		"none":             {nil, true},
		"two":              {[]string{"icp:test", "solana:devnet"}, true},
		"unsorted":         {[]string{"solana:devnet", "icp:test"}, false},
		"doubled":          {[]string{"icp:test", "icp:test"}, false},
		"one with coins":   {[]string{ethCAIP2}, false},
		"unknown":          {[]string{"cosmos:hub-4"}, false},
		"unknown Bitcoin":  {[]string{"bip122:00000000000000000000000000000000"}, false},
		"no reference":     {[]string{"solana"}, false},
		"an address in it": {[]string{"solana:devnet:x"}, false},
	} {
		g, _ := coreGenesis()
		g.Wallets = tc.wallets
		if err := g.Validate(); (err == nil) != tc.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}
