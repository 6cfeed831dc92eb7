#!/usr/bin/env bash
# A student's file of the assignment dynamo runs as real processes, from the starter repository and from its archive.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"

free_range 65000 all_free {0..41} || die "there are free ports"
must "$TOP/scripts/lab.sh" export "$TMP/my course"
cd "$TMP/my course" || die "the repository exists"
must env -u MAKEFLAGS -u MAKELEVEL make build/editor/dynamo-run.pyz
tap python3 -B "$TOP/tests/cluster/course/dynamo/run_cases.py" build/editor/dynamo-run.pyz "$TMP" "$BASE" \
    clock files words archive references machine deletion

dynamo() { scripts/lab.sh run dynamo "$@"; }
exits "run needs a file" 2 'no file assignments/dynamo.py' dynamo
must "$TOP/scripts/lab.sh" start dynamo --stage 2
exits "after stage 1, it starts a server" 0 'server  n1.*Hub.on_request\(\) is empty.*lab.sh run dynamo put' dynamo --base-port "$BASE"
exits "the server takes a put" 0 '^OK$' dynamo put apples 3
exits "options may follow the command" 0 '^3$' dynamo get apples --design server
exits "an unwritten design is explained" 2 'was empty' dynamo --design peers get apples
exits "a mistyped command is refused" 2 "no command 'kil'" dynamo kil 1
exits "other assignments take no command" 2 'cluster.sh' scripts/lab.sh run quorum kill 1
exits "clean deletes the store" 0 '^deleted$' dynamo clean
done_testing
