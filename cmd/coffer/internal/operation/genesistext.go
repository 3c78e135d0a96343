package operation

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
	"github.com/pelletier/go-toml/v2/unstable"
)

// ReadGenesis reads a genesis from the TOML file that an operator edited. It applies the rules of the
// encoding itself, such as the order of lists.
func ReadGenesis(path string) (ledger.Genesis, error) { return readEntries(path, true, ratios) }

// readEntries is ReadGenesis for a file that, unless whole is set, has only some entries of the lists, as
// in a proposal to list a chain or an asset. edit rewrites the text before it is decoded.
func readEntries(path string, whole bool, edit func([]byte) ([]byte, error)) (ledger.Genesis, error) {
	var g ledger.Genesis
	if err := node.ReadTOML(path, &g, edit); err != nil {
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
		switch {
		case err == nil:
		case value == 0:
			errs = append(errs, fmt.Errorf("%s is missing or 0; the usual value is %d", name, usual))
		default:
			errs = append(errs, fmt.Errorf("%s = %d: %w", name, value, err))
		}
	}
	return errors.Join(errs...)
}

// ratioKeys are the keys whose numbers are basis points.
var ratioKeys = []string{
	"base", "opt", "s1", "s2", "rf", "ltv", "lt", "bonus", "liqfee", "caphourbps", "capdaybps",
	"deviationbps", "twapalertbps", "loanslippagebps", "freezedeficitbps", "insurancebps", "theftcoverbps", "losscoverbps",
	"floatdiscountbps", "escrowltv", "escrowlt", "escrowbonus", "escrowratebps", "escrowfixedratebps",
}

// isRatio reports whether a key is in basis points. It also accepts the names that votes use, such as
// cap_hour_bps.
func isRatio(key string) bool {
	return slices.Contains(ratioKeys, plainKey(key))
}

func plainKey(key string) string { return strings.ToLower(strings.ReplaceAll(key, "_", "")) }

// ratios rewrites the percentages in a TOML text as basis points, such as "75 %" as 7500.
func ratios(b []byte) ([]byte, error) {
	r := rewriter{text: b}
	var p unstable.Parser
	p.Reset(b)
	for p.NextExpression() {
		if err := r.walk(p.Expression()); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(r.open...); err != nil {
		return nil, err
	}
	return append(r.out, b[r.read:]...), nil // The decoder reports syntax errors more clearly.
}

// rewriter copies a text with some of its values changed.
type rewriter struct {
	text, out []byte
	read      int     // the number of bytes of text that have been copied to out
	open      []error // the placeholders that have not been filled in
}

func (r *rewriter) walk(n *unstable.Node) error {
	if n.Kind == unstable.InlineTable || n.Kind == unstable.Array {
		for c := n.Children(); c.Next(); {
			if err := r.walk(c.Node()); err != nil {
				return err
			}
		}
	}
	if n.Kind != unstable.KeyValue {
		return nil
	}
	key := ""
	for k := n.Key(); k.Next(); {
		key = string(k.Node().Data)
	}
	v := n.Value()
	from := int(v.Raw.Offset)
	at := func(err error) error {
		return fmt.Errorf("line %d (%s): %w", 1+bytes.Count(r.text[:from], []byte("\n")), key, err)
	}
	text := string(v.Data)
	if v.Kind == unstable.String && slices.Contains(templateKeys, strings.ToLower(key)) && strings.HasPrefix(text, "<") && strings.HasSuffix(text, ">") {
		r.open = append(r.open, at(errors.New("replace the placeholder "+typed.Printable(text))))
		return nil
	}
	parse := basisPoints
	if strings.EqualFold(key, "start") {
		parse = blockHeight
	} else if inDollars(key) {
		parse = wholeDollars
	} else if !isRatio(key) {
		parse = nil
	}
	if v.Kind != unstable.String || parse == nil {
		return r.walk(v)
	}
	points, err := parse(key, text)
	if err != nil {
		return at(err)
	}
	r.out = strconv.AppendUint(append(r.out, r.text[r.read:from]...), points, 10)
	r.read = from + int(v.Raw.Length)
	return nil
}

// templateKeys are the keys that have a placeholder in the template. The values of other keys are
// never shown, in case the file is not a genesis and contains a secret.
var templateKeys = []string{"id", "operator", "addr", "start", "token", "symbol"}

// groupedDigits matches a number as block explorers show it, such as 21,000,000.
var groupedDigits = regexp.MustCompile(`^[0-9]{1,3}([,.'\pZ][0-9]{3})+$`)

// blockHeight reads a height that was left in the quotes of its placeholder. It may be in hex, as
// Ethereum nodes report it.
func blockHeight(_, text string) (uint64, error) {
	digits, base := strings.ReplaceAll(typed.Clean(text), "_", ""), 10
	if rest, ok := strings.CutPrefix(digits, "0x"); ok {
		digits, base = rest, 16
	} else if groupedDigits.MatchString(digits) {
		digits = strings.Join(strings.FieldsFunc(digits, func(r rune) bool { return r < '0' || r > '9' }), "")
	}
	height, err := strconv.ParseUint(digits, base, 63)
	if err != nil {
		return 0, errors.New("expected a block height, such as 250000")
	}
	return height, nil
}

// basisPoints reads a percentage. A Bonus is stored with the principal, as 10500 for 5%, so "5%" and
// "105%" mean the same.
func basisPoints(key, text string) (uint64, error) {
	number, percent := strings.CutSuffix(typed.Clean(text), "%")
	units, err := typed.Amount(number, 2, "%")
	if !percent || err != nil {
		return 0, errors.New(`expected a percentage with at most two decimals, such as "75%", or basis points without quotes, such as 7500`)
	}
	n, err := strconv.ParseUint(units, 10, 64)
	if err != nil {
		return 0, errors.New("the percentage is too large")
	}
	const whole = 10_000
	if strings.HasSuffix(plainKey(key), "bonus") {
		switch {
		case n == whole:
			return 0, fmt.Errorf("%s is ambiguous: write 10000 for no bonus, or 20000 for a bonus of 100%%", typed.Shown(text))
		case n < whole:
			n += whole
		}
	}
	return n, nil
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
		g, err = node.LoadGenesis(path)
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
			return ratios(placeholderLine.ReplaceAll(text, nil))
		})
	}
	return g, name, err
}
