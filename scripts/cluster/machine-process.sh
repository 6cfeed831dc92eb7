# shellcheck shell=bash
# The part of cluster.sh that runs a machine's node and gateway; sourced by it. RUNNER chooses between the functions process_*
# of this file, which start the programs in the background, and the functions service_* of machine-service.sh.

PARTS=(node gateway)
RUNNER=process
declare -A WATCHED=() # Where the log of each part's current run begins, so that the error of an earlier run is not taken for a new one.

find_part() { "${RUNNER}_find" "$1"; } # Sets PID.
launch_part() { "${RUNNER}_launch" "$1"; }
watch_part() { "${RUNNER}_watch" "$1"; }
stop_parts() { stop_serving && "${RUNNER}_stop" "$1"; } # SIGNAL
reload_parts() { "${RUNNER}_reload"; }
part_log() { "${RUNNER}_log" "$1"; }
log_place() { "${RUNNER}_log_place" "$1"; }
parts_gone() { ! find_part node && ! find_part gateway; }
gateway_gone() { ! find_part gateway; }

stop_gateway() {
    if [ "$RUNNER" = service ]; then systemctl stop "$(unit_of gateway).service"; elif find_part gateway; then send_signal TERM; fi
    wait_until "the gateway to stop" gateway_gone
}

# last_error PART: sets CODE and REASON from the error with which a program has ended. Both are empty if there is none.
last_error() { read_error < <(part_log "$1"); }

# The same for the end of a log on standard input.
read_error() {
    # shellcheck disable=SC2034 # The callers read these variables.
    IFS=$'\t' read -r CODE REASON < <(as_logfmt | awk '
        / event="?(starting|stopped"? status="?0)([" ]|$)/ { code = reason = exited = "" }
        / event="?exit[" ]/ { exited = 1 } # A node that refuses its own store logs that before it reports its listener.
        / event="?listening([" ]|$)/ && !exited { code = reason = "" }
        /^kv(d|gate): / { code = "options"; reason = detail $0 }
        { detail = / level=/ ? "" : $0 "; " } # The line before an error in a file names the setting.
        / level="?error[" ]/ {
            final = match($0, / code="?[a-z_]+"?$/)
            if (!final && code != "" && code != "none") next
            code = final ? substr($0, RSTART + 6) : "none"
            gsub(/"/, "", code)
            reason = match($0, / (reason|text)="([^"\\]|\\.)*"/) ? substr($0, RSTART, RLENGTH - 1) : $0
            sub(/^ [a-z]+="/, "", reason)
        }
        END { print code "\t" reason }')
}

# The node has ended because of what its data directory holds, so another start would fail too.
is_refusal() { [[ $CODE = @(stale_store|corrupt) ]]; }

# --from-snapshots would accept that directory.
is_rollback() { [[ $CODE = stale_store || $REASON = *--from-snapshots* ]]; }

# The operator may have chosen the log format JSON.
as_logfmt() { sed -E '/^\{/ { s/^\{"//; s/\}$//; s/,"([a-z_]+)":/ \1=/g; }'; }

# ---- background processes ----

process_find() { find_process "$DIR/$1.pid" "--config=$(conf_of "$1")"; }
process_watch() { WATCHED[$1]=$(stat -c %s "$DIR/$1.log" 2>/dev/null) || WATCHED[$1]=0; }
process_log() { tail -c "+$((${WATCHED[$1]:-0} + 1))" "$DIR/$1.log" 2>/dev/null | tail -n 8 || true; }
process_log_place() { shown "$DIR/$1.log"; }

# The programs get the variables that the systemd units set.
process_launch() {
    local command=("$BIN/kvgate") keys
    keys=$(keys_of_node)
    if [ "$1" = node ]; then command=("$BIN/kvd" --data "$DIR/data"); else keys+=-gate; fi
    # `initial` is not in the file, where it would found a second cluster after the loss of the disk.
    [ "$1/$STAGE" != node/founding ] || command+=(--initial "$NODE=${SEEDS%%,*}")
    process_watch "$1"
    claim_place
    spawn "$DIR/$1.pid" "$DIR/$1.log" env -u KV_NODES -u KV_CLUSTER -u KV_TLS_CRL \
        ${SECURE:+CREDENTIALS_DIRECTORY="$keys" KV_TLS_CRL="$ETC/crl.pem"} "${command[@]}" --config="$(conf_of "$1")"
}

signal_parts() {
    local part
    for part in "${PARTS[@]}"; do ! process_find "$part" || send_signal "$1" || true; done
}

process_stop() {
    signal_parts "$1"
    wait_until "the node and the gateway to stop" parts_gone
}

process_reload() { signal_parts HUP; }

# ---- a machine that was handed over to systemd by hand ----

# Such a machine keeps DIR, but its data has moved. No request can tell, because the node's certificate may have expired.
is_handed_over() {
    [[ $RUNNER = process && ! -e $DIR/data ]] && ! find_part node &&
        [[ $(holder "$NODE_PORT") = @(kvd *|another *) ]]
}

refuse_handed_over() { ! is_handed_over || die "systemd runs this machine's node; use: systemctl $1 $(service_names)"; }
