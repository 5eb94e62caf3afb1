#!/usr/bin/env bash
# Usage: hack/vulnerabilities.sh GOVULNCHECK ARGUMENT...
# Runs govulncheck, which cannot ignore an entry of its database, and fails for all entries but the mistaken ones below.
set -euo pipefail

# GO-2026-4736 lists no fixed version, but GoBGP has had its fix, commit 583080a7, since 4.4.0 (golang/vulndb#6562).
mistaken=(GO-2026-4736)

status=0
report=$("$@") || status=$?
echo "$report"
# The status 3 means that the programs call vulnerable code.
((status == 3)) || exit "$status"
found=$(sed -n 's/^Vulnerability #[0-9]*: //p' <<<"$report")
if [[ -z $found ]] || grep -qvxFf <(printf '%s\n' "${mistaken[@]}") <<<"$found"; then
  exit 3
fi
echo "These entries do not apply, as $0 explains: $found"
