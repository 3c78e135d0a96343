package session

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// VerboseFlag gives a command that prints a receipt the flag that adds the technical details.
func VerboseFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("verbose", false, "also show the payout's batch, anchor, attempts and signers")
}

// ShowReceipt shows a payout to its owner.
func (s *Session) ShowReceipt(o *client.OutflowDetail) error {
	return s.Show(o, func(p *cli.Printer) { s.PayoutRows(p, o) })
}

// PayoutRows are the rows of ShowReceipt.
func (s *Session) PayoutRows(p *cli.Printer, o *client.OutflowDetail) {
	p.Row(view.OutflowName(o.Kind), o.ID)
	p.Row("state", payoutState(&o.Outflow))
	p.Row("type", view.PayoutKinds.Of(o.Kind))
	p.Row("to", o.To)
	amountRows(p, &o.Outflow)
	if o.Loss != "" {
		p.Row("share of a pool loss", cli.Unrounded(o.Loss, o.Decimals, o.Symbol)+", charged to the account")
		if o.State == "REFUNDED" {
			p.Row("", "a payout is refunded if its account cannot cover that share or the pool has a deficit")
		}
	}
	if verbose, _ := s.Cmd.Flags().GetBool("verbose"); verbose { // A command without the flag prints the short form.
		signingRows(p, o)
	}
	tx := o.TxID
	if n := len(o.Local.Sent); tx == "" && n > 0 {
		tx = o.Local.Sent[n-1].TxID // The ledger records the ID only when the payout is settled.
	}
	p.Row("transaction", cli.OrDash(tx))
	if o.State == "MINED" && !o.Paid {
		p.Row("confirmations", fmt.Sprintf("%d of %d", min(o.Confirmations, o.Required), o.Required))
	}
}

func amountRows(p *cli.Printer, o *client.Outflow) {
	if r := o.Return; r != nil {
		p.Row("network", address.NetworkTitle(r.Chain, r.CAIP2))
		p.Row("token", r.Token)
		p.Row("amount", r.Units+" base units")
		p.Row("fee", cli.Unrounded(r.Fee, r.FeeDecimals, r.FeeSymbol)+" from the supply in "+r.FeePool)
		p.Optional("result", r.Detail)
		return
	}
	if address.IsFurtherNetwork(o.Chain) {
		p.Row("network", o.Chain)
	}
	p.Row("amount", cli.Unrounded(o.Gross, o.Decimals, o.Symbol))
	p.Row("max fee", cli.Unrounded(o.MaxFee, o.Decimals, o.Symbol))
	p.Row("fee", cli.Unrounded(o.Fee, o.Decimals, o.Symbol))
	p.Row("amount after fee", cli.Unrounded(o.Net, o.Decimals, o.Symbol))
}

// payoutState names the state of a payout. Its status is added only if the owner has to act, because
// the status of a paid loan describes the debt and not the payout.
func payoutState(o *client.Outflow) string {
	switch {
	case o.Return != nil && o.Return.Result != "":
		return view.ReturnResults.Of(o.Return.Result)
	case o.Paid: // After a retry on Solana, this is true a minute before the state is PAID.
		return view.PayoutStates.Of("PAID")
	case o.Status == "action_required":
		return view.WithStatus(view.PayoutStates.Of(o.State), o.Status)
	}
	return view.PayoutStates.Of(o.State)
}

// signingRows shows how the cluster planned and signed a payout.
func signingRows(p *cli.Printer, o *client.OutflowDetail) {
	if o.Batch != 0 {
		p.Row("batch", fmt.Sprintf("%d (anchor binding %d)", o.Batch, o.Binding))
		p.Row("anchor", o.Anchor)
	}
	for _, a := range o.Attempts {
		p.Row(fmt.Sprint("attempt ", a.Attempt), fmt.Sprintf("%s, assigned to %s", view.AttemptKinds.Of(a.Kind), strings.Join(a.Roster[:min(a.M, len(a.Roster))], ", ")))
	}
	for _, x := range o.Local.Signed {
		p.Row("signed", fmt.Sprintf("attempt %d, input %d, turn %d, by %s", x.Attempt, x.Input, x.Turn, strings.Join(x.Parties, ", ")))
	}
}

// ShowRequest shows the result of a request.
func (s *Session) ShowRequest(r *client.Request) error {
	return s.Show(r, func(p *cli.Printer) {
		p.Row("request", r.ID)
		if r.Phase != "applied" {
			p.Row("state", "pending")
			return
		}
		view.ResultRows(p, r.Code, r.LogIndex)
		if r.Outflow != 0 {
			p.Row("payout", fmt.Sprintf("%d (%s), follow it with coffer show payout %d", r.Outflow, view.Statuses.Of(r.Status), r.Outflow))
		}
	})
}

// ShowSaid shows where the ledger recorded an operator's submission, unless err is set.
func (s *Session) ShowSaid(r *client.Said, err error) error {
	if err != nil {
		return err
	}
	return s.Show(r, func(p *cli.Printer) {
		p.Optional("proposal", r.Hash)
		p.Row("recorded", fmt.Sprintf("at log entry %d", r.LogIndex))
	})
}
