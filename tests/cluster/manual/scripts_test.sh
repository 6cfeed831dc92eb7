#!/usr/bin/env bash
# The scripts that need no cluster: the build of a program on its first use, and each --help.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
cd "$TOP" || exit

# The tree is small, so that its program builds at once.
tree="$TMP/a tree"
mkdir -p "$tree"/{scripts,build/release}
touch "$tree/scripts/cluster.sh"
ln -s "$tree/scripts/cluster.sh" "$tree/build/release/gureum"
printf 'build/release/kvsim: Makefile\n\trm $@ && cp %s $@\n' "$(type -P grep)" >"$tree/Makefile"
install scripts/cluster/first-use.sh "$tree/build/release/kvsim"
touch -d 2000-01-01 "$tree/build/release/kvsim"
exits "a program is built on its first use, and gets its arguments and input" 0 '^two wordskvsim: building' \
    "$tree/build/release/kvsim" 'two words' <<<'two words'
exits "and is not built again" 1 '^$' "$tree/build/release/kvsim" other <<<'two words'
for script in scripts/{backups,bench,growth-check,contrast,keys,secret,cluster,packaging/install,run-tests,deps}.sh; do
    exits "$script --help" 0 '[Uu]sage: ' "$script" --help
done

done_testing
