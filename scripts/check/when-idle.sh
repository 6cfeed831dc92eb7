#!/usr/bin/env bash
# usage: scripts/check/when-idle.sh COMMAND...
# Runs a command only on processors that would otherwise be idle.
#
# Linux may share the processors by session before it looks at priorities, so the command gets a session with the lowest weight.
# Users other than root can set such a weight only ten times per second.
exec setsid --wait chrt --idle 0 bash -c '
    for _ in 1 2 3; do echo 19 2>/dev/null >/proc/self/autogroup && break; sleep 0.2; done
    exec "$@"' when-idle "$@"
