package node

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/signers"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/prometheus/client_golang/prometheus"
)

// collector tells at each scrape what follows from the ledger and from the node as
// they stand: nothing that could be forgotten to be set is kept (spec: committee
// §12). Ages are ledger time's, except where only this node knows.
//
// A payout in HOLD halts its chain or all, which shows in coffer_halted. Why not a histogram of
// outflow ages: the alert asks for the oldest, and a histogram that is made anew at
// each scrape has no rate to take.
type collector struct {
	n       *backend
	figures *figures
}

var _ prometheus.Collector = collector{}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var (
	descHeight   = desc("coffer_applied_height", "Height of the last log entry that this node applied.")
	descLag      = desc("coffer_applied_lag_entries", "Log entries that are committed but not yet applied on this node.")
	descCertLag  = desc("coffer_certified_lag_entries", "Applied log entries that no certificate covers yet.")
	descLeading  = desc("coffer_leading", "1 if this node is the Raft leader.")
	descLeader   = desc("coffer_leader_known", "1 if this node knows the current Raft leader.")
	descEpoch    = desc("coffer_epoch", "Number of the active epoch.")
	descOpening  = desc("coffer_epoch_opening", "1 while the next epoch has been opened but is not active yet.")
	descTry      = desc("coffer_reshare_try", "Highest try number of any key in the current resharing, or 0 if no resharing is running.")
	descLeft     = desc("coffer_reshare_left_seconds", "Seconds of ledger time until the current resharing is abandoned.")
	descNotReady = desc("coffer_reshare_not_ready", "Members of the next epoch that have not finished preparing for it.")
	descDropped  = desc("coffer_epoch_dropped", "Number of the latest epoch that was abandoned because it ran out of time or tries, or 0 if none is known.")
	descChanges  = desc("coffer_changes_waiting", "Committee changes that have passed their vote but have not started.", "kind")
	descChange   = desc("coffer_change_waiting_seconds", "Longest time for which a committee change has been waiting, either past its quarantine or for another vote.")
	descBlamed   = desc("coffer_member_proofs_total", "Signing protocol violations by a member that f+1 members have verified since it joined.", "peer")
	descSpare    = desc("coffer_members_spare", "Members that are able to sign in excess of those that a payout needs, on the chain with the fewest. Payouts stop there while this is negative.")
	descHeard    = desc("coffer_member_last_heard_seconds", "Seconds since this node last received a message from the peer, or since the node started if it has received none.", "peer")
	descHalted   = desc("coffer_halted", "1 for each active cause that stops payouts. The causes broken and vote stop all payouts, halt and hold stop all or those of one chain, and node means that this node does not sign.", "why")
	descHaltAll  = desc("coffer_all_payouts_halted", "1 while a halt stops the payouts of all chains.")
	descAsset    = desc("coffer_asset_halted", "1 while payouts of the asset are halted, for example because custody is below liabilities.", "asset")
	descCustody  = desc("coffer_custody_units", "Custody balance that a quorum last attested, including payouts in flight, in base units.", "asset")
	descOwed     = desc("coffer_liabilities_units", "Balance that the ledger expected in custody at the same block, including the unattributed balance, in base units.", "asset")
	descProven   = desc("coffer_solvency_age_seconds", "Seconds of ledger time since the start of the last reconciliation in which custody covered liabilities. Above 600, no payout of the asset is signed.", "asset")
	descDisputed = desc("coffer_solvency_disputed", "1 while this node's chain view shows a custody balance that is below both the attested balance and liabilities.", "asset")
	descPanic    = desc("coffer_ledger_panic_age_seconds", "Seconds of ledger time since a bug in the ledger last rejected a request or halted one chain. Absent if that has never happened.")
	descWithdraw = desc("coffer_withdrawals_stopped", "1 while withdrawals from a pool are stopped.", "asset")
	descFloat    = desc("coffer_float_ratio", "Balance of an operators' float, as a fraction of the amount configured for the chain.", "chain", "vault")
	descFloatNow = desc("coffer_float_units", "Balance of an operators' float, in base units of the chain's native coin.", "chain", "vault")
	descPaused   = desc("coffer_paused", "1 while payouts are paused.")
	descReady    = desc("coffer_ready", "1 if /readyz reports that this node is ready.")
	descPre      = desc("coffer_preparams", "Unused sets of ECDSA pre-parameters in the keystore.")
	descOpen     = desc("coffer_outflows_open", "Number of open payouts.", "state", "asset")
	descOldest   = desc("coffer_outflow_oldest_seconds", "Age of the oldest open payout, in seconds.", "state", "asset")
	descStuck    = desc("coffer_batches_stuck_at_cap", "Open batches whose next fee increase would exceed their fee cap.", "chain")
	descTally    = desc("coffer_tally_age_seconds", "Seconds since this node first saw the oldest fact that a quorum has not attested yet.", "kind")
	descRunning  = desc("coffer_sessions_running", "Signing sessions that this node has joined and not finished.")
	descChainAge = desc("coffer_chain_height_age_seconds", "Seconds of ledger time since a quorum last attested a new block of the chain, or since the genesis if it has attested none.", "chain")
	descOutage   = desc("coffer_chain_outage_seconds", "Age of the finalized height beyond which nothing is planned on a further EVM network. Absent for other chains.", "chain")
	descRead     = desc("coffer_chain_read_age_seconds", "Seconds since this node last read the chain from its chain node, or since the node started if it has not read it yet. Absent until the cluster has keys. An unreadable ICP token has a series of its own, such as icp/usdc.icp.", "chain")
	descRateAge  = desc("coffer_fee_rate_age_seconds", "Seconds of ledger time since members last agreed on the chain's fee rate.", "chain")
	descPriceAge = desc("coffer_price_age_seconds", "Seconds of ledger time since members last agreed on the asset's price.", "asset")
	descCap      = desc("coffer_cap_left_ratio", "Remaining fraction of an outflow cap, from 0 to 1.", "asset", "window")
	descCover    = desc("coffer_coverage_bps", "Share of the funds at risk that bonds cover, in basis points, for theft and for bad debt.", "kind")
	descWanted   = desc("coffer_coverage_wanted_bps", "Minimum bond coverage that is required, in basis points. Absent if there is no minimum.", "kind")
	descBond     = desc("coffer_bond_days_left", "Days until a member's external bonds stop counting as coverage.", "member")
	descAhead    = desc("coffer_coverage_ahead_bps", "Theft cover in 14 days if no external bond is renewed, at the current supply and prices, in basis points.")
	descWatched  = desc("coffer_guardians_age_seconds", "Seconds of ledger time since a quorum of guardians was last seen watching, or since the genesis if it never was. Absent without guardians.", "role")
	descDrill    = desc("coffer_drill_age_seconds", "Seconds of ledger time since the last recorded recovery drill of the active key shares, or since their epoch became active if there was no drill.")
	descAwaited  = desc("coffer_votes_awaited", "Open proposals on which this member can vote and has not voted.")
	descUpgrade  = desc("coffer_upgrade_wait_seconds", "Seconds for which this node has run its release, while the cluster has not decided on that release's protocol version. Otherwise 0.")
	descUrgent   = desc("coffer_urgent_votes_awaited", "Proposals in coffer_votes_awaited that cannot wait a day, such as a halt, a lower cap, an eviction or a key rotation.")
	descWitness  = desc("coffer_journal_witness", "1 while this node has an open journal that a backup names and that would be a witness in a recovery. 0 otherwise, also if no journal is configured.")
	descBackup   = desc("coffer_backup_missing", "Key shares of this node that are in no backup. Counts active shares and, if backup_to is set, shares staged for the next epoch.")
	descOutdated = desc("coffer_backup_outdated", "1 while node.toml has changed since the latest backup.")
	descFree     = desc("coffer_disk_free_bytes", "Free disk space available to the data directory, in bytes.")
	descDays     = desc("coffer_disk_days_left", "Days until this node rejects client requests for lack of disk space, at the last week's growth rate. Absent while disk usage is not growing.")
	descSync     = desc("coffer_log_sync_seconds", "99th percentile of the time to sync the Raft log to disk, over ten seconds.")
	descArchive  = desc("coffer_archive_missing_segments", "Segments of the archive of finished records that this node lacks. API calls that need them fail with status 503.")
	descEquiv    = desc("coffer_equivocations_total", "Approvals that contradicted an earlier approval by the same member.")
)

func (collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range append([]*prometheus.Desc{
		descHeight, descLag, descCertLag, descLeading, descLeader, descEpoch, descOpening, descTry, descLeft, descNotReady, descDropped, descChanges, descChange,
		descSpare, descBlamed, descHeard, descHalted, descHaltAll, descAsset, descPaused, descReady, descCustody, descOwed, descProven, descDisputed, descPanic, descWithdraw, descFloat, descFloatNow,
		descPre, descOpen, descOldest, descStuck, descTally, descRunning, descChainAge, descOutage, descRead, descRateAge, descPriceAge, descCap, descCover, descWanted, descBond, descAhead, descWatched, descDrill, descAwaited, descUrgent, descUpgrade, descWitness, descBackup, descOutdated, descFree, descDays, descSync, descArchive, descEquiv,
	}, slices.Concat(escrowDescs, signerDescs)...) {
		ch <- d
	}
}

// sendTo returns a function that sends samples to ch. All are gauges, except for the two counters.
func sendTo(ch chan<- prometheus.Metric) func(d *prometheus.Desc, v float64, labels ...string) {
	return func(d *prometheus.Desc, v float64, labels ...string) {
		kind := prometheus.GaugeValue
		if d == descBlamed || d == descEquiv {
			kind = prometheus.CounterValue
		}
		ch <- prometheus.MustNewConstMetric(d, kind, v, labels...)
	}
}

// age returns the seconds since an event, or since the node's start if the event has not happened
// yet. Omitting the series instead would silence its alert whenever the node restarts during a fault.
func (c collector) age(event time.Time) float64 {
	if event.IsZero() {
		event = c.n.started
	}
	return time.Since(event).Seconds()
}

// chainReads reports every chain once the cluster has keys. Before that, the node reads no chain.
func (c collector) chainReads(v *ledger.State, reads map[string]client.LocalChain, gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	if v.Epoch().Number == 0 {
		return
	}
	for _, x := range v.Chains {
		gauge(descRead, c.age(reads[x.Name].Read), x.Name)
	}
}

// awaitedVotes counts the proposals that wait for a member's vote, and the urgent ones among them.
func awaitedVotes(v *ledger.State, m ledger.MemberID) (all, urgent float64) {
	for _, b := range v.Ballots.All() {
		if v.AwaitsVote(b, m) {
			all++
			urgent += one(!canWait(v, b.Proposal))
		}
	}
	return all, urgent
}

// canWait reports whether a vote is known to be able to wait a day. Every other kind is urgent, including a future one.
func canWait(v *ledger.State, p ledger.Proposal) bool {
	switch p.Kind {
	case ledger.ProposeSet: // A change without a delay, such as a lower cap, limits the damage of an attack.
		return v.Terms(p).DelayMillis > 0
	case ledger.ProposeChain, ledger.ProposeAsset, ledger.ProposeAdmit, ledger.ProposeReplace,
		ledger.ProposeSocialise, ledger.ProposeSettle, ledger.ProposeWaive, ledger.ProposeTreasury,
		ledger.ProposeBook, ledger.ProposeTopUp, ledger.ProposeGasFloat, ledger.ProposeBTCFloat:
		return true
	}
	return false
}

func (c collector) Collect(ch chan<- prometheus.Metric) {
	gauge := sendTo(ch)
	v, st, raft := c.n.View(), c.n.Status(), c.n.cons.Status()
	gauge(descHeight, float64(v.Height))
	votes, urgent := awaitedVotes(v, st.Member)
	gauge(descAwaited, votes)
	gauge(descUrgent, urgent)
	gauge(descUpgrade, c.n.rules.undecidedFor(v).Seconds())
	gauge(descLag, float64(st.Commit-min(v.Height, st.Commit)))
	gauge(descCertLag, float64(v.Height-min(raft.Certified.Height, v.Height)))
	gauge(descLeading, one(raft.Leading))
	gauge(descLeader, one(raft.HasLeader || raft.Leading))
	gauge(descReady, one(len(st.NotReady) == 0))
	gauge(descPre, float64(st.PreParams))
	gauge(descBackup, float64(c.n.backups.Missing()))
	outdated, unnamed := c.n.backups.Outdated()
	gauge(descOutdated, one(outdated))
	gauge(descWitness, one(c.n.app.journal.WitnessErr() == nil && !unnamed))
	gauge(descFree, float64(c.n.room.bytes.Load()))
	if days, known := c.n.room.daysLeft(); known {
		gauge(descDays, days)
	}
	gauge(descSync, time.Duration(c.n.room.slow.Load()).Seconds())
	gauge(descArchive, float64(c.n.app.records.Missing()))
	gauge(descEquiv, float64(raft.Equivocated))
	c.coverage(v, gauge)
	for _, m := range v.Epoch().Members {
		if m.ID != c.n.self {
			gauge(descHeard, c.age(c.n.peers.LastHeard(p2p.ID(m.ID))), m.Name)
		}
	}
	c.chainReads(v, c.n.observer.Status(), gauge)
	for token, since := range c.n.observer.UnreadTokens() {
		gauge(descRead, c.age(since), token)
	}
	gauge(descHalted, one(st.Halted != ""), "node")
	gauge(descRunning, float64(len(c.n.Sessions())))
	for kind, age := range c.figures.ages(time.Now()) {
		gauge(descTally, age.Seconds(), kind)
	}
	own := c.n.approver.Balances()
	for _, a := range v.Assets {
		gauge(descDisputed, one(v.Disputed(own[a.ID])), a.ID)
	}
	ofSigners(v, signers.Assess(v, st.Gone, st.Obstacles), gauge)
	c.ofPeers(v, gauge)
	ofLedger(v, gauge)
	ofEscrows(v, c.n.app.escrowUndone.Load(), gauge)
}

// units is of display only: what a float cannot hold exactly decides nothing.
func units(n fixed.Int) float64 {
	f, err := strconv.ParseFloat(n.String(), 64)
	if err != nil {
		return 0
	}
	return f
}

func one(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

// ofLedger are the gauges that every replica at a height shows alike.
func ofLedger(v *ledger.State, gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	seconds := func(since uint64) float64 { return float64(v.Millis-min(since, v.Millis)) / 1000 }
	gauge(descEpoch, float64(v.Epoch().Number))
	gauge(descOpening, one(v.Opening != nil))
	for _, m := range v.Epoch().Members { // an increase from nothing is one only if nothing was there
		b, _ := v.Blamed.Get(m.ID.String())
		gauge(descBlamed, float64(b.Count), m.Name)
	}
	ofCommittee(v, gauge)
	if since, _ := v.Drilled(); since != 0 {
		gauge(descDrill, seconds(since))
	}
	gauge(descHaltAll, one(v.OutflowsHalt != ""))
	why, _, _ := strings.Cut(v.OutflowsHalt, ":")
	active := map[string]bool{why: true}
	for _, h := range v.HaltedChains {
		why, _, _ = strings.Cut(h.Cause, ":")
		active[why] = true
	}
	for _, w := range []string{"BROKEN", "HALT", "HOLD", "vote"} {
		gauge(descHalted, one(active[w]), strings.ToLower(w))
	}
	if v.Panics.Count > 0 {
		gauge(descPanic, seconds(v.Panics.Last))
	}
	for id, p := range v.Pools.All() {
		gauge(descWithdraw, one(p.WithdrawOff), id)
	}
	ofFloats(v, gauge)
	_, _, paused := v.PausedBy()
	gauge(descPaused, one(paused))

	type at struct{ state, asset string }
	open, oldest := map[at]int{}, map[at]uint64{}
	count := func(id uint64) {
		o, ok := v.Outflows.Get(id)
		if !ok {
			return
		}
		k := at{o.State.String(), o.Asset}
		if open[k]++; oldest[k] == 0 || o.Created < oldest[k] {
			oldest[k] = o.Created
		}
	}
	for id := range v.Queue.All() {
		count(id)
	}
	stuck := map[string]int{}
	for id := range v.Live.All() {
		b, _ := v.Batches.Get(id)
		for _, o := range b.Outflows {
			count(o)
		}
		if b.Stuck != 0 {
			stuck[b.Chain]++
		}
	}
	for k, n := range open {
		gauge(descOpen, float64(n), k.state, k.asset)
		gauge(descOldest, seconds(oldest[k]), k.state, k.asset)
	}

	for _, c := range v.Chains {
		gauge(descStuck, float64(stuck[c.Name]), c.Name)
		if v.Epoch().Number > 0 { // Members attest no heights before the cluster has keys.
			tip, _ := v.Tips.Get(c.Name)
			gauge(descChainAge, seconds(max(tip.Millis, v.Genesis.Millis)), c.Name)
		}
		if c.Kind != "" {
			gauge(descOutage, float64(c.OutageMillis())/1000, c.Name)
		}
		if r, ok := v.Rates.Get(c.Name); ok && r.Millis != 0 {
			gauge(descRateAge, seconds(r.Millis), c.Name)
		}
	}
	for _, a := range v.Assets {
		gauge(descAsset, one(v.HaltOf(a.ID) != ""), a.ID)
		if row, ok := v.Solvency.Get(a.ID); ok && v.Epoch().Number > 0 {
			gauge(descCustody, units(row.Newest.Amount)-units(row.Newest.Beyond)+units(row.Newest.Leaving), a.ID)
			gauge(descOwed, units(row.Newest.Books)+units(row.Newest.Nobodys), a.ID)
			gauge(descProven, seconds(row.Good), a.ID)
		}
		if p, ok := v.Prices.Get(a.ID); ok && p.Millis != 0 {
			gauge(descPriceAge, seconds(p.Millis), a.ID)
		}
		hour, day := v.Capacities(a.ID)
		b, _ := v.Buckets.Get(a.ID)
		left(gauge, a.ID, "hour", hour, b.Hour.Amount, b.Surplus.Total())
		left(gauge, a.ID, "day", day, b.Day.Amount, b.Surplus.Total())
	}
}

// ofFloats reports every float, from the moment at which its vault has an address.
func ofFloats(v *ledger.State, gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	for _, c := range v.Chains {
		for _, role := range address.FamilyOf(c.Name).Vaults {
			balance, ok := floatOf(v, c, role)
			if !ok {
				continue
			}
			gauge(descFloatNow, balance, c.Name, role)
			if !c.Float.IsZero() {
				gauge(descFloat, balance/units(c.Float), c.Name, role)
			}
		}
	}
}

// floatOf returns the balance of a vault's float in base units, and whether the vault has a float.
// The balance is zero until the whole initial amount has arrived.
func floatOf(v *ledger.State, c ledger.ChainParam, role string) (balance float64, ok bool) {
	vault, exists := v.Vault(c.Name, role)
	switch {
	case !exists:
		return 0, false
	case address.FamilyOf(c.Name).Float:
		sender, _ := v.Senders.Get(vault.Address)
		return units(sender.Float), true
	case role != address.RolePool || c.Float.IsZero():
		return 0, false
	case !v.Two.Booked:
		return 0, true
	}
	return float64(v.Two.Float+v.Two.Gained) - float64(v.Two.Lost), true
}

// ofCommittee are the gauges of a committee that changes.
func ofCommittee(v *ledger.State, gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	try, dropped := uint64(0), uint64(0)
	if n := v.Next; n != nil && n.Expires() {
		for _, k := range n.Keys {
			try = max(try, k.Try)
		}
		if v.Opening == nil {
			gauge(descLeft, float64(n.Deadline-min(v.Millis, n.Deadline))/1000)
		}
		gauge(descNotReady, float64(len(api.NotReady(v))))
	}
	gauge(descTry, float64(try))
	for _, d := range v.Dropped {
		if d.How == ledger.DroppedByDeadline || d.How == ledger.DroppedByTries {
			dropped = d.Epoch
		}
	}
	gauge(descDropped, float64(dropped))
	longest, waiting := uint64(0), map[string]int{}
	for _, c := range v.Changes {
		longest = max(longest, v.Millis-min(max(c.From, c.Failed), v.Millis))
		waiting[c.Kind.String()]++
	}
	for _, k := range []ledger.ChangeKind{ledger.ChangeAdmit, ledger.ChangeReplace, ledger.ChangeEvict, ledger.ChangeLeave, ledger.ChangeRefresh, ledger.ChangeRekey} {
		gauge(descChanges, float64(waiting[k.String()]), k.String())
	}
	gauge(descChange, float64(longest)/1000)
}

// left is of display only: a ratio in a float decides nothing.
func left(gauge func(*prometheus.Desc, float64, ...string), asset, window string, capacity, drawn, surplus fixed.Int) {
	if capacity.IsZero() {
		return
	}
	drawn, _ = fixed.Sub(drawn, drawn.Min(surplus))
	bps, err := fixed.MulDivFloor(drawn, fixed.Bps, capacity)
	n, ok := bps.Uint64()
	if err != nil || !ok || n > 10_000 {
		n = 10_000
	}
	gauge(descCap, float64(10_000-n)/10_000, asset, window)
}

// figures are what a scrape cannot tell from the moment.
type figures struct {
	mu     sync.Mutex
	facts  map[string]fact // open ones, by their key in the ledger
	leader ledger.MemberID
}

type fact struct {
	kind  ledger.Kind
	since time.Time
}

// look remembers which facts are open; true: another member leads than before.
func (f *figures) look(v *ledger.State, leader ledger.MemberID, known bool, now time.Time) (changed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	facts := map[string]fact{}
	for key, t := range v.Tally.All() {
		facts[key] = fact{t.Kind, now}
		if was, ok := f.facts[key]; ok {
			facts[key] = was
		}
	}
	f.facts = facts
	if !known || leader == f.leader {
		return false
	}
	changed = f.leader != (ledger.MemberID{})
	f.leader = leader
	return changed
}

// ages are those of the oldest open fact of each kind.
func (f *figures) ages(now time.Time) map[string]time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[string]time.Duration{}
	for _, x := range f.facts {
		kind := factNames[x.kind]
		out[kind] = max(out[kind], now.Sub(x.since))
	}
	return out
}

var factNames = map[ledger.Kind]string{
	ledger.KindInflow: "inflow", ledger.KindSpent: "spent", ledger.KindUnmined: "unmined", ledger.KindFinal: "final", ledger.KindFloat: "float",
	ledger.KindRepaySeen: "repay-seen", ledger.KindReversed: "reversed", ledger.KindDeepFork: "deep-fork", ledger.KindForeign: "foreign",
	ledger.KindConflict: "conflict", ledger.KindPlacementSpent: "placement-spent",
}

// watch looks once a second.
func (f *figures) watch(ctx context.Context, m *member, leads func() (leader ledger.MemberID, known bool)) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		leader, known := leads()
		v := m.View()
		if f.look(v, leader, known, time.Now()) {
			m.metrics.LeaderChanged()
		}
		for _, other := range v.Epoch().Members {
			if other.ID != m.self {
				m.metrics.BeginPeer(other.Name)
			}
		}
		if !worker.Wait(ctx, tick.C) {
			return
		}
	}
}

// coverage is what bonds answer for, and for how long.
func (c collector) coverage(v *ledger.State, gauge func(*prometheus.Desc, float64, ...string)) {
	for kind, of := range map[string][2]uint64{"theft": {v.TheftCoverBps(), v.Params.TheftCoverBps}, "losses": {v.CoverBps(), v.Params.LossCoverBps}} {
		gauge(descCover, float64(of[0]), kind)
		if of[1] > 0 {
			gauge(descWanted, float64(of[1]), kind)
		}
	}
	days := map[string]float64{} // the longest counts: a renewed one lies beside the old
	for _, b := range v.External.All() {
		by, _ := v.Vouchers.Get(b.Address)
		if i := v.Epoch().Seat(by.Member); i >= 0 {
			name := v.Epoch().Members[i].Name
			days[name] = max(days[name], float64(v.BondCounts(b))/144)
		}
	}
	for name, d := range days {
		gauge(descBond, d, name)
	}
	gauge(descAhead, float64(v.TheftCoverIn(14*144)))
	guardianAges(v, gauge)
}

// guardianAges reports the age of the snapshots that a quorum of bond guardians has, and that of the heartbeats of a
// quorum of escrow guardians.
func guardianAges(v *ledger.State, gauge func(*prometheus.Desc, float64, ...string)) {
	var snapshots, heartbeats []uint64
	var recent uint64
	for _, key := range v.Params.Guardians {
		_, snapshot := v.GuardianSeen(key)
		if snapshots = append(snapshots, snapshot); snapshot+ledger.WatchingMillis > v.Millis {
			recent++
		}
	}
	needed := v.Params.GuardianQuorum
	if !v.GuardiansWatching() { // Bonds under former guardians can depend on one who is missing from the quorum.
		needed = min(max(needed, recent+1), uint64(len(snapshots)))
	}
	for _, key := range v.Params.EscrowGuardians {
		seen, _ := v.GuardianSeen(key)
		heartbeats = append(heartbeats, seen)
	}
	report := func(role string, millis []uint64, quorum uint64) {
		if slices.Sort(millis); quorum > 0 {
			since := max(millis[len(millis)-int(quorum)], v.Genesis.Millis)
			gauge(descWatched, float64(v.Millis-min(since, v.Millis))/1000, role)
		}
	}
	report("bond", snapshots, needed)
	report("escrow", heartbeats, v.Params.EscrowQuorum)
}
