package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestDelegationsAreLimited(t *testing.T) {
	m, now := newMetered(nil), time.Now()
	admitted := func(caller string) (n int) {
		for range 2 * delegationsBurst {
			if m.admitDelegation(caller, now) == nil {
				n++
			}
		}
		return n
	}
	total := admitted("first")
	if total != callerDelegationsBurst {
		t.Errorf("one address had %d signatures verified at once", total)
	}
	for i := range 20 {
		total += admitted(fmt.Sprint(i))
	}
	if total != delegationsBurst {
		t.Errorf("all addresses had %d signatures verified at once", total)
	}
	if now = now.Add(time.Second); admitted("first") != callerDelegationsPerSecond {
		t.Error("the allowance does not recover at its rate")
	}

	m.delegations = newBuckets(1, 0) // It never holds a token, so the missing backend is not reached.
	_, err := m.Verdict(context.Background(), ledger.SignatureCheck{Scheme: address.SchemeICDelegation})
	if _, ok := errors.AsType[*Overloaded](err); !ok {
		t.Errorf("a signature above the limit: %v", err)
	}
}

func TestDelegationLimitsSayWhoseTheyAre(t *testing.T) {
	for _, want := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		m, now := newMetered(nil), time.Now()
		var err error
		for i := 0; err == nil; i++ {
			caller := "one address"
			if want == http.StatusServiceUnavailable {
				caller = fmt.Sprint(i)
			}
			err = m.admitDelegation(caller, now)
		}
		if p, _ := errors.AsType[*client.Problem](new(server).answer(errors.Join(err))); p == nil || p.Status != want {
			t.Errorf("%v: got %+v, want status %d", err, p, want)
		}
	}
}
