package notify

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
)

// hush stands for every secret in these tests.
const hush = "hushhush"

var warning = Message{Title: "Coffer: title", Text: "First line.\nSecond line.", Urgent: true}

func destination(t *testing.T, url string) Destination {
	t.Helper()
	all, err := ParseDestinations("# comment\r\n" + url + "\r\n")
	if err != nil || len(all) != 1 {
		t.Fatalf("%d destinations: %v", len(all), err)
	}
	return all[0]
}

func httpServer(t *testing.T, h http.HandlerFunc) *httptest.Server {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s
}

func ntfyAt(t *testing.T, s *httptest.Server) Destination {
	return destination(t, "ntfy://:tk_"+hush+"@"+s.Listener.Addr().String()+"/topic-"+hush+"?scheme=http")
}

func telegramAt(t *testing.T, s *httptest.Server) Destination {
	d := destination(t, "telegram://12345:"+hush+"@telegram?chats=-100:7")
	d.telegramAPI = s.URL
	return d
}

// emailAt serves one SMTP session, and returns what the client sent in it.
func emailAt(t *testing.T, authReply string) (Destination, <-chan string) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	session := make(chan string, 1)
	go func() {
		var got strings.Builder
		defer func() { session <- got.String() }()
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		c := textproto.NewConn(conn)
		for reply := "220 ready"; c.PrintfLine("%s", reply) == nil; {
			line, err := c.ReadLine()
			if err != nil {
				return
			}
			got.WriteString(line + "\n")
			switch verb, _, _ := strings.Cut(line, " "); verb {
			case "EHLO":
				reply = "250-localhost\r\n250 AUTH PLAIN"
			case "AUTH":
				reply = authReply + " " + line
			case "DATA":
				_ = c.PrintfLine("354 send the message")
				body, _ := c.ReadDotBytes()
				got.Write(body)
				reply = "250 queued"
			case "QUIT":
				_ = c.PrintfLine("221 bye")
				return
			default:
				reply = "250 ok"
			}
		}
	}()
	return destination(t, fmt.Sprintf("smtp://alice:%s%%2F@%s/?from=a@example.org&to=b+loans@example.org", hush, l.Addr())), session
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func TestNtfyDelivery(t *testing.T) {
	got := make(chan string, 1)
	d := ntfyAt(t, httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, token, _ := r.BasicAuth()
		got <- strings.Join([]string{r.Method, r.URL.Path, token, r.Header.Get("Title"), r.Header.Get("Priority"), string(body)}, "|")
		io.WriteString(w, `{"id":"x"}`)
	}))
	if err := d.Send(t.Context(), warning); err != nil {
		t.Fatal(err)
	}
	contains(t, <-got, "POST|/topic-"+hush+"|tk_"+hush+"|Coffer: title|High|"+warning.Text)
}

func TestTelegramDelivery(t *testing.T) {
	got := make(chan string, 1)
	d := telegramAt(t, httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		var body map[string]any
		_ = json.NewDecoder(r.Body).Decode(&body)
		got <- fmt.Sprintf("%s|%v|%v|%v", r.URL.Path, body["chat_id"], body["message_thread_id"], body["text"])
		io.WriteString(w, `{"ok":true,"result":{}}`)
	}))
	if err := d.Send(t.Context(), warning); err != nil {
		t.Fatal(err)
	}
	contains(t, <-got, "/bot12345:"+hush+"/sendMessage|-100|7|Coffer: title\n\n"+warning.Text)
}

func TestEmailDelivery(t *testing.T) {
	d, session := emailAt(t, "235")
	if err := d.Send(t.Context(), warning); err != nil {
		t.Fatal(err)
	}
	contains(t, <-session, base64.StdEncoding.EncodeToString([]byte("\x00alice\x00"+hush+"/")), "RCPT TO:<b+loans@example.org>", "Subject: Coffer: title\n", warning.Text)
}

func TestFailedDeliveriesAreErrorsWithoutSecrets(t *testing.T) {
	hangsUp := httpServer(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	gateway := httpServer(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "<html>", http.StatusBadGateway) })
	redirects := httpServer(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, http.StatusFound) })
	echoes := httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		text := r.URL.Path + " " + r.Header.Get("Authorization")
		_ = json.NewEncoder(w).Encode(map[string]any{"error": text, "description": text})
	})
	email, _ := emailAt(t, "535")
	all := []Destination{email}
	for _, s := range []*httptest.Server{hangsUp, gateway, redirects, echoes} {
		all = append(all, ntfyAt(t, s), telegramAt(t, s))
	}
	encode := base64.StdEncoding.EncodeToString
	for i, d := range all {
		err := d.Send(t.Context(), warning)
		if err == nil {
			t.Errorf("case %d, %s: the failure went unnoticed", i, d)
			continue
		}
		for _, secret := range []string{hush, encode([]byte(":tk_" + hush)), encode([]byte("\x00alice\x00" + hush + "/"))} {
			if strings.Contains(err.Error(), secret) {
				t.Errorf("case %d, %s: the error contains a secret", i, d)
			}
		}
	}
}

func TestARedirectIsAnErrorThatNamesIt(t *testing.T) {
	target := httpServer(t, func(w http.ResponseWriter, _ *http.Request) {
		t.Error("a redirect was followed")
		io.WriteString(w, `{"ok":true}`)
	})
	for _, status := range []int{300, 301, 302, 303, 304, 307, 308} {
		for _, body := range []string{`{"ok":true}`, "<html>"} {
			moved := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Location", target.URL+r.URL.Path)
				w.WriteHeader(status)
				io.WriteString(w, body)
			})
			plain, secure := httpServer(t, moved), httptest.NewTLSServer(moved)
			t.Cleanup(secure.Close)
			unverified := destination(t, "ntfy://"+secure.Listener.Addr().String()+"/"+hush+"?disabletlsverification=yes")
			for _, d := range []Destination{ntfyAt(t, plain), telegramAt(t, plain), unverified} {
				text := fmt.Sprint(d.Send(t.Context(), warning))
				if strings.Contains(text, hush) {
					t.Fatalf("%s: the error contains a secret", d)
				}
				contains(t, text, fmt.Sprintf("redirect (%d) to %s,", status, target.URL))
			}
		}
	}
}

func TestBadDestinationsAreRejectedWithoutBeingQuoted(t *testing.T) {
	for i, text := range []string{
		"", "# X", "X", "https://127.0.0.1/X", "X://127.0.0.1", "ntfy://X", "ntfy:///X", "ntfy://127.0.0.1/t?X=X", "telegram://X@telegram?chats=1", "telegram://1:X@telegram",
		"telegram://telegram?chats=1", "smtp://u:X@127.0.0.1", "smtp://u:X%@127.0.0.1/?from=a&to=b", "smtp://u:12/X@127.0.0.1/?from=a&to=b", "smtp://u:X@127.0.0.1/?from=a&to=b#X",
	} {
		if _, err := ParseDestinations(strings.ReplaceAll(text, "X", hush)); err == nil || strings.Contains(err.Error(), hush) {
			t.Errorf("case %d was accepted or quoted", i)
		}
	}
}

func TestEachRecipientIsADestination(t *testing.T) {
	all, err := ParseDestinations("telegram://1:x@telegram?chats=1,2 smtp://127.0.0.1/?from=a@example.org&to=b@example.org&to=c@example.org")
	if err != nil || len(all) != 4 || all[1].url.Query().Get("chats") != "2" || all[3].url.Query().Get("to") != "c@example.org" {
		t.Errorf("%v: %v", all, err)
	}
}

func TestALongResponseTakesLittleMemory(t *testing.T) {
	long := make([]byte, 16<<20)
	d := ntfyAt(t, httpServer(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(long) }))
	alloctest.Within(t, 12<<20, func() { _ = d.Send(t.Context(), warning) })
}
