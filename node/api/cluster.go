package api

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/signers"
	"github.com/danielgtaylor/huma/v2"
)

func (s *server) cluster(api huma.API) {
	route(s, api, "get-cluster", "/v1/cluster", "Get the cluster's identity, master keys and summary", s.clusterInfo)
	route(s, api, "get-genesis", "/v1/genesis", "Get the genesis and the peer addresses of the current members", s.genesis)
	route(s, api, "get-keys", "/v1/keys", "List the master keys of every key generation, with the members' signatures", s.keyNotices)
	route(s, api, "get-members", "/v1/members", "List the members of the current epoch", s.memberList)
	s.chainRoute(api)
	route(s, api, "get-sessions", "/v1/sessions", "List this node's active signing sessions", s.sessionList)
	route(s, api, "get-certificate", "/v1/certificates/{index}", "Get the newest certificate at or above a log index", s.certificate)
	route(s, api, "get-status", "/v1/status", "Get this node's public status", s.status)
}

func (s *server) chainRoute(api huma.API) {
	route(s, api, "get-chains", "/v1/chains", "List the chains with their attested state and this node's view of them", s.chainList)
}

func (s *server) clusterInfo(_ context.Context, v view, _ *ReadInput) (*client.Cluster, error) {
	e, st := v.Epoch(), s.b.Status()
	return &client.Cluster{
		Cluster: v.ClusterName(), Genesis: v.State.Cluster.String(), Name: v.Genesis.Name, Brand: v.Genesis.Brand,
		Version: v.Version, Keys: v.keys(), Epoch: e.Number, N: e.N(), M: e.M, F: e.F, Q: e.Q(), FactQuorum: e.FactQuorum,
		Members: v.members(st), Chains: v.chains(st, nil), Wallets: append([]string{}, v.Wallets...), Schemes: v.schemes(), LedgerTime: v.now(), LogIndex: v.Height, Head: v.Head.String(),
		CatchingUp: v.Catching, Lag: v.lag(st), Halted: v.stopped(), Paused: v.paused(), BorrowOff: v.BorrowOff,
		ExpireAfter: atOrNil(v.VoidUntil(false)), ExpireAfterSeveral: atOrNil(v.VoidUntil(true)), Escrows: v.offeredEscrows(),
		SigningDelayedSince: st.SigningDelayedSince, MaxExpirySeconds: v.Params.ExpirySeconds, MaxMultisigExpirySeconds: multisigExpirySeconds,
	}, nil
}

// multisigExpirySeconds is the ledger's fixed limit on the lifetime of a multisig wallet's request.
const multisigExpirySeconds = 24 * 60 * 60

// lag is how many agreed commands this node has yet to carry out.
func (v view) lag(st NodeStatus) uint64 { return max(st.Commit, v.Height) - v.Height }

// stopped is why nothing is paid; empty: nothing halts all payouts.
func (v view) stopped() string {
	if v.OutflowsHalt != "" {
		return worded(v.OutflowsHalt)
	}
	return v.QuenchWaits()
}

// schemes are those that some wallet may sign by today.
func (v view) schemes() []string {
	chains := slices.Clone(v.Wallets)
	for _, c := range v.Chains {
		if !address.ChainOf(c.Name).NoSigners {
			chains = append(chains, c.CAIP2)
		}
	}
	return slices.DeleteFunc(address.Schemes(), func(scheme string) bool {
		return !slices.ContainsFunc(chains, func(caip2 string) bool {
			namespace, _, _ := strings.Cut(caip2, ":")
			return v.TakesScheme(scheme, namespace)
		})
	})
}

func (v view) members(st NodeStatus) []client.Member {
	out, able := []client.Member{}, v.signers(st)
	for _, m := range v.Epoch().Members {
		seat, _ := v.Seats.Get(m.ID.String())
		c := client.Member{
			ID: m.ID.String(), Name: m.Name, Operator: m.Operator, LastHeard: atOrNil(seat.Heard),
			Present: signers.Present(v.State, st.Gone, m.ID), Heights: []client.Height{}, Connection: st.Connections[m.ID], Obstacles: able.Of(m.ID),
		}
		if heard := st.Heard[m.ID].UTC(); heard.After(at(seat.Heard)) {
			c.LastHeard = &heard
		}
		for _, h := range seat.Heights {
			c.Heights = append(c.Heights, client.Height{Chain: h.Chain, Height: h.Height, Hash: h.Hash})
		}
		if b, ok := v.Blamed.Get(m.ID.String()); ok {
			c.Blamed = &client.Blamed{
				Proofs: b.Count, Check: b.Newest.Check, Round: b.Newest.Round, Batch: b.Newest.Batch, Session: b.Newest.Session.String(),
				Evidence: b.Newest.Evidence.String(), At: at(b.Millis), LastUntil: atOrNil(v.LastUntil(m.ID)),
			}
		}
		out = append(out, c)
	}
	return out
}

func (s *server) memberList(_ context.Context, v view, _ *ReadInput) (*client.Members, error) {
	return &client.Members{Epoch: v.Epoch().Number, Members: v.members(s.b.Status()), Contacts: s.contacts}, nil
}

// floatTargets returns the configured amount of each float on a chain, by vault role.
func floatTargets(c ledger.ChainParam, vaults []client.Address) map[string]string {
	out := map[string]string{}
	for _, a := range vaults {
		hasFloat := address.FamilyOf(c.Name).Float || a.Role == address.RolePool
		if hasFloat && !c.Float.IsZero() {
			out[a.Role] = c.Float.String()
		}
	}
	return out
}

// reportsTaproot is the field taproot of a chain. Released clients take it for Bitcoin's on whichever chain they find
// it, and would then derive Bitcoin addresses that nobody watches. So a recent chain has it only if the others do.
func (v view) reportsTaproot(c ledger.ChainParam) bool {
	return c.Taproot && !slices.ContainsFunc(v.Chains, func(other ledger.ChainParam) bool {
		return ledger.IsUTXO(other.Name) && !isRecentChain(other.Name) && !other.Taproot
	})
}

func (v view) chains(st NodeStatus, local []client.LocalChain) []client.Chain {
	out, able := []client.Chain{}, v.signers(st)
	for _, c := range v.Chains {
		tip, _ := v.Tips.Get(c.Name)
		x := client.Chain{
			Name: c.Name, CAIP2: c.CAIP2, Height: tip.Height, Reached: atOrNil(tip.Millis), Final: c.Final, Vaults: v.vaults(c.Name), Taproot: v.reportsTaproot(c),
			Kind: c.Kind, Title: address.NetworkTitle(c.Name, c.CAIP2), Stalled: v.Stalled(c.Name), TokenReturns: v.returnsTokens(c),
		}
		if r, ok := v.Rates.Get(c.Name); ok && r.Millis != 0 {
			x.Rate, x.Tip, x.RateAge = r.Rate, r.Tip, new(v.age(r.Millis))
		}
		if v.Epoch().Number > 0 {
			x.SpareSigners = new(able.SpareOn(c.Name))
		}
		x.FloatTargets = floatTargets(c, x.Vaults)
		for _, a := range x.Vaults {
			f, ok := v.Senders.Get(a.Address)
			if ok && f.Booked {
				if x.Floats == nil {
					x.Floats = map[string]string{}
				}
				x.Floats[a.Role] = f.Float.String()
			}
			if address.FamilyOf(c.Name).Float && !f.Booked && !c.Float.IsZero() {
				if x.Needs == nil {
					x.Needs = map[string]string{}
				}
				x.Needs[a.Role] = c.Float.String()
			}
		}
		if v.Two.Booked && slices.Contains(address.ChainOf(c.Name).Vaults, address.RolePool) {
			x.Floats = map[string]string{address.RolePool: strconv.FormatUint(v.Two.Float, 10)}
		}
		for _, l := range local {
			if l.Name == c.Name {
				l.Name, l.Read = "", l.Read.UTC() // it stands beside its chain
				x.Local = &l
			}
		}
		out = append(out, x)
	}
	return furtherLast(out, func(c client.Chain) string { return c.Name })
}

func (s *server) chainList(_ context.Context, v view, _ *ReadInput) (*client.Chains, error) {
	st := s.b.Status()
	return &client.Chains{Chains: v.chains(st, st.Chains)}, nil
}

func (s *server) sessionList(context.Context, view, *ReadInput) (*client.Sessions, error) {
	return &client.Sessions{Sessions: s.running(0)}, nil
}

type certificateInput struct {
	ReadInput
	Index uint64 `path:"index" doc:"The log index."`
}

func (s *server) certificate(_ context.Context, v view, in *certificateInput) (*client.Certificate, error) {
	c, headers, ok := s.b.Certificate(in.Index)
	if !ok {
		return nil, s.problem(unknownCertificate, strconv.FormatUint(in.Index, 10))
	}
	out := &client.Certificate{
		Height: c.Approval.Height, Head: c.Approval.Head.String(), Epoch: c.Approval.Epoch,
		Certificate: hexOf(ledger.Marshal(c)), Signers: []string{}, Headers: []string{},
	}
	for _, sig := range c.Signatures {
		out.Signers = append(out.Signers, v.name(sig.Member))
	}
	for _, h := range headers {
		out.Headers = append(out.Headers, hexOf(ledger.Marshal(h)))
	}
	return out, nil
}

func (s *server) status(_ context.Context, v view, _ *ReadInput) (*client.Status, error) {
	return new(s.statusOf(v)), nil
}

// drillEvery is how often a drill is due, ms (spec: committee §11).
const drillEvery = 30 * 86_400_000

func (s *server) statusOf(v view) client.Status {
	st, e := s.b.Status(), v.Epoch()
	out := client.Status{
		Name: st.Name, Member: st.Member.String(), Version: st.Version, Role: st.Role, Leader: st.Leader,
		Applied: v.Height, Lag: v.lag(st), Ready: len(st.NotReady) == 0, NotReady: st.NotReady,
		Cluster: v.ClusterName(), Checkpoint: st.Checkpoint, Epoch: e.Number, N: e.N(), M: e.M, F: e.F,
		LedgerTime: v.now(), Now: st.Now.UTC(), CatchingUp: v.Catching, Halted: v.stopped(), Paused: v.paused(),
		Members: v.members(st), Chains: v.chains(st, st.Chains), Prices: map[string]*client.Price{}, Open: map[string]uint64{},
		OpenSince: map[string]time.Time{}, Caps: v.capsLeft(), Custody: v.custody(), BorrowOff: v.BorrowOff,
		Seats: v.seating(), Changes: v.pendingChanges(), Next: v.nextEpoch(st), Dropped: v.droppedEpoch(), Rules: v.rules(st), Needs: v.needs(st),
		Rotation: v.rotation(), Escrows: v.offeredEscrows(), Local: st.LocalStatus,
	}
	out.Local.Sessions, out.Local.Started, out.Local.Keys = len(s.b.Sessions()), st.Started.UTC(), list(st.Keys)
	out.Pin, out.Proposals = st.Pin, v.pendingProposals(st.Member)
	if since, ok := v.Drilled(); since != 0 {
		out.DrillDue = atOrNil(since + drillEvery)
		if ok {
			out.Drilled = atOrNil(since)
		}
	}
	out.MaySpare = v.signers(st).Spare()
	for _, a := range v.Assets {
		out.Prices[a.ID] = v.price(a.ID)
	}
	oldest := uint64(0)
	for _, o := range v.openOutflows() {
		state := o.State.String()
		out.Open[state]++
		if t, ok := out.OpenSince[state]; !ok || at(o.Created).Before(t) {
			out.OpenSince[state] = at(o.Created)
		}
		if oldest == 0 || o.Created < oldest {
			oldest = o.Created
		}
	}
	out.Oldest = atOrNil(oldest)
	return out
}

// custody is what is known of each asset's solvency.
func (v view) custody() []client.Custody {
	out := []client.Custody{}
	for _, a := range v.Assets {
		row, _ := v.Solvency.Get(a.ID)
		b := row.Newest
		out = append(out, client.Custody{
			Asset: a.ID, Height: b.Height, Counted: atOrNil(b.Asked), Amount: b.Amount.String(), Leaving: b.Leaving.String(), Books: b.Books.String(),
			MustHold: b.Required().String(),
			Nobodys:  row.Unattributed.String(), AtGas: row.AtGas.String(), Missing: b.Missing().String(), Good: atOrNil(row.Good), Halted: v.haltCauses(a),
		})
	}
	return out
}

// haltCauses returns the causes of an asset's own halt and of its chain's. A fork often leads to both.
func (v view) haltCauses(a ledger.AssetParam) string {
	first, chain := v.HaltCause(a.ID), v.HaltOfChain(a.Chain)
	if chain == "" || chain == first {
		return worded(first)
	}
	return worded(first) + "; its chain is also halted: " + worded(chain)
}

// halted is why nothing of an asset leaves, for want of coins or for everything's sake.
func (v view) halted(asset string) string {
	if v.OutflowsHalt != "" {
		return worded(v.OutflowsHalt)
	}
	return worded(v.HaltOf(asset))
}

func (v view) capsLeft() []client.CapLeft {
	out := []client.CapLeft{}
	for _, a := range v.Assets {
		hour, day := v.Capacities(a.ID)
		b, _ := v.Buckets.Get(a.ID)
		for _, x := range []struct {
			window          string
			capacity, drawn fixed.Int
		}{{"hour", hour, b.Hour.Amount}, {"day", day, b.Day.Amount}} {
			if !x.capacity.IsZero() {
				out = append(out, client.CapLeft{
					Asset: a.ID, Window: x.window, Capacity: x.capacity.String(),
					Left: minus(x.capacity, minus(x.drawn, b.Surplus.Total())).String(), RecentInflow: unlessZero(minus(b.Surplus.Total(), x.drawn)),
				})
			}
		}
	}
	return out
}

func (s *server) nodeDetail(_ context.Context, v view, _ *ReadInput) (*client.NodeDetail, error) {
	return &client.NodeDetail{Status: s.statusOf(v), Operator: s.b.Status().Operator}, nil
}

const pathHealthz, pathReadyz = "/healthz", "/readyz"

// probes answer load balancers: healthz that the process answers, readyz that
// it should get traffic.
func (s *server) probes(api huma.API) {
	route(s, api, "healthz", pathHealthz, "Check that the process is alive", func(context.Context, view, *ReadInput) (*client.Probe, error) {
		return &client.Probe{OK: true}, nil
	})
	route(s, api, "readyz", pathReadyz, "Check that the node is ready for traffic", func(context.Context, view, *ReadInput) (*client.Probe, error) {
		if why := s.b.Status().NotReady; len(why) > 0 {
			p := s.problem(overloaded, why[0])
			p.Detail = "not ready: " + why[0]
			return nil, p
		}
		return &client.Probe{OK: true}, nil
	})
}

func (s *server) keyNotices(_ context.Context, v view, _ *ReadInput) (*client.KeyNotices, error) {
	out := &client.KeyNotices{Notices: []client.KeyNotice{}}
	for generation := uint64(1); generation <= v.KeyGeneration(); generation++ {
		n, ok := v.KeyNotice(generation)
		if !ok {
			break
		}
		shown := client.KeyNotice{
			Generation: generation, ECDSA: hexOf(n.ECDSA[:]), Ed25519: hexOf(n.Ed25519[:]),
			Fingerprint: ledger.Hash(n.Fingerprint()).String(), Signatures: []client.KeySignature{},
		}
		for _, signed := range v.KeyNoticeSignatures(generation) {
			shown.Signatures = append(shown.Signatures, client.KeySignature{Member: signed.Member.String(), Signature: hexOf(signed.Sig[:])})
		}
		out.Notices = append(out.Notices, shown)
	}
	return out, nil
}

func (v view) rules(st NodeStatus) client.Rules {
	out := client.Rules{InForce: v.Version, Votes: append([]client.RulesVote{}, st.RulesVotes...), Programs: append([]client.Program{}, st.Programs...)}
	for i, p := range st.Programs {
		if i == 0 || p.Rules < out.Ready {
			out.Ready = p.Rules
		}
	}
	if w := v.NewRules; w != nil {
		out.Decided = &client.NewRules{Version: w.To, Text: w.Text, From: at(w.Due)}
	}
	out.Waiting, out.Expected = st.UpgradeWaiting, st.UpgradeExpected
	for _, after := range v.PoolsAfterUpgrade() {
		pool, _ := v.Pools.Get(after.Asset)
		now := pool.Param
		out.RateChanges = append(out.RateChanges, client.RateChange{Pool: after.Asset, FromBps: now.Base + now.S1 + now.S2, ToBps: after.Base + after.S1 + after.S2})
	}
	return out
}

func (c control) voteRules(ctx context.Context, in *struct{ Body client.RulesWord }) (*reply[client.Rules], error) {
	if err := c.node.VoteRules(ctx, in.Body); err != nil {
		return nil, c.problem(ledger.NotAllowed, err.Error())
	}
	out := view{c.b.View()}.rules(c.b.Status())
	return &reply[client.Rules]{out}, nil
}
