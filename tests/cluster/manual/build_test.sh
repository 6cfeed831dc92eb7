#!/usr/bin/env bash
# The Makefile follows the conventions of C projects. KV_LONG=1 adds complete builds with -flto and with coverage.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

unset MAKEFLAGS MAKELEVEL MODE BUILD CPPFLAGS CFLAGS LDFLAGS LDLIBS
mkdir "$TMP/tree"
must cp -r "$TOP"/{Makefile,include,proto,scripts,src,tests} "$TMP/tree"
cd "$TMP/tree" || die "there is a copy of the sources"

# ---- missing packages ----

# On this PATH, the package database is empty, and the compiler finds every header except one.
mkdir "$TMP/fresh" "$TMP/headers"
ln -s "$(type -P false)" "$TMP/fresh/dpkg-query"
echo '#error not installed' >"$TMP/headers/xxhash.h"
PATH=$TMP/fresh:$PATH CPATH=$TMP/headers exits "make names a missing package, and how to install it" 2 \
    'libxxhash-dev.*Install .*(scripts/deps.sh|package manager)' make -j2
equals "before it compiles anything" '' "$out"
[ ! -e "$TOP/.deps" ] || ln -s "$TOP/.deps" .

# ---- the user's flags ----

OBJECT=build/release/obj/src/server/storage/engine/format.o # It has a preprocessor flag of its own.
QUOTED="CPPFLAGS=-DX='\"a, b\"' -D_FORTIFY_SOURCE=1"
exits "CPPFLAGS add to the flags of the build" 0 '-Isrc .*-DENGINE_VERSION.* -DX=' make V=1 WERROR=1 "$QUOTED" $OBJECT
check "the same flags rebuild nothing" make -q "$QUOTED" $OBJECT
exits "other CFLAGS rebuild an object" 0 ' -O1 .*format.c' make V=1 "$QUOTED" CFLAGS=-O1 $OBJECT
exits "and so does their removal" 0 'CC .*format.c' make $OBJECT
exits "a changed header rebuilds an object however BUILD is spelled" 0 'format.c' \
    make -n -W include/kv_error.h BUILD="$PWD/build" "$PWD/$OBJECT"
check "other LDFLAGS compile nothing" make -q LDFLAGS=-s $OBJECT
must make build/release/libtls.a
exits "but they link again" 1 '' make -q LDFLAGS=-s build/release/libtls.a
matches "LDFLAGS and LDLIBS add to those of the build" '-fsanitize=.* -s .*-llz4 .*-lextra' \
    "$(make -n MODE=asan LDFLAGS=-s LDLIBS=-lextra build/asan/kvsim | tail -n 1)"

# With one partition per function, no function shares an object with the labels of the built-in files.
BUILT_IN=(build/release/obj/src/gate/{lab/http_page,http/http_route}.o)
must make CC=gcc CFLAGS=-flto "${BUILT_IN[@]}"
must gcc -flto -flto-partition=max -flinker-output=nolto-rel -r -nostdlib -o "$TMP/built_in.o" "${BUILT_IN[@]}"
lacks "-flto finds the files that are built into the gateway" ' [Uvw] (page|openapi)_' nm "$TMP/built_in.o"

if [ -n "${KV_LONG:-}" ]; then
    check "everything links with -flto" make -s -j"$(nproc)" WERROR=0 CFLAGS=-flto=auto
    exported() { nm -g --defined-only --format=just-symbols "$1/libkv.a" | grep -v '\.' | sort; }
    equals "and libkv.a exports the same names" "$(exported "$KV_BIN")" "$(exported build/release)"
fi

# ---- targets ----

exits "make check runs the tests" 0 'run-tests.sh .* test$' make -n check

must make compile_commands.json
entries() { python3 -c 'import json, sys; [print(e[sys.argv[1]]) for e in json.load(sys.stdin)]' "$1" <compile_commands.json; }
check "the compilation database lists every C file" diff <(find src tests -name '*.c' | sort) <(entries file | sort)
rm $OBJECT
must sh -c "$(entries command | grep -F $OBJECT)"
check "and its commands compile" test -s $OBJECT

if [ -n "${KV_LONG:-}" ]; then
    exits "make coverage counts the lines that a test has run" 0 '[1-9][0-9]* of +[0-9]+ lines  src/base/arena.c' \
        make coverage T=base_arena
fi
done_testing
