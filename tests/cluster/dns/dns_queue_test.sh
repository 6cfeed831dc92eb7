#!/usr/bin/env bash
# Simultaneous dynamic updates with prerequisites: kvdns queues them by zone, within limits of size and time.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

if ! python=$(python_with dns); then
    skip "queued updates" "no python3-dnspython; scripts/deps.sh --test-all installs it"
    done_testing
fi

up queue
must kvcli dns zone add office.lab
tap "$python" "$TOP/tests/cluster/dns_queue.py" "$TOP/scripts/cluster.sh" "$DIR" "$KV_DNS"
check "a full queue is logged" grep -q 'event=update_queue_full zone=office.lab' "$DIR/n1/dns.log"
done_testing
