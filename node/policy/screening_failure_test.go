package policy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestServiceIsFailingUntilItsNextVerdict(t *testing.T) {
	c, b := plantest.Paying(t)
	var status atomic.Int32
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q screened
		if json.NewDecoder(r.Body).Decode(&q) != nil || q.Address == "unusual" {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		w.WriteHeader(int(status.Load()))
		fmt.Fprint(w, `{"allow":false}`)
	}))
	defer service.Close()
	s := NewScreening(service.URL)
	payout := func() {
		if s.AskPayouts(t.Context(), c.State, b) == "" {
			t.Error("the payout is allowed")
		}
	}
	deposit := func() { s.ask(t.Context(), screened{Direction: "in"}) }
	recheck := func() {
		s.failedAt = time.Time{}
		s.Recheck(t.Context())
	}
	for i, step := range []struct {
		status  int32
		do      func()
		failing bool
	}{
		{http.StatusOK, payout, false},
		{http.StatusUnprocessableEntity, payout, false},
		{http.StatusBadGateway, deposit, false},
		{http.StatusBadGateway, payout, true},
		{http.StatusBadGateway, recheck, true},
		{http.StatusOK, deposit, true},
		{http.StatusOK, recheck, false},
		{http.StatusOK, func() { s.ask(t.Context(), screened{Direction: "out", Address: "unusual"}) }, true},
		{http.StatusOK, recheck, false},
	} {
		status.Store(step.status)
		if step.do(); (s.Failing() != "") != step.failing {
			t.Errorf("after step %d, the failure is %q", i, s.Failing())
		}
	}
}
