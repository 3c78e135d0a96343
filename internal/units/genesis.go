package units

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Setting is one number in a genesis.
type Setting struct {
	Owner     string // such as "pool btc", or empty for a setting of the whole cluster
	Name      string // the key in a genesis file
	Value     string // in the ledger's spelling
	Unit      Unit
	Permanent bool // No vote can change it.
}

// Settings returns the numbers in the parameters, chains, assets and pools of g.
func Settings(g ledger.Genesis) (all []Setting) {
	add := func(what, owner string, entry any, votable []string) {
		for field, value := range reflect.ValueOf(entry).Fields() {
			value = reflect.Indirect(value) // A nil pointer selects a default.
			if define, ok := table[field.Name]; ok && value.IsValid() {
				all = append(all, Setting{
					Owner: what + owner, Name: field.Name, Value: fmt.Sprint(value.Interface()), Unit: define(owner, g.Listing()),
					Permanent: !slices.ContainsFunc(votable, func(name string) bool { return sameName(field.Name, name) }),
				})
			}
		}
	}
	add("", "", g.Params, names(g.Params.Settings()))
	for _, c := range g.Chains {
		add("chain ", c.Name, c, names(new(c.FeeLimits()).Settings()))
	}
	for _, a := range g.Assets {
		add("asset ", a.ID, a, nil)
	}
	for _, p := range g.Pools {
		add("pool ", p.Asset, p, names(p.Settings()))
	}
	return all
}

// param is the form of the ledger's votable parameters, whose type it does not export.
type param = struct {
	Name string
	To   any
}

func names[P ~param](params []P) (all []string) {
	for _, p := range params {
		all = append(all, param(p).Name)
	}
	return all
}
