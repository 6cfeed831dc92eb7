#!/usr/bin/env bash
# `gureum backups` on a real cluster with TLS: retention, and what each kind of failure leaves. A script stands for systemctl;
# backup_timer_test.sh has the real systemd.
# modes: release
# shellcheck disable=SC2016,SC2154 # The generated scripts expand the variables, and lib.sh sets out and job.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

cluster_programs kvd kvcerts
up nightly --nodes 3 --secure --sync none
export KV_TLS_DIR=$DIR/keys/admin
ETC=$TMP/etc TO="$TMP/my backups" JOB=$KV_CLUSTER-n1

# The files are laid out as `make install` and `gureum host --service` leave them.
mkdir -p "$ETC/keys" "$TMP"/share/{scripts,bin} "$TMP/systemd"
sed "s|^SERVICE_ETC=.*|SERVICE_ETC=$ETC|" "$TOP/scripts/backups.sh" | install /dev/stdin "$TMP/share/scripts/backups.sh"
printf '#!/bin/sh\n[ "$2" != backup ] || set -- "$@" --no-wait\nexec %s "$@"\n' "$TMP/path/kvcli" | install /dev/stdin "$TMP/share/bin/kvcli"
install /dev/stdin "$TMP/path/systemctl" <<SCRIPT
#!/bin/sh
cd "$TMP/systemd" && case \$1 in
enable) touch enabled ;;
disable) rm -f enabled ;;
is-enabled) test -e enabled ;;
start) touch failed && "$TMP/share/scripts/backups.sh" run >journal 2>&1 && rm failed ;;
is-failed) test -e failed ;;
esac
SCRIPT
printf '#!/bin/sh\n[ "$1" = --sync ] || cat %s\n' "$TMP/systemd/journal" | install /dev/stdin "$TMP/path/journalctl"
backups() { env -u KV_BIN KV_TIMEOUT="${WAIT_S:-$KV_TIMEOUT}" "$TMP/share/scripts/backups.sh" "$@"; }
contents() { (cd "$TO" && find . -printf '%p %s\n' | sort); }
complete() { (cd "$TO" && compgen -G "$JOB-2*Z/complete" | xargs -r dirname); }

exits "a machine without a service is refused" 1 "not a service" backups enable --to "$TO"
cp -a "$DIR/keys/n1" "$ETC/keys/"
cp -a "$DIR/keys" "$ETC/authority"
printf '%s\n' NODE=n1 "CLUSTER=$KV_CLUSTER" SECURE=yes "SEEDS=$KV_NODES" "PORTS=$(addr_of 1 | cut -d: -f2),1,1" >"$ETC/machine.record"
must gureum certs crl --dir "$ETC/authority"
cp "$ETC/authority/crl.pem" "$ETC/"

for entry in 'enable=needs the directory' 'enable --to=needs a value' 'enable --to --keep 3=needs a value' 'enable --to /usr/x=outside' \
    'enable --to x --keep 0=from 1 to 9999' 'enable --to x --keep 1x=from 1 to 9999' 'disable --keep 3=only to enable' 'enable disable=one command' \
    'enabel=unknown argument'; do
    # shellcheck disable=SC2086 # The words are separate arguments.
    exits "backups ${entry%=*} is refused" 2 "${entry#*=}" backups ${entry%=*}
done
mkdir -m 1777 "$TMP/public"
exits "so is a directory that everyone can write" 1 'every user can write' backups enable --to "$TMP/public"
exits "backups are disabled by default" 0 'disabled; enable them with' backups

# ---- retention ----

must kvcli dns upgrade # As `gureum host` does.
must kvcli put colour blue
exits "enable takes the first backup" 0 "keeps the last 2.*$JOB-2.*: 1 key and the certificate authority" backups enable --to "$TO" --keep 2
first=$(complete)
equals "only its owner can read it" 700 "$(stat -c %a "$TO/$first")"
check "it has the whole authority" diff -r "$ETC/authority" "$TO/$first/authority"

foreign=("$JOB-1999-01-01T000000Z" "$JOB-1999-01-02T000000Z" "$JOB-1999-01-03T000000Z" before-the-upgrade notes)
mkdir "$TO/${foreign[0]}"
cp -a "$TO/$first" "$TO/${foreign[1]}" && sed -i 's/ n1$/ other/' "$TO/${foreign[1]}/complete"
ln -s before-the-upgrade "$TO/${foreign[2]}"
cp -a "$TO/$first" "$TO/${foreign[3]}"
touch "$TO/${foreign[4]}"
mkdir -p "$TO/.$JOB.work/data" && cp "$TO/$first"/data/* "$TO/.$JOB.work/data/"
must kvcli put size large
exits "the remains of a killed run are not resumed" 0 '^saved [^'$'\n'']*: 2 keys and the certificate authority$' backups run
exits "a third backup displaces the first" 0 "saved.*deleted $TO/$first\$" backups run
equals "two remain, beside all that is not the job's" "$({ printf '%s\n' .gureum-backups "${foreign[@]}" && complete | tail -n 2; } | sort)" "$(ls -A "$TO")"
last=$(complete | tail -n 1)
must kvcli del colour
exits "a backup restores" 0 '^1 restored' kvcli restore "$TO/$last/data"

mv "$TO/$last" "$TO/$JOB-2999-01-01T000000Z"
exits "enable changes one setting, and keeps the other" 0 "go to $TO, which keeps the last 1" backups enable --keep 1
matches "the new backup stays although the clock has gone back" "^$JOB-20[^ ]*\$" "$(complete | xargs)"
last=$(complete)

# ---- failures ----

before=$(contents)
exec 8<"$ETC/backups.lock" && flock 8
exits "two runs do not overlap" 1 'another backup is running' backups run
exec 8<&-
mv "$TO" "$TMP/unmounted" && mkdir "$TO"
WAIT_S=0 exits "an empty mount point fails the run" 1 'mount the volume' backups run
lacks "and stays empty" '' ls -A "$TO"
rmdir "$TO" && mv "$TMP/unmounted" "$TO"
ln -s nowhere "$ETC/authority/lost"
exits "an authority that cannot be copied fails the run" 1 'authority could not be copied' backups run
rm "$ETC/authority/lost"
must kvcli del colour
must kvcli del size
exits "an empty cluster fails the run" 1 "the cluster is empty.*restore $TO/$last/data" backups run
equals "no failure has changed the directory" "$before" "$(contents)"

must kvcli put colour red
must cluster kill 2 3
exits "a partial backup fails the unit" 1 'the timer is enabled, but this backup failed.*incomplete or inconsistent' backups enable
equals "it is set apart, and displaces nothing" "$last $JOB.inconsistent" "$(complete) $(cd "$TO" && echo *.inconsistent)"
exits "the status reports the failure" 1 "$last.*the last run failed.*incomplete" backups
must cluster kill 1
WAIT_S=0 exits "a cluster that is down fails the run" 1 'the backup failed .kvcli exited with 7' backups run
equals "the good backup is still there" "$last" "$(complete)"

start_job systemctl start
must cluster up
wait "$job"
equals "a run that begins before the nodes waits for them" 0 $?
lacks "its success removes the partial backup" '^[^.].*\.inconsistent$' ls "$TO"
check "and the status is good again" backups status
sed -i "s/^time = .*/time = $(($(date +%s) - 3 * 86400))/" "$TO/$(complete)/complete"
exits "the status reports an overdue backup" 1 'over two days old' backups
must backups disable
exits "disable keeps the backups" 0 "are disabled.*$(complete)" backups
done_testing
