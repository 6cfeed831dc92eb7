# shellcheck shell=bash
# What bash completes for kvcli, kvcerts and gureum: words that their --help knows, names of nodes, files.

# Of the words before the one that is typed, the first that is no option: the command. The search begins at word $1, or at word 1.
_gureum_command() {
    local i
    command=
    for ((i = ${1:-1}; i < COMP_CWORD; i++)); do
        case ${COMP_WORDS[i]} in
        -n | -r | -w | --nodes | --read | --write | --read-quorum | --write-quorum | --timeout | --via | --dir | --tls-dir | --keys | \
            --role | --prefix | --days | --ports)
            [ "${COMP_WORDS[i + 1]-}" != = ] || i=$((i + 1)) # bash splits --via=n1 into three words
            i=$((i + 1))
            ;;
        -* | =) ;;
        *) command=${COMP_WORDS[i]}; return ;;
        esac
    done
}

_gureum_offer() { mapfile -t COMPREPLY < <(compgen -W "$1" -- "${COMP_WORDS[COMP_CWORD]}"); }
_gureum_options() { "$@" --help 2>/dev/null | grep -oE -- '--[a-z][a-z-]+' | sort -u; }

# The global options, and the options of command $1 if it is given.
_kvcli_options() {
    { kvcli --help | sed -n '/^Options of all/,/^$/p'; [ -z "$1" ] || kvcli help "$1"; } 2>/dev/null |
        sed -nE 's/^ {2,4}(-., )?(--[a-z][a-z-]+)(=.*|  .*|$)/\2/p'
}

# The nodes that the cluster at hand names, if it answers at once.
_kvcli_nodes() { kvcli --timeout 300 status --tsv 2>/dev/null | awk -F'\t' '$1 != "" && $1 !~ /[^A-Za-z0-9._-]/ { print $1 }'; }

_kvcli_datacenters() { kvcli --timeout 300 datacenter list 2>/dev/null | awk 'NR > 1 && $1 !~ /[^A-Za-z0-9._-]/ { print $1 }'; }

# The subcommands of one: "node list | leave NAME | ..." up to the line that does not end in a bar.
_kvcli_verbs() {
    kvcli help "$1" 2>/dev/null | awk -v command="$1" '{ sub("^" command " ", ""); print } !/\|$/ { exit }' |
        tr '|' '\n' | awk '{ print $1 }'
}

_kvcli() {
    local command word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]}
    _gureum_command
    case $before/$word in
    --via/* | --from/* | --to/* | stats/* | slowlog/* | leave/* | remove/* | replace/* | weight/* | zone/*) _gureum_offer "$(_kvcli_nodes)" ;;
    */-*) _gureum_offer "$(_kvcli_options "$command")" ;;
    retire/* | rename/* | --into/*) _gureum_offer "$(_kvcli_datacenters)" ;;
    set/*) [ "$command" = replication ] || _gureum_offer "$(_kvcli_verbs set)" ;;
    counter/* | node/* | replication/* | datacenter/* | fault/* | dns/*) _gureum_offer "$(_kvcli_verbs "$before")" ;;
    --format/*) _gureum_offer "dump tsv csv json object env scan consul etcd" ;;
    explain/*) _gureum_offer "get put" ;;
    */@*) mapfile -t COMPREPLY < <(compgen -f -P @ -- "${word#@}") ;;
    *)
        if [ -z "$command" ] || [ "$before" = help ]; then
            _gureum_offer "$(kvcli help 2>/dev/null | sed -n 's/^\([a-z]\{1,\}\).*/\1/p')"
        elif [ "$command" = repair ] || [[ " ${COMP_WORDS[*]} " == *" --ok-to-stop "* ]]; then
            _gureum_offer "$(_kvcli_nodes)"
        fi
        ;;
    esac
}

# _kvcerts_from I: the arguments of kvcerts begin at word I.
_kvcerts_from() {
    local command word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]}
    _gureum_command "$1"
    case $command/$before/$word in
    */--dir/* | */--out/*) ;;
    */--role/*) _gureum_offer "read write admin" ;;
    */*/-*) _gureum_offer "$(kvcerts --help 2>/dev/null | sed -nE 's/^ {2,6}(-., )?(--[a-z-]+).*/\2/p')" ;;
    /*) _gureum_offer "grant revoke user list sync init node client crl" ;;
    esac
}

_kvcerts() { _kvcerts_from 1; }

_gureum() {
    local command word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]}
    _gureum_command
    case $command/$before/$word in
    */--dir/* | */--bin/*) ;;
    certs/* | keys/*) _kvcerts_from 2 ;;
    grant/*) _kvcerts_from 1 ;;
    backups/backups/*) _gureum_offer "enable disable status run --help" ;;
    */--topology/*) _gureum_offer "ring central directory" ;;
    */--sync/*) _gureum_offer "always interval none" ;;
    host/*/-* | invite/*/-* | join/*/-* | leave/*/-* | revoke/*/-* | backups/*/-* | secret/*/-*)
        _gureum_offer "$(_gureum_options gureum "$command")"
        ;;
    */*/-*) _gureum_offer "$(_gureum_options gureum)" ;;
    /*) _gureum_offer "up down clean status kill stop start pause resume partition heal add remove wait logs contrast secure certs env host invite join leave grant revoke backups secret" ;;
    wait/wait/*) _gureum_offer "alive dead" ;;
    kill/* | stop/* | start/* | pause/* | resume/* | remove/* | wait/* | logs/*)
        _gureum_offer "$(gureum status 2>/dev/null | awk '$1 ~ /^n[0-9]+$/ { print $1 }')"
        ;;
    esac
}

complete -o default -F _kvcli kvcli
complete -o default -F _kvcerts kvcerts
complete -o default -F _gureum gureum
