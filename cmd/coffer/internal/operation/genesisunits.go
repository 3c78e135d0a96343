package operation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/pelletier/go-toml/v2/unstable"
)

// inLedgerUnits rewrites the values in a genesis file that have a unit as the ledger's numbers, such as '75%' as 7500.
// It leaves syntax errors to the decoder, which explains them better.
func inLedgerUnits(text []byte) ([]byte, error) {
	values, syntaxErr := scanValues(text)
	at := func(offset int, key string, err error) error {
		return fmt.Errorf("line %d (%s): %w", 1+bytes.Count(text[:offset], []byte("\n")), key, err)
	}
	listing := assetsOf(values)
	var out []byte
	var open []error // the placeholders that have not been filled in
	copied := 0
	for _, v := range values {
		if v.isPlaceholder() {
			open = append(open, at(v.from, v.key, errors.New("replace the placeholder "+typed.Printable(v.text))))
			continue
		}
		digits, err := v.read(listing)
		switch {
		case err != nil && (syntaxErr != nil || open != nil): // Either may hide the asset of an amount.
			digits = "0"
		case err != nil:
			return nil, at(v.from, v.key, err)
		case digits == "":
			continue
		}
		out, copied = append(append(out, text[copied:v.from]...), digits...), v.to
	}
	if n := len(values); n > 0 && syntaxErr != nil {
		if v := values[n-1]; v.kind != unstable.String && unquotedUnit.Match(text[v.to:]) && v.unit(listing).Kind > units.Height {
			return nil, at(v.from, v.key, errors.New("write a value that has a unit in quotes, such as '24h' or '5 BTC'"))
		}
	}
	if err := errors.Join(open...); err != nil {
		return nil, err
	}
	return append(out, text[copied:]...), nil
}

// unquotedUnit matches what follows the number in 24h or 5 BTC.
var unquotedUnit = regexp.MustCompile(`^[ \t]*[A-Za-z]`)

// tomlValue is a string or a number in a genesis file.
type tomlValue struct {
	key, text string
	kind      unstable.Kind
	from, to  int               // its offsets in the file, including any quotes
	table     map[string]string // the values of its table, by their keys in lowercase
}

// scanValues returns the strings and numbers that precede the first syntax error, and that error.
func scanValues(text []byte) (values []tomlValue, err error) {
	var walk func(n *unstable.Node, table map[string]string)
	walk = func(n *unstable.Node, table map[string]string) {
		if n.Kind == unstable.InlineTable {
			table = map[string]string{}
		}
		if n.Kind != unstable.KeyValue {
			for c := n.Children(); c.Next(); {
				walk(c.Node(), table)
			}
			return
		}
		key, v := "", n.Value()
		for k := n.Key(); k.Next(); {
			key = string(k.Node().Data)
		}
		if v.Kind != unstable.String && v.Kind != unstable.Integer && v.Kind != unstable.Float {
			walk(v, table)
			return
		}
		table[strings.ToLower(key)] = string(v.Data)
		values = append(values, tomlValue{key, string(v.Data), v.Kind, int(v.Raw.Offset), int(v.Raw.Offset + v.Raw.Length), table})
	}
	var p unstable.Parser
	p.Reset(text)
	for table := map[string]string{}; p.NextExpression(); {
		if p.Expression().Kind != unstable.KeyValue { // a table's header
			table = map[string]string{}
		}
		walk(p.Expression(), table)
	}
	return values, p.Error()
}

// assetsOf returns the assets of a file, with the fields on which units depend.
func assetsOf(values []tomlValue) (l ledger.Listing) {
	for _, v := range values {
		if decimals, err := strconv.ParseUint(v.text, 0, 8); err == nil && strings.EqualFold(v.key, "decimals") {
			t := v.table
			l.Assets = append(l.Assets, ledger.AssetParam{ID: t["id"], Symbol: t["symbol"], Decimals: uint8(decimals), Chain: t["chain"], Token: t["token"]})
		}
	}
	return l
}

// templateKeys are the keys that have a placeholder in the template. The values of other keys are
// never shown as placeholders, in case the file is not a genesis and contains a secret.
var templateKeys = []string{"id", "operator", "addr", "start", "token", "symbol"}

func (v tomlValue) isPlaceholder() bool {
	return slices.Contains(templateKeys, strings.ToLower(v.key)) && strings.HasPrefix(v.text, "<") && strings.HasSuffix(v.text, ">")
}

func (v tomlValue) unit(l ledger.Listing) units.Unit {
	return units.Of(v.key, cmp.Or(v.table["asset"], v.table["id"], v.table["name"]), l) // of a pool, an asset or a chain
}

// read returns the value in the ledger's unit, or "" if the decoder should get it as it is.
func (v tomlValue) read(l ledger.Listing) (string, error) {
	switch u := v.unit(l); {
	case u.Kind == units.HealthFactor:
		return u.Read(v.text)
	case u.Kind <= units.Count || v.kind == unstable.Integer || u.Kind == units.Amount && units.IsBare(v.text):
		return "", nil
	case u.Kind == units.Height && v.kind == unstable.Float:
		return "", nil
	default:
		return u.Parse(v.text)
	}
}
