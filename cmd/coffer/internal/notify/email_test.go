package notify

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"net/smtp"
	"net/textproto"
	"strings"
	"testing"
)

// mailServer serves SMTP on loopback. It logs in with AUTH LOGIN only, as Microsoft 365 does.
type mailServer struct {
	encryption string                   // "ExplicitTLS" or "ImplicitTLS"; empty if it offers no TLS
	verdict    func(body string) string // the reply to a message
	atQuit     string                   // "hang up" or "silence"; empty if it replies
	password   string
}

func (s mailServer) start(t *testing.T, options string) Destination {
	l := must((&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			s.serve(conn, &tls.Config{Certificates: certified.TLS.Certificates})
		}
	}()
	return destination(t, fmt.Sprintf("smtp://alice:%s@%s/?from=a@example.org&to=b@example.org%s", hush, l.Addr(), options))
}

func (s mailServer) serve(conn net.Conn, secure *tls.Config) {
	defer conn.Close()
	c, encrypted := textproto.NewConn(conn), s.encryption == "ImplicitTLS"
	if encrypted {
		c = textproto.NewConn(tls.Server(conn, secure))
	}
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	ask := func(prompt string) string {
		_ = c.PrintfLine("%s", prompt)
		line, _ := c.ReadLine()
		return line
	}
	for line := ask("220 ready"); line != ""; {
		reply := "250 ok"
		switch verb, rest, _ := strings.Cut(line, " "); {
		case verb == "EHLO" && s.encryption != "" && !encrypted:
			reply = "250-localhost\r\n250 STARTTLS"
		case verb == "EHLO":
			reply = "250-localhost\r\n250 AUTH LOGIN XOAUTH2"
		case verb == "STARTTLS" && s.encryption != "":
			_ = c.PrintfLine("220 ready")
			c, encrypted = textproto.NewConn(tls.Server(conn, secure)), true
			line, _ = c.ReadLine()
			continue
		case verb == "STARTTLS", verb == "AUTH" && rest != "LOGIN":
			reply = "504 not supported"
		case verb == "AUTH":
			user, password := ask("334 "+encode("Username:")), ask("334 "+encode("Password:"))
			if reply = "235 ok"; user != encode("alice") || password != encode(s.password) {
				reply = "535 wrong: " + password
			}
		case verb == "DATA":
			_ = c.PrintfLine("354 send the message")
			body, _ := c.ReadDotBytes()
			reply = s.verdict(string(body))
		case verb == "QUIT" && s.atQuit == "hang up":
			return
		case verb == "QUIT" && s.atQuit == "silence":
			_, _ = c.ReadLine()
			return
		case verb == "QUIT":
			reply = "221 bye"
		}
		line = ask(reply)
	}
}

func TestEmailIsSentExactlyIfTheServerAcceptsIt(t *testing.T) {
	accept := func(string) string { return "250 queued" }
	for name, c := range map[string]struct {
		server           mailServer
		options, failure string
	}{
		"AUTH LOGIN":            {mailServer{"", accept, "", hush}, "", ""},
		"hang-up at QUIT":       {mailServer{"", accept, "hang up", hush}, "", ""},
		"silence at QUIT":       {mailServer{"", accept, "silence", hush}, "", ""},
		"STARTTLS":              {mailServer{"ExplicitTLS", accept, "", hush}, "&skiptlsverify=yes", ""},
		"implicit TLS":          {mailServer{"ImplicitTLS", accept, "", hush}, "&skiptlsverify=yes&encryption=ImplicitTLS", ""},
		"unknown certificate":   {mailServer{"ExplicitTLS", accept, "", hush}, "", "certificate"},
		"required TLS missing":  {mailServer{"", accept, "", hush}, "&requirestarttls=yes", "start TLS"},
		"wrong password":        {mailServer{"", accept, "", "other"}, "", "wrong: [hidden]"},
		"rejection":             {mailServer{"", func(string) string { return "554 spam" }, "", hush}, "", "not accepted: 554"},
		"rejection and hang-up": {mailServer{"", func(string) string { return "451 later" }, "hang up", hush}, "", "not accepted: 451"},
	} {
		err := c.server.start(t, c.options).Send(t.Context(), warning)
		if (err == nil) != (c.failure == "") || !strings.Contains(fmt.Sprint(err), c.failure) {
			t.Errorf("%s: want the failure %q, got %v", name, c.failure, err)
		}
	}
}

func TestAuthLoginNeedsEncryption(t *testing.T) {
	if _, _, err := new(loginAuth).Start(&smtp.ServerInfo{Name: "mail.example.org"}); err == nil {
		t.Error("the password would be sent in the clear")
	}
}

func TestAnEndlessReplyOfAMailServerIsCutOff(t *testing.T) {
	l := must((&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0"))
	defer func() { _ = l.Close() }()
	const endless = 64 * maxResponseBytes // more than the sockets buffer
	cut := make(chan error, 1)
	go func() {
		conn := must(l.Accept())
		_, err := conn.Write([]byte("220 " + strings.Repeat("x", endless)))
		cut <- errors.Join(err, conn.Close())
	}()
	d := destination(t, fmt.Sprintf("smtp://%s/?from=a@example.org&to=b@example.org", l.Addr()))
	if err := d.Send(t.Context(), Message{}); err == nil || <-cut == nil {
		t.Errorf("the whole reply was read: %v", err)
	}
}
