package notify

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestHostedFullNotifierDisplacesTheLoanWithLeastAtStake(t *testing.T) {
	holding := func(supplied, owed string) *client.Account {
		return &client.Account{Health: client.Health{Positions: []client.Position{{Pool: "btc", Supplied: supplied, Owed: owed}}}}
	}
	empty, funded, indebted := &client.Account{Loan: &client.Loan{Phase: "WAITING"}}, holding("5", "0"), holding("5", "1")
	escrow := &client.Account{Escrow: &client.Escrow{Balance: "5"}}
	answers := map[string][]*client.Account{ // These come from the first nodes of three.
		"closed": {{}, {}}, "empty": {empty, empty}, "funded": {funded, funded}, "escrow": {escrow, escrow},
		"disputed": {empty, indebted, empty}, "one-answer": {empty}, "no-answer": nil,
	}
	for loans, want := range map[string]string{
		"closed empty":                  "closed",
		"empty closed":                  "closed",
		"funded escrow empty":           "empty",
		"empty funded":                  "empty",
		"disputed funded":               "funded",
		"disputed one-answer no-answer": "",
	} {
		h := newHost(t.Context(), HostConfig{Capacity: len(strings.Fields(loans))})
		for id := range strings.FieldsSeq(loans) {
			g := newScene(t).emptyGroup()
			g.Nodes = make([]*client.Client, len(g.tracker.nodes))
			g.watch(id)
			for i, a := range answers[id] {
				g.observe(g.tracker.nodes[i], id, 1, a, nil)
			}
			h.groups = append(h.groups, g)
		}
		if p, _ := h.place(recipient{byTelegram, chatA}, account, []report{{account: indebted}}); p.displaces != want {
			t.Errorf("among %q, %q is displaced, want %q", loans, p.displaces, want)
		}
	}
}
