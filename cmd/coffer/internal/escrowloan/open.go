package escrowloan

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
	"github.com/spf13/cobra"
)

const blocksPerDay = 144

const openHelp = `Opens an escrow loan and prints the Bitcoin address for its collateral. "coffer escrow --help"
says what an escrow protects you from, and what it does not.

You confirm Bitcoin's block height and the guardians' keys from sources other than the operators,
at a prompt or with --height and --guardian. The command derives the address from your pinned keys
and the terms that you sign. It prints the address only after the escrow's key has signed a test
transaction, which spends nothing, and the recovery kit is saved next to your wallet file.

The escrow's key is your wallet file's Bitcoin key, unless --key names the public key of an outside
wallet. The command then writes the test transaction as a PSBT, and you continue with --account and
--signed once that wallet has signed it. --signer requires --key.

If the command is interrupted, run it again, or continue with --account. It does not open a second
loan in place of an unfinished one.`

// opener holds the flags of coffer escrow open, and what it has loaded.
type opener struct {
	independent
	with, collateral, to, refundTo, maxFee, key string
	account, kitCopy, psbt, signed              string
	days, blocks                                uint64
	also                                        []string
	yes, feeOnTop                               bool

	s      *session.Session
	wallet *client.Wallet
	node   *client.Client
	store  store
}

func newOpenCmd() *cobra.Command {
	o := &opener{}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "open [AMOUNT ASSET]", Short: "Open an escrow loan, and show where to send its collateral", Long: openHelp + session.FeeOnTopHelp,
		Example: `  coffer escrow open 15000 usdt.eth --collateral 0.5 --days 90 \
    --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F --refund-to bcrt1q…
  coffer escrow open --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --signed probe-signed.psbt`,
		Args: cli.Args(cobra.MaximumNArgs(2)),
	}, true, o.run)
	f := cmd.Flags()
	f.StringVar(&o.with, "with", "btc", session.WithUsage)
	session.SignerFlags(cmd, true)
	f.StringVar(&o.collateral, "collateral", "", "minimum amount of bitcoin that you will send")
	f.StringVar(&o.to, "to", "", "address that receives the loan")
	f.StringVar(&o.refundTo, "refund-to", "", "your Bitcoin address for the surplus of a liquidation")
	f.Uint64Var(&o.days, "days", 90, "time until the loan is due, from 30 to 335 days of 144 blocks")
	f.Uint64Var(&o.blocks, "blocks", 0, "time until the loan is due in Bitcoin blocks, instead of --days")
	f.StringVar(&o.maxFee, "max-fee", "", "maximum payout fee, in the borrowed asset (default: the node's suggestion)")
	f.BoolVar(&o.feeOnTop, "fee-on-top", false, session.FeeOnTopUsage)
	f.StringVar(&o.height, "height", "", "Bitcoin's current block height, from your own node or a block explorer")
	f.StringArrayVar(&o.guardians, "guardian", nil, "public key that a guardian has published; repeat for each, or separate them with commas")
	f.StringVar(&o.conditions, "conditions", "", "file with the worst conditions that you accept, as coffer escrow show --conditions --json prints them")
	f.StringSliceVar(&o.also, "also", nil, "URLs of other operators' nodes that confirm the terms; later runs remember them")
	f.StringVar(&o.kitCopy, "kit", "", "new file for a second copy of the recovery kit")
	f.StringVar(&o.key, "key", "", "untweaked public key of an outside wallet, as 66 hex digits (default: your wallet file's Bitcoin key)")
	f.StringVar(&o.psbt, "psbt", "", "new file for the test transaction of an outside wallet (default: a file next to your wallet file)")
	f.StringVar(&o.signed, "signed", "", "file with the test transaction as the outside wallet has signed it")
	f.StringVar(&o.account, "account", "", "continue opening the escrow loan with this account ID")
	f.BoolVar(&o.yes, "yes", false, session.YesUsage)
	return cmd
}

func (o *opener) run(ctx context.Context, s *session.Session, args []string) (err error) {
	switch {
	case len(args) == 2 && o.account != "":
		return cli.Usagef("--account continues a loan whose terms are signed already, so leave out AMOUNT and ASSET")
	case len(args) == 1 || len(args) == 0 && o.account == "":
		return cli.Usagef("specify AMOUNT and ASSET for a new loan, or --account to continue one")
	}
	o.s = s
	if o.wallet, o.node, err = s.Wallet(); err != nil {
		return err
	}
	if o.store, err = storeOf(s); err != nil {
		return err
	}
	if o.kitCopy != "" {
		if o.kitCopy, err = filepath.Abs(o.kitCopy); err != nil {
			return err
		}
	}
	if err := o.node.FollowKeys(ctx); err != nil {
		return err
	}
	var account string
	if o.account == "" {
		account, err = o.request(ctx, args[0], args[1])
	} else if account, err = client.AccountID(o.account); err != nil {
		err = cli.UsageError(err)
	}
	if err != nil {
		return err
	}
	ctx, cancel := s.StartTimeout()
	defer cancel()
	return o.finish(ctx, account)
}

// request signs and submits Open escrow, unless an unfinished loan has the same terms. It returns the account.
func (o *opener) request(ctx context.Context, amount, assetName string) (string, error) {
	s := o.s
	signer, err := o.wallet.Signer(o.with)
	if err != nil {
		return "", cli.UsageError(err)
	}
	offer, err := readOffer(ctx, o.node)
	if err != nil {
		return "", err
	}
	asset, err := o.node.AssetNamed(ctx, assetName)
	if err != nil {
		return "", err
	}
	r, err := o.readRequest(ctx, amount, asset)
	if err != nil {
		return "", err
	}
	action, err := o.node.PrepareEscrow(ctx, signer.ID(), r)
	if err != nil {
		return "", session.ExplainLargeFee(err, asset)
	}
	if account, err := o.unfinished(ctx, action); account != "" || err != nil {
		return account, err
	}
	if _, executed := action.Repeats(); executed {
		_, err := s.Send(ctx, o.node, signer, nil, action, nil, o.yes)
		return accountOf(action), err
	}
	if err := o.checkBeforeSigning(ctx, action, asset); err != nil {
		return "", err
	}
	if _, err := fmt.Fprintf(s.Cmd.ErrOrStderr(), "%s\n\n", protection); err != nil { // --json does not hide it.
		return "", err
	}
	confirmed, err := o.confirm(s, offer, asset.ID)
	if err != nil {
		return "", err
	}
	ctx, cancel := s.StartTimeout()
	defer cancel()
	if action, err = o.withUnusedAccount(ctx, action); err != nil {
		return "", err
	}
	if action, err = session.AllowTime(ctx, o.node, action, signer); err != nil {
		return "", err
	}
	confirmed.Request, confirmed.KitCopy, confirmed.Also = action.Text, o.kitCopy, o.also
	if confirmed.Collateral, err = strconv.ParseUint(r.Collateral, 10, 64); err != nil {
		return "", cli.Usagef("--collateral must be an amount of bitcoin")
	}
	result, err := s.Send(ctx, o.node, signer, nil, action, func() error {
		if err := o.preview(ctx, action, asset, confirmed); err != nil {
			return err
		}
		return o.store.saveOpening(accountOf(action), confirmed)
	}, o.yes)
	if err != nil {
		return "", cli.Pending(s.ExplainFeeOnTop(session.Explain(err, asset), action.Command, asset))
	}
	s.Note("")
	return result.Account, nil
}

func accountOf(a client.Action) string { return hex.EncodeToString(a.Command.Account[:]) }

func readOffer(ctx context.Context, node *client.Client) (*client.Escrows, error) {
	offer, err := node.Escrows(ctx, "", 1)
	switch {
	case err != nil:
		return nil, err
	case !offer.Offered:
		return nil, errors.New("this cluster does not offer escrow loans: for a loan against pooled collateral, use coffer open-loan")
	case escrow.CheckGuardians(offer.Guardians, offer.Quorum) != nil || offer.Bonus < 10_000:
		return nil, errors.New("the node reports invalid conditions for escrow loans: do not use this node")
	}
	return offer, nil
}

func (o *opener) readRequest(ctx context.Context, amount string, asset client.Asset) (r client.EscrowRequest, err error) {
	r = client.EscrowRequest{Pool: asset.ID, FeeOnTop: o.feeOnTop, Key: o.ownKey()}
	bitcoin, err := o.node.AssetNamed(ctx, client.EscrowPool)
	if err != nil {
		return r, err
	}
	if r.Amount, err = cli.Units(amount, asset); err != nil {
		return r, err
	}
	if r.Collateral, err = cli.UnitsOf("--collateral", o.collateral, bitcoin); err != nil {
		return r, err
	}
	if r.To, err = cli.PayTo("--to", o.to, asset, r.Amount); err != nil {
		return r, err
	}
	if r.RefundTo, err = cli.PayTo("--refund-to", o.refundTo, bitcoin, ""); err != nil {
		return r, err
	}
	if o.maxFee != "" {
		if r.MaxFee, err = cli.UnitsOf("--max-fee", o.maxFee, asset); err != nil {
			return r, err
		}
	}
	if o.s.Cmd.Flags().Changed("key") {
		if r.Key, err = o.outsideKey(); err != nil {
			return r, cli.Usagef("--key: %w", err)
		}
	} else if r.Key == "" {
		return r, cli.Usagef("--signer requires --key with the public key of the Bitcoin wallet that will release the escrow")
	}
	if r.Blocks, err = o.duration(); err != nil {
		return r, err
	}
	return r, o.s.NoteFeeOnTop(o.feeOnTop, o.to, &r.To, r.Amount, asset)
}

// ownKey returns the public Bitcoin key of the wallet file, or "" if no wallet file is in use.
func (o *opener) ownKey() string {
	if !o.wallet.HasKeys() {
		return ""
	}
	return escrowwallet.PublicKey(o.wallet.BitcoinKey())
}

// outsideKey reads --key. It requires the compressed form, because an x-only key cannot be told from a private key,
// which the preview and the request would publish.
func (o *opener) outsideKey() (string, error) {
	if _, err := typed.Hex(o.key, 32); err == nil {
		return "", errors.New("64 hex digits may be a private key, which this command would publish. Pass the public key with its 66 digits. " +
			"If you are sure that this is an x-only public key, put 02 before it")
	}
	key, err := escrowwallet.ParsePublicKey(o.key)
	if _, w, unread := o.s.LoadWallet(); unread == nil && (key == hex.EncodeToString(w.BitcoinKey().Serialize()) || key == hex.EncodeToString(w.EthereumKey().Serialize())) {
		return "", errors.New("this is a private key of your wallet file: leave out --key to use that wallet")
	}
	return key, err
}

func (o *opener) duration() (uint64, error) {
	blocks, f := min(o.days, escrow.MaxBlocks)*blocksPerDay, o.s.Cmd.Flags()
	if f.Changed("blocks") {
		blocks = o.blocks
	}
	switch {
	case f.Changed("blocks") && f.Changed("days"):
		return 0, cli.Usagef("--days and --blocks cannot be used together")
	case blocks < escrow.MinBlocks || blocks > escrow.MaxBlocks:
		return 0, cli.Usagef("an escrow loan lasts from %d to %d days, or from %d to %d blocks",
			escrow.MinBlocks/blocksPerDay, escrow.MaxBlocks/blocksPerDay, escrow.MinBlocks, escrow.MaxBlocks)
	}
	return blocks, nil
}

// unfinished returns the account of a loan that asks for the same as an action and is not finished, or "".
func (o *opener) unfinished(ctx context.Context, next client.Action) (string, error) {
	g, err := o.node.Grammar(ctx)
	if err != nil {
		return "", err
	}
	for _, account := range o.store.accounts() {
		saved, err := o.store.opening(account)
		if err != nil {
			return "", err
		}
		if old, err := g.Parse(saved.Request); err != nil || saved.finished() || !asksSame(*old, next.Command) {
			continue
		}
		switch e, err := o.node.Escrow(ctx, account); {
		case client.IsCode(err, "UNKNOWN_ACCOUNT"): // It was never signed, or Send resends it.
		case err != nil:
			return "", err
		case view.Grantable(e.Escrow) && e.Terms.Generation == o.node.Pin().Generation():
			o.s.Note("Continuing your unfinished escrow loan with the same terms. Nothing new is signed.\n")
			return account, nil
		}
	}
	return "", nil
}

// asksSame compares two openings, apart from the fields that are renewed for each.
func asksSame(a, b address.Command) bool {
	a.Account, a.Nonce, a.Expires, a.MaxFee = b.Account, b.Nonce, b.Expires, b.MaxFee
	return a == b
}

// checkBeforeSigning finds the mistakes that would otherwise show only after the prompts, or after the signature.
func (o *opener) checkBeforeSigning(ctx context.Context, action client.Action, asset client.Asset) error {
	if o.signed != "" {
		return cli.Usagef("--signed continues a loan, but no unfinished one has these terms: pass its --account instead")
	}
	for _, file := range []string{o.kitCopy, o.psbt} {
		if info, err := os.Stat(filepath.Dir(file)); file != "" && (exists(file) || err != nil || !info.IsDir()) {
			return cli.Usagef("%s must be a new file in an existing directory", file)
		}
	}
	p, err := o.node.Preview(ctx, action)
	if err != nil || p.Code == "OK" {
		return err
	}
	problem := &client.Problem{Code: p.Code, Detail: cmp.Or(p.Detail, view.Reason(p.Code)), Limit: p.Limit, Found: p.Found, Accepted: p.Accepted}
	return fmt.Errorf("nothing was signed, because the request would be rejected: %w", session.Explain(problem, asset))
}

// withUnusedAccount renews the action's expiry, and skips accounts whose kit is in the store. The ledger forgets an
// escrow after its exit height and would reuse its account, although the kit may still be needed.
func (o *opener) withUnusedAccount(ctx context.Context, action client.Action) (client.Action, error) {
	for ; ; action.Command.Nonce++ {
		var err error
		if action, err = o.node.PrepareAgain(ctx, action); err != nil || !exists(o.store.kitFile(accountOf(action))) {
			return action, err
		}
	}
}

// preview shows the settings that the borrower accepts by signing, although the request does not name them.
func (o *opener) preview(ctx context.Context, action client.Action, asset client.Asset, c opening) error {
	s, cmd := o.s, action.Command
	p, err := o.node.Preview(ctx, action)
	if err != nil {
		return err
	}
	// The address to fund follows, so only the fields that are named here are shown, and none of them as free text.
	s.ShowQuote(ctx, o.node, action, &client.Preview{Code: cli.Name(p.Code), Fee: p.Fee, Net: p.Net, ExpectedAfterCaps: p.ExpectedAfterCaps}, asset)
	if e := p.Escrow; e != nil {
		s.PreviewLine("Health factor", fmt.Sprintf("%s (LTV %s)", cli.Name(e.HealthShown), cli.Bps(e.LTV)))
		s.PreviewLine("Liquidation price", "BTC falls to "+cli.LiquidationPrice(e.LiquidationPrice, "below"))
	}
	if p.PoolBefore != nil && c.FixedRate == 0 {
		s.PreviewLine("Borrow APY", cli.Percent(p.PoolBefore.BorrowAPY)+" before your loan; it rises as more is borrowed")
		s.ShowMonthlyCost(cmd.Amount.Units, session.MonthlyRate(p.PoolBefore.BorrowAPY), asset.Decimals, asset.Symbol)
	}
	amount, err := fixed.Parse(cmd.Amount.Units)
	if err != nil {
		return err
	}
	t := escrow.Terms{
		Guardians: c.Guardians, Quorum: c.Quorum, FeeRate: c.FeeRate, RateLimit: c.RateLimit, Amount: amount,
		Opened: c.Height, Exit: c.Height + cmd.Blocks + escrow.ExitDelay,
	}
	if c.FixedRate != 0 {
		charged := t
		charged.RateLimit = c.FixedRate // The debt grows like a ceiling, but only from the grant on.
		s.PreviewLine("Interest", view.EscrowInterest(c.FixedRate))
		s.ShowMonthlyCost(cmd.Amount.Units, float64(c.FixedRate)/10_000/12, asset.Decimals, asset.Symbol)
		s.PreviewLine("Total at due date", "at most "+cli.HumanUp(charged.Ceiling(t.Due()).String(), asset.Decimals, asset.Symbol)+", plus any deposit fee")
	}
	s.PreviewLine("Due", fmt.Sprintf("in about %d days, near block %d; there is no renewal", cmd.Blocks/blocksPerDay, t.Due()))
	s.PreviewLine("Exit", fmt.Sprintf("about %d days after that, near block %d", escrow.ExitDelay/blocksPerDay, t.Exit))
	s.PreviewLine("Liquidation", "of the whole loan, above an LTV of "+cli.Bps(c.Threshold)+" or once it is due")
	s.PreviewLine("Liquidation penalty", fmt.Sprintf("%s of the debt, plus a network fee of %s", cli.Bps(c.Bonus-10_000), btc(t.CollectionFee(1))))
	s.PreviewLine("Debt ceiling", fmt.Sprintf("grows by %s a year, to %s when due", cli.Bps(c.RateLimit), cli.HumanUp(t.Ceiling(t.Due()).String(), asset.Decimals, asset.Symbol)))
	s.PreviewLine("Your public key", hex.EncodeToString(cmd.Key[:]))
	s.PreviewLine("Guardians", fmt.Sprintf("%d of %d must sign a liquidation", c.Quorum, len(c.Guardians)))
	if p.Escrow != nil {
		s.WarnOfLiquidation(p.Escrow.HealthFactor)
	}
	return nil
}

func btc(sats uint64) string { return view.Bitcoin(strconv.FormatUint(sats, 10)) }
