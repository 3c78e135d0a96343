package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/danielgtaylor/huma/v2"
)

// describe completes the document that the library derived from the types. It adds enums, descriptions, units and all
// possible responses. Only the served document changes. Bodies are still validated against the registered schemas,
// because the handlers explain a rejection better than a schema does.
func describe(api huma.API, security ...map[string][]string) {
	d := api.OpenAPI()
	d.Info.Description = about
	d.Info.License = &huma.License{Name: "Apache 2.0", URL: "https://www.apache.org/licenses/LICENSE-2.0"}
	d.Servers = []*huma.Server{{URL: "/", Description: "The node that serves this document. Every node of a cluster offers the same API."}}
	d.Security = append([]map[string][]string{}, security...) // An empty list means that no authentication is needed.
	types := map[string]*huma.Schema{}
	for name, s := range d.Components.Schemas.Map() {
		types[name] = explained(name, s)
	}
	d.Components.Schemas = documented{d.Components.Schemas, types}
	for path, item := range d.Paths {
		for _, op := range []*huma.Operation{item.Get, item.Post} {
			if op != nil {
				answers(path, op)
			}
		}
	}
}

const about = `The HTTP API of a Coffer node. Coffer is a cross-chain lending protocol. To act on an account, you sign a readable
message with a wallet and submit it as a request to any node.

- **Amounts** are decimal strings in the base units of their asset. One whole coin is 10^decimals base units.
- **Prices and values** are in US dollars, as integer strings with 8 decimals: 100000000 is $1.
- **Ratios** whose names end in Bps are in basis points: 10000 is 100%.
- **Health factors** are WADs, which are integer strings with 18 decimals.
- **Annual rates, utilization and interest indexes** are RAYs, which are integer strings with 27 decimals.
- **Times** are RFC 3339 in UTC. They are in ledger time, the clock that the members agree on, unless a field says otherwise.
- **A log index** is the position of an entry in the replicated log, and is the same on every node.
- **Field names** use "inflow" for a deposit, "outflow" for a payout and "text" for a signed message.

Errors are problem documents (RFC 9457) with a stable code.

The API needs no key. Each IP address has rate limits, which the headers RateLimit-Limit, RateLimit-Remaining and
RateLimit-Reset report.`

// documented is a registry that returns the schemas as they are served.
type documented struct {
	huma.Registry
	types map[string]*huma.Schema
}

func (d documented) Map() map[string]*huma.Schema { return d.types }

func (d documented) MarshalJSON() ([]byte, error) { return json.Marshal(d.types) }

// explained returns a copy of a schema with the missing descriptions and enums of its fields.
func explained(name string, s *huma.Schema) *huma.Schema {
	out := *s
	out.Properties = map[string]*huma.Schema{}
	for field, p := range s.Properties {
		x := *p
		if x.Ref == "" {
			if x.Description == "" {
				x.Description = meaning(name, field)
			}
			if words, ok := vocabulary[name+"."+field]; ok {
				of := &x
				if x.Type == huma.TypeArray {
					items := *x.Items
					x.Items, of = &items, &items
				}
				of.Enum = nil
				for _, w := range words {
					of.Enum = append(of.Enum, w)
				}
			}
			x.Nullable = x.Nullable && x.Type != huma.TypeArray // An array is never sent as null.
		}
		switch name + "." + field {
		case "Pool.price", "PoolDetail.price", "Asset.price":
			x = orNull(x)
		case "Status.prices", "NodeDetail.prices":
			if of, ok := x.AdditionalProperties.(*huma.Schema); ok {
				values := orNull(*of)
				x.AdditionalProperties = &values
			}
		}
		out.Properties[field] = &x
	}
	return &out
}

// orNull marks a reference to a named type as nullable, which the library cannot express. The OpenAPI 3.0 document that
// is derived from this one then says so too.
func orNull(s huma.Schema) huma.Schema {
	return huma.Schema{OneOf: []*huma.Schema{&s, {Type: huma.TypeObject, Nullable: true, Enum: []any{nil}}}, Description: "The current price, or null before the first price round."}
}

func meaning(name, field string) string {
	if m, ok := meanings[name+"."+field]; ok {
		return m
	}
	return meanings[field]
}

// answers completes the responses of an operation.
func answers(path string, op *huma.Operation) {
	for _, p := range op.Parameters {
		if p.Description == "" {
			p.Description = meaning(path, p.Name)
		}
	}
	refused := op.Responses["500"]
	if refused == nil {
		return
	}
	if op.Method == http.MethodGet && path != "/v1/pools/{id}" { // That route can reject a payee.
		delete(op.Responses, "422") // The API answers 400 where the library declares 422.
	}
	for _, status := range []int{http.StatusBadRequest, http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		x := *refused
		x.Description, x.Headers = http.StatusText(status), map[string]*huma.Param{}
		if status != http.StatusBadRequest {
			x.Headers["Retry-After"] = seconds("to wait before you try again.")
		}
		if status == http.StatusTooManyRequests {
			x.Headers[headerLimit] = number("The number of calls allowed in a burst.")
			x.Headers[headerRemaining] = number("The number of calls that remain in the current burst.")
			x.Headers[headerReset] = seconds("until the full burst is available again.")
		}
		op.Responses[strconv.Itoa(status)] = &x
	}
	if later := op.Responses["202"]; later != nil && later.Content == nil {
		later.Content, later.Headers = op.Responses["200"].Content, op.Responses["200"].Headers
	}
}

func number(what string) *huma.Param {
	return &huma.Param{Description: what, Schema: &huma.Schema{Type: huma.TypeInteger}}
}

func seconds(what string) *huma.Param { return number("The number of seconds " + what) }

// actions are the actions that a request can name.
var actions = []string{
	address.ActionOpenAccount, address.ActionBorrow, address.ActionWithdraw, address.ActionRepayFromSupply, address.ActionLiquidate,
	address.ActionClaim, address.ActionCoverDeficit, address.ActionOpenLoan, address.ActionCancelOutflow, address.ActionLinkWallet,
	address.ActionUnlinkWallet, address.ActionAddPayoutAddress, address.ActionRemovePayoutAddress, address.ActionRequirePayoutList,
	address.ActionLockBond, address.ActionReleaseBond, address.ActionObject, address.ActionRedeem, address.ActionCancel,
	address.ActionRepayWithCollateral, address.ActionCancelOffer, address.ActionFillOffer, address.ActionRefillFloat,
	address.ActionReturnToken, address.ActionOpenEscrow, address.ActionTakeCustody,
}

var statusWords = []string{actionRequired, processing, confirming, active, completed, failed, expired}

// vocabulary has the values of fields whose Go type is a plain string, from the tables that produce them.
var vocabulary = func() map[string][]string {
	var codes, payouts, kinds, attempts, loans []string
	for c := range advice {
		codes = append(codes, string(c))
	}
	slices.Sort(codes)
	for s := ledger.Queued; s <= ledger.Hold; s++ {
		payouts = append(payouts, s.String())
	}
	for k := ledger.OutflowBorrow; k <= ledger.OutflowReturn; k++ {
		kinds = append(kinds, k.String())
	}
	for k := ledger.AttemptFirst; k <= ledger.AttemptCancel; k++ {
		attempts = append(attempts, k.String())
	}
	for p := ledger.LoanWaiting; p <= ledger.LoanReturned; p++ {
		loans = append(loans, p.String())
	}
	deposits := []string{stateSeen}
	for _, s := range slices.Sorted(maps.Keys(inflowStates)) {
		deposits = append(deposits, inflowStates[s].name)
	}
	out := map[string][]string{}
	add := func(words []string, fields string) {
		for _, f := range strings.Fields(fields) {
			out[f] = words
		}
	}
	add(codes, `Problem.code Request.code Result.code RequestWhy.code LedgerFrame.code HistoryRow.code Preview.code Block.code
		AtRiskAccount.code Decided.code Loan.waits Return.waits FloatOffer.code Claims.reason Credit.reason Activity.reason Health.unknown FeeQuote.unknown
		ReturnQuote.code ReturnFee.unknown Escrow.waits EscrowDetail.waits AtRiskEscrow.code`)
	add(actions, `LedgerFrame.action RenderRequest.action RequestWhy.action`)
	add(address.Schemes(), `Signed.scheme Submission.scheme RenderRequest.scheme Cluster.schemes`)
	add(statusWords, `Request.status Outflow.status OutflowDetail.status Inflow.status InflowDetail.status InflowWhy.status Loan.status Sighting.status
		Escrow.status EscrowDetail.status`)
	add(payouts, `Outflow.state OutflowDetail.state Why.state HistoryRow.state OutflowStep.state`)
	add(kinds, `Outflow.kind OutflowDetail.kind`)
	add(attempts, `Attempt.kind`)
	add(deposits, `Inflow.state InflowDetail.state InflowWhy.state`)
	both := slices.Concat(payouts, deposits, loans)
	for p := ledger.EscrowWaiting; p <= ledger.EscrowExpired; p++ {
		both = append(both, p.String())
	}
	slices.Sort(both)
	add(slices.Compact(both), `Activity.state`)
	return out
}()
