#!/usr/bin/env bash
# The house's walls, checked. --help says which.
# shellcheck disable=SC2086 # the tables are lists of words; `set -f` keeps their globs as they are
set -euo pipefail
export LC_ALL=C.UTF-8 # Sorting and ranges of letters depend on the locale.

usage() {
    cat <<'TEXT'
usage: scripts/check/check-includes.sh [DIR]

Which folder may include which, which system headers stay in which folder, and the few rules of form that a machine can check.
Prints each breach as FILE:LINE: what; exits 1 when there is any. DIR: this tree instead of the repository
(tests/unit/checks_test.sh plants breaches in one).
TEXT
}
[ "${1:-}" != --help ] || { usage; exit; }
cd "${1:-$(dirname "$0")/../..}"

MAX_LINES=1000
MAX_FILES=52
NODE_PARTS="server/membership/* server/ring_paxos server/coord server/acceptor server/repair"
PURE="base model model/* collection collection/pager round ring $NODE_PARTS server/acceptor/* server/node server/storage/cache server/storage/scheduler dns/zone dns/mirror"
PROGRAM="base model include app report" # What every program may use.
PAGER="collection collection/pager client/shell/uv_pager.h"
SPARE="client/lock/spare.h client/shell/uv_spare.h" # How commands on many keys treat locks.
ACCESS="model/access client/shell/uv_access.h" # The access list, and how libkv exchanges it.
GATE="base include app report model/collection $ACCESS $PAGER $SPARE round net/*"

# Layer -> the layers whose headers it may include, besides its own. A file belongs to the innermost folder that is listed.
# The layer `include` is the interface of libkv. Its error codes are a layer of their own, below all others.
declare -A MAY=(
    [include/kv_error.h]=""
    [include]=""
    [base]=""
    [model]="base model/access"
    [model/access]="base"
    [model/collection]="base"
    [collection]="base model/collection"
    [collection/pager]="base model model/collection collection include"
    [round]="base model/collection collection collection/pager include"
    [ring]="base model"
    [wire]="base model"
    [net/tls]="base model/access"
    [net/ca]="base model/access net/tls"
    [net/stream]="base net/tls"
    [server/membership/swim]="base model"
    [server/membership/hub]="base model"
    [server/ring_paxos]="base model ring"
    [server/coord]="base model ring"
    [server/acceptor]="base model ring server/acceptor/internal.h"
    [server/acceptor/internal.h]="base model server/acceptor"
    [server/repair]="base model ring"
    [server/node]="base model ring $NODE_PARTS"
    [server/storage/scheduler]="base model"
    [server/storage/cache]="base model"
    [server/storage/engine]="base model server/storage/scheduler"
    [server/storage/thread]="base model server/storage/*"
    [server/shell]="base model model/access wire net/* server/node server/storage/*"
    [client]="base model collection/pager ring wire include client/lock/spare.h"
    [client/lock/spare.h]="include client"
    [client/shell]="base model model/collection $ACCESS $PAGER $SPARE ring wire include net/* client"
    [client/shell/uv_pager.h]="collection/pager"
    [client/shell/uv_spare.h]="client/lock/spare.h"
    [client/shell/uv_access.h]="include model/access"
    [app]="base model include"
    [report]="base model model/collection ring include app"
    [gate]="$GATE"
    [gate/redis]="$GATE gate"
    [gate/httpd]="$GATE gate"
    [gate/http]="$GATE gate gate/httpd"
    [gate/lab]="$GATE gate gate/httpd gate/lab/lookups.h"
    [gate/lab/lookups.h]="base"
    [dns/zone]="base"
    [dns/mirror]="base dns/zone"
    [dns/zonefile]="base app dns/zone"
    [dns/server]="base net/tls include app dns/zone dns/mirror"
    [sim]="base model model/collection collection collection/pager round ring wire $NODE_PARTS server/node server/storage/scheduler client client/lock/spare.h"
    [sim/explain]="base model client app sim"
    [course]="$PURE wire client sim sim/explain"
    [course/lesson]="base model ring server/node server/repair client sim gate/lab/lookups.h"
    [course/playground]="base model sim"
    [cmd/kvd]="$PROGRAM server/*"
    [cmd/kvcerts]="$PROGRAM $ACCESS net/tls net/ca"
    [cmd/kvcli]="$PROGRAM $ACCESS model/collection $PAGER $SPARE round ring net/* client client/shell dns/zone dns/mirror dns/zonefile"
    [cmd/kvbench]="$PROGRAM sim"
    [cmd/kvgate]="$PROGRAM net/tls gate gate/*"
    [cmd/kvdns]="$PROGRAM net/tls dns/*"
    [cmd/kvsim]="$PROGRAM sim sim/explain"
)

# Library header (a glob) -> the layers that may include it.
OWNED=(
    "uv.h              net/stream */shell server/storage/thread app gate gate/* dns/server cmd/*"
    "rocksdb/*         server/storage/engine"
    "openssl/*         net/tls net/ca"
    "lz4*.h            model"
    "protobuf-c/*      wire"
    "google/protobuf*  wire"
    "*.pb-c.h          wire"
    "xxhash.h          base"
    "jansson.h         report gate/httpd gate/http gate/lab cmd/*"
    "microhttpd.h      gate/httpd dns/server"
    "lua*.h            gate/redis"
    "lauxlib.h         gate/redis"
    "confuse.h         app"
    "argp.h            app cmd/*"
    "editline/*        cmd/kvcli"
    "histedit.h        cmd/kvcli"
)

# All that the pure folders may take from the system: nothing here knows a clock, a thread or a socket. stdio is for
# snprintf; that nothing is printed shows check-purity.sh.
PURE_HEADERS="alloca.h ctype.h errno.h float.h inttypes.h limits.h math.h stdalign.h stdarg.h stdbool.h stdckdint.h stddef.h
    stdint.h stdio.h stdlib.h string.h uthash.h utlist.h"

# The simulator and the client's pure part live in simulated time; wire knows none.
CLOCKLESS="sim course/lesson course/playground client wire"
WORLD_HEADERS="time.h sys/time.h unistd.h pthread.h threads.h poll.h netdb.h signal.h fcntl.h
    sys/* arpa/* netinet/*"

breaches=0
breach() {
    echo "$1"
    breaches=$((breaches + 1))
}

# one_of WORD GLOB...
one_of() {
    local word=$1 glob
    shift
    for glob; do
        # shellcheck disable=SC2053 # a glob on purpose
        [[ $word != $glob ]] || return 0
    done
    return 1
}

# find_layer PATH: sets $layer, or leaves it empty if no folder of the path is listed.
find_layer() {
    layer=${1#src/}
    while [ -z "${MAY[$layer]+listed}" ]; do
        [[ $layer == */* ]] || { layer=''; return; }
        layer=${layer%/*}
    done
}

check_own_header() {
    local at=$1 folder=$2 header=$3 layer
    [ ! -e "include/$header" ] || header=include/$header
    find_layer "$header"
    if [[ $header == *.pb-c.h ]]; then
        check_system_header "$@"
    elif [[ $header != */* ]]; then
        breach "$at: write \"folder/$header\""
    elif ! one_of "$layer" "$folder" 'include/*' ${MAY[$folder]}; then
        breach "$at: $folder/ may not include ${layer:-${header%/*}}/ (it may: ${MAY[$folder]:-nothing})"
    fi
}

check_system_header() {
    local at=$1 folder=$2 header=$3 rule glob owners
    for rule in "${OWNED[@]}"; do
        read -r glob owners <<<"$rule"
        if one_of "$header" "$glob" && ! one_of "$folder" $owners; then
            breach "$at: <$header> belongs to $owners, not $folder"
            return
        fi
    done
    if one_of "$folder" $PURE && ! one_of "$header" $PURE_HEADERS xxhash.h lz4.h; then
        breach "$at: <$header> in $folder/, which is pure"
    elif one_of "$folder" $CLOCKLESS && one_of "$header" $WORLD_HEADERS; then
        breach "$at: <$header> in $folder, which is given its time and its bytes"
    fi
}

check_includes() {
    local line file rest number text layer at before
    local -A permitted=() # A folder repeats most of its includes many times.
    while IFS= read -r line; do
        file=${line%%:*}
        rest=${line#*:}
        number=${rest%%:*}
        text=${rest#*:}
        at=$file:$number
        [ -z "${permitted["${file%/*} $text"]:-}" ] || [[ $file == include/* ]] || continue
        before=$breaches
        find_layer "$file"
        if [ -z "$layer" ]; then
            breach "$at: the folder ${file%/*}/ is not in the table of scripts/check/check-includes.sh"
        elif [[ $text =~ \"([^\"]+)\" ]]; then
            check_own_header "$at" "$layer" "${BASH_REMATCH[1]}"
        elif [[ $text =~ \<([^>]+)\> ]]; then
            check_system_header "$at" "$layer" "${BASH_REMATCH[1]}"
        else
            breach "$at: an include this check cannot read"
        fi
        [ "$breaches" != "$before" ] || permitted["${file%/*} $text"]=yes
    done < <(grep -rnE '^[[:space:]]*#[[:space:]]*include' --include='*.[ch]' src include || true)
}

check_length() {
    local file lines
    while IFS=: read -r file lines; do
        [ "$lines" -le "$MAX_LINES" ] || breach "$file:$MAX_LINES: $lines lines; split it by concept ($MAX_LINES at most)"
    done < <(grep -rc '' --include='*.[ch]' src include tests | sort)
}

check_folder_sizes() {
    local count folder
    while read -r count folder; do
        [ "$count" -le "$MAX_FILES" ] || breach "$folder: $count files; split it by subject ($MAX_FILES at most)"
    done < <(find src -type f -printf '%h\n' | sort | uniq -c)
}

# breach_lines MESSAGE PATTERN PATH...: every line that matches is a breach.
breach_lines() {
    local message=$1 pattern=$2 line
    shift 2
    while IFS= read -r line; do
        breach "$(cut -d: -f1,2 <<<"$line"): $message"
    done < <(grep -rnIE "$pattern" "$@" 2>/dev/null || true)
}

set -f # the tables hold globs
check_includes
check_length
check_folder_sizes
breach_lines "unfinished; finish it or delete it" '\b(TO''DO|FIX''ME)\b' src include tests proto
breach_lines "the engine of libkv asks for the kind of a request; add a rule or a function to client/kind.h" \
    'done\.op [=!]=|\(r->done\.op\)|&[A-Z_]+_REQUEST|r->(get|put|update|causal|scan|change)\.' \
    src/client/{answer,coordinator,detour,locality,patience,request,result,route,sentence,submit,transfer,try,window}.c
breach_lines "the path of one machine" '(^|[^[:alnum:]_./-])/(home|root|work|Users)/' \
    src include tests proto scripts docs Makefile README.md .ci .github

if [ "$breaches" -gt 0 ]; then
    echo "check-includes: $breaches breaches"
    exit 1
fi
