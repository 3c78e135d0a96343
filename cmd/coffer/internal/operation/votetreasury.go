package operation

import (
	"context"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newVoteTreasuryCmd() *cobra.Command {
	var text string
	cmd := session.ControlCommand(&cobra.Command{
		Use: "treasury POOL ACCOUNT=AMOUNT...", Short: "Propose to pay accounts from a pool's treasury",
		Long: `Proposes to move part of the treasury of POOL to up to 16 open accounts, which can withdraw it like
any supply. Give each AMOUNT in whole coins, such as 100 for 100 USDT.

Only income from interest and fees is payable, net of gas costs and losses, and a first-loss reserve
must remain. "coffer treasury" shows how much each treasury can pay.

The proposal takes effect two days after it passes, and depositors can veto it during the first
day. It fails if the pool then has a deficit, its payouts are halted, or its loans exceed their
collateral by more than the reserve.`,
		Example: "  coffer vote treasury usdt.eth 5f0c9a1e…=100 a1ebd91b…=250.50 --text 'hosting for May' --dir ./n1",
		Args:    cli.Args(cobra.MinimumNArgs(2)),
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		if text == "" {
			return errNoReason
		}
		all, err := c.Treasuries(ctx)
		if err != nil {
			return err
		}
		asset, err := treasuryNamed(all.Pools, a[0])
		if err != nil {
			return err
		}
		grants, err := typedGrants(a[1:], asset)
		if err != nil {
			return err
		}
		return propose(ctx, s, c, client.Proposal{Kind: "treasury", Text: text, Pool: asset.ID, Grants: grants})
	})
	cmd.Flags().StringVar(&text, "text", "", reasonUsage)
	return cmd
}

// treasuryNamed returns the asset of a pool, by its ID or by a symbol that only one pool has.
func treasuryNamed(pools []client.Treasury, name string) (client.Asset, error) {
	var ids []string
	var bySymbol []client.Asset
	for _, t := range pools {
		asset := client.Asset{ID: t.Pool, Symbol: t.Symbol, Decimals: t.Decimals}
		if strings.EqualFold(t.Pool, typed.Clean(name)) {
			return asset, nil
		}
		if ids = append(ids, t.Pool); strings.EqualFold(t.Symbol, typed.Clean(name)) {
			bySymbol = append(bySymbol, asset)
		}
	}
	if len(bySymbol) != 1 {
		return client.Asset{}, cli.Usagef("pool %s: expected one of %s", typed.Shown(name), strings.Join(ids, ", "))
	}
	return bySymbol[0], nil
}

// typedGrants reads arguments of the form ACCOUNT=AMOUNT.
func typedGrants(a []string, asset client.Asset) (grants []client.Grant, err error) {
	if len(a) > ledger.MaxGrants {
		return nil, cli.Usagef("a proposal can pay at most %d accounts", ledger.MaxGrants)
	}
	for _, x := range a {
		account, amount, ok := strings.Cut(x, "=")
		if !ok {
			return nil, cli.Usagef("%s: expected ACCOUNT=AMOUNT", typed.Shown(x))
		}
		var g client.Grant
		if g.Account, err = client.AccountID(account); err != nil {
			return nil, cli.UsageError(err)
		}
		if g.Amount, err = cli.Units(amount, asset); err != nil {
			return nil, err
		}
		switch {
		case cli.IsZero(g.Amount):
			return nil, cli.Usagef("the amount for account %s must be greater than 0", g.Account)
		case slices.ContainsFunc(grants, func(other client.Grant) bool { return other.Account == g.Account }):
			return nil, cli.Usagef("account %s is specified twice", g.Account)
		}
		grants = append(grants, g)
	}
	return grants, nil
}
