package config

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/policy"
)

// Backups hold the accepted text, so an edit must not become that before a reload, or if the reload fails.
func TestOnlyAReloadChangesTheAcceptedText(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(datadir.SaveGenesis(c.Dir, g))
	must(c.Save())
	c, err := Load(c.Dir)
	must(err)
	n, err := NewLive(c, g, Users{Member: workertest.At(nil), LimitDisk: func(DiskLimits) {}})
	must(err)
	holds := func(s string) bool {
		text, _ := n.Accepted()
		return strings.Contains(string(text), s)
	}
	for amount, valid := range map[string]bool{"123456": true, "plenty": false} {
		c.Limits = []policy.Limit{{Asset: "btc", Single: amount}}
		must(c.Save())
		early := holds(amount)
		if _, err := n.Reload(t.Context()); early || (err == nil) != valid || holds(amount) != valid || !holds("[[chain]]") {
			t.Errorf("the limit %q is accepted before the reload: %v, and after it: %v (%v)", amount, early, holds(amount), err)
		}
	}
}

func TestDerivedTextLoadsAsTheRunningSettings(t *testing.T) {
	h := strings.Repeat("ab", 32)
	all := "name='x'\nlisten='/ip4/127.0.0.1/tcp/1'\napi=''\noperator='127.0.0.1:2'\noperator_hosts=['a']\nmetrics_token_file='~/t'\nproxies=['10.0.0.0/8']\napis=['https://a.example']\n" +
		"prices=['http://localhost:1/{asset}']\nscreen='http://127.0.0.1:3'\ncheckpoints=['5:" + h + "','6:" + h + ":2:" + h + "']\nhistory_mib=64\nsilence='1500ms'\nraft_millis=7\n" +
		"[[chain]]\nname='bitcoin'\nurl='http://127.0.0.1:4'\npassword=\"a'b\\\\\\\"\\n\u00a0\"\n[[limit]]\nasset='btc'\nday='1'\n[[strike]]\ncommand='1:2'\nsignatures=['a']\n" +
		"[[alerts]]\nkind='k'\nurl='u'\nsecret_file='s'\n[[contact]]\nname='Z\u00fc'\n[peers]\n" + h + "='x'\n[disk]\nlow_mib=3\nsync_p99='1s'\n[backup_to]\nfolder='/b'\nrecipients=['r']\njournal='/j'\n"
	for _, text := range []string{all, "listen='x'\n", "venues=[]\n"} {
		dir := t.TempDir()
		load := func(b []byte) Config {
			if err := os.WriteFile(dir+"/node.toml", b, 0o600); err != nil {
				t.Fatal(err)
			}
			c, err := Load(dir)
			if err != nil {
				t.Fatal(err)
			}
			return c
		}
		c := load([]byte(text))
		load([]byte("listen='edited'\n"))
		derived, err := textOf(c)
		if err != nil {
			t.Fatal(err)
		}
		got := load(derived)
		x, y := reflect.ValueOf(c), reflect.ValueOf(got)
		for i := range x.NumField() {
			a, b := x.Field(i), y.Field(i)
			empty := (a.Kind() == reflect.Slice || a.Kind() == reflect.Map) && a.Len()+b.Len() == 0
			if !empty && !reflect.DeepEqual(a.Interface(), b.Interface()) {
				t.Errorf("%s: %v became %v", x.Type().Field(i).Name, a, b)
			}
		}
	}
}
