#!/usr/bin/env bash
# Usage: hack/progress.sh LABEL COMMAND...
# Runs a command that may be silent for minutes, and prints the elapsed time every 30 s.
set -euo pipefail
label=$1
shift
ticks=0

echo "== $label"
while sleep 1 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
  if ((++ticks % 30 == 0)); then
    echo "== $label: running for $SECONDS s"
  fi
done &
trap 'kill $! 2>/dev/null' EXIT
"$@"
echo "== $label: done in $SECONDS s"
