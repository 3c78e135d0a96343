package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/bounded"
)

// repeating is a transport that gives every request the same response.
type repeating string

func (r repeating) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(r)))}, nil
}

func repeatingNode(body string) *Client {
	return &Client{base: "http://127.0.0.1", http: &http.Client{Transport: repeating(body)}}
}

func TestAMalformedFrameEndsOnlyItsNodesStream(t *testing.T) {
	for _, kind := range []string{FrameLedger, FrameReset, FrameHealth, FrameLocal, FrameBeat} {
		faulty, honest := repeatingNode("id: 9\nevent: "+kind+"\ndata: x\n\n"), repeatingNode("id: 2\nevent: ledger\ndata: {}\n\n")
		var got []uint64
		watch := func(nodes ...*Client) error {
			return Watch(t.Context(), nodes, nil, 1, func(f Frame) error { got = append(got, f.Through); return context.Canceled })
		}
		if err := watch(faulty, honest); !errors.Is(err, context.Canceled) || len(got) != 1 || got[0] != 2 {
			t.Errorf("%s: frames %v, %v", kind, got, err)
		}
		if err := watch(faulty); !errors.Is(err, errInvalidFrame) {
			t.Errorf("%s, without another node: %v", kind, err)
		}
	}
}

func TestAnEndlessListIsRefused(t *testing.T) {
	if _, err := repeatingNode(`{"rows":[{}],"next":"again"}`).History(t.Context(), "a", "", 0); err == nil || !strings.Contains(err.Error(), "exceeds 256 MiB") {
		t.Error(err)
	}
}

type panicking struct{}

func (*panicking) UnmarshalJSON([]byte) error { panic("a planted panic") }

func TestAPanicOfADecoderIsTheNodesError(t *testing.T) {
	if err := repeatingNode("{}").Get(t.Context(), "/", nil, new(panicking)); !errors.Is(err, bounded.ErrPanic) {
		t.Error(err)
	}
}

func TestInventedAccountsEndOnlyTheirNodesStream(t *testing.T) {
	frame := func(i int) string { return fmt.Sprintf("event: health\ndata: {\"account\":\"%032x\"}\n\n", i) }
	var flood strings.Builder
	for i := range maxHealthAccounts + 1 {
		flood.WriteString(frame(i + 2))
	}
	faulty, honest := repeatingNode(flood.String()), repeatingNode(frame(1))
	faulty.name, honest.name = "faulty", "honest"
	q := &healthQueue{changed: make(chan struct{}, 1), latest: map[string]HealthFrame{}}
	err := Watch(t.Context(), []*Client{faulty, honest}, nil, 0, func(f Frame) error {
		if err := q.add(f); err != nil || f.Node == "faulty" {
			return err
		}
		return context.Canceled
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the hook ends: %v", err)
	}
}
