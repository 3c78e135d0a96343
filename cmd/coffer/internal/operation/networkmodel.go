package operation

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/pelletier/go-toml/v2"
)

// networkModel defines the templates chain, assets and pools for an address.Rollup. The model genesis and the
// proposals that list a network by name share them.
//
//go:embed networkmodel.toml
var networkModel string

// rollupAliases are other names under which people know the rollups.
var rollupAliases = map[string]string{"op": "optimism", "arb": "arbitrum", "arb1": "arbitrum", "base-mainnet": "base"}

const networkForm = "NAME:ID:KIND, such as mynet:eip155:12345:evm"

// readFurtherNetwork reads the name of a known rollup, or any EVM network as NAME:ID:KIND, where ID is a CAIP-2 ID
// or a chain ID. Only a known rollup has a USDC contract. ok is false if the text has neither form.
func readFurtherNetwork(text string) (n address.Rollup, ok bool, err error) {
	text = strings.ToLower(typed.Clean(text))
	if n, ok = address.RollupNamed(cmp.Or(rollupAliases[text], text)); ok || !strings.Contains(text, ":") {
		return n, ok, nil
	}
	parts := strings.Split(strings.Replace(text, ":"+address.NamespaceEthereum+":", ":", 1), ":")
	if len(parts) != 3 {
		return n, true, errors.New("expected " + networkForm)
	}
	name, kind := parts[0], parts[2]
	id, err := strconv.ParseUint(parts[1], 10, 63)
	if hex, isHex := strings.CutPrefix(parts[1], "0x"); isHex { // as eth_chainId reports it
		id, err = strconv.ParseUint(hex, 16, 63)
	}
	switch {
	case err != nil || id == 0:
		return n, true, fmt.Errorf("%s is not a chain ID: expected %s", typed.Shown(parts[1]), networkForm)
	case !slices.Contains([]string{address.KindEVM, address.KindOP, address.KindNitro}, kind):
		return n, true, fmt.Errorf("the kind is %s, but must be evm, op or nitro", typed.Shown(kind))
	}
	if err := address.CheckNetworkName(name); err != nil {
		return n, true, err
	}
	caip2 := fmt.Sprint(address.NamespaceEthereum, ":", id)
	n, _ = address.RollupNamed(caip2)
	n.Name, n.Chain, n.CAIP2, n.Kind, n.Title = name, name, caip2, kind, address.NetworkTitle(name, caip2)
	return n, true, nil
}

func rollupNames() (names []string) {
	for _, r := range address.Rollups() {
		names = append(names, r.Name)
	}
	return names
}

// networkEntries returns the chain, assets and pools that the model genesis has for a network, with zero values in
// place of its placeholders.
func networkEntries(n address.Rollup) (g ledger.Genesis, err error) {
	var text bytes.Buffer
	all := template.Must(modelValues{}.newTemplate().Parse(networkModel + `{{template "chain" .}}{{template "assets" .}}{{template "pools" .}}`))
	if err := all.Execute(&text, n); err != nil {
		return g, err
	}
	return decodeModel(text.Bytes())
}

// decodeModel reads the text of a model, with zero values in place of its placeholders.
func decodeModel(model []byte) (g ledger.Genesis, err error) {
	text, err := inLedgerUnits(placeholderLine.ReplaceAll(model, nil))
	if err != nil {
		return g, err
	}
	err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&g)
	return g, err
}
