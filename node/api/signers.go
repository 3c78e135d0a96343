package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/signers"
)

func (v view) signers(st NodeStatus) signers.Assessment {
	return signers.Assess(v.State, st.Gone, st.Obstacles)
}

// signerWaits names the members that cannot sign on a chain. If they stop its payouts, the first wait says so.
func (v view) signerWaits(st NodeStatus, chain string) (waits []client.Waiting, stopped bool) {
	a := v.signers(st)
	if spare := a.SpareOn(chain); spare < 0 {
		stopped = true
		waits = append(waits, client.Waiting{What: "signers", Have: "too few members can sign", Need: fmt.Sprintf("%d more", -spare)})
	}
	for _, m := range v.Epoch().Members {
		for _, o := range a.Of(m.ID) {
			if seat, _ := v.Seats.Get(m.ID.String()); o.Cause == signers.Offline {
				waits = append(waits, client.Waiting{What: "clock of a signer", Peer: m.Name, Since: atOrNil(seat.Heard)})
			} else if signers.Prevents(o, chain) {
				waits = append(waits, client.Waiting{What: "signer", Peer: m.Name, Have: o.Text})
			}
		}
	}
	return waits, stopped
}

// resharingBlockers says which members keep the next epoch from being prepared, and why.
func (v view) resharingBlockers(st NodeStatus) string {
	var all []string
	a := v.signers(st)
	for _, m := range v.Next.Epoch.Members {
		if i := slices.IndexFunc(a.Of(m.ID), signers.BlocksResharing); i >= 0 {
			all = append(all, fmt.Sprintf("%s (%s)", m.Name, a.Of(m.ID)[i].Text))
		}
	}
	return strings.Join(all, ", ")
}
