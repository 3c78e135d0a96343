package malice

import (
	"context"
	"math"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/background"
)

// Every second response has a boundary term, for each kind of request; the others are raft's own.
func TestRogueForgesEverySecondResponse(t *testing.T) {
	var network Network
	peer, log := network.Seat("peer"), NewLog()
	const own = 5
	if err := log.SetUint64([]byte("CurrentTerm"), own); err != nil {
		t.Fatal(err)
	}
	r := NewRogue(network.Seat("rogue").Transport, "rogue-0", log, nil)
	defer r.Close()
	r.ForgeResponses(func() {})
	background.Go(t, func(ctx context.Context) {
		for {
			select {
			case rpc := <-r.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Term: own}, nil)
			case <-ctx.Done():
				return
			}
		}
	})
	entries := func() (uint64, error) {
		var resp raft.AppendEntriesResponse
		err := peer.AppendEntries("", "rogue", &raft.AppendEntriesRequest{}, &resp)
		return resp.Term, err
	}
	for name, ask := range map[string]func() (uint64, error){
		"entries": entries,
		"vote": func() (uint64, error) {
			var resp raft.RequestVoteResponse
			err := peer.RequestVote("", "rogue", &raft.RequestVoteRequest{}, &resp)
			return resp.Term, err
		},
		"pre-vote": func() (uint64, error) {
			var resp raft.RequestPreVoteResponse
			err := peer.RequestPreVote("", "rogue", &raft.RequestPreVoteRequest{}, &resp)
			return resp.Term, err
		},
	} {
		var terms []uint64
		for range BoundaryTerms(own) {
			forged, err := ask()
			if honest, err1 := entries(); err != nil || err1 != nil || honest != own {
				t.Fatalf("%s: %v; then term %d, %v", name, err, honest, err1)
			}
			terms = append(terms, forged)
		}
		if !slices.Equal(terms, BoundaryTerms(own)) || terms[0] != math.MaxUint64 {
			t.Errorf("%s: terms %v", name, terms)
		}
	}
}
