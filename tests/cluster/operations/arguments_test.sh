#!/usr/bin/env bash
# No command of kvcli takes one of its options, or a global option, in place of a missing argument. The commands and their options
# come from kvcli help, which prints the command table.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
export HOME=$TMP
cd "$TMP" || exit

nodes_only
up arguments --nodes 1 --replicas 1 --sync none

# No command takes both of these options, so none runs. kvcli objects to them only if the line has enough arguments.
GUARD='--once --percent=1'
prompt() { sed "s/^/$GUARD /" | kvcli 2>&1; }
count_complete() { grep -c 'does not take'; }
# shellcheck disable=SC2086 # The lines are split into words.
one_by_one() { while read -r line; do kvcli $GUARD $line 2>&1 </dev/null; done; }

# Prints the short and long options of a help text; those with an argument end in '='.
options_in() { sed -nE 's/^ {2,4}((-[a-zA-Z0-9]), )?(--[a-z][a-z-]+=?)([^ ]*$|[^ ]*  .*)/\2 \3/p' | tr ' ' '\n' | grep .; }
mapfile -t globals < <(kvcli --help | sed -n '/^Options of all/,/^$/p' | options_in)
mapfile -t commands < <(kvcli help | grep -oE '^[a-z]+')
between "kvcli help lists the commands" 30 "${#commands[@]}" 100
between "and the global options" 12 "${#globals[@]}" 100

for command in "${commands[@]}"; do
    mapfile -t options < <(kvcli help "$command" | options_in; printf '%s\n' "${globals[@]}")
    line=$command last=
    while [ "$(prompt <<<"$line" | count_complete)" = 0 ]; do
        [ ${#line} -lt 60 ] || die "some number of arguments suits $command"
        for option in "${options[@]}"; do
            echo "$line ${option%=}"
            [[ $option != *= || $command$option = del--prefix= ]] || echo "$line ${option}1"
        done >>"$TMP/gaps"
        last=$line line+=' word'
    done
    for option in "${options[@]}"; do
        [ -z "$last" ] || echo "$last -- ${option%=}" >>"$TMP/values"
        [[ $option != *= ]] || printf '%s\n' "$line ${option%=}" "${options[@]/#/$line ${option%=} }" >>"$TMP/option_gaps"
    done
    [ -z "$last" ] || printf '%s\n' "$last -5" "$last -Xmx1g" "$last -- --" >>"$TMP/values"
    [ -z "$last" ] || printf '%s\n' "$last --" >>"$TMP/gaps"
done
equals "at the prompt, no option is a command's missing argument" 0 "$(prompt <"$TMP/gaps" | count_complete)"
equals "nor on the command line" 0 "$(grep -E -- '--(json|ttl|if-absent|plan|no-wait)$' "$TMP/gaps" | one_by_one | count_complete)"
equals "no option is the missing argument of an option" "$(lines_of "$TMP/option_gaps")" "$(prompt <"$TMP/option_gaps" | grep -c 'Nothing was done')"
equals "other values, and all words after --, are arguments" "$(lines_of "$TMP/values")" "$(prompt <"$TMP/values" | count_complete)"

must kvcli put lock holder
for words in 'put lock --if-absent --ttl 300' 'put lock --if-a' 'put lock --' 'put lock -w1' 'put lock other --session --if-absent' \
    'explain put lock --if-absent' 'set add members --json' 'set remove members -v' 'txn put lock -V' 'del --prefix --json'; do
    # shellcheck disable=SC2086 # words
    exits "kvcli $words is refused" 2 'missing.*Nothing was done' kvcli $words
done
for words in 'put lock --if-absnet' 'put --if-not-exists lock' 'put lock --tll=5' 'put lock --strcit' 'del --prefx=lock'; do
    # shellcheck disable=SC2086 # words
    exits "kvcli $words is refused as a misspelt option" 2 'unrecognized option' kvcli $words
done
check "another program's option is a value" kvcli put flags --enable-preview
exits "the prompt refuses the line, and goes on" 2 '^holder.*Nothing was done' kvcli <<<$'put lock --if-absent\nget lock'
must kvcli put --ttl 300 -- --json --if-absent
equals "-- passes a key and a value" --if-absent "$(kvcli get -- --json)"
exits "= passes an option's argument" 0 '^1 deleted' kvcli del --prefix=--json

# ---- after --, a value is only text ----

cd "$TMP" && echo private >notes || die "the file is written"
for value in @notes - "\$'a\\tb'"; do
    for words in 'put -- text' 'put text --' '-- put text' 'explain put -- text' 'txn -- put text' 'txn put text --'; do
        must kvcli del text
        # shellcheck disable=SC2086 # words
        must kvcli $words "$value" <notes
        equals "kvcli $words $value stores the text" "$value" "$(kvcli get text)"
    done
    check "a condition compares $value as text" kvcli txn -- if text = "$value"
    must kvcli put --if-absent -- "new$value" "$value" <notes
    equals "a conditional put stores $value" "$value" "$(kvcli get "new$value")"
    must kvcli put --causal -- "causal$value" "$value" <notes
    equals "so does a causal put" "$value" "$(kvcli get "causal$value")"
done
must kvcli set add -- members "\$'a'"
equals "a member is only text too" 0 "$(kvcli set remove members a)"
must kvcli dns zone add lab
must kvcli dns add -- quote.lab TXT '"open'
exits "so is the data of a TXT record" 0 'TXT\s"\\"open"$' kvcli dns show quote.lab
must kvcli dns add -- generic.lab TXT '\# 2 0161'
exits "even in the generic form" 0 'TXT\s"\\\\# 2 0161"$' kvcli dns show generic.lab
must kvcli txn put file @notes -- put text @notes
equals "a value before -- still names a file" 'private @notes' "$(kvcli get file) $(kvcli get text)"
must kvcli txn -- - <<<'put file2 @notes'
equals "so does a value in a file of clauses" private "$(kvcli get file2)"
must kvcli <<<"txn put a \$'@notes' -- put b \$'@notes'"$'\nput -- c @notes\nput d @notes'
equals "at the prompt, -- holds for its own line" '@notes @notes @notes private' "$(for key in a b c d; do kvcli get $key; echo; done | xargs)"
done_testing
