#!/usr/bin/env bash
# Builds a release, pushes its image and chart to the repository owner's registry, and attaches its files to a GitHub release.
set -euo pipefail
cd "$(dirname "$0")/.."
(($# == 3)) || { echo "usage: hack/publish.sh VERSION REGISTRY_HOST OWNER/REPOSITORY" >&2; exit 2; }
version=$1 host=$2 repository=$3
owner=${repository%/*} out=${OUT:-out}

# The name of an image must be lowercase.
make release VERSION="$version" OUT="$out" REGISTRY="$host/${owner,,}" \
  DOWNLOAD_URL="https://github.com/$repository/releases/download/$version"

prerelease=false
[[ $version != *-* ]] || prerelease=true
gh release create "$version" --repo "$repository" --verify-tag --prerelease=$prerelease \
  --notes "The chart is oci://$host/${owner,,}/charts/lvs-operator, version ${version#v}. CHANGELOG.md lists the changes." \
  "$out/release/$version"/*
