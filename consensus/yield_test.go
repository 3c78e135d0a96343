package consensus

import (
	"math/rand/v2"
	"testing"
)

// historyNode is a head in a model of all histories that a lying leader presents.
type historyNode struct {
	parent *historyNode
	height int
}

func (n *historyNode) holds(other *historyNode) bool {
	for n.height > other.height {
		n = n.parent
	}
	return n == other
}

// splits plays a random game. Leaders show honest members any history at any time, by log or by a snapshot whose
// headers begin above their approval, and f Byzantine members sign everything. An approval is released if yields
// accepts a certificate on the member's current chain. It reports whether two certificates conflicted.
func splits(r *rand.Rand, n, f int, yields func(certificate, promise *historyNode) bool) bool {
	q := (n+f)/2 + 1
	genesis := &historyNode{}
	heads := []*historyNode{genesis}
	chain, promise := make([]*historyNode, n-f), make([]*historyNode, n-f)
	for i := range chain {
		chain[i], promise[i] = genesis, genesis
	}
	approved := map[*historyNode]map[int]bool{}
	var certified []*historyNode
	for range 60 {
		i := r.IntN(n - f)
		switch r.IntN(4) {
		case 0:
			heads = append(heads, &historyNode{heads[r.IntN(len(heads))], 0})
			last := heads[len(heads)-1]
			last.height = last.parent.height + 1
		case 1:
			chain[i] = heads[r.IntN(len(heads))]
		default:
			at := chain[i]
			if !at.holds(promise[i]) {
				for _, c := range certified {
					if at.holds(c) && yields(c, promise[i]) {
						promise[i] = c
					}
				}
			}
			if !at.holds(promise[i]) {
				continue
			}
			promise[i] = at
			if approved[at] == nil {
				approved[at] = map[int]bool{}
			}
			if approved[at][i] = true; len(approved[at]) != q-f {
				continue
			}
			for _, c := range certified {
				if !at.holds(c) && !c.holds(at) {
					return true
				}
			}
			certified = append(certified, at)
		}
	}
	return false
}

// If only a certificate above it releases a pruned or contradicted approval, two histories are never certified. They
// would be if a certificate at or below its height, or none, were enough.
func TestPromisesGiveWayToCertificatesAlone(t *testing.T) {
	above := func(c, p *historyNode) bool { return c.height > p.height }
	any := func(c, p *historyNode) bool { return true }
	r := rand.New(rand.NewPCG(14, 1))
	split := 0
	for range 10_000 {
		for _, row := range [][2]int{{4, 1}, {5, 1}, {7, 2}} {
			if splits(r, row[0], row[1], above) {
				t.Fatalf("%d members, %d traitors: two histories certified", row[0], row[1])
			}
		}
		if splits(r, 4, 1, any) {
			split++
		}
	}
	if split == 0 {
		t.Error("a promise that gives way to any certificate does no harm: the model shows nothing")
	}
}
