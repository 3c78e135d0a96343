package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/textproto"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"golang.org/x/time/rate"
)

// The forms of a sender's URL, which are those of a destination without its recipient.
const (
	TelegramSenderForm = "telegram://BOT_TOKEN@telegram"
	EmailSenderForm    = "smtp://USER:PASSWORD@HOST:587/?from=ADDRESS"
)

const (
	byEmail    = "smtp"
	byTelegram = "telegram"

	// Together with the bot's replies, these rates stay below Telegram's 30 messages a second.
	sendsPerSecond, retriesPerSecond = 20, 5
	// deadAfter is how long a recipient may fail, on a channel that works for others, before it is removed.
	deadAfter = 3 * 24 * time.Hour
)

// ParseSenders reads the URLs of a mail server, a Telegram bot or both. Its errors never quote the input.
func ParseSenders(text string) (senders []Destination, err error) {
	malformed := fmt.Errorf("write %s, %s or one of each, without recipients", EmailSenderForm, TelegramSenderForm)
	for line := range strings.Lines(text) {
		if line = typed.Clean(line); strings.HasPrefix(line, "#") {
			continue
		}
		for _, word := range strings.Fields(line) {
			u, err := url.Parse(word)
			if err != nil || u.Scheme != byEmail && u.Scheme != byTelegram || perRecipient(u)[0] != u ||
				slices.ContainsFunc(senders, func(d Destination) bool { return d.url.Scheme == u.Scheme }) {
				return nil, malformed
			}
			if _, err := parseURL(addressed(u, "0").String()); err != nil {
				return nil, fmt.Errorf("%w, and percent-encode the user name and the password", malformed)
			}
			senders = append(senders, Destination{name: u.Scheme, url: u, telegramAPI: telegramAPI})
		}
	}
	if len(senders) == 0 {
		return nil, malformed
	}
	return senders, nil
}

// addressed returns a sender's URL with a recipient.
func addressed(sender *url.URL, address string) *url.URL {
	u, query := *sender, sender.Query()
	query.Set(map[string]string{byEmail: "to", byTelegram: "chats"}[u.Scheme], address)
	u.RawQuery = query.Encode()
	return &u
}

// channel sends to all subscribers through one mail server or bot. It limits the rate of attempts rather than
// their concurrency, so that one that hangs holds up no other. Failing recipients have a rate of their own.
type channel struct {
	sender         Destination
	sends, retries *rate.Limiter

	mu        sync.Mutex
	delivered time.Time // the last success
	failing   bool      // An attempt has failed since then, and not because of its recipient.
}

func newChannel(sender Destination) *channel {
	return &channel{sender: sender, sends: rate.NewLimiter(sendsPerSecond, 1), retries: rate.NewLimiter(retriesPerSecond, 1)}
}

// failure describes a failed call without any text of the server, which can repeat an address in any spelling.
type failure struct {
	text       string
	recipient  bool // The server works, but has refused this recipient.
	blocked    bool // The recipient has blocked the bot or has left Telegram.
	retryAfter time.Duration
}

func failureOf(err error) *failure {
	if e, ok := errors.AsType[*telegramError](err); ok {
		f := &failure{text: fmt.Sprintf("Telegram answered with error %d", e.Code), blocked: e.Code == http.StatusForbidden}
		f.recipient = f.blocked || e.Code == http.StatusBadRequest
		f.retryAfter = time.Duration(min(e.Parameters.RetryAfterSeconds, 3_600)) * time.Second
		if e.Code == http.StatusConflict {
			f.text += ", because another process or a webhook receives this bot's updates"
		}
		return f
	}
	if e, ok := errors.AsType[*textproto.Error](err); ok {
		_, refused := errors.AsType[recipientError](err)
		return &failure{text: fmt.Sprintf("the mail server answered with code %d", e.Code), recipient: refused && blamesRecipient(e)}
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return &failure{text: e.Error()}
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return &failure{text: "the server's certificate is not valid"}
	}
	return &failure{text: "the server did not answer as expected"}
}

var (
	enhancedStatus = regexp.MustCompile(`^[45]\.\d+\.\d+`)
	// recipientStatus matches the codes of RFC 3463 for a destination's address or mailbox.
	recipientStatus = regexp.MustCompile(`^[45]\.(1\.([0-6]|10)|2\.\d+)$`)
)

// blamesRecipient reads a reply to RCPT, in which a server can also refuse to relay or report a quota.
func blamesRecipient(reply *textproto.Error) bool {
	if status := enhancedStatus.FindString(reply.Msg); status != "" {
		return recipientStatus.MatchString(status)
	}
	return slices.Contains([]int{450, 501, 550, 551, 552, 553}, reply.Code)
}

// send makes one attempt at once. It returns nil if the server has accepted the message.
func (c *channel) send(ctx context.Context, address string, m Message) *failure {
	attempt, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	var err error
	if u := addressed(c.sender.url, address); u.Scheme == byEmail {
		err = sendEmail(attempt, u, m)
	} else {
		err = sendTelegram(attempt, u, c.sender.telegramAPI, m)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.delivered, c.failing = time.Now(), false
		return nil
	}
	f := failureOf(err)
	if !f.recipient && ctx.Err() == nil {
		c.failing = true
	}
	return f
}

func (c *channel) status() (delivered time.Time, failing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.delivered, c.failing
}

// sendTo makes one attempt for a subscription when its turn has come, and removes it if the recipient is gone.
func (h *host) sendTo(ctx context.Context, g *group, name string, s *subscription, m Message) error {
	c := h.channels[s.Channel]
	if c == nil {
		return fmt.Errorf("%s: no %s sender is configured", name, s.Channel)
	}
	turn := c.sends
	if !s.FailingSince.IsZero() { // Only this goroutine writes it.
		turn = c.retries
	}
	if err := turn.Wait(ctx); err != nil {
		return err
	}
	f := c.send(ctx, s.Address, h.forSubscriber(s, m))
	delivered, _ := c.status()
	g.mu.Lock()
	switch {
	case f == nil:
		s.FailingSince = time.Time{}
	case !f.blocked && (s.FailingSince.IsZero() || s.Refused != f.recipient):
		s.FailingSince, s.Refused = time.Now(), f.recipient
	case f.blocked || f.recipient && delivered.Sub(s.FailingSince) > deadAfter:
		g.remove(name)
		h.Failed(fmt.Errorf("%s has ended: %s", name, f.text))
	}
	g.mu.Unlock()
	if f == nil {
		return nil
	}
	wait(ctx, f.retryAfter, nil)
	return fmt.Errorf("%s: %s", name, f.text)
}
