#!/usr/bin/env bash
# The checks must be able to fail: each breach below, planted in a small tree of its own, is found and named.
set -euo pipefail
cd "$(dirname "$0")/../.."

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT

cases=0 failures=0
report() {
    cases=$((cases + 1))
    if [ "$1" = 0 ]; then
        echo "ok $cases - $2"
    else
        echo "not ok $cases - $2"
        failures=$((failures + 1))
    fi
}

fresh_tree() {
    rm -rf "${tree:?}"/*
    mkdir -p "$tree"/{src/{base,model,server/{coord,shell},wire,client/shell},include,tests/unit,proto}
    touch "$tree"/include/kv{,_error}.h
    echo '#include "base/bytes.h"' >"$tree/src/server/coord/coord.c"
    printf '#include <uv.h>\n#include "server/node/node.h"\n' >"$tree/src/server/shell/loop.c"
    printf '#include <uv.h>\n' >"$tree/src/client/shell/uv_conn.c"
    printf '#include "msg.pb-c.h"\n' >"$tree/src/wire/pack.c"
    printf '#include <lz4.h>\n' >"$tree/src/model/value.c"
    printf '#include <stdio.h>\n#include "kv_error.h"\n' >"$tree/src/base/buf.c"
}

# breach FILE LINE EXPECTED: with LINE at the end of FILE the check fails and says EXPECTED of that place.
breach() {
    local file=$1 line=$2 expected=$3 said found=1
    fresh_tree
    mkdir -p "$tree/${file%/*}"
    echo "$line" >>"$tree/$file"
    if ! said=$(scripts/check/check-includes.sh "$tree") &&
        grep -qF -- "$file:$(wc -l <"$tree/$file"): " <<<"$said" && grep -qF -- "$expected" <<<"$said"; then
        found=0
    fi
    report $found "$file: $line"
}

fresh_tree
scripts/check/check-includes.sh "$tree" && clean=0 || clean=1
report "$clean" "a clean tree passes"

breach src/server/coord/coord.c '#include "server/membership/swim/swim.h"' 'coord/ may not include server/membership/swim/'
breach src/base/buf.c '#include "model/row.h"' 'base/ may not include model/'
breach src/server/acceptor/acceptor.c '#include "server/node/node.h"' 'acceptor/ may not include server/node/'
breach src/server/node/node.c '#include "server/acceptor/internal.h"' 'node/ may not include server/acceptor/internal.h'
breach src/server/node/node.c '#include "wire/wire.h"' 'node/ may not include wire/'
breach src/server/shell/loop.c '#  include "server/coord/coord.h"' 'server/shell/ may not include server/coord/'
breach src/server/coord/coord.c '#include "coord.h"' 'write "folder/coord.h"'
breach src/server/membership/swim/swim.c '#include <time.h>' 'which is pure'
breach src/server/node/node.c '#include <pthread.h>' 'which is pure'
breach src/server/coord/coord.c '#include <sys/socket.h>' 'which is pure'
breach src/server/node/node.c '#include <uv.h>' '<uv.h> belongs to'
breach src/client/route.c '#include <uv.h>' '<uv.h> belongs to'
breach src/client/route.c '#include "client/shell/uv_conn.h"' 'client/ may not include client/shell/'
breach src/client/route.c '#include <time.h>' 'given its time'
breach src/sim/world/world.c '#include <unistd.h>' 'given its time'
breach src/server/shell/loop.c '#include <rocksdb/c.h>' '<rocksdb/c.h> belongs to'
breach src/server/storage/engine/rocks.c '#include <lz4.h>' '<lz4.h> belongs to'
breach src/server/shell/loop.c '#include "msg.pb-c.h"' 'belongs to wire'
breach src/cmd/kvd/kvd.c '#include <protobuf-c/protobuf-c.h>' 'belongs to wire'
breach src/cmd/kvd/kvd.c '#include "cmd/kvcli/key.h"' 'may not include cmd/kvcli/'
breach src/gate/gate.c '#include "cmd/kvcli/key.h"' 'may not include cmd/kvcli/'
breach src/gate/access.c '#include "gate/redis/redis.h"' 'gate/ may not include gate/redis/'
breach src/gate/peers/peers.c '#include "gate/httpd/server.h"' 'gate/ may not include gate/httpd/'
breach src/gate/httpd/server.c '#include "gate/http/http.h"' 'gate/httpd/ may not include gate/http/'
breach src/gate/http/http_kv.c '#include "gate/lab/lab.h"' 'gate/http/ may not include gate/lab/'
breach src/gate/lab/lab.c '#include "gate/http/http.h"' 'gate/lab/ may not include gate/http/'
breach src/gate/redis/conn/task.c '#include "gate/http/http.h"' 'gate/redis/ may not include gate/http/'
breach include/kv.h '#include "base/bytes.h"' 'include/ may not include base/'
breach src/model/row.c '#include "kv.h"' 'model/ may not include include/'
breach src/base/buf.c '/* TO''DO later */' 'unfinished'
breach src/base/buf.c '/* see /ho''me/me/notes */' 'the path of one machine'
breach src/client/try.c 'if (r->done.op == CLIENT_PUT)' 'asks for the kind of a request'
breach src/extra/new.c '#include <stdint.h>' 'extra/ is not in the table'

fresh_tree
seq -f '/* line %g */' 1001 >"$tree/tests/unit/long_test.c"
said=$(scripts/check/check-includes.sh "$tree") && long=1 || long=0
report "$long" "a file of 1,001 lines: ${said%%$'\n'*}"

fresh_tree
touch "$tree"/src/base/part{1..52}.c
said=$(scripts/check/check-includes.sh "$tree") && crowded=1 || crowded=0
report "$crowded" "a folder of 53 files: ${said%%$'\n'*}"

# check-references.sh: FILE with TEXT in it has this to say, or nothing.
reference() {
    local file=$1 text=$2 expected=$3 said found=1
    fresh_tree
    printf '# The design\n\n## Changing the ring\n' >"$tree/src/README.md"
    printf 'int declared(int a,\n    int b);\nstatic int *buf_grow(int a,\n    int b)\n{\n    called(a);\n}\n' >"$tree/src/base/buf.c"
    echo "$text" >"$tree/$file"
    if said=$(scripts/check/check-references.sh "$tree"); then
        [ -n "$expected" ] || found=0
    elif [ -n "$expected" ] && grep -qF -- "$expected" <<<"$said"; then
        found=0
    fi
    report $found "$file: $text"
}

reference src/base/buf.c '/* as server/shell/loop.c says, and coord.c (src/README.md, "Changing the ring") */' ''
reference src/base/buf.c '/* see old.c */' 'src/base/buf.c:1: there is no file old.c'
reference src/base/buf.c 'int a; // see node/old.h' 'there is no file node/old.h'
reference src/base/buf.c '/* src/README.md, "Changing
 * rings" */' 'no section "Changing rings"'
reference src/base/buf.c '/* NOTES section 3 */' 'there is no page NOTES'
reference src/base/buf.c '/* see tests/old/ */' 'there is no folder tests/old'
reference tests/README.md '[it](../src/README.md#changing-the-ring)' ''
reference tests/README.md '[it](../src/README.md#changing)' 'there is no section ../src/README.md#changing'
reference tests/README.md '[it](old/)' 'there is no file old/'
reference tests/README.md '- `base/buf.c`: `buf_grow()` doubles `capacity`.' ''
reference tests/README.md '- `base/buf.c`: `grow()`' 'src/base/buf.c defines no function grow'
reference tests/README.md '- `base/buf.c`: `called()`' 'defines no function called'
reference tests/README.md '- `base/buf.c`: `declared()`' 'defines no function declared'
reference tests/README.md '`base/buf.c`: skip it. [`wire/pack.c`](../src/wire/pack.c): read
  `buf_grow()`' 'tests/README.md:2: src/wire/pack.c defines no function buf_grow'
reference tests/README.md '- `base/buf.c`
- `exec()` belongs to no file.' ''
reference tests/README.md '| 1 | `base/buf.c`, `buf_grow` |' ''
reference tests/README.md '| 1 | `wire/pack.c`, `buf_grow` |' 'defines no function buf_grow'

# cycles TITLE STATUS EXPECTED [OPTION]: check-cycles.py exits with STATUS and prints EXPECTED.
cycles() {
    local said status=0 script=$PWD/scripts/check/check-cycles.py
    said=$(cd "$tree" && "$script" "${@:4}" obj 2>&1) || status=$?
    [[ $status = "$2" && $said =~ $3 ]] && status=0 || status=1
    report $status "cycles: $1"
}

# calls FILE FUNCTION...: the file defines a function of its own name, which calls the others.
calls() {
    local file=src/$1 callee declarations='' body=''
    for callee in "${@:2}"; do declarations+="void $callee(void);" body+="$callee();"; done
    mkdir -p "$tree"/{.,obj}/"${file%/*}"
    echo "$declarations void ${file##*/}(void) { $body }" >"$tree/$file.c"
    "${CC:-gcc}" -c -o "$tree/obj/$file.o" "$tree/$file.c"
}

rm -rf "${tree:?}"/*
mkdir -p "$tree/scripts/check"
calls server/node/a b
calls server/node/b a leaf
calls server/node/leaf
calls server/acceptor/f
calls client/c d
calls client/d
calls gate/e
cycles "a cycle is recorded" 0 '^the node: a cycle of 2 of 3 objects$' --record
calls server/node/caller a
cycles "an object that only calls into it passes" 0 'a cycle of 2 of 4'
calls server/node/leaf a
cycles "an object that calls back fails, and is named" 1 'node has grown from 2 to 3.*leaf.c.*uses src/server/node/a.c \(a\).*used by src/server/node/b.c'
rm "$tree/src/server/node/b.c"
calls server/node/renamed a
calls server/node/a renamed
cycles "a renamed file passes, although its old object remains" 0 'a cycle of 2 of 4'
calls gate/httpd/answer e
calls gate/http/get answer
calls gate/lab/page answer
calls gate/redis/set e
cycles "the gateway's fronts may call what is below them" 0 'a cycle of 2 of 4'
calls gate/lab/page get
cycles "a call between two fronts fails" 1 'src/gate/lab/page.c may not use get, which src/gate/http/get.c defines'
calls gate/lab/page
calls gate/watch/feed set
cycles "a call from below a front fails" 1 'src/gate/watch/feed.c may not use set'
calls gate/watch/feed answer
cycles "a call from below the HTTP server fails" 1 'src/gate/watch/feed.c may not use answer'
calls gate/watch/feed
calls client/d c
cycles "a new cycle fails" 1 'libkv has grown from 0 to 2'
rm "$tree/obj/src/gate/e.o"
cycles "a missing object fails" 1 'cannot read the objects of src/gate'

# check-purity.sh, on archives compiled here.
purity() {
    local code=$1 expected=$2 said found=1
    echo "$code" >"$tree/part.c"
    rm -f "$tree/part.a"
    "${CC:-gcc}" -O2 -c -o "$tree/part.o" "$tree/part.c" && ar qcs "$tree/part.a" "$tree/part.o"
    if [ -z "$expected" ]; then
        scripts/check/check-purity.sh "$tree/part.a" && found=0
    elif ! said=$(scripts/check/check-purity.sh "$tree/part.a") && grep -qF -- "$expected" <<<"$said"; then
        found=0
    fi
    report $found "purity: $code"
}

purity 'void *malloc(unsigned long); void *f(unsigned long n) { return malloc(n); }' ''
purity 'static const char *const words[] = {"a", "b"}; const char *f(int i) { return words[i]; }' ''
purity 'long time(long *); long f(void) { return time(0); }' 'part.o calls time'
purity 'int puts(const char *); void f(void) { puts("x"); }' 'part.o calls puts'
purity 'static int n; int f(void) { return n++; }' 'writable variables (.bss)'
purity 'static _Thread_local int n = 1; int f(void) { return n++; }' 'writable variables (.tdata)'

echo "1..$cases"
[ "$failures" = 0 ]
