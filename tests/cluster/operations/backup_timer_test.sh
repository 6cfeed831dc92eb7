#!/usr/bin/env bash
# What the package does by itself, under a real systemd: the nightly backups of backup.md, a missed night, an upgrade with
# needrestart, and the removal.
# modes: none
# long
# time-limit: 1200
# shellcheck disable=SC2016,SC2154 # The system's shells expand the variables, and lib.sh sets out.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"
MORE_SYSTEM_TOOLS=needrestart
# shellcheck source-path=SCRIPTDIR source=../booted.sh
. "$(dirname "$0")/../booted.sh"

typed() { as_user 1 "set -e; eval \"\$(gureum env)\"; $1"; }
block() { typed "$(block_with "$TOP/docs/operating/backup.md" "$1")"; }
saved() { as_root 1 'ls /srv/backups' | xargs; }
has_backups() { [ "$(saved | wc -w)" = "$1" ]; }
timer() { as_root 1 'echo $(systemctl is-enabled gureum-backup.timer 2>/dev/null) $(systemctl is-active gureum-backup.timer)'; }
main_pids() { as_root 1 'systemctl show --value -p MainPID gureum@n1 gureum-gate@n1-gate' | xargs; }

boot_system 1
must install_package 1 "$PACKAGE"
must as_user 1 'sudo gureum host --service --name n1 --address kv1'
must typed 'kvcli put colour blue'
equals "the timer is off after the installation" 'disabled inactive' "$(timer)"

exits "enable needs root" 1 'run: sudo gureum backups enable --to /srv/backups' as_user 1 'gureum backups enable --to /srv/backups'
exits "the page's command enables the timer, and takes a backup" 0 'next run: [A-Z][a-z]{2} .* 03:.*1 key and the certificate authority' block 'backups enable'
equals "the timer runs" 'enabled active' "$(timer)"
lacks "other users can read nothing of the backup" '' as_user 1 'test -d /srv/backups && { find /srv/backups -type f -readable || true; }'
must typed 'kvcli del colour'
must typed 'kvcli put size large'
exits "the page's commands restore it" 0 '1 restored' typed "$(block_with "$TOP/docs/operating/backup.md" 'sudo cp -r' | sed "s|/srv/backups/[^/]*|/srv/backups/$(saved)|")"

must as_root 1 'mv /srv/backups /srv/elsewhere && mkdir /etc/systemd/system/gureum-backup.service.d &&
    printf "[Service]\nEnvironment=KV_TIMEOUT=0\n" >/etc/systemd/system/gureum-backup.service.d/impatient.conf && systemctl daemon-reload'
run as_root 1 'systemctl start gureum-backup'
exits "a failed backup fails the unit" 0 'gureum-backup.service' as_root 1 'systemctl --failed'
exits "and the status has the reason" 1 'the last run failed.*mount the volume' as_user 1 'sudo gureum backups'
must as_root 1 'mv /srv/elsewhere /srv/backups && rm -r /etc/systemd/system/gureum-backup.service.d'

# systemd takes the time of the last run from this file. The test does not wait for the random delay.
must as_root 1 'systemctl stop gureum-backup.timer && touch -d "3 days ago" /var/lib/systemd/timers/stamp-gureum-backup.timer &&
    mkdir /etc/systemd/system/gureum-backup.timer.d && printf "[Timer]\nRandomizedDelaySec=0\n" >/etc/systemd/system/gureum-backup.timer.d/prompt.conf'
reboot_system 1
soon "a missed night is caught up after the boot" 60 has_backups 2
soon_exits "the status lists both backups" 0 '1 key.*2 keys' as_user 1 'sudo gureum backups'

# ---- needrestart, set to restart services without asking, as on Ubuntu ----

must as_root 1 'echo "\$nrconf{restart} = q(a);" >/etc/needrestart/conf.d/automatic.conf'
old_pids=$(main_pids)
must install_package 1 "$PACKAGE"
exits "needrestart finds the outdated services, and defers them" 0 'being deferred.*gureum-gate@n1-gate.service.*gureum@n1.service' as_root 1 'needrestart -l'
equals "installing the package has restarted nothing" "$old_pids" "$(main_pids)"
equals "and has left the timer running" 'enabled active' "$(timer)"
must as_root 1 'rm /etc/needrestart/conf.d/gureum.conf && needrestart -l'
lacks "without the exemption, needrestart restarts both services" -wF "${old_pids// /$'\n'}" main_pids

# ---- the end ----

must as_user 1 'sudo gureum backups disable'
equals "disable stops the timer" 'disabled inactive' "$(timer)"
must as_user 1 'sudo gureum backups enable'
must as_root 1 'apt-get remove -qy gureum'
lacks "removing the package stops and disables the timer" '' \
    as_root 1 'systemctl list-units --no-legend "gureum-backup*"; find /etc/systemd/system -name gureum-backup.timer'
check "the backups stay" has_backups 3
done_testing
