#!/usr/bin/env bash
# A rehearsal of production: five machines of the previous release, with TLS and host names, carry applications while an operator
# works on them. rehearsal.py has the plan. Machine 6 joins later, and machine 7 keeps a gateway of the previous release.
# With KV_LONG=1 the run takes an hour. Otherwise it has the same steps with a tenth of the data and the waits, and
# does not judge the resources.
# modes: none
# alone
# time-limit: 7200
KV_TMP='' NETWORKS=7 # The data belongs on a real disk.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

use_release "a rehearsal of production" previous kvd kvcli kvgate libkvkeys.a
must "${CC:-gcc}" -I"$OLD/../../include" -o "$TMP/linked" "$TOP/tests/cluster/rehearsal/linked.c" "$OLD/libkvkeys.a" \
    -luv -lprotobuf-c -llz4 -lssl -lcrypto -lm

# The machines run the servers of this directory, which the upgrade replaces as a package manager would.
export OLD INSTALLED_BIN=$TMP/installed
mkdir "$INSTALLED_BIN"
ln -s "$OLD"/{kvd,kvgate} "$KV_BIN"/{kvcli,kvcerts} "$INSTALLED_BIN"

released() { GUREUM=$OLD/../../scripts/cluster.sh gureum "$@"; }
must released 1 host --name n1 --address kv1 --bin "$INSTALLED_BIN"
must released 1 invite n2=kv2 n3=kv3 n4=kv4 n5=kv5
must released 1 certs client operator --role admin --dir .cluster/authority
must released 1 certs client old-gate --role admin kv7 --dir .cluster/authority
for i in 2 3 4 5; do must released "$i" join "$DIR/n1/n$i.invite" --bin "$INSTALLED_BIN"; done

authority=$DIR/n1/.cluster/authority
mkdir "$DIR/n7/.cluster"
start_job on 7 "$OLD/kvgate" --nodes kv1:7600,kv2:7600 --tls-dir "$authority/old-gate" --users "$authority/users" \
    --redis 0.0.0.0:6379 --http 0.0.0.0:8080 --host kv7 --announce kv7 --page-collections >"$DIR/n7/gate.log" 2>&1
disown "$job" # It ends with its network, and the shell would report that.

export PYTHONPATH=$TOP/tests/cluster:$TOP/scripts/chaos:$TOP/scripts/bench/careless:$TOP/src/python
TAP_LIMIT_S=6900 tap bash -c 'on 0 "$@"' - python3 -Bu "$TOP/tests/cluster/rehearsal/rehearsal.py" "$TMP/rehearsal" "$TMP/linked"
stop_machines
done_testing
