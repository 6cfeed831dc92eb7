#!/usr/bin/env bash
# The unit of docs/locks.md under a real systemd: it starts before its cluster, and its leader gets one SIGTERM.
# modes: none
# time-limit: 1800
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$TOP/tests/cluster/pages.sh"
# shellcheck source-path=SCRIPTDIR source=../booted.sh
. "$TOP/tests/cluster/booted.sh"

boot_system 1
must install_package 1 "$PACKAGE"
must as_root 1 'install /dev/stdin /usr/local/bin/scheduler' <<'TEXT'
#!/bin/bash
trap 'echo TERM >>/run/events; left=20' TERM
echo started >>/run/events
for ((left = -1; left != 0; left--)); do sleep 0.1; done
echo finished >>/run/events
TEXT
must as_root 1 'cat >/etc/systemd/system/scheduler.service && systemctl enable --now scheduler' \
    < <(block_with "$TOP/docs/locks.md" KillMode | sed 's/kv1:7600/127.0.0.1:7601/')
soon "the service says that it waits for the cluster" 60 as_root 1 'journalctl -u scheduler | grep "waiting for scheduler"'
must as_user 1 'gureum up --nodes 3'
soon "the leader starts once the cluster is up" 120 as_root 1 'grep started /run/events'
equals "kvcli has not exited meanwhile" 0 "$(as_root 1 'systemctl show --value -p NRestarts scheduler')"
must as_root 1 'systemctl stop scheduler'
equals "the leader gets one SIGTERM, and can finish" 'started TERM finished' "$(as_root 1 'xargs </run/events')"
check "the lock is free" as_user 1 'kvcli lock --wait 0 scheduler -- true'
done_testing
