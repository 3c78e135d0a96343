package testtools

import (
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/testnet"
	"github.com/spf13/cobra"
)

const testnetEthereum = "eip155:1337"

func newOutageCmd() *cobra.Command {
	return controlCmd(&cobra.Command{
		Use: "outage NETWORK on|off", Short: "Stop or restart the sequencer of a rollup",
		Long: `During an outage, the rollup shows no new blocks and rejects transactions. After a minute the
cluster plans nothing more there, and it continues to serve its other chains. Restarting the testnet
also ends an outage.`,
		Example: "  coffer testnet outage base on --dir ./net\n  coffer testnet outage base off --dir ./net",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, func(cmd *cobra.Command, c controlFlags, a []string) error {
		chain, state := strings.ToLower(typed.Clean(a[0])), strings.ToLower(typed.Clean(a[1]))
		said, ok := map[string]string{"on": " has stopped.", "off": " is running."}[state]
		if !ok {
			return cli.Usagef("expected on or off, but got %s", typed.Shown(a[1]))
		}
		ctl, err := testnet.DialControl(c.dir)
		if err != nil {
			return err
		}
		if err := ctl.SetOutage(cmd.Context(), chain, state == "on"); err != nil {
			return err
		}
		return c.print(cmd, "The sequencer of "+chain+said, map[string]any{"chain": chain, "outage": state == "on"})
	})
}

func newStrayCmd() *cobra.Command {
	var chain string
	cmd := controlCmd(&cobra.Command{
		Use: "stray ADDRESS AMOUNT", Short: "Send a token that is not listed to an address",
		Long:    `Deploys a new ERC-20 token and sends it to the address, so that you can try "coffer return-token".`,
		Example: "  coffer testnet stray 0x71C7… 5 --dir ./net\n  coffer testnet stray 0x71C7… 5 --chain base --dir ./net",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, func(cmd *cobra.Command, c controlFlags, a []string) error {
		chain = strings.ToLower(typed.Clean(chain))
		to, err := typed.Address(a[0], evmNetwork(chain))
		if err != nil {
			return cli.UsageError(err)
		}
		amount, err := plainAmount(a[1], testnet.StrayDecimals, "STRAY")
		if err != nil {
			return err
		}
		ctl, err := testnet.DialControl(c.dir)
		if err != nil {
			return err
		}
		token, err := ctl.SendStrayToken(cmd.Context(), chain, to.Address, amount)
		if err != nil {
			return err
		}
		return c.print(cmd, "Sent "+amount+" STRAY on "+chain+". The token's contract is "+token+".", map[string]any{"chain": chain, "token": token})
	})
	cmd.Flags().StringVar(&chain, "chain", ledger.Ethereum, "network on which to send it: eth, or a running rollup such as base")
	return cmd
}

// evmNetwork returns the CAIP-2 ID of one of the testnet's rollups, and Ethereum's for any other name.
func evmNetwork(name string) string {
	if id := testnet.RollupCAIP2(name); id != "" {
		return id
	}
	return testnetEthereum
}
