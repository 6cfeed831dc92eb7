#!/usr/bin/env bash
# The commands of deploy.md without a service, on machines in network namespaces, and the life of an invitation: reuse, damage,
# renewal, grants and revocation. With KV_LONG=1, machines also replace a revoked member, leave, and move to systemd by hand.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets job and out
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"
NETWORKS=4
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

# The command is laid out as `make install` leaves it, without the source tree.
mkdir -p "$TMP/typed" "$TMP/share/scripts"
cp -r "$TOP"/scripts/{cluster,cluster.sh,keys.sh} "$TMP/share/scripts/"
ln -s "$KV_BIN" "$TMP/share/bin"
GUREUM=$TMP/typed/gureum
ln -s "$TMP/share/scripts/cluster.sh" "$GUREUM"
# shellcheck disable=SC2016 # The generated scripts expand the variables.
printf '#!/bin/sh\ncp -p "$1" "$DIR/n$(echo "$2" | tr -cd 0-9)/"\n' >"$TMP/typed/scp"
printf '#!/bin/sh\nexec "$@"\n' >"$TMP/typed/sudo"
chmod +x "$TMP"/typed/{scp,sudo}

# typed I TEXT: runs the block of deploy.md that contains the text, as its section "Without a service" says.
typed() {
    local block
    block=$(block_with "$TOP/docs/operating/deploy.md" "$2" | sed 's/ --service//; s|/etc/gureum/password|.cluster/password|; s|/etc/gureum|.cluster/etc|')
    [ -n "$block" ] && on "$1" env -u KV_BIN PATH="$TMP/typed:$PATH" bash -ec "unset -f gureum; $block"
}
home() { echo "$DIR/n$1/.cluster"; }
serial() { openssl x509 -noout -serial; }
revoked() { openssl crl -noout -text | grep 'Serial Number' | sort; }
served() { on 0 openssl s_client -connect "kv$1:$2" </dev/null 2>/dev/null | serial; } # I PORT
serves() { [ "$(served "$1" "$2")" = "$(serial <"$DIR/n1/.cluster/authority/$3/cert.pem")" ]; } # I PORT NAME
https() { on 0 curl -sS --cacert "$(home 1)/authority/authority.pem" "$@"; }

# ---- the manual ----

exits "host and invite say what to back up, and what an invitation grants" 0 'gureum up --service.*Back up .cluster/authority.*read and write all.*change the ring' typed 1 'gureum host'
[ "$FAILED" = 0 ] || exit
equals "an invitation has mode 600" 600 "$(stat -c %a "$DIR/n1/n2.invite")"
equals "it lacks the authority's key" 0 "$(grep -cF "$(sed -n 2p "$(home 1)/authority/authority.key")" "$DIR/n1/n2.invite")"
exits "n2 joins" 0 'n2 is running at kv2:7600; the cluster has 2 members' typed 2 'gureum join --service n2.invite'
{ printf '\xef\xbb\xbf'; sed 's/$/\r/; 3s/^/\n/' "$DIR/n1/n3.invite"; } >"$DIR/n3/n3.invite"
exits "n3 joins with a file that has a BOM, CRLF and an empty line" 0 'the cluster has 3 members' gureum 3 join n3.invite
[ "$FAILED" = 0 ] || exit
exits "status, env and kvcli work on a machine that has joined" 0 'this machine is n3, with TLS.*n1 +kv1:7600.*hello, cloud$' typed 3 'gureum status'
soon_exits "HTTP and Redis clients verify the gateways, and log in" 0 '^hello, cloudhello, cloud' typed 1 'curl --cacert'
mkdir "$TMP/share/src" && cp -r "$TOP/src/python" "$TMP/share/src/"
through_each='import gureum, os
for url in os.environ["KV_GATEWAYS"].split(","):
    os.environ["KV_GATEWAYS"] = url
    print(url, gureum.connect().get("greeting").text)'
soon_exits "env lets Python use every gateway" 0 'kv2:8080 hello, cloud.*kv3:8080 hello, cloud' in_shell 1 python3 -c "$through_each"
soon_exits "also on a machine that has joined" 0 'kv3:8080 hello, cloud' in_shell 2 python3 -c "$through_each"
exits "env exports one identity, and defines no function" 0 "^KV_CLIENT_FILE=$(home 2)/admin.client.KV_CLUSTER=[^=]*KV_GATEWAYS=[^=]*KV_NODES=[^=]*$" \
    on 2 env -i KV_KEYS=a KV_TLS_DIR=b KV_USER=c KV_PASSWORD=d bash -c 'eval "$("$1" env)" && declare -F && env | grep ^KV_ | sort' - "$GUREUM"
equals "only its owner can read the client file" 600 "$(stat -c %a "$(home 2)/admin.client")"
key_lines=$(awk '/BEGIN.*PRIVATE/ { getline; getline; print }' "$(home 2)"/{admin.client,etc/keys/*/key.pem})
lacks "no private key of n2 is on the first machine" '' grep -rlF -e "${key_lines:?}" "$DIR/n1/"{*.invite,.cluster/authority}
lacks "no machine has users in a file" '' grep -R --include=users . "$DIR"/n[123]/.cluster/etc/keys
equals "a gateway refuses a client without a password" 401 "$(https -o /dev/null -w '%{http_code}' https://kv2:8080/kv/greeting)"
exits "a node refuses a client without a certificate" 6 not_permitted on 0 kvcli -n kv2:7600 get greeting

# ---- a file that is used again, or is not what it should be ----

processes=$(cat "$(home 2)"/*.pid)
exits "on its own machine, the same file changes nothing" 0 'already uses n2.invite, so there is nothing to renew' gureum 2 join n2.invite
give n2 4
exits "on another machine it is refused" 1 'n2.invite was used or revoked' gureum 4 join n2.invite
give n3 2
exits "a member refuses another member's file" 1 'already n2 of the cluster.*use n2.invite$' gureum 2 join n3.invite
must gureum 3 down
must gureum 1 invite n3
exits "status names a member that lacks the access list" 0 'not confirmed the latest users and revocations: n3' gureum 1 status
give n3 4
exits "a file does not replace a member that is down" 1 'the name n3 is taken' gureum 4 join n3.invite --address kv4
give n3 3
exits "that refusal has not used the file up" 0 'installed the new certificates of n3.*n3 is running' gureum 3 join n3.invite

must gureum 1 invite n4=kv4
# refuses TEXT PATTERN SED
refuses() {
    sed "$3" "$DIR/n1/n4.invite" >"$DIR/n4/bad.invite"
    exits "$1" 1 "$2" gureum 4 join bad.invite
}
refuses "a truncated file is refused" 'last line \[end\] is missing' '30,$d'
refuses "another kind of file is refused" 'is not an invitation' '3,$d'
refuses "a newer format is refused" 'newer release' 's/^format = 2/format = 3/'
refuses "a setting is data" 'no valid host' '/^#/d; s/^host = .*/host = $(touch ran)/'
refuses "UTF-16 is named" 'save it as UTF-8' 's/./&\x00/g'
refuses "and so is a no-break space" 'line 3 has .* no-break space' '/^[a-z]* = / s/ /\xc2\xa0/g'
refuses "a file cannot choose a path" 'line [0-9]+ is not understood' 's|^\[key.pem\]|[../ran]|'
refuses "the name must be the certificate's" 'not issued to n5' 's/^name = n4/name = n5/'
refuses "a file for another machine is refused" 'written for kv3, but kv3 \(10.213.1.3\) is not an address of this machine' '/^#/d; s/^host = kv4/host = kv3/'
refuses "a changed setting is refused" 'does not match its checksum' 's/^ports = 7600/ports = 7601/'
refuses "two invitations in one file are refused" 'a second invitation' "\$r $DIR/n1/n2.invite"
refuses "so is a file without its line breaks" 'line breaks were removed' '/^format/ { N; s/\n/ /; }'
refuses "the source text of a mail is refused" 'quoted-printable' 's/=/=3D/g'
lacks "the refusals have left nothing behind" '' find "$DIR/n4" -name .cluster -o -name ran
exits "invite checks all its arguments first" 2 "'kv6:7600' is not a host name" gureum 1 invite n5=kv5 n6=kv6:7600
check "and then writes no file" test ! -e "$DIR/n1/n5.invite"
exits "a client cannot take a machine's name" 1 '^gureum: the name n2 belongs to the machine n2' gureum 1 grant n2 --role read
exits "revoke spares this machine" 1 'n1 is this machine' gureum 1 revoke n1
exits "only the machine with the authority invites" 1 'does not have the certificate authority' gureum 2 invite n5=kv5

# ---- renewal ----

cp -a "$(home 1)/authority" "$TMP/first-backup"
cp -p "$DIR/n2/n2.invite" "$DIR/n2/old.invite"
cp "$(home 2)/admin.client" "$TMP/admin.client"
echo 'log_slow = 200' >>"$(home 2)/etc/n2.conf"
sed -i 's/^nodes = .*/nodes = "127.0.0.1:7600,kv3:7600"/; s/^host = .*/host = "kv2,lb.example.org"/' "$(home 2)/etc/n2-gate.conf"
cp "$(home 2)/etc/n2-gate.conf" "$TMP/gate.conf"
exits "a user is added with one command" 0 'gateways that have the change:( n[123]-gate){3}' gureum 1 certs user app --role write <<<'app password'
exits "and can log in at once" 0 '^hello, cloud$' https -u 'app:app password' https://kv2:8080/kv/greeting
exits "a member is invited again, with further names" 0 'n2 is a member, so joining with this file renews' gureum 1 invite n2=kv2,lb.example.org,10.213.1.2
give n2 2
exits "join installs the new certificates" 0 'installed the new certificates of n2' gureum 2 join n2.invite
soon "the node presents the new certificate" 10 serves 2 7600 n2
soon "so does the gateway" 10 serves 2 8080 n2-gate
check "the operator's client file stays" cmp "$TMP/admin.client" "$(home 2)/admin.client"
check "the certificate lasts nine years or more" openssl x509 -in "$(home 2)/etc/keys/n2/cert.pem" -noout -checkend $((9 * 365 * 86400))
equals "nothing was restarted" "$processes" "$(cat "$(home 2)"/*.pid)"
check "the operator's setting is kept" grep -qx 'log_slow = 200' "$(home 2)/etc/n2.conf"
check "so are values that the operator has changed" cmp "$TMP/gate.conf" "$(home 2)/etc/n2-gate.conf"
exits "the old file does not undo the renewal" 1 'was used or revoked' gureum 2 join old.invite
equals "everyone can read the authority's certificate" '644 644' "$(stat -c %a "$(home 2)/etc/authority.pem" "$(home 1)/authority/authority.pem" | xargs)"

rm -r "$(home 1)/etc/keys/n1"
check "the first machine can invite itself after such a loss" gureum 1 invite n1
exits "and gets its certificates back" 0 'installed the new certificates of n1' gureum 1 join n1.invite

if [ -n "${KV_LONG:-}" ]; then
    must gureum 1 invite n3=kv3,lb.example.org
    must gureum 3 join "$DIR/n1/n3.invite"
    check "a running gateway gets a further name" https -f --connect-to ::kv3: https://lb.example.org:8080/healthz
fi
SUDO_UID=65534 SUDO_GID=65534 must gureum 1 invite n2 --days 700
equals "an invitation that is made under sudo belongs to the caller" '65534 600' "$(stat -c '%u %a' "$DIR/n1/n2.invite")"
(umask 077 && { echo Hello,; fold -s -w 40 | sed 's/^/  > /'; printf -- '-- \nSchöne Grüße\n'; } <"$DIR/n1/n2.invite" >"$DIR/n2/mail.invite")
rm -r "$(home 2)"/{etc/keys/n2,admin.client}
exits "a file that was quoted and wrapped in a mail restores lost credentials" 0 'wrote your client file.*installed the new certificates of n2' gureum 2 join mail.invite
soon "the gateway presents the new certificate" 10 serves 2 8080 n2-gate
for name in lb.example.org 10.213.1.2; do
    check "the renewal has kept the name $name" https --connect-to ::kv2: "https://$name:8080/healthz"
done
exits "--days limits the certificate" 1 'will expire' openssl x509 -in "$(home 2)/etc/keys/n2/cert.pem" -noout -checkend $((701 * 86400))
exits "the lost client file is revoked" 7 revoked on 0 kvcli --tls-dir "$(install -m 600 "$TMP/admin.client" "$TMP/lost" && echo "$TMP/lost")" -n kv1:7600 get greeting

# ---- revocation ----

must gureum 1 invite n3=kv9
must gureum 1 grant reader --role read
lacks "an unused invitation changes no gateway's address" '^gateways.*kv9' cat "$DIR/n1/reader.client"
exits "list shows the machines, the invitations, the clients and the users" 0 'n3-gate .*reader .*n3.invite +an unused invitation.*app +password:write' gureum 1 certs list
exits "a mistyped invitation is not taken for a machine" 1 'n9 has no unused invitation' gureum 1 revoke n9.invite --force
exits "a member's invitation is withdrawn" 0 'withdrew the invitation of n3.*nodes that have the change:( n[123]){3}' gureum 1 revoke n3.invite
exits "and the member is not affected" 0 '^hello, cloud$' cli 3 --via kv3:7600 get greeting
exits "a used invitation cannot be withdrawn" 1 'n2 has no unused invitation.*revoke n2' gureum 1 revoke n2.invite
give n4 4
exits "an unused invitation is revoked" 0 'revoked the certificates of n4' gureum 1 revoke n4
exits "and is then refused" 1 'was used or revoked' gureum 4 join n4.invite
must gureum 1 grant shop --role write --prefix shop/
shop() { on 0 env KV_CLIENT_FILE="$DIR/n1/shop.client" kvcli --timeout "$DEADLINE_MS" --via "kv$1:7600" put shop/1 paid; }
check "a client file writes" shop 2
must gureum 1 invite n4=kv4
give n4 4
exits "one command revokes a client file and a user" 0 'nodes that have the change:( n[123]){3}' gureum 1 revoke shop app
exits "the client can no longer write" 7 revoked shop 2
exits "a second revocation says so" 0 'shop was revoked already' gureum 1 revoke shop
exits "a new invitation works" 0 'the cluster has 4 members' gureum 4 join n4.invite
exits "the late join does not revive the client file" 7 revoked shop 4
equals "nor the user" 401 "$(https -o /dev/null -w '%{http_code}' -u 'app:app password' https://kv4:8080/kv/greeting)"

# The backup is older than all certificates that n2 uses.
cp -a "$TMP/first-backup" "$(home 4)/authority"
exits "an old backup of the authority revokes on another member" 0 'revoked the certificates of n2.*kvcli node remove n2' gureum 4 revoke n2
for name in n2 n2-gate; do
    exits "its list has the later certificate of $name" 2 'error 23 ' \
        openssl verify -crl_check -CAfile "$(home 4)/etc/authority.pem" -CRLfile "$(home 4)/etc/crl.pem" "$(home 2)/etc/keys/$name/cert.pem"
done
check "but not that of another machine" \
    openssl verify -crl_check -CAfile "$(home 4)/etc/authority.pem" -CRLfile "$(home 4)/etc/crl.pem" "$(home 4)/etc/keys/n4/cert.pem"
rm -r "$(home 4)/authority"

soon_exits "a revoked member counts as dead" 0 'n2 dead' members 3
exits "and cannot read" 7 revoked on 2 kvcli --tls-dir .cluster/etc/keys/n2 -n kv3:7600 --via kv3:7600 get greeting
soon_exits "up on that machine names the cause" 1 'certificates of n2 are revoked' gureum 2 up
EXPECTED_ERRORS='/n2/'
[ -n "${KV_LONG:-}" ] || { stop_machines; done_testing; }

must gureum 1 invite n2=kv2
give n2 2
exits "a revoked machine is renewed, and gets a new client file" 0 'wrote your client file' gureum 2 join n2.invite
soon_exits "with which its operator reads" 0 '^hello, cloud$' cli 2 get greeting
must gureum 1 revoke n2

must gureum 2 clean --force
must gureum 1 certs user app --role write <<<'app password'
must gureum 1 invite n2=kv2
give n2 2
soon_exits "the revoked member is removed" 0 'done' cli 1 node remove n2
must gureum 1 down
exits "a join needs the first machine" 1 "certificate authority has not answered.*'gureum up' there" gureum 2 join n2.invite --timeout 3
must gureum 1 up
must gureum 1 invite n2
give n2 2
firewall 2 'tcp dport 7600 drop'
exits "a join behind a firewall is withdrawn" 1 'join was withdrawn|undone the join' gureum 2 join n2.invite --timeout 10
firewall 2
exits "the same file then works, under the name that is free again" 0 'the cluster has 4 members' gureum 2 join n2.invite

# ---- expiry ----

expired "$(home 1)/authority" ../../../n3/.cluster/etc/keys/n3
must gureum 3 down
await 10 exits_so 0 'have expired' gureum 3 status
exits "up names an expired certificate" 1 'certificates of n3 have expired.*invite n3' gureum 3 up
must gureum 1 invite n3
give n3 3
exits "a renewal also helps after the expiry" 0 'installed the new certificates of n3.*n3 is running' gureum 3 join n3.invite
await 30 all_see 4 1 2 3 4

# The reason of each attempt has the current time.
mkdir "$TMP/ticking"
ln -s "$KV_BIN"/{kvd,kvgate,kvcerts} "$TMP/ticking"
printf '#!/bin/sh\necho "kvcli: the certificate has expired; it is now $(date +%%T)" >&2\nexit 7\n' | install /dev/stdin "$TMP/ticking/kvcli"
exits "up keeps its timeout although the reason has a new time" 1 'no progress for 4 s' on 3 timeout 30 "$GUREUM" up --timeout 4 --bin "$TMP/ticking"
must gureum 3 up --bin "$KV_BIN"

# ---- leaving ----

exits "clean keeps a member's data" 1 'n2 is still a member' gureum 2 clean
exits "a machine leaves" 0 'n2 has left the cluster' gureum 2 leave
check "and keeps no file" test ! -e "$(home 2)"
exits "leave does not go below the replication factor" 1 'only 2 members would remain for 3 replicas' gureum 3 leave

# ---- systemd ----

# start_unit UNIT NAME: starts on machine 4 what the real unit describes, with the files below $root.
start_unit() {
    local unit=$TOP/scripts/packaging/$1@.service credentials=$root/run/$2 id path
    mkdir -p "$credentials"
    while IFS=: read -r id path; do install -m 400 "$root${path//%i/$2}" "$credentials/$id" || return; done < <(sed -n 's/^LoadCredential=//p' "$unit")
    on 4 setsid -f env -i CONFIGURATION_DIRECTORY="$root/etc/gureum" CREDENTIALS_DIRECTORY="$credentials" \
        STATE_DIRECTORY="$root/var/lib/private/gureum/$2" KV_TLS_CRL="$root$(sed -n 's/^Environment=KV_TLS_CRL=//p' "$unit")" \
        bash -c "exec $(sed -n "s|%i|$2|g; s|^ExecStart=@BINDIR@|$KV_BIN|p" "$unit")" >>"$DIR/n4/log" 2>&1
}
root=$TMP/root
must gureum 4 down
must mkdir -p "$root"/{etc,var/lib/private/gureum}
must cp -a "$(home 4)/etc" "$root/etc/gureum"
must mv "$(home 4)/data" "$root/var/lib/private/gureum/n4"
exits "up does not start a node without its data" 1 'If systemd has the data' gureum 4 up
check "the node's unit starts" start_unit gureum n4
soon_exits "status does not claim that a gateway runs" 0 'systemd runs the node: gureum@n4.gateway: not running' gureum 4 status
check "the gateway's unit starts" start_unit gureum-gate n4-gate
soon "the service is the same member" 20 all_see 3 1 4
soon_exits "its gateway serves the data" 0 '^hello, cloud$' https -u 'app:app password' https://kv4:8080/kv/greeting
exits "status knows of the services" 0 'systemd runs the node and the gateway.*seen by n4' gureum 4 status
exits "down names the right command" 1 'systemctl stop gureum@n4 gureum-gate@n4-gate' gureum 4 down
expired "$(home 1)/authority" ../../../n4/.cluster/etc/keys/n4
exits "an expired service is not called lost" 0 'next: The certificates of n4 have expired' gureum 4 status
must gureum 1 invite n4
give n4 4
exits "its renewal names the conversion" 0 'installed the new certificates.*gureum up --service' gureum 4 join n4.invite
check "the other machines stop" at_once 1:down 3:down
done_testing
