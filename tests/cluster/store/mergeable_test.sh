#!/usr/bin/env bash
# Causal keys, counters and sets on five real nodes: through kvcli, Redis and HTTP, in backups, and across a network partition.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

KEYS=100

context_of() { kvcli --json get "$@" | grep -Po '"context":"\K[^"]+'; }
values_of() { kvcli get "$@" 2>/dev/null | sort | paste -sd ' '; }

# each_key LINE: prints the line of kvcli once for each key number, which replaces the %.
each_key() { local i; for ((i = 1; i <= KEYS; i++)); do echo "${1//%/$i}"; done; }

causal_keys() {
    must kvcli put --causal doc one
    equals "a single sibling is printed as a value" one "$(kvcli get doc)"
    must kvcli put --causal doc $'two\nlines'
    run kvcli get doc
    equals "get prints each sibling on one line" "one"$'\n'"\$'two\\nlines'" "$out"
    matches "and names the context on standard error" "2 siblings.*--context $(context_of doc)" "$err"
    exits "JSON has the siblings" 0 '"siblings":\[\{"value":"one".*\{"value":"two\\nlines"' kvcli --json get doc
    equals "and no single value" False "$(kvcli --json get doc | python3 -c 'import json; print("value" in json.loads(input()))')"
    equals "get with several keys prints every sibling" 4 "$(kvcli get doc doc | wc -l)"
    equals "and so does scan --values" 2 "$(kvcli scan --values doc | wc -l)"
    exits "where shows vectors and dots" 0 'vector \{n[1-5]\.[0-9a-f]+:.*\(n[1-5]\.[0-9a-f]+,[12]\) +one' kvcli where doc
    exits "and so does explain" 0 'vector \{n[1-5]' kvcli explain get doc

    local seen
    seen=$(context_of doc)
    must kvcli put --causal doc three
    must kvcli put --causal --context "$seen" doc merged
    equals "a context replaces only what its read saw" "merged three" "$(values_of doc)"
    seen=$(context_of doc)
    must kvcli put --causal doc four
    must kvcli del --causal --context "$seen" doc
    equals "and so does a delete" four "$(values_of doc)"
    must kvcli del --causal doc
    exits "a delete without a context removes the key" 1 'not found' kvcli get doc

    exits "the context of another key is refused" 6 context kvcli put --causal --context "$seen" other x
    exits "an empty context is refused" 2 'must not be empty' kvcli put --causal --context '' doc x
    exits "a context needs --causal" 2 'requires --causal' kvcli put --context "$seen" doc x
    exits "a TTL is refused" 2 'cannot be combined with --ttl' kvcli put --causal --ttl 5 doc x
    must kvcli <<<"$(each_key 'put --causal full %')"
    exits "a sibling beyond the limit is refused" 6 'siblings' kvcli put --causal full x
    check "but a resolving write is accepted" kvcli put --causal --context "$(context_of full)" full x
    equals "the prompt forgets the context after its line" $'y\nz' \
        "$(kvcli 2>/dev/null <<<"put --causal --context $(context_of full) full y"$'\nput --causal full z\nget full')"
}

counters_and_sets() {
    equals "a counter adds up" "5 -2 -2" "$(kvcli <<<$'counter add n 5\ncounter add n -7\ncounter get n' | paste -sd ' ')"
    exits "an amount must be an integer" 2 "'1.5' is not" kvcli counter add n 1.5
    exits "a counter is not a set" 6 wrong_type kvcli set add n x
    exits "and is not read as one" 6 'wrong_type.*counter' kvcli set members n
    must kvcli counter del n
    exits "a deleted counter is not found" 1 'not found' kvcli counter get n
    equals "and starts again at 0" 1 "$(kvcli counter add n 1)"
    equals "a set counts its changes" "3 1 1" "$(kvcli <<<$'set add s c b a\nset add s a d\nset remove s b x' | paste -sd ' ')"
    equals "and lists its members" "a c d" "$(kvcli set members s | paste -sd ' ')"
    exits "set without a subcommand points to put" 2 'kvcli put' kvcli set colour blue
    exits "dump has the state" 0 $'\tstate ' kvcli dump s
    exits "a dump's line without the mark is refused" 2 'third column.*--format dump' kvcli load <(kvcli dump | grep -a $'^n\t')
    equals "and the counter stays a counter" 1 "$(kvcli counter get n)"
}

partition() {
    local contexts
    must kvcli <<<"$(each_key 'put --causal -w 3 cart/% base'; each_key 'set add -w 3 basket/% base old')"
    contexts=$(each_key '--json get cart/%' | kvcli | grep -Po '"context":"\K[^"]+')
    must kvcli --via n1 <<<"$(each_key 'counter add --strict -w 3 reset/% 100')"
    must cluster partition 1,2/3,4,5
    must cluster wait dead 1 2 3 4 5
    must kvcli --via n4 <<<"$(each_key 'del -w 3 reset/%'; each_key 'del -w 3 reset/%')"
    must kvcli --via n1 <<<"$(each_key 'counter add reset/% 1')"
    for side in n1:milk:3 n4:eggs:40; do
        IFS=: read -r node item amount <<<"$side"
        check "the side of $node accepts every write" kvcli --via "$node" <<<"$(
            awk -v item="$item" '{ print "put --causal --context " $0 " cart/" NR " base," item }' <<<"$contexts"
            each_key "counter add visits/% $amount"
            each_key "set add basket/% $item"
        )"
    done
    must cluster heal
    must cluster wait alive 1 2 3 4 5
    soon "$KEYS of $KEYS carts keep both items" 60 all_keys_are cart/ base,eggs base,milk
    soon "every counter adds up exactly" 60 all_keys_are visits/ 43
    soon "only the addition after a plain delete remains" 60 all_keys_are reset/ 1
    soon "every set has the members of both sides" 60 all_keys_are basket/ base eggs milk old
}

# all_keys_are PREFIX VALUE...: every key has exactly these siblings, members or this total.
all_keys_are() {
    local prefix=$1 value
    shift
    diff <(kvcli scan --values "$prefix" | sort) <(for value; do each_key "$prefix%"$'\t'"$value"; done | sort)
}

saved_keys() { kvcli scan --values b/ | sort | tr '\t' = | paste -sd ' '; }
saved_versions() { kvcli --json scan b/ | sort; }

backups() {
    local saved='b/doc=x b/doc=y b/n=10 b/plain=p b/set=a b/set=b' versions
    must kvcli <<<$'put --causal b/doc x\nput --causal b/doc y\ncounter add b/n 10\nset add b/set a b\nput b/plain p'
    must kvcli backup "$TMP/backup"
    equals "a file with mergeable keys has a format that 0.3.0 rejects" 'gureum backup 2' "$(head -n 1 "$TMP/backup/part-000001")"

    must kvcli <<<$'counter add b/n 1\nset remove b/set a\nput --causal b/doc z'
    must kvcli restore --prefix b/ "$TMP/backup"
    equals "restore keeps later changes" 'b/doc=x b/doc=y b/doc=z b/n=11 b/plain=p b/set=b' "$(saved_keys)"
    must kvcli restore --prefix b/ --replace "$TMP/backup"
    equals "--replace rolls them back" "$saved" "$(saved_keys)"
    must kvcli <<<$'counter del b/n\ndel b/set\ndel --causal b/doc'
    exits "restore brings deleted keys back" 0 '^3 restored, 1 already' kvcli restore --prefix b/ "$TMP/backup"
    equals "with their values" "$saved" "$(saved_keys)"
    exits "a second restore finds them present" 0 '^0 restored, 4 already' kvcli restore --prefix b/ "$TMP/backup"
    equals "and leaves their values" "$saved" "$(saved_keys)"

    must cluster down
    KVGATE_ARGS='--crdt-prefix crdt: --timeout 1000' up empty --nodes 1
    await 30 kvcli counter add available 0
    must kvcli counter add b/n 5
    check "a backup is restored into another cluster" kvcli restore "$TMP/backup"
    equals "where it merges with the keys that exist" "${saved/n=10/n=15}" "$(saved_keys)"
    check "and keeps all siblings" all_keys_are cart/ base,eggs base,milk
    versions=$(saved_versions)
    must kvcli restore "$TMP/backup"
    equals "restoring twice changes no version" "$versions" "$(saved_versions)"
}

# The gateway of the last cluster has a short timeout.
unknown_outcome() {
    local redis=(redis-cli -p "$(redis_port 1)") reply
    soon_exits "the gateway reaches its node" 0 '^0$' "${redis[@]}" incrby crdt:n 0
    must kill -STOP "$(pid_of 1)"
    reply=$("${redis[@]}" incr crdt:n)
    must kill -CONT "$(pid_of 1)"
    matches "an addition with an unknown outcome gets a word on which clients do not retry" '^TIMEOUT ' "$reply"
    matches "and counts at most once" '^[01]$' "$(kvcli counter get crdt:n)"
}

KVGATE_ARGS+=' --crdt-prefix crdt: --crdt-prefix views:,cart:' up mergeable
await 30 kvcli counter add available 0
causal_keys
counters_and_sets
must kvcli put --causal -w 3 twins a
must kvcli put --causal -w 3 twins b
matches "DELEX deletes no sibling that it has not compared" '^WRONGTYPE' "$(redis-cli -p "$(redis_port 1)" delex twins ifeq b)"
tap /usr/bin/python3 "$TOP/tests/gate/mergeable.py" "$(redis_port 1)" "$(http_port 2)"
exits "an empty --crdt-prefix is refused" 2 'must not be empty' kvgate --crdt-prefix ''
partition
backups
unknown_outcome
done_testing
