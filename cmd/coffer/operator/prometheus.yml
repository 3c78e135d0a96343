# Prometheus configuration for compose.yaml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

# Without an Alertmanager, alerts are shown in Prometheus and Grafana, but notify nobody.
# alerting:
#   alertmanagers:
#     - static_configs: [{targets: ["127.0.0.1:9093"]}]

scrape_configs:
  - job_name: coffer
    authorization: {credentials_file: /run/secrets/metrics-token}
    static_configs: [{targets: ["127.0.0.1:7201"]}]
