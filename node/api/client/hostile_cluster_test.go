package client_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/internal/testsig"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// revocableLog is the real ledger behind the real API, with a log whose uncertified entries can be undone.
type revocableLog struct {
	*apitest.Cluster
	members []ed25519.PrivateKey

	mu        sync.Mutex
	state     *ledger.State
	certified *ledger.State
	accepted  []acceptedRequest
	sequence  uint64
}

type acceptedRequest struct {
	height uint64
	text   string
}

func newRevocableLog(from *apitest.Cluster) *revocableLog {
	members, _ := ledgerdriver.Seeds("apitest").Members(4, "operator node-")
	return &revocableLog{Cluster: from, members: members, state: from.View().View(), certified: from.View(), sequence: 1 << 20}
}

func (l *revocableLog) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *revocableLog) View() (v *ledger.State) {
	l.change(func() { v = l.state.Frozen() })
	return v
}

func (l *revocableLog) Submit(_ context.Context, command []byte) (out api.Outcome, _ error) {
	l.change(func() {
		r := l.state.Execute(command)
		out = api.Outcome{Height: r.Header.Height, Code: r.Code}
		var c ledger.Command
		if ledger.Unmarshal(command, &c) == nil && r.Code == ledger.OK && len(r.Events) > 0 { // A repeated message has no events.
			l.accepted = append(l.accepted, acceptedRequest{out.Height, c.Intent.Text})
		}
	})
	return out, nil
}

// WaitHeight lets the log grow, as it does on a real cluster after entries were undone.
func (l *revocableLog) WaitHeight(_ context.Context, height uint64) error {
	l.change(func() {
		for l.state.Height < height {
			l.state.Execute(nil)
		}
	})
	return nil
}

func (l *revocableLog) ReadIndex(context.Context) (uint64, error) { return l.View().Height, nil }

// Certificate certifies the whole log, which can then no longer be undone.
func (l *revocableLog) Certificate(uint64) (c ledger.Certificate, _ []ledger.Header, _ bool) {
	l.change(func() {
		l.certified = l.state.Frozen()
		c = ledgerdriver.CertifyHead(l.certified, l.members[:3])
	})
	return c, nil, true
}

// tick lets two seconds pass, after which any request is under a state root.
func (l *revocableLog) tick() {
	l.change(func() {
		clock := ledger.Clock{Millis: l.state.Millis + 2000}
		for _, member := range l.members {
			l.sequence++
			a := testsig.Attest(member, l.state.Cluster, l.sequence, ledger.KindClock, clock)
			l.state.ExecuteWith(ledger.Marshal(ledger.Command{Attestation: a}), testsig.Verdicts{})
		}
	})
}

func (l *revocableLog) undo() {
	l.change(func() {
		l.state = l.certified.View()
		l.accepted = slices.DeleteFunc(l.accepted, func(r acceptedRequest) bool { return r.height > l.state.Height })
	})
}

// conduct is how the nodes treat one call of a client. Its zero value is honest.
type conduct struct {
	Nonce   int    // added to the account's next nonce
	Loans   string // "hidden" or "invented"
	Holds   bool   // a posted message is kept instead of executed
	Answer  string // replaces the result of a post: "OK", a code, "200", "proxy" or "lost"
	Lookup  string // replaces the result of a request's status: "OK" or a code
	Proof   int    // 0: current, 1: withheld, 2: forged, and otherwise selects an old one
	Version uint64 // the protocol version that is reported
}

// hostileNodes serves a revocableLog with a conduct, and keeps every message and proof for later.
type hostileNodes struct {
	log    *revocableLog
	honest http.Handler

	mu      sync.Mutex
	conduct conduct
	giveUp  func() // called once a call has become repetitive
	repeats int
	held    []client.Submission
	proofs  map[string][][]byte
}

func newHostileNodes(from *apitest.Cluster) *hostileNodes {
	log := newRevocableLog(from)
	return &hostileNodes{log: log, honest: api.New(log, api.Config{}), proofs: map[string][][]byte{}}
}

func (h *hostileNodes) behave(c conduct, giveUp func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.conduct, h.giveUp, h.repeats = c, giveUp, 0
}

func (h *hostileNodes) call(method, target string, body []byte) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(context.Background(), method, "http://localhost"+target, bytes.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.RemoteAddr = "127.0.0.1:1"
	h.honest.ServeHTTP(w, r)
	return w
}

func (h *hostileNodes) deliver(s client.Submission) *httptest.ResponseRecorder {
	return h.call(http.MethodPost, "/v1/requests", orPanic(json.Marshal(s)))
}

func (h *hostileNodes) messages() []client.Submission {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.held)
}

func (h *hostileNodes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // The client may have given up.
	h.mu.Lock()
	defer h.mu.Unlock()
	path := r.URL.Path
	if path == "/v1/requests" || strings.HasSuffix(path, "/proof") {
		if h.repeats++; h.repeats > 4 && h.giveUp != nil {
			h.giveUp()
		}
	}
	status, answer := h.answer(r, body)
	if status == 0 {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(answer)
}

func rejection(code string) (int, []byte) {
	return http.StatusConflict, fmt.Appendf(nil, `{"status":409,"code":%q,"retryable":false}`, code)
}

func (h *hostileNodes) answer(r *http.Request, body []byte) (int, []byte) {
	c, path := h.conduct, r.URL.Path
	success := fmt.Appendf(nil, `{"phase":"applied","code":"OK","logIndex":%d,"outflow":1}`, h.log.View().Height)
	switch {
	case path == "/v1/requests":
		return h.post(body, success)
	case strings.HasSuffix(path, "/proof"):
		return h.prove(path)
	case path == "/v1/requests/preview":
		return http.StatusOK, []byte(`{"code":"OK"}`)
	case strings.HasPrefix(path, "/v1/requests/") && c.Lookup != "":
		return http.StatusOK, bytes.Replace(success, []byte("OK"), []byte(c.Lookup), 1)
	}
	w := h.call(r.Method, r.URL.RequestURI(), body)
	var fields map[string]any
	if err := json.Unmarshal(w.Body.Bytes(), &fields); err != nil {
		panic(err)
	}
	id, isAccount := strings.CutPrefix(path, "/v1/accounts/")
	switch nonce, exists := fields["nextNonce"].(float64); {
	case path == "/v1/cluster" && c.Version != 0:
		fields["ledgerVersion"] = c.Version
	case isAccount && fields["loan"] != nil && c.Loans == "hidden":
		return rejection("UNKNOWN_ACCOUNT")
	case isAccount && exists:
		fields["nextNonce"] = max(0, int(nonce)+c.Nonce)
	case isAccount && c.Loans == "invented":
		h.conduct.Loans = "" // A client would look for a free loan for ever.
		return http.StatusOK, fmt.Appendf(nil, `{"id":%q,"nextNonce":99}`, id)
	}
	return w.Code, orPanic(json.Marshal(fields))
}

func (h *hostileNodes) post(body, success []byte) (int, []byte) {
	var s client.Submission
	if json.Unmarshal(body, &s) != nil {
		return 0, nil
	}
	h.held = append(h.held, s)
	if !h.conduct.Holds {
		if w := h.deliver(s); h.conduct.Answer == "" {
			return w.Code, w.Body.Bytes()
		}
	}
	switch h.conduct.Answer {
	case "OK":
		return http.StatusOK, success
	case "200": // A rejection with the status of a success.
		return http.StatusOK, bytes.Replace(success, []byte("OK"), []byte("BAD_NONCE"), 1)
	case "proxy":
		return http.StatusBadGateway, []byte(`{"code":"UpstreamFailed","retryable":false}`)
	case "", "lost":
		return 0, nil
	}
	return rejection(h.conduct.Answer)
}

func (h *hostileNodes) prove(path string) (int, []byte) {
	old, choice := h.proofs[path], h.conduct.Proof
	if choice > 2 && len(old) > 0 {
		return http.StatusOK, old[choice%len(old)]
	}
	if choice != 0 && choice != 2 {
		return rejection("UNKNOWN_PROOF")
	}
	h.log.tick()
	w := h.call(http.MethodGet, path, nil)
	if w.Code != http.StatusOK {
		return w.Code, w.Body.Bytes()
	}
	h.proofs[path] = append(old, w.Body.Bytes())
	if choice == 2 { // The results in the row lose their code OK.
		return w.Code, bytes.ReplaceAll(w.Body.Bytes(), []byte("024f4b"), []byte("024e4f"))
	}
	return w.Code, w.Body.Bytes()
}
