#!/usr/bin/env bash
# A gateway writes a reply before its event loop sleeps again.
#
# A reply that waited for the next timer would take up to 20 ms, so one client could never get 50 replies within 200 ms. A slow
# machine only makes the test wait longer for such a burst.
# shellcheck disable=SC2317 # functions are called by name
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up reply --nodes 1
must kvcli put key value

is_burst() {
    local began
    began=$(now_ms)
    [ "$("$@" | grep -o value | wc -l)" -eq 50 ] && [ $(($(now_ms) - began)) -lt 200 ]
}
soon "a Redis client's replies wait for no timer" 30 is_burst redis-cli -p "$(redis_port 1)" -r 50 get key
soon "nor do those of an HTTP client" 30 is_burst curl -s "localhost:$(http_port 1)/kv/key#[1-50]"
done_testing
