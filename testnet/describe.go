package testnet

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Describe says where everything is and what to try next.
func (n *Network) Describe(w io.Writer) {
	fmt.Fprintf(w, "\nThe network is up. Its name is %s, and any %d of its %d members can sign a payout.\n\n", n.Genesis.ClusterName(), n.Genesis.Epoch.M, n.Genesis.Epoch.N())
	for _, np := range n.Nodes {
		fmt.Fprintf(w, "  %s  API %s  log %s\n", np.Name, np.API, np.Proc().LogPath())
	}
	fmt.Fprintf(w, "  Bitcoin regtest  %s (user and password in %s/node-1/node.toml)\n  Ethereum dev     %s, test USDT %s\n",
		n.Bitcoin.RPC().URL, n.Dir, n.Ethereum.URL(), n.Ethereum.Token().Hex())
	for _, r := range n.Rollups {
		fmt.Fprintf(w, "  %-16s %s, chain ID %d, test USDC %s\n", "Rollup "+r.Name, r.URL(), r.spec.chainID, r.Token().Hex())
	}
	if n.Litecoin != nil {
		fmt.Fprintf(w, "  Litecoin regtest %s (same user and password)\n", n.Litecoin.RPC().URL)
	}
	if n.Solana != nil {
		fmt.Fprintf(w, "  Solana runtime   %s, test USDC %s\n", n.Solana.URL, n.Solana.Mint)
	}
	if n.ICP != nil {
		fmt.Fprintf(w, "  ICP              %s\n", n.ICP.URL)
	}
	fmt.Fprintf(w, "\nTo use the app with test coins, open this link in your browser:\n\n  %s\n\n", n.control.Link())
	n.describeRules(w)
	fmt.Fprintf(w, `To use the command line, open another terminal. docs/use/tutorial.md continues from here.

  export COFFER_API=%[1]s
  coffer wallet new --file bob.json
  coffer testnet faucet USDT $(coffer supply usdt.eth --file bob.json) 30000 --dir %[2]s
  coffer balance --wait --file bob.json

To change a price, mine Bitcoin blocks or crash a node:

  coffer testnet price BTC 12000 --dir %[2]s
  coffer testnet mine 6 --dir %[2]s
  coffer testnet stop node-2 --kill --dir %[2]s

`, n.Nodes[len(n.Nodes)-1].API, n.Dir)
	if len(n.Rollups) > 0 {
		fmt.Fprintf(w, `To get coins on a rollup, or to stop its sequencer:

  coffer testnet faucet usdc.%[1]s $(coffer supply usdc.%[1]s --file bob.json) 30000 --dir %[2]s
  coffer testnet outage %[1]s on --dir %[2]s

`, n.Rollups[0].Name, n.Dir)
	}
	if n.Litecoin != nil {
		fmt.Fprintf(w, "To get LTC:\n\n  coffer testnet faucet LTC $(coffer supply ltc --file bob.json) 10 --dir %s\n\n"+
			"A wallet file has no Litecoin address, so use this one for payouts: rltc1qw508d6qejxtdg4y5r3zarvary0c5xw7k693xs3\n\n", n.Dir)
	}
	n.describeEscrows(w)
	fmt.Fprintf(w, "Ctrl-C stops everything and keeps the data in %s.\n", n.Dir)
}

// describeRules announces the upgrade of a network that the previous release has stored.
func (n *Network) describeRules(w io.Writer) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if st, err := n.Nodes[0].Client.Status(ctx); err == nil && st.Rules.InForce < ledger.NewestRules {
		fmt.Fprintf(w, "This network is about to upgrade from protocol version %d to %d, which older releases cannot run. To hold the upgrade:\n\n"+
			"  coffer vote rules %[2]d --no --dir %s\n\n", st.Rules.InForce, ledger.NewestRules, n.NodeDir(0))
	}
}
