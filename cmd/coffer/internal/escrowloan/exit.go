package escrowloan

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/spf13/cobra"
)

const (
	// exitTimeout allows for a scan of all of Bitcoin's unspent coins, which takes minutes.
	exitTimeout = 30 * time.Minute
	// exitInputBytes is about what one coin adds to an exit, in vB.
	exitInputBytes = 92
)

// exit holds the flags of coffer escrow exit.
type exit struct {
	sweep
	kit, url, cookie string
	coins            []string
}

func newExitCmd() *cobra.Command {
	x := &exit{}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "exit [KIT]", Short: "Recover your bitcoin after the exit block, without the cluster",
		Long: `Sends an escrow's coins to your own address once its exit block exists. It needs only the recovery
kit KIT and your key, and contacts no node of the cluster.

With --bitcoin, your own Bitcoin Core node finds the coins, estimates the fee and sends the
transaction. Otherwise, look up the kit's address on a block explorer, and pass each coin with
--coin and a rate with --fee-rate. The command then prints the transaction for you to broadcast.

` + sweepHelp,
		Example: `  coffer escrow exit escrow-kit.txt --to bcrt1q… \
    --bitcoin http://127.0.0.1:8332 --cookie-file ~/.bitcoin/.cookie
  coffer escrow exit escrow-kit.txt --coin 4a5e…3b:0=0.5 --fee-rate 12 --key-file escrow.wif`,
		Args: cli.Args(cobra.MaximumNArgs(1)),
	}, true, x.run)
	x.flags(cmd, "your Bitcoin node's estimate")
	f := cmd.Flags()
	f.StringVar(&x.kit, "kit", "", "recovery kit, the same as KIT")
	f.StringVar(&x.url, "bitcoin", "", "RPC address of your own Bitcoin node, or @FILE")
	f.StringVar(&x.cookie, "cookie-file", "", "file with user:password for the Bitcoin node")
	f.StringArrayVar(&x.coins, "coin", nil, "coin to spend, given as TXID:VOUT=AMOUNT in BTC, or as TXID:VOUT with --bitcoin; repeat for several")
	f.Lookup("api").Hidden = true // A script may pass it to every command.
	timeout := f.Lookup("timeout")
	timeout.DefValue = exitTimeout.String()
	_ = timeout.Value.Set(timeout.DefValue) // FlagSet.Set would mark the flag as passed by the user.
	return cmd
}

func (x *exit) run(ctx context.Context, s *session.Session, args []string) error {
	if (len(args) == 1) == (x.kit != "") {
		return cli.Usagef("name one recovery kit. coffer escrow open has saved it in the directory WALLET_FILE.escrows")
	}
	if len(args) == 1 {
		if err := s.Cmd.Flags().Set("kit", args[0]); err != nil {
			return err
		}
	}
	if err := x.check(); err != nil {
		return err
	}
	kit, err := readKit(x.kit)
	if err != nil {
		return err
	}
	from := source{contract: kit.Contract, leaf: escrow.Exit, feeRate: func() (uint64, error) { return 0, errNoRate }}
	var node *bitcoinNode
	if x.url != "" {
		if node, err = x.connect(ctx, s, kit.Contract.Terms); err != nil {
			return err
		}
		from.feeRate = func() (uint64, error) { return node.feeRate(ctx) }
	} else {
		s.Warn("Bitcoin accepts this transaction only once block %d exists, and only if the\namounts in --coin are exact.\n", kit.Contract.Terms.Exit)
	}
	if from.coins, err = x.findCoins(ctx, s, node, from); err != nil {
		return err
	}
	from.again = "coffer escrow exit" + s.ChosenFlags("kit", "bitcoin", "cookie-file")
	for _, k := range from.coins {
		from.again += fmt.Sprintf(" --coin %s=%dsat", k.Outpoint, k.Sats)
	}
	if node == nil {
		return x.sweep.run(s, from, nil)
	}
	return x.sweep.run(s, from, func(raw []byte) error {
		ctx, cancel := s.StartTimeout()
		defer cancel()
		return node.call(ctx, new(string), "sendrawtransaction", hex.EncodeToString(raw))
	})
}

var errNoRate = cli.Usagef("no fee estimate is available: pass --fee-rate in sat/vB, as a block explorer recommends it")

// connect opens the borrower's Bitcoin node. It fails before the exit height, unless nothing is to be sent.
func (x *exit) connect(ctx context.Context, s *session.Session, t escrow.Terms) (*bitcoinNode, error) {
	node, err := openBitcoinNode(x.url, x.cookie)
	if err != nil {
		return nil, err
	}
	height, err := node.height(ctx, t)
	if err != nil || height >= t.Exit {
		return node, err
	}
	early := fmt.Sprintf("the exit opens at block %d, and your Bitcoin node is at block %d, about %s before it", t.Exit, height, cli.Counting((t.Exit-height+blocksPerDay-1)/blocksPerDay, "day"))
	if !x.print && x.psbt == "" {
		return nil, errors.New(early + ". If the loan has ended and the cluster works, use coffer escrow release")
	}
	s.Warn("The transaction is not valid yet: %s.", early)
	return node, nil
}

func (x *exit) findCoins(ctx context.Context, s *session.Session, node *bitcoinNode, from source) (coins []escrow.Coin, err error) {
	for _, text := range x.coins {
		k, err := readCoin(ctx, node, from.contract, text)
		if err != nil {
			return nil, err
		}
		coins = append(coins, k)
	}
	switch {
	case len(coins) > 0:
		return coins, nil
	case node == nil:
		return nil, cli.Usagef("pass --bitcoin with your own Bitcoin node, or look up the kit's address on a block explorer and pass each coin as --coin TXID:VOUT=AMOUNT")
	}
	s.Warn("Your Bitcoin node is searching for the coins, which can take several minutes.")
	if coins, err = node.scan(ctx, from.contract); err != nil {
		return nil, err
	}
	slices.SortFunc(coins, func(a, b escrow.Coin) int {
		return cmp.Or(cmp.Compare(b.Sats, a.Sats), cmp.Compare(a.Outpoint, b.Outpoint))
	})
	found := len(coins)
	if found == 0 {
		return nil, errors.New("the escrow holds no confirmed coin: it was never funded, or its coins have been spent")
	}
	if x.signed != "" { // The signed transaction has chosen its coins.
		return coins, nil
	}
	rate, err := parseFeeRate(x.feeRate)
	if x.feeRate == "" {
		rate, err = from.feeRate()
	}
	if err != nil {
		return nil, err
	}
	// Anybody can send coins to the address, and must not be able to make the exit expensive.
	coins = slices.DeleteFunc(coins[:min(found, escrow.MaxInputs)], func(k escrow.Coin) bool { return k.Sats*1_000 <= rate*exitInputBytes })
	if len(coins) == 0 {
		return nil, errors.New("each of the escrow's coins is worth less than the fee of spending it: try a lower --fee-rate")
	}
	if len(coins) < found {
		s.Warn("The transaction leaves out %s, beyond the %d largest or worth less than the fee.", cli.Counting(found-len(coins), "coin"), escrow.MaxInputs)
	}
	return coins, nil
}

// readCoin reads a value of --coin. A node, if there is one, supplies or confirms the amount.
func readCoin(ctx context.Context, node *bitcoinNode, c escrow.Contract, text string) (k escrow.Coin, err error) {
	name, amount, stated := strings.Cut(text, "=")
	if i := strings.LastIndex(text, ":"); !stated && strings.Count(text, ":") == 2 {
		name, amount, stated = text[:i], text[i+1:], true
	}
	if k.Outpoint, err = parseOutpoint(name); err != nil {
		return k, err
	}
	if stated {
		units, err := typed.Amount(amount, 8, "BTC")
		if err != nil {
			return k, cli.Usagef("--coin: %w", err)
		}
		if k.Sats, err = strconv.ParseUint(units, 10, 64); err != nil || k.Check() != nil {
			return k, cli.Usagef("--coin %s cannot be worth %s: the amount is in BTC, unless it ends with sat", k.Outpoint, typed.Shown(amount))
		}
	}
	if node == nil {
		if !stated {
			err = cli.Usagef("--coin %s needs its exact amount in BTC, as in TXID:VOUT=0.5", k.Outpoint)
		}
		return k, err
	}
	sats, err := node.value(ctx, c, k.Outpoint)
	if err == nil && stated && sats != k.Sats {
		err = cli.Usagef("--coin %s is worth %s, and not %s", k.Outpoint, btc(sats), btc(k.Sats))
	}
	k.Sats = sats
	return k, err
}
