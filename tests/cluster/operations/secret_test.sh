#!/usr/bin/env bash
# `gureum secret`: what the secret holds, what a second run keeps, and that a node and a gateway work with its files.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets out and err
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"

CA=$TMP/.gureum/shop
secret() { HOME=$TMP gureum secret "$@"; }
names() { sed -n 's/^  \([^ ]*\): ".*"$/\1/p' | grep -vx namespace | xargs; }

# Replaces the files in $TMP/tls, as the kubelet does.
mount_secret() {
    local name content files
    files=$(mktemp -d "$TMP/tls.XXXXXX")
    secret --namespace shop 2>/dev/null | sed '1,/^data:/d; s/[:"]//g' | while read -r name content; do
        base64 -d <<<"$content" | install -m 600 /dev/stdin "$files/$name"
    done
    ln -sfn "$files" "$TMP/tls"
}

for entry in '=--namespace is missing' '--namespace=needs a value' '--namespace --pods 7=needs a value' '--namespace Shop=lower-case' \
    '--namespace ../x=lower-case' '--namespace a --pods 4=from 5 to 99' '--namespace a --pods 100=from 5 to 99' 'shop=unknown argument'; do
    # shellcheck disable=SC2086 # The words are separate arguments.
    exits "secret ${entry%=*} is refused" 2 "${entry#*=}" secret ${entry%=*}
done
check "and creates nothing" test ! -e "$TMP/.gureum"

exits "the first run names the authority and the password" 0 "authority in $CA; back it up.*$CA/password" secret --namespace shop
first=$out
equals "the secret has five nodes, the gateway and the users" "authority.pem crl.pem users cert.pem key.pem $(echo gureum-{0..4}.pem)" "$(names <<<"$first")"
equals "only the owner can enter the directory" 700 "$(stat -c %a "$CA")"
run secret --namespace shop
equals "a second run prints the same, and nothing else" "$first" "$out$err"
run secret --namespace=shop --pods=7
equals "more pods change no other entry" "$first" "$(grep -v 'gureum-[56]' <<<"$out")"
matches "a later run keeps them" 'gureum-6.pem$' "$(secret --namespace shop --pods 5 | names)"
exits "another namespace needs another directory" 1 'belongs to the namespace shop' secret --namespace other --dir "$CA"
exits "a directory with other files is refused" 1 'no authority.key' secret --namespace shop --dir "$TMP/path"
for file in users authority.key; do
    mv "$CA/$file" "$TMP/away"
    exits "a lost $file is not replaced" 1 'restore' secret --namespace shop
    equals "and kubectl gets no secret" '' "$out"
    mv "$TMP/away" "$CA/$file"
done

mount_secret
lacks "the secret has neither the authority's key nor the password" '' grep -lF -e "$(sed -n 2p "$CA/authority.key")" -e "$(<"$CA/password")" "$TMP"/tls/*

free_range 28000 all_free 1 2 || die "two ports are free"
NODE=127.0.0.1:$((BASE + 1)) PORT=$((BASE + 2))
start_job kvd --name gureum-0 --data "$TMP/data" --listen "$NODE" --initial "gureum-0=$NODE" --replicas 1 --tls-dir "$TMP/tls/gureum-0.pem" 2>"$TMP/node.log"
start_job kvgate --http $PORT --nodes "$NODE" --tls-dir "$TMP/tls" --require-crl --users "$TMP/tls/users" 2>"$TMP/gate.log"
https() { curl -fsS --cacert "$CA/authority.pem" --connect-to "::127.0.0.1:" -H 'Host: localhost' "${@:2}" "https://$1:$PORT/kv/a"; }
soon "admin writes through the service" 30 https gureum-gateway -u "admin:$(<"$CA/password")" -X PUT -d 1
for host in gureum-gateway.shop{,.svc,.svc.cluster.local} gureum-6.gureum.shop.svc{,.cluster.local}; do
    exits "a client verifies $host" 0 '^1$' https "$host" -u "admin:$(<"$CA/password")"
done
exits "a client without a password is refused" 22 401 https gureum-gateway

must gureum certs user app --role read --dir "$CA" <<<sesame
must gureum certs client job --role read --dir "$CA"
cp -a "$CA/job" "$TMP/job"
mount_secret
soon_exits "a new user works without a restart" 0 '^1$' https gureum-gateway -u app:sesame
exits "so does a client's certificate" 0 '^1$' kvcli --nodes "$NODE" --tls-dir "$TMP/job" get a
must gureum certs user app --remove --dir "$CA"
must gureum certs revoke job gureum-4 --dir "$CA"
mount_secret
soon_exits "a removed user is refused" 22 401 https gureum-gateway -u app:sesame
soon_exits "so is a revoked certificate" 7 revoked kvcli --nodes "$NODE" --tls-dir "$TMP/job" get a
exits "a revoked pod has a new certificate" 0 '^1$' kvcli --nodes "$NODE" --tls-dir "$TMP/tls/gureum-4.pem" get a
done_testing
