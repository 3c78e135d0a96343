package client

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/coffer-network/coffer/node/internal/localsocket"
)

// Setting is a parameter's value, or the value that a proposal gives it. Names
// and units: coffer votes --settings.
type Setting struct {
	Pool  string `json:"pool,omitempty" doc:"The pool that the parameter belongs to. For min_rate, max_rate, min_tip, float and gas_window, it is the name of a chain. Absent for a parameter of the whole cluster."`
	Name  string `json:"name" doc:"The parameter's name."`
	Value string `json:"value" doc:"The parameter's value, such as an integer, true or false."`
}

// Proposal is what members vote on.
type Proposal struct {
	Kind    string    `json:"kind" enum:"set,stop,lift,socialise,resume,waive,settle,leave-hold,cancel,top-up,gas-float,btc-float,book,abandon,debit,admit,replace,evict,refresh,abort,rollback,rekey,chain,asset,treasury" doc:"set changes parameters. stop and lift set and clear a flag. socialise spreads a pool's deficit over its depositors. resume ends a pause. waive cancels a member's penalty. settle deducts what guardians have paid from the depositors' accounts. leave-hold and cancel resolve a batch of payouts. top-up, gas-float and btc-float fund the vaults. book credits an unattributed balance to the treasury. abandon lets a disaster recovery end without a retired vault. debit charges an account for a payout whose request was lost in a disaster. admit, replace, evict, refresh, abort and rollback change the committee or its key shares. rekey replaces the keys. chain and asset list a new chain or asset. treasury pays accounts from a pool's treasury."`
	Text    string    `json:"text" doc:"The public reason for the proposal. If a pending proposal differs only in its reason, and does not pay or book an amount, the vote counts for that one." maxLength:"280"`
	Changes []Setting `json:"changes,omitempty" doc:"For set, the parameters to change." maxItems:"16"`
	Pool    string    `json:"pool,omitempty" doc:"For stop, lift, socialise and treasury, the pool. If it is absent, stop and lift apply to the whole cluster."`
	Flag    string    `json:"flag,omitempty" doc:"For stop and lift, the flag: paused, frozen, borrow-off, withdraw-off or halt."`
	Halt    string    `json:"halt,omitempty" doc:"For lifting a halt, the cause of the halt. For waive, the member whose penalty is waived."`

	Batch   uint64 `json:"batch,omitempty" doc:"For leave-hold and cancel, the batch number. leave-hold without a batch records that a history which was lost in a disaster paid the queued payout in outflow."`
	Outflow uint64 `json:"outflow,omitempty" doc:"For leave-hold, one payout of the batch. 0 means all of them. Without a batch, the queued payout."`
	Outcome string `json:"outcome,omitempty" doc:"For leave-hold: paid, refund, requeue or resume. For cancel: refund or requeue."`
	Body    uint64 `json:"body,omitempty" doc:"For leave-hold with the outcome paid, which of the batch's planned transactions made the payout."`
	TxID    string `json:"txid,omitempty" doc:"For leave-hold, the transaction that made the payout, consumed its anchor, or invalidated the transaction that created the anchor. For debit, the transaction that made the payout."`
	Fee     string `json:"fee,omitempty" doc:"For leave-hold on Ethereum, the fee that the cluster's sending address paid, in wei."`
	Height  uint64 `json:"height,omitempty" doc:"For leave-hold with the outcome paid on Bitcoin or Litecoin, the block height of the planned transaction."`
	Amount  string `json:"amount,omitempty" doc:"For top-up, gas-float, btc-float, book and debit, the amount, in base units."`
	Coin    string `json:"coin,omitempty" doc:"For btc-float and book, the coin, as txid:vout. A coin on Litecoin is ltc:txid:vout."`
	Address string `json:"address,omitempty" doc:"For gas-float and abandon, the vault's address."`
	Asset   string `json:"asset,omitempty" doc:"For book on a chain other than Bitcoin and Litecoin, the asset. It takes the place of coin. For debit, the asset that was paid."`
	Account string `json:"account,omitempty" doc:"For debit, the ID of the account."`

	Seats *Seats `json:"seats,omitempty" doc:"For admit, replace, evict, refresh, abort, rollback and rekey, the committee change."`

	Add *Addition `json:"add,omitempty" doc:"For chain and asset, what to list."`

	Settle *Settlement `json:"settle,omitempty" doc:"For settle, the guardians' order."`

	Grants []Grant `json:"grants,omitempty" doc:"For treasury, the accounts to pay." maxItems:"16"`
}

// Addition is a chain, or an asset with its pool, by the keys that a genesis.toml has.
type Addition struct {
	Chain map[string]any `json:"chain,omitempty" doc:"The chain, with the keys of a [[Chains]] entry in genesis.toml."`
	Asset map[string]any `json:"asset,omitempty" doc:"The asset, with the keys of an [[Assets]] entry in genesis.toml."`
	Pool  map[string]any `json:"pool,omitempty" doc:"The pool, with the keys of a [[Pools]] entry in genesis.toml."`
}

// Seats is what a proposal about members says. What is left out when it is
// brought, the node fills from what it shows.
type Seats struct {
	In     *Newcomer `json:"in,omitempty" doc:"For admit and replace, the node that joins."`
	Out    string    `json:"out,omitempty" doc:"For evict and replace, the name or ID of the member that leaves."`
	Row    *Row      `json:"row,omitempty" doc:"The committee's size and thresholds after the change. Not allowed for abort."`
	Urgent bool      `json:"urgent,omitempty" doc:"For replace, skip the quarantine before the new member receives its key shares."`
	Epoch  uint64    `json:"epoch,omitempty" doc:"For abort, the epoch that is being prepared. For rollback, the epoch to return to."`
}

// Newcomer is a node that is to take a seat.
type Newcomer struct {
	ID       string `json:"id" doc:"The node's ID, as printed by coffer node init."`
	Name     string `json:"name"`
	Operator string `json:"operator" doc:"The node's operator. An operator can run only one member."`
	Addr     string `json:"addr,omitempty" doc:"The multiaddr at which peers first contact the node."`
}

// Row is a committee in numbers (spec: consensus §6.4).
type Row struct {
	N          *int `json:"n,omitempty" doc:"The number of members."`
	M          *int `json:"m,omitempty" doc:"The signing threshold: the number of members needed for a signature."`
	F          *int `json:"f,omitempty" doc:"The number of Byzantine members that the cluster tolerates."`
	FactQuorum *int `json:"factQuorum,omitempty" doc:"The number of members that must attest the same fact before it counts."`
}

// Ballot is a proposal on its way.
type Ballot struct {
	Hash         string     `json:"hash"`
	Proposal     Proposal   `json:"proposal"`
	Effects      []string   `json:"effects" doc:"A description of each change that the proposal makes."`
	By           string     `json:"by" doc:"The member that submitted the proposal."`
	Opened       time.Time  `json:"opened"`
	State        string     `json:"state" enum:"open,first passed,waiting,stepping" doc:"open: members are voting. first passed: the proposal has passed the first of two votes. waiting: it has passed, and its delay is running. stepping: it is taking effect in steps."`
	Yes          []string   `json:"yes"`
	No           []string   `json:"no"`
	Needs        int        `json:"needs" doc:"The number of yes votes required."`
	DelaySeconds uint64     `json:"delaySeconds" doc:"The delay between the deciding vote and the change, in seconds."`
	SecondFrom   *time.Time `json:"secondFrom,omitempty" doc:"The time from which members can cast their second vote."`
	Effective    *time.Time `json:"effective,omitempty" doc:"The time at which the proposal, or its next step, takes effect."`
	Expires      *time.Time `json:"expires,omitempty"`

	ObjectedBps uint64     `json:"objectedBps" doc:"The share of deposits whose owners have vetoed the proposal with an Object request, in basis points. A share above 50% stops the proposal."`
	ObjectUntil *time.Time `json:"objectUntil,omitempty" doc:"The time until which depositors can veto the proposal. Absent if they cannot."`

	Tally *Tally `json:"tally,omitempty" doc:"The votes that count."`

	TheftCover *CoverChange `json:"theftCover,omitempty" doc:"For a change of the guardians or members, the theft cover that would follow it."`
}

// Tally counts the votes on a proposal, without those of members who may not decide it.
type Tally struct {
	Yes      int  `json:"yes" doc:"The number of yes votes that count."`
	No       int  `json:"no" doc:"The number of no votes that count."`
	ToCancel int  `json:"toCancel,omitempty" doc:"The number of no votes that cancel the proposal, even after it has passed."`
	Twice    bool `json:"twice,omitempty" doc:"True if the proposal must pass two votes."`
}

// PendingProposal is the summary of a Ballot in a node's status.
type PendingProposal struct {
	Hash       string     `json:"hash" doc:"The proposal's hash."`
	Summary    string     `json:"summary" doc:"A description of the proposal's first change."`
	Yes        int        `json:"yes" doc:"The number of yes votes that count."`
	No         int        `json:"no" doc:"The number of no votes that count."`
	Needs      int        `json:"needs" doc:"The number of yes votes required."`
	Effective  *time.Time `json:"effective,omitempty" doc:"The time at which the proposal, or its next step, takes effect. Absent until it has passed."`
	AwaitsVote bool       `json:"awaitsVote" doc:"True if this node's member can vote on the proposal, and has not."`
}

// Changes is the body of POST /vote/preview.
type Changes struct {
	Changes []Setting `json:"changes" doc:"The parameters to change." maxItems:"16"`
}

// ChangesPreview is what a proposal to change parameters would do.
type ChangesPreview struct {
	Meta
	Changes      []Setting `json:"changes" doc:"The new values, in basis points, base units or the unit of time of each parameter."`
	Effects      []string  `json:"effects" doc:"The old and the new value of each parameter, with their units."`
	Needs        int       `json:"needs" doc:"The number of yes votes required."`
	DelaySeconds uint64    `json:"delaySeconds" doc:"The delay between the deciding vote and the change, in seconds."`
	Unhealthy    int       `json:"unhealthyLoans" doc:"The number of healthy loans that the new values would make unhealthy at current prices."`
	Unpriced     int       `json:"unpricedLoans" doc:"The number of loans that could not be checked, because a price is missing."`

	TheftCover *CoverChange `json:"theftCover,omitempty" doc:"For a change of the guardians or members, the theft cover that would follow it."`
}

// PreviewChanges checks a change of parameters, and proposes nothing.
func (c *Control) PreviewChanges(ctx context.Context, changes []Setting) (*ChangesPreview, error) {
	out := new(ChangesPreview)
	if _, err := c.post(ctx, "/vote/preview", Changes{Changes: changes}, out); err != nil {
		return nil, err
	}
	return out, nil
}

// Decided is a proposal that is over.
type Decided struct {
	Hash     string    `json:"hash"`
	Proposal Proposal  `json:"proposal"`
	By       string    `json:"by" doc:"The member that submitted the proposal."`
	Time     time.Time `json:"time" doc:"The ledger time at which the proposal ended."`
	State    string    `json:"state" enum:"done,refused,expired,withdrawn,vetoed,cancelled,superseded" doc:"How the proposal ended. Members can cancel it, and a later proposal can supersede its steps."`
	Code     string    `json:"code,omitempty" doc:"For the state refused, the code that says why."`
}

// Paused is who pauses all outflows.
type Paused struct {
	By    string    `json:"by" doc:"The name of the member that imposed the pause."`
	Until time.Time `json:"until" doc:"The ledger time at which the pause ends."`
}

// Votes are what members decide, and the parameters in force.
type Votes struct {
	Meta
	ParamsVersion uint64    `json:"paramsVersion"`
	Paused        *Paused   `json:"paused,omitempty"`
	Proposals     []Ballot  `json:"proposals" doc:"The pending proposals, oldest first."`
	Decided       []Decided `json:"decided" doc:"The last 32 proposals that ended."`
	Settings      []Setting `json:"settings" doc:"The current values of the parameters that proposals can change. repay_grace_sec is deprecated and has no effect."`

	// This is not a field of Setting, because programs compare settings with the changes that they proposed.
	SettingsShown []string `json:"settingsShown,omitempty" doc:"The values of settings with their units, for display, in the same order."`
}

// Votes reads proposals and the parameters in force.
func (c *Client) Votes(ctx context.Context) (*Votes, error) { return get[Votes](ctx, c, "/v1/votes") }

// Vote is the body of POST /vote on a node's control socket.
type Vote struct {
	Hash     string    `json:"hash,omitempty" doc:"The hash of an open proposal."`
	Yes      bool      `json:"yes"`
	Proposal *Proposal `json:"proposal,omitempty" doc:"A new proposal. Give either this or hash."`
}

// Pause is the body of POST /pause.
type Pause struct {
	For string `json:"for" doc:"The duration of the pause, from 1s to 1h." example:"30m"`
}

// Said answers what a node said for its operator.
type Said struct {
	Meta
	Hash     string `json:"hash,omitempty" doc:"The proposal's hash."`
	LogIndex uint64 `json:"logIndex"`

	Outcome *VoteOutcome `json:"outcome,omitempty" doc:"For a vote, the state of the proposal afterward."`
}

// VoteOutcome is the state of a proposal after a vote.
type VoteOutcome struct {
	Merged   bool     `json:"merged,omitempty" doc:"True if the proposal counted as a yes to an earlier one with another reason."`
	Ballot   *Ballot  `json:"ballot,omitempty" doc:"The proposal, if it is pending."`
	Decided  *Decided `json:"decided,omitempty" doc:"The proposal, if it has ended."`
	Quorum   int      `json:"quorum,omitempty" doc:"For a proposal that was carried out, refused or cancelled, the number of votes that this took."`
	Overlaps []string `json:"overlaps,omitempty" doc:"The hashes of other pending proposals that have the same effect, or set one of the same parameters."`
	UndoneBy []string `json:"undoneBy,omitempty" doc:"Always absent, because the proposal that passes last has the last word."`

	Preview *ChangesPreview `json:"preview,omitempty" doc:"For a yes to a change of parameters, its effect on the state before the vote."`
}

// ControlSocket is the name of a node's control socket in its directory.
const ControlSocket = "control.sock"

// Control has an operator's own node vote and pause.
type Control struct{ *Client }

// NewControl talks to the node that runs in dir.
func NewControl(dir string) *Control {
	sock := filepath.Join(dir, ControlSocket)
	t := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		c, err := localsocket.Dial(ctx, sock)
		if err != nil {
			return nil, fmt.Errorf("no node is running in %s: %w", dir, err)
		}
		return c, nil
	}}
	return &Control{&Client{base: "http://unix", http: &http.Client{Timeout: time.Minute, Transport: t}}}
}

// Propose brings a proposal and votes for it.
func (c *Control) Propose(ctx context.Context, p Proposal) (*Said, error) {
	return c.say(ctx, "/vote", Vote{Yes: true, Proposal: &p})
}

// Vote says yes or no to an open proposal, by its hash or the first digits of it.
func (c *Control) Vote(ctx context.Context, hash string, yes bool) (*Said, error) {
	if len(hash) < 64 {
		v, err := c.Votes(ctx)
		if err != nil {
			return nil, err
		}
		found := ""
		for _, b := range v.Proposals {
			if strings.HasPrefix(b.Hash, hash) {
				if found != "" {
					return nil, fmt.Errorf("more than one open proposal begins with %q", hash)
				}
				found = b.Hash
			}
		}
		for _, d := range v.Decided { // The node then says how it has ended.
			if found == "" && len(hash) >= 8 && strings.HasPrefix(d.Hash, hash) {
				found = d.Hash
			}
		}
		if found == "" {
			return nil, fmt.Errorf("no open proposal begins with %q", hash)
		}
		hash = found
	}
	return c.say(ctx, "/vote", Vote{Hash: hash, Yes: yes})
}

// Pause pauses all outflows for a while, an hour at most.
func (c *Control) Pause(ctx context.Context, d time.Duration) (*Said, error) {
	return c.say(ctx, "/pause", Pause{For: d.String()})
}

// Resume ends this member's own pause.
func (c *Control) Resume(ctx context.Context) (*Said, error) {
	return c.say(ctx, "/resume", struct{}{})
}

// Weigh names an asset whose custody is to be weighed at once.
type Weigh struct {
	Asset string `json:"asset" maxLength:"64" example:"usdt.eth"`
}

// Weigh has all members asked for a balance of an asset now.
func (c *Control) Weigh(ctx context.Context, asset string) (*Said, error) {
	return c.say(ctx, "/weigh", Weigh{Asset: asset})
}

// KeyShareSound is what an audit says of a KeyShare with which nothing is wrong.
const KeyShareSound = "sound"

// KeyShares answers what a node's keystore holds. No secret is in it.
type KeyShares struct {
	Meta
	Shares  []KeyShare `json:"shares"`
	Missing []string   `json:"missing" doc:"The current key shares that this member should hold but that are not in its keystore. The member cannot sign with those keys."`
}

// KeyShare is one KeyShare without its secret.
type KeyShare struct {
	Key        string   `json:"key"`
	Epoch      uint64   `json:"epoch"`
	Try        uint64   `json:"try" doc:"The try of the key generation or resharing that created the share."`
	State      string   `json:"state" enum:"staged,active,retired,wiped"`
	Curve      string   `json:"curve,omitempty"`
	Needed     int      `json:"needed,omitempty" doc:"The signing threshold m."`
	Holders    []string `json:"holders"`
	PublicKey  string   `json:"publicKey,omitempty" doc:"The compressed public key, in hex."`
	Transcript string   `json:"transcript,omitempty" doc:"The hash of the session that created the share. It is the same for every holder."`
	Kept       string   `json:"kept,omitempty" doc:"Why a share that is not active has not been wiped."`
	Audit      string   `json:"audit,omitempty" doc:"The result of the audit: sound, or a description of the problem. Absent if the share was not audited."`
}

// KeyShares lists the KeyShares of the node. With audit each is checked against
// its public commitments, up to a second each.
func (c *Control) KeyShares(ctx context.Context, audit bool) (*KeyShares, error) {
	return get[KeyShares](ctx, c.Client, fmt.Sprintf("/keys?audit=%t", audit))
}

// BackupOrder is the body of POST /backup.
type BackupOrder struct {
	Recipient string `json:"recipient" doc:"The age public key to which the backup is encrypted."`
	Proof     string `json:"proof" doc:"Proof that the caller knows the keystore's passphrase, in hex."`
}

// Backup has the node leave its backup in its directory, sealed to a recipient.
func (c *Control) Backup(ctx context.Context, recipient, proof string) error {
	_, err := c.post(ctx, "/backup", BackupOrder{Recipient: recipient, Proof: proof}, new(Said))
	return err
}

// Drilled is what a drill came to: coffer node drill --json prints it.
type Drilled struct {
	Name       string            `json:"name" maxLength:"64"`
	Signatures map[string]string `json:"signatures" doc:"The signatures by key ID, each as R followed by S, in hex."`
}

// Drilled has the node tell the ledger of a drill, with its signatures.
func (c *Control) Drilled(ctx context.Context, d Drilled) (*Said, error) {
	return c.say(ctx, "/drilled", d)
}

// say has the node speak; while nobody leads, until the context ends, it waits for an election.
func (c *Control) say(ctx context.Context, path string, in any) (*Said, error) {
	for {
		var out Said
		_, err := c.post(ctx, path, in, &out)
		if err == nil {
			c.SawWrite(out.LogIndex)
			return &out, nil
		}
		if !IsCode(err, "NO_LEADER") { // after TIMEOUT it may be said already, and a drill is told once
			return nil, err
		}
		if sleep(ctx, 200*time.Millisecond) != nil {
			return nil, err
		}
	}
}

// Rules is one node's view of the protocol versions: the current one, the members that support newer ones, and the
// state of the vote on them.
type Rules struct {
	InForce  uint64      `json:"inForce"`
	Ready    uint64      `json:"ready" doc:"The newest protocol version that every node supports. 0 if a node is not connected."`
	Decided  *NewRules   `json:"decided,omitempty" doc:"A protocol version that has been approved but is not active yet."`
	Votes    []RulesVote `json:"votes" doc:"The votes that currently count, and this node's own vote."`
	Programs []Program   `json:"programs" doc:"The software that each node receiving the log runs."`

	Waiting     []string     `json:"waiting,omitempty" doc:"What the upgrade to this node's newest protocol version is waiting for. Absent once it is decided."`
	Expected    *time.Time   `json:"expected,omitempty" doc:"When an undecided upgrade is expected to take effect. Absent if somebody must act first."`
	RateChanges []RateChange `json:"rateChanges,omitempty" doc:"The maximum borrow rates that the upgrade lowers."`
}

// RateChange is a change of a pool's maximum borrow rate that comes with a protocol version.
type RateChange struct {
	Pool    string `json:"pool" doc:"The pool's ID."`
	FromBps uint64 `json:"fromBps" doc:"The borrow rate at full utilization today, in basis points."`
	ToBps   uint64 `json:"toBps" doc:"The borrow rate at full utilization after the upgrade, in basis points."`
}

// NewRules is a protocol version that has been decided but is not in effect yet.
type NewRules struct {
	Version uint64    `json:"version"`
	Text    string    `json:"text" doc:"The reason that the voters gave."`
	From    time.Time `json:"from" doc:"The earliest ledger time of activation. Activation also waits for any epoch change in progress."`
}

// RulesVote is a member's vote for a new protocol version, or for cancelling the change.
type RulesVote struct {
	By     string `json:"by"`
	To     uint64 `json:"to"`
	Off    bool   `json:"off,omitempty"`
	Text   string `json:"text"`
	Counts bool   `json:"counts" doc:"False while the vote is waiting for every node to support the version."`
}

// Program is the release that a node reports.
type Program struct {
	Name    string `json:"name" doc:"The node's name."`
	Release string `json:"release,omitempty" doc:"The release that the node runs. Empty if the node is not connected."`
	Commit  string `json:"commit,omitempty"`
	Rules   uint64 `json:"rules" doc:"The newest protocol version that the node supports."`
}

// RulesWord is an operator's vote on a new protocol version.
type RulesWord struct {
	To   uint64 `json:"to" minimum:"1"`
	Yes  bool   `json:"yes" doc:"True votes now and lifts this member's hold. False holds the automatic upgrade, and votes to cancel one that is decided but not active yet."`
	Text string `json:"text,omitempty" maxLength:"280" doc:"The public reason for the vote. If it is empty, the reason of the earlier voters is used."`
}

// VoteRules has the node vote on a new protocol version, and returns the state of the vote.
func (c *Control) VoteRules(ctx context.Context, w RulesWord) (*Rules, error) {
	out := new(Rules)
	_, err := c.post(ctx, "/vote/rules", w, out)
	return out, err
}

// Settlement is what guardians paid to depositors with one order.
type Settlement struct {
	TxID     string         `json:"txid" doc:"The ID of the order's Bitcoin transaction." maxLength:"64"`
	Payments []Compensation `json:"payments" doc:"The payments, in ascending order of accounts." maxItems:"500"`
	Prices   []ClosingPrice `json:"prices,omitempty" doc:"The prices at which the guardians valued the claims, in ascending order of assets. Other assets count at their last oracle price." maxItems:"256"`
}

// Compensation is a payment of the guardians for one account's claim.
type Compensation struct {
	Account string `json:"account" doc:"The account's ID."`
	Sats    uint64 `json:"sats" doc:"The payment, in satoshis."`
}

// ClosingPrice is an asset's price in the guardians' last copy of the ledger.
type ClosingPrice struct {
	Asset string `json:"asset" doc:"The asset's ID."`
	Price string `json:"price" doc:"The price of one whole token, in USD with 8 decimals."`
}
