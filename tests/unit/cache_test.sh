#!/usr/bin/env bash
# The caches of the compiler, the linters and other tools only save time: they hide no finding, and a broken cache changes no verdict.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=tap.sh
. tests/unit/tap.sh

TOP=$PWD
TMP=$(mktemp -d)
trap 'rm -rf "$TMP"' EXIT
unset MAKEFLAGS MAKELEVEL MODE BUILD CCACHE "${!CCACHE_@}"
export KV_LINT_CACHE=$TMP/lint CCACHE_DIR=$TMP/ccache
touch "$TMP/file" # Not even root can write below a file.

damage() { find "$1" -type f ! -name ccache.conf -exec sh -c 'for file; do echo damaged >"$file"; done' - {} +; }

# ---- the linters ----

mkdir -p "$TMP/first"/{scripts/check,src,include}
cd "$TMP/first"
# The header is exempt, so only the file that includes it can report its defect.
printf '%s\n' include/inner.h >scripts/check/lint-exempt.txt
printf '%s\n' '#ifdef PLANT' '#define DIVISOR 0' '#else' '#define DIVISOR 2' '#endif' | tee "$TMP/inner.h" >include/inner.h
echo '#include <inner.h>' >include/outer.h
printf '%s\n' '#include <outer.h>' 'int half(int n) { return n / DIVISOR; }' >src/half.c
echo 'int one(void) { return 1; }' >src/one.c
lint() { "$TOP/scripts/check/lint.sh" --dir . -- -Isrc -I"$PWD/include" "$@"; }
FINDING='half.c:2:.*DivideZero'

expect "a cold run checks every file" 0 'checked 3 of 3' lint
expect "a warm run checks none" 0 'checked 0 of 3' lint
cp -r "$TMP/first" "$TMP/second clone"
cd "$TMP/second clone"
expect "nor does a run in a clone at another path" 0 'checked 0 of 3' lint
expect "other flags are checked again" 1 "$FINDING" lint -DPLANT
echo '#define DIVISOR 0' >include/inner.h
touch -r "$TMP/first/include/inner.h" include/inner.h
expect "a lint error in a header fails with a warm cache" 1 "$FINDING.*checked 2 of 3" lint
expect "and fails again" 1 "$FINDING" lint
damage "$KV_LINT_CACHE"
expect "a damaged cache does not hide it" 1 "$FINDING" lint
KV_LINT_CACHE=$TMP/file/cache expect "nor does an unwritable cache" 1 "$FINDING" lint
cp "$TMP/inner.h" include/inner.h
expect "correct files pass with a damaged cache" 0 'no findings' lint
KV_LINT_CACHE=$TMP/file/cache expect "and with an unwritable cache" 0 'checked 3 of 3' lint
echo '#define DIVISOR 0' >src/inner.h
expect "a new header that hides another one is noticed" 1 "$FINDING" lint
rm -r src/* include/outer.h

echo 'SIZE = 1' >scripts/limits.py
echo scripts/limits.py >>scripts/check/lint-exempt.txt
printf '%s\n' 'import limits' 'size: int = limits.SIZE' >scripts/main.py
expect "Python passes" 0 'flake8: checked 1.*mypy: checked 1' lint
expect "and is not checked again" 0 'flake8: checked 0.*mypy: checked 0' lint
echo 'SIZE = "one"' >scripts/limits.py
expect "a changed type in an imported module fails" 1 'main.py:2: error' lint

cached() { "$TOP/scripts/check/cached-lint.py" "$@"; }
printf '%s\n' '#!/bin/bash' '. scripts/outer.sh' 'echo "$name"' >scripts/main.sh
echo '. scripts/inner.sh' >scripts/outer.sh
echo 'name=1' >scripts/inner.sh
check_shell() { cached --language shell scripts/main.sh -- shellcheck -x {}; }
expect "a script passes" 0 'checked 1' check_shell
expect "and is not checked again" 0 'checked 0' check_shell
echo : >scripts/inner.sh
expect "a change to a script that it sources fails" 1 SC2154 check_shell

install /dev/stdin linter <<<'#!/bin/sh'
touch file{1..5}
expect "a linter passes" 0 'checked 1' cached file1 -- ./linter {}
echo '[ "$1" = --version ]' >>linter
expect "another version of the linter checks again" 1 'FAIL linter file1' cached file1 -- ./linter {}
install /dev/stdin linter <<<$'#!/bin/sh\n[ "$1" = --version ] || echo edited >"$1"'
cached file1 -- ./linter {} >/dev/null
: >file1
expect "a file that was edited during the run is checked again" 0 'checked 1' cached file1 -- ./linter {}
KV_LINT_CACHE_ENTRIES=3 cached file{1..5} -- true {} >/dev/null
expect "the cache is bounded" 0 '^3$' sh -c 'ls "$KV_LINT_CACHE" | wc -l'

# ---- the outputs of other tools ----

KV_OUTPUT_CACHE=$TMP/outputs
# shellcheck source=scripts/check/output-cache.sh
. "$TOP/scripts/check/output-cache.sh"

# generate INPUT: prints whether the tool ran, and its output.
generate() {
    local key
    key=$(output_key <<<"$1")
    rm -rf output
    restore_output "$key" output || { echo ran && mkdir output && seq "$1" >output/file && store_output "$key" output; }
    cmp output/file <(seq "$1") && echo right
}
expect "a tool runs for a new input" 0 '^ran.right$' generate 1000
expect "and not again" 0 '^right$' generate 1000
expect "another input has another output" 0 '^ran.right$' generate 2000
truncate -s -4 "$OUTPUT_CACHE"/*
expect "a truncated entry is not used" 0 '^ran.right$' generate 1000
expect "and is replaced" 0 '^right$' generate 1000
for entry in "$OUTPUT_CACHE"/*; do printf damaged | dd of="$entry" bs=1 seek=500 conv=notrunc status=none; done
expect "an entry with changed bytes is not used" 0 '^ran.right$' generate 1000
OUTPUT_CACHE=$TMP/file/cache expect "an unwritable cache gives the same output" 0 '^ran.right$' generate 1000
OUTPUT_CACHE='' expect "the cache can be turned off" 0 '^ran.right$' generate 1000
touch -d '40 days ago' "$OUTPUT_CACHE"/*
generate 3000 >/dev/null
expect "unused entries are deleted" 0 '^1$' eval 'ls "$OUTPUT_CACHE" | wc -l'

# ---- the compiler ----

if ! command -v ccache >/dev/null; then
    echo "ok $((++cases)) - the compiler's cache # SKIP scripts/deps.sh --ccache installs it"
    done_testing
fi

# clone DIR: the copies keep their times, because ccache distrusts files that have just changed. With .deps, the flags
# contain the clone's path.
clone() {
    mkdir "$1"
    cd "$1"
    cp -a "$TOP"/{Makefile,include,proto,scripts,src} .
    if [ -d "$TOP/.deps" ]; then cp -as "$TOP/.deps/" .deps; else mkdir -p .deps/usr/include; fi
}
OBJECT=build/release/obj/src/base/buf.o
EMBEDDING=(build/release/obj/src/gate/{lab/http_page,http/http_route}.o)
compile() { rm -f "$@" && make -s WERROR=1 "$@"; }
hits() { ccache --print-stats | awk '/^(direct|preprocessed)_cache_hit/ { hits += $2 } END { print hits }'; }

clone "$TMP/one"
compile $OBJECT "${EMBEDDING[@]}" >/dev/null
clone "$TMP/another one"
compile $OBJECT >/dev/null
expect "a clone at another path takes its object from the cache" 0 '^1$' hits
LANG=POSIX LC_ALL=C LC_CTYPE=C LC_MESSAGES=C compile $OBJECT >/dev/null
expect "so does a user with another locale" 0 '^2$' hits

echo 'changed page' >>src/gate/lab/page/index.html
echo 'changed description' >>src/gate/http/openapi.json
compile "${EMBEDDING[@]}" >/dev/null
expect "a changed file that the assembler embeds reaches its object" 0 'http_page.o.*http_route.o' \
    grep -lE 'changed (page|description)' "${EMBEDDING[@]}"

echo 'static int planted;' >>src/base/buf.h
expect "a warning in a header passes without WERROR" 0 'warning: .*planted' make -s WERROR=0 $OBJECT
expect "and fails with WERROR, although the cache is warm" 2 'error: .*planted' compile $OBJECT
CCACHE_DIR=$TMP/file/cache expect "or unwritable" 2 'error: .*planted' compile $OBJECT
cp "$TOP/src/base/buf.h" src/base/

compiles_the_same() { compile $OBJECT && cmp $OBJECT "$TMP/one/$OBJECT"; }
CCACHE_DIR=$TMP/file/cache expect "an unwritable cache gives the same object" 0 '' compiles_the_same
damage "$CCACHE_DIR"
expect "so does a damaged cache" 0 '' compiles_the_same
echo damaged >"$CCACHE_DIR/ccache.conf"
expect "and a cache with a damaged configuration" 0 '' compiles_the_same
done_testing
