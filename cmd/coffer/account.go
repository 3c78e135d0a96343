package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// who adds the flags that choose signer and account.
type who struct{ with, account string }

// Usage texts of flags that several commands define.
const (
	withUsage = "wallet key to use: btc (P2WPKH), p2tr, eth, eip712 (the eth key, signing typed data), sol or icp"
	yesUsage  = "sign without asking for confirmation"
)

func (w *who) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&w.with, "with", "btc", withUsage)
	cmd.Flags().StringVar(&w.account, "account", "", "account ID, or the address of a wallet that controls the account (default: the account of the selected key)")
}

// signer gives the key that signs, and the account that it signs for.
func (w *who) signer(ctx context.Context, s *session) (*client.Client, client.Signer, string, error) {
	wallet, c, err := s.wallet()
	if err != nil {
		return nil, nil, "", err
	}
	signer, id, err := w.resolve(ctx, s, wallet, c, true)
	return c, signer, id, err
}

// look gives the account to look at.
func (w *who) look(ctx context.Context, s *session) (*client.Client, string, error) {
	wallet, c, err := s.wallet()
	if err != nil {
		return nil, "", err
	}
	_, id, err := w.resolve(ctx, s, wallet, c, false)
	return c, id, err
}

func (w *who) resolve(ctx context.Context, s *session, wallet *client.Wallet, c *client.Client, signs bool) (client.Signer, string, error) {
	signer, err := wallet.Signer(w.with)
	if err != nil {
		return nil, "", &exitError{exitUsage, err}
	}
	if w.account == "" {
		id, err := s.theirs(ctx, c, wallet, signer, signs)
		return signer, id, err
	}
	id, err := s.accountNamed(ctx, c, w.account)
	return signer, id, err
}

func newAccountCmd() *cobra.Command {
	var w who
	cmd := clientCmd(&cobra.Command{
		Use: "account", Short: "Show your account's controllers, deposit addresses and balances",
		Example: "  coffer account open\n  coffer account\n  coffer account --with eth --json",
		Args:    args(cobra.NoArgs),
	}, true, w.namingLoans("account", func(ctx context.Context, s *session, _ []string) error {
		c, id, err := w.look(ctx, s)
		if err != nil {
			return err
		}
		a, err := c.Account(ctx, id)
		if client.IsCode(err, "UNKNOWN_ACCOUNT") {
			return fmt.Errorf("%w (run coffer account open)", err)
		}
		if err != nil {
			return err
		}
		return s.showAccount(ctx, c, a)
	}))
	w.flags(cmd)
	cmd.AddCommand(newAccountOpenCmd(), newAccountLinkCmd(), newAccountUnlinkCmd())
	return cmd
}

func newAccountOpenCmd() *cobra.Command {
	var w who
	cmd := clientCmd(&cobra.Command{
		Use: "open", Short: "Open an account for your wallet",
		Long: `Opens an account that the selected key controls. From then on, the cluster watches the account's
deposit addresses.`,
		Example: "  coffer account open\n  coffer account open --with eth",
		Args:    args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session, _ []string) error {
		wallet, c, err := s.wallet()
		if err != nil {
			return err
		}
		signer, err := wallet.Signer(w.with)
		if err != nil {
			return &exitError{exitUsage, err}
		}
		ids, err := c.AccountsOf(ctx, signer.ID())
		if err == nil && len(ids) == 0 {
			s.hintOthers(ctx, c, wallet, signer)
		}
		if err == nil && len(ids) > 0 && ids[0] != wallet.Pin().AccountOf(signer.ID()) {
			fmt.Fprintf(s.cmd.ErrOrStderr(), "coffer: this wallet is already linked to account %s\n", ids[0])
		}
		a, err := c.Open(ctx, signer)
		if err != nil {
			return later(err)
		}
		return s.showAccount(ctx, c, a)
	})
	cmd.Flags().StringVar(&w.with, "with", "btc", withUsage)
	cmd.Flags().Bool("yes", false, "has no effect, because this command never asks for confirmation")
	return cmd
}

// showAccount shows the addresses only if each is the one derived here.
func (s *session) showAccount(ctx context.Context, c *client.Client, a *client.Account) error {
	if err := c.CheckAddresses(ctx, a); err != nil {
		if err := s.warnOfNewKeys(err); err != nil {
			return err
		}
		a.Addresses = nil
	}
	if len(a.Addresses) > 0 {
		s.warn("Before you send coins, run coffer deposit-address ASSET to check the network and token.")
	}
	return s.show(a, func(p *printer) {
		p.row("account", a.ID)
		for _, w := range a.Controllers {
			p.row("controller", w)
		}
		p.row("next nonce", a.NextNonce)
		for _, x := range a.Addresses {
			p.row(x.Purpose+" address on "+x.Chain, x.Pay())
			if x.ICRC1 != "" {
				p.row("", x.ICRC1)
			}
		}
		if l := a.PayoutList; l != nil {
			rule := "not required"
			switch {
			case l.Ends != nil:
				rule = "required until " + l.Ends.Format("2006-01-02T15:04:05Z")
			case l.Required:
				rule = "required"
			}
			p.row("payout list", rule)
			for _, x := range l.Addresses {
				to := x.To
				if x.Pending {
					to += " from " + x.From.Format("2006-01-02T15:04:05Z")
				}
				p.row("  listed address", to)
			}
		}
		loanRows(p, a)
		healthRows(p, a.Health)
	})
}

func newDepositAddressCmd() *cobra.Command {
	var w who
	var purpose string
	var also []string
	cmd := clientCmd(&cobra.Command{
		SuggestFor: []string{"supply", "lend", "receive", "address"},
		Use:        "deposit-address ASSET", Short: "Show and verify the address for supplying or repaying an asset",
		Long: `Shows the address to which you send ASSET. Coins sent to the supply address are supplied, and
coins sent to the repay address repay debt. Neither needs a signed request.

The command derives the address from the master key pinned in your wallet and compares it with the
address that the node reports. If they differ, it prints no address and exits with code 1. Do not
use that node.

On the Internet Computer, it prints the 64-digit account identifier that exchanges ask for, and
also the ICRC-1 form of the same account for wallets.`,
		Example: "  coffer deposit-address btc\n  coffer deposit-address usdt.eth --purpose repay\n  coffer deposit-address btc --also http://127.0.0.1:7002",
		Args:    args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session, a []string) error {
		if purpose = strings.ToLower(typed.Clean(purpose)); purpose != client.Supply && purpose != client.Repay {
			return usagef("--purpose %q: must be %s or %s", purpose, client.Supply, client.Repay)
		}
		wallet, c, err := s.wallet()
		if err != nil {
			return err
		}
		_, id, err := w.resolve(ctx, s, wallet, c, true) // coins go where they went
		if err != nil {
			return err
		}
		asset, err := c.AssetNamed(ctx, a[0])
		if err != nil {
			return err
		}
		others := make([]*client.Client, len(also))
		for i, url := range also {
			if others[i], err = client.New(nodeURL(url), wallet.Pin()); err != nil {
				return &exitError{exitUsage, err}
			}
		}
		at, err := c.DepositAddress(ctx, id, asset, purpose, others...)
		if errors.Is(err, client.ErrNoAddress) {
			return fmt.Errorf("%w: the cluster has not generated its keys yet, or has just rotated them: try again in a moment", err)
		}
		if err != nil {
			return err
		}
		s.warnDeposit(asset, purpose)
		if at.ICRC1 != "" && !s.json { // apart, so that a script gets one address
			fmt.Fprintf(s.cmd.ErrOrStderr(), "For wallets that ask for a principal: %s\n", at.ICRC1)
		}
		if purpose == client.Supply && !s.json {
			s.showMinimumDeposit(ctx, c, asset)
		}
		return s.show(at, func(p *printer) { p.row(at.Pay()) })
	})
	w.flags(cmd)
	cmd.Flags().StringVar(&purpose, "purpose", client.Supply, "purpose of the deposit: supply or repay")
	cmd.Flags().StringSliceVar(&also, "also", nil, "URLs of additional nodes that must report the same address")
	return cmd
}

func newPositionCmd() *cobra.Command {
	var w who
	var wait bool
	cmd := clientCmd(&cobra.Command{
		SuggestFor: []string{"balance", "balances", "health", "portfolio"},
		Use:        "position", Short: "Show your balances, health factor, limits and liquidation prices",
		Long: `Shows the position of your account. Each simple loan has its own account, so the command also lists
the open simple loans of all your wallet's keys on standard error, with the command that shows each.`,
		Example: "  coffer position\n  coffer position --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json",
		Args:    args(cobra.NoArgs),
	}, true, w.namingLoans("position", func(ctx context.Context, s *session, _ []string) error {
		c, id, err := w.look(ctx, s)
		if err != nil {
			return err
		}
		if _, err := c.Cluster(ctx); err != nil {
			return err
		}
		if wait {
			if err := s.untilCounted(ctx, c, id); err != nil {
				return later(err)
			}
		}
		a, err := c.Account(ctx, id)
		if err != nil {
			return err
		}
		if err := s.show(a.Health, func(p *printer) { loanRows(p, a); healthRows(p, a.Health); offerRows(p, a) }); err != nil {
			return err
		}
		return s.showNextStep(ctx, c, a, false)
	}))
	w.flags(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the account has a deposit and its whole supply counts as collateral")
	return cmd
}

// untilCounted waits for deposits, and says how far they are.
func (s *session) untilCounted(ctx context.Context, c *client.Client, id string) error {
	for last := ""; ; {
		a, err := c.Account(ctx, id)
		if err != nil {
			return err
		}
		supplied, counts := false, true
		for _, p := range a.Health.Positions {
			supplied = supplied || strings.Trim(p.Supplied, "0") != ""
			counts = counts && p.Collateral == p.Supplied
		}
		at := "Waiting for a deposit."
		switch {
		case supplied && counts:
			return nil
		case supplied:
			at = "The deposit is credited. It will count as collateral once its block is final."
		}
		if at != last {
			last = at
			s.note("%s", at)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func healthRows(p *printer, h client.Health) {
	hf := "∞ (no debt)"
	switch {
	case h.Unknown != "":
		hf = "unknown: " + reason(h.Unknown)
	case h.HealthFactorShown != nil:
		hf = *h.HealthFactorShown
	}
	p.row("health factor", hf)
	if h.LTV != nil {
		p.row("LTV", fmt.Sprintf("%s (limit %s)", bps(*h.LTV), bps(h.MaxLTV)))
	}
	p.row("collateral", usd(h.Collateral))
	p.row("debt", usdUp(h.Debt))
	if h.Warning {
		p.row("warning", "the LTV is at or above 80% of its limit")
	}
	if d := h.Delay; d != nil {
		why := map[string]string{"deposit": "a pending deposit will make the loan healthy", "outage": "add collateral or repay during this grace period after an outage"}
		p.row("liquidation", fmt.Sprintf("delayed until %s at the latest: %s", d.Until.Format(time.RFC3339), why[d.Reason]))
	}
	for _, x := range h.Positions {
		show := func(label, units string, format func(string, uint8, string) string) {
			if units != "" && strings.Trim(units, "0") != "" {
				p.row("  "+x.Pool+" "+label, format(units, x.Decimals, x.Symbol))
			}
		}
		show("supplied", x.Supplied, human)
		if x.Collateral != x.Supplied {
			show("counted as collateral", x.Collateral, human)
		}
		show("borrowed", x.Owed, humanUp)
		if x.Repayment != nil {
			quoteRows(p, "  "+x.Pool+" full repayment", "to clear the debt", x.Repayment, x.Decimals, x.Symbol)
		} else {
			show("full repayment", x.FullRepay, exact)
		}
		if t := x.TopUp; t != nil {
			result := fmt.Sprintf("for health factor %d.%02d", t.TargetHF/10_000, t.TargetHF%10_000/100)
			quoteRows(p, "  "+x.Pool+" top-up", result, &t.DepositQuote, x.Decimals, x.Symbol)
		}
		show("available to borrow", x.MaxBorrow, human)
		show("available to withdraw", x.MaxWithdraw, human)
		if x.LiquidationPrice != "" {
			p.row("  "+x.Pool+" liquidation price", usd(x.LiquidationPrice))
		}
		if c := x.Suspense; c != nil && !isZero(c.Amount) {
			label := "suspended, claimable"
			if c.TooSmall {
				label = "too small to claim"
			}
			show(label, c.Amount, human)
			p.under("  suspended because " + reason(c.Reason))
		}
	}
}
