#!/bin/sh
# Stands in for a program, under whose name it is linked into the directory $INTERRUPT at the front of PATH. The first time that
# it gets a command line, it kills its process group instead. A command that is repeated until it succeeds is thereby
# interrupted once before each of its steps.
step=$(echo "${0##*/} $*" | sed 's/\.[0-9][0-9]*\( \|$\)/\1/g') # The names of temporary files end with a pid.
if ! grep -qsxF -e "$step" "$INTERRUPT/steps"; then
    echo "$step" >>"$INTERRUPT/steps"
    kill -s KILL 0
fi
PATH=${PATH#*:} exec "${0##*/}" "$@"
