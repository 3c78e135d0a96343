package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// An honest node cannot become a traitor by a file, a copied flag, or on a network where coins have a value.
func TestNobodyIsATraitorByAccident(t *testing.T) {
	test := ledger.Genesis{Name: "t", Chains: []ledger.ChainParam{{Name: "btc", CAIP2: worthless[0]}, {Name: "eth", CAIP2: worthless[1]}}}
	earnest := test
	earnest.Chains = []ledger.ChainParam{{Name: "btc", CAIP2: "bip122:000000000019d6689c085ae165831e93"}, {Name: "eth", CAIP2: worthless[1]}}
	own, other := test.Hash(), earnest.Hash()
	liar := struct{ Traitor }{}
	if tr, err := TraitorOf((Config{Traitor: liar}), test); tr != nil || err != nil {
		t.Errorf("unasked: %v, %v", tr, err)
	}
	if tr, err := TraitorOf((Config{TraitorOf: own.String(), Traitor: liar}), test); tr == nil || err != nil {
		t.Errorf("of the test network: %v, %v", tr, err)
	}
	if tr, err := TraitorOf((Config{TraitorOf: own.String()}), test); tr != nil || !errors.Is(err, errNoTraitor) {
		t.Errorf("with nobody to speak for it: %v, %v", tr, err)
	}
	for name, c := range map[string]struct {
		of string
		g  ledger.Genesis
	}{
		"another cluster":  {other.String(), test},
		"a word":           {"yes", test},
		"the main network": {other.String(), earnest},
	} {
		if tr, err := TraitorOf((Config{TraitorOf: c.of, Traitor: liar}), c.g); tr != nil || !errors.Is(err, errNoTraitor) {
			t.Errorf("%s: %v, %v", name, tr, err)
		}
	}
	dir := t.TempDir()
	for _, key := range []string{"traitor_of", "TraitorOf", "traitorof", "traitor", "Traitor"} {
		if err := os.WriteFile(filepath.Join(dir, "node.toml"), []byte(key+" = \""+own.String()+"\"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := Load(dir); err == nil || !strings.Contains(err.Error(), "unknown key") || c.TraitorOf != "" || c.Traitor != nil {
			t.Errorf("%s in node.toml: %v", key, err)
		}
	}
}
