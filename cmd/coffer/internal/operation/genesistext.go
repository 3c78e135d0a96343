package operation

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/tomlfile"
	"github.com/pelletier/go-toml/v2"
)

// ReadGenesis reads a genesis from the TOML file that an operator edited. It applies the rules of the
// encoding itself, such as the order of lists.
func ReadGenesis(path string) (ledger.Genesis, error) { return readEntries(path, true, inLedgerUnits) }

// unsetFloor matches a floor of zero. The encoder cannot omit it, because its option omitempty drops every amount.
var unsetFloor = regexp.MustCompile(`(?m)^ *Cap(Hour|Day)Floor = '0'\n`)

// writeGenesis writes the text from which ReadGenesis recreates g. It has bare numbers, which every release can read.
func writeGenesis(out io.Writer, g ledger.Genesis) error {
	var text bytes.Buffer
	if err := toml.NewEncoder(&text).SetIndentTables(true).Encode(g); err != nil {
		return err
	}
	_, err := out.Write(unsetFloor.ReplaceAll(text.Bytes(), nil))
	return err
}

// readEntries is ReadGenesis for a file that, unless whole is set, has only some entries of the lists, as
// in a proposal to list a chain or an asset. edit rewrites the text before it is decoded.
func readEntries(path string, whole bool, edit func([]byte) ([]byte, error)) (ledger.Genesis, error) {
	var g ledger.Genesis
	if err := tomlfile.Read(path, &g, edit); err != nil {
		return g, fmt.Errorf("genesis: %w", err)
	}
	if reflect.ValueOf(g).IsZero() {
		return g, fmt.Errorf("genesis: %s contains no settings", path)
	}
	for i := range g.Pools {
		p := &g.Pools[i]
		if p.CapHourBps == 0 && p.CapDayBps == 0 && p.CapHour.IsZero() && p.CapDay.IsZero() {
			p.CapHourBps, p.CapDayBps = ledger.DefaultCapHourBps, ledger.DefaultCapDayBps
		}
	}
	slices.SortFunc(g.Epoch.Members, func(a, b ledger.Member) int { return slices.Compare(a.ID[:], b.ID[:]) })
	slices.Sort(g.Wallets)
	for i := range g.Chains {
		c := &g.Chains[i]
		c.Challenge = strings.TrimPrefix(strings.ToLower(typed.Clean(c.Challenge)), "0x")
		c.Kind = strings.ToLower(typed.Clean(c.Kind))
		if c.Kind == "" && address.CheckNetworkName(c.Name) == nil && strings.HasPrefix(c.CAIP2, address.NamespaceEthereum+":") {
			return g, fmt.Errorf("genesis %s: chain %s: Ethereum must have Name = 'eth', and any other EVM network needs Kind = 'evm', 'op' or 'nitro'", path, c.Name)
		}
	}
	err := errors.Join(
		inOrder("chain", g.Chains, func(c ledger.ChainParam) string { return c.Name }),
		inOrder("asset", g.Assets, func(a ledger.AssetParam) string { return a.ID }),
		inOrder("pool", g.Pools, func(p ledger.PoolParam) string { return p.Asset }),
	)
	for i := range g.Assets {
		a := &g.Assets[i]
		a.PricedAs = strings.ToUpper(typed.Clean(a.PricedAs))
		chain, ok := g.Listing().Chain(a.Chain)
		if a.Token == "" || !ok {
			continue
		}
		token, wrong := typed.Address(a.Token, chain.CAIP2)
		if wrong != nil {
			err = errors.Join(err, fmt.Errorf("asset %s: token: %w", a.ID, wrong))
			continue
		}
		a.Token = token.Address
	}
	for i, id := range g.Params.Insurance {
		if b, wrong := typed.Hex(id, 16); wrong == nil {
			g.Params.Insurance[i] = hex.EncodeToString(b)
		}
	}
	err = errors.Join(err, readGuardians("Guardians", &g.Params.Guardians), readGuardians("EscrowGuardians", &g.Params.EscrowGuardians))
	if whole {
		err = errors.Join(err, badParams(g.Params))
	}
	if err != nil {
		return g, fmt.Errorf("genesis %s: %w", path, err)
	}
	return g, nil
}

// readGuardians brings a list of guardians' keys into its canonical form, unless it is empty.
func readGuardians(name string, keys *[]string) (err error) {
	if len(*keys) == 0 {
		return nil
	}
	if *keys, err = guardianKeys(*keys); err != nil {
		return fmt.Errorf("the list Params.%s: %w", name, err)
	}
	return nil
}

// inOrder sorts a list, and rejects an entry that it contains twice.
func inOrder[T any](what string, list []T, key func(T) string) error {
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
	for i := 1; i < len(list); i++ {
		if key(list[i]) == key(list[i-1]) {
			return fmt.Errorf("%s %s is listed twice", what, key(list[i]))
		}
	}
	return nil
}

// badParams names the parameters that are missing or out of bounds. It tries each one alone among the
// default values, because the ledger's error names the bound and not the key.
func badParams(p ledger.Params) error {
	var errs []error
	given := reflect.ValueOf(p)
	for i := range given.NumField() {
		if given.Field(i).Kind() != reflect.Uint64 || strings.HasSuffix(given.Type().Field(i).Name, "Quorum") { // A quorum is valid only with its guardians.
			continue
		}
		good := ledger.DefaultParams()
		at := reflect.ValueOf(&good).Elem().Field(i)
		usual := at.Uint()
		at.Set(given.Field(i))
		err := good.Validate()
		name, value := "Params."+given.Type().Field(i).Name, given.Field(i).Uint()
		switch u := units.Of(given.Type().Field(i).Name, "", ledger.Listing{}); {
		case err == nil:
		case value == 0:
			errs = append(errs, fmt.Errorf("%s is missing or 0; the usual value is %s", name, u.ShowUint(usual)))
		default:
			errs = append(errs, fmt.Errorf("%s: %s", name, units.Reword(err.Error(), ledger.Listing{})))
		}
	}
	return errors.Join(errs...)
}

// guardianKeys reads the public keys of guardians as people paste them, and sorts them.
func guardianKeys(texts []string) (keys []string, err error) {
	for i, text := range strings.Fields(strings.Join(texts, " ")) {
		key := strings.TrimPrefix(strings.ToLower(typed.Clean(text)), "0x")
		switch { // The key is not shown, because it could be a secret one.
		case address.CheckBondKey(key) != nil:
			return nil, fmt.Errorf(`key %d is invalid: expected the public key of 64 hex digits that "coffer guardian init" prints`, i+1)
		case slices.Contains(keys, key):
			return nil, fmt.Errorf("key %d is listed twice", i+1)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 || len(keys) > address.MaxGuardians {
		return nil, fmt.Errorf("expected 1 to %d keys, but found %d", address.MaxGuardians, len(keys))
	}
	slices.Sort(keys)
	return keys, nil
}

// placeholderToken matches the contract that a template leaves open on a test network.
var placeholderToken = regexp.MustCompile(`(?m)^Token = '<.*$`)

// ReadAnyGenesis reads a genesis in any form that coffer node genesis writes or accepts, and
// returns it with a name for the report. A template may still have its placeholders.
func ReadAnyGenesis(path string) (g ledger.Genesis, name string, err error) {
	if path == "" {
		g, err = MainNetworkModel()
		return g, "The model genesis", err
	}
	info, err := os.Stat(path)
	if err != nil {
		return g, "", fmt.Errorf("genesis: %w", err)
	}
	name = filepath.Base(path)
	if info.IsDir() {
		g, err = datadir.LoadGenesis(path)
		return g, name, err
	}
	var data []byte
	if info.Mode().IsRegular() { // A pipe can be read only once, so it must contain TOML.
		if data, err = userfile.Read(path, userfile.MaxSettings); err != nil {
			return g, "", fmt.Errorf("genesis: %w", err)
		}
	}
	const cborMapType = 5
	switch text, _ := typed.UTF8(data); {
	case len(data) > 0 && data[0]>>5 == cborMapType:
		if err = ledger.Unmarshal(data, &g); err != nil {
			err = fmt.Errorf("genesis: %s is damaged, or was written by a newer release: %w", path, err)
		}
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")):
		err = userfile.ReadJSON(path, userfile.MaxSettings, &g)
	default:
		g, err = readEntries(path, true, func(text []byte) ([]byte, error) {
			text = placeholderToken.ReplaceAll(text, []byte("Token = '0x1111111111111111111111111111111111111111'"))
			return inLedgerUnits(placeholderLine.ReplaceAll(text, nil))
		})
	}
	return g, name, err
}
