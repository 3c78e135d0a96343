package escrowloan

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/spf13/cobra"
)

// Fee rates are in sat/kvB.
const (
	minFeeRate = 1_000 // Older Bitcoin nodes relay nothing below it.
	// A higher rate, or a fee above a tenth of the coins, is more likely a mistake or a node's lie than a wish.
	highFeeRate = 1_000_000
)

const sweepHelp = `The transaction is signed with your wallet file's Bitcoin key, or with the key in --key-file. For an
outside wallet, write a PSBT with --psbt, have the wallet sign it, and pass the result to --signed.
That file may be binary, base64 or hex, and finalized or not.

If the transaction does not confirm, run the command again with a higher --fee-rate to replace it.`

// sweep holds the flags of a release or an exit, both of which send an escrow's coins to one address.
type sweep struct {
	to, feeRate, keyFile, psbt, signed string
	print, highFee, yes                bool
}

func (w *sweep) flags(cmd *cobra.Command, defaultRate string) {
	f := cmd.Flags()
	f.StringVar(&w.to, "to", "", "Bitcoin address that receives the coins (default: the loan's refund address)")
	f.StringVar(&w.feeRate, "fee-rate", "", "fee rate in sat/vB (default: "+defaultRate+")")
	f.BoolVar(&w.highFee, "allow-high-fee", false, "allow a fee above 1000 sat/vB or a tenth of the coins")
	f.StringVar(&w.keyFile, "key-file", "", "file with the escrow's private key, in wallet import format (WIF) or hex")
	f.StringVar(&w.psbt, "psbt", "", "write the unsigned transaction to this new file, for an outside wallet")
	f.StringVar(&w.signed, "signed", "", "file with the transaction of --psbt, as the outside wallet has signed it")
	f.BoolVar(&w.print, "print", false, "print the signed transaction in hex instead of sending it")
	f.BoolVar(&w.yes, "yes", false, session.YesUsage)
}

func (w *sweep) check() error {
	switch {
	case w.signed != "" && w.psbt != "" || w.keyFile != "" && w.signed+w.psbt != "":
		return cli.Usagef("use only one of --key-file, --psbt and --signed")
	case typed.Secret(w.keyFile) != "" || outpointPattern.MatchString(w.keyFile+":0") && !exists(w.keyFile):
		return cli.Usagef("--key-file takes the name of a file, and not the key itself. Your shell may have saved the key in its history")
	}
	return nil
}

// source is what a sweep spends.
type source struct {
	contract escrow.Contract
	leaf     escrow.Leaf
	coins    []escrow.Coin
	permits  map[string]escrow.Signature // by outpoint, for a release
	feeRate  func() (uint64, error)      // the default of --fee-rate
	again    string                      // the command that selects the same coins
}

// swept is the output of a release or an exit. Amounts are in satoshi.
type swept struct {
	Account     string        `json:"account"`
	TxID        string        `json:"txid"`
	To          string        `json:"to"`
	Coins       []escrow.Coin `json:"coins"`
	Amount      uint64        `json:"amount,string"`
	Fee         uint64        `json:"fee,string"`
	PSBT        string        `json:"psbt,omitempty"`        // in base64, with --psbt
	Transaction string        `json:"transaction,omitempty"` // in hex, once it is signed
	Sent        bool          `json:"sent"`
}

// run builds and signs the transaction, and passes it to send. If send is nil, it prints the transaction.
func (w *sweep) run(s *session.Session, from source, send func(raw []byte) error) error {
	spend, to, sigs, err := w.build(from)
	if err != nil {
		return err
	}
	out := swept{Account: from.contract.Terms.Account, TxID: spend.TxID(), To: to, Coins: spend.Coins, Fee: spend.Fee()}
	out.Amount = escrow.Sum(spend.Coins) - out.Fee
	rate := rateOf(spend, to)
	if !w.highFee && (rate > highFeeRate || out.Fee > escrow.Sum(spend.Coins)/10) {
		return cli.Usagef("the fee of %s is unusually high for coins worth %s: lower --fee-rate, or pass --allow-high-fee", btc(out.Fee), btc(escrow.Sum(spend.Coins)))
	}
	if sigs == nil && w.psbt == "" {
		if sigs, err = w.sign(s, spend); err != nil {
			return err
		}
	}
	s.PreviewLine("Coins", fmt.Sprintf("%d, worth %s", len(spend.Coins), btc(escrow.Sum(spend.Coins))))
	s.PreviewLine("Network fee", fmt.Sprintf("%s (%s)", btc(out.Fee), cli.Unrounded(fmt.Sprint(rate), 3, "sat/vB")))
	s.PreviewLine("You receive", btc(out.Amount))
	s.PreviewLine("At", to)
	if w.psbt != "" {
		if out.PSBT, err = savePSBT(w.psbt, spend); err != nil {
			return err
		}
		s.Note("\nNext: have your wallet sign %s. Then run:\n  %s%s --signed SIGNED_FILE", w.psbt, from.again, s.ChosenFlags("to", "print", "allow-high-fee"))
		return s.Show(out, func(*cli.Printer) {})
	}
	all := escrow.Signatures{Borrower: sigs}
	for _, k := range spend.Coins {
		all.Cluster = append(all.Cluster, from.permits[k.Outpoint])
	}
	raw, err := spend.Finish(all)
	if err != nil {
		return err
	}
	if out.Transaction = hex.EncodeToString(raw); w.print || send == nil {
		s.Note("\nNothing has been sent. Pass this to bitcoin-cli sendrawtransaction, or to any\nservice that broadcasts transactions:\n")
		return s.Show(out, func(p *cli.Printer) { p.Row(out.Transaction) })
	}
	if err := s.Confirm(w.yes); err != nil {
		return err
	}
	if err := send(raw); err != nil {
		return fmt.Errorf("%w\nTo replace an earlier transaction, raise --fee-rate by at least 1. To send this one another way, pass --print", err)
	}
	out.Sent = true
	s.PreviewLine("Transaction", out.TxID)
	s.Note("\nThe transaction was sent. If it does not confirm, run the command again with a\nhigher --fee-rate.")
	return s.Show(out, func(*cli.Printer) {})
}

// rateOf returns the fee rate of a sweep. Its fee at 1 sat/vB is its size.
func rateOf(spend escrow.Spend, to string) uint64 {
	unit, err := spend.Contract.Sweep(spend.Leaf, spend.Coins, to, 1_000)
	if err != nil {
		return 0 // The coins do not cover even that fee.
	}
	return spend.Fee()/unit.Fee()*1_000 + spend.Fee()%unit.Fee()*10/unit.Fee()*100
}

// build returns the transaction and its destination, with the signatures if they come from --signed.
func (w *sweep) build(from source) (spend escrow.Spend, to string, sigs []escrow.Signature, err error) {
	c := from.contract
	to = c.Terms.RefundAddress()
	if w.to != "" {
		bitcoin := client.Asset{Chain: client.EscrowPool, CAIP2: bitcoinChain(c.Terms), Symbol: "BTC", Decimals: 8}
		if to, err = cli.PayTo("--to", w.to, bitcoin, ""); err != nil {
			return spend, "", nil, err
		}
		if to = cli.BareAddress(to); to == c.Address() {
			return spend, "", nil, cli.Usagef("--to is the escrow's own address: name an address of your wallet")
		}
	}
	var rate uint64
	if w.feeRate != "" {
		rate, err = parseFeeRate(w.feeRate)
	} else if w.signed == "" {
		rate, err = from.feeRate()
	}
	if err != nil {
		return spend, "", nil, err
	}
	if w.signed == "" {
		spend, err = c.Sweep(from.leaf, from.coins, to, rate)
		return spend, to, nil, err
	}
	signed, err := readSigned(w.signed)
	if err != nil {
		return spend, "", nil, err
	}
	spend, paid, err := signed.Sweep(c, from.leaf, from.coins)
	if err != nil {
		return spend, "", nil, fmt.Errorf("%s: %w", w.signed, err)
	}
	if asked, _ := c.Sweep(from.leaf, spend.Coins, paid, cmp.Or(rate, minFeeRate)); w.to != "" && paid != to || rate != 0 && (asked.Coins == nil || asked.Fee() != spend.Fee()) {
		return spend, "", nil, cli.Usagef("the signed transaction has another destination or fee than --to and --fee-rate: to change them, write and sign a new PSBT")
	}
	if sigs, err = signed.Signatures(spend); err != nil {
		err = fmt.Errorf("%s: %w", w.signed, err)
	}
	return spend, paid, sigs, err
}

func (w *sweep) sign(s *session.Session, spend escrow.Spend) ([]escrow.Signature, error) {
	if w.keyFile == "" {
		const others = "pass --key-file with that key, or --psbt for an outside wallet"
		_, wallet, err := s.LoadWallet()
		if file, _ := s.WalletFile(); err != nil && exists(file) {
			return nil, err
		}
		if err != nil || escrowwallet.PublicKey(wallet.BitcoinKey()) != spend.Contract.Terms.Key {
			return nil, errors.New("no wallet file with the escrow's key is selected: name one with --file, " + others)
		}
		return escrowwallet.Sign(spend, wallet.BitcoinKey())
	}
	text, err := secret.Read(w.keyFile)
	if err == nil {
		defer clear(text)
		text, err = typed.UTF8(text)
	}
	if err != nil {
		return nil, fmt.Errorf("--key-file: %w", err)
	}
	key, err := escrowwallet.ParsePrivateKey(string(text))
	if err != nil {
		return nil, fmt.Errorf("--key-file: %w", err)
	}
	defer key.Zero()
	return escrowwallet.Sign(spend, key)
}

var rateUnit = regexp.MustCompile(`(?i)\s*sats?\s*/\s*v?(b|byte)$`)

// parseFeeRate reads a rate in sat/vB, and returns it in sat/kvB.
func parseFeeRate(text string) (uint64, error) {
	units, err := typed.Amount(rateUnit.ReplaceAllString(typed.Clean(text), ""), 3, "sat/vB")
	rate, rangeErr := strconv.ParseUint(units, 10, 64)
	if err != nil || rangeErr != nil || rate < minFeeRate/10 || rate > 10*highFeeRate {
		return 0, cli.Usagef("--fee-rate %s: expected a rate in sat/vB from 0.1 to 10000, such as 12", typed.Shown(text))
	}
	return rate, nil
}

var outpointPattern = regexp.MustCompile(`^(?:0x)?([0-9a-f]{64}):0*([0-9]{1,10})$`)

// parseOutpoint returns the canonical spelling of TXID:VOUT.
func parseOutpoint(text string) (string, error) {
	m := outpointPattern.FindStringSubmatch(strings.ToLower(strings.Join(strings.Fields(typed.Clean(text)), "")))
	if m == nil {
		return "", cli.Usagef("--coin: expected TXID:VOUT, which is a transaction ID of 64 hex digits and the number of its output, counted from 0")
	}
	return m[1] + ":" + m[2], nil
}

// savePSBT writes a PSBT in base64, which both bitcoin-cli and the wallets that open files accept, and returns it.
func savePSBT(file string, spend escrow.Spend) (string, error) {
	raw, err := escrowwallet.PSBT(spend)
	if err != nil {
		return "", err
	}
	text := base64.StdEncoding.EncodeToString(raw)
	return text, saveNew(file, []byte(text))
}

func readSigned(file string) (*escrowwallet.Signed, error) {
	if strings.HasPrefix(file, "cHNidP8") || strings.HasPrefix(file, "70736274ff") {
		return nil, cli.Usagef("--signed takes the name of a file: save the PSBT in one")
	}
	content, err := userfile.Read(file, escrowwallet.MaxSignedBytes)
	if err != nil {
		return nil, fmt.Errorf("--signed: %w", err)
	}
	signed, err := escrowwallet.ReadSigned(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return signed, nil
}
