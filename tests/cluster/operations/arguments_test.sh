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
done_testing
