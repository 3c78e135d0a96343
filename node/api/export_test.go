package api

import (
	"maps"
	"net/http"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// AllCodes are those that an answer may carry: the ledger's and the API's own.
func AllCodes() []ledger.Code { return slices.Sorted(maps.Keys(advice)) }

// StatusOf is the table from codes to HTTP.
func StatusOf(code string) int { return statusOf(ledger.Code(code)) }

// Advice is what an answer says beside a code.
func Advice(code ledger.Code) string { return advice[code] }

// RouteClasses are the patterns that a handler of New serves, each with the name of its class of limit, or "".
func RouteClasses(h http.Handler) map[string]string {
	out := map[string]string{}
	for pattern, class := range h.(public).routes.classes {
		if out[pattern] = ""; class != nil {
			out[pattern] = class.Name
		}
	}
	return out
}

// DeclaredRoutes are the patterns for which a class is declared.
func DeclaredRoutes() []string { return slices.Sorted(maps.Keys(routeClasses)) }

// HealthChanges returns one stream's health evaluation, which a test can step without a clock.
func HealthChanges(levels string, accounts ...string) func(*ledger.State) []client.HealthFrame {
	set := map[ledger.AccountID]bool{}
	for _, id := range accounts {
		set[id] = true
	}
	w, err := newHealthWatch(set, levels)
	if err != nil {
		panic(err)
	}
	return func(s *ledger.State) []client.HealthFrame { return w.changes(view{s}) }
}
