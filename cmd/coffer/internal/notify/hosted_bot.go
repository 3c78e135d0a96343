package notify

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

const (
	longPollSeconds = 20 // below sendTimeout
	// updatesPerPoll keeps an answer below maxResponseBytes even if every message has the maximum length.
	updatesPerPoll = 5
)

// botStatus holds the bot's user name, once it is known, and whether its last poll failed.
type botStatus struct {
	mu      sync.Mutex
	name    string
	failing bool
}

func (b *botStatus) get() (name string, failing bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.name, b.failing
}

func (b *botStatus) set(name string, failing bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.name, b.failing = name, failing
}

type botUpdate struct {
	ID      int64 `json:"update_id"`
	Message struct {
		Text string `json:"text"`
		Chat struct {
			ID   int64  `json:"id"`
			Type string `json:"type"`
		} `json:"chat"`
	} `json:"message"`
}

// runBot receives commands by long polling. Telegram repeats an update until a poll has a higher offset, which
// happens only after its effect was saved. Commands are idempotent, so the offset need not be stored.
func (h *host) runBot(c *channel) {
	var offset int64
	for h.ctx.Err() == nil {
		updates, err := h.pollBot(c.sender, offset)
		name, wasFailing := h.bot.get()
		if h.bot.set(name, err != nil); err != nil {
			f := failureOf(err)
			if !wasFailing && h.ctx.Err() == nil {
				h.Failed(fmt.Errorf("receive the bot's commands: %s", f.text))
			}
			wait(h.ctx, max(f.retryAfter, h.interval/3), nil)
			continue
		}
		offset = 0 // After a quiet week, the next ID is random and may be lower.
		for _, u := range updates {
			if offset = u.ID + 1; u.Message.Chat.Type != "private" {
				continue
			}
			chat := strconv.FormatInt(u.Message.Chat.ID, 10)
			reply := h.command(recipient{byTelegram, chat}, u.Message.Text)
			if reply != "" && h.chats.take(chat, time.Now()) && h.replies.Allow() {
				h.workers.Go(func() { c.send(h.ctx, chat, Message{Title: "Coffer", Text: reply}) })
			}
		}
	}
}

func (h *host) pollBot(bot Destination, offset int64) ([]botUpdate, error) {
	if name, _ := h.bot.get(); name == "" {
		me, err := callTelegram[struct{ Username string }](h.ctx, bot.url, bot.telegramAPI, "getMe", struct{}{})
		if err != nil {
			return nil, err
		}
		h.bot.set(me.Username, false)
	}
	return callTelegram[[]botUpdate](h.ctx, bot.url, bot.telegramAPI, "getUpdates", map[string]any{
		"offset": offset, "limit": updatesPerPoll, "timeout": longPollSeconds, "allowed_updates": []string{"message"},
	})
}

// command executes a chat's message and returns the reply, if the outbox does not provide one. The token of
// /start is the account ID: accounts are public, and sending the command is the consent.
func (h *host) command(chat recipient, text string) (reply string) {
	verb, token, _ := strings.Cut(strings.ToLower(strings.TrimSpace(text)), " ")
	verb, _, _ = strings.Cut(verb, "@")
	account, err := client.AccountID(token)
	var refused *refusal
	switch {
	case verb == "/stop":
		reply, refused = "All warnings are off.", h.unsubscribe(chat, "")
	case verb == "/start" && err == nil:
		var existed bool
		if existed, refused = h.subscribe(h.ctx, chat, account); existed {
			reply = "Warnings for this loan are already on. Send /stop to end all warnings."
		}
	default:
		reply = "To get warnings, open your loan at " + h.AppURL + " and choose Telegram. Send /stop to end all warnings."
	}
	if refused != nil {
		return refused.Detail
	}
	return reply
}
