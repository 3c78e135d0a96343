package client

import (
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// This file keeps a node from writing payment instructions into the text that a program shows to its user.

// shortestAddress is the length of the shortest address on any chain, which is Bitcoin's.
const shortestAddress = 26

var (
	// addressLike matches an address on any chain, a principal, and an account ID.
	addressLike = regexp.MustCompile(`[0-9A-Za-z]{26,}|(?:[0-9A-Za-z]{5}-){4,}[0-9A-Za-z]+`)
	// identifier matches an ID, an address, a descriptor or a number, and no sentence.
	identifier = regexp.MustCompile(`^[!-~]*$`)
	// unlistedToken is the only description whose address the user needs, in order to have the token returned.
	unlistedToken = regexp.MustCompile(`^unlisted token [0-9A-Za-z-]{1,63}$`)
	// userRoutes matches the routes that describe users' funds. Others have texts that operators sign.
	userRoutes = regexp.MustCompile(`^/v1/(accounts|assets|escrows|inflows|liquidations|outflows|pools|requests|search)\b`)
)

// The names of the fields that hold sentences, short names, and messages that are verified byte for byte.
var (
	proseFields   = []string{"Accepted", "Advice", "Detail", "Halted", "Ignored", "Message", "PayeeDoubt", "PayeeNotice", "Title", "Why", "Words"}
	nameFields    = []string{"Asset", "Chain", "Code", "CollateralPool", "DebtPool", "Ending", "Found", "HealthFactorShown", "HealthShown", "Limit", "Pool", "Reason", "Status", "Symbol"}
	messageFields = []string{"Receipt", "Text", "TypedData"}
)

// FilterText prepares the node's answers for display. Addresses and account IDs in errors and descriptions are
// abbreviated unless the call itself contained them. In the answers that accompany a deposit address, a sentence in
// place of a name, a number or an address becomes "unknown".
func (c *Client) FilterText() { c.filtersText.Store(true) }

// AbbreviateAddresses returns a node's text on one line, and without an address that the reader could pay.
func AbbreviateAddresses(text string) string { return textFilter{}.abbreviate(text) }

type textFilter struct {
	request string // the path and the body of the call
	strict  bool   // the answer is shown beside deposit addresses
}

// filterAnswer applies FilterText to the decoded answer of a call.
func (c *Client) filterAnswer(answer any, path string, body []byte) {
	if !c.filtersText.Load() {
		return
	}
	f := textFilter{request: path + " " + string(body)}
	switch a := answer.(type) {
	case *Cluster:
		filterBrand(a)
		return
	case *History: // It is exported as a record, and is never shown beside a deposit address.
		return
	case *Account:
		filterWallets(a)
		if a.Loan != nil && a.Loan.Phase == "WAITING" { // It has no debt to offer, and its address is shown.
			a.Offers = nil
		}
		f.strict = true
	case *Assets, *Pools, *PoolDetail, *Preview, *Request, *Summary:
		f.strict = true
	case *Problem:
	default:
		if !userRoutes.MatchString(path) {
			return
		}
	}
	f.walk(reflect.ValueOf(answer), "")
}

// filterWallets replaces each controller and listed payee that is not a valid address.
func filterWallets(a *Account) {
	check := func(text *string) {
		if _, err := address.ParseCAIP10(*text); err != nil {
			*text = "unknown"
		}
	}
	for i := range a.Controllers {
		check(&a.Controllers[i])
	}
	if l := a.PayoutList; l != nil {
		for i := range l.Addresses {
			check(&l.Addresses[i].To)
		}
	}
}

// filterBrand abbreviates only valid addresses, because every signed message must begin with the exact brand.
func filterBrand(cl *Cluster) {
	cl.Brand = addressLike.ReplaceAllStringFunc(cl.Brand, func(word string) string {
		if slices.ContainsFunc(cl.Chains, func(c Chain) bool { return typed.Addresses(word, c.CAIP2) != nil }) {
			return AbbreviateAddresses(word)
		}
		return word
	})
}

func (f textFilter) walk(v reflect.Value, field string) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		f.walk(v.Elem(), field)
	case kind == reflect.Slice:
		for i := range v.Len() {
			f.walk(v.Index(i), field)
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if x := v.Type().Field(i); x.IsExported() {
				f.walk(v.Field(i), x.Name)
			}
		}
	case kind == reflect.String && v.CanSet():
		v.SetString(f.filter(field, v.String()))
	}
}

func (f textFilter) filter(field, text string) string {
	switch {
	case len(text) < shortestAddress, slices.Contains(messageFields, field):
		return text
	case slices.Contains(proseFields, field):
	case identifier.MatchString(text):
		if !slices.Contains(nameFields, field) {
			return text
		}
	case f.strict:
		return "unknown"
	}
	return f.abbreviate(text)
}

func (f textFilter) abbreviate(text string) string {
	if unlistedToken.MatchString(text) {
		return text
	}
	return addressLike.ReplaceAllStringFunc(strings.Join(strings.Fields(text), " "), func(word string) string {
		if strings.Trim(word, "0123456789") == "" || strings.Contains(f.request, word) {
			return word
		}
		return word[:8] + "…" + word[len(word)-4:]
	})
}

// quotingError is an error that may quote a node's answer.
type quotingError struct{ error }

func (e quotingError) Error() string { return AbbreviateAddresses(e.error.Error()) }
func (e quotingError) Unwrap() error { return e.error }
