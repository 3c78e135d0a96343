# Prometheus configuration for compose.yaml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
  # If several Prometheus servers share one Alertmanager, each needs its own values here.
  # external_labels: {cluster: main, node: node-1}

rule_files: [alerts.yml]

alerting:
  alertmanagers:
    - static_configs: [{targets: ["127.0.0.1:9093"]}]

scrape_configs:
  - job_name: coffer
    authorization: {credentials_file: /run/secrets/metrics-token}
    static_configs: [{targets: ["127.0.0.1:7201"]}]
