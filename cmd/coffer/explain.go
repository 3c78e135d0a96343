package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newExplainCmd() *cobra.Command {
	var account string
	cmd := askCmd(&cobra.Command{
		Use: "explain ID", Short: "Why a request was refused, what a deposit or payout waits for; a liquidation computed again",
		Long: `A number is a liquidation's; anything else is found as coffer show finds it: a
request by the hash of its text, a deposit or payout by its transaction.
A liquidation is computed again from the record that the log keeps of it, and every
number is said with how it follows; where one does not follow, the exit code is 1. A
request is told with its code, the numbers that decided and what would have been
accepted, a deposit or payout with what it waits for.`,
		Example: "  coffer explain 4711\n  coffer explain outflow 17\n  coffer explain 3b1f0c52d1e14c0f5f7a0f6bb5d2f7f3c0a1b2c3d4e5f60718293a4b5c6d7e8f --json",
		Args:    args(oneReference),
	}, func(ctx context.Context, s *session, c *client.Client, a []string) error {
		a[0] = typed.Reference(strings.Join(a, " "))
		id, err := typed.Number(a[0], "liquidation")
		if _, hash := typed.Hex(a[0], sha256.Size); err != nil || hash == nil {
			return s.explainNamed(ctx, c, a[0], account)
		}
		x, err := c.Explain(ctx, id)
		if err != nil {
			return s.explainBlock(ctx, c, id, account, err)
		}
		if err := s.show(x, func(p *printer) { explainRows(p, x) }); err != nil || x.Agrees {
			return err
		}
		return &shownError{fmt.Errorf("liquidation %d: the log's numbers do not follow from its facts: %s", id, x.Differs)}
	})
	cmd.Flags().StringVar(&account, "account", "", "whose request it is, where the node does not remember it")
	return cmd
}

// explainNamed says why what a name stands for is as it is.
func (s *session) explainNamed(ctx context.Context, c *client.Client, name, account string) error {
	var unknown error
	if id, err := typed.Hex(name, sha256.Size); err == nil {
		if unknown = s.requestWhy(ctx, c, hex.EncodeToString(id), account); !client.IsCode(unknown, "UNKNOWN_REQUEST") {
			return unknown
		}
	}
	f, err := c.Search(ctx, name)
	if err != nil {
		return err
	}
	if len(f.Finds) > 0 {
		x := f.Finds[0]
		switch x.Kind {
		case "inflow", "ignored":
			return s.inflowWhy(ctx, c, x.ID, cmp.Or(account, x.Account))
		case "outflow":
			id, err := typed.Number(x.ID, "outflow")
			if err != nil {
				return err
			}
			return s.outflowWhy(ctx, c, id)
		}
		if unknown != nil && x.Kind == "address" {
			return s.show(x, func(p *printer) { onItsWay(p, x) })
		}
		return usagef("explain %s: this is of the kind %s: coffer show looks at it", typed.Shown(name), x.Kind)
	}
	if unknown != nil {
		return fmt.Errorf("%w; nor is it the transaction of a deposit or payout%s", unknown, unknownHint(name))
	}
	if namesTransaction(name) {
		return fmt.Errorf("%s: this node knows no deposit or payout with this transaction%s", name, unknownHint(name))
	}
	return usagef("explain %s: want a liquidation's number, the 64 hex digits of a request, or the transaction of a deposit or payout", typed.Shown(name))
}

// onItsWay: a transaction paid an address of ours, and is not counted yet.
func onItsWay(p *printer, x client.Find) {
	p.row("paid to", x.ID)
	p.row("state", "not counted yet: ETH counts when its block is final")
}

func explainRows(p *printer, x *client.Explanation) {
	l := x.Liquidation
	p.row("liquidation", fmt.Sprintf("%d at %s", l.ID, l.Time.Format(time.RFC3339)))
	p.row("borrower", l.Borrower)
	p.row("liquidator", l.Liquidator)
	for _, g := range x.Legs {
		p.row("position "+g.Pool, fmt.Sprintf("%s counting as collateral (%s at %s), %s owed (%s at %s); liquidation threshold %s",
			human(g.Collateral, g.Decimals, g.Symbol), usd(g.CollateralValue), usd(g.Low), human(g.Debt, g.Decimals, g.Symbol), usd(g.DebtValue), usd(g.High), bps(g.LT)))
		p.row("price "+g.Pool, fmt.Sprintf("round %d, closed %s", g.Round, g.Closed.Format(time.RFC3339)))
	}
	for _, st := range x.Steps {
		words := st.Words
		if !st.Agrees {
			words += fmt.Sprintf(" – BUT THE LOG HAS %s, NOT %s", st.Recorded, st.Computed)
		}
		p.row(st.What, words)
	}
	if l.Outflow != 0 {
		p.row("outflow", fmt.Sprintf("%d sends the liquidator his gain", l.Outflow))
	}
	if x.Agrees {
		p.row("agrees", "yes: every number of the log follows from its prices, indices, claims and request")
	} else {
		p.row("agrees", "NO: "+x.Differs)
	}
}

// requestWhy shows why a request came to what it came to.
func (s *session) requestWhy(ctx context.Context, c *client.Client, id, account string) error {
	w, err := c.RequestWhy(ctx, id, account)
	if err != nil {
		return err
	}
	return s.show(w, func(p *printer) {
		p.row("request", w.Request)
		p.row("state", w.State)
		if w.Action != "" {
			what := w.Action
			switch {
			case w.Amount == "max":
				what += " max " + w.Symbol
			case w.Symbol != "":
				what += " " + human(w.Amount, w.Decimals, w.Symbol)
			}
			p.row("asked for", what)
		}
		if w.Code != "" {
			p.row("result", fmt.Sprintf("%s at LogIndex %d", w.Code, w.LogIndex))
		}
		p.row("meaning", w.Detail)
		if w.Limit != "" || w.Found != "" {
			p.row("numbers", fmt.Sprintf("limit %s, found %s", orDash(w.Limit), orDash(w.Found)))
		}
		if w.Accepted != "" {
			p.row("would have done", w.Accepted)
		}
		if w.MostNow != "" {
			p.row("most now", human(w.MostNow, w.Decimals, w.Symbol))
		}
		if w.State == "refused" {
			if w.NonceUsed {
				p.row("next nonce", fmt.Sprintf("%d: sign a new text", w.NextNonce))
			} else {
				p.row("next nonce", fmt.Sprintf("%d: this text used none up", w.NextNonce))
			}
		}
		if w.Outflow != nil {
			p.row("outflow", w.Outflow.Outflow)
			whyRows(p, w.Outflow)
		}
	})
}

func newInflowCmd() *cobra.Command {
	var why bool
	var account string
	cmd := askCmd(&cobra.Command{
		Use: "inflow ID", Short: "A deposit: seen, confirmations, credited or suspended, and what it lacks",
		Long: `ID is the outpoint on Bitcoin (transaction:output), transaction:position for tokens
and address@height for ether; the transaction alone does where it made one deposit.
With --account, what only the node asked has seen is found as well.`,
		Example: "  coffer inflow 9f0c…:0\n  coffer inflow 9f0c…:0 --why --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, c *client.Client, a []string) error {
		if why {
			return s.inflowWhy(ctx, c, a[0], account)
		}
		f, err := c.Inflow(ctx, a[0], account)
		if err != nil {
			return err
		}
		amount := amounts(ctx, c, f.Asset)
		return s.show(f, func(p *printer) {
			p.row("inflow", f.ID)
			p.row("account", f.Account)
			p.row("purpose", orDash(f.Purpose))
			p.row("amount", amount(f.Amount))
			p.row("state", fmt.Sprintf("%s (%s)", f.State, f.Status))
			p.row("confirmations", fmt.Sprintf("%d of %d", f.Confirmations, f.Required))
			for _, x := range f.Credits {
				if x.Reason == "" {
					p.row("credited", fmt.Sprintf("at LogIndex %d, %s", x.LogIndex, x.Time.Format(time.RFC3339)))
				} else {
					p.row("suspended", fmt.Sprintf("%s at LogIndex %d, %s", x.Reason, x.LogIndex, x.Time.Format(time.RFC3339)))
				}
			}
			shortRows(p, f.Shortfall, amount)
		})
	})
	cmd.Flags().BoolVar(&why, "why", false, "say what it waits for")
	cmd.Flags().StringVar(&account, "account", "", "whose it is, to find what only this node has seen")
	return cmd
}

// inflowWhy shows what a deposit waits for.
func (s *session) inflowWhy(ctx context.Context, c *client.Client, id, account string) error {
	f, err := c.Inflow(ctx, id, account)
	if err != nil {
		return err
	}
	w, err := c.InflowWhy(ctx, f.ID, account)
	if err != nil {
		return err
	}
	return s.show(w, func(p *printer) {
		p.row("deposit", w.Inflow)
		p.row("state", fmt.Sprintf("%s (%s)", w.State, w.Status))
		p.row("confirmations", fmt.Sprintf("%d of %d", w.Confirmations, w.Required))
		p.row("meaning", w.Detail)
		shortRows(p, w.Shortfall, amounts(ctx, c, f.Asset))
		waitingRows(p, w.WaitingFor)
		if w.Sweep != nil {
			p.row("carried by outflow", w.Sweep.Outflow)
			whyRows(p, w.Sweep)
		}
	})
}

// amounts writes amounts of an asset for people.
func amounts(ctx context.Context, c *client.Client, asset string) func(units string) string {
	x := client.Asset{Symbol: asset}
	if all, err := c.Assets(ctx); err == nil { // for decimals only
		if a, ok := all[asset]; ok {
			x = a
		}
	}
	return func(units string) string { return human(units, x.Decimals, x.Symbol) }
}

func shortRows(p *printer, x *client.Short, amount func(string) string) {
	if x == nil {
		return
	}
	if !x.TopUp {
		p.row("minimum", amount(x.Minimum)+" in one deposit: small ones do not add up")
		return
	}
	p.row("missing", fmt.Sprintf("%s to the minimum of %s: send it to the same address, and all of it counts", amount(x.Missing), amount(x.Minimum)))
	if x.ValidUntil != nil {
		p.row("valid until", x.ValidUntil.Format(time.RFC3339))
	}
}
