package ethereum

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// A burst of errors of any length is no limit of the endpoint.
func TestRollupRecoversFromABurstOfErrors(t *testing.T) {
	f := newFollower(t, address.KindOP, 2)
	f.after(0)
	for _, burst := range []int{1, 2, 3, 4, 5, 24} {
		left := burst
		f.spoil = func(method string, body []byte) []byte {
			if method == "eth_getLogs" && left > 0 {
				left--
				return refused(body, "internal error")
			}
			return body
		}
		f.clock = f.clock.Add(time.Minute)
		for range burst {
			_, _ = f.try() // The steps fail while the burst lasts.
		}
		f.after(0)
		if l := f.chain.rollup.limits; left > 0 || l.blocks != rangeBlocks || l.addresses != rangeAddresses || l.listedOnly {
			t.Errorf("after %d of %d errors: limits %+v", burst-left, burst, l)
		}
	}
}

// With dust in every block and 80 ms for each request, the follower is still several times as fast as the chain.
func TestRollupKeepsUpWithDustInEveryBlock(t *testing.T) {
	const dusted = 2 * minute
	f := newFollower(t, address.KindOP, 2)
	f.after(0)
	for range dusted {
		f.clock = f.clock.Add(modelBlock)
		f.deposit(t, testToken, keyAddress(1), 1)
	}
	f.clock = f.clock.Add(untilSafe)
	begin := f.clock
	f.spoil = func(_ string, body []byte) []byte {
		f.clock = f.clock.Add(80 * time.Millisecond)
		return body
	}
	if o, err := f.try(); err != nil || o.Behind == 0 || len(o.Inflows) == 0 {
		t.Errorf("the first step must end early and keep its deposits: %v, %d behind, %d deposits", err, o.Behind, len(o.Inflows))
	}
	o := f.after(0)
	took := f.clock.Sub(begin)
	if t.Logf("two minutes of blocks took %s", took); len(o.Inflows) != int(dusted) || took > 30*time.Second {
		t.Errorf("%d deposits after %s", len(o.Inflows), took)
	}
	begin = f.clock
	if ok, err := f.adapter(t).Confirms(t.Context(), f.view, o); !ok || f.clock.Sub(begin) > 5*time.Second {
		t.Errorf("confirmed after %s: %t, %v", f.clock.Sub(begin), ok, err)
	}
}

func TestRollupLimitsItsEvents(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	s, err := f.chain.rollup.load(nil)
	if err != nil {
		t.Fatal(err)
	}
	for n := range 1<<20 + 1 {
		s.Inflows[strconv.Itoa(n)] = ledger.InflowFact{Address: keyAddress(0)}
	}
	if err := f.chain.rollup.step(t.Context(), s, f.view); !errors.Is(err, chains.ErrPicture) {
		t.Errorf("with %d events: %v", len(s.Inflows), err)
	}
}
