package api

import (
	"context"
	"slices"

	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// This file submits an operator's vote, and reports what became of it.

func (c control) vote(ctx context.Context, in *struct{ Body client.Vote }) (*said, error) {
	before := view{c.b.View()}
	v, err := c.readVote(before, in.Body)
	if err != nil {
		return nil, err
	}
	b, _ := before.Ballots.Get(v.Hash.String())
	subject := b.Proposal
	if v.Proposal != nil {
		subject = *v.Proposal
		if same, ok := before.BallotFor(subject); ok && subject.WellFormed() {
			subject = same.Proposal
		} else if b.Passed != 0 && subject.Mergeable() {
			return nil, c.problem(ledger.NotAllowed, "this proposal has passed, and is partly complete or overtaken by a later one: give another reason to propose it again")
		}
	}
	if err := c.ready(ctx, v); err != nil {
		return nil, c.problem(ledger.NotAllowed, err.Error())
	}
	out, err := c.say(ctx, ledger.KindVote, v, v.Hash.String())
	if err != nil {
		return nil, err
	}
	after := view{c.b.View()}
	if p, o := after.outcome(subject, before.Millis); o != nil {
		o.Merged, o.Overlaps = in.Body.Proposal != nil && p.Text != in.Body.Proposal.Text, after.overlaps(p)
		if v.Yes && p.Kind == ledger.ProposeSet {
			o.Preview, _ = before.previewOfChanges(p) // There is none if a value has been reached since the proposal was made.
		}
		out.Body.Hash, out.Body.Outcome = p.Hash().String(), o
	}
	return out, nil
}

// readVote converts a vote to the ledger's form.
func (c control) readVote(now view, in client.Vote) (ledger.Vote, error) {
	v := ledger.Vote{Yes: in.Yes}
	if (in.Proposal != nil) == (in.Hash != "") {
		return v, c.problem(ledger.Malformed, "expected either a proposal or a hash")
	}
	if in.Proposal == nil {
		if err := v.Hash.UnmarshalText([]byte(in.Hash)); err != nil {
			return v, c.problem(ledger.Malformed, "hash: "+err.Error())
		}
		return v, nil
	}
	p, why := c.proposal(*in.Proposal)
	if why == "" && !v.Yes {
		why = "a new proposal must be submitted with a yes vote"
	}
	if why != "" {
		return v, c.problem(ledger.Malformed, why)
	}
	err := now.readValues(p.Changes)
	if err == nil {
		err = now.mayPropose(p)
	}
	if err != nil {
		problem := c.problem(ledger.BadParam, "")
		problem.Detail = units.Reword(err.Error(), now.listing())
		return v, problem
	}
	v.Hash, v.Proposal = p.Hash(), &p
	return v, nil
}

// outcome reports the state of a proposal after a vote that was cast at ledger time since. If the
// proposal is not found, the ledger has merged it with one that another member made at the same moment.
func (v view) outcome(p ledger.Proposal, since uint64) (ledger.Proposal, *client.VoteOutcome) {
	hash := p.Hash()
	for _, matches := range []func(ledger.Proposal) bool{func(x ledger.Proposal) bool { return x.Hash() == hash }, p.SameEffect} {
		for key, b := range v.Ballots.All() {
			if matches(b.Proposal) {
				return b.Proposal, &client.VoteOutcome{Ballot: new(v.ballot(key, b))}
			}
		}
		for _, d := range slices.Backward(v.Decided) {
			if d.Millis >= since && matches(d.Proposal) {
				return d.Proposal, &client.VoteOutcome{Decided: new(v.decided(d)), Quorum: v.decidingVotes(d)}
			}
		}
	}
	return p, nil
}

// decidingVotes returns the quorum that has just ended a proposal, or 0 if none did.
func (v view) decidingVotes(d ledger.Decided) int {
	switch d.How {
	case ledger.DecidedDone, ledger.DecidedRefused:
		return v.Terms(d.Proposal).Quorum
	case ledger.DecidedCancelled:
		return v.Epoch().Q()
	}
	return 0
}

// overlaps returns the hashes of the other pending proposals that have the same effect as p, or set one of its parameters.
func (v view) overlaps(p ledger.Proposal) (hashes []string) {
	own := p.Hash().String()
	for other, b := range v.Ballots.All() {
		if other != own && (b.Proposal.SameEffect(p) || slices.ContainsFunc(p.Changes, b.Sets)) {
			hashes = append(hashes, other)
		}
	}
	return hashes
}

// whyRejected explains the ledger's rejection of a vote, or returns "" if its code says enough.
func (v view) whyRejected(vote ledger.Vote) string {
	if vote.Proposal != nil {
		return v.whyNot(*vote.Proposal)
	}
	if _, pending := v.Ballots.Get(vote.Hash.String()); pending {
		return ""
	}
	for _, d := range slices.Backward(v.Decided) {
		if d.Proposal.Hash() == vote.Hash {
			return "the proposal has already ended as " + d.How
		}
	}
	return "no pending proposal has this hash"
}

func (c control) previewChanges(_ context.Context, in *struct{ Body client.Changes }) (*reply[client.ChangesPreview], error) {
	now := view{c.b.View()}
	v, err := c.readVote(now, client.Vote{Yes: true, Proposal: &client.Proposal{Kind: "set", Text: "preview", Changes: in.Body.Changes}})
	if err != nil {
		return nil, err
	}
	p := *v.Proposal
	if !p.WellFormed() {
		return nil, c.problem(ledger.Malformed, "expected at least one parameter, and each only once")
	}
	out, code := now.previewOfChanges(p)
	if code != ledger.OK {
		return nil, c.problem(code, now.whyNot(p))
	}
	return &reply[client.ChangesPreview]{*out}, nil
}

func (v view) previewOfChanges(p ledger.Proposal) (*client.ChangesPreview, ledger.Code) {
	impact, code := v.ImpactOf(p.Changes)
	if code != ledger.OK {
		return nil, code
	}
	terms := v.Terms(p)
	out := &client.ChangesPreview{
		Changes: v.proposal(p).Changes, Effects: v.effects(p), Needs: terms.Quorum, DelaySeconds: terms.DelayMillis / 1000,
		Unhealthy: impact.Unhealthy, Unpriced: impact.Unpriced, TheftCover: v.coverChange(p),
	}
	out.SetAsOf(v.Height)
	return out, ledger.OK
}
