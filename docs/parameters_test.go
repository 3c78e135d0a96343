package docs

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestEveryPermanentParameterHasAReason(t *testing.T) {
	page, err := os.ReadFile("operate/economics.md")
	if err != nil {
		t.Fatal(err)
	}
	_, reasons, _ := strings.Cut(string(page), "## Permanent parameters")
	params, pool := new(ledger.Params), new(ledger.PoolParam)
	votable := map[any]bool{}
	for _, v := range append(params.Settings(), pool.Settings()...) {
		votable[v.To], votable[strings.ReplaceAll(v.Name, "_", "")] = true, true // A setting with a default is known by its name.
	}
	// Each fee limit is permanent on one chain, so all fields of a chain must be there.
	for _, entry := range []any{params, pool, new(ledger.ChainParam), new(ledger.AssetParam)} {
		for field, value := range reflect.ValueOf(entry).Elem().Fields() {
			if !votable[value.Addr().Interface()] && !votable[strings.ToLower(field.Name)] && !strings.Contains(reasons, "`"+field.Name+"`") {
				t.Errorf("no vote changes %s of %T, and the manual does not say why", field.Name, entry)
			}
		}
	}
}
