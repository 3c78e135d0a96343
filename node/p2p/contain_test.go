package p2p

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"
)

// A handler that panics costs one message, on each protocol that has handlers.
func TestPanicInAHandlerDropsOnlyItsMessage(t *testing.T) {
	hosts := mesh(t, 2)
	sender, h := hosts[0], hosts[1]
	got := make(chan string, 1)
	handle := func(_ ID, body []byte) {
		if string(body) == "bad" {
			panic("a bug")
		}
		got <- string(body)
	}
	h.Handle(handle)
	h.HandleGossip(1, handle)
	h.HandleRequest(1, func(_ context.Context, from ID, body []byte) ([]byte, error) {
		handle(from, body)
		return nil, nil
	})
	for name, send := range map[string]func(body []byte) error{
		"session": func(body []byte) error { return sender.Send(t.Context(), h.ID(), body) },
		"gossip":  func(body []byte) error { return sender.SendTo(h.ID(), 1, body) },
		"request": func(body []byte) error { _, err := sender.Request(t.Context(), h.ID(), 1, body); return err },
	} {
		before := h.Refused(RefusedPanic)
		if err := send([]byte("bad")); (err != nil) != (name == "request") {
			t.Errorf("%s that panics: %v", name, err)
		}
		await(t, name+" is refused", func() bool { return h.Refused(RefusedPanic) == before+1 })
		if err := send([]byte(name)); err != nil || receive(t, "the next "+name, got) != name {
			t.Errorf("the next %s: %v", name, err)
		}
	}
}

func TestErrorTextOfAPeerIsShortAndPrintable(t *testing.T) {
	hosts := mesh(t, 2)
	h, hostile := hosts[0], hosts[1]
	hostile.HandleRequest(1, func(context.Context, ID, []byte) ([]byte, error) {
		return nil, errors.New("\x1b[2J\n\xff" + strings.Repeat("x", MaxRequest))
	})
	_, err := h.Request(t.Context(), hostile.ID(), 1, nil)
	if remote, ok := errors.AsType[*RemoteError](err); !ok || !strings.HasPrefix(remote.Text, "?[2J??x") {
		t.Errorf("%.40q", err)
	}
	if text := printable(make([]byte, MaxRequest)); len(text) != maxErrorText {
		t.Errorf("a text of %d bytes", len(text))
	}
}

// A peer that opens a new stream for each burst is held to the same rate. The test only fails if
// frames are read too fast, so a slow machine cannot fail it.
func TestGossipRateOutlastsTheStream(t *testing.T) {
	h := newTestHost(t, "receiver", silenceReset)
	key := testKey("flooder")
	began := time.Now()
	if err := h.SetPeers([]Peer{{ID: idOf(key), Role: Member}}); err != nil {
		t.Fatal(err)
	}
	flooder := stranger(t, key)
	if err := connect(flooder, h); err != nil {
		t.Fatal(err)
	}
	const streams, each = 2, gossipBurst - 10
	for range streams {
		s := rawStream(t, flooder, h, approveProtocol)
		heartbeats := make([]byte, each*gossipHeaderSize)
		if _, err := s.Write(heartbeats); err != nil {
			t.Fatal(err)
		}
		if err := s.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, s) // the host resets the stream once it has read everything
	}
	if took, least := time.Since(began), (streams*each-gossipBurst)*time.Second/gossipRate; took < least {
		t.Errorf("%d frames were read in %s; the rate needs %s", streams*each, took, least)
	}
}
