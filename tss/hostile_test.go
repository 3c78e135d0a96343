package tss_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// One party of three sends signed messages of every type with boundary values, at any point of a
// session. The first honest party to finish has a signature or a Blame, never a panic, and no
// honest party is ever accused.
func TestHostileMessagesAccuseOnlyTheirSender(t *testing.T) {
	tss.Long(t)
	net, nodes, ids := eddsaCluster(t, 3, patient)
	type injection struct {
		before, to int
		name       string
		round      uint8
		payload    []byte // nil for the last frame of the session
	}
	var (
		mu      sync.Mutex
		r       tss.Request
		planned []injection
		sent    int
	)
	net.Filter = func(_, _ tss.PartyID, frame []byte) []byte {
		mu.Lock()
		defer mu.Unlock()
		if tss.SessionOf(cluster, frame) != r.Session {
			return nil
		}
		for _, in := range planned {
			if in.before != sent {
				continue
			}
			if in.payload == nil {
				in.payload = frame
			}
			_ = nodes[in.to].Signer.Receive(ids[2], tss.SealAs(tsstest.Identity(2), r, in.name, ids[in.to], in.round, in.payload))
		}
		sent++
		return frame
	}
	injections := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) injection {
		in := injection{
			before: rapid.IntRange(0, 11).Draw(t, "before"), to: rapid.IntRange(0, 1).Draw(t, "to"),
			name:  rapid.OneOf(rapid.SampledFrom([]string{"join", "echo", "proof", "F1", "F2"}), rapid.SampledFrom(tss.MessageNames())).Draw(t, "name"),
			round: rapid.SampledFrom([]uint8{0, 1, 2, 3, 255}).Draw(t, "round"),
		}
		if size := rapid.SampledFrom([]int{-1, 0, 1, 32, 64, 96, 97, 24 << 10}).Draw(t, "size"); size >= 0 {
			in.payload = bytes.Repeat([]byte{rapid.SampledFrom([]byte{0, 1, 0xff}).Draw(t, "fill")}, size)
		}
		return in
	}), 1, 4)
	rapid.Check(t, func(t *rapid.T) {
		drawn := injections.Draw(t, "injections")
		mu.Lock()
		next := signRequest(eddsaKey, []byte("m"), ids...)
		next.Kind, next.Batch = tss.Frost, r.Batch+1
		next.Session = tss.SessionName(next)
		r, planned, sent = next, drawn, 0
		mu.Unlock()
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		errs := make([]error, len(nodes))
		var wg sync.WaitGroup
		for i, n := range nodes {
			wg.Go(func() {
				if _, errs[i] = n.Signer.Sign(ctx, next); errs[i] != nil {
					cancel()
				}
			})
		}
		wg.Wait()
		for _, err := range errs[:2] {
			var b *tss.Blame
			switch {
			case err == nil, errors.Is(err, context.Canceled):
			case !errors.As(err, &b):
				t.Fatalf("an error that names nobody: %v", err)
			case b.Proven && !slices.Equal(b.Culprits, ids[2:]):
				t.Fatalf("an honest party is accused: %v", err)
			}
		}
	})
}

// A party cannot have broadcasts sent to it again and again, or fill the room for another's proofs.
func TestEchoesAndProofsAreLimitedForEachParty(t *testing.T) {
	net, nodes, ids := eddsaCluster(t, 3, patient)
	r := signRequest(eddsaKey, []byte("m"), ids...)
	joining := make(chan struct{})
	joined := sync.OnceFunc(func() { close(joining) })
	net.Filter = func(_, _ tss.PartyID, frame []byte) []byte { joined(); return frame }
	background.Go(t, func(ctx context.Context) { _, _ = nodes[0].Signer.Sign(ctx, r) })
	<-joining
	for name, want := range map[string]int{"echo": 1, "proof": 42} {
		for _, from := range []int{2, 1} {
			taken := 0
			for range 200 {
				if nodes[0].Signer.Receive(ids[from], tss.SealAs(tsstest.Identity(from), r, name, ids[0], 1, nil)) == nil {
					taken++
				}
			}
			if taken != want {
				t.Errorf("%d messages %q of party %d were taken, want %d", taken, name, from, want)
			}
		}
	}
}
