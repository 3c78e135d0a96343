package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestWatchDoesNotTakeAProxysErrorForANodesAnswer(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"code":"Forbidden"}`, http.StatusForbidden)
	}))
	defer proxy.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	nodes := []*client.Client{orPanic(client.New(proxy.URL, nil))}
	if err := client.Watch(ctx, nodes, []string{"markets"}, 0, func(client.Frame) error { return nil }); !errors.Is(err, client.ErrNoAnswer) {
		t.Errorf("got %v, want ErrNoAnswer", err)
	}
}
