package api

import (
	"context"
	"net/http"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/danielgtaylor/huma/v2"
)

func (s *server) heartbeats(api huma.API) {
	huma.Register(api, huma.Operation{
		OperationID: "post-guardian-heartbeat", Method: http.MethodPost, Path: "/v1/guardians/heartbeats",
		Summary:      "Report that a guardian is watching",
		Description:  "The call waits until this node has applied the heartbeat. It also succeeds if the ledger already has a recent one.",
		MaxBodyBytes: maxBody, Errors: []int{400, 401, 403, 413, 503},
	}, s.postHeartbeat)
}

type heartbeatInput struct {
	Protocol string `header:"Coffer-Protocol" maxLength:"160" doc:"The newest protocol version that the guardian supports, a space, and the watcher key's signature of it in hex. Nodes vote for a version only when a quorum of guardians has reported it."`
	Body     client.Heartbeat
}

func (s *server) postHeartbeat(ctx context.Context, in *heartbeatInput) (*reply[client.HeartbeatReceipt], error) {
	b, v := in.Body, s.view()
	h := ledger.Heartbeat{
		Guardian: b.Guardian, Watcher: b.Watcher, Delegation: b.Delegation[:], Millis: b.Millis, SnapshotMillis: b.SnapshotMillis, Signature: b.Signature[:],
	}
	if err := h.Root.UnmarshalText([]byte(b.Root)); err != nil {
		return nil, s.problem(ledger.Malformed, "root: expected 64 hex digits")
	}
	if in.Protocol != "" && s.guardianReport != nil {
		s.guardianReport(v.State, h, in.Protocol)
	}
	code, err := s.relayHeartbeat(ctx, h)
	if err != nil {
		return nil, s.answer(err)
	}
	switch code {
	case ledger.OK, ledger.BadNonce, ledger.Limit: // The ledger has this heartbeat, or another recent one.
	case ledger.NotAllowed:
		return nil, s.rejection(code, "the key is not that of a current guardian")
	case ledger.BadSignature:
		return nil, s.rejection(code, "the guardian must sign the watcher key, and the watcher key must sign the heartbeat for this cluster")
	case ledger.Expired, ledger.ExpiryTooFar:
		return nil, s.rejection(ledger.NotAllowed, "the heartbeat's times do not match this node's ledger time: check your clock, or try another node")
	default:
		return nil, s.rejection(unavailable, "this node cannot relay a heartbeat at the moment (%s): try another node", code)
	}
	v = s.view()
	return &reply[client.HeartbeatReceipt]{client.HeartbeatReceipt{Meta: client.Meta{AsOf: v.Height}, GuardianSeen: v.guardianSeen(h.Guardian)}}, nil
}

// relayHeartbeat puts a heartbeat into the log if the ledger would accept it.
func (s *server) relayHeartbeat(ctx context.Context, h ledger.Heartbeat) (ledger.Code, error) {
	if code := s.view().CheckHeartbeat(h); code != ledger.OK {
		return code, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*postWait)
	defer cancel()
	return s.relayInTurn(ctx, func(ctx context.Context) (Outcome, error) {
		if code := s.view().CheckHeartbeat(h); code != ledger.OK {
			return Outcome{Code: code}, nil
		}
		return s.b.RelayHeartbeat(ctx, h)
	})
}

func (v view) guardianSeen(key string) client.GuardianSeen {
	seen, snapshot := v.GuardianSeen(key)
	return client.GuardianSeen{Key: key, Seen: atOrNil(seen), Snapshot: atOrNil(snapshot)}
}

// guardianWatch returns nil if there are no guardians.
func (v view) guardianWatch(keys []string, quorum uint64, watching bool) *client.GuardianWatch {
	if len(keys) == 0 {
		return nil
	}
	out := &client.GuardianWatch{Watching: watching, Quorum: quorum}
	for _, key := range keys {
		out.Guardians = append(out.Guardians, v.guardianSeen(key))
	}
	return out
}

// coverChange returns nil unless a proposal changes guardians or members, in a cluster with guardians or a cover limit.
func (v view) coverChange(p ledger.Proposal) *client.CoverChange {
	after, changes := v.TheftCoverAfter(p)
	params, _, _ := v.escrowParamsAfter(p.Changes) // The proposal may change the limit too.
	if !changes || len(v.Params.Guardians) == 0 && params.TheftCoverBps == 0 {
		return nil
	}
	return &client.CoverChange{NowBps: v.TheftCoverBps(), AfterBps: after, Suspends: after < params.TheftCoverBps}
}
