// Package custody holds the commands of custodians, who keep a coin of the Bitcoin pool in their own wallet.
package custody

import (
	"cmp"
	"context"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// Command returns coffer custodian.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "custodian", Short: "Keep a coin of the Bitcoin pool in your own wallet, for a fee",
		Long: `A custodian supplies collateral, takes a coin of the Bitcoin pool into their own wallet, and earns
a fee while it stays unspent. The pool can recall the coin at any time. If it is not returned by the
deadline, depositors take its value from the collateral, with a penalty.`,
		Example: "  coffer custodian list\n  coffer custodian take 0.1\n  coffer custodian status",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newListCmd(), newTakeCmd(), newStatusCmd(), newRunCmd())
	return cmd
}

const toUsage = "Bitcoin address for the coin, which must be a wallet of the account (default: the signer's address)"

func newTakeCmd() *cobra.Command {
	o := &session.Payout{Action: address.ActionTakeCustody}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "take AMOUNT [btc]", Short: "Take a coin into your own wallet",
		Long: `Takes AMOUNT of bitcoin against the collateral that your account has supplied. The account must have
no debt. The payout fee is deducted from the coin, and your own BTC supply repays the debt at once.

Do not spend the coin, and make sure that your wallet does not select it for another payment. Any
spend ends the fee and starts the deadline. Use coffer notify or coffer custodian run to learn of a
recall.`,
		Example: "  coffer custodian take 0.1\n  coffer custodian take 0.1 --signer bc1q…",
		Args:    cli.Args(cobra.RangeArgs(1, 2)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error { return take(ctx, s, o, a) })
	o.Flags(cmd)
	cmd.Flags().Lookup("to").Usage = toUsage
	return cmd
}

func take(ctx context.Context, s *session.Session, o *session.Payout, a []string) error {
	c, signer, account, err := o.Signer(ctx, s)
	if err != nil {
		return err
	}
	terms, err := c.Custodians(ctx, "", 1)
	if err != nil {
		return err
	}
	asset, err := c.AssetNamed(ctx, append(a, client.CustodyPool)[1])
	if err != nil {
		return err
	}
	if asset.ID != client.CustodyPool {
		return cli.Usagef("custodians hold only bitcoin")
	}
	p := client.Payout{Pool: asset.ID}
	if p.Amount, err = cli.Units(a[0], asset); err != nil {
		return err
	}
	if p.To, err = coinAddress(o.To, signer, asset); err != nil {
		return err
	}
	if o.MaxFee != "" {
		if p.MaxFee, err = cli.UnitsOf("--max-fee", o.MaxFee, asset); err != nil {
			return err
		}
	}
	action, err := c.PreparePayout(ctx, o.Action, signer.ID(), account, p)
	if err != nil {
		return err
	}
	return o.AskAfter(ctx, s, c, signer, action, func() error {
		preview, err := c.Preview(ctx, action)
		if err != nil {
			return err
		}
		if preview.PoolAfter = nil; preview.Code == "OK" { // A kept coin does not cost the pool's interest.
			s.PreviewLine("You earn", fmt.Sprintf("%s a year in %s, if its treasury can pay", cli.Bps(terms.FeeBps), cli.Name(terms.FeePool)))
			s.PreviewLine("Time to return", returnTime(terms)+" after a recall")
		}
		s.ShowPreview(preview, asset)
		return nil
	}, asset, asset)
}

// coinAddress returns the destination of a coin: the one that the user has named, or else the signer's address.
func coinAddress(to string, signer client.Signer, asset client.Asset) (string, error) {
	if to == "" && signer.ID().Chain() != asset.CAIP2 {
		return "", cli.Usagef("the signer is not a Bitcoin wallet, so pass --to with a Bitcoin address that you have linked to the account")
	}
	return cli.PayTo("--to", cmp.Or(to, signer.ID().Address), asset, "")
}

func returnTime(t *client.Custodians) string {
	switch {
	case t.ReturnSeconds%3600 == 0:
		return cli.Counting(t.ReturnSeconds/3600, "hour")
	case t.ReturnSeconds%60 == 0:
		return cli.Counting(t.ReturnSeconds/60, "minute")
	}
	return cli.Counting(t.ReturnSeconds, "second")
}

// listPages bounds the pages that a node can make the list read. They hold twice the ledger's limit.
const listPages, listPage = 10, 200

func newListCmd() *cobra.Command {
	return session.QueryCommand(&cobra.Command{
		Use: "list", Short: "Show the terms for custodians, and every coin that they hold",
		Long:    "Shows each custodian's coin, state and collateral. You can check a coin with any Bitcoin node or\nblock explorer.",
		Example: "  coffer custodian list\n  coffer custodian list --json", Args: cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Client, _ []string) error {
		all, err := c.Custodians(ctx, "", listPage)
		for n := 1; err == nil && all.Next != "" && n < listPages; n++ {
			var page *client.Custodians
			if page, err = c.Custodians(ctx, all.Next, listPage); err == nil {
				all.Placements, all.Next = append(all.Placements, page.Placements...), page.Next
			}
		}
		if err != nil {
			return err
		}
		return s.Show(all, func(p *cli.Printer) { listRows(p, all) })
	})
}

func listRows(p *cli.Printer, all *client.Custodians) {
	if all.ShareBps == 0 {
		p.Row("Nobody can take a coin, because the members have not voted for a share (custodian_share_bps).")
	} else {
		p.Row("fee", fmt.Sprintf("%s a year, paid in %s", cli.Bps(all.FeeBps), cli.Name(all.FeePool)))
		p.Row("coins are placed", "up to a utilization of "+cli.Bps(all.ShareBps))
		p.Row("coins are recalled", fmt.Sprintf("above %s, with %s to return them", cli.Bps(all.RecallBps), returnTime(all)))
		p.Row("room", fmt.Sprintf("%s (the minimum is %s)", bitcoin(all.Room), bitcoin(all.Minimum)))
	}
	p.Row("custodians", fmt.Sprintf("%d, who owe %s", all.Count, bitcoin(all.Owed)))
	for _, x := range all.Placements {
		p.Gap()
		p.Row("account", x.Account)
		view.PlacementRows(p, &x)
		p.Row("collateral", cli.USD(x.CollateralValue))
	}
}

func bitcoin(sats string) string { return cli.Unrounded(sats, 8, "BTC") }

// status is the output of coffer custodian status.
type status struct {
	Account   string            `json:"account"`
	Placement *client.Placement `json:"placement"` // null if the account holds no coin

	// These are absent while nothing should be sent.
	Send    string          `json:"send,omitempty"`
	Address *client.Address `json:"address,omitempty"`
}

func newStatusCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "status", Short: "Show your coin, its deadline, and how to return it",
		Long: `Shows your coin and the payment that returns it. The repay address is verified against your pinned
keys. You can pay it from any wallet, with any coins, at any time. A surplus becomes your supply.`,
		Example: "  coffer custodian status\n  coffer custodian status --signer bc1q… --json", Args: cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error { return showStatus(ctx, s, &w) })
	w.Flags(cmd)
	return cmd
}

func showStatus(ctx context.Context, s *session.Session, w *session.Who) error {
	c, id, err := w.Depositor(ctx, s)
	if err != nil {
		return err
	}
	a, err := c.Account(ctx, id)
	if err != nil {
		return err
	}
	out, quote := status{Account: id, Placement: a.Placement}, session.PositionIn(a, client.CustodyPool).Repayment
	var repay session.Deposit
	if a.Placement != nil && !a.Placement.ReturnsHalted && quote != nil {
		asset, err := c.AssetNamed(ctx, client.CustodyPool)
		if err != nil {
			return err
		}
		if repay, err = session.DepositAddress(ctx, c, a, asset, client.Repay); err != nil {
			return err
		}
		out.Send, out.Address = quote.Amount, &repay.Address
	}
	return s.Show(out, func(p *cli.Printer) {
		p.Row("account", id)
		if a.Placement == nil {
			p.Remark("This account holds no coin. Run coffer custodian list to see the terms, and coffer balance for its collateral.")
			return
		}
		view.PlacementRows(p, a.Placement)
		view.HealthRows(p, a.Health)
		if p.Gap(); out.Address == nil {
			p.Row("Send nothing now, because Bitcoin payouts are halted. Run this command again after the halt.")
			return
		}
		view.QuoteRows(p, "send", "to return the coin", quote, 8, "BTC")
		repay.Print(p, "to", p)
	})
}
