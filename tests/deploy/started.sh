# shellcheck shell=bash
# Starts scripts/deploy/compose.yaml and the pods of scripts/deploy/kubernetes.yaml. tests/cluster/operations/container_test.sh sources this
# file once it has built the image. The containers' bridges and published ports are in a network namespace of this test.

DEPLOY=$TOP/scripts/deploy

isolate_podman() {
    touch "$STORE/namespace" && unshare --net="$STORE/namespace" ip link set lo up || return
    ISOLATED=(nsenter --net="$STORE/namespace")
    cat >"$STORE/containers.conf" <<TEXT
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
[network]
network_config_dir = "$STORE/networks"
TEXT
    export CONTAINERS_CONF=$STORE/containers.conf
    printf '#!/usr/bin/env bash\nexec %s "$@"\n' "$(printf '%q ' "${ISOLATED[@]}" podman "${PODMAN_OPTIONS[@]}" --runtime "$RUNTIME")" >"$STORE/podman"
    chmod +x "$STORE/podman"
    pod network create --subnet 10.89.100.0/24 trial >/dev/null && pod run --rm --network trial base true
}

is_healthy() { # CONTAINER NODES
    pod exec "$1" kvcli --nodes 127.0.0.1:7600 health &&
        [ "$(pod exec "$1" kvcli --nodes 127.0.0.1:7600 status | grep -c ' alive .* normal ')" = "$2" ]
}

# The image has no Redis or HTTP client, so this machine's clients enter the container's network.
in_network_of() { nsenter --net="/proc/$(pod inspect -f '{{.State.Pid}}' "$1")/ns/net" "${@:2}"; }
redis_in() { REDISCLI_AUTH=$PASSWORD in_network_of "$1" redis-cli --tls --cacert "$STORE/gateway-tls/authority.pem" --user admin -p "${@:2}"; }

lists_gateways() { # COUNT PATTERN COMMAND...
    local found
    found=$("${@:3}" cluster nodes)
    echo "$found"
    [ "$(grep -E "$2" <<<"$found" | grep -vc fail)" = "$1" ]
}

test_compose() {
    compose() { GUREUM_HOST=localhost podman-compose --podman-path "$STORE/podman" -p demo -f "$DEPLOY/compose.yaml" "$@"; }
    on_host() { "${ISOLATED[@]}" redis-cli "$@"; }
    must compose up -d
    soon "Compose: five nodes form a healthy cluster" 60 is_healthy demo_n1_1 5
    check "Compose: the health check passes" pod healthcheck run demo_n1_1
    soon "Compose: five gateways announce their published ports" 30 lists_gateways 5 ' localhost:775[1-5]@' on_host -p 7751
    soon_exits "Compose: a cluster client on the host writes" 0 '^OK$' on_host -c -p 7751 set greeting hello
    must pod rm --force --time 0 demo_n1_1 demo_gate1_1
    soon_exits "Compose: Sentinel names a gateway that is left" 0 $'^localhost\n770[2-5]$' \
        on_host -p 7652 sentinel get-master-addr-by-name gureum
    soon_exits "Compose: HTTP serves the value without the first node" 0 '^hello$' "${ISOLATED[@]}" curl -sS 127.0.0.1:7903/kv/greeting
    must pod rm --all --force --time 0
}

test_kubernetes() { # PYTHON
    local python=$1 i container probe host=100
    pod_of() { "$python" "$TOP/tests/deploy/pods.py" "$DEPLOY/kubernetes.yaml" "$@"; }
    play() {
        local ip=10.89.100.$((++host))
        pod_of "$1" "$ip" "$STORE" >"$TMP/pod.yaml" || die "pods.py prints the pod"
        must pod kube play --network "trial:ip=$ip,alias=gureum-$1.gureum,alias=gureum-$1.gureum.default.svc" "$TMP/pod.yaml"
    }
    from_image() { pod run --rm --network none -v gureum-ca:/data --entrypoint "$1" gureum "${@:2}"; }
    from_image gureum secret --namespace default >"$STORE/secret.yaml" 2>"$TMP/err" || die "the image prints the secret" "$(<"$TMP/err")"
    PASSWORD=$(from_image cat .gureum/default/password)
    for i in 0 1 2 3 4; do play $i; done
    soon "Kubernetes: five pods form a healthy cluster" 60 is_healthy gureum-0-node 5
    while read -r container probe; do
        soon "Kubernetes: a probe of $container passes" 30 pod exec "$container" bash -c "$probe"
    done < <(pod_of 3 probes)
    soon_exits "Kubernetes: a Lua script runs in the restricted container" 0 '^OK$' \
        redis_in gureum-1-gateway 6379 eval 'return redis.call("set", KEYS[1], "hello")' 1 greeting
    equals "Kubernetes: the gateway accepts the full name of its service" hello \
        "$(in_network_of gureum-1-gateway curl -s --cacert "$STORE/gateway-tls/authority.pem" -u "admin:$PASSWORD" \
            --connect-to ::127.0.0.1: https://gureum-gateway.default.svc.cluster.local:8080/kv/greeting)"
    exits "Kubernetes: a client without a password is refused" 0 NOAUTH in_network_of gureum-1-gateway redis-cli get greeting
    must pod pod rm --force --time 0 gureum-1
    from_image gureum secret --namespace default --pods 6 >"$STORE/secret.yaml" 2>"$TMP/err" || die "the image adds a pod" "$(<"$TMP/err")"
    play 1
    play 5
    soon "Kubernetes: a pod returns at a new address with its volume, and a sixth pod joins" 90 is_healthy gureum-1-node 6
    soon "Kubernetes: six gateways announce their pods' names" 30 lists_gateways 6 ' gureum-[0-5]\.gureum\.default\.svc:6380@' redis_in gureum-1-gateway 6380
    equals "Kubernetes: the value is still there" hello "$(redis_in gureum-5-gateway 6379 get greeting)"
    soon "Kubernetes: the first pod sees the sixth too" 30 is_healthy gureum-0-node 6
    must pod exec gureum-0-node kvcli node leave gureum-5
    idles() { pod logs gureum-5-node 2>&1 | grep 'is no longer a member'; }
    soon "Kubernetes: the pod of a node that has left idles" 60 idles
    equals "Kubernetes: it passes its probes, and so blocks no drain" 'yes yes yes' "$(pod_of 5 probes | grep '^gureum-5-node' |
        while read -r container probe; do pod exec "$container" bash -c "$probe" &>/dev/null && echo yes || echo no; done | xargs)"
    must pod stop --time 60 gureum-5-node
    equals "Kubernetes: it stops cleanly" 0 "$(pod inspect -f '{{.State.ExitCode}}' gureum-5-node)"
    must pod pod rm --all --force --time 0
}

if ! python=$(python_with yaml) || ! command -v podman-compose >/dev/null; then
    skip "the Compose and Kubernetes files" "scripts/deps.sh --container installs what they need"
elif ! isolate_podman 2>"$TMP/isolate"; then
    skip "the Compose and Kubernetes files" "podman has no network here: $(tail -n 1 "$TMP/isolate")"
else
    test_compose
    test_kubernetes "$python"
fi
