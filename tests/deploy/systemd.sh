# shellcheck shell=bash
# Runs the package's three units under a real systemd, with TLS. tests/cluster/operations/container_test.sh sources this file once it has
# built the image. The container has no network. systemd needs the two added capabilities to sandbox its services.

on_machine() { pod exec -i -w /srv -e KV_NODES=127.0.0.1:7601 -e KV_TLS_DIR=/srv/keys/admin machine "$@"; }
has_booted() { [[ $(on_machine systemctl is-system-running) =~ running|degraded ]]; }
journal_has() { on_machine journalctl -u "$1" -o cat | grep -E "$2"; }
unit_property() { on_machine systemctl show --value -p "$2" "$1"; }
gateway() { on_machine redis-cli --no-auth-warning --user app --pass secret "$@"; }

boot_machine() {
    mkdir -p "$STORE/systemd"
    cat >"$STORE/systemd/Containerfile" <<'TEXT'
FROM gureum
USER root
RUN apt-get update -q && apt-get install -q -y --no-install-recommends systemd redis-tools bind9-dnsutils
ENTRYPOINT ["/lib/systemd/systemd"]
TEXT
    must pod build "${LIMITS[@]}" --network host -t gureum-systemd "$STORE/systemd"
    pod run -d --name machine "${LIMITS[@]}" --network none --systemd always --cap-add SYS_ADMIN,SYS_PTRACE gureum-systemd >/dev/null &&
        within 30 has_booted
}

configure_machine() {
    on_machine bash -e <<'SCRIPT'
mount --make-shared /run # Credentials need this, and systemd does it only outside a container.
gureum certs init
gureum certs node n1
gureum certs client web --role write localhost
gureum certs client names --role write --prefix dns/
gureum certs client admin --role admin
gureum certs user app --role write <<<secret
(umask 077; echo "key acme { algorithm hmac-sha256; secret \"$(openssl rand -base64 32)\"; };" >keys/names/tsig.keys)
install -d -m 700 /etc/gureum/keys
cp -rp keys/{n1,web,names,users} /etc/gureum/keys
settings() { printf '%s\n' 'tls_dir = ${CREDENTIALS_DIRECTORY}' "${@:2}" >"/etc/gureum/$1.conf"; }
settings n1 'name = n1' 'listen = 127.0.0.1:7601' 'initial = "n1=127.0.0.1:7601"' 'replicas = 1'
settings web 'nodes = 127.0.0.1:7601' 'redis = 6379' 'users = ${CREDENTIALS_DIRECTORY}/users'
settings names 'nodes = 127.0.0.1:7601' 'listen = 127.0.0.1:53' 'update_keys = ${CREDENTIALS_DIRECTORY}/tsig.keys'
SCRIPT
}

signed_update() {
    printf '%s\n' 'server 127.0.0.1' 'zone example.lab' 'add www.example.lab 60 A 127.0.0.7' send |
        on_machine nsupdate -k keys/names/tsig.keys
}

test_new_password() {
    local pid
    pid=$(unit_property gureum-gate@web MainPID)
    must on_machine bash -ec 'cp -p keys/users old-users; gureum certs user new --role read <<<word; cp keys/users /etc/gureum/keys'
    must on_machine systemctl reload gureum-gate@web
    soon_exits "systemd: a reload has applied the new credentials" 0 '^hello$' gateway --user new --pass word get greeting
    must on_machine sh -c 'mkdir "$0" && cat >"$0/stale.conf"' /etc/systemd/system/gureum-gate@.service.d \
        <<<$'[Service]\nLoadCredential=users:/srv/old-users'
    must on_machine sh -c 'echo >>/etc/gureum/keys/users && systemctl daemon-reload'
    exits "systemd: a reload fails if a copy stays out of date" 1 '' on_machine systemctl reload gureum-gate@web
    soon "systemd: the journal names the remedy" 30 eval 'on_machine journalctl | grep "users has changed.*restart gureum-gate@web"'
    equals "systemd: the service has kept running" "$pid" "$(unit_property gureum-gate@web MainPID)"
}

test_systemd() {
    local unit worker units=(gureum@n1 gureum-gate@web gureum-dns@names)
    must configure_machine
    must on_machine systemctl enable --now "${units[@]}"
    within 30 on_machine kvcli dns zone add example.lab || die "systemd: the node serves" "$(on_machine journalctl -n 30)"
    soon_exits "systemd: a Lua script runs in the gateway's sandbox" 0 '^OK$' gateway eval 'return redis.call("set", KEYS[1], "hello")' 1 greeting
    soon "systemd: the DNS server accepts a signed update on port 53" 30 signed_update

    for unit in "${units[@]}"; do
        check "systemd: $unit reloads" on_machine systemctl reload "$unit"
        soon "systemd: $unit has received the signal" 30 journal_has "$unit" event=keys_read
        check "systemd: $unit reports the missing revocation list" journal_has "$unit" event=crl_missing
    done
    test_new_password

    must gateway eval 'return 1' 0
    worker=$(on_machine pgrep -n -x kvgate-lua)
    equals "systemd: without memory, the kernel ends a script worker first, and the unit goes on" '1000 continue' \
        "$(on_machine cat "/proc/$worker/oom_score_adj") $(unit_property gureum-gate@web OOMPolicy)"
    must on_machine systemctl kill -s KILL gureum@n1
    soon_exits "systemd: a killed node is restarted with its data" 0 '^hello$' gateway get greeting
    must on_machine dpkg --remove gureum
    for unit in "${units[@]}"; do
        soon "systemd: removing the package stops $unit cleanly" 30 journal_has "$unit" 'event=stopped status=0'
    done
}

if boot_machine; then test_systemd; else skip "the systemd units" "systemd does not boot in a container here"; fi
pod rm --force --time 0 machine >/dev/null 2>&1
