package api

import (
	"cmp"
	"context"
	"iter"
	"regexp"
	"strconv"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// Forms of the IDs that serve as cursors.
var (
	numberForm   = regexp.MustCompile(`^[0-9]{1,20}$`)
	inflowForm   = regexp.MustCompile(`^([a-z0-9-]+:)?(0x)?[0-9a-f]{64}[:@][0-9]+$`)
	activityForm = regexp.MustCompile(`^(inflow:([a-z0-9-]+:)?(0x)?[0-9a-f]{64}[:@][0-9]+|[a-z-]+:[0-9a-f]+)$`)
)

// depositsOf lists an account's deposits. It scans those in the state, which are the open ones and
// those of the last day. An index of them by account would be in every snapshot for this one question.
func (r records) depositsOf(ctx context.Context, account ledger.AccountID) (listing[ledger.Inflow], error) {
	l := listing[ledger.Inflow]{
		sources: []source[ledger.Inflow]{func(newest, oldest uint64) iter.Seq2[ledger.Inflow, error] {
			return r.archived.Deposits(account, newest, oldest)
		}},
		find: func(id string) (ledger.Inflow, bool, error) {
			in, ok, err := r.deposit(id)
			return in, ok && in.Account == account, err
		},
		form:    inflowForm,
		id:      func(in ledger.Inflow) string { return in.ID },
		millis:  func(in ledger.Inflow) uint64 { return in.Millis },
		compare: func(a, b ledger.Inflow) int { return cmp.Or(cmp.Compare(b.Millis, a.Millis), cmp.Compare(a.ID, b.ID)) },
	}
	err := scan(ctx, r.Inflows.All(), func(in ledger.Inflow) {
		if in.Account == account {
			l.kept = append(l.kept, in)
		}
	})
	return l, err
}

// payoutsOf is like depositsOf, for payouts. Their IDs rise with the time of their creation.
func (r records) payoutsOf(ctx context.Context, account ledger.AccountID) (listing[ledger.Outflow], error) {
	l := listing[ledger.Outflow]{
		sources: []source[ledger.Outflow]{func(newest, oldest uint64) iter.Seq2[ledger.Outflow, error] {
			return r.archived.Payouts(account, newest, oldest)
		}, func(newest, oldest uint64) iter.Seq2[ledger.Outflow, error] {
			return r.archived.Returns(account, newest, oldest)
		}},
		find: func(id string) (ledger.Outflow, bool, error) {
			n, err := strconv.ParseUint(id, 10, 64)
			if err != nil || strconv.FormatUint(n, 10) != id {
				return ledger.Outflow{}, false, nil
			}
			o, ok, err := r.payout(n)
			return o, ok && ownerOf(o) == account, err
		},
		form:    numberForm,
		id:      func(o ledger.Outflow) string { return strconv.FormatUint(o.ID, 10) },
		millis:  func(o ledger.Outflow) uint64 { return o.Created },
		compare: func(a, b ledger.Outflow) int { return cmp.Compare(b.ID, a.ID) },
	}
	err := scan(ctx, r.Outflows.All(), func(o ledger.Outflow) {
		if ownerOf(o) == account {
			l.kept = append(l.kept, o)
		}
	})
	return l, err
}

func (s *server) inflows(ctx context.Context, _ view, in *pageInput) (*client.Inflows, error) {
	v, seen := s.withSightings(in.ID)
	if _, err := s.find(v, in.ID); err != nil {
		return nil, err
	}
	list, err := s.records(v).depositsOf(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	page, next, err := list.page(ctx, s, v, in)
	if err != nil {
		return nil, err
	}
	out := &client.Inflows{Inflows: []client.Inflow{}, Next: next}
	out.SetAsOf(v.Height)
	for _, f := range page {
		out.Inflows = append(out.Inflows, v.inflow(f, seen...))
	}
	if in.Cursor == "" {
		for _, x := range seen {
			out.Local = append(out.Local, v.sighting(x))
		}
	}
	return out, nil
}

func (s *server) accountOutflows(ctx context.Context, v view, in *pageInput) (*client.Outflows, error) {
	if _, err := s.find(v, in.ID); err != nil {
		return nil, err
	}
	r := s.records(v)
	list, err := r.payoutsOf(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	page, next, err := list.page(ctx, s, v, in)
	if err != nil {
		return nil, err
	}
	out := &client.Outflows{Outflows: []client.Outflow{}, Next: next}
	for _, o := range page {
		shown, err := r.shown(o)
		if err != nil {
			return nil, err
		}
		out.Outflows = append(out.Outflows, shown)
	}
	return out, nil
}
