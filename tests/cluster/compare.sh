# shellcheck shell=bash
# All keys of $TMP/keys.tsv are read again and again while nodes come back. Sourced after lib.sh.

# many_keys COUNT: so many words, and with KV_LONG 150,000 keys.
many_keys() {
    need_words
    words_tsv | head -n "$1" >"$TMP/keys.tsv"
    [ -z "${KV_LONG:-}" ] || seq $((150000 - $1)) | sed 's|.*|key/&\t&|' >>"$TMP/keys.tsv"
    KEYS=$(lines_of "$TMP/keys.tsv")
}

# comparing KVCLI...: reads all keys, until the file `over` is there; what each round says is in `rounds`.
comparing() {
    until [ -e "$TMP/over" ]; do "$@" check "$TMP/keys.tsv" 2>&1 | tail -n 1 >>"$TMP/rounds"; done
}

# compare WHAT: some rounds more, and they end.
compare() {
    more 3 "$TMP/rounds"
    touch "$TMP/over"
    # shellcheck disable=SC2154 # of start_job
    wait "$job"
    lacks "$1: all keys are there in each of $(lines_of "$TMP/rounds") rounds" -v "^$KEYS equal, 0 different or failed, 0 missing" cat "$TMP/rounds"
    rm "$TMP/over" "$TMP/rounds"
}
