#!/usr/bin/env bash
# The package and its units on three systems with a real systemd, set up as in systemd.md with the previous release and then
# upgraded: readiness, reloads, the sandbox, late volumes, and the removal of the package. System 4 is the workstation.
#
#   KV_SYSTEMD_UPGRADE=no   keeps the previous release, to show which cases guard a fix
#
# modes: none
# time-limit: 1800
# shellcheck disable=SC2016,SC2154 # The systems' shells expand these commands, and lib.sh sets out and job.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$TOP/tests/cluster/pages.sh"
# shellcheck source-path=SCRIPTDIR source=../booted.sh
. "$TOP/tests/cluster/booted.sh"

PAGE=$TOP/docs/operating/systemd.md
UNITS=(gureum@n1 gureum-gate@gw1 gureum-dns@names)

workstation() { as_user 4 "set -e; $1"; }
property() { as_root "$1" "systemctl show --value -p $3 $2"; } # I UNIT NAME
is_active() { as_root "$1" "systemctl is-active $2"; }
main_pids() { as_root 1 "systemctl show --value -p MainPID ${UNITS[*]}" | xargs; }
journal_has() { as_root "$1" "journalctl -b -u $2 -o cat" | grep -E "$3"; }
is_healthy() { workstation 'kvcli health'; }
gateway() { workstation "REDISCLI_AUTH='app password' redis-cli -h 192.0.2.1 --tls --cacert certs/authority.pem --user app $1"; }

# commands_of HEADING: the indented commands in that section of the page.
commands_of() { sed -n "/^## $1/,/^## /{ /^\`\`\`/,/^\`\`\`/d; s/^    \([a-z]\)/\1/p; }" "$PAGE"; }

set_up() {
    local i
    use_released_package
    boot_system 1 2 3 4
    for i in 1 2 3 4; do must install_package "$i" "$RELEASED_PACKAGE"; done
    must workstation "$(commands_of '3\.')"
    must workstation "$(block_with "$PAGE" 'install -d')"
    must workstation 'cat >>.profile' < <(commands_of '5\.' | grep '^export')
    for i in 1 2 3; do
        add_volume "$i" 0
        must as_root "$i" "cat >/etc/gureum/n$i.conf" < <(block_with "$PAGE" 'name = n1' | sed "/^name\|^listen/s/1\b\(:\|$\)/$i\1/")
        must as_root "$i" "cat >/etc/gureum/gw$i.conf" < <(block_with "$PAGE" 'redis = ' | sed "s/2\.1:/2.@:/; s/2\.$i:/2.1:/; s/2\.@:/2.$i:/")
        must as_root "$i" "systemctl enable --now gureum@n$i gureum-gate@gw$i"
    done
    must workstation 'gureum certs client names --role write --prefix dns/ --dir certs
        umask 077
        echo "key acme { algorithm hmac-sha256; secret \"$(openssl rand -base64 32)\"; };" >certs/names/tsig.keys
        scp -rp certs/names root@kv1:/etc/gureum/keys/'
    must as_root 1 'cat >/etc/gureum/names.conf && systemctl enable --now gureum-dns@names' <<'TEXT'
listen = 192.0.2.1:53
nodes = "kv2:7600,kv3:7600"
tls_dir = ${CREDENTIALS_DIRECTORY}
update_keys = ${CREDENTIALS_DIRECTORY}/tsig.keys
TEXT
    await 60 is_healthy
    write_key first
}

ACKNOWLEDGED=()
try_write() { workstation "kvcli put $1 value-$1" && ACKNOWLEDGED+=("$1"); }
write_key() { await 30 try_write "$1"; }

check_writes() {
    local key
    await 60 is_healthy
    for key in "${ACKNOWLEDGED[@]}"; do soon_exits "$1: the write '$key' is there" 0 "^value-$key\$" workstation "kvcli --strict get $key"; done
}

test_upgrade() {
    local before unit i
    before=$(main_pids)
    for i in 1 2 3 4; do must install_package "$i" "$PACKAGE"; done
    equals "an upgrade restarts nothing" "$before" "$(main_pids)"
    for unit in "${UNITS[@]}"; do
        equals "$unit is still enabled, and has the new unit file" 'enabled notify' "$(property 1 "$unit" UnitFileState) $(property 1 "$unit" Type)"
        check "its old process reloads" as_root 1 "systemctl reload $unit"
        soon "and has received the signal" 30 journal_has 1 "$unit" event=keys_read
    done
    equals "the old processes still run" "$before" "$(main_pids)"
    check "the services restart with the new programs" as_root 1 "systemctl restart ${UNITS[*]}"
    check_writes "after the upgrade"
}

# restarts_and_reloads UNIT: each reload reaches the new process, which neither dies of the signal nor ignores it.
restarts_and_reloads() {
    local pid
    for _ in {1..10}; do
        pid=$(as_root 1 "systemctl restart $1 && systemctl reload $1 && systemctl show --value -p MainPID $1") && [ "$pid" != 0 ] &&
            within 30 as_root 1 "journalctl -b _PID=$pid | grep event=keys_read" || return
    done
}

test_restart_and_reload() {
    local unit
    for unit in "${UNITS[@]}"; do
        check "$unit reloads right after each of ten restarts" restarts_and_reloads "$unit"
        must as_root 1 "systemctl start $unit"
    done
}

test_sandbox() {
    must workstation 'kvcli dns zone add example.lab'
    soon "the DNS server accepts a signed update on port 53" 30 workstation 'printf "%s\n" "server 192.0.2.1" "zone example.lab" \
        "add www.example.lab 60 A 192.0.2.7" send | nsupdate -k certs/names/tsig.keys'
    soon_exits "a Lua script runs in the gateway's sandbox" 0 '^value-first$' gateway "eval 'return redis.call(\"get\", KEYS[1])' 1 first"
    equals "its worker does not know systemd's socket" 0 "$(as_root 1 'grep -zc NOTIFY_SOCKET "/proc/$(pgrep -n -x kvgate-lua)/environ"')"
    equals "without memory, the kernel ends that worker first, and the unit goes on" '1000 continue' \
        "$(as_root 1 'cat "/proc/$(pgrep -n -x kvgate-lua)/oom_score_adj"') $(property 1 gureum-gate@gw1 OOMPolicy)"
    must as_root 1 'systemctl kill -s KILL gureum@n1'
    soon_exits "a killed node is restarted" 0 '^1 active$' eval 'echo "$(property 1 gureum@n1 NRestarts) $(is_active 1 gureum@n1)"'
}

test_credentials() {
    local before drop_in=/run/systemd/system/gureum-gate@.service.d
    before=$(main_pids)
    must as_root 1 'cp -p /etc/gureum/keys/users /srv/old-users'
    must workstation 'gureum certs user new --role read --dir certs <<<word; scp -p certs/users root@kv1:/etc/gureum/keys/'
    must as_root 1 'systemctl reload gureum-gate@gw1'
    soon_exits "a reload applies a new password" 0 '^value-first$' workstation 'curl -fsS --cacert certs/authority.pem -u new:word https://192.0.2.1:8080/kv/first'
    must as_root 1 "mkdir $drop_in && cat >$drop_in/stale.conf && echo >>/etc/gureum/keys/users && systemctl daemon-reload" \
        <<<$'[Service]\nLoadCredential=users:/srv/old-users'
    exits "a reload fails if a copy stays out of date" 1 '' as_root 1 'systemctl reload gureum-gate@gw1'
    soon "the journal names the remedy" 30 as_root 1 'journalctl | grep "users has changed.*restart gureum-gate@gw1"'
    equals "the services have kept running" "$before" "$(main_pids)"

    must as_root 1 "rm -r $drop_in && systemctl daemon-reload && mv /etc/gureum/crl.pem . && systemctl restart gureum-dns@names"
    soon "a service reports a missing revocation list" 30 journal_has 1 gureum-dns@names event=crl_missing
    exits "with require_crl, its start fails" 1 failed as_root 1 'systemctl restart gureum@n1'
    must as_root 1 'mv crl.pem /etc/gureum/ && systemctl restart gureum@n1'
}

test_misspelt_setting() {
    local unit file
    for unit in "${UNITS[@]}"; do
        file=/etc/gureum/${unit#*@}.conf
        exits "a misspelt setting makes the restart of $unit fail" 1 'failed' as_root 1 "echo 'lisen = 1' >>$file; systemctl restart $unit"
        soon "the journal names the setting" 30 journal_has 1 "$unit" lisen
        equals "systemd does not try again" failed "$(is_active 1 "$unit")"
        check "the corrected service starts" as_root 1 "sed -i /lisen/d $file && systemctl start $unit"
    done
}

# A lease makes the node wait when it opens that file of its store.
test_slow_store() {
    must as_root 1 'systemctl stop gureum@n1 && mkdir /run/systemd/system/gureum@n1.service.d &&
        printf "[Service]\nTimeoutStartSec=5s\n" >/run/systemd/system/gureum@n1.service.d/short.conf && systemctl daemon-reload'
    start_job python3 -c 'import fcntl, signal, sys, time
signal.signal(signal.SIGIO, signal.SIG_IGN)
file = open(sys.argv[1])
fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
print("held", flush=True)
while fcntl.fcntl(file, fcntl.F_GETLEASE) == fcntl.F_WRLCK:
    time.sleep(0.1)
time.sleep(10)' "$SYSTEMS/1/disk/n1/CURRENT" >"$TMP/lease"
    await 10 test -s "$TMP/lease"
    check "a node whose store opens for twice the timeout starts, and then listens" \
        as_root 1 'systemctl start gureum@n1 && exec 3<>/dev/tcp/192.0.2.1/7600'
    wait "$job"
}

test_late_volumes() {
    local i
    for i in 1 2 3; do add_volume "$i" held; done
    cut_power 1 2 3
    power_on 1 2 3
    for i in 1 2 3; do await 30 is_active "$i" "gureum-gate@gw$i"; done
    # A cluster that has formed on the empty mount points accepts this write, and loses it later.
    for _ in 1 2 3 4 5; do try_write early &>/dev/null && break || sleep 1; done
    for i in 1 2 3; do
        equals "n$i waits for its volume, and has created nothing under the mount point" 'inactive' \
            "$(is_active "$i" "gureum@n$i"; as_root "$i" 'ls -A /var/lib/private/gureum')"
    done
    release_volume 1
    release_volume 2
    release_volume 3 fail
    await_startup 1 2 3
    write_key late
    equals "a node stays stopped if its mount fails" inactive "$(is_active 3 gureum@n3)"
    release_volume 3
    check "starting it mounts the volume" as_root 3 'systemctl start gureum@n3 && mountpoint /var/lib/private/gureum'

    for i in 1 2 3; do add_volume "$i" $((3 * i)); done
    reboot_system 1 2 3
    check_writes "after late volumes"
}

test_start_without_peers() {
    local unit
    add_volume 1 0
    power_off 2 3
    must as_root 1 'sed -i "/ kv[23]$/d" /etc/hosts && sed -i "s/^nodes = .*/nodes = \"kv2:7600,kv3:7600\"/" /etc/gureum/gw1.conf'
    reboot_system 1
    for unit in "${UNITS[@]}"; do
        equals "$unit is ready while the peers are off, and their names are unknown" 'active 0' \
            "$(is_active 1 "$unit") $(property 1 "$unit" NRestarts)"
    done
    check "all ports listen" as_user 1 'for port in 7600 6379 8080 53; do exec 3<>/dev/tcp/192.0.2.1/$port || exit; done'
    must as_root 1 'cd /etc/gureum && printf "%s\n" "name = joiner" "listen = 127.0.0.1:7701" "join = kv2:7700" >joiner.conf &&
        printf "%s\n" "name = founder" "listen = 127.0.0.1:7702" "initial = \"founder=127.0.0.1:7702,b=kv2:7700,c=kv3:7700\"" >founder.conf'
    check "so are new nodes that wait to join and to found a cluster" as_root 1 'systemctl start gureum@{joiner,founder} &&
        exec 3<>/dev/tcp/127.0.0.1/7701 4<>/dev/tcp/127.0.0.1/7702 && systemctl stop gureum@{joiner,founder}'
    must as_root 1 'printf "192.0.2.%s kv%s\n" 2 2 3 3 >>/etc/hosts'
    power_on 2 3
    soon_exits "the gateway serves once the peers are back" 0 '^value-first$' gateway 'get first'
}

test_removal() {
    local unit files='find /etc/gureum /var/lib/private/gureum -type f | sort | xargs sha256sum'
    must as_user 1 'gureum up --nodes 3 --base-port 9000 && gureum pause 2'
    # The first process has the same name as a node, and the second also has the same path, as in a container.
    must as_root 1 'cp /usr/bin/sleep /opt/kvd && systemd-run --unit namesake /opt/kvd infinity &&
        install -D /opt/kvd /srv/box/usr/bin/kvd && cp --parents $(ldd /opt/kvd | grep -o "/[^ ]*") /srv/box &&
        systemd-run --unit boxed -p RootDirectory=/srv/box /usr/bin/kvd infinity'
    must install_package 1 "$PACKAGE" # The running processes now have files that are deleted.
    must as_user 1 'gureum stop 3 && gureum start 3'
    must as_root 1 'systemctl mask gureum@spare'

    check "the package is removed" as_root 1 'apt-get remove -y gureum'
    equals "no process of its programs is left, but other programs of that name are" \
        "$(as_root 1 'systemctl show --value -p MainPID namesake boxed' | sort -n | xargs)" "$(as_root 1 'pgrep ^kv' | xargs)"
    for unit in "${UNITS[@]}"; do check "$unit has stopped cleanly" eval "journal_has 1 $unit . | grep event= | tail -n 1 | grep 'stopped status=0'"; done
    check "so has a node of gureum up that was paused" as_user 1 'tail -n 1 .cluster/n2/log | grep "stopped status=0"'
    equals "only the operator's mask is left of the units" /etc/systemd/system/gureum@spare.service \
        "$(as_root 1 'find /etc/systemd/system -name "gureum*"')"
    lacks "systemd has forgotten them" ^gureum as_root 1 'systemctl list-units --all --plain --no-legend'
    must as_root 1 "$files >before && grep -q n1/CURRENT before && grep -q n1/key.pem before"
    check "the package is purged" as_root 1 'apt-get purge -y gureum'
    check "the data and the configuration stay" as_root 1 "$files | cmp - before"

    must install_package 1 "$PACKAGE"
    check "the services start again after a new installation" as_root 1 "systemctl enable --now ${UNITS[*]}"
    check "with the old store" eval "journal_has 1 gureum@n1 event=starting | tail -n 1 | grep fresh=no"
    check_writes "after the new installation"
}

set_up
[ "${KV_SYSTEMD_UPGRADE:-}" = no ] || test_upgrade
test_restart_and_reload
test_sandbox
test_credentials
test_misspelt_setting
test_slow_store
test_late_volumes
test_start_without_peers
test_removal
done_testing
