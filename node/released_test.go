package node

import (
	"testing"

	"github.com/coffer-network/coffer/node/released"
)

// The metrics, control interfaces and files that operators rely on remain compatible.
func TestReleased(t *testing.T) {
	if testing.Short() {
		t.Skip("compares tables, a minute under the race detector")
	}
	f, own := released.Facts{}, released.Load(t, "node node/internal/signing")
	for name, labels := range exported() {
		f.Add("metrics", name, labels...)
	}
	if err := own.Keys(f, "operator in GET /v1/node", "node/api", "NodeStatus.Operator"); err != nil {
		t.Error(err)
	}
	type read struct {
		in                      *released.Source
		subject, name, encoding string
	}
	alerts, venues, screening := released.Load(t, "node/alert"), released.Load(t, "node/venues"), released.Load(t, "node/internal/policy")
	for _, x := range []read{
		{alerts, "webhook", "Alert", "json"},
		{screening, "question to the screening service", "screened", "json"},
		{screening, "answer of the screening service", "query.a", "json"},
		{venues, "answer of a price server", "server.a", "json"},
	} {
		if err := x.in.Type(f, x.subject, x.name, x.encoding); err != nil {
			t.Error(err)
		}
	}
	roles, err := own.Words("node/api", "NodeStatus.Role")
	if err != nil || len(roles) == 0 {
		t.Errorf("roles %v (%v)", roles, err)
	}
	for _, role := range roles {
		f.Add("role of a node", role)
	}
	for _, kind := range alerts.Constants() {
		f.Add("kind of an alert", kind)
	}
	released.Check(t, "operator", f)

	f = released.Facts{}
	for _, x := range []read{
		{own, "node.toml", "Config", "toml"},
		{released.Load(t, "ledger"), "genesis.toml", "Genesis", "toml"},
	} {
		if err := x.in.Type(f, x.subject, x.name, x.encoding); err != nil {
			t.Error(err)
		}
	}
	released.Check(t, "files", f)
}
