package notify

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

const (
	confirmPath     = "/confirm/"
	unsubscribePath = "/unsubscribe/"
	maxRequestBytes = 8 << 10
	maxEmailLength  = 254
)

// emailPattern admits no name, list, quoting, source route or IP address.
var emailPattern = regexp.MustCompile(`^[a-z0-9_][a-z0-9_.'+-]{0,63}@([a-z0-9][a-z0-9-]*\.)+[a-z][a-z0-9-]+$`)

func (h *host) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", h.serveHealth)
	mux.HandleFunc("GET /v1/channels", func(w http.ResponseWriter, _ *http.Request) {
		name, _ := h.bot.get()
		writeJSON(w, http.StatusOK, map[string]any{"email": h.channels[byEmail] != nil, "telegram": name})
	})
	mux.HandleFunc("POST /v1/email", func(w http.ResponseWriter, r *http.Request) {
		if refused := h.requestConfirmation(r); refused != nil {
			writeJSON(w, refused.status, refused)
			return
		}
		writeJSON(w, http.StatusAccepted, map[string]string{"code": "OK"})
	})
	for _, method := range []string{"GET ", "POST "} {
		mux.HandleFunc(method+confirmPath+"{token}", h.serveConfirm)
		mux.HandleFunc(method+unsubscribePath+"{token}", h.serveUnsubscribe)
	}
	return mux
}

// requestConfirmation sends the confirmation email. Its answer does not reveal whether the address has subscribed.
func (h *host) requestConfirmation(r *http.Request) *refusal {
	to := recipient{byEmail, strings.ToLower(typed.Clean(r.PostFormValue("email")))}
	account, err := client.AccountID(r.PostFormValue("account"))
	c, now := h.channels[byEmail], time.Now()
	switch {
	case c == nil:
		return refuseUnavailable
	case err != nil || len(to.Address) > maxEmailLength || !emailPattern.MatchString(to.Address):
		return refuseMalformed
	case !h.callers.take(callerOf(r, h.ProxyHops), now):
		return refuseTooOften
	}
	reports, refused := h.lookUp(r.Context(), account)
	if refused == nil {
		h.mu.Lock()
		_, refused = h.place(to, account, reports)
		h.mu.Unlock()
	}
	if refused != nil {
		return refused
	}
	// All tags share one allowance. The plain address has its own, because not every provider delivers tagged mail.
	mailbox := fmt.Sprint(to.mailbox(), strings.Contains(to.Address, "+"))
	if !h.mailboxes.take(mailbox, now) {
		return refuseAlreadySent
	}
	if !h.confirmations.Allow() {
		h.mailboxes.refund(mailbox)
		return refuseTooOften
	}
	m := confirmationMessage(h.link(confirmPath, grant{to.Address, account, now.Add(confirmWithin).Unix()}))
	m = h.forSubscriber(&subscription{recipient: to, Account: account, Page: pageOf(reports[0].account)}, m)
	// A caller who hangs up must not get the refund for a message that is delivered, so this is not its context.
	if f := c.send(h.ctx, to.Address, m); f != nil {
		h.mailboxes.refund(mailbox)
		h.Failed(fmt.Errorf("send a confirmation: %s", f.text))
		if f.recipient {
			return refuseMalformed
		}
		return refuseUnavailable
	}
	return nil
}

// serveConfirm acts only on a POST, because mail scanners open links. The recipient can change the loan,
// so a stranger who uses up an address's confirmation emails does not lock it out.
func (h *host) serveConfirm(w http.ResponseWriter, r *http.Request) {
	g, valid := h.openToken(confirmPath, r.PathValue("token"), time.Now())
	account, err := client.AccountID(cmp.Or(r.PostFormValue("account"), g.Account))
	switch {
	case !valid || h.channels[byEmail] == nil:
		writeResult(w, refuseLink, "", "")
	case err != nil:
		writeResult(w, refuseMalformed, "", "")
	case r.Method != http.MethodPost:
		writePage(w, http.StatusOK, "Get warnings by email", `<form method="post"><p><label>Loan ID <input name="account" required value="`+
			html.EscapeString(account)+`"></label></p><button>Confirm</button></form>`)
	default:
		_, refused := h.subscribe(r.Context(), recipient{byEmail, g.Address}, account)
		writeResult(w, refused, "Warnings are on", "You can close this page. Every message has a link to unsubscribe.")
	}
}

// serveUnsubscribe acts on the POST of its own form, or on a mail provider's one-click POST (RFC 8058).
func (h *host) serveUnsubscribe(w http.ResponseWriter, r *http.Request) {
	switch g, valid := h.openToken(unsubscribePath, r.PathValue("token"), time.Now()); {
	case !valid:
		writeResult(w, refuseLink, "", "")
	case r.Method != http.MethodPost:
		writePage(w, http.StatusOK, "Stop warnings", `<p>Loan `+html.EscapeString(g.Account)+`</p><form method="post"><button>Unsubscribe</button></form>`)
	default:
		writeResult(w, h.unsubscribe(recipient{byEmail, g.Address}, g.Account), "Warnings are off", "You will get no more warnings about this loan.")
	}
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Access-Control-Allow-Origin", "*") // Every node and every user can serve the app.
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // The caller may have left.
}

// writeResult shows the refusal if there is one, and otherwise the title and the text.
func writeResult(w http.ResponseWriter, refused *refusal, title, text string) {
	status := http.StatusOK
	if refused != nil {
		status, title, text = refused.status, "The request failed", refused.Detail
	}
	writePage(w, status, title, "<p>"+html.EscapeString(text)+"</p>")
}

func writePage(w http.ResponseWriter, status int, title, markup string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'")
	w.WriteHeader(status)
	fmt.Fprintf(w, `<!doctype html><html lang="en"><meta name="viewport" content="width=device-width"><title>Coffer: %[1]s</title>
<style>:root{color-scheme:light dark}body{font:1rem/1.5 system-ui;max-width:28rem;margin:3rem auto;padding:0 1rem}
input,button{font:inherit;padding:.6rem;width:100%%;box-sizing:border-box}</style>
<main><p>Coffer</p><h1>%[1]s</h1>%[2]s</main></html>`, title, markup)
}
