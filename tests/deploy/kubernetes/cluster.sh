# shellcheck shell=bash
# A real Kubernetes cluster for one test. Source this file instead of tests/cluster/lib.sh.
#
# The control plane and CoreDNS share one network namespace, which has a bridge to the workers (machine.sh). No route leads out of
# these namespaces. The test runs in its own PID and mount namespaces, so no process or mount outlives it. The pods' network
# is the plain bridge plugin, which enforces no NetworkPolicy.

if [ -z "${KV_UNSHARED:-}" ] && unshare --mount --pid --fork --net --cgroup true 2>/dev/null; then
    KV_UNSHARED=1 exec unshare --mount --pid --fork --kill-child=TERM --mount-proc "$0" "$@"
fi
unset KV_TMP # The workers take several GiB, and /dev/shm may forbid programs.
# shellcheck source=tests/cluster/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../cluster/lib.sh"

KUBE_BIN=$TOP/build/kubernetes/bin
SHARED=$TMP/shared
CONTROL=10.200.0.1 # Worker I has 10.200.0.1I, and its pods have 10.201.I.0/24.
CGROUPS=()         # The test's group in each hierarchy.

cannot_run() { skip "a Kubernetes cluster" "$1"; done_testing; }
[ -n "${KV_UNSHARED:-}" ] || cannot_run "it needs root, and the right to create namespaces"
[ -x "$KUBE_BIN/coredns" ] || cannot_run "scripts/deps.sh --kubernetes installs Kubernetes, and needs micromamba"
command -v mmdebstrap >/dev/null || cannot_run "scripts/deps.sh --debootstrap installs mmdebstrap"

# ---- Images ----

# debian TARGET PACKAGES: makes a minimal system, as a directory or a tar file.
debian() {
    must mmdebstrap --quiet --variant=essential --include="$2" --dpkgopt=force-unsafe-io \
        "$(. /etc/os-release && echo "$VERSION_CODENAME")" "$1"
}

# describe_image NAME COMMAND LAYER...: writes the image's configuration, and prints its entry for the archive's manifest.
describe_image() {
    local digests layers
    digests=$(sha256sum "${@:3}" | awk '{ printf "%s\"sha256:%s\"", (NR > 1 ? "," : ""), $1 }')
    printf -v layers '"%s",' "${@:3}"
    printf '{"os": "linux", "architecture": "%s", "config": {"Cmd": %s, "User": "65532:65532", "Env": ["PATH=/usr/bin"]},
        "rootfs": {"type": "layers", "diff_ids": [%s]}}' "$(dpkg --print-architecture)" "$2" "$digests" >"$1.json"
    printf '{"Config": "%s.json", "RepoTags": ["%s"], "Layers": [%s]}' "$1" "$1" "${layers%,}"
}

# make_images RELEASED_BIN: gureum:latest has today's package, like the image of scripts/Containerfile, and also Redis clients.
# gureum:released has the programs of that directory instead.
make_images() {
    local build=${KV_BIN%/*} version package
    version=$(sed -n 's/^#define KV_VERSION  *"\(.*\)".*/\1/p' "$TOP/include/kv.h")
    must env -u MAKEFLAGS -u MAKELEVEL make -s -C "$TOP" BUILD="$build" deb
    mkdir -p "$TMP/images" "$SHARED"
    package=$build/gureum_${version}_$(dpkg --print-architecture).deb
    debian "$TMP/images/base.tar" "$(dpkg-deb --field "$package" Depends | sed -E 's/ *[(][^)]*[)]| *[|][^,]*//g'),redis-tools,python3-redis"
    dpkg-deb --fsys-tarfile "$package" >"$TMP/images/today.tar" || die "the package is unpacked"
    must tar -cf "$TMP/images/released.tar" -C "$1" --transform 's|^|usr/bin/|' kvd kvgate kvcli
    (
        cd "$TMP/images" &&
            echo "[$(describe_image gureum:latest '["kvd"]' base.tar today.tar),
                $(describe_image gureum:released '["kvd"]' base.tar released.tar),
                $(describe_image pause:latest '["sleep", "infinity"]' base.tar)]" >manifest.json &&
            tar -cf "$SHARED/images.tar" --remove-files -- *
    ) || die "the images are packed"
}

# ---- Control groups ----

# In version 1 the groups are below the test's own, whose limits therefore apply. In version 2 that group has processes, and so
# cannot pass its controllers on.
make_cgroups() {
    local name=${TMP##*/} controllers own
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
        CGROUPS=("/sys/fs/cgroup/$name")
        mkdir "${CGROUPS[0]}" && sed 's/[^ ]\+/+&/g' "${CGROUPS[0]}/cgroup.controllers" >"${CGROUPS[0]}/cgroup.subtree_control"
        return
    fi
    while IFS=: read -r _ controllers own; do
        [ -n "$controllers" ] || continue
        CGROUPS+=("/sys/fs/cgroup/${controllers#name=}$own/$name")
        make_cgroup "${CGROUPS[-1]}" || return
        # With the default weight, all pods together would get as much time as one busy process of the machine.
        [ ! -e "${CGROUPS[-1]}/cpu.shares" ] || echo 4096 >"${CGROUPS[-1]}/cpu.shares"
    done </proc/self/cgroup
}

make_cgroup() {
    local file
    mkdir "$1" || return
    for file in cpuset.cpus cpuset.mems; do [ ! -e "$1/$file" ] || cat "$1/../$file" >"$1/$file"; done
}

remove_cgroups() {
    local group
    for group in "${CGROUPS[@]}"; do [ ! -d "$group" ] || find "$group" -depth -type d -exec rmdir {} + || return 1; done
}

# The workers have been killed by now, but their processes take a moment to end.
tear_down() {
    wait "${JOBS[@]}" 2>/dev/null
    within 30 remove_cgroups || note "the control groups ${CGROUPS[*]} could not be removed"
}

# ---- The control plane ----

write_settings() {
    cat >"$SHARED/kubeconfig" <<YAML
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://$CONTROL:6443", certificate-authority: certs/apiserver.crt}}]
users: [{name: test, user: {token: token}}]
YAML
    cat >"$SHARED/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
clusterDNS: [$CONTROL]
clusterDomain: cluster.local
resolvConf: ""
failSwapOn: false
oomScoreAdj: 0
protectKernelDefaults: true
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
YAML
    cat >"$SHARED/containerd.toml" <<TOML
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:latest"
restrict_oom_score_adj = true
disable_apparmor = true
cni.bin_dir = "/usr/lib/cni"
TOML
    # As in many clusters, the name of a replaced pod can keep its old address for 30 s.
    cat >"$TMP/Corefile" <<TEXT
. {
    kubernetes cluster.local {
        kubeconfig $SHARED/kubeconfig
        ttl 30
    }
    cache 30
}
TEXT
}

start_in() { start_job ip netns exec "$1" "$KUBE_BIN/$2" "${@:3}" >"$TMP/$2.log" 2>&1; } # NAMESPACE PROGRAM ARGUMENT...

start_control_plane() {
    make_cgroups 2>"$TMP/err" || cannot_run "no control group can be created: $(tail -n 1 "$TMP/err")"
    debian "$TMP/machine" containerd,runc,containernetworking-plugins,iptables,tini,mount
    must cp "$KUBE_BIN"/{kubelet,kube-proxy} "$TMP/machine/usr/local/bin/"
    mkdir -p /run/netns "$SHARED"
    must mount -t tmpfs none /run/netns
    must ip netns add control
    must ip -n control -batch - <<<"link set lo up
        link add switch up type bridge
        address add $CONTROL/24 dev switch"
    write_settings
    must openssl genrsa -out "$TMP/accounts.key" 2048
    echo 'token,admin,1,system:masters' >"$TMP/tokens"
    printf '#!/bin/sh\nexec nsenter --net=/run/netns/control "%s" --kubeconfig "%s" --cache-dir "%s" "$@"\n' \
        "$KUBE_BIN/kubectl" "$SHARED/kubeconfig" "$TMP/cache" >"$TMP/path/kubectl"
    chmod +x "$TMP/path/kubectl"

    start_in control etcd --data-dir "$TMP/etcd" --unsafe-no-fsync
    start_in control kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $CONTROL --cert-dir "$SHARED/certs" \
        --service-cluster-ip-range 10.202.0.0/24 --token-auth-file "$TMP/tokens" --kubelet-preferred-address-types InternalIP \
        --service-account-issuer test --service-account-key-file "$TMP/accounts.key" --service-account-signing-key-file "$TMP/accounts.key"
    within 60 kubectl get namespace default || die "the API server starts" "$(tail -n 5 "$TMP/kube-apiserver.log")"
    start_in control kube-controller-manager --kubeconfig "$SHARED/kubeconfig" --leader-elect=false --secure-port 0
    start_in control kube-scheduler --kubeconfig "$SHARED/kubeconfig" --leader-elect=false --secure-port 0
    start_in control coredns -conf "$TMP/Corefile"
}

# ---- Workers and volumes ----

# start_machine I: I is 1, 2 or 3.
start_machine() {
    local name=machine$1 group other
    must ip netns add "$name"
    must ip -n control -batch - <<<"link add $name up master switch type veth peer name eth0 netns $name
        route add 10.201.$1.0/24 via 10.200.0.1$1"
    must ip -n "$name" -batch - <<<"link set lo up
        link set eth0 up
        address add 10.200.0.1$1/24 dev eth0
        route add default via $CONTROL"
    for other in 1 2 3; do [ $other = "$1" ] || must ip -n "$name" route add "10.201.$other.0/24" via "10.200.0.1$other"; done
    must cp -al "$TMP/machine" "$TMP/$name"
    mkdir -p "$TMP/$name/etc/cni/net.d"
    cat >"$TMP/$name/etc/cni/net.d/pods.conflist" <<JSON
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
    "ipam": {"type": "host-local", "subnet": "10.201.$1.0/24"}}]}
JSON
    for group in "${CGROUPS[@]}"; do must make_cgroup "$group/$name"; done
    start_job nsenter --net="/run/netns/$name" "$TOP/tests/deploy/kubernetes/machine.sh" "$TMP/$name" "$name" "$SHARED" \
        "${CGROUPS[@]/%//$name}" >"$TMP/$name.log" 2>&1
}

await_machines() { # I...
    local i
    for i; do
        within 60 kubectl wait --for=condition=ready "node/machine$i" --timeout=5s ||
            die "a worker starts" "$(tail -n 5 "$TMP/machine$i.log" "$TMP/machine$i"/var/log/*.log)"
    done
}

# make_volumes COUNT: every worker can mount these volumes, so that pods can move. A released volume is never bound again.
make_volumes() {
    local i
    for i in $(seq "$1"); do
        mkdir -p "$SHARED/volumes/$i/lost+found"
        cat <<YAML
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume$i}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /shared/volumes/$i}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
YAML
    done >"$TMP/volumes.yaml"
    must kubectl apply -f "$TMP/volumes.yaml"
}
