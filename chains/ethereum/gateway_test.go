package ethereum

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/ledger/address"
)

// behindGateway puts a gateway before the model. It may change a request, or answer it and return "".
func behindGateway(f *follower, gateway func(w http.ResponseWriter, body string) string) {
	node := f.url
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		body := gateway(w, string(text))
		if body == "" {
			return
		}
		if answer, err := http.Post(node, "application/json", strings.NewReader(body)); err == nil {
			defer answer.Body.Close()
			_, _ = io.Copy(w, answer.Body)
		}
	}))
	f.t.Cleanup(s.Close)
	f.url = s.URL
	f.chain = f.adapter(f.t)
}

func complaints(f *follower) []chains.Finding {
	return slices.DeleteFunc(f.adapter(f.t).Diagnose(f.t.Context(), f.cursor, f.clock), func(x chains.Finding) bool { return x.Verdict == chains.Passed })
}

func rejectsGarbage(w http.ResponseWriter, body string, status int) bool {
	if !strings.Contains(body, `["0x02"]`) {
		return false
	}
	w.WriteHeader(status)
	_, _ = w.Write(refused([]byte(body), "typed transaction too short"))
	return true
}

// The OP Stack's gateway, proxyd, sends its own JSON-RPC errors with an HTTP error status.
func TestRejectionWithHTTPStatus(t *testing.T) {
	f := newFollower(t, address.KindOP, 4)
	behindGateway(f, func(w http.ResponseWriter, body string) string {
		if rejectsGarbage(w, body, http.StatusBadRequest) {
			return ""
		}
		if strings.Contains(body, "eth_sendRawTransaction") {
			w.WriteHeader(http.StatusBadRequest)
			_, _ = w.Write(refused([]byte(body), "transaction rejected"))
			return ""
		}
		return body
	})
	if found := complaints(f); len(found) > 0 {
		t.Errorf("the doctor rejects a working endpoint: %+v", found)
	}
	tx, _ := signedTransfer(t, 0, 0, testToken, stranger(1), 1)
	if err := f.chain.Broadcast(t.Context(), tx.raw); !errors.Is(err, chains.ErrRefused) {
		t.Errorf("a refusal is reported as: %v", err)
	}
}

func TestGatewayFailureIsNoRejection(t *testing.T) {
	for _, status := range []int{402, 403, 500, 503} {
		f := newFollower(t, address.KindOP, 1)
		behindGateway(f, func(w http.ResponseWriter, body string) string {
			if rejectsGarbage(w, body, status) {
				return ""
			}
			return body
		})
		probetest.Expect(t, complaints(f), "broadcast", chains.Failed, "")
	}
}

// An endpoint allows 10 blocks in a query, and too few queries in a row to cover the default range.
func TestLogLimitSurvivesRateLimit(t *testing.T) {
	const burst = 25
	f, left := newFollower(t, address.KindOP, 4), burst
	f.maxRange = 10
	f.spoil = func(method string, body []byte) []byte {
		if method == "eth_getLogs" {
			if left--; left < 0 {
				left = burst
				return refused(body, "rate limit exceeded")
			}
		}
		return body
	}
	probetest.Expect(t, complaints(f), "logs", chains.Warning, "about 7 blocks")
	f.chain.param.Start = f.latest() - 2*minute
	id := f.deposit(t, testToken, keyAddress(1), 100)
	f.clock = f.clock.Add(4 * time.Minute)
	for range 30 {
		if o, _ := f.try(); hasInflow(o, id) {
			return
		}
	}
	t.Error("the follower never found the deposit")
}

func TestUnknownBlockFormatSuggestsAnUpgrade(t *testing.T) {
	// An unknown field changes the hash, as a changed field does.
	const field, changed = `"extraData":"0x"`, `"extraData":"0x01"`
	f := newFollower(t, address.KindOP, 1)
	f.url = rewriter(t, f.url, field, changed)
	if found := probetest.Expect(t, complaints(f), "blocks", chains.Failed, ""); !strings.Contains(found.Advice, "upgrade Coffer") {
		t.Errorf("advice: %s", found.Advice)
	}
}

func TestGatewayFailureIsNoMissingState(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	behindGateway(f, func(w http.ResponseWriter, body string) string {
		if strings.Contains(body, "eth_getTransactionCount") {
			w.WriteHeader(http.StatusBadGateway)
			return ""
		}
		return body
	})
	probetest.Expect(t, complaints(f), "finality", chains.Failed, "a call failed")
}

func TestFollowerCatchesUpUnderLogAndRateLimits(t *testing.T) {
	for _, burst := range []int{6, 10} {
		f, left := newFollower(t, address.KindOP, 4), 0
		f.maxRange = 10
		f.spoil = func(method string, body []byte) []byte {
			if method == "eth_getLogs" {
				if left--; left < 0 {
					return refused(body, "rate limit exceeded")
				}
			}
			return body
		}
		f.chain.param.Start = f.latest() - 2*minute
		id, found := f.deposit(t, testToken, keyAddress(1), 100), false
		for step := 0; step < 200 && !found; step++ {
			left, f.clock = burst, f.clock.Add(2*time.Second)
			o, _ := f.try()
			found = hasInflow(o, id)
		}
		if !found {
			t.Errorf("with %d queries in a row, the follower never found the deposit", burst)
		}
	}
}
