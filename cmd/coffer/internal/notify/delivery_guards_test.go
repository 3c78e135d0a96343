package notify

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	email "github.com/nicholas-fedor/shoutrrr/pkg/services/email/smtp"
)

// serveWithoutTLS plays a server that offers no STARTTLS and quotes an AUTH command in its rejection.
func serveWithoutTLS(conn net.Conn) (heard string) {
	defer conn.Close()
	c := textproto.NewConn(conn)
	_ = c.PrintfLine("220 ready")
	for line, err := c.ReadLine(); err == nil; line, err = c.ReadLine() {
		if heard += line + "\n"; strings.HasPrefix(line, "EHLO") {
			_ = c.PrintfLine("250-hello\r\n250 AUTH PLAIN LOGIN XOAUTH2")
		} else {
			_ = c.PrintfLine("500 unrecognized command: %s", line)
		}
	}
	return heard
}

var encodedToken = base64.StdEncoding.EncodeToString([]byte("user=alice\x01auth=Bearer " + hush + "\x01\x01"))

func TestTokenIsNotSentInTheClear(t *testing.T) {
	var s email.Service
	if err := s.Initialize(must(url.Parse("smtp://alice:"+hush+"@mail.example.org:587/?from=a@example.org&to=b@example.org&auth=OAuth2")), nil); err != nil {
		t.Fatal(err)
	}
	ours, theirs := net.Pipe()
	heard := make(chan string)
	go func() { heard <- serveWithoutTLS(theirs) }()
	_, _ = openSession(ours, s.Config)
	ours.Close()
	if text := <-heard; strings.Contains(text, encodedToken) {
		t.Errorf("a remote server without TLS received the access token:\n%s", text)
	}
}

func TestTokenIsNotInErrors(t *testing.T) {
	l := must((&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0"))
	defer l.Close()
	go func() {
		if conn, err := l.Accept(); err == nil {
			serveWithoutTLS(conn)
		}
	}()
	d := destination(t, fmt.Sprintf("smtp://alice:%s@%s/?from=a@example.org&to=b@example.org&auth=OAuth2", hush, l.Addr()))
	if err := d.Send(t.Context(), warning); err == nil || strings.Contains(err.Error(), encodedToken) {
		t.Errorf("the error contains the access token in base64: %v", err)
	}
}

// The manual drops a message only after about an hour of failures. Here the destination rejects a
// warning once, accepts a notice, and is then down for a moment while more messages arrive.
func TestWarningSurvivesAShortOutage(t *testing.T) {
	var posts atomic.Int64
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if posts.Add(1) != 2 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, "{}")
	}))
	defer srv.Close()
	d := destination(t, "ntfy://"+srv.Listener.Addr().String()+"/topic?scheme=http")
	file := filepath.Join(t.TempDir(), "state")
	var dropped atomic.Value
	n := &notifier{
		Config: Config{StateFile: file, Queued: func(Message) {}, Failed: func(err error) {
			if strings.Contains(err.Error(), "dropped") {
				dropped.Store(err.Error())
			}
		}},
		tracker: newTracker(must(loadState(file)), nil, nil, nil, time.Now()),
		pending: map[string]chan struct{}{d.name: make(chan struct{}, 1)},
	}
	queue := func(m ...Message) { n.update(func(*tracker) []Message { return m }) }
	queue(Message{Kind: "health", Title: "health factor below 1.05", Text: "text", Urgent: true}, Message{Title: "notice", Text: "text"})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { n.deliver(ctx, d); close(done) }()
	start := time.Now()
	for i := 0; i < 80 && dropped.Load() == nil; i++ {
		time.Sleep(50 * time.Millisecond)
		queue(Message{Title: fmt.Sprint("notice ", i), Text: "text"})
	}
	cancel()
	if <-done; dropped.Load() != nil {
		t.Errorf("after %s: %s", time.Since(start).Round(time.Second), dropped.Load())
	}
}

func TestRecoveryIsNotDroppedForAnotherSubject(t *testing.T) {
	var o outbox
	o.add(Message{Kind: "health-recovered", Account: "a"})
	o.add(Message{Kind: "set-aside", Account: "a", Urgent: true})
	if obsolete := o.delivered(o[1], time.Now()); len(obsolete) > 0 {
		t.Errorf("a suspended deposit made %q obsolete", obsolete[0].Kind)
	}
}
