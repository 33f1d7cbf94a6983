# Prometheus rules for the metrics of METRICS_FILE. The label "instance" is that of the host's node_exporter.
groups:
  - name: consul-docker-host
    rules:
      - alert: ConsulHostBroken
        expr: consul_docker_host_link == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.link }} is broken; run consul-docker-host check"
      - alert: ConsulHostWarning
        expr: consul_docker_host_link == 0.5
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.link }} has a warning; run consul-docker-host check"
      - alert: ConsulNoLeader
        expr: consul_docker_host_has_leader == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no Consul leader"
      # Only servers have raft_voters, so clients do not repeat the next two alerts.
      - alert: ConsulServerDown
        expr: consul_docker_host_servers_alive < consul_docker_host_raft_peers and consul_docker_host_raft_voters
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds only {{ $value }} Consul servers alive"
      - alert: ConsulServerRemoved
        expr: consul_docker_host_raft_voters < max_over_time(consul_docker_host_raft_voters[6h])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the cluster has shrunk to {{ $value }} voters"
      - alert: ConsulCertificateExpires
        # The check knows which certificates are short-lived on purpose.
        expr: >-
          consul_docker_host_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          and ignoring (certificate, link) consul_docker_host_link{link="certificates"} < 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.certificate }} expires within 7 days, or has expired"
      - alert: ConsulBackupOld
        expr: time() - consul_docker_host_backup_last_success_timestamp_seconds > 26 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no Consul backup of the last 26 hours"
      - alert: ConsulMetricsStale
        expr: time() - consul_docker_host_check_timestamp_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the metrics are old; see journalctl -u consul-docker-host-metrics"
