#!/usr/bin/env bash
# A teacher grades a class with faulty files and awkward names. KV_LONG=1 fills the class up to 30 submissions.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
SOLUTION=$TOP/src/course/quorum/solution.c
START=$TOP/src/course/quorum/start.c
class() { "$TOP/scripts/lab.sh" class "$@" --build "$BUILD"; }
submit() { mkdir -p "$(dirname "class/$1")" && cat >"class/$1"; }
row() { grep -F "\"$1\"," results/gradebook.csv | cut -d, -f2- | tr -d '\r'; }

# starting_with STATEMENTS: the starting file, whose compare_versions() begins with the statements.
starting_with() {
    printf '#include <%s.h>\n' arpa/inet stdio stdlib string unistd
    echo "static void first(void) { $1 }"
    sed '/^int compare_versions/{n;s/$/ first();/}' "$START"
}

mkdir "$TMP/my term"
cd "$TMP/my term" || die "there is a working directory"

mkdir class
exits "an empty class is refused" 2 'no submission' class class --out results
{ printf '\xef\xbb\xbf'; sed 's/$/\r/' "$SOLUTION"; } | submit '학생 1/assignments/quorum.c'
sed 's/if (linearizable && .*/if (linearizable \&\& false)/; s/possible/open/g' "$SOLUTION" | submit unsafe/quorum.c
starting_with 'for (;;) {}' | submit loop/quorum.c
starting_with 'sleep(1000);' | submit sleep/quorum.c
starting_with 'puts("<script>"); *(volatile int *)8 = 1;' | submit '<b>crash/Quorum.c'
{ cat "$START"; echo '__attribute__((constructor)) static void early(void) { __builtin_trap(); }'; } | submit early/quorum.c
submit '=1+1/quorum.c' </dev/null
echo "#include \"$SOLUTION\"" | submit 007/quorum.c
mkdir class/link
ln -s "$SOLUTION" class/link/quorum.c
[ -z "${KV_LONG:-}" ] || for i in $(seq 22); do submit "s$i/quorum.c" <"$SOLUTION"; done

exits "a weight of another assignment is refused" 2 "names 'ring'" class class --weight ring=1 --out results
exits "results among the submissions are refused" 2 'must be outside' class class --out class/results
mkdir refusing
printf '#!/bin/sh\necho "no user namespaces" >&2; exit 1\n' >refusing/bwrap
chmod +x refusing/bwrap
PATH=$PWD/refusing:$PATH exits "a missing sandbox needs an option" 2 'no user namespaces.*--no-sandbox' class class --out results

if ! bwrap --unshare-all --ro-bind / / --proc /proc true 2>/dev/null || ! PATH=$PATH:$TOP/build/similarity/usr/bin command -v sim_c >/dev/null; then
    skip "grading a class" "it needs user namespaces, and scripts/deps.sh --teaching"
    done_testing
fi
echo 1 >refusing/apparmor_restrict_unprivileged_userns
exits "under AppArmor's restriction, the profile is named first" 2 'bwrap-userns-restrict.*--no-sandbox' \
    bwrap --dev-bind / / --ro-bind refusing /proc/sys/kernel --setenv PATH "$PWD/refusing:$PATH" \
    "$TOP/scripts/lab.sh" class class --out results --build "$BUILD"

exits "the class is graded, with progress" 0 'link: skipped quorum.c.*\[8/[0-9]+, ' \
    class class quorum ring --weight ring=30 --secret autumn --out results
note "${err##*$'\n'}"
equals "CRLF does no harm, and the total is weighted" '100,0,25.0,"ring: missing"' "$(row '학생 1')"
matches "a missing milestone halves the points, and unsafe code is noted" '^28,0,7.0,"quorum: violates safety' "$(row unsafe)"
matches "an endless loop is stopped" '^0,.*quorum: cpu limit' "$(row loop)"
matches "a sleeping check is stopped" '^0,.*quorum: blocked limit' "$(row sleep)"
matches "a crash is noted" '^0,.*quorum: crash' "$(row "'<b>crash")"
matches "a crash before main() costs only its author" '^0,.*quorum: rejected' "$(row early)"
matches "an empty file is rejected, and a formula stays text" '^0,.*quorum: rejected' "$(row "'=1+1")"
matches "an include of the solution is rejected, and zeros stay" '^0,.*quorum: rejected' "$(row "'007")"
matches "a link to the solution is no submission" '^0,.*quorum: missing' "$(row link)"
check "the report explains a rejection" grep -q 'may include only quorum.h' results/reports/007/report.html
matches "the report names the line of a crash, and escapes the student's text" \
    'for &lt;b&gt;crash.*quorum.c:6.*&lt;script&gt;' "$(cat 'results/reports/<b>crash/report.html')"
diagram=$(grep -oE 'quorum/\w+\.html' results/reports/unsafe/report.html | sed -n 1p)
matches "the report links to a diagram that runs no script" "default-src 'none'.*<svg" "$(cat "results/reports/unsafe/$diagram")"
check "a failed cluster run is drawn although several unit cases fail" test -s results/reports/unsafe/quorum/new_then_old.html
equals "Gradescope gets the halved score, and tests worth 100 points" '28 100.0' "$(python3 -c '
import json, sys
result = json.load(sys.stdin)
print(result["score"], round(sum(test["max_score"] for test in result["tests"]), 6))' <results/reports/unsafe/quorum/results.json)"
lacks "no result contains the secret" '' grep -rl autumn results
check "a renamed copy of the reference is found" grep -q '"unsafe","the reference solution"' results/similar.csv
check "a copy of another student is found" grep -q '"unsafe","학생 1"' results/similar.csv
lacks "the starting file makes nobody a copy" 'loop|sleep|crash|early' cat results/similar.csv
exits "earlier results are kept" 2 'already exists' class class --out results

# The same file reports what it can reach with and without the sandbox. The listener is this test's own.
python3 -uc '
import signal, socket
server = socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1])
signal.pause()' >port &
JOBS+=($!)
soon "a listener waits on the loopback interface" 10 test -s port
mkdir flat
starting_with "struct sockaddr_in to = {AF_INET, htons($(cat port)), {htonl(INADDR_LOOPBACK)}, {0}};
    char path[64], parent[4096] = {0};
    sprintf(path, \"/proc/%d/cmdline\", getppid());
    size_t length = fread(parent, 1, sizeof parent, fopen(path, \"r\"));
    printf(\"reached %d%d%d%d%d\", !access(\"$SOLUTION\", R_OK), !access(\"$PWD/class/loop/quorum.c\", R_OK),
        !!getenv(\"TEACHER\"), !!memmem(parent, length, \"autumn\", 6),
        !connect(socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *)&to, sizeof to));
    exit(0);" >flat/curious.c
export TEACHER=private
mkdir unknown
echo 'int x;' >unknown/s1.c
exits "an unrecognisable STUDENT.c needs the name of its assignment" 2 'name exactly one' class unknown --out open
exits "--no-sandbox warns" 0 'without a sandbox' class flat quorum --secret autumn --out open --no-sandbox
check "without the sandbox, code reaches the solution, other files, variables, the secret and the listener" \
    grep -q 'reached 11111' open/reports/curious/report.html
exits "such calls are noted" 0 'calls fopen.., calls socket' class flat quorum --secret autumn --out closed
check "in the sandbox, it reaches none of them" grep -q 'reached 00000' closed/reports/curious/report.html

check "the sandbox limits the files that code can write" env PYTHONPATH="$TOP/scripts/lab" python3 -Bc '
import pathlib, tempfile, limits, sandbox
def run(script):
    with tempfile.TemporaryDirectory() as folder:
        return sandbox.Sandbox.BUBBLEWRAP.run(["sh", "-ec", script], limits.Workload.CHECK, 5, readable=[],
                                              writable=pathlib.Path(folder), variables={})
assert run("echo >/dev/null; echo >$TMPDIR/a").status == 0
for folder in "/tmp", "/dev", "/dev/shm":
    assert run(f"for i in 1 2; do head -c 20M /dev/zero >{folder}/$i; done").status > 0, folder
assert run("cd $TMPDIR; touch $(seq 300); sleep 9").exceeded is limits.Limit.FOLDER'

# The manual's recipe for Gradescope runs here, with this repository as the starter.
mkdir -p autograder/{source,submission,results}
ln -s "$TOP" autograder/source/starter
ln -s "$PWD/autograder" "$TMP/autograder"
sed -n '/^# run_autograder/,/^```/p' "$TOP/docs/course/teaching.md" |
    sed "\$d; s|/tmp/|/autograder/tmp-|g; s|/autograder|$TMP&|g; s|--no-sandbox|& --build $BUILD|" >run_autograder
cp "$SOLUTION" autograder/submission/quorum.c
run sh -e run_autograder
equals "Gradescope gets the score" 100 "$(jq .score autograder/results/results.json)"
run sh -e run_autograder # The folders of the first run are in its way.
matches "a failure of the grader still leaves a result" 'grader failed' "$(jq .output autograder/results/results.json)"
done_testing
