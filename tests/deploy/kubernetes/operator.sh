# shellcheck shell=bash
# What kubernetes_cluster_test.sh does with Gureum's pods, and with a client pod in the namespace `shop`. Source it after cluster.sh.

LABEL=app.kubernetes.io/name=gureum
RECORDS=$SHARED/records # The writers list their keys here.
WRITERS=() WRITER_JOBS=()

# shellcheck source=tests/cluster/pages.sh
page_block() (. "$TOP/tests/cluster/pages.sh" && block_with "$TOP/docs/operating/containers.md" "$1")

# types CASE TEXT [SED_SCRIPT]: runs the first block of the page that contains TEXT, or the lines of it that the script leaves.
# The test ends if a command fails. Every writer must then get further writes acknowledged.
types() {
    local commands mode
    commands=$(page_block "$2" | sed "${3:-}")
    [ -n "$commands" ] || die "$1" "the page has no block with '$2'"
    run env -C "$TOP" HOME="$TMP/home" timeout $((200 * PATIENCE)) bash -e -o pipefail -c "$commands" </dev/null
    # shellcheck disable=SC2154 # run sets them
    [ "$status" = 0 ] || die "$1" "exit $status of: $commands" "$(tail -n 8 <<<"$out")" "$(tail -n 8 <<<"$err")" "$(describe_pods)"
    ok "$1 (after $SECONDS s)"
    for mode in "${WRITERS[@]}"; do more 20 "$RECORDS/$mode.acknowledged"; done
}

# ---- Gureum's pods ----

in_pod() { kubectl exec "gureum-$1" -c node -- "${@:2}"; }
placement() { kubectl get pods -l "$LABEL" --no-headers -o custom-columns=:metadata.name,:spec.nodeName; }
pods_on() { placement | awk -v machine="$1" '$2 == machine { print $1 }'; }
pod_ids() { kubectl get pods -l "$LABEL" -o 'jsonpath={.items[*].metadata.uid}'; }
unready_pods() { kubectl get pods -l "$LABEL" --no-headers | awk '$2 != "2/2" { print $1 }'; }
member_id() { in_pod 0 kvcli status --tsv | awk -v name="gureum-$1" '$1 == name { print $2 }'; }
describe_pods() { { kubectl get pods -o wide && kubectl get events --field-selector type=Warning --sort-by lastTimestamp | tail -n 8; } 2>&1; }

is_healthy() { # COUNT
    [ "$(kubectl get pods -l "$LABEL" --no-headers | grep -c ' 2/2  *Running ')" = "$1" ] && in_pod 0 kvcli health &&
        [ "$(in_pod 0 kvcli status --tsv | cut -f5,6 | grep -cx $'alive\tnormal')" = "$1" ]
}

await_healthy() { # CASE COUNT
    within 120 is_healthy "$2" || die "$1" "$(describe_pods)" "$(in_pod 0 kvcli status 2>&1)"
    ok "$1 (after $SECONDS s)"
}

uninstall() {
    must kubectl delete -f "$TOP/scripts/deploy/kubernetes.yaml" --cascade=foreground
    must kubectl delete pvc --all
    must kubectl delete secret gureum
    rm -r "$TMP/home/.gureum"
}

# ---- The client ----

in_client() { kubectl --namespace shop exec client -- "$@"; }
writer() { in_client python3 /records/writer.py "$1" "$2" gureum-gateway.default; }

# shellcheck disable=SC2016 # The pod's shell expands the variables.
redis_cli() { in_client sh -c 'REDISCLI_AUTH=$(cat /login/password) redis-cli --tls --cacert /login/authority.pem --user shop "$@"' - "$@"; }
client_kvcli() { in_client kvcli --nodes gureum.default:7600 --tls-dir /jobs "$@"; }
announced() { redis_cli -h gureum-gateway.default -p 6380 cluster nodes | awk -F'[ :]' '{ print $2 }' | sort; }
announces_pods() { diff <(placement | awk '{ print $1 ".gureum.default.svc" }' | sort) <(announced); }

start_client() {
    mkdir -m 777 "$RECORDS"
    cp "$TOP/tests/deploy/kubernetes/writer.py" "$RECORDS/"
    await 30 kubectl --namespace shop get serviceaccount default
    must kubectl apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: client, namespace: shop, labels: {gureum-client: "true"}}
spec:
  nodeName: machine1
  automountServiceAccountToken: false
  securityContext: {fsGroup: 65532}
  containers:
    - name: client
      image: gureum
      imagePullPolicy: Never
      command: [sleep, infinity]
      volumeMounts: [{name: records, mountPath: /records}, {name: login, mountPath: /login}, {name: jobs, mountPath: /jobs}]
  volumes:
    - {name: records, hostPath: {path: /shared/records}}
    - {name: login, secret: {secretName: gureum-login}}
    - {name: jobs, secret: {secretName: gureum-jobs, defaultMode: 0440}}
YAML
    await 60 in_client true
}

start_writer() { # MODE
    start_job writer write "$1" 2>"$TMP/$1.err"
    WRITERS+=("$1")
    # shellcheck disable=SC2154 # start_job sets it
    WRITER_JOBS+=("$job")
    more 20 "$RECORDS/$1.acknowledged"
    ok "a $1 client writes from another namespace"
}

stop_writers() {
    local i
    touch "$RECORDS/stop"
    for i in "${!WRITERS[@]}"; do
        wait "${WRITER_JOBS[i]}" || not_ok "the ${WRITERS[i]} client writes to the end" "$(tail "$TMP/${WRITERS[i]}.err")"
    done
}
