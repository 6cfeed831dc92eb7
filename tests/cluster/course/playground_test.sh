#!/usr/bin/env bash
# The simulator in a real browser: the page, and the equality of its traces with those of the native build.
# KV_LONG=1 compares 100 seeds and every scenario instead of 6 seeds. KV_PICTURES=DIR saves screenshots.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

build=${KV_BIN%/*}
browser=$(command -v chromium || command -v chromium-browser)
if [ -z "$browser" ] || [ ! -e "$build/node/node_modules/axe-core" ]; then
    skip "the playground" "no chromium, or no axe-core; scripts/deps.sh --web installs them"
    done_testing
fi
if [ ! -d "$TOP/build/sources/protobuf-c" ] || ! clang-22 --target=wasm32-wasi -x c -o "$TMP/probe.wasm" - <<<'int main(void) {}' 2>/dev/null; then
    skip "the playground" "no WebAssembly toolchain, or no library sources; scripts/deps.sh --playground installs them"
    done_testing
fi
exits "sources that are unpacked are not downloaded again" 0 '^$' "$TOP/scripts/source-packages.sh" "$TOP/build/sources" lz4 protobuf-c
mkdir "$TMP/no-toolchain"
ln -s /bin/false "$TMP/no-toolchain/clang-22"
exits "without root, a missing toolchain is refused with the cause" 1 'cannot be installed without root' \
    env PATH="$TMP/no-toolchain:$PATH" "$TOP/scripts/deps.sh" --user --playground
must flock "$build/playground.lock" env -u MAKEFLAGS -u MAKELEVEL make -s -j2 -C "$TOP" BUILD="${build#"$TOP"/}" playground-files
cp "$TOP"/tests/gate/{browser,playground}.mjs "$TOP/docs/course/fifteen-weeks.md" "$TMP/"
ln -s "$build/node/node_modules" "$TMP/node_modules"
in_browser() { tap node "$TMP/playground.mjs" "$browser" "$@"; }

# native TOPOLOGY KVSIM_OPTION...
native() {
    kvsim --json --nodes 0 --topology "$@" 2>/dev/null |
        sed -n "s/^{\"seed\":\([0-9]*\),\"scenario\":\"\([a-z0-9_]*\)\".*\"trace\":\"\([0-9a-f]*\)\".*/\1 $1 \3 \2/p"
}
seeds=6
[ -z "${KV_LONG:-}" ] || seeds=100
{
    native ring --seeds $((seeds - 2))
    native central --seed $((seeds - 1))
    native directory --seed $seeds
} >"$TMP/native"
equals "the native build ran every seed" $seeds "$(wc -l <"$TMP/native")"
[ -z "${KV_LONG:-}" ] || native ring --scenario all >>"$TMP/native"
for case in beginner page; do in_browser "$build/playground" "$case" "${KV_PICTURES:-}"; done

up playground --nodes 1
gateway=http://localhost:$(http_port 1)
in_browser "$gateway/" gateway
for path in ../release/sources.list %2e%2e%2fnode/package.json ../playground/main.js main.js%00 missing.js .js; do
    equals "the gateway does not serve /playground/$path" 404 "$(curl -s --path-as-is -o /dev/null -w '%{http_code}' "$gateway/playground/$path")"
done
done_testing
