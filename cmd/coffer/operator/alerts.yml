# Prometheus alerting rules for one Coffer node.
#
# docs/runbook.md gives the symptom, cause and steps for each alert, under the alert's name.
# An alert with the severity "page" needs attention at once. A "ticket" can wait a day.
# Some alerts have one rule for each severity. alertmanager.yml mutes the symptoms of a cause, which
# works only if the cause fires first, so keep the order of the "for" durations.
# The rules expect the node's scrape job to be named "coffer".
groups:
  - name: coffer
    rules:
      - alert: NodeDown
        expr: up{job="coffer"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Prometheus cannot scrape the node at {{ $labels.instance }}, so no other alert can fire for it."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#nodedown
      - alert: NodeMissing
        expr: absent(up{job="coffer"})
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Prometheus has no target in the job coffer, so it would not notice a dead node."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#nodemissing
      - alert: Broken
        expr: coffer_halted{why="broken"} == 1
        labels: {severity: page}
        annotations:
          summary: "A log entry triggered a bug in Coffer, and all payouts are halted."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#broken
      - alert: LedgerBug
        expr: coffer_ledger_panic_age_seconds < 3600
        labels: {severity: ticket}
        annotations:
          summary: "A log entry triggered a bug in Coffer within the last hour and was rolled back."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#ledgerbug
      - alert: WithdrawalsStopped
        expr: coffer_withdrawals_stopped == 1
        labels: {severity: page}
        annotations:
          summary: "Withdrawals from the {{ $labels.asset }} pool are stopped."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#withdrawalsstopped
      - alert: FloatLow
        expr: coffer_float_ratio < 0.25 >= 0.05
        labels: {severity: ticket}
        annotations:
          summary: "The float in the {{ $labels.vault }} vault on {{ $labels.chain }} is below a quarter of its initial amount, so check coffer treasury for unfilled float offers."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#floatlow
      - alert: FloatLow
        expr: coffer_float_ratio < 0.05 or coffer_float_units == 0
        labels: {severity: page}
        annotations:
          summary: "The float in the {{ $labels.vault }} vault on {{ $labels.chain }} is empty or nearly so, which delays deposits and payouts."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#floatlow
      - alert: Insolvent
        expr: coffer_asset_halted == 1
        labels: {severity: page}
        annotations:
          summary: "Payouts of {{ $labels.asset }} are halted, possibly because custody holds less than the ledger owes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#insolvent
      - alert: SolvencyUnknown
        expr: coffer_solvency_age_seconds > 300
        for: 2m
        labels:
          severity: page
          # By convention, an asset's ID ends with its chain, as in usdt.eth. The inhibition rules compare this label.
          chain: '{{ reReplaceAll "^.*[.]" "" $labels.asset }}'
        annotations:
          summary: "No reconciliation has confirmed the custody of {{ $labels.asset }} for five minutes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#solvencyunknown
      - alert: SolvencyDisputed
        expr: coffer_solvency_disputed == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "This node sees less {{ $labels.asset }} in custody than the other members attested."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#solvencydisputed
      - alert: OutflowsHalted
        expr: coffer_halted{why=~"halt|hold|vote"} == 1 and ignoring(why) coffer_all_payouts_halted == 1
        labels: {severity: page, scope: all}
        annotations:
          summary: "All payouts are halted until a vote lifts the halt."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#outflowshalted
      - alert: OutflowsHalted
        expr: coffer_halted{why=~"halt|hold|vote"} == 1 unless ignoring(why) coffer_all_payouts_halted == 1
        labels: {severity: page}
        annotations:
          summary: "The payouts of at least one chain are halted until a vote lifts the halt."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#outflowshalted
      - alert: NodeSignsNothing
        expr: coffer_halted{why="node"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "This node cannot sign because it lacks a key share or its disk has failed."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#nodesignsnothing
      - alert: Forked
        expr: coffer_forked_height > 0
        labels: {severity: page}
        annotations:
          summary: "Other members hold a different history or state than this node."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#forked
      - alert: StateUnproven
        expr: coffer_unproven_height > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "Too few members have confirmed the snapshot that this node received, so it does not sign."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#stateunproven
      - alert: PromiseContradicted
        expr: coffer_contradicted_height > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "This node's history contradicts a head that it approved earlier, so it does not sign."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#promisecontradicted
      - alert: SnapshotFailed
        expr: coffer_snapshots_failed > 0
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "This node could not write or verify a snapshot, so its log keeps growing."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#snapshotfailed
      - alert: Shunned
        expr: coffer_complaints > 1 or coffer_shunned_members > 0
        labels: {severity: ticket}
        annotations:
          summary: "Members have complained about the leader or have rejected it."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#shunned
      - alert: Equivocation
        expr: increase(coffer_equivocations_total[1h]) > 0
        labels: {severity: page}
        annotations:
          summary: "A member approved two different heads at the same height."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#equivocation
      - alert: LeaderProved
        expr: coffer_leaders_proved > 0
        labels: {severity: page}
        annotations:
          summary: "A leader signed two different entries for the same position in the log."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#leaderproved
      - alert: TransactionRefused
        expr: increase(coffer_signer_refusals_total{check="transaction"}[10m]) > 2
        labels: {severity: page}
        annotations:
          summary: "This node repeatedly refused to sign transactions that do not match its ledger."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#transactionrefused
      - alert: LedgerBehindChain
        expr: increase(coffer_signer_refusals_total{check="fence"}[10m]) > 12
        labels: {severity: page}
        annotations:
          summary: "A chain shows payouts that this node's ledger does not know, so the node does not sign there."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#ledgerbehindchain
      - alert: OwnLimitRefuses
        expr: increase(coffer_signer_refusals_total{check=~"caps|limit|screening"}[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "This node refused to sign a payout because of an outflow cap, a local limit or screening."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#ownlimitrefuses
      - alert: NoSpareSigner
        expr: coffer_chain_members_spare <= 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No member is spare on {{ or $labels.chain `any chain` }}, so one more failure stops payouts there."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#nosparesigner
      # This rule waits for four of the last ten minutes, because a member that flaps would reset a "for" duration.
      - alert: NoSpareSigner
        expr: coffer_chain_members_spare < 0 and count_over_time((coffer_chain_members_spare < 0)[10m:15s]) > 16
        labels: {severity: page}
        annotations:
          summary: "Too few members are able to sign, so payouts have stopped on {{ or $labels.chain `every chain` }}."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#nosparesigner
      - alert: MemberSilent
        expr: coffer_member_last_heard_seconds > 60
        labels: {severity: ticket}
        annotations:
          summary: "This node has had no contact with {{ $labels.peer }} for a minute."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#membersilent
      - alert: NoLeader
        expr: coffer_leader_known == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "This node has no leader and rejects requests."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#noleader
      - alert: LeaderUnsteady
        expr: increase(coffer_leader_changes_total[10m]) > 3
        labels: {severity: ticket}
        annotations:
          summary: "The leader changed more than three times in ten minutes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#leaderunsteady
      - alert: ReplicaBehind
        expr: coffer_applied_lag_entries > 2048
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "This node is more than 2,048 log entries behind the cluster."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#replicabehind
      - alert: NoCertificates
        expr: coffer_certified_lag_entries > 4096
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Too few members approve the log, so no new payouts are signed."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#nocertificates
      - alert: FlipOpen
        expr: coffer_epoch_opening == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The next epoch has waited five minutes for its activation, and no new payouts are planned."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#flipopen
      - alert: ReshareStuck
        expr: coffer_reshare_try > 1 or coffer_reshare_left_seconds < 300
        labels: {severity: ticket}
        annotations:
          summary: "A resharing has failed at least once or is close to its deadline."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#resharestuck
      - alert: ChangeDropped
        expr: coffer_epoch_dropped > coffer_epoch
        labels: {severity: ticket}
        annotations:
          summary: "A committee change was abandoned because its resharing failed."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#changedropped
      - alert: ChangeWaits
        expr: coffer_change_waiting_seconds > 3600
        labels: {severity: ticket}
        annotations:
          summary: "An approved committee change has waited more than an hour to begin."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#changewaits
      - alert: OutflowOld
        expr: coffer_outflow_oldest_seconds{state=~"QUEUED|PLANNED|CANCELLING"} > 1800
        labels:
          severity: page
          chain: '{{ reReplaceAll "^.*[.]" "" $labels.asset }}'
        annotations:
          summary: "A payout of {{ $labels.asset }} has waited more than half an hour."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#outflowold
      - alert: StuckAtFeeCap
        expr: coffer_batches_stuck_at_cap > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A payout on {{ $labels.chain }} needs a higher network fee than the cluster allows."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#stuckatfeecap
      - alert: BroadcastRefused
        expr: increase(coffer_broadcast_total{answer="refused"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The chain node for {{ $labels.chain }} rejected a signed transaction."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#broadcastrefused
      - alert: SessionCulprit
        expr: sum without (strength, reason) (increase(coffer_session_culprits_total[1h])) >= 3 or increase(coffer_member_proofs_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Signing sessions are failing because of {{ $labels.peer }}."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#sessionculprit
      - alert: LateSigningFailures
        expr: coffer_signer_sets > 0 or coffer_abandoned_sessions > 64
        labels: {severity: page}
        annotations:
          summary: "ECDSA sessions failed in a way that can leak secrets to a malicious signer."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#latesigningfailures
      - alert: TallyOld
        expr: coffer_tally_age_seconds > 600
        labels: {severity: ticket}
        annotations:
          summary: "An attested chain event has lacked a quorum for ten minutes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#tallyold
      - alert: ChainUnread
        expr: coffer_chain_read_age_seconds > 60
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "This node has not been able to read {{ $labels.chain }} for a minute."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#chainunread
      # This rule covers every chain, including future ones, except those with a rule of their own.
      - alert: ChainStale
        expr: coffer_chain_height_age_seconds{chain!~"btc|eth|ltc"} > 600 unless coffer_chain_outage_seconds
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The cluster has seen no new block on {{ $labels.chain }} for ten minutes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#chainstale
      - alert: BitcoinStale
        expr: coffer_chain_height_age_seconds{chain="btc"} > 3600
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The cluster has seen no new Bitcoin block for an hour."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#bitcoinstale
      - alert: LitecoinStale
        expr: coffer_chain_height_age_seconds{chain="ltc"} > 1800
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The cluster has seen no new Litecoin block for half an hour."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#litecoinstale
      - alert: EthereumStale
        expr: coffer_chain_height_age_seconds{chain="eth"} > 1200
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The cluster has seen no new finalized Ethereum block for 20 minutes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#ethereumstale
      - alert: NetworkStale
        expr: coffer_chain_height_age_seconds > coffer_chain_outage_seconds / 2 <= coffer_chain_outage_seconds
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The cluster has seen no new finalized block on {{ $labels.chain }} for half of the time that counts as an outage."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#networkstale
      - alert: NetworkStalled
        expr: coffer_chain_height_age_seconds > coffer_chain_outage_seconds
        labels: {severity: ticket}
        annotations:
          summary: "The network {{ $labels.chain }} has an outage, so no payouts are planned there."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#networkstalled
      - alert: PriceStale
        expr: coffer_price_age_seconds > 120
        labels: {severity: page}
        annotations:
          summary: "The price of {{ $labels.asset }} is more than two minutes old."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#pricestale
      - alert: FeeRateStale
        expr: coffer_fee_rate_age_seconds > 600
        labels: {severity: ticket}
        annotations:
          summary: "The fee rate of {{ $labels.chain }} is more than ten minutes old, so no new payouts are planned there."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#feeratestale
      - alert: VenueFails
        expr: increase(coffer_venue_failures_total[10m]) > 20
        labels: {severity: ticket}
        annotations:
          summary: "The price venue {{ $labels.venue }} keeps failing."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#venuefails
      - alert: CapNearlyUsed
        expr: coffer_cap_left_ratio < 0.1
        labels: {severity: ticket}
        annotations:
          summary: "Less than a tenth of the outflow cap of {{ $labels.asset }} for the {{ $labels.window }} is left."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#capnearlyused
      - alert: CoverageLow
        expr: coffer_coverage_bps < on(instance, kind) coffer_coverage_wanted_bps
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The bonds against {{ $labels.kind }} cover less than the members voted to require."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#coveragelow
      - alert: BondEnds
        expr: coffer_coverage_ahead_bps < on(instance) coffer_coverage_bps{kind="theft"} and on(instance) (coffer_coverage_ahead_bps < 10000 or coffer_coverage_ahead_bps < on(instance) coffer_coverage_wanted_bps{kind="theft"})
        labels: {severity: ticket}
        annotations:
          summary: "External bonds stop counting within 14 days, and the theft cover will then be too low."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#bondends
      - alert: GuardiansNotWatching
        expr: coffer_guardians_age_seconds > 43200
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "No quorum of {{ $labels.role }} guardians has been seen watching for {{ $value | humanizeDuration }}."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#guardiansnotwatching
      - alert: EscrowUnliquidated
        expr: coffer_escrow_unliquidated > 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "An escrow loan is unhealthy or due, and nobody has liquidated it."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#escrowunliquidated
      - alert: EscrowGuardiansSilent
        expr: coffer_escrow_liquidation_age_seconds{phase="SEIZED"} > 1200
        labels: {severity: page}
        annotations:
          summary: "The guardians have not signed the collection of an escrow for 20 minutes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#escrowguardianssilent
      - alert: EscrowLiquidationUndone
        expr: coffer_escrow_undone_age_seconds < 3600
        labels: {severity: ticket}
        annotations:
          summary: "The liquidation of an escrow loan was undone, and its liquidator was refunded."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#escrowliquidationundone
      - alert: EscrowCollectionStuck
        expr: coffer_escrow_liquidation_age_seconds{phase="COLLECTING"} > 14400
        labels: {severity: page}
        annotations:
          summary: "The collection of an escrow is not final four hours after its liquidation."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#escrowcollectionstuck
      - alert: EscrowNearExit
        expr: coffer_escrow_exit_blocks < 2016
        labels: {severity: page}
        annotations:
          summary: "In less than two weeks, a borrower can take the collateral of an open escrow loan."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#escrownearexit
      - alert: EscrowPermitOld
        expr: coffer_escrow_permit_age_seconds > 1800
        labels: {severity: ticket}
        annotations:
          summary: "A borrower has waited for more than 30 minutes for the permit that releases their coins."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#escrowpermitold
      - alert: DiskShort
        expr: coffer_disk_free_bytes < 4294967296
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Less than 4 GiB is free on the disk of the data directory."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#diskshort
      - alert: DiskFills
        expr: coffer_disk_days_left < 14
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "At its current rate of growth, this node will run short of disk space within two weeks."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#diskfills
      - alert: DiskSlow
        expr: coffer_log_sync_seconds > 0.2
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Writes to the log are so slow that this node rejects requests."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#diskslow
      - alert: VoteAwaited
        expr: coffer_votes_awaited > 0 unless coffer_urgent_votes_awaited > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "A proposal awaits this member's vote."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#voteawaited
      - alert: VoteAwaited
        expr: coffer_urgent_votes_awaited > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "An urgent proposal, such as a halt or a key rotation, awaits this member's vote."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#voteawaited
      - alert: UpgradeWaiting
        expr: coffer_upgrade_wait_seconds > 259200
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The cluster has not decided on this release's protocol version for three days, so it lacks that version's fixes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#upgradewaiting
      - alert: DrillOld
        expr: coffer_drill_age_seconds > 2592000
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "No recovery drill has been recorded for 30 days."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#drillold
      - alert: BackupOld
        expr: coffer_backup_missing > 0 or coffer_backup_outdated > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "This node holds key shares or settings that are in no backup."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#backupold
      - alert: JournalFails
        expr: coffer_journal_failing > 0
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "This node does not sign because of its journal, so repair or move the journal, since removing it would cost the cluster a witness."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#journalfails
      - alert: JournalNoWitness
        expr: coffer_journal_witness == 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "This node has no journal that would be a witness in a recovery."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#journalnowitness
      - alert: JournalSnapshotFails
        expr: coffer_journal_snapshot_failing > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "This node cannot write a snapshot to its journal or prune it, so the journal keeps growing."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#journalsnapshotfails
      - alert: PreparamsLow
        expr: coffer_preparams < 1
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "This node has had no pre-parameters for half an hour, which would delay a resharing."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#preparamslow
      - alert: SessionChildDied
        expr: increase(coffer_session_children_died_total[1h]) > 0
        labels: {severity: page}
        annotations:
          summary: "A process that ran a signing session has crashed."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#sessionchilddied
      - alert: LoopRestarted
        expr: increase(coffer_loop_restarts_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The background task {{ $labels.loop }} stalled and was restarted."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#looprestarted
      - alert: NotReady
        expr: coffer_ready == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "This node has not been ready to serve clients for five minutes."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#notready
      - alert: HistoryFails
        expr: increase(coffer_history_failures_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "This node could not read or write its history files."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#historyfails
      - alert: ArchiveIncomplete
        expr: coffer_archive_missing_segments > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "This node lacks finished deposits or payouts, so some API calls fail."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#archiveincomplete
      - alert: Paused
        expr: coffer_paused == 1
        labels: {severity: ticket}
        annotations:
          summary: "An operator has paused all payouts."
          runbook_url: https://github.com/coffer-network/coffer/blob/main/docs/runbook.md#paused
