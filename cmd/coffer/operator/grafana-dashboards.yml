# Grafana provisioning for compose.yaml: where to find the dashboard.
apiVersion: 1
providers:
  - name: coffer
    type: file
    options: {path: /etc/grafana/dashboards}
