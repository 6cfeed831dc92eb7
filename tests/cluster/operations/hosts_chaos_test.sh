#!/usr/bin/env bash
# The chaos checkers on five machines with TLS and host names; hosts_chaos.py has the faults.
# KV_LONG=1 plays every fault, with and without the renewal of a certificate.
# modes: release
# alone
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

must gureum 1 host --name n1 --address kv1
must gureum 1 invite n2=kv2 n3=kv3 n4=kv4 n5=kv5
must gureum 1 certs client operator --role admin --dir .cluster/authority
for i in 2 3 4 5; do give "n$i" "$i"; done
must at_once '2:join n2.invite' '3:join n3.invite' '4:join n4.invite' '5:join n5.invite'

export PYTHONPATH=$TOP/scripts/chaos:$TOP/scripts/bench/careless
tap bash -c 'on 0 "$@"' - python3 -B "$TOP/tests/cluster/hosts_chaos.py" "$KV_BIN/tests/cluster/chaos_check" "$TMP/chaos"
stop_machines
done_testing
