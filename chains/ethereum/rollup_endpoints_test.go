package ethereum

import (
	"bytes"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// endpointPair steps two adapters as a member with two endpoints does: they take turns, share the cursor, and a view
// counts if the other one confirms it.
type endpointPair struct {
	*follower
	adapters [2]*Chain
	turn     int
	faulty   func(on bool) // switches the fault of the first endpoint
}

func newEndpointPair(t *testing.T) *endpointPair {
	f := newFollower(t, address.KindOP, 1)
	f.after(0)
	return &endpointPair{follower: f, adapters: [2]*Chain{f.adapter(t), f.adapter(t)}, faulty: func(bool) {}}
}

func (p *endpointPair) step(d time.Duration) (chains.Observations, bool) {
	p.clock = p.clock.Add(d)
	defer func() { p.turn++; p.faulty(false) }()
	for i := range 2 {
		by := (p.turn + i) % 2
		p.faulty(by == 0)
		o, next, err := p.adapters[by].Watch(p.t.Context(), p.view, p.cursor)
		if err != nil {
			continue
		}
		p.faulty(by == 1)
		if ok, _ := p.adapters[1-by].Confirms(p.t.Context(), p.view, o); ok {
			p.cursor = next
			return o, true
		}
	}
	return chains.Observations{}, false
}

// A spend is found long before its fee is shown. While the endpoints differ on the fee, no view with it counts.
func TestRollupOneEndpointCannotSetAFee(t *testing.T) {
	for _, name := range []string{"fault of an hour", "endpoint replaced"} {
		t.Run(name, func(t *testing.T) {
			p := newEndpointPair(t)
			p.faulty = func(on bool) {
				if p.l1Fee = modelL1Fee; on {
					p.l1Fee = 1e18
				}
			}
			a, _ := p.spend(t, 0, 0, 1)
			p.plan(a)
			if o, ok := p.step(time.Second); !ok || spendOf(o, a.Name).Height == 0 {
				t.Fatalf("setup: %t, %+v", ok, o.Spends)
			}
			if name == "endpoint replaced" {
				p.faulty, p.adapters[0] = func(bool) {}, p.adapter(t)
			}
			unconfirmed := 0
			for i := range 60 {
				if i == 30 {
					p.faulty = func(bool) {}
				}
				o, ok := p.step(2 * time.Minute)
				if s := spendOf(o, a.Name); s.Final {
					if want := fixed.New(modelGas*modelPrice + modelL1Fee); s.Fee != want {
						t.Errorf("a confirmed view has the fee %s of one endpoint, want %s", s.Fee, want)
					}
					return
				} else if !ok {
					unconfirmed++
				}
			}
			t.Errorf("the spend is not final after two hours, and %d of 60 steps had no confirmed view", unconfirmed)
		})
	}
}

// For one step, an endpoint answers with the same high nonce at every height.
func TestRollupOneEndpointCannotHideAllLaterSpends(t *testing.T) {
	p := newEndpointPair(t)
	p.faulty = func(on bool) {
		if p.spoil = nil; on {
			p.spoil = func(method string, body []byte) []byte {
				if method != "eth_getTransactionCount" {
					return body
				}
				i := max(bytes.Index(body, []byte(`"result"`)), bytes.Index(body, []byte(`"error"`)))
				return append(body[:i:i], `"result":"0x100"}`...)
			}
		}
	}
	if _, ok := p.step(vaultsEvery); !ok {
		t.Fatal("setup: no view")
	}
	p.faulty, p.adapters[0] = func(bool) {}, p.adapter(t)
	a, height := p.spend(t, 0, 0, 1)
	a.Height = height
	p.plan(a)
	p.spend(t, 0, 1, 1) // a theft
	var err error
	if p.cursor, err = p.adapters[0].Rescan(p.cursor, height-10); err != nil {
		t.Fatal(err)
	}
	var o chains.Observations
	for range 20 {
		if o, _ = p.step(2 * time.Minute); len(o.Spends) == 2 {
			return
		}
	}
	t.Errorf("two honest endpoints and a rescan show neither the payout nor the theft: spends %+v, stuck: %v", o.Spends, o.Stuck)
}

// An adapter recovers from its own endpoint's false nonce, if the ledger has recorded the spend or the nonce falls again.
func TestRollupOneEndpointRecoversFromAFalseNonce(t *testing.T) {
	for name, falseNonce := range map[string]string{"recorded": "0x1", "fallen": "0x100"} {
		f := newFollower(t, address.KindOP, 1)
		f.after(0)
		f.spoil = replacing("eth_getTransactionCount", `"0x0"`, `"`+falseNonce+`"`)
		f.after(vaultsEvery)
		f.spoil = nil
		a, height := f.spend(t, 0, 0, 1)
		if name == "recorded" {
			a.Height = height
		}
		f.plan(a)
		if s := spendOf(f.after(time.Second), a.Name); s.Height != height {
			t.Errorf("%s: %+v", name, s)
		}
	}
}
