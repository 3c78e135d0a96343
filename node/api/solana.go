package api

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/admission"
)

// Each call of a Solana route is one request to an endpoint that the operator may pay for. A route
// adds at most 8,760 calls a day to the 49,000 that a node makes at rest. Each route has its own
// allowance, so that pages that refresh a balance cannot keep anyone from sending.
const (
	solanaCallSeconds, solanaBurst             = 10, 120 // all callers together
	solanaCallerCallSeconds, solanaCallerBurst = 30, 10  // one address
)

// solanaRoute is the allowance of one route.
type solanaRoute struct {
	*server
	all, byCaller *buckets
}

func (s *server) solanaWallets(api huma.API) {
	limited := func() solanaRoute {
		return solanaRoute{s, newBuckets(1.0/solanaCallSeconds, solanaBurst), newBuckets(1.0/solanaCallerCallSeconds, solanaCallerBurst)}
	}
	route(s, api, "get-solana-blockhash", "/v1/solana/blockhash", "Get a recent Solana blockhash for a wallet's transaction", limited().blockhash)
	route(s, api, "get-solana-balances", "/v1/solana/balances/{address}", "Get the on-chain balances of a Solana address", limited().balances)
}

func (r solanaRoute) blockhash(ctx context.Context, _ view, _ *ReadInput) (*client.SolanaBlockhash, error) {
	out := &client.SolanaBlockhash{}
	err := r.askEndpoint(ctx, func(ctx context.Context) (err error) {
		out.Blockhash, err = r.b.SolanaBlockhash(ctx)
		return err
	})
	return out, err
}

type solanaBalancesInput struct {
	ReadInput
	Address string `path:"address" maxLength:"44" doc:"A Solana address in Base58."`
}

func (r solanaRoute) balances(ctx context.Context, _ view, in *solanaBalancesInput) (*client.SolanaBalances, error) {
	if _, err := address.ParseSolana(in.Address); err != nil {
		return nil, r.problem(ledger.Malformed, "address: expected a Solana address in Base58")
	}
	out := &client.SolanaBalances{Balances: []client.SolanaBalance{}}
	err := r.askEndpoint(ctx, func(ctx context.Context) error {
		held, err := r.b.SolanaBalances(ctx, in.Address)
		for _, asset := range slices.Sorted(maps.Keys(held)) {
			out.Balances = append(out.Balances, client.SolanaBalance{Asset: asset, Amount: strconv.FormatUint(held[asset], 10)})
		}
		return err
	})
	return out, err
}

// askEndpoint runs ask within the route's allowance. The endpoint's error is not passed on,
// because it may name the operator's provider.
func (r solanaRoute) askEndpoint(ctx context.Context, ask func(context.Context) error) error {
	if who := admission.Caller(ctx); who != "" {
		// The caller's own limit comes first, so that its refused calls do not use up the total.
		if after, ok := r.byCaller.take(who, time.Now()); !ok {
			return r.tooMany("1 call to the Solana endpoint per "+strconv.Itoa(solanaCallerCallSeconds)+" seconds per IP address", after)
		}
		if after, ok := r.all.take("", time.Now()); !ok {
			return r.shed("1 call to the Solana endpoint per "+strconv.Itoa(solanaCallSeconds)+" seconds", after)
		}
	}
	defer admission.Idle(ctx)()
	ctx, cancel := context.WithTimeout(ctx, postWait)
	defer cancel()
	if ask(ctx) != nil {
		p := r.problem(unavailable, "")
		p.Detail = "this node cannot read the Solana chain at the moment: try another node"
		return p
	}
	return nil
}
