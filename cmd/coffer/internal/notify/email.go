package notify

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/mail"
	"net/smtp"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/node/loopback"
	email "github.com/nicholas-fedor/shoutrrr/pkg/services/email/smtp"
)

// quitTimeout is how long a server that has accepted a message may take to answer QUIT.
const quitTimeout = time.Second

// sendEmail uses Shoutrrr only to read the URL. Its client in version 0.13.2 lacks AUTH LOGIN, has
// no deadline once it is connected, and reports an accepted message as failed if QUIT fails.
func sendEmail(ctx context.Context, u *url.URL, m Message) (failure error) {
	defer bounded.Contain(&failure)
	var s email.Service
	if err := s.Initialize(u, nil); err != nil {
		return err
	}
	config := s.Config
	config.FixEmailTags()
	conn, err := (&net.Dialer{Timeout: config.Timeout}).DialContext(ctx, "tcp", net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port))))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c, err := openSession(limitedConn{conn, io.LimitReader(conn, maxResponseBytes)}, config)
	if err != nil {
		return err
	}
	if err := submit(c, config, m); err != nil {
		return fmt.Errorf("the message was not accepted: %w", err)
	}
	// The server is now responsible for the message. Reporting a failure would send it twice.
	_ = conn.SetDeadline(time.Now().Add(quitTimeout))
	_ = c.Quit()
	return nil
}

// limitedConn ends after a number of received bytes. Package smtp would read a reply of any length.
type limitedConn struct {
	net.Conn
	received io.Reader
}

func (c limitedConn) Read(b []byte) (int, error) { return c.received.Read(b) }

// openSession greets the server, starts TLS and logs in, as far as the URL asks for it.
func openSession(conn net.Conn, config *email.Config) (*smtp.Client, error) {
	secure := &tls.Config{ServerName: config.Host, InsecureSkipVerify: config.SkipTLSVerify}
	implicitTLS := config.Encryption == email.EncImplicitTLS || config.Encryption == email.EncAuto && config.Port == email.ImplicitTLSPort
	if implicitTLS {
		conn = tls.Client(conn, secure)
	}
	c, err := smtp.NewClient(conn, config.Host)
	if err == nil {
		err = c.Hello(clientHost(config))
	}
	if err != nil {
		return nil, fmt.Errorf("greet the server: %w", err)
	}
	if offered, _ := c.Extension("STARTTLS"); config.UseStartTLS && !implicitTLS && (offered || config.RequireStartTLS) {
		if err := c.StartTLS(secure); err != nil {
			return nil, fmt.Errorf("start TLS: %w", err)
		}
	}
	// The other mechanisms that reveal a secret make this check themselves.
	if _, encrypted := c.TLSConnectionState(); config.Auth == email.AuthTypes.OAuth2 && !encrypted && !loopback.Is(config.Host) {
		return nil, errors.New("the connection is not encrypted, so the access token was not sent")
	}
	if config.Auth != email.AuthTypes.None {
		_, mechanisms := c.Extension("AUTH")
		if err := c.Auth(authentication(config, strings.Fields(strings.ToUpper(mechanisms)))); err != nil {
			return nil, fmt.Errorf("log in: %w", err)
		}
	}
	return c, nil
}

func clientHost(config *email.Config) string {
	if config.ClientHost != "auto" {
		return config.ClientHost
	}
	if name, err := os.Hostname(); err == nil {
		return name
	}
	return "localhost"
}

func authentication(config *email.Config, offered []string) smtp.Auth {
	switch {
	case config.Auth == email.AuthTypes.CRAMMD5:
		return smtp.CRAMMD5Auth(config.Username, config.Password)
	case config.Auth == email.AuthTypes.OAuth2:
		return email.OAuth2Auth(config.Username, config.Password)
	case slices.Contains(offered, "LOGIN") && !slices.Contains(offered, "PLAIN"):
		return &loginAuth{[]string{config.Username, config.Password}}
	}
	return smtp.PlainAuth("", config.Username, config.Password, config.Host)
}

// loginAuth implements AUTH LOGIN, in which the server asks for the user name and then for the password.
type loginAuth struct{ answers []string }

func (*loginAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	if !server.TLS && !loopback.Is(server.Name) {
		return "", nil, errors.New("the connection is not encrypted, so the password was not sent")
	}
	return "LOGIN", nil, nil
}

func (a *loginAuth) Next(_ []byte, more bool) ([]byte, error) {
	if !more {
		return nil, nil
	}
	if len(a.answers) == 0 {
		return nil, errors.New("the server asked for more than a user name and a password")
	}
	answer := a.answers[0]
	a.answers = a.answers[1:]
	return []byte(answer), nil
}

// recipientError is the failure of the command that names the recipient.
type recipientError struct{ error }

func (e recipientError) Unwrap() error { return e.error }

// submit returns nil only if the server has accepted the message.
func submit(c *smtp.Client, config *email.Config, m Message) error {
	from, to := config.FromAddress, config.ToAddresses[0] // perRecipient left only one.
	if err := c.Mail(from); err != nil {
		return err
	}
	if err := c.Rcpt(to); err != nil {
		return recipientError{err}
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	lines := []string{
		"From: " + (&mail.Address{Name: config.FromName, Address: from}).String(),
		"To: " + to,
		"Subject: " + mime.QEncoding.Encode("utf-8", m.Title),
		"Date: " + time.Now().Format(time.RFC1123Z),
		"Message-ID: <" + rand.Text() + "@" + from[strings.LastIndex(from, "@")+1:] + ">",
		"MIME-Version: 1.0",
		"Content-Type: text/plain; charset=utf-8",
	}
	if m.unsubscribeURL != "" { // RFC 8058 and RFC 3834
		lines = append(lines, "List-Unsubscribe: <"+m.unsubscribeURL+">", "List-Unsubscribe-Post: List-Unsubscribe=One-Click", "Auto-Submitted: auto-generated")
	}
	lines = append(lines, "", m.Text)
	if _, err := io.WriteString(w, strings.Join(lines, "\n")); err != nil {
		return err
	}
	return w.Close()
}
