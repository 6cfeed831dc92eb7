#!/usr/bin/env bash
# The descriptions of the wire protocol and of the HTTP API are true: a client that follows the first works, and the gateway's
# routes and responses match the second.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

if python=$(python_with google.protobuf lz4) && command -v protoc >/dev/null; then
    must protoc --proto_path="$TOP/proto" --python_out="$TMP" gureum.proto
    client() { PYTHONPATH=$TMP tap "$python" -B "$TOP/tests/cluster/protocol_cases.py" "$TOP" "$DIR" "$@"; }
    up plain --nodes 3
    client
    must cluster down
    up secure --nodes 1 --secure
    must "$TOP/scripts/cluster.sh" certs client app --role write --prefix app/ --dir "$DIR/keys"
    client "$DIR/keys/app"
    must cluster down
else
    skip "a client of the wire protocol" "it needs protoc, python3-protobuf and python3-lz4"
fi

if python=$(python_with jsonschema); then
    up http --nodes 3
    tap "$python" "$TOP/tests/gate/openapi.py" "$TOP" "$(http_port 1)" "$DIR"
else
    skip "the OpenAPI description" "it needs python3-jsonschema"
fi
done_testing
