# One operator's Coffer node, with Prometheus, Alertmanager and Grafana. docs/operate/node.md has the
# set-up steps.
#
# The containers use the host's network, and only the node's peer port listens beyond loopback. The
# node serves metrics on loopback only. Prometheus could also reach them by joining the network of
# the node's container, but would then lose its own network just when it must report a dead node.
name: coffer

x-common: &common
  network_mode: host
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: {driver: local} # This driver rotates its files.

services:
  coffer:
    <<: *common
    image: coffer:0.7.0
    # Load the image from a release that you have verified. Never run a registry's image of this name.
    pull_policy: never
    command: [node, start, --dir, /var/lib/coffer, --passphrase-file, /run/secrets/passphrase]
    environment:
      COFFER_API: http://127.0.0.1:7001 # For commands such as "docker compose run --rm coffer status".
    user: "65532:65532"
    read_only: true
    tmpfs: [/tmp]
    volumes:
      # A directory of the host, so that "docker compose down --volumes" cannot delete key shares.
      - {type: bind, source: /var/lib/coffer, target: /var/lib/coffer, bind: {create_host_path: false}}
    secrets: [passphrase, metrics-token]
    # On SIGTERM the node transfers leadership and finishes open calls.
    stop_grace_period: 20s
    ulimits:
      core: 0 # Key shares are held in memory.
      nofile: 65536

  prometheus:
    <<: *common
    image: prom/prometheus:v3.13.5
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --web.listen-address=127.0.0.1:9090
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=90d
      - --storage.tsdb.retention.size=2GB
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    secrets: [metrics-token]

  alertmanager:
    <<: *common
    image: prom/alertmanager:v0.34.2
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --web.listen-address=127.0.0.1:9093
      - --cluster.listen-address= # Clustering would listen on all interfaces.
      - --storage.path=/alertmanager
    volumes:
      - ./alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro
      - alertmanager:/alertmanager

  grafana:
    <<: *common
    image: grafana/grafana:13.2.6
    environment:
      GF_SERVER_HTTP_ADDR: 127.0.0.1
      GF_SERVER_HTTP_PORT: "3000"
      # Grafana reads this file itself, and does not start if it cannot.
      GF_SECURITY_ADMIN_PASSWORD: $$__file{/run/secrets/grafana-password}
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/coffer.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_NEWS_NEWS_FEED_ENABLED: "false"
      # Grafana would otherwise download and run the newest plugins at every start.
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
      GF_PLUGINS_PREINSTALL_AUTO_UPDATE: "false"
    volumes:
      - ./grafana-datasources.yml:/etc/grafana/provisioning/datasources/coffer.yml:ro
      - ./grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/coffer.yml:ro
      - ./dashboard.json:/etc/grafana/dashboards/coffer.json:ro
      - grafana:/var/lib/grafana
    secrets: [grafana-password]

secrets:
  passphrase: {file: /etc/coffer/secrets/passphrase}
  metrics-token: {file: /etc/coffer/secrets/metrics-token}
  grafana-password: {file: /etc/coffer/secrets/grafana-password}

volumes:
  prometheus:
  alertmanager:
  grafana:
