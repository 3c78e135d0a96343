package notify

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"golang.org/x/time/rate"
)

const chatA, chatB, chatC, chatD = chatPrefix + "1", chatPrefix + "2", chatPrefix + "3", chatPrefix + "4"

func (b *borrower) bitcoinAt(usd uint64) {
	b.Tick(15 * time.Second)
	b.Prices(map[string]uint64{"btc": usd, "eth": 2_500, "usdt.eth": 1})
}

// idleHost returns a host that serves no HTTP, and polls only when a stream asks for it.
func idleHost(t *testing.T, capacity int, node *client.Client, senders ...Destination) *host {
	h := newHost(t.Context(), HostConfig{Nodes: []*client.Client{node}, Senders: senders, Dir: t.TempDir(), Capacity: capacity, Failed: func(error) {}})
	h.lookups.SetLimit(rate.Inf)
	t.Cleanup(h.workers.Wait)
	if err := h.start(); err != nil {
		t.Fatal(err)
	}
	return h
}

func TestHostedEmailNeedsAPostToConfirmAndToUnsubscribe(t *testing.T) {
	b := newBorrower(t)
	id := b.fund(b.open(35_000))
	sender, mails := newMailSender(t)
	s := newService(t, sender, 2, b.node)
	contains(t, s.ask(" "+hush+"+Loans@Example.org", id), "202 ")
	mail := receive(t, mails)
	confirm := linkIn(mail, confirmPath)
	contains(t, s.call("GET", confirm, nil), "<form")
	s.call("HEAD", confirm, nil)
	contains(t, s.call("POST", confirm[:len(confirm)-4], nil), "404 ")
	contains(t, s.call("POST", strings.Replace(linkIn(mail, unsubscribePath), unsubscribePath, confirmPath, 1), nil), "404 ")
	contains(t, s.health(), "200 ", `"subscriptions":0`)

	for range 2 {
		contains(t, s.call("POST", confirm, nil), "Warnings are on")
	}
	contains(t, receive(t, mails), "warnings are on")
	mail = receive(t, mails)
	stop := linkIn(mail, unsubscribePath)
	contains(t, mail, "To: "+hush+"+loans@example.org\n", "below 1.2\n", "https://app.example.org/#/loan/"+id,
		"List-Unsubscribe: <"+stop+">\n", "List-Unsubscribe-Post: List-Unsubscribe=One-Click\n", "\nUnsubscribe: "+stop)
	contains(t, s.call("GET", stop, nil), "<form")
	contains(t, s.health(), `"subscriptions":1`)
	contains(t, s.call("POST", stop, url.Values{"List-Unsubscribe": {"One-Click"}}), "Warnings are off")
	contains(t, s.health(), `"accounts":0`, `"subscriptions":0`)
	if file := s.Dir + "/group-0.json"; strings.Contains(string(must(os.ReadFile(file))), hush) || must(os.Stat(file)).Mode().Perm() != 0o600 {
		t.Error("the state file keeps the address, or others can read it")
	}

	h := &host{tokens: must(loadTokenKey(s.Dir))}
	for after, want := range map[time.Duration]bool{0: true, confirmWithin: false} {
		if _, valid := h.openToken(confirmPath, strings.TrimPrefix(confirm, s.URL+confirmPath), time.Now().Add(after)); valid != want {
			t.Errorf("after %s, the link is valid: %t", after, valid)
		}
	}
	second := Serve(t.Context(), must((&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")), s.HostConfig)
	contains(t, fmt.Sprint(second), "another notifier")
}

func TestHostedConfirmationsAreLimited(t *testing.T) {
	b := newBorrower(t)
	other, own := b.open(1_000), b.open(2_000)
	sender, mails := newMailSender(t)
	s := newService(t, sender, 2, b.node)
	for _, address := range []string{"", "a@example.org,b@example.org", "a@example.org\r\nBcc: b@example.org", "Text <a@example.org>", "a@[127.0.0.1]", "a@localhost", "a%b@example.org"} {
		contains(t, s.ask(address, own), "MALFORMED")
	}
	contains(t, s.ask("a@example.org", account), "NOT_OPEN")
	for range 4 { // A failure does not count against the recipient.
		contains(t, s.ask(hush+"@dead.example.org", own), "UNAVAILABLE")
	}
	contains(t, s.health(), "503 ", "the last delivery failed")

	const sent, enough = "202 ", "ALREADY_SENT"
	for i, c := range [][2]string{
		{"ab+1", sent}, {"AB+2", sent}, {"aB+3", sent}, {"ab+4", enough}, {"ab", sent}, {"AB", sent}, {"Ab", sent}, {"aB", enough},
		{"c", sent}, {"d", sent}, {"e", "TOO_OFTEN"},
	} {
		contains(t, s.ask(c[0]+"@example.org", other, fmt.Sprintf("192.0.2.%d, 2001:db8:1:%d::1", i, i)), c[1])
	}
	contains(t, s.ask("e@example.org", other, "2001:db8:2::1"), sent)
	if len(mails) != 9 {
		t.Fatalf("%d messages were sent", len(mails))
	}
	confirm := linkIn(<-mails, confirmPath) // A stranger caused it, but it serves for the recipient's own loan.
	for range 8 {
		<-mails
	}
	contains(t, s.call("POST", confirm, url.Values{"account": {own}}), "Warnings are on")
	contains(t, receive(t, mails), own)

	direct := &http.Request{RemoteAddr: "192.0.2.1:1", Header: http.Header{"X-Forwarded-For": {"192.0.2.2"}}}
	contains(t, callerOf(direct, 1), "192.0.2.1/")
	h := idleHost(t, 1, b.node, sender)
	h.confirmations.SetBurst(0)
	direct.PostForm = url.Values{"email": {"f@example.org"}, "account": {own}}
	if refused := h.requestConfirmation(direct); refused != refuseTooOften {
		t.Errorf("beyond the total: %v", refused)
	}
}

func TestHostedWarningsSurviveACrash(t *testing.T) {
	b, bot := newBorrower(t), newBotAPI(t)
	id, safe := b.fund(b.open(35_000)), b.fund(b.open(1_000))
	s := newService(t, bot.Destination, 2, b.node, b.serve(nil))
	for _, chat := range []string{chatA, chatB} { // The tracker has already warned when the second one comes.
		contains(t, bot.start(t, chat, id), "warnings are on")
		contains(t, receive(t, bot.chat(chat)), "below 1.2\n", "/#/loan/"+id, "/stop")
	}
	contains(t, bot.start(t, chatC, safe), "warnings are on")
	contains(t, bot.start(t, chatA, id), "already on")
	bot.say(chatB, "/stop")
	contains(t, receive(t, bot.chat(chatB)), "warnings are off")
	s.awaitHealth(`"queued":0`)
	refused := bot.fail(chatA, http.StatusBadGateway)
	b.bitcoinAt(41_000)
	receive(t, refused)
	receive(t, refused)
	s.crash()

	liquidator := must(client.NewWallet(b.node.Pin())).SignerETH()
	b.Deposit(must(b.node.Open(t.Context(), liquidator)).ID, "usdt.eth", ledger.PurposeSupply, 2_000_000_000)
	b.Tick(601 * time.Second)
	must(b.node.Submit(t.Context(), liquidator, must(b.node.PrepareLiquidation(t.Context(), liquidator.ID(), "",
		client.Liquidation{Borrower: id, Debt: "usdt.eth", Collateral: "btc", Amount: "1000000000"}))))
	bot.fail(chatA, 0)
	s.start()
	contains(t, receive(t, bot.chat(chatA)), "below 1\n")
	contains(t, receive(t, bot.chat(chatA)), "was liquidated", "BTC was $41,000.00", "penalty was 0.001219")
	s.awaitHealth(`"queued":0`)
	if len(bot.chat(chatB))+len(bot.chat(chatC)) > 0 {
		t.Error("a message went to a chat that does not follow the loan")
	}
}

func TestHostedBotCopesWithFailures(t *testing.T) {
	b, bot := newBorrower(t), newBotAPI(t)
	id := b.fund(b.open(25_000))
	s := newService(t, bot.Destination, 1, b.node)
	for _, chat := range []string{chatA, chatB, chatC, chatD} {
		contains(t, bot.start(t, chat, id), "warnings are on")
	}
	contains(t, s.call("GET", s.URL+"/v1/channels", nil), `{"email":false,"telegram":"example_bot"}`)
	bot.fail("", http.StatusConflict)
	s.awaitHealth("cannot receive commands")
	hanging := bot.fail(chatA, hangs)
	bot.fail(chatB, http.StatusForbidden)
	flooded := bot.fail(chatC, http.StatusTooManyRequests)
	if f := newChannel(bot.Destination).send(t.Context(), chatC, warning); f.retryAfter != 2*time.Second {
		t.Errorf("the pause after flood control: %s", f.retryAfter)
	}
	receive(t, flooded)
	b.bitcoinAt(45_000)
	contains(t, receive(t, bot.chat(chatD)), "below 1.5\n")
	receive(t, hanging)
	receive(t, flooded)
	bot.fail(chatC, 0)
	contains(t, receive(t, bot.chat(chatC)), "below 1.5\n")
	s.awaitHealth(`"subscriptions":3`)

	bot.fail("", 0)
	until(t, func() bool {
		bot.mu.Lock()
		defer bot.mu.Unlock()
		bot.nextID = 7 // Telegram chooses a random ID after a quiet week.
		return len(bot.updates) == 0 && bot.offset == 0
	})
	contains(t, bot.start(t, chatD, "nonsense"), "open your loan at")
}

func TestHostedPlacesGoToLoansWithDebtAndAreFreed(t *testing.T) {
	b, bot := newBorrower(t), newBotAPI(t)
	first, second := b.fund(b.open(1_000)), b.fund(b.open(2_000))
	s := newService(t, bot.Destination, 1, b.node)
	contains(t, bot.start(t, chatA, b.open(3_000)), "warnings are on")
	contains(t, bot.start(t, chatB, b.open(4_000)), "only for loans with debt")
	contains(t, bot.start(t, chatB, first), "warnings are on")
	contains(t, receive(t, bot.chat(chatA)), "no longer watched")
	contains(t, bot.start(t, chatC, second), "is full")

	bot.say(chatB, "/stop")
	receive(t, bot.chat(chatB))
	contains(t, bot.start(t, chatD, b.open(5_000)), "warnings are on")
	s.awaitHealth(`"queued":0`)
	bot.awaitConfirmed(t)
	s.stop()
	s.watchClosed = time.Nanosecond
	s.start()
	b.Wait(4 * 24 * time.Hour)
	contains(t, receive(t, bot.chat(chatD)), "This loan is closed")
	s.awaitHealth(`"accounts":0,"capacity":1,"subscriptions":0`)
}

func TestHostedSubscriptionsAreLimitedAndSpanGroups(t *testing.T) {
	b := newBorrower(t)
	var ids []string
	for range MaxAccounts + 1 {
		ids = append(ids, b.open(1_000))
	}
	var h *host
	subscribe := func(local, id string, want *refusal) {
		t.Helper()
		if _, refused := h.subscribe(t.Context(), recipient{byEmail, local + "@example.org"}, id); refused != want {
			t.Fatalf("%s: %v, want %v", local, refused, want)
		}
	}
	h = idleHost(t, 2, b.node)
	for i := range 2 * subscriptionsPerAccount {
		subscribe(fmt.Sprint(i), ids[0], nil)
	}
	subscribe("a", ids[0], refuseFull)
	subscribe("a", ids[1], nil) // The crowd on one loan does not take another's places.

	h = idleHost(t, RemoteCapacity, b.node)
	for i, id := range ids {
		subscribe(fmt.Sprintf("%d+%d", i/subscriptionsPerRecipient, i), id, nil)
	}
	subscribe("0", ids[0], refuseTooManyLoans)
	if n := len(must(loadState(h.groupFile(1))).Subscriptions); n != 1 {
		t.Errorf("the second group has saved %d subscriptions", n)
	}
	g := h.groups[0]
	g.mu.Lock()
	g.StateFile += "/unwritable"
	g.mu.Unlock()
	subscribe("a", ids[0], refuseUnavailable)
	contains(t, fmt.Sprint(h.health(time.Now().Add(time.Hour)).Problems), "cannot be saved", "nodes: not answering", "no sender")
}

func TestHostedLoanIsClosedOnlyAfterItsEventsAndByAgreement(t *testing.T) {
	s := newScene(t)
	g := &group{usage: map[string]map[string]usage{account: {"a": {closedAt: 9}}}}
	g.tracker, g.Nodes = s.tracker, make([]*client.Client, 3)
	check := func(when string, want bool) {
		if g.closed(account, s.now) != want {
			t.Errorf("%s: closed is not %t", when, want)
		}
	}
	s.Nodes["a"].Cursor, s.Nodes["b"].answered, s.Nodes["c"].answered = 9, time.Time{}, time.Time{}
	check("one node answers", false)
	s.Nodes["b"].answered = s.now
	check("the nodes disagree", false)
	g.usage[account]["b"] = usage{closedAt: 9}
	check("events are outstanding", false)
	s.Nodes["b"].Cursor = 9
	check("two nodes agree", true)
}

func TestHostedMessagesNameNoCommandAndNoNode(t *testing.T) {
	s := newScene(t)
	events := []client.Event{{Name: "credited", Note: "x PAUSED"}, {Name: "credited", Note: "x NOT_ALLOWED"}, {Name: ledger.EventEscrowDue, Note: "144"}}
	for _, name := range []string{
		ledger.EventLiquidated, ledger.EventReinstated, ledger.EventDelayed, ledger.EventSuspenseApplied, "loan-returned",
		ledger.EventEscrowCollecting, ledger.EventEscrowUndone, ledger.EventEscrowPermitted, ledger.EventEscrowExpired,
	} {
		events = append(events, client.Event{Name: name, Note: "deposit"})
	}
	for _, e := range events {
		e.Account = account
		m := s.events("a", client.LedgerFrame{Events: []client.Event{e}}, s.now)[0]
		text := (&host{}).forSubscriber(&subscription{recipient: recipient{Channel: byTelegram}, Page: "escrow"}, m).Text
		if strings.Contains(text, "coffer ") || strings.Contains(text, "Reported by") || strings.Contains(text, ". the") {
			t.Error(text)
		}
	}
}

// The ledger gives the reason "repaid" whatever removed the debt.
func TestAnEndedOfferDoesNotClaimARepayment(t *testing.T) {
	m, _ := pools(false).eventMessage(client.LedgerFrame{}, client.Event{Name: "offer-ended", Note: "7 repaid"})
	contains(t, m.Text, "because that debt is no longer owed.")
}

func TestHostedSendersAreChecked(t *testing.T) {
	bot := "telegram://1:" + hush + "@telegram"
	for _, text := range []string{"", "ntfy://localhost/" + hush, bot + "?chats=1", bot + "\n" + bot, "smtp://a:" + hush + "@localhost:25/"} {
		if _, err := ParseSenders(text); err == nil || strings.Contains(err.Error(), hush) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
