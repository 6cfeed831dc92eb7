#!/bin/sh
# usage: scripts/check/ccache.sh COMPILER ARGUMENT...
# Compiles through ccache, which keeps objects outside the checkout under a hash of the sources, the compiler and the flags.
#
# ccache fails if it cannot write its directory or read its configuration. A cache must only save time, so after any failure
# the compiler runs by itself, and its verdict counts.
case " $* " in
*" -c "*)
    # The flags name the packages of `deps.sh --user` by absolute paths, which ccache then makes relative to the checkout.
    [ ! -d .deps ] || export CCACHE_BASEDIR="$PWD"
    # The locale is part of ccache's key, although it changes only the language of warnings.
    if { warnings=$(unset LC_ALL LC_CTYPE LC_MESSAGES && LANG=C.UTF-8 ccache "$@" 2>&1 >&3); } 3>&1; then
        [ -z "$warnings" ] || printf '%s\n' "$warnings" >&2
        exit 0
    fi
    ;;
esac
exec "$@"
