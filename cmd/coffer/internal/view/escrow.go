package view

import (
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

var escrowPhases = Labels{
	client.EscrowWaiting: "not granted yet", client.EscrowActive: "granted", client.EscrowSeized: "liquidated, waiting for the guardians",
	client.EscrowCollecting: "liquidated, confirming", client.EscrowClosed: "closed", client.EscrowExpired: "expired",
}

// EscrowEndings labels the reasons why an escrow loan has ended.
var EscrowEndings = Labels{
	"collected": "liquidated", "lapsed": "not granted in time", "cancelled": "canceled by a key rotation or a recovery",
	"exit": "exit block reached", "spent": "coins spent without the cluster",
}

// EscrowState labels the phase of an escrow loan.
func EscrowState(e client.Escrow) string {
	switch {
	case e.Ending == "repaid" && e.Unpaid:
		return escrowPhases.Of(e.Phase) + " (never paid out, and nothing is owed)"
	case e.Ending != "":
		return escrowPhases.Of(e.Phase) + " (" + EscrowEndings.Of(e.Ending) + ")"
	case e.Phase == client.EscrowWaiting && !Grantable(e):
		return EscrowEndings.Of("lapsed")
	}
	return escrowPhases.Of(e.Phase)
}

// Grantable reports whether an escrow loan waits to be granted, and its deadline has not passed.
func Grantable(e client.Escrow) bool {
	return e.Phase == client.EscrowWaiting && e.Status != "expired" && e.Height < e.Terms.Due()
}

// SuspenseReason explains why a deposit was suspended. Only an escrow loan's account gives the code NOT_ALLOWED.
func SuspenseReason(code string) string {
	if code == string(ledger.NotAllowed) {
		return "an escrow loan keeps nothing beyond its repayment (" + code + ")"
	}
	return Reason(code)
}

// Bitcoin formats an amount in satoshi exactly.
func Bitcoin(sats string) string { return cli.Exact(sats, 8, "BTC") }

// HideEscrowAddresses removes from an escrow loan's account everything that invites a transfer of collateral. Only
// coffer escrow verifies the escrow's address, and coins at the account's supply addresses are not collateral.
func HideEscrowAddresses(a *client.Account) {
	if a.Escrow == nil {
		return
	}
	a.Escrow.Address = ""
	a.Addresses = slices.DeleteFunc(a.Addresses, func(x client.Address) bool { return x.Purpose != client.Repay })
	for i := range a.Health.Positions {
		a.Health.Positions[i].TopUp = nil
	}
}

// EscrowRows shows an escrow loan of an asset, without its address.
func EscrowRows(p *cli.Printer, e client.Escrow, asset client.Asset) {
	owed := func(units string) string { return cli.HumanUp(units, asset.Decimals, asset.Symbol) }
	escrowStateRows(p, e, asset.Symbol)
	switch {
	case Grantable(e):
		p.Row("amount", owed(e.Terms.Amount.String()))
	case !cli.IsZero(e.Debt):
		p.Row("debt", owed(e.Debt))
		p.Row("debt ceiling", owed(e.Ceiling))
	}
	if e.HealthShown != nil {
		p.Row("health factor", *e.HealthShown)
	}
	if c := e.Collection; c != nil {
		p.Row("liquidator repaid", owed(c.Repaid))
		p.Row("liquidator receives", Bitcoin(c.Seized))
		p.Row("surplus for you", Bitcoin(c.Surplus))
		p.Row("network fee", Bitcoin(c.Fee))
		p.Row("collection", c.TxID)
	}
}

// escrowStateRows shows the part of an escrow loan that its account's position lacks.
func escrowStateRows(p *cli.Printer, e client.Escrow, symbol string) {
	p.Row("escrow loan", EscrowState(e))
	p.Row("in the escrow", Bitcoin(e.Balance))
	if !cli.IsZero(e.Incoming) {
		p.Row("confirming", Bitcoin(e.Incoming))
	}
	if Grantable(e) {
		p.Row("collateral deadline", e.Until.UTC().Format(time.RFC3339))
		p.Row("acknowledged by", fmt.Sprintf("%s (%d needed)", cli.Counting(len(e.Acknowledged), "guardian"), e.Terms.Quorum))
	}
	if e.Phase == client.EscrowActive {
		p.Row("counts as collateral", Bitcoin(e.Collateral))
	}
	if e.LiquidationPrice != "" {
		p.Row("liquidation price", "BTC below "+cli.LiquidationPrice(e.LiquidationPrice, "below"))
	}
	switch due := e.Terms.Due(); {
	case !Grantable(e) && e.Phase != client.EscrowActive:
	case e.Height >= due:
		p.Row("due", fmt.Sprintf("now, since block %d", due))
	default:
		p.Row("due", fmt.Sprintf("at block %d, in %s, around %s", due, cli.Counting(due-e.Height, "block"), e.DueAt.UTC().Format(time.DateOnly)))
	}
	p.Row("exit", fmt.Sprintf("from block %d", e.Terms.Exit))
	if Grantable(e) || e.Phase == client.EscrowActive {
		p.Row("interest", EscrowInterest(e.FixedRate))
		if e.TotalDue != "" {
			p.Row("total at due date", cli.HumanUp(e.TotalDue, e.Terms.Decimals, symbol))
		}
	}
}

// EscrowInterest describes the rate of an escrow loan, which is variable if fixedBps is 0.
func EscrowInterest(fixedBps uint64) string {
	if fixedBps == 0 {
		return "the pool's variable rate"
	}
	return cli.Bps(fixedBps) + " a year, fixed"
}

// EscrowOfferRows shows the total and the rates of a cluster's escrow loans, if it has any.
func EscrowOfferRows(p *cli.Printer, s *client.EscrowSettings) {
	if s == nil {
		return
	}
	usd := func(n uint64) string { return "$" + cli.Human(fmt.Sprint(n), 0, "") }
	p.Row("escrow loans", fmt.Sprintf("%d open, %s of %s lent", s.Loans, usd(s.Lent), usd(s.DebtCap)))
	for _, o := range s.ByPool {
		p.Row("escrow rate", cli.Name(o.Pool)+": "+EscrowInterest(o.FixedRate))
	}
}
