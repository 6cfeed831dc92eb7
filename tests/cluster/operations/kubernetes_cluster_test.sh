#!/usr/bin/env bash
# Types the Kubernetes commands of docs/operating/containers.md on a real cluster, while clients of another namespace write.
# modes: none
# time-limit: 3400
# shellcheck disable=SC2154 # lib.sh sets out and status
# shellcheck source-path=SCRIPTDIR source=../../deploy/kubernetes/cluster.sh
. "$(dirname "$0")/../../deploy/kubernetes/cluster.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$TOP/tests/cluster/release.sh"
# shellcheck source-path=SCRIPTDIR source=../../deploy/kubernetes/operator.sh
. "$TOP/tests/deploy/kubernetes/operator.sh"

kernel_settings() { (cd /proc/sys && grep -rs . vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys} net/nf_conntrack_max); }
SETTINGS=$(kernel_settings)
use_release "a Kubernetes cluster" previous kvd kvgate kvcli
make_images "$OLD"
start_control_plane
make_volumes 20

# ---- A new cluster ----

start_machine 1
await_machines 1
types "five pods start on one machine" 'kubernetes.yaml'
uninstall

start_machine 2
start_machine 3
await_machines 2 3
types "five pods start on three machines" 'kubernetes.yaml'
equals "they use every machine" 'machine1 machine2 machine3' "$(placement | awk '{ print $2 }' | sort -u | xargs)"
must in_pod 0 kvcli put greeting hello
types "the nodes take their machines as zones" 'node zone'
for i in 1 2 3; do
    # shellcheck disable=SC2046 # Each pod is an argument.
    soon "every key keeps its quorum without machine$i" 60 in_pod 0 kvcli health --ok-to-stop $(pods_on "machine$i")
done
must kubectl delete pods -l "$LABEL"
await_healthy "all pods return together, at new addresses" 5
equals "they have their data" hello "$(in_pod 3 kvcli get greeting)"
uninstall

# ---- An upgrade from the previous release ----

git -C "$TOP" show "$(basename "${OLD%/build/release}"):scripts/deploy/kubernetes.yaml" | sed 's/image: gureum$/&:released/' >"$TMP/released.yaml"
must kubectl apply -f "$TMP/released.yaml"
await_healthy "the released manifest and programs start" 5
types "the policy for another namespace is valid" 'kind: NetworkPolicy'
must kubectl create namespace shop
types "the secret is created" 'kubernetes.yaml' '1!d'
types "an application gets a password" 'gureum-login'
types "another gets a certificate" 'gureum-jobs'
start_client
start_writer plain

before=$(pod_ids)
types "today's manifest applies over the released one" 'kubernetes.yaml' '2!d'
equals "that restarts no pod" "$before" "$(pod_ids)"
must kubectl delete pod gureum-0
soon_exits "a node does not switch to TLS unprepared" 0 'has run without TLS.*--accept-open' kubectl logs gureum-0 -c node
equals "only its pod is not ready, so the upgrade loop would wait" gureum-0 "$(unready_pods)"

types "the nodes are to accept both kinds of connection" 'accept-open'
must kubectl delete pod gureum-0
soon "a pod with TLS becomes ready among the released ones" 120 kubectl wait --for=condition=ready pod/gureum-0
types "the upgrade loop ends" 'env -u KV_TLS_DIR'
await_healthy "the upgraded cluster is healthy" 5
equals "every pod runs today's image" gureum "$(kubectl get pods -l "$LABEL" -o 'jsonpath={..containers[*].image}' | xargs -n 1 | sort -u)"
check "the nodes still admit a client without TLS" in_client kvcli --nodes gureum.default:7600 put open yes
clear_counts() { bash -c "$(page_block connections_in_the_clear)" | cut -f2 | xargs; }
soon_exits "no connection without TLS is left" 0 '^0 0 0 0 0$' clear_counts
types "the secret is applied without --accept-open" 'kubernetes.yaml' '1!d'
types "the second loop ends" 'ok-to-stop'
await_healthy "the cluster requires TLS, and is healthy" 5

# ---- Clients of another namespace ----

exits "a node refuses a client without a certificate" 6 'requires a TLS certificate' in_client kvcli --nodes gureum.default:7600 get open
exits "a gateway refuses a client without a password" 0 'NOAUTH' \
    in_client redis-cli -h gureum-gateway.default --tls --cacert /login/authority.pem get open
exits "the page's client writes" 0 '^OK$' in_client sh -c "$(page_block REDISCLI_AUTH)"
follows_redirections() { local key; for key in a b c d e f g h; do redis_cli -c -h gureum-gateway.default -p 6380 set shop/$key $key; done; }
soon_exits "redis-cli follows the redirections of Cluster mode" 0 '^(OK.?){8}$' follows_redirections
soon "the gateways announce their pods' names" 60 announces_pods
for host in $(announced); do
    check "a client verifies $host" in_client python3 -c "import socket, ssl
ssl.create_default_context(cafile='/login/authority.pem').wrap_socket(socket.create_connection(('$host', 6380)), server_hostname='$host')"
done
reads_keys() { local key; for key in a b c d e f g h; do client_kvcli get shop/$key; done; }
exits "kvcli reads the keys too" 0 '^abcdefgh$' reads_keys
for i in 0 1 2 3 4; do
    exits "kvcli reaches gureum-$i at its advertised address" 0 '^a$' client_kvcli --via gureum-$i get shop/a
done
start_writer sentinel
start_writer cluster

# ---- Maintenance ----

# The pod's name still has its old address in the DNS cache.
must kubectl delete pod gureum-1
await 120 kubectl wait --for=condition=ready pod/gureum-1
for i in 0 2 3 4; do
    check "once a replaced pod is ready, gureum-$i may stop" in_pod $i kvcli --via 127.0.0.1:7600 health --ok-to-stop gureum-$i
done

types "the cluster is scaled up" 'replicas=7'
await_healthy "seven nodes are members" 7

between "the machine to be drained has several pods" 2 "$(pods_on machine2 | wc -l)" 7
start_job kubectl get statefulset gureum --watch -o 'jsonpath={.status.readyReplicas}{"\n"}' >"$TMP/ready"
types "a machine is drained" 'kubectl drain'
await_healthy "its pods run elsewhere" 7
kill "$job"
equals "at most one pod was not ready at a time" 6 "$(sort -n "$TMP/ready" | head -n 1)"

types "the cluster is scaled down" 'node leave'
await_healthy "six nodes remain" 6

before=$(member_id 5)
types "a later pod loses its volume" 'pvc data-gureum-2' 's/gureum-2/gureum-5/'
await_healthy "it rejoins once its old member is removed" 6
between "it is a new member" $((before + 1)) "$(member_id 5)" 99

# The page's last command waits here, so that the test sees the cluster with a member that is really down.
before=$(member_id 2)
types "a founder loses its volume" 'pvc data-gureum-2' '$d'
soon_exits "health does not advise waiting for it" 5 'gureum-2 has asked to rejoin without its data. If it keeps exiting' in_pod 0 kvcli health
must kubectl delete pod gureum-3
soon "another pod becomes ready while the founder is down" 120 kubectl wait --for=condition=ready pod/gureum-3
equals "only the founder is not ready" gureum-2 "$(unready_pods)"
types "the founder's old member is removed" 'pvc data-gureum-2' '$!d'
await_healthy "the founder rejoins" 6
between "it is a new member too" $((before + 1)) "$(member_id 2)" 99

soon "the gateways have forgotten the pods that are gone" 60 announces_pods
stop_writers
for mode in plain sentinel cluster; do
    exits "no write that was acknowledged to the $mode client is lost" 0 '^0 of [0-9]{3,} are lost$' writer check $mode
    note "$out; $(lines_of "$RECORDS/$mode.failed") writes failed; the longest pause was $(<"$RECORDS/$mode.pause") s"
done

# ---- Access is taken away ----

before=$(pod_ids)
WRITERS=()
types "a user is removed, and a certificate is revoked" 'certs revoke'
for pod in $(placement | cut -d' ' -f1); do
    soon_exits "$pod refuses the user" 0 'WRONGPASS' redis_cli -h "$pod.gureum.default.svc" get shop/a
    soon_exits "$pod refuses the certificate" 7 'revoked' client_kvcli --via "$pod.gureum.default.svc:7600" get shop/a
done
equals "no pod was replaced for that" "$before" "$(pod_ids)"

lacks "no node or gateway failed an assertion" assertion_failed grep -rah '' "$TMP"/machine?/var/log/pods
equals "the kernel's global settings are unchanged" "$SETTINGS" "$(kernel_settings)"
done_testing
