#!/usr/bin/env bash
# What `make install` and `make dist` leave: programs that run, a library that an application links with nothing but
# the three libraries it names, a unit that names the right program, and the same tarball each time.
# modes: none
# shellcheck disable=SC2154 # lib.sh sets out
. "$(dirname "$0")/../lib.sh"

BUILD=${KV_BIN%/*}
# Tests that make packages at the same time write the same files; this is their lock, too.
make_() { flock "$BUILD/$KV_MODE/deb.lock" env -u MAKEFLAGS -u MAKELEVEL make -s -C "$TOP" BUILD="$BUILD" MODE="$KV_MODE" "$@"; }
without_openssl() { mkdir "$TMP/broken" && ln -s "$(type -P false)" "$TMP/broken/openssl" && echo "$TMP/broken:/usr/bin:/bin"; }
must make_ install DESTDIR="$TMP/root" PREFIX=/opt/gureum
ROOT=$TMP/root/opt/gureum

for program in kvd kvcli kvcerts kvbench kvgate kvdns; do
    exits "$program is there and says its version" 0 "^$program .Gureum. " "$ROOT/bin/$program" --version
done
mkdir "$TMP/unit"
for unit in gureum=kvd gureum-gate=kvgate gureum-dns=kvdns; do
    file=$ROOT/lib/systemd/system/${unit%=*}@.service
    equals "the unit ${unit%=*} starts the program that was installed" "ExecStart=/opt/gureum/bin/${unit#*=}" "$(grep -o '^ExecStart=[^ ]*' "$file")"
    if command -v systemd-analyze >/dev/null; then
        sed "s|/opt/gureum|$ROOT|" "$file" >"$TMP/unit/${unit%=*}@n1.service"
        exits "and has no mistake" 0 '^$' systemd-analyze verify --man=no "$TMP/unit/${unit%=*}@n1.service"
    else
        skip "and has no mistake" "no systemd-analyze here"
    fi
done
if command -v systemd-analyze >/dev/null; then
    for unit in gureum-backup.{service,timer}; do sed "s|/opt/gureum|$ROOT|" "$ROOT/lib/systemd/system/$unit" >"$TMP/unit/$unit"; done
    exits "the units of the nightly backup have no mistake" 0 '^$' systemd-analyze verify --man=no "$TMP"/unit/gureum-backup.{service,timer}
else
    skip "the units of the nightly backup have no mistake" "no systemd-analyze here"
fi
exits "gureum secret is installed" 0 'kind: Secret' env -u KV_BIN "$ROOT/bin/gureum" secret --namespace a --dir "$TMP/secret"
if command -v man >/dev/null; then
    for page in "$ROOT"/share/man/man1/*.1; do
        exits "man ${page##*/}" 0 'SYNOPSIS.*DESCRIPTION.*EXAMPLES' env MANWIDTH=80 man --warnings -l "$page"
        equals "with no mistake" "" "$err"
    done
fi
bash -c '. "$1/share/bash-completion/completions/kvcli"
    COMP_WORDS=(kvcli --via n2 st) COMP_CWORD=3; _kvcli; echo "${COMPREPLY[@]}"
    COMP_WORDS=(kvcli --via = n1 scan --l) COMP_CWORD=5; _kvcli; echo "${COMPREPLY[@]}"
    COMP_WORDS=(kvcli node re) COMP_CWORD=2; _kvcli; echo "${COMPREPLY[@]}"' - "$ROOT" >"$TMP/completed"
equals "bash completes commands" "status stats --local-quorum --limit --last remove replace" "$(xargs <"$TMP/completed")"
# shellcheck disable=SC2016 # The inner shell expands the variables.
completes() { # WORD...
    PATH=$ROOT/bin:$PATH bash -c '. "$0/share/bash-completion/completions/$1"
        COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); $(complete -p "$1" | sed "s/.* -F //"); echo "${COMPREPLY[@]}"' "$ROOT" "$@"
}
for entry in 'gureum gr=grant' 'gureum b=backups' 'gureum sec=secure secret' 'gureum certs g=grant' 'gureum certs --dir x s=sync' \
    'gureum grant app --pr=--prefix' 'gureum grant app --role w=write' 'kvcerts rev=revoke' 'gureum backups e=enable' \
    'gureum backups enable --k=--keep' 'gureum secret --n=--namespace'; do
    # shellcheck disable=SC2086 # The words are separate arguments.
    equals "bash completes ${entry%=*}" "${entry#*=}" "$(completes ${entry%=*})"
done
exits "gureum certs runs the installed kvcerts, and needs no openssl" 0 'created the certificate authority' \
    env -u KV_BIN PATH="$(without_openssl)" "$ROOT/bin/gureum" certs init --dir "$TMP/certs"
for file in share/doc/gureum/README.md share/doc/gureum/LICENSE include/kv_error.h; do check "$file is there" test -s "$ROOT/$file"; done

# ---- GNU's names, and back ----

below() { (cd "$TMP/gnu" && find . -mindepth 1 | LC_ALL=C sort); }
there() { for file in "$@"; do [ -e "$TMP/gnu$file" ] || echo "$file"; done; }
mkdir -p "$TMP/gnu/opt/x/bin" "$TMP/gnu/opt/x/share/man"
echo mine >"$TMP/gnu/opt/x/bin/mine"
before=$(below)
names=(DESTDIR="$TMP/gnu" prefix=/opt/x libdir=/opt/x/lib/gnu includedir=/inc datadir=/data sysconfdir=/opt/x/etc)
must make_ install "${names[@]}"
lacks "make install knows GNU's names" '' there /opt/x/{bin/kvd,lib/gnu/libkv.so.0,share/man/man1/kvd.1} /inc/kv.h /data/gureum
equals "settings are where sysconfdir says" "ExecStart=/opt/x/bin/kvd --config /opt/x/etc/gureum/%i.conf" \
    "$(grep -o '^ExecStart=.*%i.conf' "$TMP/gnu/opt/x/lib/systemd/system/gureum@.service")"
equals "also for the scripts" SERVICE_ETC=/opt/x/etc/gureum "$(grep -rh ^SERVICE_ETC= "$TMP/gnu/data/gureum/scripts" | sort -u)"
equals "pkg-config finds the headers" "$(readlink -f "$TMP/gnu/inc")" \
    "$(readlink -f "$(PKG_CONFIG_PATH=$TMP/gnu/opt/x/lib/gnu/pkgconfig pkg-config --variable=includedir libkv)")"
equals "gureum finds the programs" "$(readlink -f "$TMP/gnu/opt/x/bin")" "$(readlink -f "$TMP/gnu/data/gureum/bin")"
echo /data/gureum/scripts/old.sh >>"$TMP/gnu/data/gureum/installed"
touch "$TMP/gnu/data/gureum/scripts/old.sh"
must make_ install "${names[@]}"
equals "what an earlier release had is gone" /data/gureum/scripts/old.sh "$(there /data/gureum/scripts/old.sh)"
exits "make uninstall" 0 'removed' make_ uninstall "${names[@]}"
equals "leaves what was there before, and nothing else" "$before" "$(below)"
exits "and says when there is nothing" 2 'nothing was installed there' make_ uninstall "${names[@]}"
exits "a prefix that is no full path is refused" 2 "prefix='x' is no full path" make_ install prefix=x DESTDIR="$TMP/gnu"

# ---- libkv, as an application meets it: nothing but what was installed, and the commands of its manual ----

CC=${CC:-gcc}
export PKG_CONFIG_PATH=$ROOT/lib/pkgconfig
read -ra FLAGS <<<"$(pkg-config --cflags --libs libkv 2>&1)"
LIBS=(-L"$ROOT/lib" -lkv -luv -lprotobuf-c -llz4 -lm)
example() { sed -n "/^ \* \[$1\]/,/^ \* \[$1 end\]/s/^ \*     //p" "$ROOT/include/kv.h"; }
compiles() { # TEXT OUTPUT COMPILER ARG...
    local text=$1 output=$2
    shift 2
    check "$text" "$@" -Wall -Wextra -Werror -o "$TMP/$output"
}

declared=$(sed -nE '/^(typedef|static inline)/d; s/^KV_CALL\(//; s/^[a-z].*[ *](kv_[a-z_]+)\(.*/\1/p' "$ROOT"/include/*.h | sort)
shown() { nm --defined-only "$@" | awk 'NF == 3 { print $3 }' | sort; }
equals "libkvkeys shows the names of its headers, and no others" "$declared" "$(shown -g "$ROOT/lib/libkvkeys.a")"
equals "so does the shared library" "$declared" "$(shown -D "$ROOT/lib/libkvkeys.so.0")"
equals "libkv has all but those of keys" "$(grep -vE "keys|permitted_prefix|certificate" <<<"$declared")" "$(shown -g "$ROOT/lib/libkv.a")"
equals "so does the shared library" "$(grep -vE "keys|permitted_prefix|certificate" <<<"$declared")" "$(shown -D "$ROOT/lib/libkv.so.0")"

up apps --nodes 3

# An address where nobody lives: at the example's own there may be other nodes than the test's.
example example | sed 's/127\.0\.0\.1:[0-9]*/127.0.0.1:1/g' >"$TMP/example.c"
compiles "the manual's example compiles, with pkg-config" example "$CC" -std=gnu11 "$TMP/example.c" "${FLAGS[@]}"
run timeout $((60 * PATIENCE)) "$TMP/example"
matches "and runs" '^put: ' "$out"
compiles "and without it" example "$CC" -std=gnu11 -I"$ROOT/include" "$TMP/example.c" "${LIBS[@]}"

example stream | sed "s/kv_connect(NULL/kv_connect(\&(struct kv_options){.nodes = \"$KV_NODES\", .timeout_ms = $DEADLINE_MS}/" >"$TMP/stream.c"
compiles "so does the steady stream" stream "$CC" -std=gnu11 "$TMP/stream.c" "${FLAGS[@]}"
exits "which puts all it says" 0 '^10000 puts, 0 failed$' timeout $((60 * PATIENCE)) "$TMP/stream"

sed -n '/^```c$/,/^```$/{/^```/!p}' "$ROOT/share/doc/gureum/docs/reference/c-api.md" |
    sed "s/{.nodes = /{.timeout_ms = $DEADLINE_MS, .nodes = /" >"$TMP/page.c"
compiles "the example of the installed reference page compiles" page "$CC" -std=gnu11 "$TMP/page.c" "${FLAGS[@]}"
exits "and reads and counts" 0 '^greeting = hello.visits = 1$' timeout $((60 * PATIENCE)) "$TMP/page"

apps=$TOP/tests/cluster/apps
compiles "an application with functions named as libkv's inner ones links" own_names "$CC" -std=gnu11 "$apps/own_names.c" "${FLAGS[@]}"
exits "and they are not called" 0 '^2 found$' timeout $((60 * PATIENCE)) "$TMP/own_names" "$KV_NODES"
compiles "an application with transactions links" transfer "$CC" -std=gnu11 "$apps/transfer.c" "${FLAGS[@]}"
exits "and they commit, abort, and end with their handle" 0 \
    '^transfer: ok.again: condition, alice has 20.largest: committed, 16777200 bytes.closed: 300 not applied$' \
    timeout $((60 * PATIENCE)) "$TMP/transfer" "$KV_NODES" $((30000 * PATIENCE))
compiles "the headers are C99 to the letter" c99.o "$CC" -std=c99 -pedantic -Wshadow -Wconversion -fsyntax-only -I"$ROOT/include" -x c "$ROOT/include/kv.h"

read -ra KEYS_FLAGS <<<"$(pkg-config --cflags --libs libkvkeys 2>&1)"
printf '#include <kv_keys.h>\nint main(void) { return kv_use_keys(0, "/nowhere") == KV_E_INVALID ? 0 : 1; }\n' >"$TMP/keys.c"
compiles "an application that has keys links libkvkeys" keys "$CC" -std=gnu11 "$TMP/keys.c" "${KEYS_FLAGS[@]}"
check "and runs" "$TMP/keys"

CXX=${CXX:-g++}
if command -v "$CXX" >/dev/null; then
    compiles "an application in C++ links" plus "$CXX" -std=c++11 -pedantic "$apps/plus.cc" "${FLAGS[@]}"
    exits "and runs" 0 '^4, a value of C\+\+, not_found, members$' timeout $((60 * PATIENCE)) "$TMP/plus" "$KV_NODES"
else
    skip "an application in C++ links" "no $CXX here"
fi

compiles "a plugin takes libkv in" plugin.so "$CC" -std=gnu11 -shared -fPIC "$apps/plugin.c" "${FLAGS[@]}"
compiles "its host knows nothing of it" host "$CC" -std=gnu11 -DHOST "$apps/plugin.c" -ldl
exits "and it works" 0 '^ok, n[0-9]$' timeout $((60 * PATIENCE)) "$TMP/host" "$TMP/plugin.so" "$KV_NODES"

if git -C "$TOP" rev-parse --is-inside-work-tree >/dev/null 2>&1; then
    must make_ dist
    tarball=$(echo "$BUILD"/gureum-*.tar.gz)
    first=$(sha256sum <"$tarball")
    must make_ dist
    equals "a tarball is the same each time" "$first" "$(sha256sum <"$tarball")"
    must tar -xzf "$tarball" -C "$TMP"
    top=$(echo "$TMP"/gureum-*/)
    check "it holds what building needs" env -u MAKEFLAGS -u MAKELEVEL make -n -C "$top" all
    lacks "and nothing that is no source" '' find "$top" -name '*.o' -o -name .git -o -name build
    rm -f "$tarball"
else
    skip "a tarball is the same each time" "these are not sources under git"
fi

done_testing
