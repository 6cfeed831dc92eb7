#!/usr/bin/env bash
# The authority of 0.8.0 and the access list, in a cluster that is upgraded node by node.
# modes: release
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

use_release "the access list beside 0.8.0" 1bb7cb22 kvd kvcli kvgate
up_released mixed --secure --nodes 3
CA=$TMP/authority
cp -a "$DIR/keys" "$CA"
old_certs() { PATH=$OLD:$PATH "$OLD/../../scripts/keys.sh" "$@" --dir "$CA"; }
certs() { "$TOP/scripts/keys.sh" "$@" --dir "$CA"; }
cli() { kvcli --tls-dir "$CA/$1" --via "$(addr_of "$2")" "${@:3}"; }
login() { curl -s -o /dev/null -w '%{http_code}' --cacert "$CA/authority.pem" -u "$1:secret" "https://localhost:$(http_port "$2")/kv/a"; }
for name in lost laptop; do must old_certs client "$name" --role write; done
must old_certs revoke lost
must old_certs user anna --role read --prefix a <<<secret
must cli admin 1 put a 1

exits "a change fails while every node runs 0.8.0" 1 'nothing was changed.*0\.8\.0' certs revoke laptop --nodes "$KV_NODES"
restart_with "$KV_BIN" 1
exits "it then names the nodes that run 0.8.0, and fails" 1 'have the change: n1.*n2 lacks the change, because it runs Gureum 0.8.0' \
    certs revoke laptop --nodes "$KV_NODES"
soon_exits "so does health" 0 'latest users and revocations: n2 n3' cli admin 1 health --timeout "$DEADLINE_MS"
for i in 2 3; do restart_with "$KV_BIN" "$i"; done
for name in laptop lost; do soon_exits "an upgraded node refuses the certificate $name" 7 revoked cli "$name" 3 get a; done
soon_exits "its gateway has the user of 0.8.0" 0 200 login anna 3
lacks "no old node was sent a message that it does not know" event=malformed_frame cat "$DIR"/n*/log

must old_certs client later --role write
must old_certs revoke later
must old_certs user anna --remove
exits "what 0.8.0 changes in the authority is kept" 0 'have the change: n1 n2 n3' certs sync
exits "its revocation" 7 revoked cli later 2 get a
equals "and its removal" 401 "$(login anna 2)"
done_testing
