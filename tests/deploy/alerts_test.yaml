# `promtool test rules` runs these cases. Each alert fires when it should, and stays silent when it should not.
rule_files: [../../scripts/deploy/prometheus-alerts.yaml]
evaluation_interval: 1m

tests:
  - name: a restart is no alert, but a longer outage of one machine or one node is
    interval: 1m
    input_series:
      - {series: 'up{job="gureum", instance="a"}', values: 1x20}
      - {series: 'up{job="gureum", instance="b"}', values: 1 0 1 1 1 0x15}
      - {series: 'up{job="gureum", instance="c"}', values: 1x20}
      - {series: 'gureum_gate_info{job="gureum", instance="a"}', values: 1x20}
      - {series: 'up{job="gureum-dns", instance="w"}', values: 0x20}
      - {series: 'gureum_node_up{job="gureum", instance="a"}', values: 1x20}
      - {series: 'gureum_node_up{job="gureum", instance="c"}', values: 1 0 1 1 1 0x15}
    alert_rule_test:
      - {eval_time: 1m, alertname: GureumGatewayDown}
      - {eval_time: 1m, alertname: GureumNodeDown}
      - {eval_time: 10m, alertname: GureumClusterDown}
      - eval_time: 10m
        alertname: GureumGatewayDown
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, instance: b}
            exp_annotations: {summary: The gateway b does not answer.}
      - eval_time: 10m
        alertname: GureumNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, instance: c}
            exp_annotations: {summary: The node beside the gateway c does not answer.}

  - name: a gateway that vanishes from service discovery is an alert, but one that changes its address is not
    interval: 1m
    input_series:
      - {series: 'up{job="gureum", instance="a"}', values: 1x30 stale}
      - {series: 'gureum_gate_info{job="gureum", instance="a"}', values: 1x30 stale}
      - {series: 'up{job="gureum", instance="b"}', values: 1x15 stale}
      - {series: 'gureum_gate_info{job="gureum", instance="b"}', values: 1x15 stale}
      - {series: 'up{job="gureum", instance="c"}', values: _x14 1x60}
      - {series: 'gureum_gate_info{job="gureum", instance="c"}', values: _x14 1x60}
    alert_rule_test:
      - {eval_time: 30m, alertname: GureumGatewayMissing}
      - eval_time: 70m
        alertname: GureumGatewayMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum}
            exp_annotations: {summary: Service discovery has lost 1 of the gateways of gureum.}

  - name: a cluster is down if its gateways have vanished or have no node, and a healthy cluster does not hide it
    interval: 1m
    input_series:
      - {series: 'gureum_gate_info{job="gureum-a", instance="a"}', values: 1 stale}
      - {series: 'gureum_node_up{job="gureum-a", instance="a"}', values: 1 stale}
      - {series: 'gureum_gate_info{job="gureum-b", instance="b"}', values: 1x5}
      - {series: 'gureum_node_up{job="gureum-b", instance="b"}', values: 0x5}
      - {series: 'gureum_gate_info{job="gureum-c", instance="c"}', values: 1x5}
      - {series: 'gureum_node_up{job="gureum-c", instance="c"}', values: 1x5}
    alert_rule_test:
      - eval_time: 3m
        alertname: GureumClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: gureum-a}
            exp_annotations: {summary: No node of gureum-a answers.}
          - exp_labels: {severity: critical, job: gureum-b}
            exp_annotations: {summary: No node of gureum-b answers.}

  - name: the view of one isolated node is no alert about replicas
    interval: 1m
    input_series:
      - {series: 'gureum_node_nodes_may_die{job="gureum", node="n1"}', values: 0x40}
      - {series: 'gureum_node_nodes_may_die{job="gureum", node="n2"}', values: 2x20 0x19}
      - {series: 'gureum_node_partitions_short_of_copies{job="gureum", node="n1"}', values: 4096x40}
      - {series: 'gureum_node_partitions_short_of_copies{job="gureum", node="n2"}', values: 0x20 900x19}
    alert_rule_test:
      - {eval_time: 20m, alertname: GureumNoRedundancy}
      - {eval_time: 30m, alertname: GureumReplicasMissing}
      - eval_time: 23m
        alertname: GureumNoRedundancy
        exp_alerts:
          - exp_labels: {severity: critical, job: gureum}
            exp_annotations: {summary: One more failure in gureum can lose data.}
      - eval_time: 40m
        alertname: GureumReplicasMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum}
            exp_annotations: {summary: 900 partitions of gureum have too few replicas.}

  - name: disks and clocks; damage is reported although it was repaired at once
    interval: 1m
    input_series:
      - {series: 'gureum_node_disk_full{job="gureum", node="n1"}', values: 0x4 1x20}
      - {series: 'gureum_node_partitions_damaged{job="gureum", node="n2"}', values: 0 0 3 0x22}
      - {series: 'gureum_node_store_repair_lacks_bytes{job="gureum", node="n3"}', values: 0x21 5000000x3}
      - {series: 'gureum_node_members_clock_skew{job="gureum", node="n1"}', values: 0x4 1x20}
    alert_rule_test:
      - {eval_time: 4m, alertname: GureumDiskFull}
      - {eval_time: 20m, alertname: GureumDiskDamaged}
      - {eval_time: 10m, alertname: GureumClockSkew}
      - eval_time: 5m
        alertname: GureumDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, job: gureum, node: n1}
            exp_annotations: {summary: "The disk of n1 is full, and the node refuses writes."}
      - eval_time: 8m
        alertname: GureumDiskDamaged
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, node: n2}
            exp_annotations: {summary: n2 has found damaged data on its disk.}
      - eval_time: 23m
        alertname: GureumDiskDamaged
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, node: n3}
            exp_annotations: {summary: n3 has found damaged data on its disk.}
      - eval_time: 20m
        alertname: GureumClockSkew
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum}
            exp_annotations: {summary: The wall clocks of the nodes of gureum disagree.}

  - name: one failed request in a hundred is no alert, and one in ten is; probes do not count
    interval: 1m
    input_series:
      - {series: 'gureum_gate_request_duration_seconds_count{job="gureum"}', values: 0+100x40}
      - {series: 'gureum_gate_request_duration_seconds_count{job="gureum", request="GET /readyz"}', values: 0+30x40}
      - {series: 'gureum_gate_errors_total{job="gureum", request="GET /readyz"}', values: 0+30x40}
      - {series: 'gureum_gate_errors_total{job="gureum"}', values: 0+1x20 30+10x19}
    alert_rule_test:
      - {eval_time: 20m, alertname: GureumRequestsFailing}
      - eval_time: 40m
        alertname: GureumRequestsFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum}
            exp_annotations: {summary: 10% of the requests to gureum fail.}

  - name: the certificate of a node or of a gateway expires in 29 days, and the others in 31
    interval: 1m
    input_series:
      - {series: 'gureum_node_keys_end_seconds{job="gureum", instance="a", node="n1"}', values: 2505600x2}
      - {series: 'gureum_gate_keys_end_seconds{job="gureum", instance="a"}', values: 2678400x2}
      - {series: 'gureum_gate_keys_end_seconds{job="gureum", instance="b"}', values: 2505600x2}
      - {series: 'gureum_gate_keys_end_seconds{job="gureum", instance="c"}', values: 2678400x2}
    alert_rule_test:
      - eval_time: 1m
        alertname: GureumCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, instance: a}
            exp_annotations: {summary: A TLS certificate on a expires within 30 days.}
          - exp_labels: {severity: warning, job: gureum, instance: b}
            exp_annotations: {summary: A TLS certificate on b expires within 30 days.}

  - name: one side of a broken link is enough to report a data centre, and a short lag is no alert
    interval: 1m
    input_series:
      - {series: 'gureum_node_datacenter_nodes_up{job="gureum", node="n1", datacenter="eu"}', values: 3x20}
      - {series: 'gureum_node_datacenter_nodes_up{job="gureum", node="n1", datacenter="us"}', values: 3x9 0x10}
      - {series: 'gureum_node_datacenter_nodes_up{job="gureum", node="n4", datacenter="us"}', values: 3x20}
      - {series: 'gureum_node_datacenter_lag_seconds{job="gureum", node="n1", datacenter="us"}', values: 1x9 0+60x10}
    alert_rule_test:
      - {eval_time: 9m, alertname: GureumDatacenterUnreachable}
      - {eval_time: 9m, alertname: GureumDatacenterBehind}
      - eval_time: 12m
        alertname: GureumDatacenterUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, job: gureum, datacenter: us}
            exp_annotations: {summary: The data centre us of gureum is unreachable.}
      - eval_time: 19m
        alertname: GureumDatacenterBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, datacenter: us}
            exp_annotations: {summary: The data centre us of gureum is more than a minute behind.}

  - name: one write to a large collection raises an alert, which ends by itself
    interval: 1m
    input_series:
      - {series: 'gureum_gate_large_collection_writes_total{job="gureum", instance="a"}', values: 0x4 1x20}
    alert_rule_test:
      - {eval_time: 4m, alertname: GureumCollectionLarge}
      - {eval_time: 20m, alertname: GureumCollectionLarge}
      - eval_time: 6m
        alertname: GureumCollectionLarge
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, instance: a}
            exp_annotations: {summary: A Redis collection has passed half of its limit. The log of a names the key.}

  - name: the scan for unused pages is overdue after a day
    interval: 1m
    input_series:
      - {series: 'gureum_gate_page_scan_age_seconds{job="gureum", instance="a"}', values: 86200+60x5 0x5}
    alert_rule_test:
      - {eval_time: 3m, alertname: GureumPageScanOverdue}
      - {eval_time: 7m, alertname: GureumPageScanOverdue}
      - eval_time: 5m
        alertname: GureumPageScanOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, instance: a}
            exp_annotations: {summary: a has seen no complete scan for unused pages for a day. Run kvcli collections collect.}

  - name: a users file that is not in force raises an alert, unless it is only being replaced
    interval: 1m
    input_series:
      - {series: 'gureum_gate_users_file_problem{job="gureum", instance="a"}', values: 0 1 1 0}
      - {series: 'gureum_gate_users_file_problem{job="gureum", instance="b"}', values: 0 2 2 0}
      - {series: 'gureum_gate_users_file_problem{job="gureum", instance="c"}', values: 0 0 2 0}
    alert_rule_test:
      - {eval_time: 3m, alertname: GureumUsersNotApplied}
      - eval_time: 2m
        alertname: GureumUsersNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, instance: a}
            exp_annotations: {summary: "Users of a may have outdated rights, because its users file has several lines for one user."}
          - exp_labels: {severity: warning, job: gureum, instance: b}
            exp_annotations: {summary: "Users of b may have outdated rights, because its users file is damaged or missing."}

  - name: one refusal raises an alert, unless the command is unknown
    interval: 1m
    input_series:
      - {series: 'gureum_gate_refusals_total{job="gureum", instance="a", reason="unsupported"}', values: 0x4 1x20}
      - {series: 'gureum_gate_refusals_total{job="gureum", instance="a", reason="unknown"}', values: 0+5x25}
    alert_rule_test:
      - {eval_time: 4m, alertname: GureumCommandsRefused}
      - {eval_time: 20m, alertname: GureumCommandsRefused}
      - eval_time: 6m
        alertname: GureumCommandsRefused
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, instance: a, reason: unsupported}
            exp_annotations: {summary: a has refused Redis commands as unsupported. Its log has the details.}

  - name: a link between gateways raises an alert only if it stays missing
    interval: 1m
    input_series:
      - {series: 'gureum_gate_peer_links_missing{job="gureum", instance="a"}', values: 0 1 0 1x10}
    alert_rule_test:
      - {eval_time: 7m, alertname: GureumGatewayLinkMissing}
      - eval_time: 9m
        alertname: GureumGatewayLinkMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum, instance: a}
            exp_annotations: {summary: a cannot reach a gateway that other gateways reach.}

  - name: overdue garbage raises one alert that names the cause
    interval: 1m
    input_series:
      - {series: 'gureum_node_garbage_overdue{job="gureum", instance="a"}', values: 0x4 1x19 2x9 3x9 0x9}
      - {series: 'gureum_node_garbage_overdue{job="gureum", instance="b"}', values: 0x54}
    alert_rule_test:
      - {eval_time: 15m, alertname: GureumGarbageOverdue}
      - {eval_time: 50m, alertname: GureumGarbageOverdue}
      - eval_time: 22m
        alertname: GureumGarbageOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum}
            exp_annotations:
              summary: gureum cannot collect its tombstones and expired keys, because a member is down or evicted.
      - eval_time: 30m
        alertname: GureumGarbageOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum}
            exp_annotations:
              summary: gureum cannot collect its tombstones and expired keys, because a ring change is unfinished.
      - eval_time: 40m
        alertname: GureumGarbageOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: gureum}
            exp_annotations:
              summary: gureum cannot collect its tombstones and expired keys, because its collection rounds fail or fall behind.
