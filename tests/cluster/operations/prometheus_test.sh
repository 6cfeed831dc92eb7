#!/usr/bin/env bash
# The alert rules and the Grafana dashboard, in a real Prometheus that scrapes a cluster with TLS.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

PATH=$TOP/build/prometheus/run:$PATH
command -v promtool >/dev/null || { skip "Prometheus" "scripts/deps.sh --prometheus provides it"; done_testing; }
DEPLOY=$TOP/scripts/deploy

check "the alert rules pass their cases" promtool test rules "$TOP/tests/deploy/alerts_test.yaml"
equals "every alert has a case" "$(sed -n 's/.*- alert: //p' "$DEPLOY/prometheus-alerts.yaml" | sort)" \
    "$(sed -n 's/^ *alertname: //p' "$TOP/tests/deploy/alerts_test.yaml" | sort -u)"
equals "and is in the manual" "$(sed -n 's/.*- alert: //p' "$DEPLOY/prometheus-alerts.yaml")" \
    "$(grep -oE '^\| `Gureum\w+' "$TOP/docs/operating/monitoring.md" | cut -c4-)"

up scraped --datacenters eu:2,us:1 --secure
must "$TOP/scripts/cluster.sh" certs user prometheus --role write --dir "$DIR/keys" <<<secret
for i in 1 2 3; do kill -HUP "$(cat "$DIR/n$i/gate.pid")"; done
gate() { curl -fsS --cacert "$DIR/keys/authority.pem" -u prometheus:secret "https://localhost:$(http_port 1)$1" "${@:2}"; }
within 30 gate /kv/key -X PUT -d value || die "the gateway accepts the new user"
gate /metrics >"$TMP/metrics"
run promtool check metrics <"$TMP/metrics"
# shellcheck disable=SC2154 # run sets err
equals "promtool accepts the metrics" "" "$err"

PORT=$(($(http_port 1) + 50))
# A gateway waits one second for a dead node, so a scrape needs more time than that.
cat >"$TMP/prometheus.yaml" <<YAML
global: {scrape_interval: 2s, evaluation_interval: 1s}
rule_files: ["$DEPLOY/prometheus-alerts.yaml"]
scrape_configs:
  - job_name: gureum
    scheme: https
    tls_config: {ca_file: "$DIR/keys/authority.pem"}
    basic_auth: {username: prometheus, password: secret}
    static_configs:
      - targets: ["localhost:$(http_port 1)", "localhost:$(http_port 2)", "localhost:$(http_port 3)"]
YAML
start_job prometheus --config.file="$TMP/prometheus.yaml" --storage.tsdb.path="$TMP/series" \
    --web.listen-address="127.0.0.1:$PORT" 2>"$TMP/prometheus.log"

has_all_data() { gate /kv/key && python3 "$TOP/tests/deploy/queries.py" "$DEPLOY" "$PORT"; }
soon "every query of the dashboard and every series of the rules has data" 30 has_all_data

alerts_are() {
    local found
    found=$(curl -fsS "127.0.0.1:$PORT/api/v1/alerts") || return
    found=$(grep -oE 'Gureum[A-Za-z]+' <<<"$found" | sort -u | xargs)
    echo "$found"
    [ "$found" = "$*" ]
}
soon "a healthy cluster has no alert" 30 alerts_are
nodes_are() { python3 "$TOP/tests/deploy/queries.py" "$DEPLOY" "$PORT" "Nodes up" "$1"; }
soon "and its dashboard is green" 30 nodes_are green
must cluster kill 2
must kill -KILL "$(pid_of 3)"
soon "the loss of a machine and of a node is noticed" 30 \
    alerts_are GureumDatacenterUnreachable GureumGatewayDown GureumNoRedundancy GureumNodeDown GureumReplicasMissing
soon "the dashboard is red with one of three nodes" 30 nodes_are red
done_testing
