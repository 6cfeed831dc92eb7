#!/usr/bin/env bash
# Boots one Kubernetes worker from a Debian tree. cluster.sh runs this script in the worker's network namespace.
#
#   machine.sh TREE NAME SHARED CGROUP...
#
# SHARED is a directory that all workers see as /shared. Each CGROUP is a new, empty control group, which becomes the worker's root.
set -euo pipefail

stage=--enter # The script executes itself again for each later stage.
[[ $1 != --* ]] || { stage=$1 && shift; }
TREE=$1 NAME=$2 SHARED=$3

enter() {
    local group
    for group in "${@:4}"; do echo $$ >"$group/cgroup.procs"; done
    exec unshare --cgroup "$0" --unshare "$@"
}

unshare_the_rest() {
    # In version 2, a group that passes controllers on to its children must have no processes.
    if [ -e "$4/cgroup.controllers" ]; then mkdir "$4/init" && echo $$ >"$4/init/cgroup.procs"; fi
    exec unshare --mount --pid --fork --kill-child --uts --ipc "$0" --mount "$@"
}

# The kubelet insists on these values, which are global to the kernel. It finds them in plain files, and cannot write the real ones.
shield_kernel_settings() {
    local setting
    mount --bind proc/sys/net proc/sys/net
    mount --rbind proc/sys proc/sys
    mount -o remount,bind,ro proc/sys
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        [ -e "proc/sys/${setting%=*}" ] || continue
        echo "${setting#*=}" >"run/${setting//\//.}"
        mount --bind "run/${setting//\//.}" "proc/sys/${setting%=*}"
    done
}

mount_devices() {
    local device
    mount -t tmpfs -o mode=755 none dev
    for device in null zero full random urandom tty; do cp -a "/dev/$device" dev/; done
    ln -s /proc/self/fd dev/fd
    mkfifo dev/kmsg # The kubelet reads the kernel's log.
}

mount_cgroups() {
    local controllers
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
        mount -t cgroup2 none sys/fs/cgroup
        return
    fi
    mount -t tmpfs -o mode=755 none sys/fs/cgroup
    for controllers in $(awk -F: '$2 != "" { print $2 }' /proc/self/cgroup); do
        mkdir "sys/fs/cgroup/${controllers#name=}"
        mount -t cgroup -o "${controllers/#name=/none,name=}" none "sys/fs/cgroup/${controllers#name=}"
    done
}

mount_tree() {
    mount --bind "$TREE" "$TREE"
    cd "$TREE"
    mkdir -p shared host
    mount --bind "$SHARED" shared
    mount -t tmpfs none run
    mount -t proc proc proc
    mount -t sysfs -o ro sysfs sys
    shield_kernel_settings
    mount_devices
    mount_cgroups
    hostname "$NAME"
    cp "$0" run/machine.sh
    pivot_root . host
    exec env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin tini -- bash /run/machine.sh --run "$@"
}

run_services() {
    umount --lazy /host
    mount --make-rshared /
    exec 9<>/dev/kmsg
    containerd --config /shared/containerd.toml 2>/var/log/containerd.log &
    until [ -S /run/containerd/containerd.sock ]; do sleep 0.2; done
    ctr --namespace k8s.io images import /shared/images.tar
    kube-proxy --kubeconfig /shared/kubeconfig --cluster-cidr 10.201.0.0/16 --conntrack-max-per-core 0 --oom-score-adj 0 \
        2>/var/log/kube-proxy.log &
    kubelet --kubeconfig /shared/kubeconfig --config /shared/kubelet.yaml 2>/var/log/kubelet.log
}

case $stage in
--enter) enter "$@" ;;
--unshare) unshare_the_rest "$@" ;;
--mount) mount_tree "$@" ;;
--run) run_services ;;
esac
