# Alertmanager configuration for the rules in alerts.yml. It needs Alertmanager 0.22 or later.
#
# NOBODY IS NOTIFIED until you fill in the two receivers. docs/operate/node.md shows how to test them.
#
# If several Prometheus servers share one Alertmanager, give each the external labels "cluster" and
# "node". Their targets have the same address, so one node's alert could otherwise mute another's.
receivers:
  - name: page # Wakes somebody.
    # pagerduty_configs: [{routing_key: KEY}]
  - name: ticket # Is read within a day.
    # webhook_configs: [{url: "http://127.0.0.1:5001/"}]

route:
  receiver: page
  group_by: [alertname, cluster, node, job, instance] # Several assets or chains share one notification.
  group_wait: 30s
  group_interval: 2m
  repeat_interval: 4h
  routes:
    - matchers: [severity = ticket]
      receiver: ticket
      group_wait: 5m
      group_interval: 30m
      repeat_interval: 24h

# A cause that pages mutes its symptoms on the same node. The "for" durations in alerts.yml let each
# cause fire first. Alerts for theft, forks, solvency, keys and escrow deadlines are not muted, except
# for SolvencyUnknown and SnapshotFailed while their own cause pages. Only a cause that affects all
# chains may mute an alert of another chain.
inhibit_rules:
  # Without a leader, nothing advances.
  - source_matchers: [severity = page, alertname = NoLeader]
    target_matchers: ['alertname =~ "NoSpareSigner|NoCertificates|FlipOpen|OutflowOld|MemberSilent|ReplicaBehind|TallyOld|NotReady"']
    equal: [cluster, node, job, instance]

  # This node is one of those that cannot sign, and its operator already knows why.
  - source_matchers: [severity = page, 'alertname =~ "JournalFails|NodeSignsNothing"']
    target_matchers: [alertname = NoSpareSigner]
    equal: [cluster, node, job, instance]

  # Too few members can sign. NoSpareSigner fires for each affected chain, and also without a chain
  # if the cause affects all of them. Only that alert mutes the symptoms that have no chain.
  - source_matchers: [severity = page, alertname = NoSpareSigner]
    target_matchers: ['alertname =~ "NoSpareSigner|NoCertificates|FlipOpen|OutflowOld|EscrowPermitOld|ReshareStuck"']
    equal: [cluster, node, job, instance, chain]

  # All payouts are known to wait.
  - source_matchers: [severity = page, 'alertname =~ "Broken|NoCertificates|FlipOpen"']
    target_matchers: ['alertname =~ "OutflowOld|EscrowPermitOld"']
    equal: [cluster, node, job, instance]

  # All payouts are halted. The halt of one chain raises Insolvent for its assets instead.
  - source_matchers: [severity = page, scope = all, alertname = OutflowsHalted]
    target_matchers: ['alertname =~ "OutflowOld|EscrowPermitOld"']
    equal: [cluster, node, job, instance]

  # One asset is halted.
  - source_matchers: [severity = page, alertname = Insolvent]
    target_matchers: ['alertname =~ "SolvencyUnknown|OutflowOld"']
    equal: [cluster, node, job, instance, asset]

  # One asset's custody is not confirmed.
  - source_matchers: [severity = page, 'alertname =~ "SolvencyUnknown|SolvencyDisputed"']
    target_matchers: [alertname = OutflowOld]
    equal: [cluster, node, job, instance, asset]

  # One chain cannot be read.
  - source_matchers: [severity = page, alertname = ChainUnread]
    target_matchers: ['alertname =~ "NoSpareSigner|SolvencyUnknown|OutflowOld|FeeRateStale|ChainStale|BitcoinStale|LitecoinStale|EthereumStale|NetworkStale|NetworkStalled"']
    equal: [cluster, node, job, instance, chain]

  # One chain has no money for fees. On Bitcoin and Litecoin, only small payouts need the float.
  - source_matchers: [severity = page, 'chain !~ "btc|ltc"', alertname = FloatLow]
    target_matchers: ['alertname =~ "OutflowOld|StuckAtFeeCap"']
    equal: [cluster, node, job, instance, chain]

  # The disk is full.
  - source_matchers: [severity = page, alertname = DiskShort]
    target_matchers: ['alertname =~ "SnapshotFailed|DiskFills|HistoryFails|NotReady"']
    equal: [cluster, node, job, instance]

  # The journal cannot be written.
  - source_matchers: [severity = page, alertname = JournalFails]
    target_matchers: ['alertname =~ "JournalNoWitness|JournalSnapshotFails"']
    equal: [cluster, node, job, instance]
