#!/usr/bin/env bash
# The Python package repeats a request only if it cannot take effect twice. It also works with TLS and passwords.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"

for form in blocking asyncio; do
    up "$form" --nodes 3
    use_python
    CLIENT_FORM=$form cases failover
done

up secure --nodes 3 --secure
use_python
must "$TOP/scripts/cluster.sh" certs user reader --role read --dir "$DIR/keys" <<<'열려라 참깨:1'
for form in blocking asyncio; do
    must "$TOP/scripts/cluster.sh" certs user app --role write --prefix app/ --dir "$DIR/keys" <<<'열려라 참깨:1'
    for i in 1 2 3; do
        await 30 curl -fs --cacert "$KV_TLS_CA" -u 'app:열려라 참깨:1' "https://localhost:$(http_port $i)/status"
    done
    CLIENT_FORM=$form cases tls
done
done_testing
