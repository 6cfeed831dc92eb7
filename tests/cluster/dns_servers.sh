# shellcheck shell=bash
# Finds BIND and Knot DNS for the tests that run them as secondaries. Sourced after lib.sh.

# dns_server PROGRAM: prints the path of named or knotd.
dns_server() { PATH=$TOP/build/dns-servers/run:$PATH:/usr/sbin command -v "$1"; }

# need_dns_servers PROGRAM...: ends the test as skipped if a program is missing.
need_dns_servers() {
    local program
    for program; do
        dns_server "$program" >/dev/null && continue
        skip "a secondary that runs $program" "scripts/deps.sh --dns-servers provides it"
        done_testing
    done
}
