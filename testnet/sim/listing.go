package sim

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// additions returns the proposals that list what full has and genesis lacks, chains first.
func additions(genesis, full ledger.Genesis) (ps []ledger.Proposal) {
	for _, c := range full.Chains {
		if _, ok := genesis.Listing().Chain(c.Name); !ok {
			ps = append(ps, ledger.Proposal{Kind: ledger.ProposeChain, Add: &ledger.Addition{Chain: &c}})
		}
	}
	for i, a := range full.Assets {
		if _, ok := genesis.Listing().Asset(a.ID); !ok {
			ps = append(ps, ledger.Proposal{Kind: ledger.ProposeAsset, Add: &ledger.Addition{Asset: &a, Pool: &full.Pools[i]}})
		}
	}
	return ps
}

// voteToList proposes or supports the run's additions once there are accounts, so that these
// need addresses on the new chains.
func (m *member) voteToList() (said []plan.Statement) {
	if m.s.rest || len(m.s.additions) == 0 || !m.seated() || m.state.Accounts.Len() < clientCount/2 || !m.s.chance(20) {
		return nil
	}
	for i, p := range m.s.additions {
		p.Text = fmt.Sprint("addition ", i)
		if m.state.MayAdd(*p.Add) == nil && !m.supports(p) {
			said = append(said, plan.Statement{Kind: ledger.KindVote, Body: ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p}})
		}
	}
	return said
}

func (m *member) supports(p ledger.Proposal) bool {
	b, _ := m.state.Ballots.Get(p.Hash().String())
	return slices.Contains(b.Yes, m.id)
}

// listed reports whether the cluster has the pool yet.
func listed(v *ledger.State, pool string) bool {
	_, ok := v.Pools.Get(pool)
	return ok
}
