#!/usr/bin/env bash
# The commands of 0.8.0 set up a machine and write invitations of format 1, which must still work. The cluster is then lost twice,
# and `host` rebuilds it from a saved authority: from one of today, and from one of 0.8.0.
# modes: release
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
NETWORKS=3
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

mkdir "$TMP/0.8.0"
git -C "$TOP" archive 1bb7cb22 scripts Makefile 2>/dev/null | tar -x -C "$TMP/0.8.0" 2>/dev/null ||
    { skip "invitations of 0.8.0" "the release '1bb7cb22' is not in this clone's history"; done_testing; }
released() { PATH=$KV_BIN:$PATH on "$1" "$TMP/0.8.0/scripts/cluster.sh" "${@:2}"; }
home() { echo "$DIR/n$1/.cluster"; }
login() { on 0 curl -sS --cacert "$TMP/old-authority/authority.pem" -o /dev/null -w '%{http_code}' -u "$2:word" "https://kv$1:8080/kv/greeting"; } # I USER
answers() { [ "$(login "$2" "$3")" = "$1" ]; } # CODE I USER

# ---- invitations of format 1 ----

must released 1 host --name n1 --address kv1
for user in stays leaves; do must released 1 certs user "$user" --role read --dir .cluster/authority <<<word; done
must released 1 invite n2=kv2 n3=kv3
must released 1 certs user leaves --remove --dir .cluster/authority
must released 1 certs client early --role write --dir .cluster/authority
cp -a "$(home 1)/authority" "$TMP/old-authority"
name=$(sed -n 's/^CLUSTER=//p' "$(home 1)/machine.conf")
check "env gives a machine of 0.8.0 its node's credentials" cli 1 put greeting hello

sed '/^#/d; /^admin:/ s/.$//' "$DIR/n1/n2.invite" >"$DIR/n2/bad.invite"
exits "half a user is refused, also without a checksum" 1 'gateway user admin is incomplete' gureum 2 join bad.invite
(umask 077 && grep -v '^#' "$DIR/n1/n2.invite" | fold -w 40 >"$DIR/n2/old.invite")
exits "a wrapped file of format 1 joins" 0 'the cluster has 2 members.*delete it' gureum 2 join old.invite
soon "without an access list, its users apply" 10 answers 200 2 stays

touch -d '1 hour ago' "$(home 1)/authority/users"
exits "invite warns of an authority with older users" 0 'users are older' gureum 1 invite n2
give n2 2
exits "a renewal gives the operator a client file" 0 'wrote your client file' gureum 2 join n2.invite
check "and empties the users file" test ! -s "$(home 2)/etc/keys/users"
soon "a user who was removed before the first list is then gone" 10 answers 401 2 leaves
check "and the others stay" answers 200 2 stays
exits "the old file does not undo the renewal" 1 'older than the certificates' gureum 2 join old.invite

give n3 3
must gureum 3 join n3.invite
check "in a cluster with an access list, format 1 revives no user" answers 401 3 leaves
check "and the machine has the list's users" answers 200 3 stays

# ---- a rebuild ----

for client in shop gone; do must gureum 1 grant "$client" --role write; done
must gureum 1 revoke gone
as() { on 0 env KV_CLIENT_FILE="$DIR/n1/$1.client" kvcli --timeout "$DEADLINE_MS" "${@:2}"; }
must cli 2 backup "$TMP/monday"
cp -a "$(home 1)/authority" "$TMP/authority"
must gureum 1 grant late --role write
mkdir "$DIR/n3/second" && cp -a "$TMP/authority" "$DIR/n3/second/"
exits "host refuses while the old cluster answers" 1 'still answers at kv' gureum 3 host --dir second --ports 7610,6389,8090
check "and leaves the saved authority as it was" diff -r "$TMP/authority" "$DIR/n3/second/authority"
cp -a "$(home 2)/etc/keys/n2" "$TMP/lost-keys"
must at_once '1:clean --force' '2:clean --force' '3:down'

# rebuild AUTHORITY OPTION...
rebuild() { rm -rf "$(home 1)" && mkdir "$(home 1)" && cp -a "$1" "$(home 1)/authority" && gureum 1 host --name n1 --address kv1,lb.example.org "${@:2}"; }
exits "host keeps a recorded name" 1 "belongs to the cluster $name" rebuild "$TMP/authority" --cluster other
exits "host accepts the saved authority" 0 'revoked the certificates of n2.*n1 is running.*kvcli restore' rebuild "$TMP/authority"
must cli 1 restore "$TMP/monday"
exits "an old client file works unchanged" 0 '^hello$' as shop get greeting
check "so does a password" answers 200 1 stays
exits "a revoked file stays revoked" 7 revoked as gone get greeting
exits "a file that was granted after the backup is revoked" 7 revoked as late get greeting
must rm "$DIR/n1/late.client"
must gureum 1 grant late --role read
check "and can be granted again" as late get greeting
matches "the gateway has had the users before it listened" 'event=access_list .*event=listening' "$(<"$(home 1)/gateway.log")"
exits "an old machine is revoked" 7 revoked on 0 kvcli --tls-dir "$TMP/lost-keys" -n kv1:7600 get greeting
check "host has given the gateway a second name" on 0 curl -fsS --cacert "$TMP/authority/authority.pem" --connect-to ::kv1: https://lb.example.org:8080/healthz
must gureum 1 invite n3=kv3
give n3 3
exits "a survivor is not renewed, because it would revive the old cluster" 1 'before it was rebuilt.*clean --force' gureum 3 join n3.invite
must gureum 3 clean --force
exits "without its data, it joins with the same invitation" 0 'the cluster has 2 members' gureum 3 join n3.invite
must gureum 1 invite n3
give n3 3
exits "and can then be renewed" 0 'installed the new certificates' gureum 3 join n3.invite
must gureum 3 leave --force
must released 1 invite n1
must released 1 join n1.invite
check "for a downgrade, a renewal with 0.8.0 puts the users into a file" grep -q ^shop: "$(home 1)/etc/keys/users"
exits "and the revocations" 2 'error 23 ' openssl verify -crl_check -CAfile "$(home 1)/etc/authority.pem" -CRLfile "$(home 1)/etc/crl.pem" "$DIR/n1/gone.client"
must gureum 1 clean

must rebuild "$TMP/old-authority" --cluster "$name"
check "an authority of 0.8.0 rebuilds the cluster under a given name" on 0 kvcli --tls-dir "$TMP/old-authority/early" -n kv1:7600 put greeting hello
check "with its users" answers 200 1 stays
must gureum 1 clean
check "clean keeps a saved authority" test -e "$(home 1)/authority/authority.key"
done_testing
