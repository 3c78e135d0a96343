package queries

import (
	"context"
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// explanation is what a node knows of a search result. It is empty for an account or an address.
type explanation struct {
	Deposit     *client.InflowDetail  `json:"deposit,omitempty"`
	DepositWhy  *client.InflowWhy     `json:"depositWhy,omitempty"`
	Payout      *client.OutflowDetail `json:"payout,omitempty"`
	PayoutWhy   *client.Why           `json:"payoutWhy,omitempty"`
	Request     *client.RequestWhy    `json:"request,omitempty"`
	Liquidation *client.Explanation   `json:"liquidation,omitempty"`
	Error       string                `json:"error,omitempty"` // why the node could not explain it
}

// explain reads the details of a search result. The result is of use without them, so a failure is only recorded.
func explain(ctx context.Context, c *client.Client, x client.Find) (e explanation) {
	var err error
	number, _ := strconv.ParseUint(x.ID, 10, 64) // The node rejects 0.
	switch x.Kind {
	case "inflow":
		if e.Deposit, err = c.Inflow(ctx, x.ID, x.Account); err == nil {
			e.Deposit.Address = "" // It is not verified.
			e.DepositWhy, err = c.InflowWhy(ctx, e.Deposit.ID, x.Account)
		}
	case "outflow":
		if e.Payout, err = c.Outflow(ctx, number); err == nil {
			e.PayoutWhy, err = c.Why(ctx, number)
		}
	case "request":
		e.Request, err = c.RequestWhy(ctx, x.ID, x.Account)
	case "liquidation":
		e.Liquidation, err = c.Explain(ctx, number)
	}
	if err != nil {
		return explanation{Error: err.Error()}
	}
	return e
}

// findRows shows one of the results.
func (f *found) findRows(ctx context.Context, p *cli.Printer, s *session.Session, c *client.Client, query string, i int) {
	x, e := f.Finds[i], f.Explanations[i]
	switch {
	case x.Kind == "account" && f.Account != nil && x.ID == f.Account.ID: // That one has its own rows.
		return
	case e.DepositWhy != nil:
		depositRows(ctx, p, c, e.Deposit, e.DepositWhy)
	case e.PayoutWhy != nil:
		if s.PayoutRows(p, e.Payout); !client.Settled(e.Payout) {
			delayRows(p, e.PayoutWhy)
		}
	case e.Request != nil:
		requestRows(p, e.Request)
	case e.Liquidation != nil:
		explainRows(p, e.Liquidation)
	case paidByTransaction(query, x):
		onItsWay(p, x)
	case x.Kind == "ignored":
		p.Row("transaction", x.ID)
		p.Row("not credited", x.Detail)
	case x.Kind == "address":
		if len(f.Finds) > 1 && address.IsEVM(x.Chain) {
			x.ID += " on " + x.Chain
		}
		p.Row(x.Kind, x.ID)
		p.Optional("purpose", x.Purpose)
		if x.Retired {
			p.Row("warning", "the cluster has replaced this address's keys, so send nothing more to it")
		}
	default:
		p.Row(findKinds.Of(x.Kind), x.ID)
		p.Optional("no details", e.Error)
	}
	if x.Account != "" && slices.ContainsFunc(f.Finds, func(other client.Find) bool { return other.Account != x.Account }) {
		p.Row("in account", x.Account)
	}
	p.Gap()
}

var findKinds = view.Labels{"inflow": "deposit", "outflow": "payout"}
