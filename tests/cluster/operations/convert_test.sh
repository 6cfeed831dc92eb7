#!/usr/bin/env bash
# `gureum up --service` keeps a machine's data although it is interrupted before every step, and the service's commands then find and
# delete only what they should. A script stands in for systemd here; service_test.sh and service_upgrade_test.sh boot the real one.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
NETWORKS=1
EXPECTED_ERRORS='event=start_failed.*mixes two states'
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

export ROOT=$TMP/root UNITS=$TOP/scripts/packaging INTERRUPT=$TMP/interrupt
etc=$ROOT/etc/gureum store=$ROOT/var/lib/private/gureum/n1 old=$DIR/n1/.cluster
mkdir -p "$TMP"/{path,share/scripts} "$INTERRUPT" "$ROOT"/{run/systemd/system,etc/systemd/system}
cp -r "$TOP"/scripts/{cluster,cluster.sh,keys.sh} "$TMP/share/scripts/"
sed -Ei "s#([ =\"])(/etc/|/var/lib/|/run/)#\1$ROOT\2#g" "$TMP/share/scripts/cluster/machine-service.sh"
ln -s "$KV_BIN" "$TMP/share/bin"
for name in systemctl journalctl; do ln -s "$TOP/tests/cluster/systemctl.sh" "$TMP/path/$name"; done
ln -s "$(type -P true)" "$TMP/path/systemd-run"
for name in mv cp rm rmdir find sync; do ln -s "$TOP/tests/cluster/interrupt.sh" "$INTERRUPT/$name"; done
unset SUDO_USER
HOME=$TMP/home PATH=$TMP/path:$PATH GUREUM=$TMP/share/scripts/cluster.sh

seq 300 | awk '{ print "key/" $1 "\t" $1 }' >"$TMP/keys.tsv"
must gureum 1 host --name n1 --address kv1
must cli 1 -w 1 load "$TMP/keys.tsv"
echo 'log_slow = 200' >>"$old/etc/n1.conf"

cp -a "$old" "$TMP/copy" 2>/dev/null
exits "a copy of the directory cannot act for the machine" 1 "is a copy of $old" gureum 1 leave --dir "$TMP/copy"
exits "nor stop its node" 0 'n1 is not running' gureum 1 down --dir "$TMP/copy"

# ---- the conversion ----

mkdir -p "$store" && touch "$store/CURRENT"
exits "an earlier store stops the conversion" 1 "nothing was changed.*$store" gureum 1 up --service
exits "and the node has kept running" 0 'node: pid' gureum 1 status
rm -r "$store"

startable_stores() {
    [[ ! -e $old/machine.conf || ! -e $old/data/CURRENT ]] || printf old
    [[ ! -e $etc/n1.conf || ! -e $store/CURRENT ]] || printf new
}
states='' attempts=0
until on 1 env PATH="$INTERRUPT:$PATH" setsid --fork --wait "$GUREUM" up --service >"$TMP/attempt" 2>&1; do
    ((++attempts < 200)) || die "the conversion finishes" "$(<"$TMP/attempt")"
    now="[$(startable_stores)]"
    [[ $states != *"$now" ]] || continue
    states+=$now
    [ "$now" != '[]' ] || exits "meanwhile, other commands name the way on" 1 'interrupted; finish it with: sudo gureum up --service' gureum 1 up
done
between "the conversion was interrupted before each step" 40 "$attempts" 199
equals "there were never two stores that could start" '[old][][new]' "$states"
check "nothing is left of the old place" test ! -e "$old"
exits "the service has all keys" 0 '^300 equal' cli 1 -r 1 check "$TMP/keys.tsv"
exits "with the client file that has moved to the caller" 0 "export KV_CLIENT_FILE=$HOME/.config/gureum/gureum-[0-9a-f]+.client" gureum 1 env
check "and the operator's setting" grep -qx 'log_slow = 200' "$etc/n1.conf"

# ---- the service ----

exits "status finds the service" 0 "this machine is n1, with TLS, in $etc.services: gureum@n1 gureum-gate@n1-gate.node: pid" gureum 1 status
must gureum 1 invite n1
rm "$HOME"/.config/gureum/*.client
exits "without a client file, root gets the node's credentials" 0 "export KV_KEYS=$etc/keys/n1 " gureum 1 env
exits "one join renews it" 0 'wrote your client file.*installed the new certificates of n1' gureum 1 join n1.invite
check "the node has the new certificate" cmp "$etc/authority/n1/cert.pem" "$ROOT/run/gureum@n1.service.credentials/cert.pem"
exits "--dir takes precedence" 1 'no cluster in elsewhere' gureum 1 status --dir elsewhere
exits "leave needs --service" 1 'nothing was changed.*leave --service' gureum 1 leave
exits "so does clean" 0 'nothing to delete.*clean --service --force' gureum 1 clean --force
check "the data is still there" test -e "$store/CURRENT"
exits "clean --service keeps the only copy of the data" 1 'last member.*add --force' gureum 1 clean --service
must gureum 1 invite n1
serving=$(<"$ROOT/run/gureum-authority.pid")
exits "unless it is forced" 0 deleted gureum 1 clean --service --force
leftovers() { find "$etc" "${store%/*}" "$HOME/.config/gureum" -mindepth 1; find "$ROOT/run" -name '*.enabled'; } # The first three may be gone.
lacks "and leaves neither files nor enabled units" '' leftovers
exits "nor the authority's process" 1 '' grep -qs '^State:.[^Z]' <(cat "/proc/$serving/status" 2>/dev/null)

exits "host --service founds a cluster" 0 'n1 is running at kv1:7600' gureum 1 host --service --name n1 --address kv1
lacks "which it cannot found again" ^initial cat "$etc/n1.conf"
must gureum 1 down
cp -a "$store" "$TMP/earlier"
must gureum 1 up
must gureum 1 down
cp -a "$TMP/earlier/." "$store"
exits "up names a refusal and its remedy" 1 'mixes two states.*The data of n1 was refused.*kvcli node remove n1' gureum 1 up
exits "so does status" 0 'node: not running: the data directory.*next: The data of n1 was refused' gureum 1 status
grep -o 'MANIFEST-[0-9]*' <<<"$out" >"$store/CURRENT"
exits "the service starts after the remedy" 0 'n1 is running' gureum 1 up
exits "and status has forgotten the refusal" 1 '' grep refused <(gureum 1 status)
must gureum 1 down
rm -r "$store"
exits "up does not start without the data" 1 "The data of n1 is not in $store" gureum 1 up
rm "$DIR/n1/log" && cat "$ROOT"/run/journal.* >"$DIR/n1/log" # lib.sh looks for errors there.
done_testing
