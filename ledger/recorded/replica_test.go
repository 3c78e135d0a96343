package recorded

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/chains/ethereum"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/chains/solana"
	"github.com/coffer-network/coffer/ledger"
)

// replica is a ledger whose planned transactions are built as a node builds them.
type replica struct{ s *ledger.State }

// nowhere is the adapters' URL. Build and Reads never contact a chain node.
const nowhere = "http://127.0.0.1:0"

func newReplica(genesis []byte) (*replica, error) {
	var g ledger.Genesis
	if err := ledger.Unmarshal(genesis, &g); err != nil {
		return nil, fmt.Errorf("genesis: %w", err)
	}
	s, err := ledger.NewState(g)
	return &replica{s}, err
}

// restored returns a replica that is loaded from a snapshot.
func restored(snapshot []byte) (*replica, error) {
	s, err := ledger.ReadState(bytes.NewReader(snapshot))
	return &replica{s}, err
}

// adapter returns a chain's adapter for the current listing, which votes can extend.
func (r *replica) adapter(name string) (chains.Chain, error) {
	c, _ := r.s.Chain(name)
	if ledger.IsEVM(name) {
		name = ledger.Ethereum
	} else if ledger.IsUTXO(name) {
		name = ledger.Bitcoin
	}
	switch name {
	case ledger.Bitcoin:
		return bitcoin.New(bitcoin.Config{Chain: c, URL: nowhere})
	case ledger.Ethereum:
		return ethereum.New(ethereum.Config{Chain: c, Assets: r.s.Assets, URL: nowhere})
	case ledger.Solana:
		return solana.New(solana.Config{Chain: c, Assets: r.s.Assets, URL: nowhere})
	case ledger.ICP:
		return icp.New(icp.Config{Chain: c, Assets: r.s.Assets, URL: nowhere})
	}
	return nil, fmt.Errorf("no adapter for chain %q", name)
}

func snapshot(s *ledger.State) []byte {
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		panic(err) // Writing to a buffer cannot fail.
	}
	return b.Bytes()
}

func hashOf(s *ledger.State) []byte {
	h := sha256.Sum256(snapshot(s))
	return h[:]
}

// step executes a log entry. It records the state's hash every stateEvery entries, and after the last one.
func (r *replica) step(command []byte, last bool) (Step, ledger.Result) {
	res := r.s.Execute(command)
	st := Step{Command: command, Answer: answer(res), Plans: r.plans()}
	if last || r.s.Height%stateEvery == 0 {
		st.State = hashOf(r.s)
	}
	return st, res
}

// answer returns the bytes whose hash is Header.Result.
func answer(res ledger.Result) []byte { return ledger.Marshal([]any{res.Code, res.Events}) }

// plans returns the attempts that the newest log entry planned, with their bytes and digests as a signing member
// derives them.
func (r *replica) plans() []Plan {
	var plans []Plan
	for id, planned := range r.s.Live.All() {
		b, _ := r.s.Batches.Get(id)
		a := b.Newest()
		if planned != r.s.Height || !b.MovesFunds() && b.Kind != ledger.BatchTest {
			continue
		}
		p := Plan{Batch: b.ID, Attempt: a.K}
		switch b.Kind {
		case ledger.BatchTest:
			p.Digests = [][]byte{slices.Clone(b.Digest[:])}
		case ledger.BatchEscrow:
			signing, err := r.s.VerifyEscrow(b.ID, a.K)
			p.Refused = err != nil
			for _, d := range signing.Digests {
				p.Digests = append(p.Digests, d[:])
			}
		default:
			r.build(&p, b.Chain, a)
		}
		plans = append(plans, p)
	}
	return plans
}

// build fills in the transaction of an attempt, if one can be built.
func (r *replica) build(p *Plan, chain string, a ledger.Attempt) {
	c, err := r.adapter(chain)
	if err != nil {
		panic(err) // the ledger lists only chains and assets that adapters accept
	}
	u, err := c.Build(a)
	if err != nil {
		return
	}
	p.Bytes = u.Bytes
	for _, in := range u.Inputs {
		p.Digests = append(p.Digests, slices.Clone(in.Signed()))
	}
	spends, pays, err := c.Reads(u)
	p.Refused = err != nil || r.s.VerifySpend(p.Batch, a.K, spends, pays) != nil
}
