# shellcheck shell=bash
# Keeps the output of a slow tool outside the checkout, under a hash of all that decides it. Sourced.
#
# The cache is the directory $KV_OUTPUT_CACHE, and an empty value turns it off. Each entry is an archive with a checksum, and
# every error counts as a miss, so a damaged cache only causes the tool to run again.

OUTPUT_CACHE=${KV_OUTPUT_CACHE-${XDG_CACHE_HOME:-${HOME:-}/.cache}/gureum/outputs}
OUTPUT_CACHE_DAYS=30 # An entry is deleted if it has not been used for so long.

# Prints the key for the description of the tool, its flags and its input on standard input.
output_key() { sha256sum | cut -d' ' -f1; }

# restore_output KEY PATH: creates the file or directory PATH, or fails and changes nothing.
restore_output() {
    local entry=$OUTPUT_CACHE/$1.tar.gz scratch status=0
    [[ -n $OUTPUT_CACHE && -f $entry ]] && scratch=$(mktemp -d "$2.XXXXXX") || return 1
    tar -xzf "$entry" --no-same-owner -C "$scratch" && mv -T "$scratch/${2##*/}" "$2" || status=1
    rm -rf "$scratch"
    touch -c "$entry" || true
    return $status
} 2>/dev/null

# store_output KEY PATH: never fails.
store_output() {
    local entry=$OUTPUT_CACHE/$1.tar.gz scratch
    [ -n "$OUTPUT_CACHE" ] && mkdir -p "$OUTPUT_CACHE" && scratch=$(mktemp "$entry.XXXXXX") || return 0
    tar -cf "$scratch" -I 'gzip -1' -C "$(dirname "$2")" "${2##*/}" && mv -T "$scratch" "$entry" || rm -f "$scratch" || true
    find "$OUTPUT_CACHE" -maxdepth 1 -regextype posix-extended -regex '.*/[0-9a-f]{64}\.tar\.gz[^/]*' -mtime +$OUTPUT_CACHE_DAYS -delete || true
} 2>/dev/null
