package reseed

import (
	"errors"
	"io"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
)

// replica is a ledger into which package consensus can replay a log.
type replica struct{ state *ledger.State }

func (*replica) Check([]byte) (bool, error) {
	return false, errors.New("a replay accepts no new log entries")
}

func (r *replica) Apply(entries [][]byte) (results []consensus.Result, _ error) {
	for _, entry := range entries {
		result := r.state.Execute(entry)
		results = append(results, consensus.Result{Header: result.Header, Code: result.Code})
	}
	return results, nil
}

func (r *replica) View() consensus.View {
	s := r.state
	return consensus.View{Height: s.Height, Head: s.Head, Epoch: s.Epoch(), Rules: s.Needs()}
}

func (r *replica) Snapshot() (consensus.Snapshot, error) { return r.state.Frozen(), nil }

func (r *replica) Decode(from io.Reader) (consensus.Body, error) {
	s, err := ledger.ReadState(from)
	return decoded{r, s}, err
}

// decoded is the state of a snapshot, before the replica adopts it.
type decoded struct {
	replica *replica
	state   *ledger.State
}

func (d decoded) Height() uint64    { return d.state.Height }
func (d decoded) Head() ledger.Hash { return d.state.Head }
func (d decoded) Adopt()            { d.replica.state = d.state }

func (d decoded) Epochs() ([]ledger.Epoch, []ledger.Certificate) {
	return d.state.Epochs, d.state.Flips
}
