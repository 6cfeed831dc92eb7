#!/usr/bin/env bash
# A gateway's access control: withdrawn rights end open connections, a prefix hides everything else, clients without a
# login hold no memory, and the audit log records it all.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v openssl >/dev/null || { skip "access control" "openssl is not installed"; done_testing; }
EXPECTED_ERRORS=keys_kept
KVGATE_ARGS+=" --memory 16 --log-format json"
up access --secure --nodes 1
certs() { "$TOP/scripts/cluster.sh" keys "$@" --dir "$DIR/keys"; }

tap python3 "$TOP/tests/gate/access.py" "$TOP/scripts/cluster.sh" "$DIR/keys" "$(redis_port 1)" "$(http_port 1)" "$DIR/n1/gate.log"

exits "removing an unknown user fails" 1 "there is no user 'nobody'" certs user nobody --remove
exits "--remove takes no role" 2 'expected: user NAME --remove' certs user app --remove --role read
exits "--remove does not apply to certificates" 2 'revoke NAME' certs client leaked --remove
must certs user 1 --role read <<<one
must certs user 01 --role read <<<other
must certs user 1 --remove
equals "only the named user is removed" 01 "$(grep -oE '^0?1' "$DIR/keys/users")"
done_testing
