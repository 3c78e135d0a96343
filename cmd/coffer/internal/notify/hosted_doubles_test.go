package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/node/api/client"
)

// botAPI is a double of the Telegram Bot API (https://core.telegram.org/bots/api). An update is repeated
// until a poll has a higher offset, and a text has at most 4,096 characters.
type botAPI struct {
	Destination
	mu      sync.Mutex
	nextID  int64
	updates []map[string]any
	offset  int64                    // of the last poll
	chats   map[string]chan string   // the delivered texts
	faults  map[string]int           // a status or hangs, by chat; the key "" affects polls
	refused map[string]chan struct{} // signals a fault
}

const hangs = -1

func newBotAPI(t testing.TB) *botAPI {
	b := &botAPI{nextID: 500, chats: map[string]chan string{}, faults: map[string]int{}, refused: map[string]chan struct{}{}}
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	b.Destination = must(ParseSenders("telegram://12345:" + hush + "@telegram"))[0]
	b.telegramAPI = server.URL
	return b
}

func (b *botAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Chat   string `json:"chat_id"`
		Text   string
		Offset int64
		Limit  int
	}
	body, _ := io.ReadAll(r.Body)
	malformed := json.Unmarshal(body, &in) != nil || r.Header.Get("Content-Type") != "application/json"
	b.mu.Lock()
	status, refused := b.faults[in.Chat], b.refused[in.Chat]
	b.mu.Unlock()
	var result any
	switch method := strings.TrimPrefix(r.URL.Path, "/bot12345:"+hush+"/"); {
	case status == hangs:
		signal(refused)
		<-r.Context().Done()
		return
	case status != 0:
		signal(refused)
	case malformed || len(in.Text) > 4096:
		status = http.StatusBadRequest
	case method == "getMe":
		result = map[string]any{"id": 12345, "is_bot": true, "username": "example_bot"}
	case method == "sendMessage":
		b.chat(in.Chat) <- in.Text
		result = map[string]any{"message_id": 1}
	case method == "getUpdates":
		time.Sleep(20 * time.Millisecond)
		b.mu.Lock()
		b.offset = in.Offset
		b.updates = slices.DeleteFunc(b.updates, func(u map[string]any) bool { return u["update_id"].(int64) < in.Offset })
		result = append([]map[string]any{}, b.updates[:min(in.Limit, len(b.updates))]...)
		b.mu.Unlock()
	default:
		status = http.StatusNotFound
	}
	answer := map[string]any{"ok": true, "result": result}
	if status != 0 {
		w.WriteHeader(status)
		answer = map[string]any{"ok": false, "error_code": status, "description": http.StatusText(status) + ": " + in.Chat}
	}
	if status == http.StatusTooManyRequests {
		answer["parameters"] = map[string]int{"retry_after": 2}
	}
	_ = json.NewEncoder(w).Encode(answer)
}

func (b *botAPI) chat(id string) chan string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.chats[id] == nil {
		b.chats[id] = make(chan string, 100)
	}
	return b.chats[id]
}

func (b *botAPI) fail(chat string, status int) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults[chat], b.refused[chat] = status, make(chan struct{}, 1)
	return b.refused[chat]
}

func (b *botAPI) say(chat, text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nextID++
	message := map[string]any{"text": text, "chat": map[string]any{"id": must(strconv.ParseInt(chat, 10, 64)), "type": "private"}}
	b.updates = append(b.updates, map[string]any{"update_id": b.nextID, "message": message})
}

// awaitConfirmed waits until Telegram would repeat no command after a restart.
func (b *botAPI) awaitConfirmed(t *testing.T) {
	t.Helper()
	until(t, func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return len(b.updates) == 0
	})
}

var startParameter = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// start follows a deep link, and returns the bot's next message.
func (b *botAPI) start(t *testing.T, chat, parameter string) string {
	t.Helper()
	if !startParameter.MatchString(parameter) {
		t.Fatalf("%q cannot be part of a deep link", parameter)
	}
	b.say(chat, "/start "+parameter)
	return receive(t, b.chat(chat))
}

// chatPrefix begins every chat ID, as hush begins every email address.
const chatPrefix = "700000900"

// service is a running hosted notifier. The test fails if it reports an address or a credential.
type service struct {
	HostConfig
	t    *testing.T
	stop func()
}

func newService(t *testing.T, sender Destination, capacity int, nodes ...*client.Client) *service {
	s := &service{t: t, HostConfig: HostConfig{
		Nodes: nodes, Senders: []Destination{sender}, Dir: t.TempDir(), AppURL: "https://app.example.org",
		Capacity: capacity, ProxyHops: 1, interval: 100 * time.Millisecond,
		Failed: func(err error) {
			if text := strings.ToLower(err.Error()); strings.Contains(text, hush) || strings.Contains(text, chatPrefix) {
				t.Errorf("an error is not private: %v", err)
			}
		},
	}}
	s.start()
	return s
}

func (s *service) start() {
	l := must((&net.ListenConfig{}).Listen(s.t.Context(), "tcp", "127.0.0.1:0"))
	s.URL = "http://" + l.Addr().String()
	config := s.HostConfig
	s.stop = background.Go(s.t, func(ctx context.Context) {
		if err := Serve(ctx, l, config); err != nil {
			s.t.Error(err)
		}
	})
}

// crash stops the service and discards whatever it saves while stopping.
func (s *service) crash() {
	file := s.Dir + "/group-0.json"
	before := must(os.ReadFile(file))
	s.stop()
	if err := os.WriteFile(file, before, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// call returns the status and the body of the response.
func (s *service) call(method, link string, form url.Values, forwardedFor ...string) string {
	r := must(http.NewRequestWithContext(s.t.Context(), method, link, strings.NewReader(form.Encode())))
	r.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "X-Forwarded-For": forwardedFor}
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	return fmt.Sprintf("%s %s", response.Status, must(io.ReadAll(response.Body)))
}

func (s *service) ask(address, account string, forwardedFor ...string) string {
	return s.call("POST", s.URL+"/v1/email", url.Values{"email": {address}, "account": {account}}, forwardedFor...)
}

func (s *service) health() string { return s.call("GET", s.URL+"/healthz", nil) }

func (s *service) awaitHealth(part string) {
	s.t.Helper()
	until(s.t, func() bool { return strings.Contains(s.health(), part) })
}

func until(t *testing.T, done func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the condition was never met")
		}
	}
}

// newMailSender returns a sender and its accepted messages. It rejects mail to dead.example.org by quoting it.
func newMailSender(t *testing.T) (Destination, <-chan string) {
	mails := make(chan string, 100)
	d := mailServer{password: hush, verdict: func(body string) string {
		if strings.Contains(body, "@dead.example.org") {
			return "550 " + strings.ToUpper(strings.ReplaceAll(body, "\n", " "))
		}
		mails <- body
		return "250 queued"
	}}.start(t, "")
	return must(ParseSenders(strings.TrimSuffix(d.url.String(), "&to=b%40example.org")))[0], mails
}

func linkIn(text, path string) string {
	return regexp.MustCompile(`http://[0-9.:]+` + path + `[\w-]+`).FindString(text)
}
