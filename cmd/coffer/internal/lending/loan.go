package lending

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// openedLoan describes a simple loan, with the addresses for its collateral and repayments.
type openedLoan struct {
	Account string         `json:"account"`
	Supply  client.Address `json:"supply"`
	Repay   client.Address `json:"repay"`
	Refund  string         `json:"refundTo"`
	Loan    *client.Loan   `json:"loan"`
	Health  client.Health  `json:"health"` // with the balances, including suspended ones

	Receipt string `json:"receipt,omitempty"` // the text of an unsigned loan
	Link    string `json:"link,omitempty"`

	SupplyLimits session.Limits `json:"supplyLimits"`
	RepayLimits  session.Limits `json:"repayLimits"`

	supply, repay session.Deposit
}

// describeLoan derives a loan's two addresses.
func describeLoan(ctx context.Context, c *client.Client, a *client.Account, refundTo string, asset, collateral client.Asset) (l openedLoan, err error) {
	l = openedLoan{Account: a.ID, Refund: refundTo, Loan: a.Loan, Health: a.Health}
	if l.supply, err = session.DepositAddress(ctx, c, a, collateral, client.Supply); err == nil {
		l.repay, err = session.DepositAddress(ctx, c, a, asset, client.Repay)
	}
	l.Supply, l.SupplyLimits, l.Repay, l.RepayLimits = l.supply.Address, l.supply.Limits, l.repay.Address, l.repay.Limits
	return l, err
}

// borrower holds the flags that say who signs a loan.
type borrower struct {
	with, receipt string
	noWallet      bool
}

// connect returns a pinned client and the signer, which is nil with --no-wallet.
func (b borrower) connect(ctx context.Context, s *session.Session) (*client.Client, client.Signer, error) {
	f := s.Cmd.Flags()
	if !b.noWallet {
		if b.receipt != "" {
			return nil, nil, cli.Usagef("--receipt requires --no-wallet")
		}
		wallet, c, err := s.Wallet()
		if err != nil {
			return nil, nil, withoutWalletAdvice(s, err)
		}
		signer, err := wallet.Signer(b.with)
		if err != nil {
			return nil, nil, cli.UsageError(withoutWalletAdvice(s, err))
		}
		return c, signer, nil
	}
	if !f.Changed("return-to") {
		return nil, nil, cli.Usagef("--no-wallet requires --return-to, the address of your own wallet to which the collateral is returned")
	}
	for _, name := range []string{"with", "signer", "sign-command"} {
		if f.Changed(name) {
			return nil, nil, cli.Usagef("--no-wallet and --%s cannot be used together", name)
		}
	}
	if err := cli.CheckOutput("--receipt", b.receipt, userfile.Unused); err != nil {
		return nil, nil, err
	}
	c, err := s.Pinned(ctx)
	return c, nil, err
}

// withoutWalletAdvice adds the third way to borrow to an error about a missing wallet.
func withoutWalletAdvice(s *session.Session, err error) error {
	file, _ := s.WalletFile() // Without a name, the file is missing too.
	if _, missing := os.Lstat(file); missing == nil || errors.Is(err, typed.ErrCannotSign) || s.Cmd.Flags().Changed("signer") {
		return err
	}
	return fmt.Errorf("%w\nTo borrow without signing anything, pass --no-wallet", err)
}

// loanFlags are the flags of coffer loan and coffer open-loan.
type loanFlags struct {
	borrower
	collateral, collateralAsset, to, maxFee string
	back                                    loanAddresses
	yes, feeOnTop                           bool
	suggests                                bool // --collateral has a default
}

func (o *loanFlags) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.noWallet, "no-wallet", false, "open the loan without a signature; requires --return-to")
	f.StringVar(&o.receipt, "receipt", "", "with --no-wallet, new file for the loan's receipt (default: loan-ID.txt in the current directory)")
	f.StringVar(&o.with, "with", "btc", session.WithUsage)
	session.SignerFlags(cmd, true)
	session.AlsoFlag(cmd)
	f.StringVar(&o.collateral, "collateral", "", "minimum amount of collateral that you will send")
	f.StringVar(&o.collateralAsset, "collateral-asset", "btc", "asset to use as collateral")
	f.StringVar(&o.to, "to", "", "address that receives the loan")
	f.StringVar(&o.back.returnTo, "return-to", "", "address to which the collateral is returned automatically, after repayment or if the loan is not granted")
	f.StringVar(&o.back.overpaymentTo, "overpayment-to", "", "address that receives an overpayment, or none to keep it in the account; requires --return-to (default: the address in --to)")
	f.StringVar(&o.back.refundTo, "refund-to", "", "address to which the collateral is refunded only if the loan is not granted; an alternative to --return-to")
	f.StringVar(&o.maxFee, "max-fee", "", "maximum payout fee, in the borrowed asset (default: the node's suggestion)")
	f.BoolVar(&o.feeOnTop, "fee-on-top", false, session.FeeOnTopUsage)
	f.BoolVar(&o.yes, "yes", false, session.YesUsage)
}

func newOpenLoanCmd() *cobra.Command {
	var o loanFlags
	cmd := session.ClientCommand(&cobra.Command{
		Use: "open-loan AMOUNT ASSET", Short: "Open a simple loan, with one signature or none",
		Long: `Opens a new account with the loan terms that you sign, and prints the address for its collateral.
The address is derived locally and compared with the one that the node reports.

Send the collateral before the deadline, which is 24 hours away by default. Once the deposit is
final, the loan is paid to --to, unless its loan-to-value ratio (LTV) has risen too far since you
signed (by default, more than 5 percentage points). Collateral that is insufficient or arrives too
late is refunded. coffer repay prints the amount and the address for the repayment.

With --return-to, the collateral is returned to that address automatically once the debt is repaid,
and any overpayment goes to --overpayment-to. With --refund-to instead, both stay in the account
until you withdraw them.

The automatic return also works if at most 1% of the loan is left to repay, or if the loan could not
be paid out. That debt is settled from the collateral, with twice the liquidation penalty. The fee
limit of a return doubles with each day of waiting, up to half of it.

With --no-wallet, you sign nothing: the collateral's address commits to the terms, and you accept
them by sending the collateral. The command saves a receipt, which coffer receipt reads.` + session.FeeOnTopHelp,
		Example: `  coffer open-loan 15000 usdt.eth --collateral 0.5 --collateral-asset btc \
    --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F --return-to bcrt1q…`,
		Args: cli.Args(cobra.ExactArgs(2)),
	}, true, o.open)
	o.addTo(cmd)
	return cmd
}

// open opens a simple loan of the amount and the asset in a.
func (o *loanFlags) open(ctx context.Context, s *session.Session, a []string) error {
	c, signer, err := o.connect(ctx, s)
	if err != nil {
		return err
	}
	asset, err := c.AssetNamed(ctx, a[1])
	if err != nil {
		return err
	}
	collateral, err := c.AssetNamed(ctx, o.collateralAsset)
	if err != nil {
		return err
	}
	t := client.LoanTerms{Pool: asset.ID, CollateralPool: collateral.ID}
	if t.Amount, err = cli.Units(a[0], asset); err != nil {
		return err
	}
	if o.suggests && !s.Cmd.Flags().Changed("collateral") {
		t.Collateral, err = suggestedCollateral(ctx, c, t)
	} else {
		t.Collateral, err = cli.UnitsOf("--collateral", o.collateral, collateral)
	}
	if err != nil {
		return err
	}
	if t.To, err = cli.PayTo("--to", o.to, asset, t.Amount); err != nil {
		return err
	}
	if typed.NamesAmount(o.to, asset.CAIP2) && o.back.returnTo != "" && o.back.overpaymentTo == "" {
		if o.noWallet {
			return cli.Usagef("this loan pays an invoice, so pass --overpayment-to with your own address for %s", asset.Symbol)
		}
		o.back.overpaymentTo = "none" // The payee of an invoice is not the borrower.
	}
	if err := o.back.read(&t, asset, collateral); err != nil {
		return err
	}
	t.FeeOnTop = o.feeOnTop
	if err := s.NoteFeeOnTop(o.feeOnTop, o.to, &t.To, t.Amount, asset); err != nil {
		return err
	}
	if o.maxFee != "" {
		if t.MaxFee, err = cli.UnitsOf("--max-fee", o.maxFee, asset); err != nil {
			return err
		}
	}
	var action client.Action
	if o.noWallet {
		action, err = c.PrepareUnsignedLoan(ctx, t)
	} else {
		action, err = c.PrepareLoan(ctx, signer.ID(), t)
	}
	if err != nil {
		return session.ExplainLargeFee(err, asset)
	}
	preview := func() error {
		defer showReturnTerms(s, t)
		return s.Quote(ctx, c, action, asset)()
	}
	if err := c.FollowKeys(ctx); err != nil { // A loan is of no use without its deposit addresses.
		return err
	}
	explain := func(err error) error {
		return cli.Pending(s.ExplainFeeOnTop(session.Explain(err, asset), action.Command, asset))
	}
	if o.noWallet {
		acc, err := s.SendUnsigned(ctx, c, action, s.Quote(ctx, c, action, asset))
		if err != nil {
			return explain(err)
		}
		s.Note("")
		return showReceipt(ctx, s, c, acc, "", cmp.Or(o.receipt, fmt.Sprintf("loan-%x.txt", action.Command.Account[:4])))
	}
	r, err := s.Send(ctx, c, signer, nil, action, preview, o.yes)
	if err != nil {
		return explain(err)
	}
	ctx, cancel := s.StartTimeout()
	defer cancel()
	opened := func(err error) error {
		return fmt.Errorf("%w\nThe loan was accepted, so do not open it again. To continue, run %s", err, s.LoanCommand(r.Account, "balance"))
	}
	acc, err := c.Account(ctx, r.Account)
	if err != nil {
		return cli.Pending(opened(err))
	}
	out, err := describeLoan(ctx, c, acc, t.RefundTo, asset, collateral)
	if err != nil {
		return opened(err)
	}
	s.Note("")
	err = s.Show(out, func(p *cli.Printer) {
		out.supply.Print(p, "send collateral to", p)
		view.LoanRows(p, acc, nil)
		p.Row("refunds go to", out.Refund)
		p.Row("account", out.Account)
	})
	if err != nil {
		return err
	}
	s.WarnDeposit(ctx, c, collateral, "collateral")
	return s.ShowNextStep(ctx, c, acc, &out.supply)
}

// loanAddresses are the flags that specify where coins go back to. The automatic return has a flag of its
// own, because scripts that pass --refund-to withdraw the collateral themselves.
type loanAddresses struct{ returnTo, overpaymentTo, refundTo string }

// read fills in the terms, whose To is already known.
func (f loanAddresses) read(t *client.LoanTerms, asset, collateral client.Asset) (err error) {
	switch {
	case f.returnTo == "" && f.refundTo == "":
		return cli.Usagef("no return address for the collateral: pass --return-to to have it returned automatically after you repay, or pass --refund-to to withdraw it yourself")
	case f.returnTo != "" && f.refundTo != "":
		return cli.Usagef("--return-to and --refund-to cannot be used together. --return-to also receives the refund if the loan is not granted")
	case f.returnTo == "" && f.overpaymentTo != "":
		return cli.Usagef("--overpayment-to requires --return-to")
	case f.returnTo == "":
		t.RefundTo, err = cli.PayTo("--refund-to", f.refundTo, collateral, "")
		return err
	}
	t.AutoReturn = true
	if t.RefundTo, err = cli.PayTo("--return-to", f.returnTo, collateral, ""); err != nil || strings.EqualFold(f.overpaymentTo, "none") {
		return err
	}
	t.OverpaymentTo, err = cli.PayTo("--overpayment-to", cmp.Or(f.overpaymentTo, t.To), asset, "")
	return err
}

// showReturnTerms explains, before the user signs, what will happen after the repayment.
func showReturnTerms(s *session.Session, t client.LoanTerms) {
	if !t.AutoReturn {
		s.PreviewLine("After repayment", "the collateral stays in the account until you withdraw it (see --return-to)")
		return
	}
	s.PreviewLine("After repayment", "the collateral is returned to "+cli.BareAddress(t.RefundTo))
	if t.OverpaymentTo != "" {
		s.PreviewLine("Overpayment", "is returned to "+cli.BareAddress(t.OverpaymentTo)+" (see --overpayment-to)")
	}
}
