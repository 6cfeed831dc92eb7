#!/usr/bin/env bash
# Three machines that the package of the previous release has set up become services under a real systemd: one plainly, one that
# was handed over by hand, and one across file systems with an interruption before every step. Then the commands of upgrade.md run.
# modes: none
# long
# time-limit: 1800
# shellcheck disable=SC2016,SC2154 # The systems' shells expand the variables, and lib.sh sets out.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"
# shellcheck source-path=SCRIPTDIR source=../booted.sh
. "$(dirname "$0")/../booted.sh"
# shellcheck source-path=SCRIPTDIR source=../services.sh
. "$(dirname "$0")/../services.sh"

use_released_package
boot_system 1 2 3
for i in 1 2 3; do must install_package "$i" "$RELEASED_PACKAGE"; done
add_volume 3 4
must as_user 1 'gureum host --name n1 --address kv1 && gureum invite n2=kv2 n3=kv3 && scp n2.invite kv2: && scp n3.invite kv3:'
for i in 2 3; do must as_user "$i" "gureum join n$i.invite"; done
# The manual of 0.7.0 had users hand a machine over in this way, and such machines still exist.
must type_in 2 "$(block_with <(git -C "$TOP" show b3840b5b:docs/operating/deploy.md) 'systemctl enable' | sed s/n1/n2/g)"
must as_root 2 'echo "log_slow = 200" >>/etc/gureum/n2.conf'
start_writer '~operator/.cluster'

# Until the renewal, only root has credentials on a converted machine.
kv() { as_user "$1" "sudo bash -c 'eval \"\$(gureum env)\" && kvcli \"\$@\"' - --timeout $DEADLINE_MS ${*:2}"; }

install_and_wait() {
    must install_package "$1" "$PACKAGE"
    await 90 kv "$1" health --ok-to-stop "n$1"
}
convert() { as_user "$1" 'sudo gureum up --service'; }

# ---- the first machine ----

install_and_wait 1
exits "host --service names the conversion" 1 'sudo gureum up --service' as_user 1 'sudo gureum host --service'
exits "the first machine is converted" 0 'n1 is running.*authority is now in /etc/gureum/authority' convert 1
check "and keeps nothing in the home directory" as_user 1 'test ! -e .cluster'
exits "repeating the command is harmless" 0 'n1 is running' convert 1
exits "env says how to get a client file" 1 'no client file.*sudo gureum invite n1' as_user 1 'gureum env'
must as_user 1 'sudo gureum invite n2 n3 && scp n2.invite kv2: && scp n3.invite kv3:'
exits "the previous release asks for an upgrade before it reads a new invitation" 1 'upgrade this machine' as_user 3 'gureum join n3.invite'

# ---- a machine that was handed over by hand ----

install_and_wait 2
exits "status suggests the conversion" 0 'systemd runs the node and the gateway.*next: .*sudo gureum up --service' as_user 2 'gureum status'
exits "logs follows the journal" 124 'kvd\[' as_user 2 'sudo timeout 3 gureum logs'
must as_user 2 'gureum join n2.invite'
exits "it is converted" 0 'n2.conf stays in force.*n2 is running' convert 2
check "with the setting that systemd was using" as_root 2 'grep -x "log_slow = 200" /etc/gureum/n2.conf'
equals "and the certificate that had not been copied yet" "$(as_root 1 'cat /etc/gureum/authority/n2/cert.pem')" "$(as_root 2 'cat /etc/gureum/keys/n2/cert.pem')"

# ---- across file systems, with interruptions ----

install_and_wait 3
must as_root 3 'mkdir /var/lib/private/gureum/n3 && touch /var/lib/private/gureum/n3/CURRENT'
exits "an earlier store stops the conversion" 1 'nothing was changed.*/var/lib/private/gureum/n3' convert 3
exits "and the node has kept running" 0 'node: pid' as_user 3 'gureum status'
must as_root 3 'rm -r /var/lib/private/gureum/n3'

must copy_in 3 "$TOP/tests/cluster/interrupt.sh"
must as_user 3 'mkdir shims && for name in mv cp rm rmdir find install sync systemctl; do ln -s ../interrupt.sh shims/$name; done'
interrupted() { as_user 3 'sudo env INTERRUPT=$PWD/shims PATH=$PWD/shims:$PATH setsid -w gureum up --service'; }
startable_stores() {
    as_root 3 'cd ~operator; [[ ! -e .cluster/machine.conf || ! -e .cluster/data/CURRENT ]] || echo old
        [[ ! -e /etc/gureum/n3.conf || ! -e /var/lib/private/gureum/n3/CURRENT ]] || echo new' | xargs
}
states='' attempts=0
until interrupted >"$TMP/attempt" 2>&1; do
    ((++attempts < 200)) || die "the conversion finishes" "$(<"$TMP/attempt")"
    now="[$(startable_stores)]"
    [[ $states = *"$now" ]] || states+=$now
    if [[ $now = '[]' && -z ${rebooted:-} ]] && as_root 3 'test -e /var/lib/private/gureum/.n3.incoming'; then
        rebooted=yes
        reboot_system 3
        exits "after a reboot in between, up names the way on" 1 'interrupted; finish it with: sudo gureum up --service' as_user 3 'gureum up'
    fi
done
between "the conversion was interrupted before each step" 40 "$attempts" 199
equals "there were never two stores that could start" '[old][][new] yes' "$states ${rebooted:-}"
lacks "nothing is left of the old place" '' \
    as_root 3 'find ~operator -maxdepth 1 -name .cluster && find /var/lib/private/gureum -maxdepth 1 -name ".n3*"'
soon "all three are the members that they were" 90 has_members 3 3

# ---- the next upgrade ----

reboot_system 1 2 3
soon "the converted machines start at boot" 90 has_members 1 3
must copy_in 1 "$PACKAGE" "build/${PACKAGE##*/}"
earlier=$(for i in 1 2 3; do main_pids "$i"; done)
exits "the loop of upgrade.md restarts each machine" 0 'n1 is running.*n2 is running.*n3 is running' \
    type_in 1 "$(block_with "$TOP/docs/operating/upgrade.md" 'sudo gureum down')" </dev/null
lacks "no old process is left" -xF "$earlier" eval 'main_pids 1 && main_pids 2 && main_pids 3'
earlier=$(for i in 1 2 3; do main_pids "$i"; done)
exits "one step replaces the yearly certificates" 0 'certificates of n1.*certificates of n2.*certificates of n3' \
    type_in 1 "$(block_with "$TOP/docs/operating/upgrade.md" 'gureum join n1.invite')" </dev/null
equals "without a restart" "$earlier" "$(for i in 1 2 3; do main_pids "$i"; done)"
for i in 1 2 3; do
    check "the operator of n$i needs no sudo" type_in "$i" 'kvcli put mine 1'
    check "n$i has a lasting certificate, and no users in a file" \
        as_root "$i" "cd /etc/gureum/keys && openssl x509 -in n$i/cert.pem -noout -checkend $((9 * 365 * 86400)) && test ! -s users"
done
soon "the cluster is healthy" 90 has_members 1 3
nothing_is_lost 2
done_testing
