package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address/typed"
	// Shoutrrr saves us the URL formats and ntfy's protocol.
	// Only three of its services are imported, because its router would link all of them.
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/email/smtp"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

// The forms of a destination's URL.
const (
	NtfyForm     = "ntfy://ntfy.sh/TOPIC"
	TelegramForm = "telegram://BOT_TOKEN@telegram?chats=CHAT_ID"
	EmailForm    = "smtp://USER:PASSWORD@HOST:587/?from=ADDRESS&to=ADDRESS"
)

const (
	sendTimeout    = 30 * time.Second
	maxErrorLength = 300

	// maxResponseBytes limits a service's response, which the library reads whole. It repeats at most one message.
	maxResponseBytes = 1 << 20
)

var (
	httpClient = &http.Client{Timeout: sendTimeout, Transport: noRedirects{http.DefaultTransport}}
	// unverifiedClient serves ntfy URLs that turn certificate verification off.
	unverifiedClient = &http.Client{Timeout: sendTimeout, Transport: noRedirects{&http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true,
	}}}
)

// noRedirects turns every 3xx response into an error. Following a redirect would turn a POST into
// a GET without the message, and the library takes any status below 400 for success.
type noRedirects struct{ http.RoundTripper }

func (t noRedirects) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode/100 != 3 {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
		return response, nil
	}
	response.Body.Close()
	target := ""
	if to, err := response.Location(); err == nil { // Its path and query can contain secrets.
		target = " to " + to.Scheme + "://" + to.Host
	}
	return nil, fmt.Errorf("the server answered with a redirect (%d)%s, which is not followed; put the final address in the URL", response.StatusCode, target)
}

// Destination is one place to which messages are sent.
type Destination struct {
	name        string
	url         *url.URL
	telegramAPI string
	// subscriber sends for a hosted notifier, which has its own pacing and errors.
	subscriber func(context.Context, Message) error
}

// String names the destination without any of its secrets.
func (d Destination) String() string { return d.name }

// ParseDestinations reads URLs, one per line or separated by spaces. Lines that begin with #
// are comments. Its errors never quote the input.
func ParseDestinations(text string) ([]Destination, error) {
	var all []Destination
	for line := range strings.Lines(text) {
		if line = typed.Clean(line); strings.HasPrefix(line, "#") {
			continue
		}
		for _, word := range strings.Fields(line) {
			u, err := parseURL(word)
			if err != nil {
				return nil, fmt.Errorf("destination %d: %w", len(all)+1, err)
			}
			for _, u := range perRecipient(u) {
				all = append(all, Destination{name: fmt.Sprintf("destination %d (%s)", len(all)+1, u.Scheme), url: u, telegramAPI: telegramAPI})
			}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no destination: write %s, %s or %s", NtfyForm, TelegramForm, EmailForm)
	}
	return all, nil
}

// perRecipient splits a URL with several chats or email recipients. Otherwise one that keeps
// failing would make the others receive the same message at every retry, and nothing after it.
func perRecipient(u *url.URL) (urls []*url.URL) {
	query := u.Query()
	for key, values := range u.Query() {
		if !slices.Contains([]string{"chats", "channels", "to", "toaddresses"}, strings.ToLower(key)) {
			continue
		}
		for _, recipient := range strings.Split(strings.Join(values, ","), ",") {
			one := *u
			query.Set(key, recipient)
			one.RawQuery = query.Encode()
			urls = append(urls, &one)
		}
		return urls
	}
	return []*url.URL{u}
}

func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	// An unescaped / or # in a password would make its beginning the host, which errors show.
	if err != nil || strings.Contains(u.Path, "@") || strings.Contains(text, "#") {
		return nil, errors.New("this is not a valid URL; in a user name or password, write / as %2F, # as %23, ? as %3F, % as %25 and a space as %20")
	}
	var service interface {
		Initialize(*url.URL, types.StdLogger) error
	}
	var form string
	switch u.Scheme {
	case ntfy.Scheme:
		service, form = &ntfy.Service{}, NtfyForm
	case telegram.Scheme:
		service, form = &telegram.Service{}, TelegramForm
	case smtp.Scheme:
		service, form = &smtp.Service{}, EmailForm
	default:
		return nil, fmt.Errorf("the service is not supported; write %s, %s or %s", NtfyForm, TelegramForm, EmailForm)
	}
	if scratch := *u; u.Host == "" || service.Initialize(&scratch, nil) != nil { // The library's error quotes secrets.
		return nil, fmt.Errorf("a part is missing or malformed, or an option is unknown; write %s", form)
	}
	return u, nil
}

// Send delivers a message once. The error contains none of the destination's secrets.
func (d Destination) Send(ctx context.Context, m Message) error {
	if d.subscriber != nil {
		return d.subscriber(ctx, m)
	}
	attempt, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	// The library takes no context. Each attempt has its own service, so one that is abandoned
	// here shares nothing.
	done := make(chan error, 1)
	go func() {
		u := *d.url
		switch u.Scheme {
		case ntfy.Scheme:
			done <- sendNtfy(&u, m)
		case telegram.Scheme:
			done <- sendTelegram(attempt, &u, d.telegramAPI, m)
		default:
			done <- sendEmail(attempt, &u, m)
		}
	}()
	select {
	case err := <-done:
		if err == nil {
			return nil
		}
		if attempt.Err() == nil {
			return fmt.Errorf("%s: %s", d, d.redact(err))
		}
	case <-attempt.Done():
	}
	return cmp.Or(ctx.Err(), fmt.Errorf("%s: no response within %s", d, sendTimeout))
}

func sendNtfy(u *url.URL, m Message) (failure error) {
	defer bounded.Contain(&failure)
	var s ntfy.Service
	if err := s.Initialize(u, nil); err != nil {
		return err
	}
	s.SetHTTPClient(httpClient)
	if s.Config.DisableTLSVerification {
		s.SetHTTPClient(unverifiedClient)
	}
	if m.Urgent {
		s.Config.Priority = max(s.Config.Priority, ntfy.PriorityHigh)
	}
	return s.Send(m.Text, &types.Params{"title": m.Title})
}

// redact returns the text of an error without the destination's credentials and ntfy topic,
// which the library or the server may have quoted.
func (d Destination) redact(err error) string {
	var request *url.Error
	if errors.As(err, &request) {
		err = request.Err
	}
	user := d.url.User.Username()
	password, _ := d.url.User.Password()
	encode := base64.StdEncoding.EncodeToString
	secrets := []string{
		encode([]byte(user + ":" + password)), encode([]byte("\x00" + user + "\x00" + password)),
		encode([]byte("user=" + user + "\x01auth=Bearer " + password + "\x01\x01")),
	}
	for _, s := range []string{user, password, strings.Trim(d.url.Path, "/")} {
		if s != "" {
			quoted := strconv.Quote(s)
			secrets = append(secrets, s, encode([]byte(s)), url.PathEscape(s), url.QueryEscape(s), quoted[1:len(quoted)-1])
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, s := range secrets {
		pairs = append(pairs, s, "[hidden]")
	}
	text := strings.Join(strings.Fields(strings.NewReplacer(pairs...).Replace(err.Error())), " ")
	return typed.Printable(text[:min(len(text), maxErrorLength)])
}
