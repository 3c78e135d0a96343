# Prometheus alert rules of one Coffer node. Every metric here is one that the
# node exports (node/collect.go, node/metrics.go); a test holds the two together.
# What to do: docs/runbook.md, one paragraph for each alert.
groups:
  - name: coffer
    rules:
      - alert: Broken
        expr: coffer_halted{why="broken"} == 1
        labels: {severity: page}
      - alert: LedgerBug
        expr: coffer_ledger_panic_age_seconds < 3600
        labels: {severity: page}
      - alert: WithdrawalsStopped
        expr: coffer_withdrawals_stopped == 1
        labels: {severity: page}
      - alert: FloatLow
        expr: coffer_float_ratio < 0.25
        labels: {severity: page}
      - alert: Insolvent
        expr: coffer_asset_halted == 1
        labels: {severity: page}
      - alert: SolvencyUnknown
        expr: coffer_solvency_age_seconds > 300
        for: 2m
        labels: {severity: page}
      - alert: SolvencyDisputed
        expr: coffer_solvency_disputed == 1
        for: 1m
        labels: {severity: page}
      - alert: OutflowsHalted
        expr: coffer_halted{why=~"halt|hold|vote"} == 1
        labels: {severity: page}
      - alert: NodeSignsNothing
        expr: coffer_halted{why="node"} == 1
        for: 1m
        labels: {severity: page}
      - alert: Forked
        expr: coffer_forked_height > 0
        labels: {severity: page}
      - alert: StateUnproven
        expr: coffer_unproven_height > 0
        for: 10m
        labels: {severity: page}
      - alert: PromiseContradicted
        expr: coffer_contradicted_height > 0
        for: 10m
        labels: {severity: page}
      - alert: SnapshotFailed
        expr: coffer_snapshots_failed > 0
        labels: {severity: page}
      - alert: Shunned
        expr: coffer_complaints > 1 or coffer_shunned_members > 0
        labels: {severity: ticket}
      - alert: Equivocation
        expr: increase(coffer_equivocations_total[1h]) > 0
        labels: {severity: page}
      - alert: LeaderProved
        expr: coffer_leaders_proved > 0
        labels: {severity: page}
      - alert: TransactionRefused
        expr: increase(coffer_signer_refusals_total{check="transaction"}[10m]) > 2
        labels: {severity: page}
      - alert: LedgerBehindChain
        expr: increase(coffer_signer_refusals_total{check="fence"}[10m]) > 12
        labels: {severity: page}
      - alert: OwnLimitRefuses
        expr: increase(coffer_signer_refusals_total{check=~"caps|limit|screening"}[1h]) > 0
        labels: {severity: ticket}
      - alert: NoSpareSigner
        expr: coffer_members_spare <= 0
        for: 1m
        labels: {severity: page}
      - alert: MemberSilent
        expr: coffer_member_last_heard_seconds > 60
        labels: {severity: ticket}
      - alert: NoLeader
        expr: coffer_leader_known == 0
        for: 30s
        labels: {severity: page}
      - alert: LeaderUnsteady
        expr: increase(coffer_leader_changes_total[10m]) > 3
        labels: {severity: ticket}
      - alert: ReplicaBehind
        expr: coffer_applied_lag_entries > 2048
        for: 1m
        labels: {severity: ticket}
      - alert: NoCertificates
        expr: coffer_certified_lag_entries > 4096
        for: 1m
        labels: {severity: page}
      - alert: FlipOpen
        expr: coffer_epoch_opening == 1
        for: 5m
        labels: {severity: page}
      - alert: ReshareStuck
        expr: coffer_reshare_try > 1 or coffer_reshare_left_seconds < 300
        labels: {severity: ticket}
      - alert: ChangeDropped
        expr: coffer_epoch_dropped > coffer_epoch
        labels: {severity: ticket}
      - alert: ChangeWaits
        expr: coffer_change_waiting_seconds > 3600
        labels: {severity: ticket}
      - alert: OutflowOld
        expr: coffer_outflow_oldest_seconds{state=~"QUEUED|PLANNED|CANCELLING"} > 1800
        labels: {severity: page}
      - alert: StuckAtFeeCap
        expr: coffer_batches_stuck_at_cap > 0
        for: 10m
        labels: {severity: ticket}
      - alert: BroadcastRefused
        expr: increase(coffer_broadcast_total{answer="refused"}[10m]) > 0
        labels: {severity: page}
      - alert: SessionCulprit
        expr: sum by (peer) (increase(coffer_session_culprits_total[1h])) >= 3 or increase(coffer_member_proofs_total[1h]) > 0
        labels: {severity: ticket}
      - alert: LateSigningFailures
        expr: coffer_signer_sets > 0 or coffer_abandoned_sessions > 64
        labels: {severity: page}
      - alert: TallyOld
        expr: coffer_tally_age_seconds > 600
        labels: {severity: ticket}
      - alert: ChainUnread
        expr: coffer_chain_read_age_seconds > 60
        labels: {severity: page}
      - alert: BitcoinStale
        expr: coffer_chain_height_age_seconds{chain="btc"} > 3600
        labels: {severity: ticket}
      - alert: EthereumStale
        expr: coffer_chain_height_age_seconds{chain="eth"} > 1200
        labels: {severity: ticket}
      - alert: PriceStale
        expr: coffer_price_age_seconds > 120
        labels: {severity: page}
      - alert: FeeRateStale
        expr: coffer_fee_rate_age_seconds > 600
        labels: {severity: ticket}
      - alert: VenueFails
        expr: increase(coffer_venue_failures_total[10m]) > 20
        labels: {severity: ticket}
      - alert: CapNearlyUsed
        expr: coffer_cap_left_ratio < 0.1
        labels: {severity: ticket}
      - alert: CoverageLow
        expr: coffer_coverage_bps < on(instance, kind) coffer_coverage_wanted_bps
        for: 5m
        labels: {severity: ticket}
      - alert: BondEnds
        expr: coffer_bond_days_left < 14
        labels: {severity: ticket}
      - alert: DiskShort
        expr: coffer_disk_free_bytes < 4294967296
        for: 5m
        labels: {severity: page}
      - alert: DiskFills
        expr: coffer_disk_days_left < 14
        for: 6h
        labels: {severity: ticket}
      - alert: DiskSlow
        expr: coffer_log_sync_seconds > 0.2
        for: 2m
        labels: {severity: ticket}
      - alert: DrillOld
        expr: coffer_drill_age_seconds > 2592000
        for: 1h
        labels: {severity: ticket}
      - alert: BackupOld
        expr: coffer_backup_missing > 0
        for: 10m
        labels: {severity: ticket}
      - alert: PreparamsLow
        expr: coffer_preparams < 1
        for: 30m
        labels: {severity: ticket}
      - alert: SessionChildDied
        expr: increase(coffer_session_children_died_total[1h]) > 0
        labels: {severity: page}
      - alert: LoopRestarted
        expr: increase(coffer_loop_restarts_total[1h]) > 0
        labels: {severity: ticket}
      - alert: NotReady
        expr: coffer_ready == 0
        for: 5m
        labels: {severity: ticket}
      - alert: HistoryFails
        expr: increase(coffer_history_failures_total[1h]) > 0
        labels: {severity: ticket}
      - alert: Paused
        expr: coffer_paused == 1
        labels: {severity: ticket}
