package custody

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/custodian"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/display"
	"github.com/spf13/cobra"
)

const runHelp = `Takes a coin when the pool has room, and returns it when it is recalled. It holds no Bitcoin key and
builds no transaction: --sign-command signs its requests, and --pay-command runs your own wallet.

It takes the largest coin that leaves a health factor of 1.5, up to --max. For each coin, the
account needs a BTC supply of 0.001 BTC, which pays the network fees of the payout and the return.

It returns the coin when it is due, or when the health factor is below 1.2. It verifies the repay
address against your pinned keys, and sends nothing while Bitcoin payouts are halted.

The pay command gets the address and the amount in BTC as two more arguments, unless it uses $1 and
$2 itself. It must work without a terminal, and finish within --timeout. Your wallet chooses the
network fee. The amount is the coin less 0.0005 BTC for that fee, and a surplus becomes your supply.
The command is run at most once for each coin, which a file beside the wallet file records. If the
payment does not appear, a warning tells you what to do, and is repeated hourly.

Pass all other operators' nodes to --also. A single node could fail, hide a recall or invent one.
The node in --api is still needed to start, and to take a coin.

To leave, stop this command and pay what coffer custodian status shows.

With --json, each line of standard output is one event: waiting, taken, holding, returning, warning
or error.`

// repeatEvery is how often an unchanged warning or error is printed again.
const repeatEvery = time.Hour

// daemon is coffer custodian run.
type daemon struct {
	*session.Session
	who                  session.Who
	to, most, payCommand string
	also                 []string
	every                time.Duration
	once                 bool

	keeper   *custodian.Keeper // nil until a node has answered
	unpinned bool              // the cluster has new keys, so the pin is read again until the operator has accepted them
	last     string            // the text that was printed last
	saidAt   time.Time
}

func newRunCmd() *cobra.Command {
	d := &daemon{}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "run", Short: "Take a coin and return it automatically, through your own wallet", Long: runHelp,
		Example: `  export COFFER_SIGNER=bc1q… COFFER_SIGN_COMMAND=./sign.sh
  coffer custodian run --pay-command 'bitcoin-cli sendtoaddress'
  coffer custodian run --pay-command ./pay.sh --max 0.5 --json`,
		Args: cli.Args(cobra.NoArgs),
	}, true, func(_ context.Context, s *session.Session, _ []string) error {
		d.Session = s
		switch signer, err := s.SignerAddress(); {
		case err != nil:
			return err
		case signer != "" && s.SignCommand() == "":
			return cli.Usagef("this command signs without asking, so --signer requires --sign-command")
		case d.payCommand == "":
			return cli.Usagef("pass --pay-command with the command that makes your wallet pay, such as 'bitcoin-cli sendtoaddress'")
		case d.every < time.Second:
			return cli.Usagef("--every %s: must be at least 1s", d.every)
		}
		return d.run()
	})
	d.who.KeyFlags(cmd)
	session.SignerFlags(cmd, true)
	f := cmd.Flags()
	f.Lookup("sign-command").Usage = "shell command that reads a message on standard input and prints the signature of --signer (default: $COFFER_SIGN_COMMAND)"
	f.Lookup("timeout").Usage = "maximum duration of one round, and of each command that it runs"
	f.StringSliceVar(&d.also, "also", nil, "URLs of other operators' nodes that confirm the state of the coin")
	f.StringVar(&d.payCommand, "pay-command", "", "shell command that makes your wallet pay an address an amount in BTC")
	f.StringVar(&d.to, "to", "", toUsage)
	f.StringVar(&d.most, "max", "", "largest coin to take or to return, in BTC (default: what the collateral and the pool allow)")
	f.DurationVar(&d.every, "every", 15*time.Second, "pause between rounds, at least 1s")
	f.BoolVar(&d.once, "once", false, "run one round and exit, with status 1 after a warning")
	return cmd
}

// run repeats rounds until it is interrupted. Apart from a wrong usage, no error ends it, because a coin may be out.
func (d *daemon) run() error {
	base := d.Cmd.Context()
	for {
		e, err := d.round()
		switch {
		case base.Err() != nil:
			return cli.AlreadyShown(errors.New("interrupted"))
		case err != nil && (d.once || d.keeper == nil && !client.Retryable(err)):
			return err
		case err != nil:
			e.Kind, e.Text = "error", err.Error()
		}
		d.say(e)
		if d.once && e.Kind == custodian.Warning {
			return cli.AlreadyShown(errors.New("the custodian needs your attention"))
		} else if d.once {
			return nil
		}
		select {
		case <-base.Done():
		case <-time.After(d.every):
		}
	}
}

func (d *daemon) round() (_ custodian.Event, failure error) {
	defer bounded.Contain(&failure)
	if d.keeper == nil || d.unpinned {
		if err := d.reconnect(); d.keeper == nil { // An earlier connection can go on without the first node.
			return custodian.Event{}, err
		}
	}
	ctx, cancel := d.StartTimeout()
	defer cancel()
	e, err := d.keeper.Round(ctx)
	d.unpinned = errors.Is(err, client.ErrKeysUnconfirmed)
	return e, err
}

func (d *daemon) reconnect() error {
	ctx, cancel := d.StartTimeout()
	defer cancel()
	k, err := d.connect(ctx)
	if err == nil {
		d.keeper = k
	}
	return err
}

func (d *daemon) connect(ctx context.Context) (*custodian.Keeper, error) {
	c, signer, account, err := d.who.Signer(ctx, d.Session)
	if err != nil {
		return nil, err
	}
	if outside, ok := signer.(*session.OutsideSigner); ok {
		outside.Timeout = d.Timeout
	}
	if _, err := c.Account(ctx, account); client.IsCode(err, "UNKNOWN_ACCOUNT") {
		return nil, fmt.Errorf("%w (run coffer account open%s, and supply collateral)", err, d.ChosenFlags("with", "signer", "file", "pin", "dir", "api"))
	}
	asset, err := c.AssetNamed(ctx, client.CustodyPool)
	if err != nil {
		return nil, err
	}
	c.KeepPayments(client.NewPayments(nil)) // The ledger itself allows only one coin.
	k := &custodian.Keeper{Client: c, Signer: signer, Bitcoin: asset, Account: account, Pay: d.pay, Now: time.Now}
	if k.Others, err = session.AlsoClients(c.Pin(), d.also); err != nil {
		return nil, err
	}
	if k.To, err = coinAddress(d.to, signer, asset); err != nil {
		return nil, err
	}
	if d.most != "" {
		units, err := cli.UnitsOf("--max", d.most, asset)
		if err != nil {
			return nil, err
		}
		if k.MaxSats, err = strconv.ParseInt(units, 10, 64); err != nil || k.MaxSats < ledger.MinPlacementSats {
			return nil, cli.Usagef("--max must be an amount of bitcoin of at least %s", bitcoin(strconv.Itoa(ledger.MinPlacementSats)))
		}
	}
	if k.Records, err = d.WalletFile(); err != nil {
		return nil, err
	}
	return k, nil
}

var usesArguments = regexp.MustCompile(`\$\{?[12@*]`)

// pay runs the pay command. Errors repeat neither the command nor its output, which may hold secrets. An interrupt
// lets the command finish, so that its result is known.
func (d *daemon) pay(ctx context.Context, address string, sats int64) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), d.Timeout)
	defer cancel()
	script := strings.TrimSpace(d.payCommand)
	if !usesArguments.MatchString(script) {
		script += ` "$@"`
	}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", script, "pay-command", address, display.Exact(big.NewInt(sats), 8))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Stderr, cmd.WaitDelay = d.Cmd.ErrOrStderr(), time.Second
	switch err := cmd.Run(); {
	case ctx.Err() != nil:
		return fmt.Errorf("the pay command did not finish within %s", d.Timeout)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		return fmt.Errorf("the pay command ended with %w", err)
	}
	return nil
}

// say prints an event if it is news. A failure to print is ignored, because it must not keep a coin from being returned.
func (d *daemon) say(e custodian.Event) {
	now, urgent := time.Now(), e.Kind == custodian.Warning || e.Kind == "error"
	if e.Text == d.last && (!urgent || now.Sub(d.saidAt) < repeatEvery) {
		return
	}
	d.last, d.saidAt = e.Text, now
	if out := d.Cmd.OutOrStdout(); d.JSON {
		_ = json.NewEncoder(out).Encode(struct {
			custodian.Event
			Time time.Time `json:"time"`
		}{e, now.UTC().Truncate(time.Millisecond)})
	} else {
		_, _ = fmt.Fprintf(out, "%s %s: %s\n", now.UTC().Format(time.RFC3339), e.Kind, typed.Printable(e.Text))
	}
}
