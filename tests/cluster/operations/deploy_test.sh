#!/usr/bin/env bash
# The operator's manual for three machines with TLS: systemd.md, the rolling restart of upgrade.md, and the restore into an
# empty cluster of backup.md. A directory and a loopback address stand for each machine. The functions ssh, scp and systemctl
# below act on these directories, and start what the real service units describe.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets job
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

open_home
for page in systemd upgrade backup; do
    sed -E "s/192\.0\.2\./127.0.0./g; s/\b7600\b/$((BASE + 10))/g; s/\b6379\b/$((BASE + 110))/g; s/\b8080\b/$((BASE + 310))/g" \
        "$TOP/docs/operating/$page.md" >"$TMP/$page.md"
done
declare -A SERVICES=()

gureum() { "$TOP/scripts/cluster.sh" "$@"; }

ssh() { # root@ADDRESS COMMAND...
    local machine=$TMP/${1#root@} command=${*:2}
    command=${command//\/etc\//$machine/etc/}
    eval "${command//\/var\//$machine/var/}"
}

scp() { # -rp FILE... root@ADDRESS:DIR
    local target=${*: -1}
    target=${target#root@}
    cp "${@:1:$#-1}" "$TMP/${target/:/}"
}

start_service() { # UNIT@NAME, on $machine
    local name=${1#*@} unit=$TOP/scripts/packaging/${1%@*}@.service credentials=$machine/run/$1 id path
    mkdir -p "$credentials"
    while IFS=: read -r id path; do
        install -m 400 "$machine${path//%i/$name}" "$credentials/$id" || return
    done < <(sed -n 's/^LoadCredential=//p' "$unit")
    start_job env -i CONFIGURATION_DIRECTORY="$machine/etc/gureum" CREDENTIALS_DIRECTORY="$credentials" \
        STATE_DIRECTORY="$machine/var/lib/private/gureum/$name" KV_TLS_CRL="$machine$(sed -n 's/^Environment=KV_TLS_CRL=//p' "$unit")" \
        bash -c "exec $(sed -n "s|%i|$name|g; s|^ExecStart=@BINDIR@|$KV_BIN|p" "$unit")" >>"$TMP/$name.log" 2>&1
    SERVICES[$1]=$job
}

systemctl() {
    local service=${*: -1}
    case $1 in stop | restart) kill -TERM "${SERVICES[$service]}" && wait "${SERVICES[$service]}" || return ;; esac
    [ "$1" = stop ] || start_service "$service"
}

# run_block PAGE TEXT: runs the page's block in this shell, which owns the services.
run_block() {
    local block
    block=$(block_with "$TMP/$1.md" "$2")
    if [ -n "$block" ] && eval "$block" >"$TMP/came" 2>&1; then ok "$1.md: $2"; else die "$1.md: $2" "$(cat "$TMP/came")"; fi
}

# on_each_machine COMMAND: the page shows the command for the first machine.
on_each_machine() {
    local i
    for i in 1 2 3; do
        ssh "root@127.0.0.$i" "$(sed -E "s/\b(n|gw)1\b/\1$i/g" <<<"$1")" || die "machine $i: $1"
    done
}

gateways_ready() {
    local i
    for i in 1 2 3; do curl -f --cacert certs/authority.pem "https://127.0.0.$i:$((BASE + 310))/readyz" || return; done
}

for i in 1 2 3; do
    mkdir -p "$TMP/127.0.0.$i"/{etc/gureum,var/lib/private/gureum}
    block_with "$TMP/systemd.md" 'name = n1' | sed "/^name\|^listen/s/1\b\(:\|$\)/$i\1/" >"$TMP/127.0.0.$i/etc/gureum/n$i.conf"
    block_with "$TMP/systemd.md" 'redis = ' | sed "s/0\.1:/0.@:/; s/0\.$i:/0.1:/; s/0\.@:/0.$i:/" >"$TMP/127.0.0.$i/etc/gureum/gw$i.conf"
done

follow "$TMP/systemd.md" 3 3
run_block systemd 'install -d'
on_each_machine "$(block_with "$TMP/systemd.md" 'enable --now gureum@')"
follow "$TMP/systemd.md" 5 5
on_each_machine "$(block_with "$TMP/systemd.md" 'enable --now gureum-gate@')"
soon "the gateways are ready, without a password" 30 gateways_ready
follow "$TMP/systemd.md" 6 6
for i in 1 2 3; do
    exits "Prometheus reads the metrics of n$i from gw$i" 0 "gureum_node_nodes_may_die\{node=\"n$i\"\}" \
        curl --cacert certs/authority.pem -u 'prometheus:prometheus password' "https://127.0.0.$i:$((BASE + 310))/metrics"
done
must kvcli backup monday

run_block upgrade 'restart gureum@n'
run_block upgrade 'restart gureum-gate@'
soon "the gateways are ready after the upgrade" 30 gateways_ready
equals "the data has survived the upgrade" 'hello, cloud' "$(kvcli --strict get greeting)"

mapfile -t steps < <(block_with "$TMP/backup.md" 'systemctl stop')
equals "backup.md empties a cluster in three steps" 3 "${#steps[@]}"
for step in "${steps[@]}"; do on_each_machine "$step"; done
soon "the empty cluster is healthy" 30 kvcli health
exits "and has no data" 1 '' kvcli get greeting
exits "the backup is restored" 0 '0 failed' kvcli restore monday
equals "with its data" 'hello, cloud' "$(kvcli get greeting)"
soon_exits "a gateway serves it without a restart" 0 '^hello, cloud$' \
    curl --cacert certs/authority.pem -u 'app:app password' "https://127.0.0.1:$((BASE + 310))/kv/greeting"

on_each_machine 'systemctl stop gureum-gate@gw1 && systemctl stop gureum@n1'
lacks "no service logged an error" level=error cat "$TMP"/*.log
done_testing
