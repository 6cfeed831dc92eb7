#!/usr/bin/env bash
# The Python package repeats a request only if it cannot take effect twice. It also works with TLS and passwords.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"

up failover --nodes 3
use_python
cases failover

up secure --nodes 3 --secure
use_python
must "$TOP/scripts/cluster.sh" certs user app --role write --prefix app/ --dir "$DIR/keys" <<<'열려라 참깨:1'
must "$TOP/scripts/cluster.sh" certs user reader --role read --dir "$DIR/keys" <<<'열려라 참깨:1'
for i in 1 2 3; do
    await 30 curl -fs --cacert "$KV_TLS_CA" -u 'reader:열려라 참깨:1' "https://localhost:$(http_port $i)/status"
done
cases tls
done_testing
