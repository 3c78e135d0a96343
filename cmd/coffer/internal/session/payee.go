package session

import (
	"errors"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/pflag"
)

// ConsentFlag is the flag with which the user allows a payout to a doubtful payee.
const ConsentFlag = "allow-doubtful-payee"

// checkPayees warns about a command's payees, and fails if one is doubtful and the user has not
// consented. It passes the consent on to the client.
func (s *Session) checkPayees(c *client.Client, cmd *address.Command) error {
	w := client.WarningsOf(cmd)
	if w.PayeeDoubt != "" {
		if consents, _ := s.Cmd.Flags().GetBool(ConsentFlag); !consents { // a command without the flag cannot consent
			return cli.Usagef("%w. %s.\nNothing was signed. If you are sure that you control this address, add --%s", client.ErrDoubtfulPayee, w.PayeeDoubt, ConsentFlag)
		}
		for _, to := range cmd.Payees() {
			c.AllowDoubtfulPayee(to)
		}
		s.Warn("%s.", w.PayeeDoubt)
	}
	if w.PayeeNotice != "" {
		s.Warn("%s.", w.PayeeNotice)
	}
	if warning := c.LinkWarning(cmd, s.typedDestinations()...); warning != "" {
		s.Warn("%s.", warning)
	}
	return nil
}

// typedDestinations returns the values of --to and of the flags that end in -to, as the user typed them.
func (s *Session) typedDestinations() (texts []string) {
	s.Cmd.Flags().Visit(func(f *pflag.Flag) {
		if !strings.HasSuffix("-"+f.Name, "-to") {
			return
		}
		texts = append(texts, f.Value.String())
		if list, ok := f.Value.(pflag.SliceValue); ok {
			for _, entry := range list.GetSlice() { // ASSET=ADDRESS
				_, to, _ := strings.Cut(entry, "=")
				texts = append(texts, to)
			}
		}
	})
	return texts
}

// CheckPayee is checkPayees for one CAIP-10 address that will be paid later.
func (s *Session) CheckPayee(c *client.Client, caip10 string) error {
	to, err := address.SplitCAIP10(caip10)
	if err != nil {
		return err
	}
	return s.checkPayees(c, &address.Command{To: to})
}

// FeeOnTopUsage is the usage text of --fee-on-top.
const FeeOnTopUsage = "add the maximum fee to the amount, so that the payee receives at least AMOUNT"

// FeeOnTopHelp ends the help of the commands that have --fee-on-top.
const FeeOnTopHelp = `

With --fee-on-top, or if --to is a payment link with an amount, the maximum fee is added to AMOUNT.
The payee receives AMOUNT plus any part of the maximum fee that is not needed.`

// NoteFeeOnTop records the amount for the preview and for a repeated command, if the flag or a
// payment link in --to puts the fee on top. Such a link replaces the payee, so that the client sees it.
func (s *Session) NoteFeeOnTop(flag bool, to string, payee *string, units string, a client.Asset) error {
	if typed.NamesAmount(to, a.CAIP2) {
		*payee = to
	} else if !flag {
		return nil
	}
	if units == typed.Max {
		return cli.Usagef("--fee-on-top: %w", client.ErrFeeOnTop)
	}
	s.payeeAmount = units
	return nil
}

// ExplainLargeFee restates the refusal of a large fee on top in whole coins and with the flags.
func ExplainLargeFee(err error, a client.Asset) error {
	large, ok := errors.AsType[*client.LargeFeeError](err)
	if !ok {
		return err
	}
	return cli.Usagef("a maximum fee of %s would add more than 5%% to the payment, and the payee receives its unused part: to accept that, pass --fee-on-top and --max-fee",
		cli.Exact(large.MaxFee, a.Decimals, a.Symbol))
}

// showFeeOnTop explains why a request names more than the amount that was typed.
func (s *Session) showFeeOnTop(cmd address.Command, a client.Asset) {
	if s.payeeAmount != "" {
		s.PreviewLine("Payee receives", "at least "+cli.Unrounded(s.payeeAmount, a.Decimals, a.Symbol))
		s.PreviewLine("Fee on top", cli.Unrounded(cmd.MaxFee.Units, a.Decimals, a.Symbol)+", of which the payee receives any unused part")
	}
}

// ExplainFeeOnTop names the fee in the rejection of a request to whose amount it was added.
func (s *Session) ExplainFeeOnTop(err error, cmd address.Command, a client.Asset) error {
	if _, rejected := errors.AsType[*client.Problem](err); !rejected || s.payeeAmount == "" {
		return err
	}
	return fmt.Errorf("%w\nThe requested amount is %s for the payee plus a maximum fee of %s (see --max-fee)",
		err, cli.Unrounded(s.payeeAmount, a.Decimals, a.Symbol), cli.Unrounded(cmd.MaxFee.Units, a.Decimals, a.Symbol))
}
