#!/usr/bin/env bash
# deploy.md as typed, on systems with a real systemd and the package: the setup, reboots with late volumes, and every row of
# "Later changes". A client writes throughout, and no acknowledged write may be lost. Then come clients.md, and the rebuild of recovery.md.
# modes: none
# long
# time-limit: 2400
# shellcheck disable=SC2016,SC2154 # The systems' shells expand the variables, and lib.sh sets out.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"
# shellcheck source-path=SCRIPTDIR source=../booted.sh
. "$(dirname "$0")/../booted.sh"
# shellcheck source-path=SCRIPTDIR source=../services.sh
. "$(dirname "$0")/../services.sh"

fresh_systems() {
    local i
    boot_system "$@"
    for i; do must install_package "$i" "$PACKAGE"; done
}

# renew FIRST I...: FIRST has the authority.
renew() {
    local i names=("${@:2}")
    must row "$1" 'Renew one' 1 "s/n2/${names[*]/#/n}/"
    for i in "${@:2}"; do
        [ "$i" = "$1" ] || send "$1" "n$i" "$i"
        must row "$i" 'Renew one' 2 "s/n2/n$i/"
    done
}

# ---- the setup ----

fresh_systems 1 2 3 4
for i in 1 2 3; do add_volume "$i" 6; done
exits "--service needs root" 1 'run: sudo gureum host --service' as_user 1 'gureum host --service'
must as_root 1 'mkdir /var/lib/private/gureum/n1 && touch /var/lib/private/gureum/n1/CURRENT'
exits "host does not start on an earlier store" 1 'nothing was changed.*/var/lib/private/gureum/n1' block 1 'gureum host'
lacks "and leaves no file" '' as_root 1 'rm -r /var/lib/private/gureum/n1; find /etc -path "/etc/gureum/*"'

exits "host and invite" 0 'Back up /etc/gureum/authority.*sudo gureum join --service n2.invite' block 1 'gureum host'
exits "n2 joins" 0 'the cluster has 2 members' block 2 'gureum join --service'
exits "n3 joins, whatever its umask" 0 'the cluster has 3 members' block 3 'gureum join --service' 's/n2/n3/; s/^/umask 077; /'
[ "$FAILED" = 0 ] || exit
exits "status, env and kvcli work" 0 'this machine is n3, with TLS, in /etc/gureum.*node: pid.*gateway: pid.*hello, cloud$' block 3 'gureum status'
soon_exits "HTTP and Redis clients log in" 0 '^hello, cloudhello, cloud' block 1 'curl --cacert'
exits "the commands work in any directory" 0 'this machine is n2' type_in 2 'cd /tmp; sudo gureum status'
lacks "there is no second configuration" '' as_root 1 'find /home /root -name "*.conf"'
lacks "other users can read no secret" '' \
    as_user 1 'grep -rlsE "PRIVATE KEY|^admin:" /etc/gureum; cat /etc/gureum/password 2>/dev/null; test -d /etc/gureum'
equals "the operator owns the client file" 'operator 600' "$(as_user 2 'stat -c "%U %a" .config/gureum/*.client')"
exits "a locked job runs as the operator" 0 '^operator$' type_in 2 'kvcli lock job -- id -un'
must type_in 2 'kvcli put db/password hunter2'
exits "and no value reaches the journal" 1 '' as_root 2 'journalctl | grep hunter2'
lacks "the founder cannot found the cluster again" ^initial as_root 1 'cat /etc/gureum/n1.conf'
start_writer /etc/gureum

exits "clean needs --service" 1 'nothing was changed.*sudo gureum clean --service' as_user 2 'sudo gureum clean'
exits "also with --force" 0 'nothing to delete' as_user 2 'sudo gureum clean --force'
exits "so does leave" 1 'sudo gureum leave --service' as_user 2 'sudo gureum leave'
exits "a local cluster in .cluster takes precedence, and says so" 0 'n1 +[0-9]+ +127.0.0.1:9001.*deleted.*note: this command uses .cluster' \
    as_user 2 'gureum up --nodes 1 --replicas 1 --base-port 9000 >/dev/null && gureum status && gureum clean'

must as_user 4 'sudo gureum host'
exits "a machine that root has set up names sudo" 1 'belongs to the user root; run: sudo gureum status$' as_user 4 'gureum status'
must as_user 4 'sudo gureum clean'

# ---- reboots ----

reboot_system 1 2 3
soon "the cluster returns after a reboot with late volumes" 60 has_members 1 3
writes_go_on
cut_power 1 2 3
power_on 1 2 3
await_startup 1 2 3
soon "and after a power failure" 60 has_members 2 3
exits "with its data" 0 '^hello, cloud$' kv 3 get greeting

# ---- stopping, settings and logs ----

exits "down" 0 'stopped n2' row 2 'Stop and' 1
exits "status names the command that starts the machine" 0 'node: not running.*gateway: not running.*next: .*sudo gureum up' type_in 2 'sudo gureum status'
exits "up" 0 'n2 is running' row 2 'Stop and' 2
exits "logs follows the journal" 124 'kvd.*event=stopped.*event=listening' row 2 'Stop and' 3 's/gureum logs/timeout 3 &/'
must as_root 2 'systemctl stop gureum-gate@n2-gate'
exits "status sees a stopped gateway" 0 'node: pid.*gateway: not running' type_in 2 'sudo gureum status'

must as_root 2 'echo "log_slwo = 200" >>/etc/gureum/n2.conf'
must row 2 'Change a [setting]' 1
exits "up names a misspelt setting" 1 'the node has ended: .*log_slwo' row 2 'Change a [setting]' 2
exits "so does status" 0 'node: not running: .*log_slwo' type_in 2 'sudo gureum status'
must as_root 2 'sed -i s/log_slwo/log_slow/ /etc/gureum/n2.conf && echo "log_format = json" >>/etc/gureum/n2.conf &&
    sed -i "s/^host = .*/host = \"kv2,lb.example.org\"/; s/:6379/:6400/" /etc/gureum/n2-gate.conf'
exits "up says that a running gateway has older settings" 0 'n2-gate.conf has changed since the gateway started' row 2 'Change a [setting]' 2
for step in 1 2; do must row 2 'Change a [setting]' "$step"; done
exits "status shows a changed port" 0 'Redis port 6400' type_in 2 'sudo gureum status'

# ---- users, certificates and renewal ----

as_root 1 'tar -C /etc/gureum -c authority' >"$TMP/authority.tar"
exits "one command adds a user" 0 'gateways that have the change:( n[123]-gate){3}' row 1 'Add a [gateway' 1 <<<'app password'
exits "who can log in at once" 0 '^hello, cloud$' https 2 /kv/greeting -u 'app:app password'

# page I TEXT: types the block of clients.md that contains the text. The client machine is kv4.
page() {
    local page=$TOP/docs/operating/clients.md lines
    lines=$(block_with "$page" "$2" | sed s/app1/kv4/)
    [ -n "$lines" ] && as_user "$1" "set -e; $([ "$1" != 4 ] || block_with "$page" 'export KV_CLIENT_FILE')"$'\n'"$lines"
}
must page 1 'gureum grant shop '
exits "a client machine needs one file" 0 '^paid$' page 4 'kvcli put'
for client in redis-cli 'curl --config'; do exits "$client works with it" 0 '^paid' page 4 "$client"; done
exits "so does Python" 0 '^paid$' page 4 python3
must page 1 'gureum grant shop2'
must row 3 'Stop and' 1
exits "access is taken away while a machine is down" 0 'n3 lacks the change' page 1 'gureum revoke'
exits "the client is refused" 7 revoked page 4 'kvcli put'
must row 3 'Stop and' 2
exits "also by that machine" 7 revoked as_user 4 'KV_CLIENT_FILE=shop.client kvcli --via kv3:7600 get shop/42'
must row 1 'Give an application' 1 's/shop /third /'
must row 1 'Take access' 1 s/shop/third/
exits "the list shows who has access" 0 'shop2 +gureum:client:write:shop/.*third .*revoked' row 1 'Take access' 2

must as_user 2 'rm -r .config/gureum && ln -s /etc/gureum .config/gureum'
exits "env names the command that gives a client file" 1 'no client file.*sudo gureum grant operator --role admin' as_user 2 'gureum env'
renew 1 2
lacks "root follows no link of the operator" '' as_root 2 'find /etc/gureum -name "*.client*"'
must as_user 2 'rm .config/gureum'
earlier="$(main_pids 2) $(as_root 2 'cat /etc/gureum/*.conf')"
must row 1 "Change a gateway's" 1
send 1 n2 2
exits "a renewal gives the operator a new client file" 0 'wrote your client file' row 2 "Change a gateway's" 2
equals "it restarts nothing, and keeps the settings" "$earlier" "$(main_pids 2) $(as_root 2 'cat /etc/gureum/*.conf')"
soon "clients verify a further name" 10 on_network curl -fsS --cacert "$TMP/authority.pem" --connect-to ::192.0.2.2: https://lb.example.org:8080/healthz

as_root 1 'tar -C /etc/gureum -c authority' | tar -x -C "$TMP"
as_root 3 'tar -C /etc/gureum/keys -c n3' | tar -x -C "$TMP"
expired "$TMP/authority" ../n3
must as_root 3 'cat >/etc/gureum/keys/n3/cert.pem' <"$TMP/n3/cert.pem"
soon_exits "status names an expired certificate" 0 'next: The certificates of n3 have expired' type_in 3 'sudo gureum status'
lacks "and does not speak of lost data" -i 'data is lost' echo "$out"
reboot_system 3
renew 1 3
soon "a renewal helps after the expiry and a reboot" 60 has_members 3 3

# ---- a fourth machine ----

must row 1 'Add a machine' 1 's/kv4/192.0.2.4/'
send 1 n4 4
exits "a machine is added" 0 'the cluster has 4 members' row 4 'Add a machine' 2
set_address 4 192.0.2.44
exits "status notices a new address" 0 'address has changed.*sudo gureum up' type_in 4 'sudo gureum status'
exits "up announces it" 0 'n4 is running at 192.0.2.44:7600' row 4 'Change an address' 1
await 60 has_members 1 4
renew 1 4
soon_exits "after the renewal, clients verify the new address" 0 '^hello, cloud$' \
    on_network curl -fsS --cacert "$TMP/authority.pem" -u 'app:app password' https://192.0.2.44:8080/kv/greeting

must type_in 1 'sudo gureum invite n4'
exits "a member's invitation is withdrawn" 0 'withdrew the invitation of n4.*nodes that have the change:( n[1-4]){4}' row 1 'Withdraw an' 1
exits "clean keeps a member's data" 1 'n4 is still a member' row 4 'Delete a' 1
must as_root 4 'cp -a /etc/gureum/keys/n4 old-keys'
exits "a machine leaves" 0 'n4 has left the cluster' row 4 'Take a machine' 1
lacks "and keeps neither files nor units" '' \
    as_root 4 'find /etc/gureum /var/lib/{private/,}gureum -mindepth 1; pgrep "kvd|kvgate"; find /etc/systemd -name "gureum*"'
must row 1 'Revoke a' 1
for i in 1 2 3; do
    soon_exits "n$i refuses a revoked machine" 7 revoked as_root 4 "kvcli --tls-dir old-keys -n kv$i:7600 --via kv$i:7600 put stolen 1"
done
must row 1 'Add a machine' 1
send 1 n4 4
exits "a machine is invited a second time" 0 'the cluster has 4 members' row 4 'Add a machine' 2

# ---- losses ----

await 60 has_members 1 4
must as_root 3 'systemctl stop gureum@n3 && rm -r /var/lib/private/gureum/n3'
reboot_system 3
soon_exits "status names a lost disk" 0 'The data of n3 is not in.*kvcli node remove n3' type_in 3 'sudo gureum status'
soon_exits "its member is removed" 0 'done' row 3 'Replace a lost disk' 1
exits "and the machine joins again" 0 'n3 is running' row 3 'Replace a lost disk' 2
soon "the cluster is whole" 90 has_members 1 4

as_root 3 'tar -C /etc/gureum/keys -c n3' >"$TMP/lost-keys.tar"
discard_system 3
must row 1 'Replace a lost machine' 1
soon_exits "a lost machine is removed" 0 'done' row 1 'Replace a lost machine' 2
fresh_systems 3
must row 1 'Replace a lost machine' 3
send 1 n3 3
exits "its successor joins" 0 'the cluster has 4 members' row 3 'Replace a lost machine' 4
must as_root 4 'tar -x' <"$TMP/lost-keys.tar"
for i in 1 2 3 4; do
    soon_exits "the lost key cannot write at n$i" 7 revoked as_root 4 "kvcli --tls-dir n3 -n kv$i:7600 --via kv$i:7600 put stolen 1"
done

await 90 has_members 1 4
as_root 1 'tar -C /etc/gureum -c keys/n1' >"$TMP/lost-keys.tar"
discard_system 1
must as_root 2 'tar -C /etc/gureum -x' <"$TMP/authority.tar"
must row 2 'Replace a lost machine' 1 s/n3/n1/
soon_exits "the first machine is removed" 0 'done' row 2 'Replace a lost machine' 2 s/n3/n1/
fresh_systems 1
must row 2 'Replace a lost machine' 3 s/3/1/g
send 2 n1 1
exits "and replaced with the backup of the authority" 0 'the cluster has 4 members' row 1 'Replace a lost machine' 4 s/n3/n1/

must as_root 4 'tar -x' <"$TMP/lost-keys.tar"
soon_exits "the backup has revoked a certificate that is newer than itself" 7 revoked as_root 4 'kvcli --tls-dir keys/n1 -n kv3:7600 --via kv3:7600 put stolen 1'
soon "the cluster is healthy in the end" 90 has_members 1 4
nothing_is_lost 1
exits "clean --force deletes a member" 0 deleted row 4 'Delete a' 1 's/$/ --force/'
all_rows_were_typed

# ---- a rebuild ----

must kv 2 backup monday
as_root 2 'tar -c -C /etc/gureum authority -C ~operator monday' >"$TMP/saved.tar"
discard_system 1 2 3
fresh_systems 1
must as_user 1 'tar -x' <"$TMP/saved.tar"
exits "host accepts the saved authority" 0 'n1 is running' type_in 1 "$(block_with "$TOP/docs/operating/recovery.md" 'gureum host --service')"
must type_in 1 "$(block_with "$TOP/docs/operating/recovery.md" 'kvcli restore')"
exits "an old client file reads the restored data" 0 '^paid$' as_user 4 "KV_CLIENT_FILE=shop2.client kvcli --timeout $DEADLINE_MS get shop/42"
done_testing
