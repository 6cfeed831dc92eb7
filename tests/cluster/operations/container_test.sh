#!/usr/bin/env bash
# The image of scripts/Containerfile: it is built, five nodes run from it with 256 MiB each and more data than that, and
# `gureum up` starts a cluster inside one container. Then the Compose and Kubernetes files are started.
# No registry is asked: the base is made from Debian's packages.
# modes: none
# long
# shellcheck disable=SC2154 # lib.sh sets out

# Podman keeps one DNS server and its records for the whole machine, whatever its --runroot. In a private directory, the
# leftovers of an earlier run cannot keep this run from resolving names.
if [ -z "${KV_UNSHARED:-}" ] && unshare --mount true 2>/dev/null; then
    KV_UNSHARED=1 exec unshare --mount sh -c 'mkdir -p /run/containers && mount -t tmpfs none /run/containers && exec "$0"' "$0"
fi
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

no() { skip "the container" "$1"; done_testing; }
for program in podman mmdebstrap; do
    command -v $program >/dev/null || no "no $program here; scripts/deps.sh --container installs it"
done

# Images, containers and volumes are all below $STORE, and gone with it.
STORE=$(mktemp -d "${TMPDIR:-/tmp}/gureum-container.XXXXXX")
LIMITS=(--ulimit nofile=1024:1024 --ulimit nproc=1024:1024) # podman asks for more than a container may have in one
PODMAN_OPTIONS=(--root "$STORE/root" --runroot "$STORE/run" --tmpdir "$STORE/tmp")
ISOLATED=() # The command that enters the network namespace of the deployment files.
pod() { "${ISOLATED[@]}" podman "${PODMAN_OPTIONS[@]}" --runtime "$RUNTIME" "$@"; }
stop_dns_server() {
    local pid
    pid=$(cat /run/containers/networks/aardvark-dns/aardvark.pid 2>/dev/null) || return 0
    [ ! "/proc/$pid/ns/net" -ef "$STORE/namespace" ] || kill "$pid"
}
tear_down() {
    pod pod rm --all --force --time 0 >/dev/null 2>&1
    pod rm --all --force --time 0 >/dev/null 2>&1
    pod volume rm --all --force >/dev/null 2>&1
    pod rmi --all --force >/dev/null 2>&1
    stop_dns_server
    umount "$STORE/root/overlay" "$STORE/namespace" 2>/dev/null
    rm -rf "$STORE"
}
RUNTIME=runc
suite=$(sed -n 's/^ARG BASE=debian:\(.*\)-slim$/\1/p' "$TOP/scripts/Containerfile")
# The base reaches the mirror in the same way as this system.
apt-config dump | grep -E '^Acquire::(https?::|Check-)' >"$STORE/apt.conf"
run mmdebstrap --quiet --variant=apt --aptopt="$STORE/apt.conf" "$suite" "$STORE/base.tar"
[ "$status" = 0 ] || no "no base from packages: $(tail -n 1 <<<"$err")"
run pod import --quiet "$STORE/base.tar" base
[ "$status" = 0 ] || no "podman takes no image: $(tail -n 1 <<<"$err")"
rm "$STORE/base.tar"
for RUNTIME in crun runc; do # crun 1.8 wants control groups of one version
    run pod run --rm "${LIMITS[@]}" --network none --memory 256m base true
    [ "$status" != 0 ] || break
done
[ "$status" = 0 ] || no "podman runs no container with a limit: $(tail -n 1 <<<"$err")"

# ---- the image ----
check "it is built" pod build "${LIMITS[@]}" --network host --build-arg BASE=base -t gureum -f "$TOP/scripts/Containerfile" "$TOP" ||
    done_testing

# ---- five nodes, in a network that is theirs alone ----

FOUNDERS=n1=127.0.0.1:7601,n2=127.0.0.1:7602,n3=127.0.0.1:7603,n4=127.0.0.1:7604,n5=127.0.0.1:7605
network=none
for i in 1 2 3 4 5; do
    must pod run -d --name "n$i" "${LIMITS[@]}" --network $network --memory 256m -v "n$i:/data" \
        gureum --name "n$i" --listen "127.0.0.1:760$i" --initial $FOUNDERS --sync interval
    network=container:n1
done
client() { pod run --rm "${LIMITS[@]}" --network container:n1 --entrypoint "$1" gureum "${@:2}"; }
all_alive() { [ "$(pod exec n2 kvcli status | grep -c ' alive ')" = 5 ]; }
soon "five nodes find each other" 30 all_alive
check "they take a load" client kvbench --workload put --records 100000 --value-size 8192 --clients 20 --duration 8 --timeout "$DEADLINE_MS"
must client kvcli --timeout "$DEADLINE_MS" put greeting 'hello, cloud'
equals "none was killed for its memory" "$(printf 'running false 268435456\n%.0s' 1 2 3 4 5)" \
    "$(pod inspect -f '{{.State.Status}} {{.State.OOMKilled}} {{.HostConfig.Memory}}' n1 n2 n3 n4 n5)"
check "a stop is clean" pod stop --time $((20 * PATIENCE)) n3
equals "with exit 0" 0 "$(pod inspect -f '{{.State.ExitCode}}' n3)"
must pod start n3
soon "its data is there when it is back" 30 all_alive
equals "and what was put" 'hello, cloud' "$(client kvcli --timeout "$DEADLINE_MS" get greeting)"
must pod rm --force --time 0 n2 n3 n4 n5 # they live in the network of n1
must pod rm --force --time 0 n1

# ---- a cluster in one container, as on a machine that has no Linux ----

exits "gureum up works in it" 0 'hello, cloud' pod run --rm "${LIMITS[@]}" --network none --entrypoint bash gureum -c \
    'gureum up --timeout 120 && eval "$(gureum env)" && kvcli --timeout 20000 put a "hello, cloud" && gureum kill 1 && kvcli --timeout 20000 get a'

# ---- the dev container ----

check "the dev container is built" pod build "${LIMITS[@]}" --network host --build-arg BASE=base -t gureum-dev \
    -f "$TOP/.devcontainer/Dockerfile" "$TOP/scripts"
exits "its user starts a cluster without installing anything" 0 'hello, cloud' \
    pod run --rm --init "${LIMITS[@]}" --network none -v "$TOP:/clone:ro" gureum-dev bash -c \
    'cd && cp -r /clone/{Makefile,include,proto,scripts,src} . && scripts/deps.sh --test --teaching && scripts/cluster.sh up --timeout 120 &&
    eval "$(scripts/cluster.sh env)" && kvcli --timeout 20000 put a "hello, cloud" && kvcli --timeout 20000 get a'

# shellcheck source=../../deploy/started.sh
. "$TOP/tests/deploy/started.sh"

done_testing
