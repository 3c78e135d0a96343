package operation

import (
	"bytes"
	"cmp"
	_ "embed"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/genesischeck"
	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"
)

//go:embed genesismodel.toml
var genesisModel string

const maxClusterName = 24 // bytes

// networkAliases are other names under which people know the public networks.
var networkAliases = map[string]string{
	"devnet": "solana-devnet", "mainnet-beta": "solana", "solana-mainnet": "solana", "solana-mainnet-beta": "solana",
	"ic": "icp", "internet-computer": "icp",
}

// writeGenesisModel writes a genesis template for production use on public networks. It has placeholders
// for the values that only the operators know.
func writeGenesisModel(out io.Writer, networks, guardians []string) error {
	on, err := readNetworks(networks)
	if err != nil {
		return err
	}
	var names []string
	of := map[string]*address.Network{}
	for i, n := range on {
		names = append(names, n.Name)
		of[strings.SplitN(n.CAIP2, ":", 2)[0]] = &on[i]
	}
	if guardians != nil {
		if of[address.NamespaceBitcoin] == nil {
			return cli.Usagef("--guardians requires a Bitcoin network in --networks, because external bonds are locked on Bitcoin")
		}
		if guardians, err = guardianKeys(guardians); err != nil {
			return cli.Usagef("--guardians: %w", err)
		}
	}
	name := "coffer-" + strings.Join(names, "-")
	if len(name) > maxClusterName {
		name = "coffer-main"
		if on[0].Test {
			name = "coffer-test"
		}
	}
	model := template.New("").Funcs(template.FuncMap{"issuedToken": genesischeck.IssuedToken})
	return template.Must(model.Parse(genesisModel)).Execute(out, map[string]any{
		"Networks": strings.Join(names, ", "), "Name": name,
		"Version": ledger.NewestRules, "Millis": time.Now().UnixMilli(), "Members": []int{1, 2, 3, 4}, "Real": !on[0].Test,
		"Bitcoin": of[address.NamespaceBitcoin], "Ethereum": of[address.NamespaceEthereum],
		"Solana": of[address.NamespaceSolana], "ICP": of[address.NamespaceICP],
		"Guardians": guardians, "GuardianQuorum": len(guardians)/2 + 1,
	})
}

// readNetworks finds public networks by their common names, at most one for each chain.
func readNetworks(texts []string) (on []address.Network, err error) {
	all := address.Networks()
	for _, name := range strings.Fields(strings.Join(texts, " ")) {
		spelled := strings.ToLower(typed.Clean(name))
		i := slices.IndexFunc(all, func(n address.Network) bool { return n.Name == cmp.Or(networkAliases[spelled], spelled) })
		if i < 0 {
			return nil, unknownNetwork(name, all)
		}
		on = append(on, all[i])
	}
	slices.SortFunc(on, func(a, b address.Network) int { return strings.Compare(a.CAIP2, b.CAIP2) })
	for i := 1; i < len(on); i++ {
		a, b := on[i-1], on[i]
		switch {
		case strings.SplitN(a.CAIP2, ":", 2)[0] == strings.SplitN(b.CAIP2, ":", 2)[0]:
			return nil, cli.Usagef("--networks: %s and %s belong to the same chain, and a cluster can use only one network of each chain", a.Name, b.Name)
		case a.Test != b.Test:
			return nil, cli.Usagef("--networks: %s and %s cannot be combined, because worthless test coins could be used to borrow real ones", a.Name, b.Name)
		}
	}
	if len(on) == 0 {
		return nil, unknownNetwork("", all)
	}
	return on, nil
}

func unknownNetwork(name string, all []address.Network) error {
	var names []string
	like := &cobra.Command{SuggestionsMinimumDistance: 2} // letters
	for _, n := range all {
		names = append(names, n.Name)
		like.AddCommand(&cobra.Command{Use: n.Name, Run: func(*cobra.Command, []string) {}})
	}
	hint := ""
	if s := like.SuggestionsFor(strings.ToLower(name)); name != "" && len(s) > 0 {
		hint = "; did you mean " + strings.Join(s, " or ") + "?"
	} else if strings.Contains(strings.ToLower(name), "main") {
		hint = "; the main networks are bitcoin, ethereum, solana and icp"
	}
	return cli.Usagef("--networks %s: expected at most one network of each chain, from %s%s", typed.Shown(name), strings.Join(names, ", "), hint)
}

// placeholderLine matches a line of the model whose value the operators have to fill in.
var placeholderLine = regexp.MustCompile(`(?m)^\w+ = '<.*$`)

// MainNetworkModel returns the model genesis for all main networks, with zero values in place of
// its placeholders.
func MainNetworkModel() (g ledger.Genesis, err error) {
	var model bytes.Buffer
	if err := writeGenesisModel(&model, []string{"bitcoin", "ethereum", "solana", "icp"}, nil); err != nil {
		return g, err
	}
	text, err := ratios(placeholderLine.ReplaceAll(model.Bytes(), nil))
	if err != nil {
		return g, err
	}
	err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&g)
	return g, err
}
