#!/usr/bin/env bash
# The Python package installs from a wheel and from a git URL, and its page and exercises run as typed.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"

# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

PAGE=$TOP/docs/python.md
equals "the package has the version of the programs" "$(kvcli --version | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | head -n 1)" \
    "$(sed -n 's/^version = "\([^"]*\)".*/\1/p' "$TOP/src/python/pyproject.toml")"

# The copy is a repository even if this tree is none, and keeps the files of the build out of this tree.
mkdir -p "$TMP/clone/src"
cp -r "$TOP/src/python" "$TMP/clone/src/"
cd "$TMP/clone" || die "there is a folder"
must git init -q
must git add .
must git -c user.name=test -c user.email=test@localhost commit -qm 'Add the package'
# The build tools come from Debian's wheels instead of the network. Those work only with Debian's Python.
export PIP_CONFIG_FILE=/dev/null PIP_NO_INDEX=1 PIP_FIND_LINKS=/usr/share/python-wheels PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1

# installs WAY PATTERN: types those lines of the page in a new environment, and then the examples, outside the source tree.
installs() {
    must /usr/bin/python3 -m venv "$TMP/$1"
    check "the package installs from a $1" env -C "$TMP/clone" -u PYTHONPATH PATH="$TMP/$1/bin:$PATH" \
        bash -ec "$(block_with "$PAGE" 'pip install' | grep -E "$2" | sed "s|URL|file://$TMP/clone|")"
    up "$1-cluster" --nodes 3
    use_python
    unset PYTHONPATH
    cd "$TMP" || die "there is a folder"
    check "it is typed" test -f "$TMP/$1"/lib/python*/site-packages/gureum/py.typed
    tap "$TMP/$1/bin/python" "$HERE/typed.py" "$PAGE"
    must cluster down
}
installs wheel 'wheel|whl'
installs repository 'git\+'

exercise() { "$PYTHON" "$HERE/typed.py" "$TOP/docs/course/labs.md" "$1."; }
up exercises --slow
use_python
must kvcli -w 3 put note old
must kvcli fault delay 1000 --from n4
# Whether the first read is stale depends on the machine's speed.
equals "in exercise 8, quorums and a session find the latest write" 'new newer mine' "$(exercise 8 | grep -v ^Written | tail -n +2 | xargs)"
must kvcli fault clear

must kvcli -w 3 put --causal cart2 bread,jam
must kvcli -w 3 set add cart3 bread jam
must cluster partition 1,2/3,4,5
must cluster wait dead 1 2 3 4 5
lacks "exercise 12 raises nothing" -v '^Written\|^1$' exercise 12
must cluster heal
carts() { kvcli get cart2 2>/dev/null | sort && kvcli set members cart3; }
soon_exits "it leaves the carts of the answers" 0 $'^bread,eggs\nbread,jam,milk\nbread\neggs\nmilk$' carts
done_testing
