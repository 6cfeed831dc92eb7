# Alert rules for Prometheus. They expect one scrape job for each cluster, with one gateway for each node.
# docs/operating/monitoring.md has the job, and explains what to do about each alert.
groups:
  - name: gureum
    rules:
      # A job counts as a cluster if it has had a gateway within the last day. Its name therefore does not matter.
      - alert: GureumGatewayDown
        expr: up == 0 and on (job) group by (job) (last_over_time(gureum_gate_info[1d]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The gateway {{ $labels.instance }} does not answer."
      # A target that has left service discovery has no series `up`. The targets are counted, because a new pod has a new
      # address. A count must have held for several minutes, because an old and a new target can overlap.
      - alert: GureumGatewayMissing
        expr: >-
          max_over_time(min_over_time((count by (job) (gureum_gate_info))[10m:5m])[1d:5m]) - count by (job) (up) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Service discovery has lost {{ $value }} of the gateways of {{ $labels.job }}."
      - alert: GureumNodeDown
        expr: gureum_node_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The node beside the gateway {{ $labels.instance }} does not answer."
      - alert: GureumClusterDown
        expr: group by (job) (last_over_time(gureum_gate_info[1d])) unless on (job) gureum_node_up == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} answers."
      # The most hopeful node counts, because a node that is cut off from the others sees all of them as down.
      - alert: GureumNoRedundancy
        expr: max by (job) (gureum_node_nodes_may_die) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "One more failure in {{ $labels.job }} can lose data."
      - alert: GureumReplicasMissing
        expr: min by (job) (gureum_node_partitions_short_of_copies) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have too few replicas."
      # The most pessimistic node counts, because each side of a broken link sees its own nodes as up.
      - alert: GureumDatacenterUnreachable
        expr: min by (job, datacenter) (gureum_node_datacenter_nodes_up) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The data centre {{ $labels.datacenter }} of {{ $labels.job }} is unreachable."
      - alert: GureumDatacenterBehind
        expr: max by (job, datacenter) (gureum_node_datacenter_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The data centre {{ $labels.datacenter }} of {{ $labels.job }} is more than a minute behind."
      - alert: GureumDiskFull
        expr: gureum_node_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.node }} is full, and the node refuses writes."
      - alert: GureumDiskDamaged
        expr: max_over_time(gureum_node_partitions_damaged[10m]) > 0 or gureum_node_store_repair_lacks_bytes > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} has found damaged data on its disk."
      # The metric's value is the cause. The lowest value is the most specific one.
      - alert: GureumGarbageOverdue
        expr: min by (job) (gureum_node_garbage_overdue > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }} cannot collect its tombstones and expired keys, because
            {{ if eq $value 1.0 }}a member is down or evicted{{ else if eq $value 2.0 }}a ring change is unfinished{{ else }}its
            collection rounds fail or fall behind{{ end }}.
      - alert: GureumClockSkew
        expr: max by (job) (gureum_node_members_clock_skew) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The wall clocks of the nodes of {{ $labels.job }} disagree."
      - alert: GureumRequestsFailing
        expr: >-
          sum by (job) (rate(gureum_gate_errors_total{request!~"GET /(healthz|readyz|metrics)"}[5m]))
          / sum by (job) (rate(gureum_gate_request_duration_seconds_count{request!~"GET /(healthz|readyz|metrics)"}[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail."
      - alert: GureumCollectionLarge
        expr: increase(gureum_gate_large_collection_writes_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A Redis collection has passed half of its limit. The log of {{ $labels.instance }} names the key."
      - alert: GureumPageScanOverdue
        expr: gureum_gate_page_scan_age_seconds > 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen no complete scan for unused pages for a day. Run kvcli collections collect."
      - alert: GureumCommandsRefused
        # Client libraries probe for unknown commands, and do without them.
        expr: increase(gureum_gate_refusals_total{reason!="unknown"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused Redis commands as {{ $labels.reason }}. Its log has the details."
      - alert: GureumGatewayLinkMissing
        expr: gureum_gate_peer_links_missing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a gateway that other gateways reach."
      - alert: GureumUsersNotApplied
        expr: gureum_gate_users_file_problem > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Users of {{ $labels.instance }} may have outdated rights, because its users file
            {{ if eq $value 1.0 }}has several lines for one user{{ else }}is damaged or missing{{ end }}.
      - alert: GureumCertificateExpiring
        expr: min by (job, instance) ({__name__=~"gureum_(node|gate)_keys_end_seconds"}) - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A TLS certificate on {{ $labels.instance }} expires within 30 days."
