package operation

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/hex"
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
	"github.com/spf13/cobra"
)

//go:embed genesismodel.toml
var genesisModel string

const maxClusterName = 24 // bytes

// networkAliases are other names under which people know the public networks.
var networkAliases = map[string]string{
	"devnet": "solana-devnet", "mainnet-beta": "solana", "solana-mainnet": "solana", "solana-mainnet-beta": "solana",
	"ic": "icp", "internet-computer": "icp", "ltc": address.Litecoin, "litecoin-mainnet": address.Litecoin,
}

// modelValues are the operators' choices for a genesis template. Only the networks are required.
type modelValues struct {
	networks, guardians []string
	challenge           string // of a custom signet
	members             []ledger.Member
	starts              map[string]uint64 // by chain name
}

// write writes a genesis template for production use on public networks. It has placeholders
// for the values that are missing.
func (v modelValues) write(out io.Writer) error {
	on, further, err := readNetworks(v.networks)
	if err != nil {
		return err
	}
	var names []string
	of := map[string]*address.Network{}
	for i, n := range on {
		names = append(names, n.Name)
		of[chainOfNetwork(n)] = &on[i]
	}
	for _, n := range further {
		names = append(names, n.Name)
	}
	test := slices.ContainsFunc(on, func(n address.Network) bool { return n.Test }) ||
		slices.ContainsFunc(further, func(n address.Rollup) bool { return n.Test })
	challenge, err := hex.DecodeString(strings.TrimPrefix(typed.Clean(v.challenge), "0x"))
	if err != nil || len(challenge) > 0 && !slices.Contains(names, "signet") {
		return cli.Usagef("--signet-challenge must be in hex, and requires signet in --networks")
	}
	guardians := v.guardians
	if guardians != nil {
		if of[ledger.Bitcoin] == nil {
			return cli.Usagef("--guardians requires a Bitcoin network in --networks, because external bonds are locked on Bitcoin")
		}
		if guardians, err = guardianKeys(guardians); err != nil {
			return cli.Usagef("--guardians: %w", err)
		}
	}
	name := "coffer-" + strings.Join(names, "-")
	if len(name) > maxClusterName {
		name = "coffer-main"
		if test {
			name = "coffer-test"
		}
	}
	size := cmp.Or(len(v.members), 4)
	byzantine := mostByzantine(size)
	// Hoodi has no well-known test USDT, so a genesis that must work without edits omits that asset.
	usdt := v.members == nil || !slices.Contains(names, "hoodi")
	model := v.newTemplate()
	template.Must(model.New("network").Parse(networkModel))
	return template.Must(model.Parse(genesisModel)).Execute(out, map[string]any{
		"Networks": strings.Join(names, ", "), "Name": name,
		"Version": ledger.NewestRules, "Millis": time.Now().UnixMilli(), "Members": []int{1, 2, 3, 4}, "Real": !test, "Further": further,
		"Bitcoin": of[ledger.Bitcoin], "Ethereum": of[ledger.Ethereum], "Litecoin": of[ledger.Litecoin],
		"Solana": of[ledger.Solana], "ICP": of[ledger.ICP],
		"Guardians": guardians, "GuardianQuorum": len(guardians)/2 + 1,
		"Founders": v.members, "F": byzantine, "M": recommendedThreshold(size, byzantine),
		"Challenge": hex.EncodeToString(challenge), "USDT": usdt,
	})
}

// chainOfNetwork returns the name of a public network's chain.
func chainOfNetwork(n address.Network) string {
	namespace, reference, _ := strings.Cut(n.CAIP2, ":")
	return address.CAIP10{Namespace: namespace, Reference: reference}.Family().Name
}

// newTemplate returns an empty template with the functions that the models call.
func (v modelValues) newTemplate() *template.Template {
	return template.New("").Funcs(template.FuncMap{
		"issuedToken": genesischeck.IssuedToken,
		"start":       func(chain string) uint64 { return v.starts[chain] },
	})
}

// readNetworks finds public networks by their common names, at most one for each chain, and further EVM networks.
func readNetworks(texts []string) (on []address.Network, further []address.Rollup, err error) {
	all := address.Networks()
	var names []string
	for _, text := range texts {
		if _, titled := address.RollupNamed(typed.Clean(text)); titled { // A title may contain a space.
			names = append(names, text)
		} else {
			names = append(names, strings.Fields(text)...)
		}
	}
	for _, name := range names {
		spelled := strings.ToLower(typed.Clean(name))
		if i := slices.IndexFunc(all, func(n address.Network) bool { return n.Name == cmp.Or(networkAliases[spelled], spelled) }); i >= 0 {
			on = append(on, all[i])
			continue
		}
		n, ok, err := readFurtherNetwork(name)
		if err != nil {
			return nil, nil, cli.Usagef("--networks %s: %w", typed.Shown(name), err)
		}
		if !ok {
			return nil, nil, unknownNetwork(name, all)
		}
		further = append(further, n)
	}
	if len(names) == 0 {
		return nil, nil, unknownNetwork("", all)
	}
	slices.SortFunc(on, func(a, b address.Network) int {
		return cmp.Or(strings.Compare(chainOfNetwork(a), chainOfNetwork(b)), strings.Compare(a.CAIP2, b.CAIP2))
	})
	slices.SortFunc(further, func(a, b address.Rollup) int { return strings.Compare(a.Chain, b.Chain) })
	return on, further, checkCombination(on, further)
}

// checkCombination rejects two networks of one chain, and a main network beside a test network. Both lists are sorted.
func checkCombination(on []address.Network, further []address.Rollup) error {
	const sameChain = "--networks: %s and %s belong to the same chain, and a cluster can use only one network of each chain"
	for i := 1; i < len(on); i++ {
		if a, b := on[i-1], on[i]; chainOfNetwork(a) == chainOfNetwork(b) {
			return cli.Usagef(sameChain, a.Name, b.Name)
		}
	}
	known := slices.Clone(on)
	for i, n := range further {
		if i > 0 && further[i-1].Chain == n.Chain {
			return cli.Usagef(sameChain, further[i-1].Name, n.Name)
		}
		if _, ok := address.RollupNamed(n.CAIP2); ok {
			known = append(known, n.Network)
		}
	}
	for i := 1; i < len(known); i++ {
		if a, b := known[i-1], known[i]; a.Test != b.Test {
			return cli.Usagef("--networks: %s and %s cannot be combined, because worthless test coins could be used to borrow real ones", a.Name, b.Name)
		}
	}
	return nil
}

func unknownNetwork(name string, all []address.Network) error {
	var names []string
	like := &cobra.Command{SuggestionsMinimumDistance: 2} // letters
	for _, n := range all {
		names = append(names, n.Name)
	}
	names = append(names, rollupNames()...)
	for _, name := range names {
		like.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	hint := ""
	if s := like.SuggestionsFor(strings.ToLower(name)); name != "" && len(s) > 0 {
		hint = "; did you mean " + strings.Join(s, " or ") + "?"
	} else if strings.Contains(strings.ToLower(name), "main") {
		hint = "; the main networks are bitcoin, ethereum, solana, icp and litecoin"
	}
	return cli.Usagef("--networks %s: expected at most one network of each chain, from %s, or another EVM network as NAME:ID:KIND%s", typed.Shown(name), strings.Join(names, ", "), hint)
}

// placeholderLine matches a line of the model whose value the operators have to fill in.
var placeholderLine = regexp.MustCompile(`(?m)^\w+ = '<.*$`)

// MainNetworkModel returns the model genesis for all main networks, with zero values in place of
// its placeholders.
func MainNetworkModel() (ledger.Genesis, error) {
	return modelValues{networks: []string{"bitcoin", "ethereum", "solana", "icp", address.Litecoin}}.decode()
}

func (v modelValues) decode() (g ledger.Genesis, err error) {
	var model bytes.Buffer
	if err := v.write(&model); err != nil {
		return g, err
	}
	return decodeModel(model.Bytes())
}
