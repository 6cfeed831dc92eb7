#!/usr/bin/env bash
# A real Kubernetes API server validates scripts/deploy/kubernetes.yaml, also against the restricted Pod Security Standard.
# kubernetes_cluster_test.sh runs the pods.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"

PATH=$TOP/build/kubernetes/bin:$PATH
for program in kube-apiserver kube-controller-manager kubectl etcd; do
    command -v $program >/dev/null || { skip "the Kubernetes objects" "scripts/deps.sh --kubernetes provides $program"; done_testing; }
done

free_range 32000 all_free 1 2 3 || die "three ports are free"
ETCD=http://127.0.0.1:$((BASE + 1))
start_job etcd --data-dir "$TMP/etcd" --listen-client-urls $ETCD --advertise-client-urls $ETCD \
    --listen-peer-urls "http://127.0.0.1:$((BASE + 2))" 2>"$TMP/etcd.log"
must openssl genrsa -out "$TMP/accounts.key" 2048
echo 'token,admin,1,system:masters' >"$TMP/tokens"
start_job kube-apiserver --etcd-servers $ETCD --bind-address 127.0.0.1 --secure-port $((BASE + 3)) --cert-dir "$TMP/certs" \
    --advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.0.0.0/24 \
    --token-auth-file "$TMP/tokens" --service-account-issuer test --service-account-key-file "$TMP/accounts.key" \
    --service-account-signing-key-file "$TMP/accounts.key" 2>"$TMP/apiserver.log"
server=$job
kube() {
    kubectl --kubeconfig /dev/null --cache-dir "$TMP/cache" --server "https://127.0.0.1:$((BASE + 3))" --token token \
        --certificate-authority "$TMP/certs/apiserver.crt" "$@"
}
within 60 kube label namespace default pod-security.kubernetes.io/warn=restricted ||
    die "the API server starts" "$(tail -n 5 "$TMP/apiserver.log")"

apply() { kube apply --validate=strict --warnings-as-errors "$@"; }
FILE=$TOP/scripts/deploy/kubernetes.yaml
exits "a misspelt field would be refused" 1 'unknown field "spec.podPolicy"' \
    apply --dry-run=server -f <(sed s/podManagementPolicy/podPolicy/ "$FILE")
exits "a container with privileges would be refused" 1 'would violate PodSecurity' \
    apply --dry-run=server -f <(sed '/allowPrivilegeEscalation/d' "$FILE")
exits "the server accepts all five objects" 0 '^([^ ]+ created.?){5}$' apply -f "$FILE"

secret() { gureum secret --namespace default "$@" 2>/dev/null; }
# shellcheck disable=SC2016 # The template has the variables.
entries() { kube get secret gureum -o 'go-template={{range $name, $_ := .data}}{{$name}} {{end}}'; }
exits "it accepts the secret" 0 '^secret/gureum created$' apply -f <(secret --dir "$TMP/ca" --accept-open)
exits "and a later one of the same authority" 0 '^secret/gureum configured$' apply -f <(secret --dir "$TMP/ca" --pods 6)
equals "which has a further pod, and ends --accept-open" "authority.pem cert.pem crl.pem $(echo gureum-{0..5}.pem) key.pem users " "$(entries)"
exits "it refuses the secret of another authority" 1 'type: .*field is immutable' apply -f <(secret --dir "$TMP/other")

# No kubelet runs, so the test reports the pods' states. gureum-0 is down.
cat >"$TMP/kubeconfig" <<YAML
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:$((BASE + 3))", certificate-authority: "$TMP/certs/apiserver.crt"}}]
users: [{name: test, user: {token: token}}]
YAML
start_job kube-controller-manager --kubeconfig "$TMP/kubeconfig" --controllers statefulset,serviceaccount --leader-elect=false \
    --secure-port 0 2>"$TMP/controller.log"
for i in 1 2 3 4; do
    within 60 kube patch pod "gureum-$i" --subresource status \
        -p '{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}' ||
        die "the controller creates the pods" "$(tail -n 5 "$TMP/controller.log")"
done
await_status() { must kube wait statefulset/gureum --timeout "$((60 * PATIENCE))s" --for "jsonpath={.status.$1}=$2"; }
last_pod() { kube get pod gureum-4 -o 'jsonpath={.metadata.uid}'; }
is_replaced() { [ "$(last_pod)" != "$before" ]; }
await_status readyReplicas 4
before=$(last_pod)
must kube set image statefulset/gureum node=gureum:next
await_status observedGeneration 2
equals "a new image stops no pod while another is down" "$before" "$(last_pod)"
must kube patch statefulset gureum -p '{"spec": {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}}}'
soon "a rolling update would, in spite of the disruption budget" 60 is_replaced
check "the manifest applies over one with rolling updates" apply -f "$FILE"
kill -KILL "$server" # An orderly stop waits for connections that will never end.
done_testing
