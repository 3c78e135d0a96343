package signing

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/node/internal/adapters"
)

// slowEndpoint takes a second to answer, and has seen one resource consumed.
type slowEndpoint struct {
	adapters.Adapter
	consumed string
}

func (e slowEndpoint) Consumed(_ context.Context, resources []string) ([]string, error) {
	if time.Sleep(time.Second); slices.Contains(resources, e.consumed) {
		return []string{e.consumed}, nil
	}
	return nil, nil
}

// Other members have signed one payout, and only one of two honest endpoints has its block yet.
func TestAnotherJobsMinedPayoutFailsNoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		both := adapters.Several([]adapters.Adapter{slowEndpoint{consumed: "mined"}, slowEndpoint{}})
		own := []string{"own", "free"}
		if _, err := both.Consumed(t.Context(), own); err != nil {
			t.Fatal(err)
		}
		c := sharedChain{both, newSharedFence()}
		for _, other := range []string{"first", "mined"} {
			go func() { _, _ = c.Consumed(t.Context(), []string{other, "free"}) }()
			synctest.Wait()
		}
		if _, err := c.Consumed(t.Context(), own); err != nil {
			t.Errorf("the endpoints agree on all resources of this job: %v", err)
		}
	})
}
