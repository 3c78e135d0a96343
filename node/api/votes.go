package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/danielgtaylor/huma/v2"
)

func (s *server) votes(api huma.API) {
	route(s, api, "get-votes", "/v1/votes", "List proposals with their votes, timing and effects, and the current parameters", s.voteList)
}

func (s *server) voteList(_ context.Context, v view, _ *ReadInput) (*client.Votes, error) {
	out := &client.Votes{ParamsVersion: v.ParamsVersion, Proposals: []client.Ballot{}, Decided: []client.Decided{}, Settings: []client.Setting{}}
	for key, b := range v.Ballots.All() {
		out.Proposals = append(out.Proposals, v.ballot(key, b))
	}
	slices.SortStableFunc(out.Proposals, func(a, b client.Ballot) int { return a.Opened.Compare(b.Opened) })
	for _, d := range v.Decided {
		out.Decided = append(out.Decided, v.decided(d))
	}
	for _, p := range v.Settings() {
		shown := v.unitOf(ledger.Change{Pool: p.Pool, Name: p.Name}).Show(p.Value)
		out.Settings = append(out.Settings, client.Setting{Pool: p.Pool, Name: p.Name, Value: p.Value})
		out.SettingsShown = append(out.SettingsShown, shown)
	}
	out.Paused = v.paused()
	return out, nil
}

func (v view) decided(d ledger.Decided) client.Decided {
	out := client.Decided{
		Hash: d.Proposal.Hash().String(), Proposal: v.proposal(d.Proposal), By: v.name(d.By), Time: at(d.Millis), State: d.How,
	}
	if d.Code != ledger.OK {
		out.Code = string(d.Code)
	}
	return out
}

// pendingProposals summarizes the ballots for the status of a member's node.
func (v view) pendingProposals(m ledger.MemberID) (all []client.PendingProposal) {
	for key, b := range v.Ballots.All() {
		p := client.PendingProposal{Hash: key, Needs: v.Terms(b.Proposal).Quorum, Effective: atOrNil(b.Due), AwaitsVote: v.AwaitsVote(b, m)}
		p.Yes, p.No = v.CountedVotes(b)
		if effects := v.remainingEffects(b); len(effects) > 1 {
			p.Summary = effects[0] + ", and more"
		} else {
			p.Summary = strings.Join(effects, "")
		}
		all = append(all, p)
	}
	return all
}

// remainingEffects leaves out the changes of a ballot that are complete or superseded.
func (v view) remainingEffects(b ledger.Ballot) []string {
	b.Proposal.Changes = b.Left
	return v.effects(b.Proposal)
}

// paused is who pauses all outflows now.
func (v view) paused() *client.Paused {
	by, until, paused := v.PausedBy()
	if !paused {
		return nil
	}
	return &client.Paused{By: v.name(by), Until: at(until)}
}

func (v view) ballot(key string, b ledger.Ballot) client.Ballot {
	t := v.Terms(b.Proposal)
	out := client.Ballot{
		Hash: key, Proposal: v.proposal(b.Proposal), By: v.name(b.By), Opened: at(b.Opened), State: "open",
		Yes: v.names(b.Yes), No: v.names(b.No), Needs: t.Quorum, DelaySeconds: t.DelayMillis / 1000,
		Effects: v.remainingEffects(b), Expires: atOrNil(v.BallotExpires(b)), ObjectedBps: v.ObjectedBps(b),
	}
	remaining := b.Proposal
	remaining.Changes = b.Left
	out.TheftCover = v.coverChange(remaining)
	out.Tally = &client.Tally{Twice: t.Twice}
	out.Tally.Yes, out.Tally.No = v.CountedVotes(b)
	out.Tally.ToCancel = v.Epoch().Q()
	if v.Vetoable(b) {
		out.ObjectUntil = atOrNil(b.Passed + b.Delay/2)
	}
	switch {
	case b.Stepping:
		out.State = "stepping"
	case b.Passed != 0:
		out.State = "waiting"
	case b.First != 0:
		out.State = "first passed"
		out.SecondFrom = atOrNil(b.First + v.Params.SocialiseSeconds*1000)
	}
	if b.Passed != 0 {
		out.Effective, out.Expires = atOrNil(b.Due), nil
	}
	return out
}

// Words of kinds and flags, in JSON and on the command line.
var (
	proposalWords = map[ledger.ProposalKind]string{
		ledger.ProposeSet: "set", ledger.ProposeStop: "stop", ledger.ProposeLift: "lift",
		ledger.ProposeSocialise: "socialise", ledger.ProposeResume: "resume", ledger.ProposeWaive: "waive",
		ledger.ProposeLeaveHold: "leave-hold", ledger.ProposeCancel: "cancel", ledger.ProposeTopUp: "top-up",
		ledger.ProposeGasFloat: "gas-float", ledger.ProposeBTCFloat: "btc-float", ledger.ProposeBook: "book", ledger.ProposeAbandon: "abandon",
		ledger.ProposeDebit: "debit",
		ledger.ProposeAdmit: "admit", ledger.ProposeReplace: "replace", ledger.ProposeEvict: "evict",
		ledger.ProposeRefresh: "refresh", ledger.ProposeAbort: "abort", ledger.ProposeRollback: "rollback", ledger.ProposeRekey: "rekey",
		ledger.ProposeChain: "chain", ledger.ProposeAsset: "asset", ledger.ProposeSettle: "settle", ledger.ProposeTreasury: "treasury",
	}
	flagWords = map[ledger.Flag]string{
		ledger.FlagPaused: "paused", ledger.FlagFrozen: "frozen", ledger.FlagBorrowOff: "borrow-off", ledger.FlagHalt: "halt",
		ledger.FlagWithdrawOff: "withdraw-off",
	}
)

func wordOf[K comparable](words map[K]string, word string) (key K, ok bool) {
	for k, w := range words {
		if w == word {
			return k, true
		}
	}
	return key, false
}

func (v view) proposal(p ledger.Proposal) client.Proposal {
	out := client.Proposal{Kind: proposalWords[p.Kind], Text: p.Text, Pool: p.Pool, Flag: flagWords[p.Flag], Halt: worded(p.Halt)}
	if p.Kind == ledger.ProposeWaive {
		out.Halt = v.charged(p.Halt)
	}
	for _, c := range p.Changes {
		out.Changes = append(out.Changes, client.Setting{Pool: c.Pool, Name: c.Name, Value: c.Value})
	}
	if a := p.Act; a != nil {
		out.Batch, out.Outflow, out.Outcome, out.Body, out.TxID, out.Height = a.Batch, a.Outflow, a.Outcome, a.Body, a.TxID, a.Height
		out.Fee, out.Amount, out.Coin, out.Address = unlessZero(a.Fee), unlessZero(a.Amount), a.Coin, a.Address
		out.Asset, out.Account = a.Asset, a.Account
	}
	if p.Seats != nil {
		out.Seats = v.seatsSaid(*p.Seats)
	}
	if p.Add != nil {
		out.Add = additionSaid(*p.Add)
	}
	out.Settle = settlementShown(p.Settle)
	for _, g := range p.Grants {
		out.Grants = append(out.Grants, client.Grant{Account: g.Account, Amount: g.Amount.String()})
	}
	return out
}

func unlessZero(v fixed.Int) string {
	if v.IsZero() {
		return ""
	}
	return v.String()
}

// act reads what a proposal about outflows says; nil for the other kinds. False:
// an amount that is no number.
func act(kind ledger.ProposalKind, p client.Proposal) (*ledger.OutflowAct, bool) {
	a := &ledger.OutflowAct{
		Batch: p.Batch, Outflow: p.Outflow, Outcome: p.Outcome, Body: p.Body, TxID: p.TxID, Height: p.Height, Coin: p.Coin, Address: p.Address, Asset: p.Asset,
		Account: p.Account,
	}
	for _, x := range []struct {
		text string
		to   *fixed.Int
	}{{p.Fee, &a.Fee}, {p.Amount, &a.Amount}} {
		if x.text == "" {
			continue
		}
		n, err := fixed.Parse(x.text)
		if err != nil {
			return nil, false
		}
		*x.to = n
	}
	if kind < ledger.ProposeLeaveHold || kind >= ledger.ProposeChain {
		return nil, *a == ledger.OutflowAct{}
	}
	return a, true
}

// effects says what a proposal changes, old → new as of now.
func (v view) effects(p ledger.Proposal) []string {
	if recordsLostPayout(p) {
		return []string{v.lostPayoutEffect(p)}
	}
	where := "all pools"
	if p.Pool != "" {
		where = "pool " + p.Pool
	}
	if chain := v.ChainLiftedBy(p); chain != "" {
		where = "chain " + chain
	}
	switch p.Kind {
	case ledger.ProposeStop:
		return []string{fmt.Sprintf("%s: %s off → on", where, flagWords[p.Flag])}
	case ledger.ProposeLift:
		return []string{fmt.Sprintf("%s: %s on → off", where, flagWords[p.Flag])}
	case ledger.ProposeSocialise:
		pool, _ := v.Pools.Get(p.Pool)
		return []string{fmt.Sprintf("%s: deficit %s → 0; the pool's depositors bear the loss", where, v.coins(p.Pool, pool.Deficit))}
	case ledger.ProposeSettle:
		return []string{settlementEffect(*p.Settle)}
	case ledger.ProposeTreasury:
		return v.treasuryEffects(p)
	case ledger.ProposeAbandon:
		return []string{"the disaster recovery stops waiting for the retired vault " + p.Act.Address + "; lost payouts can still spend its present and future balance"}
	case ledger.ProposeResume:
		return []string{"payouts: paused → resumed"}
	case ledger.ProposeWaive:
		return []string{"the penalty against " + v.charged(p.Halt) + " is waived"}
	case ledger.ProposeLeaveHold, ledger.ProposeCancel, ledger.ProposeTopUp, ledger.ProposeGasFloat, ledger.ProposeBTCFloat, ledger.ProposeBook:
		return []string{v.actEffect(p)}
	}
	if p.Seats != nil {
		return v.seatsEffects(p)
	}
	if p.Add != nil {
		return additionEffects(*p.Add)
	}
	out := []string{}
	now := v.Settings()
	for _, c := range p.Changes {
		old := ""
		if i := slices.IndexFunc(now, func(s ledger.Setting) bool { return s.Pool == c.Pool && s.Name == c.Name }); i >= 0 {
			old = now[i].Value
		}
		of := "cluster"
		if c.OfChain() {
			of = "chain " + c.Pool
		} else if c.Pool != "" {
			of = "pool " + c.Pool
		}
		out = append(out, fmt.Sprintf("%s: %s %s → %s", of, c.Name, v.unitOf(c).Show(old), v.unitOf(c).Show(c.Value)))
	}
	return slices.Concat(out, v.escrowEffects(p.Changes), v.custodianEffects(p.Changes))
}

// actEffect is what a proposal about outflows or coins does, in a line.
func (v view) actEffect(p ledger.Proposal) string {
	a := p.Act
	bitcoin := readableAmount(a.Amount.String(), 8, "BTC")
	switch p.Kind {
	case ledger.ProposeLeaveHold:
		of := "all of its payouts"
		if a.Outflow != 0 {
			of = fmt.Sprintf("payout %d", a.Outflow)
		}
		return fmt.Sprintf("batch %d: HOLD → %s, %s", a.Batch, a.Outcome, of)
	case ledger.ProposeCancel:
		return fmt.Sprintf("batch %d: canceled by spending its anchor back to the vault; outcome for its unpaid payouts: %s", a.Batch, a.Outcome)
	case ledger.ProposeTopUp:
		return fmt.Sprintf("btc: %s moves from the minter vault to the pool vault, to fund small payouts in advance", bitcoin)
	case ledger.ProposeGasFloat:
		native, _ := v.FloatAsset(a.Address)
		return fmt.Sprintf("%s provided by the operators is added to the gas float at %s", v.coins(native.ID, a.Amount), a.Address)
	case ledger.ProposeBTCFloat:
		return fmt.Sprintf("btc: coin %s of %s is added to the pool vault's float once a quorum has attested it", a.Coin, bitcoin)
	}
	if a.Asset != "" {
		return fmt.Sprintf("%s: %s of unattributed balance in the vaults is credited to the treasury", a.Asset, v.coins(a.Asset, a.Amount))
	}
	chain := address.ChainOfOutpoint(a.Coin)
	native, _ := v.Native(chain)
	return fmt.Sprintf("%s: coin %s of %s is credited to the treasury once a quorum has attested it", chain, a.Coin, units.Coin(native).Show(a.Amount.String()))
}

// awaitedVault returns the ledger's spelling of a vault that members can abandon, or else why they cannot.
func (v view) awaitedVault(text string) (vault, why string) {
	var awaited []string
	for _, end := range append(v.AwaitedVaults(), v.BlockedVaults()...) {
		if strings.EqualFold(end.Address, strings.TrimSpace(text)) {
			return end.Address, ""
		}
		awaited = append(awaited, end.Address)
	}
	if awaited == nil {
		return "", "no disaster recovery is waiting for a retired vault"
	}
	return "", "address: expected a retired vault for which the disaster recovery is waiting: " + strings.Join(awaited, " or ")
}

// Control.

// Controller is a node that speaks for its operator.
type Controller interface {
	Backend

	// Say has a word of this node's member ordered, and waits until this replica
	// applied it. Errors as those of Submit.
	Say(ctx context.Context, kind ledger.Kind, body any) (Outcome, error)

	// Ready says what this node lacks for what a proposal lists; nil: nothing. Its error is
	// the operator's.
	Ready(ctx context.Context, a ledger.Addition) error

	// VoteRules has this node vote for new rules, or against. Its error is the operator's.
	VoteRules(ctx context.Context, word client.RulesWord) error

	// KeyShares lists the KeyShares this node holds, and checks each with audit.
	KeyShares(ctx context.Context, audit bool) (client.KeyShares, error)

	// Backup leaves the node's backup in its directory, sealed to an age recipient, if
	// proof (hex) shows that the caller knows the keystore's passphrase. Its error is the
	// operator's.
	Backup(recipient, proof string) error
}

// NewControl is what makes a node say something (votes, pauses, what is to be weighed) and tells its
// owner what the keystore holds. Serve it on a unix socket that only he can open. It is apart from
// the operators' listener, which reads only.
func NewControl(b Controller, cfg Config) http.Handler {
	s, mux, api := build(b, cfg, "Coffer node control")
	s.votes(api)
	s.treasury(api)   // "coffer vote treasury" needs the decimals of a pool.
	s.chainRoute(api) // "coffer vote asset" needs the ID of a chain.
	s.assetRoute(api) // "coffer vote param" needs the unit of an amount.
	c := control{s, b, new(sync.Mutex)}
	post := func(id, path, summary string) huma.Operation {
		return huma.Operation{
			OperationID: id, Method: http.MethodPost, Path: path, Summary: summary,
			MaxBodyBytes: maxBody, Errors: []int{400, 403, 404, 409, 413, 422, 500, 503},
		}
	}
	vote := post("vote", "/vote", "Submit a proposal, or vote on one")
	vote.MaxBodyBytes = ledger.MaxCommand // A settlement lists up to 500 payments.
	huma.Register(api, vote, c.vote)
	huma.Register(api, post("vote-preview", "/vote/preview", "Show what a change of parameters would do, without proposing it"), c.previewChanges)
	huma.Register(api, post("vote-rules", "/vote/rules", "Vote for or against a new protocol version"), c.voteRules)
	huma.Register(api, post("pause", "/pause", "Pause all payouts for up to an hour"), c.pause)
	huma.Register(api, post("leave", "/leave", "Leave the committee"), c.leave)
	huma.Register(api, post("resume", "/resume", "End the pause that this member imposed"), c.resume)
	huma.Register(api, post("drilled", "/drilled", "Record a recovery drill in the ledger"), c.drilled)
	huma.Register(api, post("evidence", "/evidence", "Submit evidence that a member approved two conflicting histories"), c.evidence)
	huma.Register(api, post("bond-key", "/bond-key", "Register the key that can reclaim the operator's external bond"), c.bondKey)
	huma.Register(api, post("weigh", "/weigh", "Reconcile the custody of an asset with the ledger now"), c.weigh)
	huma.Register(api, post("backup", "/backup", "Create an encrypted backup of this node (requires proof of the passphrase)"), c.backup)
	huma.Register(api, huma.Operation{
		OperationID: "keys", Method: http.MethodGet, Path: "/keys", Summary: "List this node's key shares", Errors: []int{500},
	}, c.keys)
	return s.outer(s.private(Operator{}, mux))
}

type control struct {
	*server
	node   Controller
	audits *sync.Mutex
}

type said struct{ Body client.Said }

// proposal reads one, or says why it cannot. The lift of a halt names the cause
// that this node shows, unless the operator named one.
func (c control) proposal(p client.Proposal) (ledger.Proposal, string) {
	assetID := view{c.b.View()}.assetID
	p.Pool = assetID(p.Pool)
	kind, ok := wordOf(proposalWords, p.Kind)
	flag, known := wordOf(flagWords, p.Flag)
	out := ledger.Proposal{Kind: kind, Text: p.Text, Pool: p.Pool, Flag: flag, Halt: p.Halt}
	if now := c.b.View().HaltCause(p.Pool); kind == ledger.ProposeLift && flag == ledger.FlagHalt && (p.Halt == "" || p.Halt == worded(now)) {
		out.Halt = now
	}
	if kind == ledger.ProposeWaive {
		out.Halt = view{c.b.View()}.chargeOf(p.Halt)
	}
	for _, x := range p.Changes {
		out.Changes = append(out.Changes, ledger.Change{Pool: assetID(x.Pool), Name: x.Name, Value: x.Value})
	}
	slices.SortFunc(out.Changes, func(a, b ledger.Change) int {
		return slices.Compare([]string{a.Pool, a.Name}, []string{b.Pool, b.Name})
	})
	if p.Coin != "" {
		p.Coin = typed.Names(p.Coin)[0]
	}
	if p.Amount != "" {
		var err error
		if p.Amount, err = (view{c.b.View()}).amountUnit(p).Read(p.Amount); err != nil {
			return out, err.Error()
		}
	}
	var read bool
	if out.Act, read = act(kind, p); !ok || !read || !known && p.Flag != "" {
		return out, "proposal: unknown kind or flag, or invalid amount"
	}
	if kind == ledger.ProposeAbandon {
		var why string
		if out.Act.Address, why = (view{c.b.View()}).awaitedVault(p.Address); why != "" {
			return out, why
		}
	}
	if p.Account != "" && kind != ledger.ProposeDebit {
		return out, "the field account is allowed only for the kind debit"
	}
	if recordsLostPayout(out) {
		if why := (view{c.b.View()}).lostPayout(out); why != "" {
			return out, why
		}
	}
	if out.Act != nil {
		if b, ok := c.b.View().Batches.Get(out.Act.Batch); ok {
			out.Act.TxID = txID(b.Chain, out.Act.TxID)
		}
	}
	var why string
	if out.Seats, why = (view{c.b.View()}).seats(kind, p); why == "" {
		out.Add, why = addition(c.b.View(), kind, p)
	}
	if why == "" {
		out.Settle, why = view{c.b.View()}.settlement(kind, p.Settle)
	}
	if why == "" {
		out.Grants, why = readGrants(kind, p.Grants)
	}
	return out, why
}

// mayPropose gives the reasons that the ledger would report only as BAD_PARAM.
func (v view) mayPropose(p ledger.Proposal) error {
	if p.Kind == ledger.ProposeTreasury {
		return v.MayPayFromTreasury(p.Pool, p.Grants)
	}
	return cmp.Or(v.maySetEscrows(p.Changes), v.MaySetFeeLimits(p.Changes))
}

func (c control) pause(ctx context.Context, in *struct{ Body client.Pause }) (*said, error) {
	d, err := time.ParseDuration(in.Body.For)
	if err != nil || d < time.Second || d > ledger.MaxPauseSeconds*time.Second {
		p := c.problem(ledger.BadParam, "for: expected a duration from 1s to 1h")
		p.Found = in.Body.For
		return nil, p
	}
	return c.say(ctx, ledger.KindPause, ledger.Pause{Seconds: uint64(d / time.Second)}, "")
}

func (c control) resume(ctx context.Context, _ *struct{}) (*said, error) {
	return c.say(ctx, ledger.KindPause, ledger.Pause{}, "")
}

// weigh asks for one balance more than each minute's; the ledger answers one asked for
// within the last ten seconds with that.
func (c control) weigh(ctx context.Context, in *struct{ Body client.Weigh }) (*said, error) {
	return c.say(ctx, ledger.KindBalance, ledger.BalanceFact{Asset: in.Body.Asset}, "")
}

func (c control) keys(ctx context.Context, in *struct {
	Audit bool `query:"audit" doc:"Verify each key share against its public commitments."`
}) (*reply[client.KeyShares], error) {
	// One audit at a time: each takes a core for seconds.
	c.audits.Lock()
	defer c.audits.Unlock()
	out, err := c.node.KeyShares(ctx, in.Audit)
	if err != nil {
		return nil, c.answer(err)
	}
	return &reply[client.KeyShares]{out}, nil
}

func (c control) backup(_ context.Context, in *struct{ Body client.BackupOrder }) (*said, error) {
	if err := c.node.Backup(in.Body.Recipient, in.Body.Proof); err != nil {
		return nil, c.problem(ledger.NotAllowed, err.Error())
	}
	return &said{}, nil
}

func (c control) drilled(ctx context.Context, in *struct{ Body client.Drilled }) (*said, error) {
	d, v := ledger.Drill{Name: in.Body.Name}, c.b.View()
	info, _ := v.Infos.Get(v.Epoch().Number)
	for _, g := range info.Keys {
		sig, err := hex.DecodeString(in.Body.Signatures[g.Key])
		if err != nil || len(sig) == 0 {
			return nil, c.problem(ledger.Malformed, "missing signature for key "+g.Key)
		}
		d.Signatures = append(d.Signatures, sig)
	}
	return c.say(ctx, ledger.KindDrill, d, "")
}

func (c control) say(ctx context.Context, kind ledger.Kind, body any, hash string) (*said, error) {
	ctx, cancel := context.WithTimeout(ctx, postWait)
	defer cancel()
	o, err := c.node.Say(ctx, kind, body)
	if err != nil {
		return nil, c.answer(err)
	}
	if o.Code != ledger.OK {
		about := ""
		switch b := body.(type) {
		case ledger.Vote:
			about = view{c.b.View()}.whyRejected(b)
		case ledger.BondKey:
			if o.Code == ledger.NotAllowed {
				about = "the key must not be another member's, and this node must be a member or admitted by a vote"
			}
		case ledger.Drill:
			about = map[ledger.Code]string{
				ledger.BadParam:     "a drill with this name has already been recorded",
				ledger.BadSignature: "the signatures were not made for a drill with this name by the current key shares",
			}[o.Code]
		}
		return nil, c.problem(o.Code, about)
	}
	out := &said{client.Said{Hash: hash, LogIndex: o.Height}}
	out.Body.SetAsOf(o.Height)
	return out, nil
}
