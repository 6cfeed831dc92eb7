# shellcheck shell=bash
# What the tests of `gureum host --service` share. Source this file after booted.sh and pages.sh.

DEPLOY=$TOP/docs/operating/deploy.md
WRITTEN=$TMP/written.tsv

# type_in I LINES: runs the lines as the operator, who has evaluated `gureum env` if the machine is a member.
type_in() {
    [ -n "$2" ] || { echo "the manual has no such command"; return 125; }
    as_user "$1" "eval \"\$(gureum env 2>/dev/null)\"; set -e; $2"
}

# block I TEXT [SED]: types the block of deploy.md that contains the text.
block() { type_in "$1" "$(block_with "$DEPLOY" "$2" | sed "${3:-}")"; }

# commands_of TASK: prints the commands in a row of the table "Later changes".
commands_of() { grep -F "| $1" "$DEPLOY" | cut -d'|' -f3 | grep -oE '`(sudo |kvcli )[^`]*`' | tr -d '`'; }

# row I TASK NUMBER [SED]: types a command of that row.
row() {
    echo "$2" >>"$TMP/rows"
    type_in "$1" "$(commands_of "$2" | sed -n "$3p" | sed "${4:-}")"
}

all_rows_were_typed() {
    lacks "every row of the table has been typed" -vF "$(<"$TMP/rows")" \
        sed -n '/^### Later changes/,/^### Without/ s/^| \([^|]*\) |.*`sudo.*/\1/p' "$DEPLOY"
}

kv() { type_in "$1" "kvcli --timeout $DEADLINE_MS $(printf '%q ' "${@:2}")"; } # I WORDS...
has_members() { [ "$(kv "$1" status --tsv | grep -c $'\talive\tnormal\t')" = "$2" ] && kv "$1" health; } # I COUNT
main_pids() { as_root "$1" "systemctl show --value -p MainPID 'gureum*@*.service'" | xargs; }

# send FROM NAME TO: copies an invitation.
send() { must as_user "$1" "scp $2.invite kv$3:"; }

# https I PATH OPTION...: asks a gateway as the user admin.
https() {
    on_network curl -fsS -m 5 --cacert "$TMP/authority.pem" -u "admin:$(<"$TMP/password")" --resolve "kv$1:8080:192.0.2.$1" "${@:3}" "https://kv$1:8080$2"
}

# Writes through the first three gateways in turn, and records the acknowledged writes.
write_on() {
    local n
    for ((n = 0; n < 50000; n++)); do
        [ ! -e "$TMP/stop" ] || return 0
        ! https $((n % 3 + 1)) "/kv/key/$n" -X PUT -d "value $n" -o /dev/null 2>/dev/null || printf 'key/%d\tvalue %d\n' "$n" "$n" >>"$WRITTEN"
        sleep 0.2
    done
}

# start_writer DIR: DIR has the password and the authority on kv1.
start_writer() {
    as_root 1 "cat $1/password" >"$TMP/password"
    as_root 1 "cat $1/authority/authority.pem" >"$TMP/authority.pem"
    : >"$WRITTEN"
    start_job write_on
    # shellcheck disable=SC2154 # start_job sets it.
    WRITER=$job
    writes_go_on
}

has_written() { [ "$(wc -l <"$WRITTEN")" -ge "$1" ]; }
writes_go_on() { await 30 has_written $(($(wc -l <"$WRITTEN") + 6)); }

journals_of() { # I...
    local i
    for i; do as_root "$i" "journalctl -q -u 'gureum*'" || return; done
}

nothing_is_lost() { # I
    writes_go_on
    touch "$TMP/stop"
    wait "$WRITER"
    must copy_in "$1" "$WRITTEN"
    exits "no acknowledged write is lost" 0 "^$(wc -l <"$WRITTEN") equal, 0 different or failed, 0 missing" kv "$1" --strict check written.tsv
    lacks "no service has failed an assertion or crashed" 'assertion_failed|status=[0-9]+/(ABRT|SEGV)' journals_of 1 2 3
}
